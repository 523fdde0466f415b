//! Forecasts for days of made-up use.

use super::*;
use crate::status::{Disk, LedgerReport, Memory, NodeStatus, ReplicaReport};

const HOUR: u64 = 3_600;
const DAY: u64 = 24 * HOUR;
const GB: u64 = 1_000_000_000;
const SAMPLE_SECONDS: usize = 120;

fn disk(used: u64, size_bytes: u64) -> NodeStatus {
    let disk = Disk { free_bytes: size_bytes - used, size_bytes };
    NodeStatus { disks: [("data".to_owned(), disk)].into(), ..NodeStatus::default() }
}

fn memory(used: u64, size_bytes: u64) -> NodeStatus {
    let memory = Some(Memory { available_bytes: size_bytes - used, size_bytes });
    NodeStatus { memory, ..NodeStatus::default() }
}

fn table(limit: Limit, used: u64, max: u64) -> NodeStatus {
    let ledger = Some(LedgerReport { limits: vec![limit.at(used, max)], ..Default::default() });
    let replicas = [(ChainId::new(1), ReplicaReport { ledger, ..Default::default() })].into();
    NodeStatus { replicas, ..NodeStatus::default() }
}

fn record(forecaster: &mut Forecaster, second: u64, node: NodeStatus) {
    let status = ProcessStatus { node: Some(node), ..ProcessStatus::default() };
    forecaster.record(Duration::from_secs(second), &status);
}

/// The second and the forecast of each warning of a node that runs for this long.
fn warnings(seconds: u64, node: impl Fn(u64) -> NodeStatus) -> Vec<(u64, Forecast)> {
    let (mut forecaster, mut warnings) = (Forecaster::of_node(), Vec::new());
    for second in (0..=seconds).step_by(SAMPLE_SECONDS) {
        record(&mut forecaster, second, node(second));
        let urgent = forecaster.forecasts(Duration::from_secs(second)).into_iter();
        warnings.extend(urgent.filter(Forecast::is_urgent).map(|it| (second, it)));
    }
    warnings
}

/// The forecast of a load of this many seconds.
fn of_load(seconds: u64, node: impl Fn(u64) -> NodeStatus) -> Forecast {
    let mut forecaster = Forecaster::over(Duration::from_secs(seconds));
    (0..seconds).for_each(|second| record(&mut forecaster, second, node(second)));
    forecaster.forecasts(Duration::from_secs(seconds)).remove(0)
}

/// Checkpoints take up to 20 GB, and free them every seven minutes.
const fn saw_tooth(second: u64) -> u64 {
    second % 420 * 20 * GB / 420
}

#[test]
fn a_disk_that_fills_is_announced_in_time_and_without_a_break() {
    let found = warnings(2 * DAY, |at| disk(at * 10_000_000 + saw_tooth(at), 8_640 * GB));
    assert_eq!((found[0].0, found.len() as u64), (DAY, DAY / SAMPLE_SECONDS as u64 + 1));
    for (second, forecast) in found {
        let error = forecast.full_in_seconds.unwrap().abs_diff(10 * DAY - second);
        assert!(error < 2 * HOUR, "{second}: {forecast:?}");
    }
}

#[test]
fn an_hour_of_growth_is_enough_for_what_is_full_within_a_day() {
    let (second, forecast) = warnings(HOUR, |at| disk(at * GB / HOUR, 10 * GB)).remove(0);
    assert_eq!((second, forecast.full_in_seconds.unwrap().div_ceil(60)), (HOUR, 9 * 60));
}

#[test]
fn checkpoints_and_bursts_are_no_growth() {
    assert_eq!(warnings(2 * DAY, |at| disk(70 * GB + saw_tooth(at), 100 * GB)), []);
    for begin in [0, HOUR + 300, 7 * HOUR - 120] {
        let burst = |at: u64| at.saturating_sub(begin).min(600) * GB / 10;
        assert_eq!(warnings(2 * DAY, |at| disk(burst(at) + at * 1_000, 100 * GB)), []);
    }
}

#[test]
fn a_warning_ends_with_the_growth() {
    let found = warnings(DAY, |at| disk(at.min(2 * HOUR) * GB / HOUR, 10 * GB));
    assert_eq!((found[0].0, found[found.len() - 1].0 / 600), (HOUR, 13));
}

#[test]
fn keys_that_level_off_below_the_limit_raise_no_warning() {
    // The load begins before the node does, with it, or later on top of another one.
    for (age, begin, base) in [(20 * HOUR, 0, 0), (0, 0, 0), (0, DAY + 2 * HOUR, 5_000_000)] {
        let keys = |at: u64| base + 100 * (at + age).saturating_sub(begin).min(DAY);
        assert_eq!(warnings(8 * DAY, |at| table(Limit::KEYS, keys(at), base + 9_000_000)), []);
        let bytes = |at| GB + 1_000 * keys(at);
        let size = bytes(8 * DAY) + if age == 0 { GB } else { 8 * GB };
        assert_eq!(warnings(8 * DAY, |at| memory(bytes(at), size)), []);
    }
}

#[test]
fn keys_that_would_level_off_above_the_limit_do() {
    let (second, forecast) = warnings(HOUR, |at| table(Limit::KEYS, 125 * at, 9_000_000)).remove(0);
    assert_eq!((second, forecast.full_in_seconds), (HOUR, Some(19 * HOUR)));
    let on_top = |at: u64| table(Limit::KEYS, 5_000_000 + 50 * at.saturating_sub(DAY), 9_000_000);
    assert_eq!(warnings(DAY + HOUR, on_top)[0].0, DAY + 40 * 60);
}

#[test]
fn growth_that_outlasts_the_lifetime_of_entries_is_announced() {
    let (second, forecast) = warnings(6 * DAY, |at| memory(at * 10_000, 13 * GB)).remove(0);
    assert_eq!((second, forecast.full_in_seconds.unwrap() / DAY), (6 * DAY, 9));
}

#[test]
fn a_load_has_a_forecast_however_short_it_is() {
    let keys = |rate: u64| of_load(12, |at| table(Limit::KEYS, rate * at, 10_000_000));
    assert_eq!((keys(1_000).full_in_seconds, keys(1_000).levels_off), (Some(9_989), None));
    let plateau = Plateau { used: 8_640_000, lifetime_seconds: DAY };
    assert_eq!((keys(100).full_in_seconds, keys(100).levels_off), (None, Some(plateau)));
    let ids = |seconds| of_load(seconds, |at| memory(GB + at.min(600) * 1_000_000, 2 * GB));
    assert_eq!(ids(12).levels_off, Some(Plateau { used: 1_600_000_000, lifetime_seconds: 600 }));
    assert_eq!((ids(1_800).growth_per_second, ids(1_800).full_in_seconds), (0.0, None));
}

#[test]
fn queues_are_not_followed_and_what_is_gone_is_forgotten() {
    let mut forecaster = Forecaster::of_node();
    record(&mut forecaster, 0, table(Limit::TRANSFERS, 1, 2));
    assert!(forecaster.histories.is_empty());
    record(&mut forecaster, 0, disk(1, 2));
    assert_eq!(forecaster.forecasts(Duration::ZERO)[0].window_seconds, 0);
    record(&mut forecaster, 2 * HOUR, NodeStatus::default());
    assert!(forecaster.histories.is_empty());
}
