//! Everything that one load measured, before it is summarised. Parts are merged in this form.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::lag::Lag;
use crate::mixed::keys::KeyCheck;
use crate::outlook::Outlook;
use crate::part::{ClockOffsetBounds, Part};
use crate::pending::PendingEnd;
use crate::probe::Probe;
use crate::stats::LoadStats;
use crate::units::as_ms;
use crate::usage::Usage;

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Measurement {
    /// The arguments.
    pub config: Map<String, Value>,
    pub goal: Goal,
    /// Hash of the cluster's genesis.
    pub cluster_id: String,
    pub started_unix_ms: u64,
    /// From the first request to the last answer. At least as long as the schedule.
    pub seconds: f64,
    pub stats: LoadStats,
    pub pending: Option<PendingEnd>,
    pub generators: Vec<Generator>,
    pub processes: BTreeMap<String, Usage>,
    pub lags: Vec<Lag>,
    pub probes: Vec<Probe>,
    pub books: Books,
    pub keys: Option<KeyCheck>,
    #[serde(default)]
    pub outlook: Outlook,
    /// What failed beside single payments, such as the check of the books.
    pub errors: Vec<String>,
}

/// What the load asked of the cluster.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
pub struct Goal {
    /// Payments per second. A part has its share here.
    pub rate: Option<u64>,
    pub duration_seconds: u64,
    pub p99_below_ms: Option<f64>,
}

/// How well one generator kept up.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
pub struct Generator {
    pub part: Option<Part>,
    /// Only parts measure it.
    pub clock_offset_ms: Option<ClockOffsetBounds>,
    pub not_sent: u64,
    /// How long it could not send because too many payments had no answer yet.
    pub blocked_ms: f64,
    /// How late it was, apart from `blocked_ms`: the p99, or the maximum if it did not send all.
    pub own_delay_ms: f64,
    /// Share of the time in which its network threads were not idle, 0 to 1.
    pub busy_share: f64,
}

/// The state of the books after the load, from best to worst.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Books {
    #[serde(rename = "balanced")]
    Balanced,
    #[default]
    #[serde(rename = "not checked")]
    NotChecked,
    #[serde(rename = "do not balance")]
    Unbalanced,
}

impl Generator {
    pub fn of(stats: &LoadStats, blocked: Duration, busy_share: f64) -> Self {
        let (delay, not_sent) = (stats.send_delay.percentiles(), stats.counts.not_sent);
        let delay_ms = if not_sent > 0 { delay.max } else { delay.p99 };
        let blocked_ms = as_ms(blocked);
        let own_delay_ms = (delay_ms - blocked_ms).max(0.0);
        Self { not_sent, blocked_ms, own_delay_ms, busy_share, ..Self::default() }
    }
}
