//! Group commit on the network thread. A round lets all arrived frames run inline, and then makes the
//! log writes of all their chains durable with one sync.
//!
//! A write stays with its chain until the round has that chain's lock. So a chain's own thread can
//! take over at any time, and writes keep their order.

use std::mem::take;
use std::sync::{Arc, Mutex, PoisonError};

use tokio::task::yield_now;

use super::driver::End;
use super::shared_chain::SharedChain;
use crate::storage::log::SLOW_SYNC_INLINE;

/// The chains of a node whose inline runs have work left.
#[derive(Default)]
pub struct Round(Mutex<Vec<Arc<SharedChain>>>);

impl Round {
    /// Returns whether this begins a new round, which the caller must [run](Self::run).
    pub(super) fn join(&self, chain: Arc<SharedChain>) -> bool {
        let mut chains = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        chains.push(chain);
        chains.len() == 1
    }

    pub(super) async fn run(self: Arc<Self>) {
        // Each yield lets the runtime send the queued frames and read the arrived ones.
        yield_now().await;
        let chains = take(&mut *self.0.lock().unwrap_or_else(PoisonError::into_inner));
        if sync(&chains) {
            yield_now().await;
        }
        chains.iter().for_each(|chain| chain.finish_inline());
    }
}

/// Returns whether it wrote to the log.
fn sync(chains: &[Arc<SharedChain>]) -> bool {
    let mut guards: Vec<_> = chains.iter().filter_map(|chain| chain.try_lock()).collect();
    let drivers = guards.iter_mut().filter_map(|guard| guard.as_mut());
    let (drivers, writes): (Vec<_>, Vec<_>) = drivers
        .filter_map(|driver| driver.left_write().map(|(number, write)| ((driver, number), write)))
        .unzip();
    let Some((first, _)) = drivers.first() else { return false };
    match first.outputs.log.try_write(writes, SLOW_SYNC_INLINE) {
        Ok(None) => drivers.into_iter().for_each(|(driver, number)| driver.confirm_inline(number)),
        Ok(Some(_)) => return false,
        Err(fault) => {
            let mut end = Some(End::Storage(fault));
            for (driver, _) in drivers {
                driver.ended = end.take().or(Some(End::Gone));
            }
        }
    }
    true
}
