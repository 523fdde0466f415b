//! Keeps the texts of long references until the database has them: in files, so that they survive
//! the gateway, and in memory, so that this gateway shows them meanwhile.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::{sleep, timeout};
use tributary_client::{PaymentId, TimeMs, wall_clock};
use tributary_database::texts::{ReferenceKey, ReferenceText, Spool, Subject};
use tributary_database::{Database, Result};
use tributary_reports::texts::READ_TIME_MAX;

const IN_MEMORY_MAX: usize = 100_000;
/// The texts of this time share a transaction.
const STORE_PAUSE: Duration = Duration::from_millis(50);
/// How often it looks for the files of other processes, and tries again during an outage.
const IDLE_PAUSE: Duration = Duration::from_secs(1);
const REPORT_INTERVAL: Duration = Duration::from_millis(500);

pub struct References {
    database: Database,
    spool: Spool,
    memory: Mutex<Memory>,
    has_news: Notify,
    is_spool_failing: AtomicBool,
    up_since: AtomicU64,
}

#[derive(Default)]
struct Memory {
    waiting: BTreeMap<ReferenceKey, Waiting>,
    /// Counts the attempts to store them.
    round: u64,
}

struct Waiting {
    text: ReferenceText,
    /// The payment that has brought it. `None` after a repetition, which can bring an erased text.
    id: Option<PaymentId>,
    round: u64,
    is_in_file: bool,
}

impl References {
    pub fn new(database: &Database) -> Self {
        let (memory, has_news, is_spool_failing) = Default::default();
        let spool = Spool::new(database.clone());
        let up_since = AtomicU64::new(wall_clock().get());
        Self { database: database.clone(), spool, memory, has_news, is_spool_failing, up_since }
    }

    /// The payments go on even if there is no room for their texts.
    pub fn keep(&self, ids: Vec<PaymentId>, texts: Vec<ReferenceText>) {
        if texts.is_empty() {
            return;
        }
        let error = self.spool.append(&texts).err();
        let is_in_file = error.is_none();
        let was_failing = self.is_spool_failing.swap(!is_in_file, Ordering::Relaxed);
        if let Some(error) = error.filter(|_| !was_failing) {
            tracing::error!(%error, "the texts of references cannot be kept in a file");
        }
        let mut memory = self.memory();
        let round = memory.round;
        for (id, text) in ids.into_iter().zip(texts) {
            if memory.waiting.len() < IN_MEMORY_MAX {
                let entry = memory.waiting.entry(text.key);
                entry.or_insert(Waiting { text, id: Some(id), round, is_in_file });
            } else if !is_in_file {
                lost().increment(1);
            }
        }
        self.has_news.notify_one();
    }

    pub fn note_repetition(&self, subject: &Subject) {
        if let Some(waiting) = self.memory().waiting.get_mut(&subject.reference_key()) {
            waiting.id.take_if(|id| *id == subject.id);
        }
    }

    /// For each payment its text, and whether that came with the payment itself.
    pub fn waiting(&self, subjects: &[Subject]) -> Vec<Option<(String, bool)>> {
        let memory = self.memory();
        let find = |subject: &Subject| {
            let waiting = memory.waiting.get(&subject.reference_key())?;
            Some((waiting.text.text.clone(), waiting.id == Some(subject.id)))
        };
        subjects.iter().map(find).collect()
    }

    /// The database has all texts that any gateway got before this time. If that cannot be found
    /// out, it is 0.
    pub async fn stored_until(&self) -> TimeMs {
        match timeout(READ_TIME_MAX, Box::pin(self.spool.waiting_since())).await {
            Ok(Ok(since)) => since.unwrap_or(TimeMs::new(u64::MAX)),
            Ok(Err(_)) | Err(_) => TimeMs::default(),
        }
    }

    /// The end of the database's last outage, or the start of this gateway.
    pub fn up_since(&self) -> TimeMs {
        TimeMs::new(self.up_since.load(Ordering::Relaxed))
    }

    /// Gives the database all that wait now.
    pub async fn store(&self) -> Result<()> {
        let round = {
            let mut memory = self.memory();
            memory.round += 1;
            memory.round
        };
        let drained = self.spool.drain().await;
        if drained.is_err() && self.database.is_down() {
            return drained;
        }
        let unstored = {
            let memory = self.memory();
            let texts = memory.waiting.values().filter(|it| !it.is_in_file || drained.is_err());
            texts.map(|it| it.text.clone()).collect()
        };
        self.database.store_references(unstored).await?;
        self.memory().waiting.retain(|_, it| it.round >= round);
        drained
    }

    pub async fn run(&self) {
        tokio::join!(self.keep_storing(), self.keep_reporting());
    }

    async fn keep_reporting(&self) {
        let mut has_failed = false;
        loop {
            let error = Box::pin(self.spool.report(wall_clock())).await.err();
            if self.database.is_down() {
                self.up_since.store(wall_clock().get(), Ordering::Relaxed);
            }
            let had_failed = std::mem::replace(&mut has_failed, error.is_some());
            if let Some(error) = error.filter(|_| !had_failed) {
                tracing::warn!(%error, "other gateways are not told which references are stored");
            }
            sleep(REPORT_INTERVAL).await;
        }
    }

    async fn keep_storing(&self) {
        lost().increment(0);
        let mut has_failed = false;
        loop {
            let error = Box::pin(self.store()).await.err();
            metrics::gauge!("tributary_gateway_waiting_references_bytes")
                .set(self.spool.bytes() as f64);
            let had_failed = std::mem::replace(&mut has_failed, error.is_some());
            if let Some(error) = error.filter(|_| !had_failed) {
                tracing::warn!(%error, "the texts of references wait for the database");
            }
            tokio::select! {
                () = self.has_news.notified(), if !has_failed => sleep(STORE_PAUSE).await,
                () = sleep(IDLE_PAUSE) => {}
            }
        }
    }

    fn memory(&self) -> MutexGuard<'_, Memory> {
        self.memory.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn lost() -> metrics::Counter {
    metrics::counter!("tributary_gateway_lost_references_total")
}
