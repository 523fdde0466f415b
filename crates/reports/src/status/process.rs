//! The processes that a topology names, in one list.

use std::net::SocketAddr;

use tributary_service::Topology;
use tributary_service::topology::NodeRole;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ProcessRole {
    /// Hosts replicas of the user chains.
    ShardNode,
    /// Hosts a replica of the HF chain.
    HfAggregator,
    /// Takes payments from front-ends to their chains.
    Router,
    /// Carries messages between chains.
    Relay,
    /// Executes the certified blocks again, and answers reads.
    Observer,
}

impl ProcessRole {
    /// Its name in `tributary run NAME`.
    pub const fn name(self) -> &'static str {
        match self {
            Self::ShardNode => "shard-node",
            Self::HfAggregator => "hf-aggregator",
            Self::Router => "router",
            Self::Relay => "relay",
            Self::Observer => "observer",
        }
    }

    /// Whether it hosts replicas.
    pub const fn is_node(self) -> bool {
        matches!(self, Self::ShardNode | Self::HfAggregator)
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Process<A = SocketAddr> {
    /// Also the name of its directory.
    pub name: String,
    pub role: ProcessRole,
    /// For QUIC. `None` if it does not listen.
    pub address: Option<A>,
    /// For `/healthz`, `/readyz`, `/metrics`.
    pub http: A,
}

/// Every process of a topology, in the order in which they are started.
pub fn processes<A: Clone>(topology: &Topology<A>) -> Vec<Process<A>> {
    let nodes = topology.nodes.iter().map(|node| Process {
        name: node.name.clone(),
        role: match node.role {
            NodeRole::ShardNode => ProcessRole::ShardNode,
            NodeRole::HfAggregator => ProcessRole::HfAggregator,
        },
        address: Some(node.address.clone()),
        http: node.http.clone(),
    });
    let routers = topology.routers.iter().map(|router| Process {
        name: router.name.clone(),
        role: ProcessRole::Router,
        address: Some(router.address.clone()),
        http: router.http.clone(),
    });
    let relays = topology.relays.iter().map(|relay| Process {
        name: relay.name.clone(),
        role: ProcessRole::Relay,
        address: None,
        http: relay.http.clone(),
    });
    let observers = topology.observers.iter().map(|observer| Process {
        name: observer.name.clone(),
        role: ProcessRole::Observer,
        address: Some(observer.address.clone()),
        http: observer.http.clone(),
    });
    nodes.chain(routers).chain(relays).chain(observers).collect()
}
