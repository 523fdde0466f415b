//! One direction between two machines: decides whether and when a datagram arrives. It does no IO.

use std::time::{Duration, Instant};

use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};

/// The largest UDP payload in an Ethernet frame.
const DATAGRAM_BYTES_MAX: usize = 1_472;

/// The default is a perfect link.
#[derive(Debug, Clone, Copy, Default)]
pub struct Conditions {
    /// Each direction takes half of it.
    pub round_trip: Duration,
    /// The share of datagrams that each direction loses at random, from 0 to 1.
    pub loss: f64,
    pub bottleneck: Option<Bottleneck>,
}

/// Limits each direction. All connections between two machines share it.
#[derive(Debug, Clone, Copy)]
pub struct Bottleneck {
    pub bytes_per_second: u32,
    /// A datagram that would wait longer is dropped.
    pub queue: Duration,
}

/// What a link has done with its datagrams so far.
#[derive(Debug, Clone, Copy, Default)]
pub struct Traffic {
    pub passed_bytes: u64,
    /// Dropped because the bottleneck's queue was full.
    pub overflow_bytes: u64,
}

/// Tests in simulated time use it without a [`Network`](crate::Network).
pub struct Link {
    pub conditions: Conditions,
    pub is_cut: bool,
    pub traffic: Traffic,
    random: StdRng,
    /// When the bottleneck has sent its queue.
    busy_until: Option<Instant>,
}

impl Link {
    pub fn new(seed: u64) -> Self {
        Self {
            conditions: Conditions::default(),
            is_cut: false,
            traffic: Traffic::default(),
            random: StdRng::seed_from_u64(seed),
            busy_until: None,
        }
    }

    /// When a datagram that is sent `now` arrives. `None` if it is lost.
    pub fn arrival(&mut self, now: Instant, bytes: usize) -> Option<Instant> {
        let Conditions { round_trip, loss, bottleneck } = self.conditions;
        if self.is_cut || bytes > DATAGRAM_BYTES_MAX || self.random.random::<f64>() < loss {
            return None;
        }
        let mut departure = now;
        if let Some(Bottleneck { bytes_per_second, queue }) = bottleneck {
            let start = self.busy_until.map_or(now, |busy| busy.max(now));
            if start - now > queue {
                self.traffic.overflow_bytes += bytes as u64;
                return None;
            }
            departure = start + Duration::from_secs(bytes as u64).checked_div(bytes_per_second)?;
            self.busy_until = Some(departure);
        }
        self.traffic.passed_bytes += bytes as u64;
        Some(departure + round_trip / 2)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The milliseconds that each datagram of a burst takes.
    fn burst(seed: u64, conditions: Conditions, count: usize) -> Vec<Option<u128>> {
        let (mut link, now) = (Link { conditions, ..Link::new(seed) }, Instant::now());
        (0..count).map(|_| link.arrival(now, 1_000).map(|at| (at - now).as_millis())).collect()
    }

    #[test]
    fn the_seed_decides_which_datagrams_are_lost() {
        let lossy = |seed| burst(seed, Conditions { loss: 0.01, ..Conditions::default() }, 20_000);
        assert!((150..250).contains(&lossy(1).iter().filter(|it| it.is_none()).count()));
        assert_eq!(lossy(1), lossy(1));
        assert_ne!(lossy(1), lossy(2));
    }

    #[test]
    fn a_bottleneck_spreads_a_burst_and_drops_its_tail() {
        let queue = Duration::from_millis(2);
        let bottleneck = Some(Bottleneck { bytes_per_second: 1_000_000, queue });
        let conditions = Conditions { round_trip: 10 * queue, loss: 0.0, bottleneck };
        assert_eq!(burst(1, conditions, 4), [Some(11), Some(12), Some(13), None]);
    }
}
