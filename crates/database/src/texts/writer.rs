//! Group commit for the texts of concurrent requests.
//!
//! A commit costs a sync, and its payments go on together, so small groups also make small blocks.
//! Under load a transaction therefore waits for the payments in flight, whose callers mostly pay
//! again at once. A payment that finds the writer idle does not wait.

use std::mem::take;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{Mutex, mpsc, oneshot};
use tokio::time::{Instant, timeout_at};

use super::{Execution, TextChanges};
use crate::{Database, Error, Result};

/// Beyond this, requests wait for a place.
const JOBS_MAX: usize = 16_384;
/// A job or transaction ends with the submission that brings it to so many rows.
const GROUP_ROWS: usize = 4_000;
/// So many outcomes are kept during an outage. The sweep finds out the others.
const UNWRITTEN_OUTCOMES_MAX: usize = 16_384;
const RETRY_PAUSE: Duration = Duration::from_millis(500);
/// With at most this many payments in flight, a transaction waits for no others.
const GATHER_ABOVE: usize = 8;
/// A larger group saves little, and would leave the cluster idle during its commit.
const GATHER_CALLERS_MAX: usize = 64;
/// The writer's rest after a commit is bounded by each of these: a multiple of that commit's
/// duration, a time for each payment in flight, and a total.
const GATHER_COMMITS_MAX: u32 = 2;
const GATHER_TIME_EACH: Duration = Duration::from_micros(300);
const GATHER_TIME_MAX: Duration = Duration::from_millis(20);
/// An open submission is read like an executed one, so that outcome can wait for others.
const OUTCOME_DELAY: Duration = Duration::from_millis(500);

pub struct TextWriter {
    jobs: mpsc::Sender<Job>,
    waiting: Mutex<mpsc::Receiver<Job>>,
}

/// Shared by the callers whose texts were committed together.
#[derive(Debug, Clone, Default)]
pub struct Commit(Arc<()>);

impl Commit {
    /// Returns whether this was the last caller.
    #[must_use]
    pub fn leave(self) -> bool {
        Arc::into_inner(self.0).is_some()
    }
}

struct Job {
    changes: TextChanges,
    done: Option<oneshot::Sender<Result<Commit>>>,
    in_flight: usize,
}

/// What waits for the next transaction.
#[derive(Default)]
struct Group {
    changes: TextChanges,
    callers: Vec<oneshot::Sender<Result<Commit>>>,
    new_rows: usize,
    /// The most payments in flight that a caller has seen.
    in_flight: usize,
    previous: Option<PreviousCommit>,
    outcomes_due: Option<Instant>,
    /// No transaction may leave out the outcomes, because one is awaited or decides which texts count.
    has_urgent_outcome: bool,
}

/// The last transaction that had callers.
#[derive(Clone, Copy)]
struct PreviousCommit {
    ended: Instant,
    took: Duration,
    in_flight: usize,
}

impl Default for TextWriter {
    fn default() -> Self {
        let (jobs, waiting) = mpsc::channel(JOBS_MAX);
        Self { jobs, waiting: Mutex::new(waiting) }
    }
}

impl TextWriter {
    /// Returns when all are durable. `in_flight` counts the sender's single payments, or is 0 for a batch.
    pub async fn write(&self, all: Vec<TextChanges>, in_flight: usize) -> Result<Commit> {
        let mut commit = Commit::default();
        let stopped = || Error::Failed("the gateway stops".to_owned());
        for changes in grouped(all) {
            let (done, result) = oneshot::channel();
            self.jobs
                .send(Job { changes, done: Some(done), in_flight })
                .await
                .map_err(|_| stopped())?;
            commit = result.await.map_err(|_| stopped())??;
        }
        Ok(commit)
    }

    /// For outcomes, which the sweep can also find out.
    pub fn write_later(&self, all: Vec<TextChanges>) {
        for changes in grouped(all) {
            if self.jobs.try_send(Job { changes, done: None, in_flight: 0 }).is_err() {
                tracing::debug!("the outcomes of some submissions are left to the sweep");
            }
        }
    }

    /// Returns when all outcomes that were given to [`Self::write_later`] are durable.
    pub async fn flush(&self) -> Result<()> {
        self.write(vec![TextChanges::default()], 0).await.map(drop)
    }

    pub async fn run(&self, database: &Database) {
        let (mut waiting, mut group) = (self.waiting.lock().await, Group::default());
        loop {
            while group.new_rows < GROUP_ROWS {
                let now = Instant::now();
                let job = match group.due(now) {
                    None => waiting.recv().await,
                    Some(due) if due <= now => waiting.try_recv().ok(),
                    Some(due) => timeout_at(due, waiting.recv()).await.ok().flatten(),
                };
                let Some(job) = job else { break };
                group.add(job, Instant::now());
            }
            Box::pin(group.commit(database, Instant::now())).await;
        }
    }
}

impl Group {
    fn add(&mut self, Job { mut changes, done, in_flight }: Job, now: Instant) {
        let is_awaited = done.is_some() && changes.attachments.is_empty();
        if is_awaited || changes.executions.iter().any(|it| it.2 != Execution::Executed) {
            (self.has_urgent_outcome, self.outcomes_due) = (true, Some(now));
        } else if !changes.executions.is_empty() {
            self.outcomes_due.get_or_insert(now + OUTCOME_DELAY);
        }
        // A request that has ended sends no payment.
        if done.as_ref().is_some_and(oneshot::Sender::is_closed) {
            changes = TextChanges { executions: changes.executions, ..TextChanges::default() };
        }
        self.new_rows += changes.rows();
        self.in_flight = self.in_flight.max(in_flight);
        self.changes.append(changes);
        self.callers.extend(done);
    }

    /// When the transaction begins unless more jobs come. `None` if there is nothing to write.
    fn due(&self, now: Instant) -> Option<Instant> {
        if self.callers.is_empty() {
            return self.outcomes_due;
        }
        let Some(PreviousCommit { ended, took, in_flight: before }) = self.previous else {
            return Some(now);
        };
        // Replies leave in bursts, so the first new request sees few others.
        let in_flight = self.in_flight.max(before);
        if in_flight <= GATHER_ABOVE || self.callers.len() >= in_flight.min(GATHER_CALLERS_MAX) {
            return Some(now);
        }
        let rest = GATHER_TIME_EACH * u32::try_from(in_flight).unwrap_or(u32::MAX);
        Some(ended + rest.min(took * GATHER_COMMITS_MAX).min(GATHER_TIME_MAX))
    }

    async fn commit(&mut self, database: &Database, now: Instant) {
        let Self {
            mut changes,
            callers,
            in_flight,
            previous,
            outcomes_due,
            has_urgent_outcome,
            ..
        } = take(self);
        let may_wait = !has_urgent_outcome && changes.executions.len() < GROUP_ROWS;
        if may_wait && outcomes_due > Some(now) {
            self.outcomes_due = outcomes_due;
            self.changes.executions = take(&mut changes.executions);
        }
        let result =
            if changes.rows() == 0 { Ok(()) } else { database.write_texts(&changes).await };
        let ended = Instant::now();
        if result.is_err() && !changes.executions.is_empty() {
            changes.executions.truncate(UNWRITTEN_OUTCOMES_MAX);
            self.changes.executions = changes.executions;
            (self.has_urgent_outcome, self.outcomes_due) = (true, Some(ended + RETRY_PAUSE));
        }
        self.previous = if callers.is_empty() {
            previous
        } else {
            Some(PreviousCommit { ended, took: ended - now, in_flight })
        };
        let results = std::iter::repeat_n(result.map(|()| Commit::default()), callers.len());
        for (caller, result) in callers.into_iter().zip(results) {
            // It fails if the request has ended.
            drop(caller.send(result));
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

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use tributary_types::{
        AccountClass, AccountId, Amount, InstitutionId, PaymentId, Reference, Slot, TimeMs,
    };

    use super::*;
    use crate::connection::STATEMENTS;
    use crate::texts::{Attachment, Metadata, ReferenceText, Subject};

    /// Returns what a payment writes before and after it is sent.
    fn payment(execution: Execution) -> (TextChanges, TextChanges) {
        let (name, slot) = ("ann".parse().unwrap(), Slot::new(1).unwrap());
        let payer = AccountId::named(AccountClass::User, InstitutionId::new(1), &name, slot);
        let (id, reference) =
            (PaymentId::new(TimeMs::new(1), rand::random()), Reference(rand::random()));
        let (mut before, mut after) = <(TextChanges, TextChanges)>::default();
        before.references.extend(ReferenceText::of((payer, payer), reference, "order", id.time()));
        before.attachments.push(Attachment {
            submission: id,
            subject: Subject { id, payer, payee: payer, amount: Amount::new(1), reference },
            customer: None,
            first_leg: id,
            key: None,
            description: None,
            metadata: Some(Metadata::of_pairs([("cart".to_owned(), id.to_string())]).unwrap()),
        });
        after.executions.push((id, id, execution));
        (before, after)
    }

    fn group_after(ended: Instant, took: Duration, in_flight: usize) -> Group {
        Group { previous: Some(PreviousCommit { ended, took, in_flight }), ..Group::default() }
    }

    async fn open_count(database: &Database) -> usize {
        database.open_submissions(PaymentId::of_bits(TimeMs::new(2), 0)).await.unwrap().len()
    }

    #[tokio::test]
    async fn payments_under_load_share_commits_and_prepared_statements() {
        let directory = tempfile::tempdir().unwrap();
        let (database, now) = (Database::of_directory(directory.path()).unwrap(), Instant::now());
        let mut group = group_after(now, GATHER_TIME_MAX, 0);
        // 245 payments arrive one by one, while the clock stands still.
        for in_flight in (20..30).flat_map(|count| vec![count; count]) {
            let ((before, after), (done, _result)) =
                (payment(Execution::Executed), oneshot::channel());
            for (changes, done) in [(before, Some(done)), (after, None)] {
                group.add(Job { changes, done, in_flight }, now);
                if group.due(now) == Some(now) {
                    group.commit(&database, now).await;
                }
            }
        }
        group.commit(&database, group.due(now).unwrap()).await;
        let statements = STATEMENTS.take();
        let count = |text: &str| statements.concat().matches(text).count();
        assert_eq!(statements.len() + count(";"), 10 * 6 + 4);
        assert_eq!((count("COMMIT"), statements.len()), (10 + 1, 10 * 2 + 2));
        assert_eq!((count("INSERT OR ROLLBACK"), BTreeSet::from_iter(&statements).len()), (30, 4));
        assert_eq!(open_count(&database).await, 0);
    }

    #[test]
    fn a_lone_payment_and_an_outcome_that_deletes_texts_do_not_wait() {
        let (now, (before, after)) = (Instant::now(), payment(Execution::NotExecuted));
        for (changes, done) in [(before, Some(oneshot::channel().0)), (after, None)] {
            let mut group = group_after(now, GATHER_TIME_MAX, 1);
            group.add(Job { changes, done, in_flight: 1 }, now);
            assert_eq!(group.due(now), Some(now));
        }
    }

    #[test]
    fn a_group_waits_for_at_most_two_commits_and_not_at_all_when_it_is_large() {
        let (now, took) = (Instant::now(), Duration::from_millis(1));
        let mut group = group_after(now, took, 1_000);
        for count in 1..=GATHER_CALLERS_MAX {
            let (changes, done) = (payment(Execution::Executed).0, Some(oneshot::channel().0));
            group.add(Job { changes, done, in_flight: count }, now);
            let rest = if count < GATHER_CALLERS_MAX { 2 * took } else { Duration::ZERO };
            assert_eq!(group.due(now), Some(now + rest));
        }
    }

    #[tokio::test]
    async fn a_flush_writes_the_outcomes_that_wait() {
        let directory = tempfile::tempdir().unwrap();
        let (database, writer) =
            (Database::of_directory(directory.path()).unwrap(), TextWriter::default());
        let pay = async {
            for _ in 0..2 {
                let (before, after) = payment(Execution::Executed);
                writer.write(vec![before], 64).await.unwrap();
                assert_eq!(open_count(&database).await, 1);
                writer.write_later(vec![after]);
                writer.flush().await.unwrap();
                assert_eq!(open_count(&database).await, 0);
            }
        };
        tokio::select! {
            () = writer.run(&database) => unreachable!(),
            () = pay => {}
        }
    }
}
