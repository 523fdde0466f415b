//! Histograms of latencies, and their percentiles.
//!
//! Percentiles of several generators cannot be combined, but their histograms can. In JSON a
//! histogram maps microseconds to counts.

use std::collections::BTreeMap;
use std::time::Duration;

use hdrhistogram::Histogram;
use serde::{Deserialize, Serialize};

/// Longest latency that is recorded: ten minutes. Longer ones count as this one.
const MICROSECONDS_MAX: u64 = 600_000_000;
/// Most samples of a histogram in a file: more than the largest load has. The sum over all parts
/// cannot overflow.
const SAMPLES_MAX: u128 = 1 << 52;

/// A histogram with `DIGITS` significant digits.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(into = "BTreeMap<u64, u64>", try_from = "BTreeMap<u64, u64>")]
pub struct Latencies<const DIGITS: u8 = 3>(Histogram<u64>);

/// A distribution, in milliseconds.
#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
pub struct Percentiles {
    pub samples: u64,
    pub p50: f64,
    pub p90: f64,
    pub p99: f64,
    pub p999: f64,
    pub max: f64,
}

impl<const DIGITS: u8> Default for Latencies<DIGITS> {
    fn default() -> Self {
        Self(Histogram::new_with_max(MICROSECONDS_MAX, DIGITS).expect("the limits are constants"))
    }
}

impl<const DIGITS: u8> Latencies<DIGITS> {
    pub fn record(&mut self, latency: Duration, count: u64) {
        // A count of zero would still raise the maximum.
        if count > 0 {
            let microseconds = u64::try_from(latency.as_micros()).unwrap_or(u64::MAX);
            self.0.saturating_record_n(microseconds.min(MICROSECONDS_MAX), count);
        }
    }

    pub fn merge(&mut self, other: &Self) {
        for (microseconds, count) in other.buckets() {
            self.record(Duration::from_micros(microseconds), count);
        }
    }

    pub fn percentiles(&self) -> Percentiles {
        let ms = |quantile| self.0.value_at_quantile(quantile) as f64 / 1_000.0;
        Percentiles {
            samples: self.0.len(),
            p50: ms(0.5),
            p90: ms(0.9),
            p99: ms(0.99),
            p999: ms(0.999),
            max: self.0.max() as f64 / 1_000.0,
        }
    }

    fn buckets(&self) -> impl Iterator<Item = (u64, u64)> {
        self.0.iter_recorded().map(|bucket| (bucket.value_iterated_to(), bucket.count_at_value()))
    }
}

impl<const DIGITS: u8> From<Latencies<DIGITS>> for BTreeMap<u64, u64> {
    fn from(latencies: Latencies<DIGITS>) -> Self {
        latencies.buckets().collect()
    }
}

impl<const DIGITS: u8> TryFrom<BTreeMap<u64, u64>> for Latencies<DIGITS> {
    type Error = &'static str;

    fn try_from(buckets: BTreeMap<u64, u64>) -> Result<Self, Self::Error> {
        if buckets.values().map(|count| u128::from(*count)).sum::<u128>() > SAMPLES_MAX {
            return Err("a histogram has more samples than any load");
        }
        let mut latencies = Self::default();
        for (microseconds, count) in buckets {
            latencies.record(Duration::from_micros(microseconds), count);
        }
        Ok(latencies)
    }
}

impl Percentiles {
    /// Percentiles by the nearest rank.
    pub fn of_samples(mut ms: Vec<f64>) -> Self {
        ms.sort_by(f64::total_cmp);
        let at = |permille: usize| {
            let rank = (ms.len() * permille).div_ceil(1_000).max(1);
            ms.get(rank - 1).copied().unwrap_or(0.0)
        };
        let samples = ms.len() as u64;
        Self { samples, p50: at(500), p90: at(900), p99: at(990), p999: at(999), max: at(1_000) }
    }

    pub fn named(&self) -> [(&'static str, f64); 5] {
        let Self { p50, p90, p99, p999, max, .. } = *self;
        [("p50", p50), ("p90", p90), ("p99", p99), ("p99.9", p999), ("max", max)]
    }

    /// `None` without samples: the zeros are then no measurement.
    pub fn measured(self) -> Option<Self> {
        (self.samples > 0).then_some(self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn percentiles_are_of_the_nearest_rank() {
        let found = Percentiles::of_samples((1..=200).rev().map(f64::from).collect());
        assert_eq!((found.p50, found.p99, found.max), (100.0, 198.0, 200.0));
        assert_eq!(Percentiles::of_samples(Vec::new()), Percentiles::default());
        assert_eq!(Percentiles::of_samples(vec![0.5]).p50, 0.5);
    }

    #[test]
    fn a_histogram_is_the_same_after_json() {
        let mut latencies: Latencies = Latencies::default();
        (0..2_000).for_each(|n| latencies.record(Duration::from_micros(n * n * n), n % 7 + 1));
        let text = serde_json::to_string(&latencies).unwrap();
        assert_eq!(serde_json::from_str::<Latencies>(&text).unwrap().0, latencies.0);
        assert!(serde_json::from_str::<Latencies>(r#"{"1": 18446744073709551615}"#).is_err());
    }

    #[test]
    fn no_payment_is_no_maximum() {
        let mut latencies: Latencies = Latencies::default();
        latencies.record(Duration::from_secs(1), 0);
        assert_eq!(latencies.percentiles(), Percentiles::default());
    }
}
