//! Notices that payments fail or wait, whatever the cause.
//!
//! Neither makes a process unready: one bad client must not take it out of a load balancer.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use tributary_types::ChainId;

use crate::findings::Finding;

/// How long a failure is reported. Longer than a router retries a batch, so an outage has no gap.
const QUIET: Duration = Duration::from_secs(20);
/// How long batches may wait without any outcome.
const STALL: Duration = Duration::from_secs(3);

/// The requests that have failed since the last quiet time.
#[derive(Debug, Default)]
pub struct Failures(Mutex<Option<Run>>);

#[derive(Debug, Clone, Copy)]
struct Run {
    first: Instant,
    last: Instant,
    count: u64,
    why: &'static str,
}

impl Failures {
    #[must_use]
    pub const fn new() -> Self {
        Self(Mutex::new(None))
    }

    /// `why` includes the advice. It is a constant, so it can tell nothing of a request.
    pub fn note(&self, why: &'static str, now: Instant) {
        let mut run = lock(&self.0);
        let earlier = run.filter(|it| now - it.last < QUIET);
        let (first, count) = earlier.map_or((now, 1), |it| (it.first, it.count + 1));
        *run = Some(Run { first, last: now, count, why });
    }

    #[must_use]
    pub fn finding(&self, now: Instant) -> Option<Finding> {
        let Run { first, last, count, why } = lock(&self.0).filter(|it| now - it.last < QUIET)?;
        let what = match count {
            1 => "a request".to_owned(),
            _ => format!("{count} requests in {} s, the last", (last - first).as_secs()),
        };
        let text = format!("has failed {what} {} s ago: {why}.", (now - last).as_secs());
        Some(Finding::warning("failures", text))
    }
}

/// How many batches wait for a chain, and since when none has had its outcomes.
#[derive(Debug, Default)]
pub struct WaitingBatches(Mutex<Option<(usize, Instant)>>);

/// Counts as waiting until it is dropped.
#[derive(Debug)]
pub struct WaitingBatch<'a>(&'a WaitingBatches);

impl WaitingBatches {
    #[must_use]
    #[inline]
    pub fn add(&self, now: Instant) -> WaitingBatch<'_> {
        lock(&self.0).get_or_insert((0, now)).0 += 1;
        WaitingBatch(self)
    }

    #[must_use]
    pub fn finding(&self, chain: ChainId, now: Instant) -> Option<Finding> {
        let waited = lock(&self.0).map(|(_, since)| now - since).filter(|it| *it >= STALL)?;
        let seconds = waited.as_secs();
        let text = format!("has had no outcome from chain {chain} for {seconds} s: payments wait.");
        Some(Finding::error(format!("stall {chain}"), text))
    }
}

impl WaitingBatch<'_> {
    #[inline]
    pub fn answered(self, now: Instant) {
        let mut all = lock(&self.0.0);
        *all = all.map(|(count, _)| (count, now));
    }
}

impl Drop for WaitingBatch<'_> {
    #[inline]
    fn drop(&mut self) {
        let mut all = lock(&self.0.0);
        *all = all.map(|(count, since)| (count - 1, since)).filter(|(count, _)| *count > 0);
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failures_are_reported_from_the_first_until_a_quiet_time() {
        let (failures, start) = (Failures::new(), Instant::now());
        let at = |seconds| start + Duration::from_secs(seconds);
        let told = |seconds| failures.finding(at(seconds)).map(|it| it.text);
        failures.note("a", at(0));
        failures.note("b", at(15));
        assert_eq!(told(34).unwrap(), "has failed 2 requests in 15 s, the last 19 s ago: b.");
        assert_eq!(told(35), None);
        failures.note("c", at(35));
        assert_eq!(told(35).unwrap(), "has failed a request 0 s ago: c.");
    }

    #[test]
    fn a_stall_ends_with_an_outcome_or_with_the_last_batch() {
        let (waiting, start) = (WaitingBatches::default(), Instant::now());
        let at = |seconds| start + Duration::from_secs(seconds);
        let stalls = |seconds| waiting.finding(ChainId::new(1), at(seconds)).is_some();
        let [failed, answered, last] = [0, 1, 2].map(|seconds| waiting.add(at(seconds)));
        drop(failed);
        assert!(!stalls(2) && stalls(3));
        answered.answered(at(4));
        assert!(!stalls(6) && stalls(7));
        drop(last);
        assert!(!stalls(60));
    }
}
