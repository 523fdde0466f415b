//! The charts of the report.

use crate::chart::{Scale, Series, bars, lines};
use crate::result::{IntervalLatency, LoadResult};
use crate::stats::PERIOD_MS;

/// Most points of a line. Longer runs have several values in one point.
const POINTS_MAX: usize = 200;

type Points = Vec<(f64, f64)>;

/// Rate, latency and settlement lag over time, and the percentiles of the latency.
pub fn of_payments(result: &LoadResult, earlier: Option<&LoadResult>) -> [String; 4] {
    let series = |name, class, points| Series { name, class, points };
    let before = |name, points: fn(&LoadResult) -> Points| {
        series(name, "faint", earlier.map(points).unwrap_or_default())
    };
    let level = |name, value: Option<f64>| {
        let ends = |value| vec![(0.0, value), (result.goal.duration_seconds as f64, value)];
        series(name, "dashed", value.map(ends).unwrap_or_default())
    };
    let rate = [
        before("earlier", rates),
        series("committed", "main", rates(result)),
        level("due", result.goal.rate.map(|rate| rate as f64)),
    ];
    let latency = [
        before("earlier p99", |run| latencies(run, |interval| interval.p99_ms)),
        series("p50", "second", latencies(result, |interval| interval.p50_ms)),
        series("p99", "main", latencies(result, |interval| interval.p99_ms)),
        level("limit", result.goal.p99_below_ms),
    ];
    let lag = [before("earlier", lags), series("this run", "main", lags(result))];
    let percentiles = result.latency().named().map(|(name, ms)| (name.to_owned(), ms));
    [
        lines("Payments per second", &rate),
        lines("Latency in ms, by the time when payments were due", &latency),
        lines("Settlement lag in ms", &lag),
        bars("Latency by percentile (logarithmic)", "ms", Scale::Logarithmic, &percentiles),
    ]
}

pub fn cpu(result: &LoadResult) -> String {
    let processes = result.processes.iter();
    let shares =
        processes.map(|(name, one)| (name.clone(), 100.0 * one.cpu_seconds / result.seconds));
    bars("CPU by process, of one core", "%", Scale::Linear, &shares.collect::<Vec<_>>())
}

/// The mean rate at each point. An incomplete last period is left out: it would look like a drop.
fn rates(result: &LoadResult) -> Points {
    let (counts, period) = (&result.committed_per_100_ms, PERIOD_MS as f64 / 1_000.0);
    let size = counts.len().div_ceil(POINTS_MAX).max(1);
    let seconds = period * size as f64;
    let point = |(index, counts): (usize, &[u64])| {
        let sum: f64 = counts.iter().map(|count| *count as f64).sum();
        ((index + 1) as f64 * seconds, sum / seconds)
    };
    counts.chunks(size).enumerate().map(point).filter(|(end, _)| *end <= result.seconds).collect()
}

fn latencies(result: &LoadResult, value: fn(&IntervalLatency) -> f64) -> Points {
    result.latency_over_time.iter().map(|one| (one.at_seconds, value(one))).collect()
}

/// The longest lag at each point.
fn lags(result: &LoadResult) -> Points {
    let lags = &result.settlement_over_time;
    let groups = lags.chunks(lags.len().div_ceil(POINTS_MAX).max(1));
    let longest = groups.filter_map(|group| group.iter().max_by(|a, b| a.ms.total_cmp(&b.ms)));
    longest.map(|lag| (lag.at_seconds, lag.ms)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::samples::{PAID, measurement};

    #[test]
    fn a_steady_hour_is_a_flat_line_of_few_points() {
        let mut result = LoadResult::of(&measurement([0, 0, 1], vec![PAID]));
        result.committed_per_100_ms = [vec![50; 36_000], vec![3]].concat();
        result.seconds = 3_600.01;
        let points = rates(&result);
        assert!((POINTS_MAX / 2..=POINTS_MAX).contains(&points.len()));
        assert!(points.iter().all(|(_, rate)| (rate - 500.0).abs() < 1e-6));
    }
}
