//! Rates and latencies, from the change of the processes' metrics between two readings.

use std::collections::BTreeMap;
use std::time::Instant;

use futures_util::future::join_all;
use tributary_client::ChainId;
use tributary_reports::status::view::{ClusterView, ProcessView};
use tributary_reports::status::{ANSWER_WAIT, http_get_within};

const OUTCOMES: &str = "tributary_outcomes_total{";
const REQUESTS: &str = "tributary_router_request_seconds_bucket{";
const OVERLOADED: &str = "tributary_router_refusals_total{reason=\"overloaded\"}";
const QUOTA: &str = "tributary_router_quota_payments_per_second";

/// The last reading of each process, by its name and start.
#[derive(Default)]
pub struct Meter(BTreeMap<(String, u64), Reading>);

struct Reading {
    time: Instant,
    /// By name with labels.
    series: BTreeMap<String, f64>,
}

#[derive(Default)]
pub struct Load {
    /// Committed per second. A chain that was not measured is missing.
    pub rates: BTreeMap<ChainId, f64>,
    pub latencies: Latencies,
    /// By the router's name.
    pub quotas: BTreeMap<String, Quota>,
}

pub struct Quota {
    pub payments_per_second: Option<f64>,
    /// Since the router started.
    pub overloaded: f64,
}

/// How many requests took at most so many microseconds.
#[derive(Clone, Default)]
pub struct Latencies(BTreeMap<u64, f64>);

impl Meter {
    /// Reads the routers, and one replica of each chain.
    pub async fn measure(&mut self, view: &ClusterView) -> Load {
        let answers = |name: &str| view.process(name).is_some_and(|it| it.status.is_some());
        let counting = view.chains.iter().filter_map(|chain| {
            let ready = chain.replicas.iter().find(|it| it.is_ready() && answers(&it.node))?;
            Some((chain.chain, ready.node.as_str()))
        });
        let counting: Vec<_> = counting.collect();
        let is_wanted = |it: &&ProcessView| {
            it.role == "router" || counting.iter().any(|node| node.1 == it.name)
        };
        let readings = join_all(view.processes.iter().filter(is_wanted).map(read)).await;
        let before = std::mem::replace(&mut self.0, readings.into_iter().flatten().collect());

        let mut load = Load::default();
        for (process, now) in &self.0 {
            let overloaded = now.series.get(OVERLOADED).copied().unwrap_or(0.0);
            load.quotas.insert(
                process.0.clone(),
                Quota { payments_per_second: now.series.get(QUOTA).copied(), overloaded },
            );
            let Some(before) = before.get(process) else { continue };
            for (chain, _) in counting.iter().filter(|it| it.1 == process.0) {
                let committed =
                    now.growth(before, OUTCOMES, &[&format!("chain=\"{chain}\""), "\"committed\""]);
                let count = committed.iter().fold(0.0, |sum, it| sum + it.1);
                load.rates.insert(*chain, count / (now.time - before.time).as_secs_f64());
            }
            load.latencies.add(&now.latencies(before));
        }
        load
    }
}

async fn read(process: &ProcessView) -> Option<((String, u64), Reading)> {
    let started = process.status.as_ref()?.started_ms;
    let (_, text) = http_get_within(process.http, "metrics", ANSWER_WAIT).await.ok()?;
    Some(((process.name.clone(), started), Reading::of(&text)))
}

impl Reading {
    fn of(text: &str) -> Self {
        let is_wanted = |line: &&str| {
            [OUTCOMES, REQUESTS, OVERLOADED, QUOTA].iter().any(|it| line.starts_with(it))
        };
        let pairs = text.lines().filter(is_wanted).filter_map(|line| line.rsplit_once(' '));
        let series =
            pairs.filter_map(|(name, value)| Some((name.to_owned(), value.parse::<f64>().ok()?)));
        Self { time: Instant::now(), series: series.filter(|it| it.1.is_finite()).collect() }
    }

    /// Of requests to pay, whether the router or the front-end has signed them.
    fn latencies(&self, before: &Self) -> Latencies {
        let of = |kind| Latencies::of(&self.growth(before, REQUESTS, &[kind]));
        let mut all = of("kind=\"pay\"");
        all.add(&of("kind=\"forward\""));
        all
    }

    /// Of the series of a metric that have all these labels.
    fn growth(&self, before: &Self, metric: &str, labels: &[&str]) -> Vec<(&str, f64)> {
        let is_wanted =
            |name: &str| name.starts_with(metric) && labels.iter().all(|it| name.contains(it));
        let growth =
            |name, now: f64| (now - before.series.get(name).copied().unwrap_or(0.0)).max(0.0);
        self.series
            .iter()
            .filter(|it| is_wanted(it.0))
            .map(|(name, now)| (name.as_str(), growth(name, *now)))
            .collect()
    }
}

impl Latencies {
    fn of(buckets: &[(&str, f64)]) -> Self {
        let bound = |name: &str| {
            let seconds = name.split_once("le=\"")?.1.split_once('"')?.0.parse().ok()?;
            std::time::Duration::try_from_secs_f64(seconds).ok()?.as_micros().try_into().ok()
        };
        Self(buckets.iter().filter_map(|(name, count)| Some((bound(name)?, *count))).collect())
    }

    pub fn add(&mut self, more: &Self) {
        more.0.iter().for_each(|(bound, count)| *self.0.entry(*bound).or_default() += count);
    }

    /// The bound of the bucket that has this share of the requests. `None` without requests.
    pub fn at_most_ms(&self, share: f64) -> Option<f64> {
        let all = self.0.values().next_back().filter(|all| **all > 0.0)?;
        self.0.iter().find(|it| *it.1 >= all * share).map(|it| *it.0 as f64 / 1_000.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn latencies_are_those_between_two_readings() {
        let reading = |counts: [u32; 3]| {
            let lines = ["0.002", "0.05", "+Inf"].into_iter().zip(counts);
            let line = |(le, count)| {
                format!(
                    "# x\n{REQUESTS}kind=\"forward\",le=\"{le}\"}} {count}\n{REQUESTS}kind=\"query\",le=\"{le}\"}} 9\n"
                )
            };
            Reading::of(&lines.map(line).collect::<String>())
        };
        let (first, second) = (reading([0, 500, 500]), reading([90, 600, 600]));
        let between = |before| second.latencies(before);
        assert_eq!(
            [0.5, 0.99].map(|share| between(&first).at_most_ms(share)),
            [Some(2.0), Some(50.0)]
        );
        assert_eq!(between(&second).at_most_ms(0.5), None);
    }
}
