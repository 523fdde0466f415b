//! The cluster's topology, `topology.toml`: the address and the tasks of each process. Once the
//! ledger has a topology, the file only adds to that, and the proof is [`stored`] with it.
//!
//! ```toml
//! [[node]]
//! name = "node-1"
//! role = "shard-node"
//! address = "10.0.0.1:7001"
//! http = "10.0.0.1:8001"
//! replicas = [{ chain = 1, validator = 0 }, { chain = 2, validator = 0 }]
//!
//! [[router]]
//! name = "router-1"
//! institution = 1
//! address = "10.0.0.1:7101"
//! http = "10.0.0.1:8101"
//!
//! [[relay]]
//! name = "relay-1"
//! http = "10.0.0.1:8201"
//! ```
//!
//! It has no keys and no secrets. A wrong topology can delay payments, but not forge them.
//! `[[router]]`, `[[relay]]` and `[[observer]]` are optional.
//!
//! An address may have a host name instead of an IP address, such as `bravo.example:7001`. A process
//! whose own address has a name listens on all addresses of its machine.
//!
//! `Topology<Address>` is the file as it is written. In `Topology` the names are looked up.

pub mod addresses;
mod merge;
pub mod stored;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use thiserror::Error;
use tributary_types::{ChainId, InstitutionId};

use self::addresses::LocalAddresses;
pub(crate) use self::merge::unusable_addresses;
use self::stored::StoredTopology;
use crate::address::Address;
use crate::resolver::Resolver;

/// How long [`Topology::load`] waits for the name server.
const LOOKUP_WAIT: Duration = Duration::from_secs(2);

/// The kind of chains that a node hosts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum NodeRole {
    /// Replicas of user chains.
    ShardNode,
    /// Replicas of HF chains.
    HfAggregator,
}

impl fmt::Display for NodeRole {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::ShardNode => "shard-node",
            Self::HfAggregator => "hf-aggregator",
        })
    }
}

/// A replica of a chain.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ReplicaPlace {
    /// The chain's number.
    pub chain: ChainId,
    /// The validator's number in that chain.
    pub validator: u16,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NodeEntry<A = SocketAddr> {
    /// The name in its certificate.
    pub name: String,
    /// `shard-node` for replicas of user chains, or `hf-aggregator` for one of the HF chain.
    pub role: NodeRole,
    /// Its address for nodes, routers and relays (QUIC over UDP).
    pub address: A,
    /// Its address for probes and metrics (HTTP over TCP).
    pub http: A,
    /// The replicas that it hosts; at least one.
    pub replicas: Vec<ReplicaPlace>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RouterEntry<A = SocketAddr> {
    /// The name in its certificate.
    pub name: String,
    /// The number of the institution for which it signs batches.
    pub institution: InstitutionId,
    /// Its address for front-ends (QUIC over UDP).
    pub address: A,
    /// Its address for probes and metrics (HTTP over TCP).
    pub http: A,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RelayEntry<A = SocketAddr> {
    /// The name in its certificate.
    pub name: String,
    /// Its address for probes and metrics (HTTP over TCP).
    pub http: A,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ObserverEntry<A = SocketAddr> {
    /// The name in its certificate, which is an auditor's.
    pub name: String,
    /// Its address for the reads of front-ends (QUIC over UDP).
    pub address: A,
    /// Its address for probes and metrics (HTTP over TCP).
    pub http: A,
}

/// `topology.toml` lists the processes of a cluster. It has no secrets, and running processes follow
/// changes of it. Until the ledger has the topology, the file is the same on every machine. From then
/// on it only adds what the ledger has never listed, and overrides addresses, except with one from which
/// the ledger has moved that process. An address is an IPv4 address or a host
/// name, with a port. Environment variables and `--set` do not apply to it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, bound(deserialize = "A: Deserialize<'de>"))]
pub struct Topology<A = SocketAddr> {
    /// Whether any chain uses the engine `bft`. `chains engine` sets it, here or in the ledger. An empty replica
    /// then never follows a Raft leader without witnesses. Releases 0.1 and 0.2 refuse this key.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub uses_bft: bool,
    /// The shard nodes and HF aggregators.
    #[serde(rename = "node", default)]
    pub nodes: Vec<NodeEntry<A>>,
    /// The routers of all institutions.
    #[serde(rename = "router", default)]
    pub routers: Vec<RouterEntry<A>>,
    /// The relays.
    #[serde(rename = "relay", default)]
    pub relays: Vec<RelayEntry<A>>,
    /// The observers that `status` watches and `--observer` reads from. Nodes admit an observer by its
    /// certificate alone. Releases 0.1 and 0.2 refuse this key.
    #[serde(rename = "observer", default, skip_serializing_if = "Vec::is_empty")]
    pub observers: Vec<ObserverEntry<A>>,
}

#[derive(Debug, Error)]
pub enum TopologyError {
    #[error("topology {path}: {source}")]
    Unreadable { path: String, source: std::io::Error },
    #[error("topology {path}: {reason}")]
    Malformed {
        path: String,
        /// Key and rule.
        reason: String,
    },
    #[error("topology: a {0} has no name")]
    Nameless(&'static str),
    #[error("topology: two processes have the name {0}")]
    NameTwice(String),
    #[error("topology: {first} and {second} have the same address {address}")]
    AddressTwice { address: Address, first: String, second: String },
    /// Processes connect over IPv4 only.
    #[error("topology: {name} has the address {address}, but processes connect over IPv4 only")]
    Ipv6 { name: String, address: SocketAddr },
    #[error("topology: {first} and {second} both host validator {validator} of chain {chain}")]
    ReplicaTwice { chain: ChainId, validator: u16, first: String, second: String },
    #[error("topology: node {0} has no replicas")]
    NoReplicas(String),
}

impl<A> Default for Topology<A> {
    fn default() -> Self {
        let (nodes, routers, relays, observers) = Default::default();
        Self { uses_bft: false, nodes, routers, relays, observers }
    }
}

impl Topology {
    /// Reads and checks a topology file, and looks up its host names. One without an address becomes
    /// [`UNRESOLVED`](crate::UNRESOLVED).
    ///
    /// # Errors
    /// [`TopologyError`], one sentence.
    pub fn load(path: &Path) -> Result<Self, TopologyError> {
        Self::load_as(path, "")
    }

    /// The same for a process of the topology: its own addresses are those at which it listens.
    ///
    /// # Errors
    /// [`TopologyError`], one sentence.
    pub fn load_as(path: &Path, own: &str) -> Result<Self, TopologyError> {
        Ok(Topology::read(path)?.look_up_as(own))
    }

    /// The nodes that can be asked for the ledger's topology: name, address, and whether it hosts the
    /// HF chain.
    pub fn sources(&self) -> impl Iterator<Item = (&str, SocketAddr, bool)> + Clone {
        self.nodes.iter().map(|node| {
            let is_hf = node.role == NodeRole::HfAggregator && !node.replicas.is_empty();
            (node.name.as_str(), node.address, is_hf)
        })
    }

    /// The QUIC address of a validator's node.
    #[must_use]
    pub fn address_of(&self, chain: ChainId, validator: u16) -> Option<SocketAddr> {
        self.node_of(chain, validator).map(|node| node.address)
    }
}

impl Topology<Address> {
    /// Reads and checks a topology file, and joins it with the ledger's topology if this machine has
    /// that. It looks up no name.
    ///
    /// # Errors
    /// [`TopologyError`], one sentence.
    pub fn read(path: &Path) -> Result<Self, TopologyError> {
        let file = Self::read_file(path)?;
        let ledger = StoredTopology::of(path).newest().map(|proof| proof.topology);
        Ok(LocalAddresses::read(path)?.merge(file, ledger.as_ref()))
    }

    /// Looks up the host names. The addresses of the process `own` become those at which it listens.
    #[must_use]
    pub fn look_up_as(&self, own: &str) -> Topology {
        let mut resolver = Resolver::new();
        resolver.update(&self.host_names(), LOOKUP_WAIT);
        self.map(|name, address| match address {
            Address::Named { port, .. } if name == own => (Ipv4Addr::UNSPECIFIED, *port).into(),
            _ => resolver.resolve(address),
        })
    }

    /// As [`Topology::read`], without the ledger's topology.
    ///
    /// # Errors
    /// [`TopologyError`], one sentence.
    pub fn read_file(path: &Path) -> Result<Self, TopologyError> {
        let shown = path.display().to_string();
        let text = std::fs::read_to_string(path)
            .map_err(|source| TopologyError::Unreadable { path: shown.clone(), source })?;
        let malformed = |reason| TopologyError::Malformed { path: shown.clone(), reason };
        let table: toml::Table =
            text.parse().map_err(|e: toml::de::Error| malformed(e.message().to_owned()))?;
        let topology: Self = serde_path_to_error::deserialize(table)
            .map_err(|e| malformed(format!("{}: {}", e.path(), e.inner().message())))?;
        topology.validate()?;
        Ok(topology)
    }

    pub(crate) fn host_names(&self) -> BTreeSet<&str> {
        self.addresses().filter_map(|(address, _)| address.host_name()).collect()
    }

    /// `resolve` gets the name of the process too.
    pub(crate) fn map(&self, resolve: impl Fn(&str, &Address) -> SocketAddr) -> Topology {
        let node = |NodeEntry { name, role, address, http, replicas }: NodeEntry<Address>| {
            let (address, http) = (resolve(&name, &address), resolve(&name, &http));
            NodeEntry { name, role, address, http, replicas }
        };
        let router = |RouterEntry { name, institution, address, http }: RouterEntry<Address>| {
            let (address, http) = (resolve(&name, &address), resolve(&name, &http));
            RouterEntry { name, institution, address, http }
        };
        let relay = |RelayEntry { name, http }: RelayEntry<Address>| RelayEntry {
            http: resolve(&name, &http),
            name,
        };
        let observer = |ObserverEntry { name, address, http }: ObserverEntry<Address>| {
            let (address, http) = (resolve(&name, &address), resolve(&name, &http));
            ObserverEntry { name, address, http }
        };
        Topology {
            uses_bft: self.uses_bft,
            nodes: self.nodes.iter().cloned().map(node).collect(),
            routers: self.routers.iter().cloned().map(router).collect(),
            relays: self.relays.iter().cloned().map(relay).collect(),
            observers: self.observers.iter().cloned().map(observer).collect(),
        }
    }
}

impl<A: Clone + Into<Address>> Topology<A> {
    /// Checks that names, addresses and replicas are unique.
    ///
    /// # Errors
    /// [`TopologyError`] with the first rule that is broken.
    pub fn validate(&self) -> Result<(), TopologyError> {
        let mut names = BTreeMap::new();
        for (kind, name) in self.names() {
            if name.is_empty() {
                return Err(TopologyError::Nameless(kind));
            }
            if names.insert(name, kind).is_some() {
                return Err(TopologyError::NameTwice(name.to_owned()));
            }
        }
        self.check_addresses()?;
        self.check_replicas()
    }

    #[must_use]
    pub fn node(&self, name: &str) -> Option<&NodeEntry<A>> {
        self.nodes.iter().find(|node| node.name == name)
    }

    #[must_use]
    pub fn router(&self, name: &str) -> Option<&RouterEntry<A>> {
        self.routers.iter().find(|router| router.name == name)
    }

    #[must_use]
    pub fn relay(&self, name: &str) -> Option<&RelayEntry<A>> {
        self.relays.iter().find(|relay| relay.name == name)
    }

    #[must_use]
    pub fn observer(&self, name: &str) -> Option<&ObserverEntry<A>> {
        self.observers.iter().find(|observer| observer.name == name)
    }

    /// The chains that any node hosts.
    #[must_use]
    pub fn chains(&self) -> BTreeSet<ChainId> {
        self.nodes.iter().flat_map(|node| &node.replicas).map(|place| place.chain).collect()
    }

    /// The nodes that host a chain, each with its validator number, in ascending order.
    #[must_use]
    pub fn nodes_of(&self, chain: ChainId) -> Vec<(u16, &NodeEntry<A>)> {
        let mut found: Vec<_> = self
            .nodes
            .iter()
            .flat_map(|node| node.replicas.iter().map(move |place| (place, node)))
            .filter(|(place, _)| place.chain == chain)
            .map(|(place, node)| (place.validator, node))
            .collect();
        found.sort_by_key(|(validator, _)| *validator);
        found
    }

    #[must_use]
    pub fn node_of(&self, chain: ChainId, validator: u16) -> Option<&NodeEntry<A>> {
        let place = ReplicaPlace { chain, validator };
        self.nodes.iter().find(|node| node.replicas.contains(&place))
    }

    /// Each with the name of its process.
    pub(crate) fn addresses(&self) -> impl Iterator<Item = (&A, &String)> {
        let nodes = self.nodes.iter().flat_map(|n| [(&n.address, &n.name), (&n.http, &n.name)]);
        let routers = self.routers.iter().flat_map(|r| [(&r.address, &r.name), (&r.http, &r.name)]);
        let observers =
            self.observers.iter().flat_map(|o| [(&o.address, &o.name), (&o.http, &o.name)]);
        nodes.chain(routers).chain(self.relays.iter().map(|r| (&r.http, &r.name))).chain(observers)
    }

    /// The kind and the name of each process.
    pub fn names(&self) -> impl Iterator<Item = (&'static str, &str)> {
        let nodes = self.nodes.iter().map(|node| ("node", node.name.as_str()));
        let routers = self.routers.iter().map(|router| ("router", router.name.as_str()));
        let relays = self.relays.iter().map(|relay| ("relay", relay.name.as_str()));
        let observers = self.observers.iter().map(|observer| ("observer", observer.name.as_str()));
        nodes.chain(routers).chain(relays).chain(observers)
    }

    /// QUIC uses UDP and HTTP uses TCP. But the same port number for both would be confusing, so it
    /// is refused.
    fn check_addresses(&self) -> Result<(), TopologyError> {
        let nodes = self.nodes.iter().map(|node| (&node.address, &node.name));
        let routers = self.routers.iter().map(|router| (&router.address, &router.name));
        let observers = self.observers.iter().map(|observer| (&observer.address, &observer.name));
        for (address, name) in nodes.chain(routers).chain(observers) {
            if let Address::Ip(address @ SocketAddr::V6(_)) = address.clone().into() {
                return Err(TopologyError::Ipv6 { name: name.clone(), address });
            }
        }
        let mut taken = BTreeMap::new();
        for (address, name) in self.addresses() {
            let address: Address = address.clone().into();
            if let Some(first) = taken.insert(address.clone(), name) {
                let (first, second) = (first.clone(), name.clone());
                return Err(TopologyError::AddressTwice { address, first, second });
            }
        }
        Ok(())
    }

    fn check_replicas(&self) -> Result<(), TopologyError> {
        let mut places = BTreeMap::new();
        for node in &self.nodes {
            if node.replicas.is_empty() {
                return Err(TopologyError::NoReplicas(node.name.clone()));
            }
            for place in &node.replicas {
                if let Some(first) = places.insert(*place, &node.name) {
                    return Err(TopologyError::ReplicaTwice {
                        chain: place.chain,
                        validator: place.validator,
                        first: first.clone(),
                        second: node.name.clone(),
                    });
                }
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SAMPLE: &str = r#"
        [[node]]
        name = "node-1"
        role = "shard-node"
        address = "127.0.0.1:7001"
        http = "127.0.0.1:8001"
        replicas = [{ chain = 1, validator = 1 }, { chain = 2, validator = 0 }]
        [[node]]
        name = "node-2"
        role = "hf-aggregator"
        address = "127.0.0.1:7002"
        http = "127.0.0.1:8002"
        replicas = [{ chain = 1, validator = 0 }]
        [[router]]
        name = "router-1"
        institution = 1
        address = "127.0.0.1:7101"
        http = "127.0.0.1:8101"
        [[relay]]
        name = "relay-1"
        http = "127.0.0.1:8201"
    "#;

    fn check(text: &str) -> Result<Topology, String> {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("topology.toml");
        std::fs::write(&path, text).unwrap();
        Topology::load(&path).map_err(|error| error.to_string())
    }

    fn check_replaced(from: &str, to: &str) -> String {
        assert!(SAMPLE.contains(from));
        check(&SAMPLE.replace(from, to)).unwrap_err()
    }

    #[test]
    fn lookups_find_nodes_by_chain_and_validator() {
        let topology = check(SAMPLE).unwrap();
        let of_chain_1: Vec<_> = topology
            .nodes_of(ChainId::new(1))
            .into_iter()
            .map(|(validator, node)| (validator, node.name.as_str()))
            .collect();
        assert_eq!(of_chain_1, [(0, "node-2"), (1, "node-1")]);
        let address = topology.address_of(ChainId::new(2), 0).unwrap();
        assert_eq!(address.to_string(), "127.0.0.1:7001");
        assert_eq!(topology.address_of(ChainId::new(2), 1), None);
        assert_eq!(topology.router("router-1").unwrap().institution.get(), 1);
    }

    #[test]
    fn duplicates_are_reported() {
        let error = check_replaced("\"node-2\"", "\"node-1\"");
        assert_eq!(error, "topology: two processes have the name node-1");
        let error = check_replaced("127.0.0.1:8201", "127.0.0.1:7001");
        assert_eq!(error, "topology: node-1 and relay-1 have the same address 127.0.0.1:7001");
        let error = check_replaced("validator = 1", "validator = 0");
        assert_eq!(error, "topology: node-1 and node-2 both host validator 0 of chain 1");
    }

    #[test]
    fn ipv6_addresses_are_refused() {
        let error = check_replaced("address = \"127.0.0.1:7001\"", "address = \"[::1]:7001\"");
        assert_eq!(
            error,
            "topology: node-1 has the address [::1]:7001, but processes connect over IPv4 only"
        );
    }

    #[test]
    fn a_process_with_a_host_name_listens_everywhere_and_the_name_is_kept() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("topology.toml");
        std::fs::write(&path, SAMPLE.replace("127.0.0.1", "localhost")).unwrap();
        let nodes = Topology::load_as(&path, "node-2").unwrap().nodes;
        let addresses = [nodes[0].address, nodes[1].address, nodes[1].http];
        let expected = ["127.0.0.1:7001", "0.0.0.0:7002", "0.0.0.0:8002"];
        assert_eq!(addresses.map(|it| it.to_string()), expected);
        assert!(
            toml::to_string(&Topology::read(&path).unwrap()).unwrap().contains("localhost:7001")
        );
        let error = check_replaced("127.0.0.1:7001", "127.0.0.256:7001");
        assert!(error.contains("node[0].address: \"127.0.0.256:7001\" is no address"), "{error}");
    }

    #[test]
    fn errors_name_the_key() {
        let error = check_replaced("institution", "instituton");
        assert!(error.contains("router[0].instituton"), "{error}");
        let error = check_replaced("\"shard-node\"", "\"shard\"");
        assert!(error.contains("node[0].role"), "{error}");
        let error = check_replaced("[{ chain = 1, validator = 0 }]", "[]");
        assert_eq!(error, "topology: node node-2 has no replicas");
    }

    #[test]
    fn the_key_that_released_programs_refuse_is_written_only_if_it_is_set() {
        let rewritten = |text: &str| toml::to_string(&check(text).unwrap()).unwrap();
        assert!(!rewritten(SAMPLE).contains("uses_bft"));
        assert!(rewritten(&format!("uses_bft = true{SAMPLE}")).starts_with("uses_bft = true\n"));
    }

    #[test]
    fn a_topology_survives_being_written_and_read() {
        let topology = check(SAMPLE).unwrap();
        assert_eq!(check(&toml::to_string(&topology).unwrap()).unwrap(), topology);
    }
}
