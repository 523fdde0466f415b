//! Ticks all chains of a node together, on the network thread. So their heartbeats share packets, and
//! the threads of idle chains sleep.

use std::sync::{Arc, Mutex, Once, PoisonError, Weak};
use std::time::{Duration, Instant};

use tokio::time::{MissedTickBehavior, interval_at};
use tributary_types::millis;

use super::driver::ChainDriver;
use super::shared_chain::SharedChain;

/// All chains must have the same tick length.
pub struct Ticker {
    first_tick: Instant,
    start: Once,
    chains: Mutex<Vec<Weak<SharedChain>>>,
}

impl Default for Ticker {
    fn default() -> Self {
        Self { first_tick: Instant::now(), start: Once::new(), chains: Mutex::default() }
    }
}

impl Ticker {
    pub(super) fn join(chain: &Arc<SharedChain>, driver: &ChainDriver) {
        let (ticker, network) = (&driver.outputs.ticker, &driver.outputs.network);
        ticker.chains.lock().unwrap_or_else(PoisonError::into_inner).push(Arc::downgrade(chain));
        ticker.start.call_once(|| _ = network.spawn(Arc::clone(ticker).run(driver.tick)));
    }

    /// A chain whose clock starts at the last tick has its ticks due at the ticker's.
    pub(super) fn clock(&self, tick: Duration, now: Instant) -> ChainClock {
        let (age_ms, tick_ms) = (millis(now - self.first_tick), millis(tick));
        let started = self.first_tick + Duration::from_millis(age_ms - age_ms % tick_ms);
        ChainClock { started, tick_ms, told_ms: None }
    }

    async fn run(self: Arc<Self>, tick: Duration) {
        let mut ticks = interval_at(self.first_tick.into(), tick);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
        loop {
            ticks.tick().await;
            let mut chains = self.chains.lock().unwrap_or_else(PoisonError::into_inner);
            chains.retain(|chain| chain.upgrade().inspect(SharedChain::tick).is_some());
        }
    }
}

/// A replica's monotonic time.
pub(super) struct ChainClock {
    started: Instant,
    tick_ms: u64,
    told_ms: Option<u64>,
}

impl ChainClock {
    /// How old the replica's time may be before it is told the time again.
    pub(super) const AGE_MS_MAX: u64 = 2;

    pub(super) fn ms_at(&self, now: Instant) -> u64 {
        millis(now - self.started)
    }

    /// The time to tell the replica, unless it has a recent one and no tick is due.
    pub(super) fn advance(&mut self, now: Instant) -> Option<u64> {
        let now_ms = self.ms_at(now);
        let last_tick_ms = now_ms - now_ms % self.tick_ms;
        self.told_ms = Some(match self.told_ms {
            // The replica counts its ticks from the first time that it is told.
            None => last_tick_ms,
            Some(told) if told >= last_tick_ms && now_ms < told + Self::AGE_MS_MAX => return None,
            Some(_) => now_ms,
        });
        self.told_ms
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_chain_that_starts_between_ticks_shares_them_and_misses_none() {
        let ticker = Ticker::default();
        let at = |ms| ticker.first_tick + Duration::from_millis(ms);
        let mut clock = ticker.clock(Duration::from_millis(50), at(120));
        let told = [130, 149, 150, 151, 152].map(|ms| clock.advance(at(ms)));
        assert_eq!(told, [Some(0), Some(49), Some(50), None, Some(52)]);
    }
}
