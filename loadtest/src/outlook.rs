//! How long memory, disks and limits would last under the load.
//!
//! The cluster's processes are asked for their status during the load. The forecast is that of
//! `tributary status`, with the load as its one window.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::Result;
use serde::{Deserialize, Serialize};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{MissedTickBehavior, interval};
use tributary_reports::status::forecasts::{NodeForecast, span, tightest};
use tributary_reports::status::values::plain;
use tributary_reports::status::{Process, processes};
use tributary_service::forecast::{Forecaster, MEMORY_WINDOW_MIN, PERIODS};
use tributary_service::{Topology, with_causes};

use crate::roles::{ProcessLoad, Role, Source};

/// A shorter load has no forecast.
const DURATION_MIN: Duration = Duration::from_secs(3);
/// In a shorter load, memory grows mostly because the nodes fill their buffers.
const MEMORY_DURATION_MIN: Duration = Duration::from_secs(60);
/// A node is asked this often in each period of the window, and at least at this interval.
const SAMPLES_PER_PERIOD: u32 = 2;
const SAMPLE_INTERVAL_MAX: Duration = Duration::from_secs(15);

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Outlook {
    pub forecasts: Vec<NodeForecast>,
    /// What has no forecast, and why.
    pub gaps: Vec<String>,
    /// By name. `tributary cluster size` reads them.
    #[serde(default)]
    pub processes: BTreeMap<String, ProcessLoad>,
}

/// The forecasts of one process, or why it has none.
type Forecasts = Result<Vec<NodeForecast>, String>;

/// The processes of the cluster, or why they are not known.
pub struct Nodes(Result<Vec<Process>, String>);

/// Asks the nodes while a load runs.
pub struct NodeWatch {
    stop: watch::Sender<bool>,
    tasks: JoinSet<(String, ProcessLoad, Forecasts)>,
    gaps: Vec<String>,
    duration: Duration,
}

impl Outlook {
    /// After a short load, only the forecasts of the chains' limits are worth reading.
    pub fn sentences(&self, duration_seconds: u64) -> Vec<String> {
        let is_long = duration_seconds >= MEMORY_DURATION_MIN.as_secs();
        let mut tightest = tightest(&self.forecasts);
        tightest.retain(|it| is_long || it.forecast.resource.chain.is_some());
        let mut sentences: Vec<_> = tightest.iter().map(|it| it.sentence()).collect();
        if is_long
            && tightest.iter().any(|it| it.forecast.window_seconds < MEMORY_WINDOW_MIN.as_secs())
        {
            sentences.push(format!(
                "memory and disk are rough figures in a load of less than {}",
                span(MEMORY_WINDOW_MIN.as_secs())
            ));
        }
        sentences.extend_from_slice(&self.gaps);
        sentences
    }
}

impl Nodes {
    /// A generator needs no topology for its load.
    pub fn of(cluster: &Path) -> Self {
        let path = cluster.join("topology.toml");
        if !path.exists() {
            return Self(Err("the cluster's directory has no topology.toml".to_owned()));
        }
        let topology = Topology::load(&path).map_err(|error| with_causes(&error));
        Self(topology.map(|topology| processes(&topology)))
    }

    pub fn watch(&self, gateways: &[SocketAddr], begin: Instant, duration: Duration) -> NodeWatch {
        let (stop, stopped) = watch::channel(false);
        let mut watch = NodeWatch { stop, tasks: JoinSet::new(), gaps: Vec::new(), duration };
        match &self.0 {
            _ if duration < DURATION_MIN => {}
            Err(reason) => watch.gaps.push(format!("none, because {reason}")),
            Ok(nodes) => {
                let known = nodes.iter().cloned().map(Source::Topology);
                for source in known.chain(gateways.iter().copied().map(Source::Gateway)) {
                    let Some((name, role)) = source.name_and_role() else { continue };
                    let stopped = stopped.clone();
                    watch.tasks.spawn(async move {
                        let mut load = ProcessLoad::new(role);
                        let found =
                            follow(&name, &source, &mut load, begin, duration, stopped).await;
                        (name, load, found)
                    });
                }
            }
        }
        watch
    }
}

impl NodeWatch {
    pub async fn stop(mut self) -> Result<Outlook> {
        self.stop.send_replace(true);
        let (mut forecasts, mut silent) = (Vec::new(), BTreeMap::<_, Vec<_>>::new());
        let mut processes = BTreeMap::new();
        while let Some(ended) = self.tasks.join_next().await {
            let (name, load, found) = ended?;
            match (found, load.role) {
                (Ok(found), Role::Shard | Role::Hf) => forecasts.extend(found),
                (Err(reason), Role::Shard | Role::Hf) => {
                    silent.entry(reason).or_default().push(name.clone());
                }
                (Err(reason), Role::Gateway) if load.cores.is_none() => {
                    self.gaps.push(plain(&format!("none for the CPU of {name}: {reason}")));
                }
                // Only nodes have forecasts.
                _ => {}
            }
            processes.insert(name, load);
        }
        forecasts.sort_by(|one: &NodeForecast, other| one.node.cmp(&other.node));
        for (reason, mut names) in silent {
            names.sort();
            self.gaps.push(plain(&format!("none for {}: {reason}", names.join(", "))));
        }
        if !forecasts.is_empty() && !forecasts.iter().any(|it| it.forecast.resource.is_memory()) {
            self.gaps.push("none for memory and limits: the nodes do not tell them".to_owned());
        } else if !forecasts.is_empty() && self.duration < MEMORY_DURATION_MIN {
            forecasts.retain(|it| !it.forecast.resource.is_memory());
            let least = span(MEMORY_DURATION_MIN.as_secs());
            self.gaps.push(format!("none for memory in a load of less than {least}"));
        }
        Ok(Outlook { forecasts, gaps: self.gaps, processes })
    }
}

/// Also records the CPU in `load`.
async fn follow(
    name: &str,
    source: &Source,
    load: &mut ProcessLoad,
    begin: Instant,
    duration: Duration,
    mut stopped: watch::Receiver<bool>,
) -> Forecasts {
    let mut first = None;
    let (mut forecaster, mut failure) = (Forecaster::over(duration), None);
    let mut ticks = interval(SAMPLE_INTERVAL_MAX.min(duration / PERIODS / SAMPLES_PER_PERIOD));
    ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
    loop {
        let ask = async {
            ticks.tick().await;
            source.status().await
        };
        tokio::select! {
            _ = stopped.changed() => break,
            answer = ask => match answer {
                // The answers that come after the end are no part of the load.
                _ if begin.elapsed() >= duration => break,
                Ok(status) => {
                    forecaster.record(begin.elapsed(), &status);
                    let first = first.get_or_insert_with(|| status.clone());
                    load.record(first, &status);
                }
                Err(reason) => failure = Some(reason),
            },
        }
    }
    let known = forecaster.forecasts(duration).into_iter().filter(|it| it.window_seconds > 0);
    let known: Vec<_> =
        known.map(|forecast| NodeForecast { node: name.to_owned(), forecast }).collect();
    match known.is_empty() {
        true => Err(failure.unwrap_or_else(|| "too few answers during the load".to_owned())),
        false => Ok(known),
    }
}
