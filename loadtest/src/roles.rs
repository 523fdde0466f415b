//! The role and CPU of each process, from its status. Unlike `usage`, this reaches other machines.

use std::net::SocketAddr;

use serde::{Deserialize, Serialize};
use tributary_client::ChainId;
use tributary_reports::status::{ANSWER_WAIT, Process, ProcessRole, http_get_within, status_of};
use tributary_service::status::ProcessStatus;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Role {
    Shard,
    Hf,
    Router,
    Relay,
    Gateway,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ProcessLoad {
    pub role: Role,
    /// Busy cores between its first and last answer. `None` without two answers, or after a restart.
    pub cores: Option<f64>,
    /// The sum over its replicas, in the same time.
    pub blocks_per_second: Option<f64>,
    /// Those of which it has a replica.
    pub chains: Vec<ChainId>,
}

/// A process to ask. Gateways are in no topology.
#[derive(Clone)]
pub enum Source {
    Topology(Process),
    Gateway(SocketAddr),
}

impl ProcessLoad {
    pub const fn new(role: Role) -> Self {
        Self { role, cores: None, blocks_per_second: None, chains: Vec::new() }
    }

    pub fn record(&mut self, first: &ProcessStatus, last: &ProcessStatus) {
        let ms = last.clock_ms.saturating_sub(first.clock_ms);
        let both = first.usage.zip(last.usage);
        let both = both.filter(|_| ms > 0 && first.started_ms == last.started_ms);
        self.cores =
            both.map(|(from, to)| (to.cpu_seconds - from.cpu_seconds) * 1_000.0 / ms as f64);
        let nodes = first.node.as_ref().zip(last.node.as_ref()).filter(|_| ms > 0);
        self.blocks_per_second = nodes.map(|(from, to)| {
            let added = to.replicas.iter().filter_map(|(chain, replica)| {
                replica.height.checked_sub(from.replicas.get(chain)?.height)
            });
            added.sum::<u64>() as f64 * 1_000.0 / ms as f64
        });
        self.chains = last.node.iter().flat_map(|node| node.replicas.keys().copied()).collect();
    }
}

impl Source {
    /// `None` for a process that payments do not need.
    pub fn name_and_role(&self) -> Option<(String, Role)> {
        let process = match self {
            Self::Topology(process) => process,
            Self::Gateway(http) => return Some((format!("gateway {http}"), Role::Gateway)),
        };
        let role = match process.role {
            ProcessRole::ShardNode => Role::Shard,
            ProcessRole::HfAggregator => Role::Hf,
            ProcessRole::Router => Role::Router,
            ProcessRole::Relay => Role::Relay,
            ProcessRole::Observer => return None,
        };
        Some((process.name.clone(), role))
    }

    pub async fn status(&self) -> Result<ProcessStatus, String> {
        match self {
            Self::Topology(process) => status_of(process.clone()).await,
            Self::Gateway(http) => {
                let (_, body) = http_get_within(*http, "status", ANSWER_WAIT).await?;
                let status = ProcessStatus::parse(body).await;
                let status = status.filter(|it| it.role == "gateway");
                status.ok_or_else(|| "that is not the `http` address of a gateway".to_owned())
            }
        }
    }
}
