//! The files of a local cluster.
//!
//! ```text
//! D/lock                    held by the supervisor while it runs
//! D/genesis.json            chains, validators, assets
//! D/topology.toml           addresses of all processes; the last file to be written
//! D/client.toml             the command line's configuration
//! D/api-keys/               hashes of the keys of the HTTP API
//! D/ca/                     the development CA; copies of its certificates in issued/
//! D/keys/                   validators' and institutions' signing keys
//! D/<process>/              config.toml, certificate.pem, key.pem, data/
//! D/logs/<process>.log      stderr of each process
//! D/run/<process>.pid       process ids, also of the supervisor
//! ```

use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use tributary_service::topology::{NodeRole, Topology};

#[derive(Debug, Clone)]
pub struct Layout {
    root: PathBuf,
}

macro_rules! fixed_paths {
    ($($name:ident = $path:literal),+ $(,)?) => {
        impl Layout {
            $(pub fn $name(&self) -> PathBuf { self.root.join($path) })+
        }
    };
}

fixed_paths! {
    lock = "lock",
    genesis = "genesis.json",
    topology = "topology.toml",
    client = "client.toml",
    customer_names = "customer-names.txt",
    api_keys = "api-keys",
    webhooks = "webhooks",
    ca = "ca",
    ca_certificate = "ca/ca.pem",
    ca_key = "ca/ca.key.pem",
    keys = "keys",
    logs = "logs",
    run = "run",
}

impl Layout {
    pub fn new(root: &Path) -> Self {
        Self { root: root.to_owned() }
    }

    pub fn root(&self) -> &Path {
        &self.root
    }

    pub fn process(&self, name: &str) -> PathBuf {
        self.root.join(name)
    }

    pub fn config(&self, name: &str) -> PathBuf {
        self.process(name).join("config.toml")
    }

    pub fn log(&self, name: &str) -> PathBuf {
        self.logs().join(format!("{name}.log"))
    }

    pub fn pid_file(&self, name: &str) -> PathBuf {
        self.run().join(format!("{name}.pid"))
    }
}

/// The supervisor's name in pid files and logs.
pub const SUPERVISOR: &str = "supervisor";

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
}

impl ProcessRole {
    /// Its name in `tributary run NAME`.
    pub const fn name(self) -> &'static str {
        match self {
            Self::ShardNode => "shard-node",
            Self::HfAggregator => "hf-aggregator",
            Self::Router => "router",
            Self::Relay => "relay",
        }
    }

    /// Whether it hosts replicas.
    pub const fn is_node(self) -> bool {
        matches!(self, Self::ShardNode | Self::HfAggregator)
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Process {
    /// Also the name of its directory.
    pub name: String,
    pub role: ProcessRole,
    /// For QUIC. `None` if it does not listen.
    pub address: Option<SocketAddr>,
    /// For `/healthz`, `/readyz`, `/metrics`.
    pub http: SocketAddr,
}

/// Every process of a topology, in the order in which they are started.
pub fn processes(topology: &Topology) -> Vec<Process> {
    let nodes = topology.nodes.iter().map(|node| Process {
        name: node.name.clone(),
        role: match node.role {
            NodeRole::ShardNode => ProcessRole::ShardNode,
            NodeRole::HfAggregator => ProcessRole::HfAggregator,
        },
        address: Some(node.address),
        http: node.http,
    });
    let routers = topology.routers.iter().map(|router| Process {
        name: router.name.clone(),
        role: ProcessRole::Router,
        address: Some(router.address),
        http: router.http,
    });
    let relays = topology.relays.iter().map(|relay| Process {
        name: relay.name.clone(),
        role: ProcessRole::Relay,
        address: None,
        http: relay.http,
    });
    nodes.chain(routers).chain(relays).collect()
}
