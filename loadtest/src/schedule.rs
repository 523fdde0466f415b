//! When the payments of a load with a rate are due.

use std::time::Duration;

/// A generator that is behind by no more than this counts as on time.
pub const LATE_TOLERANCE: Duration = Duration::from_millis(250);

#[derive(Debug, Clone, Copy)]
pub struct Schedule {
    /// Payments per second, above zero.
    pub rate: u64,
    /// All payments that become due.
    pub payments: u64,
}

impl Schedule {
    /// When payment `number` is due, counted from the begin of the load.
    pub fn due(self, number: u64) -> Duration {
        let nanoseconds = u128::from(number) * 1_000_000_000 / u128::from(self.rate);
        Duration::from_nanos(u64::try_from(nanoseconds).unwrap_or(u64::MAX))
    }

    pub fn end(self) -> Duration {
        self.due(self.payments)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn payments_are_due_evenly_and_rounding_errors_do_not_add_up() {
        let schedule = Schedule { rate: 3, payments: 3 * 3_600 };
        assert_eq!(schedule.due(0), Duration::ZERO);
        assert_eq!(schedule.due(3), Duration::from_secs(1));
        assert_eq!(schedule.end(), Duration::from_secs(3_600));
    }
}
