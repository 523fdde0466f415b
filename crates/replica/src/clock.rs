//! The wall clocks of all validators, as far as this replica knows them.
//!
//! Each reading is stored with the monotonic time of its arrival and is brought forward by the
//! monotonic clock. So it stays correct when this replica's wall clock is wrong or jumps. The
//! ledger computes block time from the reports in a body.

use std::collections::BTreeMap;

use tributary_chain::ClockReport;
use tributary_types::TimeMs;

use crate::effect::Now;

/// Bodies contain no reports older than this.
pub(crate) const CLOCK_REPORT_AGE_MS_MAX: u64 = 5_000;

#[derive(Debug, Clone, Copy)]
struct ClockReading {
    wall: TimeMs,
    monotonic_ms: u64,
}

/// See the module head.
#[derive(Debug, Default)]
pub(crate) struct Clocks {
    heard: BTreeMap<u16, ClockReading>,
}

impl Clocks {
    /// Records a validator's wall clock, received at `now`.
    pub fn hear(&mut self, validator: u16, wall: TimeMs, now: Now) {
        self.heard.insert(validator, ClockReading { wall, monotonic_ms: now.monotonic_ms });
    }

    /// All recent readings, brought forward to `now`, ascending by validator.
    pub fn reports(&self, now: Now) -> Vec<ClockReport> {
        let age = |heard: &ClockReading| now.monotonic_ms.saturating_sub(heard.monotonic_ms);
        let recent = self.heard.iter().filter(|(_, heard)| age(heard) <= CLOCK_REPORT_AGE_MS_MAX);
        recent
            .map(|(validator, heard)| ClockReport {
                validator: *validator,
                time: heard.wall.plus_ms(age(heard)),
            })
            .collect()
    }
}

/// The median; of two middle reports the earlier one.
pub(crate) fn median(clocks: &[ClockReport]) -> TimeMs {
    let mut times: Vec<TimeMs> = clocks.iter().map(|report| report.time).collect();
    times.sort_unstable();
    times.get(times.len().saturating_sub(1) / 2).copied().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn now(monotonic_ms: u64) -> Now {
        Now { wall: TimeMs::new(0), monotonic_ms }
    }

    #[test]
    fn reports_advance_with_the_monotonic_clock_and_expire() {
        let mut clocks = Clocks::default();
        clocks.hear(1, TimeMs::new(50_000), now(100));
        clocks.hear(0, TimeMs::new(70_000), now(3_000));
        let times = |at| {
            let reports = clocks.reports(now(at));
            reports.iter().map(|report| (report.validator, report.time.get())).collect::<Vec<_>>()
        };
        assert_eq!(times(3_000), [(0, 70_000), (1, 52_900)]);
        assert_eq!(times(5_100), [(0, 72_100), (1, 55_000)]);
        assert_eq!(times(5_101), [(0, 72_101)]);
    }
}
