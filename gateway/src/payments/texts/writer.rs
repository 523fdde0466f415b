//! Writes texts in the order of their arrival. All that arrive during one transaction share the next.

use tokio::sync::{Mutex, mpsc, oneshot};
use tributary_database::texts::TextChanges;
use tributary_database::{Database, Error, Result};

/// Beyond this, requests wait for a place.
const JOBS_MAX: usize = 16_384;
/// A job or transaction ends with the submission that brings it to so many rows.
const GROUP_ROWS: usize = 4_000;
/// So many outcomes are kept during an outage. The sweep finds out the others.
const UNWRITTEN_OUTCOMES_MAX: usize = 16_384;
const RETRY_PAUSE: std::time::Duration = std::time::Duration::from_millis(500);

pub struct Writer {
    jobs: mpsc::Sender<Job>,
    waiting: Mutex<mpsc::Receiver<Job>>,
}

struct Job {
    changes: TextChanges,
    done: Option<oneshot::Sender<Result<()>>>,
}

impl Writer {
    pub fn new() -> Self {
        let (jobs, waiting) = mpsc::channel(JOBS_MAX);
        Self { jobs, waiting: Mutex::new(waiting) }
    }

    /// Returns when all are durable.
    pub async fn write(&self, all: Vec<TextChanges>) -> Result<()> {
        let stopped = || Error::Failed("the gateway stops".to_owned());
        for changes in grouped(all) {
            let (done, result) = oneshot::channel();
            self.jobs.send(Job { changes, done: Some(done) }).await.map_err(|_| stopped())?;
            result.await.map_err(|_| stopped())??;
        }
        Ok(())
    }

    /// For outcomes, which the sweep can also find out.
    pub fn write_later(&self, all: Vec<TextChanges>) {
        for changes in grouped(all) {
            if self.jobs.try_send(Job { changes, done: None }).is_err() {
                tracing::debug!("the outcomes of some submissions are left to the sweep");
            }
        }
    }

    pub async fn run(&self, database: &Database) {
        let (mut waiting, mut group) = (self.waiting.lock().await, TextChanges::default());
        loop {
            let mut next = tokio::select! {
                job = waiting.recv() => job,
                () = tokio::time::sleep(RETRY_PAUSE), if !group.executions.is_empty() => None,
            };
            let (mut rows, mut callers) = (0, Vec::new());
            while let Some(Job { mut changes, done }) = next {
                // A request that has ended sends no payment.
                if done.as_ref().is_some_and(oneshot::Sender::is_closed) {
                    changes =
                        TextChanges { executions: changes.executions, ..TextChanges::default() };
                }
                rows += changes.rows();
                group.append(changes);
                callers.extend(done);
                next = if rows < GROUP_ROWS { waiting.try_recv().ok() } else { None };
            }
            let result = Box::pin(database.write_texts(&group)).await;
            group.executions.truncate(if result.is_ok() { 0 } else { UNWRITTEN_OUTCOMES_MAX });
            group = TextChanges { executions: group.executions, ..TextChanges::default() };
            for caller in callers {
                // It fails if the request has ended.
                drop(caller.send(result.clone()));
            }
        }
    }
}

fn grouped(all: Vec<TextChanges>) -> Vec<TextChanges> {
    let (mut groups, mut rows) = (Vec::<TextChanges>::new(), 0);
    for changes in all {
        match groups.last_mut().filter(|_| rows < GROUP_ROWS) {
            Some(group) => {
                rows += changes.rows();
                group.append(changes);
            }
            None => {
                rows = changes.rows();
                groups.push(changes);
            }
        }
    }
    groups
}
