//! How many payments per second a front-end sends. It shows an operator how near its quota is.

use std::time::Duration;

const WINDOW_SECONDS: u64 = 5;

/// Counts in fixed windows. Times count from any fixed moment.
#[derive(Debug, Default)]
pub struct Rate {
    window: u64,
    count: u64,
    /// Of the window before.
    earlier_count: u64,
}

impl Rate {
    pub fn add(&mut self, payments: usize, now: Duration) {
        let (earlier_count, count) = self.counts(now);
        let window = self.window.max(now.as_secs() / WINDOW_SECONDS);
        *self = Self { window, count: count.saturating_add(payments as u64), earlier_count };
    }

    /// The mean of the last whole window, or more if the present one already has more.
    pub fn per_second(&self, now: Duration) -> u64 {
        let (earlier_count, count) = self.counts(now);
        earlier_count.max(count) / WINDOW_SECONDS
    }

    /// Of the window before that of `now`, and of that one.
    const fn counts(&self, now: Duration) -> (u64, u64) {
        match (now.as_secs() / WINDOW_SECONDS).saturating_sub(self.window) {
            0 => (self.earlier_count, self.count),
            1 => (self.count, 0),
            _ => (0, 0),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_steady_rate_shows_until_a_whole_window_has_passed_without_it() {
        let (mut rate, at) = (Rate::default(), Duration::from_secs);
        (0..10).for_each(|second| rate.add(80, at(second)));
        assert_eq!([9, 10, 14, 15].map(|second| rate.per_second(at(second))), [80, 80, 80, 0]);
        rate.add(1_000, at(11));
        assert_eq!(rate.per_second(at(11)), 200);
    }
}
