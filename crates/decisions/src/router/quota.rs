//! Limits the payments per second of one front-end or institution, with a token bucket.
//!
//! A request may overdraw the bucket: otherwise a request larger than the bucket could never pass.
//! The caller then waits until the bucket is no longer overdrawn.

use std::time::Duration;

/// A token bucket. Times count from any fixed moment.
#[derive(Debug, Clone)]
pub struct Quota {
    payments_per_second: u32,
    /// As time at that rate.
    capacity: Duration,
    /// When the bucket is full again.
    full_at: Duration,
}

impl Quota {
    /// A full bucket that holds the payments of one second.
    #[must_use]
    pub fn new(payments_per_second: u32) -> Self {
        Self::with_burst(payments_per_second, payments_per_second.max(1))
    }

    /// A full bucket that holds `burst` payments.
    #[must_use]
    pub fn with_burst(payments_per_second: u32, burst: u32) -> Self {
        let payments_per_second = payments_per_second.max(1);
        let capacity = Duration::from_secs(burst.into()) / payments_per_second;
        Self { payments_per_second, capacity, full_at: Duration::ZERO }
    }

    /// Takes `payments` from the bucket.
    ///
    /// # Errors
    /// The time to wait, if the bucket is overdrawn.
    pub fn take(&mut self, payments: usize, now: Duration) -> Result<(), Duration> {
        let wait = self.wait(now);
        if !wait.is_zero() {
            return Err(wait);
        }
        self.overdraw(payments, now);
        Ok(())
    }

    /// Takes `payments`, even if the bucket is overdrawn already.
    pub fn overdraw(&mut self, payments: usize, now: Duration) {
        self.full_at = self.full_at.max(now).saturating_add(self.time_of(payments));
    }

    /// Puts back `payments` that were taken.
    pub fn give_back(&mut self, payments: usize) {
        self.full_at = self.full_at.saturating_sub(self.time_of(payments));
    }

    fn time_of(&self, payments: usize) -> Duration {
        let payments = u32::try_from(payments).unwrap_or(u32::MAX);
        Duration::from_secs(payments.into()) / self.payments_per_second
    }

    /// The time until the bucket is no longer overdrawn.
    #[must_use]
    pub fn wait(&self, now: Duration) -> Duration {
        self.full_at.saturating_sub(now + self.capacity)
    }

    /// The payments that the bucket lacks to be full, rounded down.
    #[must_use]
    pub fn used(&self, now: Duration) -> u64 {
        self.full_at.saturating_sub(now).saturating_mul(self.payments_per_second).as_secs()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_bucket_holds_one_second_and_may_be_overdrawn_once() {
        let start = Duration::from_secs(10);
        let mut quota = Quota::new(100);
        assert_eq!(quota.take(40, start), Ok(()));
        assert_eq!(quota.take(160, start), Ok(()));
        assert_eq!(quota.take(1, start), Err(Duration::from_secs(1)));
        assert_eq!(
            quota.take(1, start + Duration::from_millis(999)),
            Err(Duration::from_millis(1))
        );
        assert_eq!(quota.take(1, start + Duration::from_secs(1)), Ok(()));
    }

    #[test]
    fn idle_time_fills_no_more_than_the_bucket() {
        let start = Duration::from_secs(10);
        let mut quota = Quota::new(100);
        let later = start + Duration::from_secs(3_600);
        assert_eq!(quota.take(200, later), Ok(()));
        assert_eq!(quota.take(1, later), Err(Duration::from_secs(1)));
    }
}
