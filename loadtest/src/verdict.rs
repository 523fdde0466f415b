//! Judges a measurement: whether it passed, and whether the generator or the cluster was the limit.

use serde::{Deserialize, Serialize};

use crate::measurement::{Generator, Measurement};
use crate::schedule::LATE_TOLERANCE;
use crate::stats::OVERLOADED;
use crate::units::{as_ms, show_count, show_ms, show_share};

/// Network threads that are this busy read answers late. Response times are then partly their own.
const SATURATED_SHARE: f64 = 0.9;

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Verdict {
    pub passed: bool,
    /// Why it did not pass.
    pub reasons: Vec<String>,
}

/// What kept the load from its goal, each with its evidence. It can be both.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Bottleneck {
    pub generator: Option<String>,
    pub cluster: Option<String>,
}

impl Verdict {
    /// `None` without `--p99-below`.
    pub fn of(measurement: &Measurement) -> Option<Self> {
        let limit = measurement.goal.p99_below_ms?;
        let counts = measurement.stats.counts;
        let mut reasons = Vec::new();
        for (what, count) in counts.failures() {
            let (share, due) = (show_share(count, counts.due), show_count(counts.due));
            reasons.push(format!("{} of {due} payments were {what} ({share})", show_count(count)));
        }
        let p99 = measurement.stats.latency.percentiles().p99;
        if p99 >= limit {
            reasons.push(format!("p99 is {}, not below {limit} ms", show_ms(p99)));
        }
        reasons.extend_from_slice(&measurement.errors);
        Some(Self { passed: reasons.is_empty(), reasons })
    }

    pub const fn word(&self) -> &'static str {
        if self.passed { "PASS" } else { "FAIL" }
    }
}

impl Bottleneck {
    pub fn of(measurement: &Measurement) -> Self {
        let Measurement { goal, stats, generators, .. } = measurement;
        let response_ms = stats.response.percentiles().p99;
        let is_late = stats.counts.not_sent > 0
            || match goal.p99_below_ms {
                Some(limit) => stats.latency.percentiles().p99 >= limit,
                None => stats.send_delay.percentiles().p99 > as_ms(LATE_TOLERANCE),
            };
        let slow = generators.iter().filter_map(|one| generator_evidence(one, response_ms));
        let slow: Vec<_> = slow.collect();
        let has_limit = is_late || goal.rate.is_none();
        let generator = (has_limit && !slow.is_empty()).then(|| slow.join("; "));

        let is_saturated = generators.iter().any(|one| one.busy_share >= SATURATED_SHARE);
        let is_slow = !is_saturated && goal.p99_below_ms.is_some_and(|limit| response_ms >= limit);
        let cluster = if let Some(count) = stats.outcomes.get(OVERLOADED) {
            Some(format!("it refused {} payments as overloaded", show_count(*count)))
        } else if stats.counts.unanswered > 0 {
            Some(format!("it did not answer {} payments", show_count(stats.counts.unanswered)))
        } else {
            (is_late && (is_slow || generator.is_none()))
                .then(|| format!("p99 from sent to answered is {}", show_ms(response_ms)))
        };
        Self { generator, cluster }
    }

    pub fn sentences(&self) -> Vec<String> {
        let also = if self.generator.is_some() { "a limit too" } else { "the limit" };
        let generator = self.generator.iter().map(|why| {
            format!("the generator was the limit: {why}. Give it more cores, or use --part")
        });
        let cluster = self.cluster.iter().map(|why| format!("the cluster was {also}: {why}"));
        generator.chain(cluster).collect()
    }

    /// Empty if neither was the limit.
    pub const fn name(&self) -> &'static str {
        match (&self.generator, &self.cluster) {
            (Some(_), Some(_)) => "generator and cluster",
            (Some(_), None) => "generator",
            (None, Some(_)) => "cluster",
            (None, None) => "",
        }
    }
}

/// What shows that a generator was too slow. Time in which it waited for answers is not its fault.
fn generator_evidence(generator: &Generator, response_ms: f64) -> Option<String> {
    let Generator { part, not_sent, blocked_ms, own_delay_ms, busy_share, .. } = *generator;
    let name = part.map_or_else(|| "it".to_owned(), |part| format!("part {part}"));
    if own_delay_ms > blocked_ms && (not_sent > 0 || own_delay_ms > response_ms) {
        return Some(format!("{name} fell {} behind its schedule", show_ms(own_delay_ms)));
    }
    (busy_share >= SATURATED_SHARE)
        .then(|| format!("{name} was busy {:.0} % of the time", busy_share * 100.0))
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::samples::{PAID, REFUSED, measurement, unanswered};
    use crate::schedule::Schedule;

    fn judge(measurement: &Measurement) -> (&'static str, &'static str) {
        (Verdict::of(measurement).unwrap().word(), Bottleneck::of(measurement).name())
    }

    #[test]
    fn the_limit_is_where_the_time_went() {
        for (times, expected) in [
            ([0, 1, 49], ("PASS", "")),
            ([0, 40, 41], ("PASS", "")),
            ([0, 2, 50], ("FAIL", "cluster")),
            ([0, 60, 5_000], ("FAIL", "cluster")),
            ([0, 900, 905], ("FAIL", "generator")),
            ([0, 900, 1_000], ("FAIL", "generator and cluster")),
        ] {
            assert_eq!(judge(&measurement(times, vec![PAID])), expected, "{times:?}");
        }
    }

    #[test]
    fn one_payment_that_went_wrong_fails_the_load() {
        let (overloaded, lost) = (unanswered(OVERLOADED, false), unanswered("lost", true));
        for (code, limit) in [(REFUSED, ""), (overloaded, "cluster"), (lost, "cluster")] {
            let codes = [vec![PAID; 999], vec![code]].concat();
            assert_eq!(judge(&measurement([0, 0, 1], codes)), ("FAIL", limit));
        }
    }

    #[test]
    fn a_generator_that_had_to_wait_for_answers_is_not_the_limit() {
        for (blocked_ms, limit) in [(0, "generator"), (1_400, "cluster")] {
            let mut half = measurement([0, 0, 10], vec![PAID; 50]);
            let end = Duration::from_secs(2);
            half.stats.add_unsent(Schedule { rate: 100, payments: 100 }, end, end);
            half.generators[0] = Generator::of(&half.stats, Duration::from_millis(blocked_ms), 0.1);
            assert_eq!(judge(&half), ("FAIL", limit));
            half.goal.p99_below_ms = None;
            assert!(Verdict::of(&half).is_none());
            assert_eq!(Bottleneck::of(&half).name(), limit);
        }
    }

    #[test]
    fn a_saturated_generator_does_not_blame_the_cluster() {
        let mut slow = measurement([0, 1, 500], vec![PAID]);
        slow.generators[0].busy_share = 0.99;
        assert_eq!(judge(&slow), ("FAIL", "generator"));
    }

    #[test]
    fn an_error_fails_a_quick_load() {
        let mut quick = measurement([0, 0, 1], vec![PAID]);
        quick.errors.push("the books do not balance".to_owned());
        assert_eq!(judge(&quick), ("FAIL", ""));
    }
}
