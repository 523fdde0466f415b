//! Group commit on the network thread. A round lets all arrived frames run inline, and then makes the
//! log writes of all their chains durable with one sync.
//!
//! A write stays with its chain until the round has that chain's lock. So a chain's own thread can
//! take over at any time, and writes keep their order.

use std::mem::take;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use tokio::task::yield_now;
use tributary_replica::Effect;
use tributary_replica::store::{LogWrite, StorageFault};

use super::driver::{ChainDriver, End};
use super::shared_chain::SharedChain;
use crate::storage::log::{SLOW_SYNC_INLINE, SharedLog};

/// After a round of this many chains, a node counts as busy.
const BUSY_CHAINS_MIN: usize = 3;

/// The chains of a node whose inline runs have stopped at a log write.
#[derive(Default)]
pub struct Round {
    chains: Mutex<Vec<Arc<SharedChain>>>,
    is_busy: AtomicBool,
}

impl Round {
    /// Returns whether a round will go on with the chain. On an idle node a leader begins none: its
    /// own thread writes the log, so that the network thread stays free for the followers' answers.
    pub(super) fn join(chain: &Arc<SharedChain>, driver: &ChainDriver) -> bool {
        let round = &driver.outputs.round;
        let mut chains = round.chains.lock().unwrap_or_else(PoisonError::into_inner);
        let is_idle = chains.is_empty() && !round.is_busy.load(Ordering::Relaxed);
        if driver.left_write().is_none() || is_idle && driver.replica.is_leader() {
            return false;
        }
        if chains.is_empty() {
            driver.outputs.network.spawn(Arc::clone(round).run());
        }
        chains.push(Arc::clone(chain));
        true
    }

    async fn run(self: Arc<Self>) {
        // Each yield lets the runtime send the queued frames and read the arrived ones.
        yield_now().await;
        let chains = take(&mut *self.chains.lock().unwrap_or_else(PoisonError::into_inner));
        self.is_busy.store(chains.len() >= BUSY_CHAINS_MIN, Ordering::Relaxed);
        sync(&chains);
        yield_now().await;
        chains.iter().for_each(|chain| chain.wake_if_needed());
    }
}

fn sync(chains: &[Arc<SharedChain>]) {
    let mut guards: Vec<_> = chains.iter().filter_map(|chain| chain.try_lock()).collect();
    let drivers = guards.iter_mut().filter_map(|guard| guard.as_mut());
    let mut drivers: Vec<_> = drivers.filter_map(|it| Some((it.left_write()?, it))).collect();
    let Some((_, first)) = drivers.first() else { return };
    let log = Arc::clone(&first.outputs.log);
    let writes = drivers.iter_mut().filter_map(|(_, driver)| match &mut driver.left_effect {
        Some(Effect::Persist(_, write)) => Some(write),
        _ => None,
    });
    match write_together(&log, writes.collect()) {
        Ok(true) => drivers.into_iter().for_each(|(number, driver)| driver.confirm_inline(number)),
        // The log is busy or slow, so another thread writes. For a single chain, its own is the quickest.
        Ok(false) if drivers.len() == 1 => {}
        Ok(false) => drivers.into_iter().for_each(|(_, driver)| driver.queue_left_write()),
        Err(fault) => {
            let mut end = Some(End::Storage(fault));
            for (_, driver) in drivers {
                driver.left_effect = None;
                driver.ended = end.take().or(Some(End::Gone));
            }
        }
    }
}

/// Moves the writes to the log, with one sync. With `false` they are back in their places, unwritten.
fn write_together(log: &SharedLog, mut places: Vec<&mut LogWrite>) -> Result<bool, StorageFault> {
    let writes = places.iter_mut().map(|place| take(&mut **place)).collect();
    let Some(unwritten) = log.try_write(writes, SLOW_SYNC_INLINE)? else { return Ok(true) };
    places.into_iter().zip(unwritten).for_each(|(place, write)| *place = write);
    Ok(false)
}

#[cfg(test)]
mod tests {
    use crossbeam_channel::{Sender, bounded};
    use tributary_replica::store::{LoadedLog, LogStore};
    use tributary_types::ChainId;

    use super::*;

    /// Reports the writes of each sync.
    struct SlowStore(Sender<Vec<LogWrite>>);

    impl LogStore for SlowStore {
        fn write(&mut self, writes: Vec<LogWrite>) -> Result<(), StorageFault> {
            std::thread::sleep(SLOW_SYNC_INLINE * 2);
            self.0.try_send(writes).unwrap();
            Ok(())
        }

        fn load(&self, _: ChainId) -> Result<LoadedLog, StorageFault> {
            Ok(LoadedLog::default())
        }

        fn bytes_on_disk(&self) -> u64 {
            0
        }
    }

    #[test]
    fn the_chains_of_a_round_share_one_sync_or_keep_their_writes() {
        let (sender, syncs) = bounded(8);
        let log = SharedLog::new(Box::new(SlowStore(sender)));
        let writes =
            || [1, 2, 3].map(|it| LogWrite { chain: ChainId::new(it), ..LogWrite::default() });
        assert!(write_together(&log, writes().iter_mut().collect()).unwrap());
        let mut kept = writes();
        assert!(!write_together(&log, kept.iter_mut().collect()).unwrap(), "the log is slow");
        assert_eq!(kept, writes());
        assert_eq!(syncs.try_iter().collect::<Vec<_>>(), [writes()]);
    }
}
