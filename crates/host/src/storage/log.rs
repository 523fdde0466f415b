//! The log of all chains. One sync makes many writes durable.
//!
//! A lock guards the log: the thread that writes holds it. While a sync runs, writes of all
//! chains gather in the queue of the log's thread. The next sync takes them all.
//!
//! A chain that has nothing else to do writes to the log itself, if the lock is free
//! ([`SharedLog::try_write`]). That saves the way to the log's thread and back. After a slow
//! sync, chains leave their writes to the log's thread until a sync is fast again. Otherwise a
//! leader that waits for its disk would send no heartbeats, and a round (`chain::round`)
//! that waits for the disk would hold up the network of all chains.
//!
//! A write that fails ends the process: all that was acknowledged rests on this log.

use std::sync::{PoisonError, RwLock, TryLockError};
use std::time::{Duration, Instant};

use crossbeam_channel::{Receiver, Sender};
use tributary_replica::store::{LoadedLog, LogStore, LogWrite, StorageFault};
use tributary_types::ChainId;

use crate::chain::Completion;
use crate::node::measure;

/// Most writes that share one sync.
pub const WRITES_PER_SYNC_MAX: usize = 256;
/// A sync that takes longer is too slow for a chain's own thread. This is less than a tenth of
/// the shortest election timeout.
pub const SLOW_SYNC: Duration = Duration::from_millis(50);
/// The same for the network thread (`chain::round`).
pub const SLOW_SYNC_INLINE: Duration = Duration::from_millis(2);
/// How often the log's size is measured.
const SIZE_INTERVAL_MS: u64 = 1_000;

/// One write, and the chain that waits for it.
#[derive(Debug)]
pub struct LogJob {
    /// The replica's number of the write.
    pub number: u64,
    pub write: LogWrite,
    /// Tells the chain that the write is durable.
    pub done: Sender<Completion>,
}

/// The log of all chains of the process.
pub struct SharedLog(RwLock<Writer>);

struct Writer {
    store: Box<dyn LogStore>,
    metrics: measure::LogMetrics,
    next_size: Instant,
    /// How long the last sync took.
    last_sync: Duration,
}

impl SharedLog {
    #[must_use]
    pub fn new(store: Box<dyn LogStore>) -> Self {
        let metrics = measure::LogMetrics::new();
        let next_size = Instant::now();
        Self(RwLock::new(Writer { store, metrics, next_size, last_sync: Duration::ZERO }))
    }

    /// Writes and syncs at once, if the lock is free and the last sync took no longer than
    /// `slow`; else gives the writes back.
    ///
    /// # Errors
    /// The [`StorageFault`]; the process must end.
    pub fn try_write(
        &self,
        writes: Vec<LogWrite>,
        slow: Duration,
    ) -> Result<Option<Vec<LogWrite>>, StorageFault> {
        match self.0.try_write() {
            Ok(mut writer) if writer.last_sync <= slow => writer.write(writes, 0).map(|()| None),
            // If the lock is poisoned, the thread that panicked ends the process.
            Ok(_) | Err(TryLockError::WouldBlock | TryLockError::Poisoned(_)) => Ok(Some(writes)),
        }
    }

    /// What the log holds of one chain.
    pub fn load(&self, chain: ChainId) -> Result<LoadedLog, StorageFault> {
        self.0.read().unwrap_or_else(PoisonError::into_inner).store.load(chain)
    }
}

impl Writer {
    /// Makes all these writes durable with one sync; `queued` wait for the next.
    fn write(&mut self, writes: Vec<LogWrite>, queued: usize) -> Result<(), StorageFault> {
        let started = Instant::now();
        let count = writes.len();
        self.store.write(writes)?;
        let elapsed = started.elapsed();
        self.last_sync = elapsed;
        self.metrics.synced(elapsed, count, queued);
        if started >= self.next_size {
            self.next_size = started + Duration::from_millis(SIZE_INTERVAL_MS);
            self.metrics.size(self.store.bytes_on_disk());
        }
        Ok(())
    }
}

/// Writes until every chain's thread has ended.
///
/// # Errors
/// The first [`StorageFault`]. No write of that sync is confirmed.
pub fn run(log: &SharedLog, jobs: &Receiver<LogJob>) -> Result<(), StorageFault> {
    while let Ok(first) = jobs.recv() {
        let mut writer = log.0.write().unwrap_or_else(PoisonError::into_inner);
        let mut writes = vec![first.write];
        let mut waiting = vec![(first.number, first.done)];
        for job in jobs.try_iter().take(WRITES_PER_SYNC_MAX - 1) {
            writes.push(job.write);
            waiting.push((job.number, job.done));
        }
        writer.write(writes, jobs.len())?;
        drop(writer);
        for (number, done) in waiting {
            if done.send(Completion::Persisted(number)).is_err() {
                tracing::debug!("a chain's thread ended before its log write");
            }
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use tributary_storage::memory::MemoryDisk;

    use super::*;

    fn log() -> SharedLog {
        SharedLog::new(Box::new(MemoryDisk::new().log()))
    }

    fn write() -> Vec<LogWrite> {
        vec![LogWrite { chain: ChainId::new(1), ..LogWrite::default() }]
    }

    #[test]
    fn after_a_slow_sync_writes_are_left_to_the_logs_thread_until_one_is_fast() {
        let log = log();
        let took = |took| log.0.write().unwrap().last_sync = took;
        let nanosecond = Duration::from_nanos(1);
        for slow in [SLOW_SYNC, SLOW_SYNC_INLINE] {
            took(slow + nanosecond);
            assert_eq!(log.try_write(write(), slow).unwrap(), Some(write()));
            assert_eq!(log.try_write(write(), slow).unwrap(), Some(write()));
            took(slow);
            assert_eq!(log.try_write(write(), slow).unwrap(), None);
        }
        took(SLOW_SYNC_INLINE + nanosecond);
        assert_eq!(log.try_write(write(), SLOW_SYNC).unwrap(), None, "fast enough for a thread");
    }

    #[test]
    fn a_write_comes_back_while_another_thread_holds_the_log() {
        let log = log();
        let held = log.0.write().unwrap();
        assert_eq!(log.try_write(write(), SLOW_SYNC).unwrap(), Some(write()));
        drop(held);
        assert_eq!(log.try_write(write(), SLOW_SYNC).unwrap(), None);
    }
}
