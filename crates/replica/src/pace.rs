//! How often a router sends a small batch, and a leader a small block, while others are under way.
//!
//! Each costs about the same CPU whatever its size. Where the CPU bounds their time, one at a time is
//! fastest. Where a network or a disk bounds it, the next one should not wait for the reply. The
//! shortest recent time tells these cases apart, because it has the least waiting for the CPU.

use std::time::Duration;

/// The shortest time is that of the last so many to twice as many samples.
const SAMPLES_PER_PERIOD: u64 = 256;
/// The first samples may all come from an election.
const SAMPLES_MIN: u64 = 8;
/// A new sample is one of so many parts of the mean.
const MEAN_PARTS: u32 = 8;
/// A sample counts as at most this multiple of the shortest time, so that an outage is soon forgotten.
const STRETCH_MAX: u32 = 4;

#[derive(Debug, Clone)]
pub struct Pace {
    interval_min: Duration,
    depth_max: u32,
    samples: u64,
    /// Of the period before, and of this one.
    shortest: [Duration; 2],
    mean: Duration,
}

impl Pace {
    /// `depth_max` is the number that is under way on average, however far the way is.
    #[must_use]
    pub const fn new(interval_min: Duration, depth_max: u32) -> Self {
        let shortest = [Duration::MAX; 2];
        Self { interval_min, depth_max, samples: 0, shortest, mean: Duration::ZERO }
    }

    /// Records the time from sending to the result.
    pub fn record(&mut self, took: Duration) {
        if self.samples.is_multiple_of(SAMPLES_PER_PERIOD) {
            self.shortest = [self.shortest[1], took];
        }
        self.samples += 1;
        self.shortest[1] = self.shortest[1].min(took);
        let (least, most) = (self.shortest(), self.shortest().saturating_mul(STRETCH_MAX));
        let mean = self.mean.clamp(least, most);
        self.mean = mean - mean / MEAN_PARTS + took.min(most) / MEAN_PARTS;
    }

    /// The time from one sending to the next. `None` if only one should be under way.
    #[must_use]
    pub fn interval(&self) -> Option<Duration> {
        let depth = self.shortest().as_micros().checked_div(self.interval_min.as_micros())?;
        let depth = u32::try_from(depth).unwrap_or(u32::MAX).min(self.depth_max);
        (self.samples >= SAMPLES_MIN && depth > 1).then(|| self.mean / depth)
    }

    fn shortest(&self) -> Duration {
        self.shortest[0].min(self.shortest[1])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each run is a number of samples and their milliseconds.
    fn interval_ms(runs: &[(u64, u64)]) -> Option<u128> {
        let mut pace = Pace::new(Duration::from_millis(4), 8);
        for (count, ms) in runs {
            (0..*count).for_each(|_| pace.record(Duration::from_millis(*ms)));
        }
        pace.interval().map(|it| it.as_millis())
    }

    #[test]
    fn several_are_under_way_only_where_even_the_fastest_takes_long() {
        assert_eq!(interval_ms(&[(100, 1)]), None);
        assert_eq!(interval_ms(&[(1, 2), (300, 40)]), None, "a busy machine");
        assert_eq!(interval_ms(&[(2, 1_000)]), None, "an election at the start");
        assert_eq!(interval_ms(&[(100, 20)]), Some(4));
        assert_eq!(interval_ms(&[(100, 200)]), Some(25));
    }

    #[test]
    fn the_interval_follows_the_load_and_the_distance() {
        assert_eq!(interval_ms(&[(100, 40), (100, 84)]), Some(10));
        assert_eq!(interval_ms(&[(100, 40), (1, 15_000)]), Some(6));
        assert_eq!(interval_ms(&[(1, 2), (600, 40)]), Some(5));
        assert_eq!(interval_ms(&[(600, 40), (1, 2)]), None);
    }
}
