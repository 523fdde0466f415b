//! Joins the parts of a load into one measurement.
//!
//! Parts that ran one after the other prove nothing about their sum. So all parts must be there,
//! with the same cluster, arguments and start, and their machines' clocks must have agreed.

use anyhow::{Context, Result, bail, ensure};
use serde_json::Value;

use crate::arguments::FILE_SETTINGS;
use crate::measurement::{Generator, Measurement};
use crate::part::{ClockOffsetBounds, Part};
use crate::pending::PendingEnd;
use crate::units::{show_ms, show_time};
use crate::usage::OWN_NAME;

/// By the cluster's clock, the starts of parts may differ by this share of the duration.
const START_SPREAD_PERCENT_MAX: f64 = 2.0;
/// They may always differ by this much: block time lags by the delay of the validators' reports.
const BLOCK_TIME_ERROR_MS: f64 = 100.0;
/// Arguments that may differ between parts, beside the names of files.
const LOCAL_SETTINGS: [&str; 8] = [
    "part",
    "setup",
    "connections",
    "lag_probes",
    "probe_interval_ms",
    "ready_made",
    "gateway",
    "gateway_connections",
];

struct PartFile {
    name: String,
    part: Part,
    clock: ClockOffsetBounds,
    measurement: Measurement,
}

/// Merges measurements. Each comes with the name of its file.
pub fn merge(files: Vec<(String, Measurement)>) -> Result<Measurement> {
    let mut parts = Vec::new();
    for (name, measurement) in files {
        let [Generator { part: Some(part), clock_offset_ms: Some(clock), .. }] =
            measurement.generators[..]
        else {
            bail!("{name} is not the result of a run with --part");
        };
        parts.push(PartFile { name, part, clock, measurement });
    }
    parts.sort_by_key(|file| file.part.number);
    let first = parts.first().context("no part is given")?;
    parts.iter().try_for_each(|file| check_same_load(first, file))?;
    check_complete(&parts, first.part.count)?;
    check_overlap(&parts, first.measurement.goal.duration_seconds)?;
    let mut whole = parts.into_iter().map(labelled).reduce(join).context("no part is given")?;
    whole.config.insert("part".to_owned(), Value::Null);
    whole.lags.sort_by(|one, other| one.at_seconds.total_cmp(&other.at_seconds));
    Ok(whole)
}

fn check_same_load(first: &PartFile, file: &PartFile) -> Result<()> {
    let (one, other) = (&first.measurement, &file.measurement);
    let both = format!("{} and {}", first.name, file.name);
    ensure!(one.cluster_id == other.cluster_id, "{both} are of different clusters");
    let (part, other_part) = (first.part, file.part);
    ensure!(part.count == other_part.count, "{both} do not fit: parts {part} and {other_part}");
    ensure!(
        one.started_unix_ms == other.started_unix_ms,
        "{both} did not run together: they started at {} and {}",
        show_time(one.started_unix_ms),
        show_time(other.started_unix_ms)
    );
    for (key, value) in &one.config {
        let is_local = LOCAL_SETTINGS.iter().chain(&FILE_SETTINGS).any(|local| local == key);
        let found = other.config.get(key).unwrap_or(&Value::Null);
        // An earlier version has not recorded the flags that it lacks.
        let is_same = value == found || (*value == false && found.is_null());
        ensure!(is_local || is_same, "{both} differ in {key}: {value} and {found}");
    }
    Ok(())
}

fn check_complete(parts: &[PartFile], count: u64) -> Result<()> {
    if let Some([one, other]) = parts.windows(2).find(|pair| pair[0].part == pair[1].part) {
        bail!("{} and {} are both part {}", one.name, other.name, one.part);
    }
    let all = (1..=count).map(|number| Part { number, count });
    let missing = all.filter(|part| parts.iter().all(|file| file.part != *part));
    let missing: Vec<String> = missing.map(String::from).collect();
    ensure!(missing.is_empty(), "missing: part {}", missing.join(", "));
    Ok(())
}

fn check_overlap(parts: &[PartFile], duration_seconds: u64) -> Result<()> {
    let allowed_ms = duration_seconds as f64 * 1_000.0 * START_SPREAD_PERCENT_MAX / 100.0;
    let allowed_ms = allowed_ms.max(BLOCK_TIME_ERROR_MS);
    for (early, late) in parts.iter().flat_map(|one| parts.iter().map(move |other| (one, other))) {
        let apart_ms = late.clock.min - early.clock.max;
        ensure!(
            apart_ms <= allowed_ms,
            "the parts did not run together: the clock of part {} is at least {} behind that of \
             part {}, and {} are allowed. Synchronise the clocks, or raise --duration",
            late.part,
            show_ms(apart_ms),
            early.part,
            show_ms(allowed_ms)
        );
    }
    Ok(())
}

/// Names the part in its errors and in the name of its process.
fn labelled(PartFile { part, mut measurement, .. }: PartFile) -> Measurement {
    if let Some(usage) = measurement.processes.remove(OWN_NAME) {
        measurement.processes.insert(format!("{OWN_NAME} {part}"), usage);
    }
    measurement.errors.iter_mut().for_each(|error| *error = format!("part {part}: {error}"));
    measurement
}

fn join(mut whole: Measurement, part: Measurement) -> Measurement {
    whole.goal.rate = whole.goal.rate.zip(part.goal.rate).map(|(a, b)| a.saturating_add(b));
    whole.seconds = whole.seconds.max(part.seconds);
    whole.stats.merge(&part.stats);
    whole.pending = whole.pending.zip(part.pending).map(|(one, other)| PendingEnd {
        refused: one.refused.saturating_add(other.refused),
        seconds: one.seconds.max(other.seconds),
    });
    whole.generators.extend(part.generators);
    // A process of the cluster counts once, even if several parts saw it.
    whole.processes.extend(part.processes);
    whole.lags.extend(part.lags);
    whole.probes.extend(part.probes);
    if let Some(keys) = part.keys {
        let all = whole.keys.get_or_insert_default();
        all.repeated = all.repeated.saturating_add(keys.repeated);
        all.replayed = all.replayed.saturating_add(keys.replayed);
        all.samples.extend(keys.samples);
    }
    // Each part that reaches the nodes has seen what the whole load takes.
    if part.outlook.forecasts.len() > whole.outlook.forecasts.len() {
        whole.outlook.forecasts = part.outlook.forecasts;
        whole.outlook.gaps = part.outlook.gaps;
    }
    for (name, load) in part.outlook.processes {
        if load.cores.is_some() || !whole.outlook.processes.contains_key(&name) {
            whole.outlook.processes.insert(name, load);
        }
    }
    whole.books = whole.books.max(part.books);
    whole.errors.extend(part.errors);
    whole
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::samples::{PAID, measurement};

    fn part(text: &str, payments: usize, latency_ms: u64) -> (String, Measurement) {
        let mut part = measurement([0, 0, latency_ms], vec![PAID; payments]);
        part.generators[0].part = Some(text.parse().unwrap());
        part.generators[0].clock_offset_ms = Some(ClockOffsetBounds { min: 3_000.0, max: 3_005.0 });
        part.config.extend([("part".into(), text.into()), ("accounts".into(), 5.into())]);
        (format!("{}.json", &text[..1]), part)
    }

    #[test]
    fn percentiles_are_those_of_all_payments() {
        let whole = merge(vec![part("2/2", 5, 2), part("1/2", 995, 1)]).unwrap();
        let latency = whole.stats.latency.percentiles();
        assert_eq!((latency.samples, latency.p99, latency.p999), (1_000, 1.0, 2.0));
        assert_eq!((whole.goal.rate, whole.stats.counts.due), (Some(200), 1_000));
        assert_eq!(whole.stats.committed_per_period, [1_000]);
    }

    #[test]
    fn the_error_of_one_part_is_an_error_of_the_load() {
        let mut second = part("2/2", 1, 1);
        second.1.errors.push("no books".to_owned());
        assert_eq!(merge(vec![part("1/2", 1, 1), second]).unwrap().errors, ["part 2/2: no books"]);
    }

    #[test]
    fn every_part_is_needed_once() {
        let error = |texts: [&str; 2]| {
            merge(texts.map(|text| part(text, 1, 1)).into()).unwrap_err().to_string()
        };
        assert_eq!(error(["1/4", "3/4"]), "missing: part 2/4, 4/4");
        assert!(error(["1/2", "1/2"]).contains("both part 1/2"));
        assert!(error(["1/2", "2/3"]).contains("do not fit"));
    }

    #[test]
    fn parts_of_different_loads_are_refused() {
        let check = |expected: &str, change: fn(&mut Measurement)| {
            let mut second = part("2/2", 1, 1);
            change(&mut second.1);
            let error = merge(vec![part("1/2", 1, 1), second]).unwrap_err().to_string();
            assert!(error.contains(expected), "{error}");
        };
        check("different clusters", |part| part.cluster_id.push('x'));
        check("they started at", |part| part.started_unix_ms += 5_000);
        check("differ in accounts: 5 and 6", |part| part.config["accounts"] = 6.into());
        check("with --part", |part| part.generators.clear());
        check("part 1/2 is at least 2,995 ms behind", |part| {
            part.generators[0].clock_offset_ms = Some(ClockOffsetBounds { min: 0.0, max: 5.0 });
        });
    }
}
