//! Logs a fault that lasts: when it begins, again once a minute or for a new reason, and its end.

use std::collections::BTreeSet;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

const REPEAT_INTERVAL: Duration = Duration::from_secs(60);
/// Most reasons, and so most lines, in one interval.
const REASONS_MAX: usize = 4;

/// The state of one thing that can fail.
#[derive(Debug, Default)]
pub struct Outage(Mutex<Option<Lasting>>);

#[derive(Debug)]
struct Lasting {
    since: Instant,
    interval_began: Instant,
    /// Those that were logged in this interval.
    reasons: BTreeSet<String>,
}

impl Outage {
    /// Notes a failure. If a line is due, returns the seconds since the first one.
    #[must_use]
    pub fn fails(&self, reason: &str, now: Instant) -> Option<u64> {
        let mut state = self.lock();
        let begin = || Lasting { since: now, interval_began: now, reasons: BTreeSet::new() };
        let lasting = state.get_or_insert_with(begin);
        if now.duration_since(lasting.interval_began) >= REPEAT_INTERVAL {
            *lasting = Lasting { since: lasting.since, ..begin() };
        }
        let is_due = lasting.reasons.len() < REASONS_MAX && lasting.reasons.insert(reason.into());
        is_due.then(|| now.duration_since(lasting.since).as_secs())
    }

    /// Notes a success. If it ends a fault, returns the seconds that this has lasted, at least one.
    #[must_use]
    pub fn ends(&self, now: Instant) -> Option<u64> {
        self.lock().take().map(|lasting| now.duration_since(lasting.since).as_secs().max(1))
    }

    fn lock(&self) -> MutexGuard<'_, Option<Lasting>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn begin_new_reasons_each_minute_and_the_end_are_logged() {
        let (outage, start) = (Outage::default(), Instant::now());
        let at = |seconds| start + Duration::from_secs(seconds);
        assert_eq!(outage.ends(at(0)), None);
        assert_eq!(outage.fails("closed", at(10)), Some(0));
        assert_eq!(outage.fails("closed", at(11)), None);
        assert_eq!(outage.fails("silent", at(12)), Some(2));
        let flood = (0..100).filter_map(|number| outage.fails(&number.to_string(), at(13)));
        assert_eq!(flood.count(), REASONS_MAX - 2);
        assert_eq!(outage.fails("closed", at(70)), Some(60));
        assert_eq!(outage.ends(at(82)), Some(72));
        assert_eq!(outage.fails("closed", at(83)), Some(0));
    }
}
