//! Group commit on the network thread. A round lets all arrived frames run inline, and then makes the
//! log writes of all their chains durable with one sync.
//!
//! A write stays with its chain until the round has that chain's lock. So a chain's own thread can
//! take over at any time, and writes keep their order.

use std::mem::take;
use std::sync::{Arc, Mutex, PoisonError};

use tokio::task::yield_now;

use super::driver::{ChainDriver, End};
use super::shared_chain::SharedChain;
use crate::storage::log::SLOW_SYNC_INLINE;

/// The chains of a node whose inline runs have stopped at a log write.
#[derive(Default)]
pub struct Round(Mutex<Vec<Arc<SharedChain>>>);

impl Round {
    /// Returns whether a round will go on with the chain. A leader begins none: on an idle node its
    /// own thread writes the log, so that the network thread stays free for the followers' answers.
    pub(super) fn join(chain: &Arc<SharedChain>, driver: &ChainDriver) -> bool {
        let round = &driver.outputs.round;
        let mut chains = round.0.lock().unwrap_or_else(PoisonError::into_inner);
        if driver.left_write().is_none() || chains.is_empty() && driver.replica.is_leader() {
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
        let chains = take(&mut *self.0.lock().unwrap_or_else(PoisonError::into_inner));
        sync(&chains);
        yield_now().await;
        chains.iter().for_each(|chain| chain.wake_if_needed());
    }
}

fn sync(chains: &[Arc<SharedChain>]) {
    let mut guards: Vec<_> = chains.iter().filter_map(|chain| chain.try_lock()).collect();
    let (mut drivers, mut writes) = (Vec::new(), Vec::new());
    for driver in guards.iter_mut().filter_map(|guard| guard.as_mut()) {
        if let Some((number, write)) = driver.left_write() {
            writes.push(write.clone());
            drivers.push((driver, number));
        }
    }
    let Some((first, _)) = drivers.first() else { return };
    match first.outputs.log.try_write(writes, SLOW_SYNC_INLINE) {
        Ok(None) => drivers.into_iter().for_each(|(driver, number)| driver.confirm_inline(number)),
        // The log is busy or slow, so the chains' threads take over.
        Ok(Some(_)) => {}
        Err(fault) => {
            let mut end = Some(End::Storage(fault));
            for (driver, _) in drivers {
                driver.ended = end.take().or(Some(End::Gone));
            }
        }
    }
}
