//! Outcomes and latencies of a load, added up request by request.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tributary_client::{ItemError, OutcomeCode};

use crate::latency::Latencies;
use crate::schedule::Schedule;

/// Committed payments are counted for each period of this length.
pub const PERIOD_MS: u64 = 100;
/// Name of the outcome of an item that was refused because of too much load.
pub const OVERLOADED: &str = "overloaded";
/// Most intervals of the latency over time.
const INTERVALS_MAX: u64 = 100;
/// Payments that were not sent are recorded in at most this many groups.
const UNSENT_GROUPS_MAX: u64 = 10_000;

/// What became of the payments: `due = sent + not_sent`, `sent = answered + unanswered`,
/// `answered = committed + pending + refused`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Counts {
    pub due: u64,
    pub sent: u64,
    pub not_sent: u64,
    pub answered: u64,
    pub unanswered: u64,
    /// Holds and voids too.
    pub committed: u64,
    /// Accepted, but not final when answered: `in_transit` and `awaiting_funds`.
    pub pending: u64,
    pub refused: u64,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct LoadStats {
    pub counts: Counts,
    /// Number of sent payments by outcome, or by the reason why they have none.
    pub outcomes: BTreeMap<String, u64>,
    /// The holds, captures, voids and refunds of payments among the sent payments.
    #[serde(default)]
    pub sent_by_type: BTreeMap<String, u64>,
    /// From due to answered. Payments that were not sent or not answered count with the time that
    /// they waited. Refusals do not count, because quick ones would improve it.
    pub latency: Latencies,
    /// From due to answered, of committed payments.
    pub committed_latency: Latencies,
    /// From due to sent, or until the generator stopped sending.
    pub send_delay: Latencies,
    /// From sent to answered, without refusals.
    pub response: Latencies,
    /// From sent to refused as overloaded (`--once`).
    pub refusal: Latencies,
    /// Committed payments in each period of [`PERIOD_MS`].
    pub committed_per_period: Vec<u64>,
    pub interval_ms: u64,
    /// `latency` by the interval in which the payments were due.
    pub latency_per_interval: Vec<Latencies<2>>,
    /// Longest delay of a request that was sent.
    pub late_max: Duration,
}

/// Times count from the begin of the load.
#[derive(Debug)]
pub struct AnsweredRequest {
    pub due: Duration,
    pub sent: Duration,
    pub answered: Duration,
    /// The outcome code of each payment, or why it has no outcome.
    pub codes: Vec<Result<OutcomeCode, ItemError>>,
    /// The types of those that are not plain payments.
    pub types: BTreeMap<&'static str, u64>,
}

impl Counts {
    fn merge(&mut self, other: &Self) {
        add(&mut self.due, other.due);
        add(&mut self.sent, other.sent);
        add(&mut self.not_sent, other.not_sent);
        add(&mut self.answered, other.answered);
        add(&mut self.unanswered, other.unanswered);
        add(&mut self.committed, other.committed);
        add(&mut self.pending, other.pending);
        add(&mut self.refused, other.refused);
    }

    /// The payments that went wrong, by kind. Kinds without a payment are left out.
    pub fn failures(&self) -> impl Iterator<Item = (&'static str, u64)> {
        [("not sent", self.not_sent), ("not answered", self.unanswered), ("refused", self.refused)]
            .into_iter()
            .filter(|(_, count)| *count > 0)
    }
}

impl LoadStats {
    pub fn new(duration_seconds: u64) -> Self {
        let interval_ms = (duration_seconds * 1_000 / INTERVALS_MAX).max(PERIOD_MS);
        Self { interval_ms, ..Self::default() }
    }

    pub fn add(&mut self, request: &AnsweredRequest) {
        let AnsweredRequest { due, sent, answered, .. } = *request;
        let (counts, overloaded) = self.count(&request.codes);
        add_by_name(&mut self.sent_by_type, &request.types);
        let (late, response) = (sent.saturating_sub(due), answered.saturating_sub(sent));
        self.late_max = self.late_max.max(late);
        self.send_delay.record(late, counts.sent);
        self.response.record(response, counts.sent - counts.refused);
        self.refusal.record(response, overloaded);
        self.committed_latency.record(answered.saturating_sub(due), counts.committed);
        self.record_latency(due, answered, counts.sent - counts.refused);
        *entry(&mut self.committed_per_period, index(answered, PERIOD_MS)) += counts.committed;
    }

    /// Adds the rest of the schedule as not sent. The generator `stopped` sending, and the load
    /// `ended` with the last answer.
    pub fn add_unsent(&mut self, schedule: Schedule, stopped: Duration, ended: Duration) {
        let mut next = self.counts.sent;
        let not_sent = schedule.payments - next;
        self.counts.merge(&Counts { due: not_sent, not_sent, ..Counts::default() });
        while next < schedule.payments {
            let count = not_sent.div_ceil(UNSENT_GROUPS_MAX).min(schedule.payments - next);
            let due = schedule.due(next);
            self.send_delay.record(stopped.saturating_sub(due), count);
            self.record_latency(due, ended, count);
            next += count;
        }
    }

    /// Adds a load that had the same begin and duration.
    pub fn merge(&mut self, other: &Self) {
        self.counts.merge(&other.counts);
        add_by_name(&mut self.outcomes, &other.outcomes);
        add_by_name(&mut self.sent_by_type, &other.sent_by_type);
        self.latency.merge(&other.latency);
        self.committed_latency.merge(&other.committed_latency);
        self.send_delay.merge(&other.send_delay);
        self.response.merge(&other.response);
        self.refusal.merge(&other.refusal);
        for (period, count) in other.committed_per_period.iter().enumerate() {
            add(entry(&mut self.committed_per_period, period), *count);
        }
        for (interval, latencies) in other.latency_per_interval.iter().enumerate() {
            entry(&mut self.latency_per_interval, interval).merge(latencies);
        }
        self.late_max = self.late_max.max(other.late_max);
    }

    /// Counts the outcomes of a request. Returns its counts, and its refusals as overloaded.
    fn count(&mut self, codes: &[Result<OutcomeCode, ItemError>]) -> (Counts, u64) {
        let sent = codes.len() as u64;
        let (mut counts, mut overloaded) = (Counts { due: sent, sent, ..Counts::default() }, 0);
        for run in codes.chunk_by(PartialEq::eq) {
            let count = run.len() as u64;
            let (name, counter) = match &run[0] {
                Ok(code) if code.is_committed() || code.is_hold_or_void() => {
                    (code.as_str().into(), &mut counts.committed)
                }
                Ok(code) if code.is_pending() => (code.as_str().into(), &mut counts.pending),
                Ok(code) => (code.as_str().into(), &mut counts.refused),
                Err(ItemError::Malformed { field, .. }) => {
                    (format!("malformed {field}"), &mut counts.refused)
                }
                Err(ItemError::Refused(_)) => ("refused".into(), &mut counts.refused),
                Err(error) if error.is_overloaded() => {
                    overloaded += count;
                    (OVERLOADED.into(), &mut counts.refused)
                }
                Err(ItemError::Unanswered { .. }) => ("unanswered".into(), &mut counts.unanswered),
            };
            *counter += count;
            *self.outcomes.entry(name).or_default() += count;
        }
        counts.answered = sent - counts.unanswered;
        self.counts.merge(&counts);
        (counts, overloaded)
    }

    fn record_latency(&mut self, due: Duration, until: Duration, count: u64) {
        let latency = until.saturating_sub(due);
        self.latency.record(latency, count);
        entry(&mut self.latency_per_interval, index(due, self.interval_ms)).record(latency, count);
    }
}

/// Saturates, because counts can come from a file.
fn add(sum: &mut u64, count: u64) {
    *sum = sum.saturating_add(count);
}

fn add_by_name(sums: &mut BTreeMap<String, u64>, counts: &BTreeMap<impl ToString, u64>) {
    for (name, count) in counts {
        add(sums.entry(name.to_string()).or_default(), *count);
    }
}

fn index(time: Duration, period_ms: u64) -> usize {
    (time.as_millis() / u128::from(period_ms)) as usize
}

/// The item at `index`. The list grows as needed.
fn entry<T: Default>(list: &mut Vec<T>, index: usize) -> &mut T {
    if list.len() <= index {
        list.resize_with(index + 1, T::default);
    }
    &mut list[index]
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::samples::{PAID, REFUSED, request, unanswered};

    #[test]
    fn latency_counts_from_the_scheduled_time() {
        let mut stats = LoadStats::new(2);
        stats.add(&request([0, 200, 1_500], vec![PAID, REFUSED, PAID]));
        let latency = stats.latency.percentiles();
        assert_eq!((latency.samples, latency.max.floor()), (2, 1_500.0));
        assert_eq!(stats.late_max, Duration::from_millis(200));
        assert_eq!(stats.committed_per_period[15..], [2]);
        assert_eq!(stats.outcomes["insufficient_funds"], 1);
    }

    #[test]
    fn the_time_of_a_refusal_counts_from_sending() {
        let mut stats = LoadStats::new(1);
        stats.add(&request([0, 500, 502], vec![unanswered(OVERLOADED, false)]));
        assert_eq!(stats.latency.percentiles().samples, 0);
        assert_eq!(stats.refusal.percentiles().max, 2.0);
        assert_eq!((stats.outcomes["overloaded"], stats.counts.refused), (1, 1));
    }

    #[test]
    fn every_payment_is_counted_once() {
        let mut stats = LoadStats::new(1);
        let codes = vec![PAID, REFUSED, Ok(OutcomeCode::InTransit), unanswered(OVERLOADED, true)];
        stats.add(&request([0, 0, 1], codes));
        let end = Duration::from_secs(2);
        stats.add_unsent(Schedule { rate: 10, payments: 10 }, end, end);
        let Counts { due, sent, not_sent, answered, unanswered, committed, pending, refused } =
            stats.counts;
        assert_eq!([due, sent, not_sent, answered], [10, 4, 6, 3]);
        assert_eq!([unanswered, committed, pending, refused], [1; 4]);
    }

    #[test]
    fn payments_that_were_not_sent_count_until_the_end() {
        let mut stats = LoadStats::new(10);
        stats.add(&request([0, 0, 1], vec![PAID; 7]));
        let (rate, end) = (1_000_000_000, Duration::from_secs(11));
        stats.add_unsent(Schedule { rate, payments: 10 * rate }, end, end);
        let latency = stats.latency.percentiles();
        assert_eq!(latency.samples, 10 * rate);
        assert!((latency.p50 - 6_000.0).abs() < 10.0 && (latency.p99 - 10_900.0).abs() < 10.0);
        assert_eq!(stats.committed_latency.percentiles().max, 1.0);
    }
}
