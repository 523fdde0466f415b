//! The forecasts of nodes in words: what is full first, and when.

use serde::{Deserialize, Serialize};
use tributary_service::forecast::{Forecast, Resource};
use tributary_service::limits::Limit;
use tributary_service::status::NodeStatus;

use super::values::plain;
use super::view::ClusterView;

/// From the largest to the smallest, each with its seconds.
const UNITS: [(&str, u64); 5] =
    [("year", 365 * 86_400), ("day", 86_400), ("hour", 3_600), ("minute", 60), ("second", 1)];
/// A later end is "more than" this.
const YEARS_MAX: u64 = 100;

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct NodeForecast {
    pub node: String,
    #[serde(flatten)]
    pub forecast: Forecast,
}

/// What the nodes forecast. Those of release 0.2 and before forecast nothing.
pub fn of(view: &ClusterView) -> Vec<NodeForecast> {
    let nodes = view.processes.iter().filter_map(|it| Some((&it.name, it.node()?)));
    let all = nodes.flat_map(|(name, node)| {
        node.forecasts.iter().map(|it| NodeForecast { node: name.clone(), forecast: it.clone() })
    });
    all.collect()
}

/// What is full first, or else fills most: one memory, one disk and one limit, as far as they are
/// known.
pub fn tightest(all: &[NodeForecast]) -> Vec<&NodeForecast> {
    let kinds: [fn(&Resource) -> bool; 3] =
        [Resource::is_memory, Resource::is_disk, |it| it.chain.is_some()];
    let of_kind = |is_of_kind: fn(&Resource) -> bool| {
        let known = all.iter().filter(|it| it.forecast.window_seconds > 0);
        known.filter(|it| is_of_kind(&it.forecast.resource)).min_by_key(|it| {
            let end = it.forecast.full_in_seconds.unwrap_or(u64::MAX);
            (end, std::cmp::Reverse(it.plateau_share(u64::MAX)))
        })
    };
    kinds.into_iter().filter_map(of_kind).collect()
}

/// Such as `9 days (disk)`. `None` if nothing of the node fills up, or it does not know yet.
pub fn first_end(node: &NodeStatus) -> Option<String> {
    let ends =
        node.forecasts.iter().filter_map(|it| Some((it.full_in_seconds?, &it.resource.name)));
    ends.min().map(|(seconds, name)| plain(&format!("{} ({name})", span(seconds))))
}

impl NodeForecast {
    /// Such as `the disk of shard-1`. All replicas of a chain have the same one for its limits.
    pub fn subject(&self) -> String {
        let Resource { name, chain, institution, .. } = &self.forecast.resource;
        let Some(chain) = chain else { return plain(&format!("the {name} of {}", self.node)) };
        let counted = Limit::named(name).map_or(name.as_str(), |limit| limit.counted);
        let whose = institution.map(|it| format!(" of institution {it}")).unwrap_or_default();
        plain(&format!("the room of chain {chain} for {counted}{whose}"))
    }

    /// Such as `at this rate the disk of shard-1 is full in 9 days`.
    pub fn sentence(&self) -> String {
        let (subject, forecast) = (self.subject(), &self.forecast);
        match (forecast.full_in_seconds, forecast.levels_off.zip(self.plateau_share(100))) {
            (Some(0), _) => format!("{subject} is full"),
            (Some(seconds), _) => format!("at this rate {subject} is full in {}", span(seconds)),
            (None, Some((plateau, percent))) => format!(
                "at this rate {subject} is {percent} % full when entries begin to expire, after {}",
                span(plateau.lifetime_seconds)
            ),
            (None, None) => format!("at this rate {subject} does not fill up"),
        }
    }

    /// How full it levels off, in these `parts` of the whole.
    fn plateau_share(&self, parts: u64) -> Option<u128> {
        let used = u128::from(self.forecast.levels_off?.used);
        (used * u128::from(parts)).checked_div(self.forecast.max.into())
    }
}

/// A time in the largest unit of which it has two, rounded down.
pub fn span(seconds: u64) -> String {
    if seconds / UNITS[0].1 > YEARS_MAX {
        return format!("more than {YEARS_MAX} years");
    }
    match UNITS.into_iter().find(|(_, unit)| seconds >= 2 * unit) {
        Some((name, unit)) => format!("{} {name}s", seconds / unit),
        None => "a second".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, from_value, json};

    use super::*;

    #[test]
    fn the_tightest_of_each_kind_is_told() {
        let known = |node: &str, resource: &str, mut rest: Value| {
            (rest["node"], rest["resource"]) = (node.into(), resource.into());
            (rest["max"], rest["window_seconds"]) = (200.into(), 60.into());
            from_value::<NodeForecast>(rest).unwrap()
        };
        let plateau = json!({"used": 87, "lifetime_seconds": 86_400});
        let all = [
            known("a", "keys", json!({"chain": 1, "institution": 2, "levels_off": plateau})),
            known("a", "disk", json!({"full_in_seconds": u64::MAX})),
            known("b", "disk", json!({"full_in_seconds": 800_000})),
            known("a", "memory", json!({})),
        ];
        assert_eq!(
            tightest(&all).iter().map(|it| it.sentence()).collect::<Vec<_>>(),
            [
                "at this rate the memory of a does not fill up",
                "at this rate the disk of b is full in 9 days",
                "at this rate the room of chain 1 for keys of institution 2 is 43 % full when \
                 entries begin to expire, after 24 hours",
            ]
        );
        assert!(all[1].sentence().ends_with("is full in more than 100 years"));
        let node = NodeStatus { forecasts: all.map(|it| it.forecast).into(), ..Default::default() };
        assert_eq!(first_end(&node).unwrap(), "9 days (disk)");
    }
}
