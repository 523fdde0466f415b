//! The summary of a run. It is the file of `--json`, and the source of the text and the report.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::lag::Lag;
use crate::latency::Percentiles;
use crate::measurement::{Books, Generator, Goal, Measurement};
use crate::mixed::keys::KeyCheck;
use crate::outlook::Outlook;
use crate::pending::PendingEnd;
use crate::probe::Probe;
use crate::search::Search;
use crate::stats::{Counts, PERIOD_MS};
use crate::units::as_ms;
use crate::usage::Usage;
use crate::verdict::{Bottleneck, Verdict};

const _: () = assert!(PERIOD_MS == 100, "the field `committed_per_100_ms` has it in its name");

/// The names of the fields are those of the JSON. Files of earlier versions end with `books`.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct LoadResult {
    pub config: Map<String, Value>,
    /// Payments that were committed when answered, per second from first request to last answer.
    pub payments_per_second: f64,
    /// The same rate with the payments that were answered as pending.
    pub accepted_per_second: Option<f64>,
    /// Payments that were committed in the end, per second until the last one was final.
    pub finally_committed_per_second: Option<f64>,
    /// `None` if the final outcomes of pending payments could not be read.
    pub pending: Option<PendingEnd>,
    /// Latency of committed payments.
    pub latency_ms: Percentiles,
    /// Time from the commit of a payment until the merchant's total on the HF chain includes it.
    pub settlement_ms: Percentiles,
    /// Sent payments by outcome.
    pub outcomes: BTreeMap<String, u64>,
    /// Time from sending a payment to its refusal as overloaded.
    pub refusal_ms: Percentiles,
    pub committed_per_100_ms: Vec<u64>,
    /// Longest delay between the scheduled time of a request and sending it.
    pub generator_late_ms_max: f64,
    pub seconds: f64,
    /// Processor time and memory of each process during the load, by name.
    pub processes: BTreeMap<String, Usage>,
    /// The single payments of `--probe-interval-ms`.
    pub probes: Vec<Probe>,
    pub books: Books,
    pub started_unix_ms: Option<u64>,
    #[serde(default)]
    pub goal: Goal,
    pub verdict: Option<Verdict>,
    #[serde(default)]
    pub bottleneck: Bottleneck,
    #[serde(default)]
    pub errors: Vec<String>,
    #[serde(default)]
    pub payments: Counts,
    /// Latency of all payments that were due and not refused. The verdict is about this one.
    pub due_latency_ms: Option<Percentiles>,
    /// From due to sent.
    #[serde(default)]
    pub send_delay_ms: Percentiles,
    /// From sent to answered.
    #[serde(default)]
    pub response_ms: Percentiles,
    #[serde(default)]
    pub generators: Vec<Generator>,
    pub search: Option<Search>,
    #[serde(default)]
    pub latency_over_time: Vec<IntervalLatency>,
    #[serde(default)]
    pub settlement_over_time: Vec<Lag>,
    /// The keys that were repeated after the load.
    pub keys: Option<KeyCheck>,
    /// How long memory, disks and limits would last under this load.
    #[serde(default)]
    pub outlook: Outlook,
    /// The holds, captures, voids and refunds of payments among the sent payments.
    #[serde(default)]
    pub sent_by_type: BTreeMap<String, u64>,
    /// What `--merge` reads. Only the result of a part has it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub measurement: Option<Measurement>,
}

/// Latency of the payments that were due in the interval that begins at `at_seconds`.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub struct IntervalLatency {
    pub at_seconds: f64,
    pub p50_ms: f64,
    pub p99_ms: f64,
}

impl LoadResult {
    pub fn of(measurement: &Measurement) -> Self {
        let Measurement { stats, lags, .. } = measurement;
        let intervals = stats.latency_per_interval.iter().enumerate().filter_map(|(index, one)| {
            let Percentiles { p50, p99, .. } = one.percentiles().measured()?;
            let at_seconds = index as f64 * stats.interval_ms as f64 / 1_000.0;
            Some(IntervalLatency { at_seconds, p50_ms: p50, p99_ms: p99 })
        });
        let accepted = stats.counts.committed as f64 + stats.counts.pending as f64;
        let final_rate = |end: PendingEnd| {
            (accepted - end.refused as f64) / end.seconds.max(measurement.seconds)
        };
        Self {
            config: measurement.config.clone(),
            payments_per_second: stats.counts.committed as f64 / measurement.seconds,
            accepted_per_second: Some(accepted / measurement.seconds),
            finally_committed_per_second: measurement.pending.map(final_rate),
            pending: measurement.pending,
            latency_ms: stats.committed_latency.percentiles(),
            settlement_ms: Percentiles::of_samples(lags.iter().map(|lag| lag.ms).collect()),
            outcomes: stats.outcomes.clone(),
            refusal_ms: stats.refusal.percentiles(),
            committed_per_100_ms: stats.committed_per_period.clone(),
            generator_late_ms_max: as_ms(stats.late_max),
            seconds: measurement.seconds,
            processes: measurement.processes.clone(),
            probes: measurement.probes.clone(),
            books: measurement.books,
            started_unix_ms: Some(measurement.started_unix_ms),
            goal: measurement.goal,
            verdict: Verdict::of(measurement),
            bottleneck: Bottleneck::of(measurement),
            errors: measurement.errors.clone(),
            payments: stats.counts,
            due_latency_ms: Some(stats.latency.percentiles()),
            send_delay_ms: stats.send_delay.percentiles(),
            response_ms: stats.response.percentiles(),
            generators: measurement.generators.clone(),
            search: None,
            latency_over_time: intervals.collect(),
            settlement_over_time: lags.clone(),
            keys: measurement.keys.clone(),
            outlook: measurement.outlook.clone(),
            sent_by_type: stats.sent_by_type.clone(),
            measurement: None,
        }
    }

    /// The rate of committed payments to show. Earlier versions did not follow pending payments.
    pub fn rate(&self) -> f64 {
        self.finally_committed_per_second.unwrap_or(self.payments_per_second)
    }

    /// The latency to show. Earlier versions measured only that of committed payments.
    pub fn latency(&self) -> Percentiles {
        self.due_latency_ms.unwrap_or(self.latency_ms)
    }

    pub fn is_success(&self) -> bool {
        self.errors.is_empty() && self.verdict.as_ref().is_none_or(|verdict| verdict.passed)
    }
}
