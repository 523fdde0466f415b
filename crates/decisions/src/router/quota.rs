//! Limits the payments per second of one front-end, with a token bucket.
//!
//! The bucket holds at most the payments of one second. A request may overdraw it: otherwise a
//! request larger than the bucket could never pass. The front-end then waits until the bucket is no
//! longer overdrawn.

use std::time::Duration;

/// The token bucket of one front-end. Times count from any fixed moment.
#[derive(Debug, Clone)]
pub struct Quota {
    payments_per_second: u32,
    /// When the bucket is full again.
    full_at: Duration,
}

impl Quota {
    /// Starts with a full bucket.
    #[must_use]
    pub fn new(payments_per_second: u32) -> Self {
        Self { payments_per_second: payments_per_second.max(1), full_at: Duration::ZERO }
    }

    /// Takes `payments` from the bucket.
    ///
    /// # Errors
    /// The time to wait, if the bucket is overdrawn.
    pub fn take(&mut self, payments: usize, now: Duration) -> Result<(), Duration> {
        let debt = self.full_at.saturating_sub(now + BUCKET);
        if !debt.is_zero() {
            return Err(debt);
        }
        let payments = u32::try_from(payments).unwrap_or(u32::MAX);
        let cost = Duration::from_secs(1).saturating_mul(payments) / self.payments_per_second;
        self.full_at = self.full_at.max(now) + cost;
        Ok(())
    }
}

/// Capacity of the bucket, as time at the rate of the quota.
const BUCKET: Duration = Duration::from_secs(1);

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
