//! The files that every process of a cluster starts from, read and checked against each
//! other: genesis, topology, the node's own configuration.

use std::path::Path;
use std::sync::Arc;

use thiserror::Error;
use tributary_ledger::{ChainKind, Genesis, ShapeProof};
use tributary_service::keys::{DeviceKey, KeyError, Signer};
use tributary_service::topology::{NodeEntry, NodeRole, ReplicaPlace, Topology, TopologyError};
use tributary_types::{ChainId, Hash, SigningKey};

use crate::config::NodeConfig;

/// Why these files do not describe a node. Each message is one sentence.
#[derive(Debug, Error)]
pub enum ClusterError {
    #[error("genesis {path}: {reason}")]
    Genesis { path: String, reason: String },
    #[error("birth file {path} proves no chains of this genesis: {reason}")]
    Birth { path: String, reason: String },
    #[error(
        "chain {0} is not in the genesis: set `birth` to a new file of `tributary chain birth`"
    )]
    NoBirth(ChainId),
    #[error("{0}")]
    Topology(#[from] TopologyError),
    #[error("{0}")]
    Key(#[from] KeyError),
    #[error("topology: there is no node named {0}")]
    UnknownNode(String),
    #[error("topology: node {name} is a {found}, this program is a {expected}")]
    WrongRole { name: String, expected: NodeRole, found: NodeRole },
    #[error("node {name}: its configuration has replicas {configured}, the topology {placed}")]
    OtherReplicas {
        name: String,
        /// As `chain/validator`.
        configured: String,
        /// As `chain/validator`.
        placed: String,
    },
    #[error("topology: chain {0} is not in the genesis")]
    UnknownChain(ChainId),
    #[error("topology: no node hosts chain {0}")]
    UnhostedChain(ChainId),
    #[error("node {name} is a {role} and cannot host chain {chain}")]
    WrongKind { name: String, role: NodeRole, chain: ChainId },
}

/// What all processes of a cluster share.
#[derive(Debug, Clone)]
pub struct Cluster {
    pub genesis: Genesis,
    /// Hash of the genesis. Every signature covers it.
    pub hash: Hash,
    pub topology: Topology,
}

/// A replica that this node hosts.
#[derive(Debug, Clone)]
pub struct HostedReplica {
    pub place: ReplicaPlace,
    /// Signs its headers, unless it has a device.
    pub key: SigningKey,
    pub device: Option<Arc<DeviceKey>>,
}

impl Cluster {
    /// Reads genesis and topology and checks that they fit.
    pub fn load(config: &NodeConfig) -> Result<Self, ClusterError> {
        let mut genesis = load_genesis(&config.genesis)?;
        if let Some(path) = &config.birth {
            genesis = with_added_chains(&genesis, path)?;
        }
        let topology = Topology::load_as(&config.topology, &config.name)?;
        check_places(&genesis, &topology)?;
        Ok(Self { hash: genesis.hash(), genesis, topology })
    }

    /// The configured node, checked against its place in the topology.
    pub fn node(
        &self,
        config: &NodeConfig,
        role: NodeRole,
    ) -> Result<(NodeEntry, Vec<HostedReplica>), ClusterError> {
        let name = config.name.clone();
        let unknown = || ClusterError::UnknownNode(name.clone());
        let node = self.topology.node(&config.name).ok_or_else(unknown)?;
        if node.role != role {
            return Err(ClusterError::WrongRole { name, expected: role, found: node.role });
        }
        let place = |chain, validator| ReplicaPlace { chain, validator };
        let configured: Vec<_> =
            config.replicas.iter().map(|r| place(r.chain, r.validator)).collect();
        if !same_places(&configured, &node.replicas) {
            let (configured, placed) = (show(&configured), show(&node.replicas));
            return Err(ClusterError::OtherReplicas { name, configured, placed });
        }
        for ReplicaPlace { chain, .. } in configured {
            self.genesis.validator_set(chain).ok_or(ClusterError::NoBirth(chain))?;
        }
        let hosted = config.replicas.iter().map(|replica| {
            let (key, device) = Signer::open(&replica.key)?.into_fields();
            Ok(HostedReplica { place: place(replica.chain, replica.validator), key, device })
        });
        Ok((node.clone(), hosted.collect::<Result<_, KeyError>>()?))
    }
}

/// Reads and checks a genesis file.
pub fn load_genesis(path: &Path) -> Result<Genesis, ClusterError> {
    let failed =
        |reason: String| ClusterError::Genesis { path: path.display().to_string(), reason };
    let text = std::fs::read(path).map_err(|error| failed(error.to_string()))?;
    Genesis::from_json(&text).map_err(|error| failed(error.to_string()))
}

fn with_added_chains(genesis: &Genesis, path: &Path) -> Result<Genesis, ClusterError> {
    let failed = |reason: String| ClusterError::Birth { path: path.display().to_string(), reason };
    let text = std::fs::read(path).map_err(|error| failed(error.to_string()))?;
    let proof: ShapeProof =
        serde_json::from_slice(&text).map_err(|error| failed(error.to_string()))?;
    proof.verify(genesis).map_err(|error| failed(error.to_string()))
}

/// Checks that every placed chain exists, that every existing one is placed, and that each node hosts
/// only chains of its role. Only a chain's state knows its present validators.
fn check_places(genesis: &Genesis, topology: &Topology) -> Result<(), ClusterError> {
    for node in &topology.nodes {
        for place in &node.replicas {
            let chain = place.chain;
            match genesis.validator_set(chain) {
                Some(_) => {}
                // It may have been added. Only its own nodes need to know.
                None if genesis.chains.iter().all(|spec| spec.id < chain) => continue,
                None => return Err(ClusterError::UnknownChain(chain)),
            }
            let hosts = match genesis.chain(chain).map_or(ChainKind::User, |spec| spec.kind) {
                ChainKind::User => NodeRole::ShardNode,
                ChainKind::Hf => NodeRole::HfAggregator,
            };
            if node.role != hosts {
                let (name, role) = (node.name.clone(), node.role);
                return Err(ClusterError::WrongKind { name, role, chain });
            }
        }
    }
    let unhosted = genesis.chains.iter().find(|chain| topology.nodes_of(chain.id).is_empty());
    unhosted.map_or(Ok(()), |chain| Err(ClusterError::UnhostedChain(chain.id)))
}

fn same_places(configured: &[ReplicaPlace], placed: &[ReplicaPlace]) -> bool {
    let sorted = |places: &[ReplicaPlace]| {
        let mut places = places.to_vec();
        places.sort();
        places
    };
    sorted(configured) == sorted(placed)
}

fn show(places: &[ReplicaPlace]) -> String {
    let shown: Vec<_> =
        places.iter().map(|place| format!("{}/{}", place.chain, place.validator)).collect();
    shown.join(", ")
}
