//! The clocks of one node: both drift, and the wall clock can jump.

use tributary_replica::Now;
use tributary_types::TimeMs;

use crate::faults::profile::ClockFaults;
use crate::runtime::prng::Prng;

/// The true time at which most runs begin.
pub const START: TimeMs = TimeMs::new(1_800_000_000_000);

/// A restart of the process does not change it.
#[derive(Debug, Clone, Copy)]
pub struct Clock {
    /// The true time at which the run begins.
    start: TimeMs,
    /// Parts per million that the clock runs too fast; negative if too slow.
    drift_ppm: i64,
    /// How far the wall clock is ahead of the true time.
    offset_ms: i64,
}

impl Clock {
    /// A clock with a random error within these limits.
    #[must_use]
    pub fn new(start: TimeMs, faults: &ClockFaults, prng: &mut Prng) -> Self {
        Self {
            start,
            drift_ppm: signed(prng, faults.drift_ppm_max),
            offset_ms: signed(prng, faults.offset_ms_max),
        }
    }

    /// The time on both clocks at `now_us`, in a process that started at `began_us`.
    #[must_use]
    pub fn now(&self, now_us: u64, began_us: u64) -> Now {
        let right = self.start.plus_ms(self.elapsed_ms(now_us)).get();
        Now {
            wall: TimeMs::new(right.saturating_add_signed(self.offset_ms)),
            monotonic_ms: self.elapsed_ms(now_us - began_us),
        }
    }

    /// Sets the wall clock wrong: by up to `most_ms`, or to the smallest or largest time.
    pub fn jump(&mut self, most_ms: u64, prng: &mut Prng) {
        self.offset_ms = match prng.below(8) {
            0 => i64::MIN,
            1 => i64::MAX,
            _ => signed(prng, most_ms),
        };
    }

    /// Sets the wall clock back.
    pub const fn set_back(&mut self, ms: u64) {
        self.offset_ms = self.offset_ms.saturating_sub_unsigned(ms);
    }

    /// Sets the wall clock right. It still drifts.
    pub const fn repair(&mut self) {
        self.offset_ms = 0;
    }

    fn elapsed_ms(&self, us: u64) -> u64 {
        let correction = i64::try_from(us).unwrap_or(i64::MAX) / 1_000 * self.drift_ppm / 1_000_000;
        (us / 1_000).saturating_add_signed(correction)
    }
}

/// A number from `-most` to `most`.
fn signed(prng: &mut Prng, most: u64) -> i64 {
    let most = i64::try_from(most).unwrap_or(i64::MAX / 2);
    let drawn = prng.below(most.unsigned_abs() * 2 + 1);
    i64::try_from(drawn).unwrap_or(i64::MAX) - most
}
