//! `--compare`: the figures of a run beside those of an earlier one.

use serde_json::Value;

use crate::arguments::FILE_SETTINGS;
use crate::result::LoadResult;

/// Arguments that do not change the load, beside the names of files.
const NEUTRAL_SETTINGS: [&str; 3] = ["setup", "start_at_unix_ms", "max"];

type Figure = fn(&LoadResult) -> Option<f64>;

const FIGURES: [(&str, Figure); 8] = [
    ("committed payments/s", |run| Some(run.payments_per_second)),
    ("finally committed/s", |run| {
        run.finally_committed_per_second.filter(|_| run.payments.pending > 0)
    }),
    ("not committed, %", uncommitted_percent),
    ("latency p50, ms", |run| Some(run.latency().measured()?.p50)),
    ("latency p99, ms", |run| Some(run.latency().measured()?.p99)),
    ("latency max, ms", |run| Some(run.latency().measured()?.max)),
    ("settlement p99, ms", |run| Some(run.settlement_ms.measured()?.p99)),
    ("CPU per payment, µs", cpu_microseconds),
];

pub struct Comparison {
    /// The file of the earlier run.
    pub name: String,
    pub earlier: LoadResult,
    /// The figures that both runs have.
    pub rows: Vec<Row>,
    /// Why the runs are not alike.
    pub caveats: Vec<String>,
}

pub struct Row {
    pub name: &'static str,
    pub earlier: f64,
    pub now: f64,
}

impl Comparison {
    pub fn of(name: String, earlier: LoadResult, now: &LoadResult) -> Self {
        let row = |(name, figure): (&'static str, Figure)| {
            Some(Row { name, earlier: figure(&earlier)?, now: figure(now)? })
        };
        let rows = FIGURES.into_iter().filter_map(row).collect();
        let mut caveats = Vec::new();
        for (key, before) in &earlier.config {
            let is_neutral = NEUTRAL_SETTINGS.iter().chain(&FILE_SETTINGS).any(|one| one == key);
            if let Some(value) = now.config.get(key).filter(|now| *now != before && !is_neutral) {
                caveats.push(format!("{key} was {}, and is {}", setting(before), setting(value)));
            }
        }
        if earlier.due_latency_ms.is_none() {
            caveats.push("the earlier latency is that of committed payments only".to_owned());
        }
        if !earlier.processes.keys().eq(now.processes.keys()) {
            caveats.push("the CPU figures are of different processes".to_owned());
        }
        Self { name, earlier, rows, caveats }
    }
}

impl Row {
    pub fn change(&self) -> String {
        match 100.0 * (self.now / self.earlier - 1.0) {
            percent if percent.is_nan() || percent.abs() < 0.05 => "same".to_owned(),
            percent if percent.is_infinite() => "new".to_owned(),
            percent => format!("{percent:+.1} %"),
        }
    }
}

/// The value of an argument as text.
pub fn setting(value: &Value) -> String {
    match value {
        Value::Null => "not set".to_owned(),
        Value::String(text) => text.clone(),
        other => other.to_string(),
    }
}

fn uncommitted_percent(run: &LoadResult) -> Option<f64> {
    let counts = run.payments;
    (counts.due > 0).then(|| 100.0 * (1.0 - counts.committed as f64 / counts.due as f64))
}

/// Of all processes that were measured, per committed payment.
fn cpu_microseconds(run: &LoadResult) -> Option<f64> {
    let seconds: f64 = run.processes.values().map(|usage| usage.cpu_seconds).sum();
    let committed = run.latency_ms.measured()?.samples;
    (seconds > 0.0).then(|| seconds * 1e6 / committed as f64)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::samples::{PAID, measurement};

    #[test]
    fn the_released_json_is_still_written_and_can_be_compared() {
        let ms = json!({"samples": 80, "p50": 1.0, "p90": 2.0, "p99": 4.0, "p999": 5, "max": 6});
        let released = json!({
            "config": {"rate": 80, "json": "a"}, "payments_per_second": 80.0, "latency_ms": ms,
            "settlement_ms": ms, "outcomes": {"committed": 80}, "refusal_ms": ms,
            "committed_per_100_ms": [80], "generator_late_ms_max": 1.0, "seconds": 1.0,
            "processes": {}, "probes": [], "books": "balanced",
        });
        let mut now = LoadResult::of(&measurement([0, 0, 2], vec![PAID; 100]));
        now.config.extend([("rate".into(), 100.into()), ("json".into(), "b".into())]);
        let written = serde_json::to_value(&now).unwrap();
        assert!(released.as_object().unwrap().keys().all(|key| !written[key].is_null()));

        let found = Comparison::of("a".into(), serde_json::from_value(released).unwrap(), &now);
        let changes: Vec<_> = found.rows.iter().map(Row::change).collect();
        assert_eq!(changes, ["+25.0 %", "+100.0 %", "-50.0 %", "-66.7 %"]);
        assert_eq!((found.caveats.len(), &*found.caveats[0]), (2, "rate was 80, and is 100"));
    }
}
