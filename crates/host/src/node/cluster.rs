//! The files that every process of a cluster starts from, read and checked against each
//! other: genesis, topology, the node's own configuration.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;

use thiserror::Error;
use tributary_chain::topology::{LedgerTopology, ListedReplica};
use tributary_ledger::proof::TopologyProof;
use tributary_ledger::{ChainKind, Genesis, ShapeProof};
use tributary_service::keys::{DeviceKey, KeyError};
use tributary_service::topology::addresses::LocalAddresses;
use tributary_service::topology::stored::StoredTopology;
use tributary_service::topology::{NodeEntry, NodeRole, ReplicaPlace, Topology, TopologyError};
use tributary_types::{ChainId, Hash, SigningKey};

use crate::node::config::NodeConfig;
use crate::node::node_keys::NodeKeys;

/// Why these files do not describe a node. Each message is one sentence.
#[derive(Debug, Error)]
pub enum ClusterError {
    #[error("genesis {path}: {reason}")]
    Genesis { path: String, reason: String },
    #[error("birth file {path} proves no chains of this genesis: {reason}")]
    Birth { path: String, reason: String },
    #[error(
        "chain {0} is not in the genesis: set `birth` to a new file of `tributary chains birth`"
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
    #[error(
        "the stored topology.proof is not of this genesis ({0}): remove it, or restore the genesis"
    )]
    OtherTopology(String),
    #[error("{0} was removed from the cluster: set this machine up under a new name")]
    Removed(String),
    #[error(
        "no seed file of this node gives the key of validator {} of chain {}: restore the file, or \
         replace the validator", .0.validator, .0.chain
    )]
    NoKey(ReplicaPlace),
    #[error(
        "validator {} of chain {} has run, but this node has no data of it: mount the right disk, or \
         replace the validator", .0.validator, .0.chain
    )]
    NoData(ReplicaPlace),
}

/// What all processes of a cluster share.
#[derive(Debug, Clone)]
pub struct Cluster {
    pub genesis: Genesis,
    /// Hash of the genesis. Every signature covers it.
    pub hash: Hash,
    pub topology: Topology,
    /// Of the ledger's topology, which `topology` includes. It is verified.
    pub proof: Option<Arc<TopologyProof>>,
}

/// A replica that this node hosts.
#[derive(Debug, Clone)]
pub struct HostedReplica {
    pub place: ReplicaPlace,
    /// Signs its headers, unless it has a device.
    pub key: SigningKey,
    pub device: Option<Arc<DeviceKey>>,
    /// The ledger has given it to this node, and says that it has run. So it must not start empty.
    pub needs_data: bool,
}

impl Cluster {
    /// Reads genesis and topology and checks that they fit.
    pub fn load(config: &NodeConfig) -> Result<Self, ClusterError> {
        let mut genesis = load_genesis(&config.genesis)?;
        if let Some(path) = &config.birth {
            genesis = with_added_chains(&genesis, path)?;
        }
        let written = Topology::read_file(&config.topology)?;
        let proof = StoredTopology::of(&config.topology).newest().map(Arc::new);
        if let Some(proof) = &proof {
            genesis = with_chains_of(proof, genesis)?;
        }
        let (local, ledger) =
            (LocalAddresses::read(&config.topology)?, proof.as_ref().map(|it| &it.topology));
        let topology = local.merge(written, ledger).look_up_as(&config.name);
        check_places(&genesis, &topology)?;
        Ok(Self { hash: genesis.hash(), genesis, topology, proof })
    }

    /// The same cluster under a later topology.
    pub(crate) fn with_proof(
        &self,
        proof: &Arc<TopologyProof>,
        topology: &Topology,
    ) -> Result<Self, ClusterError> {
        let genesis = with_chains_of(proof, self.genesis.clone())?;
        Ok(Self {
            genesis,
            hash: self.hash,
            topology: topology.clone(),
            proof: Some(Arc::clone(proof)),
        })
    }

    /// The configured node, checked against its place in the topology.
    pub fn node(
        &self,
        config: &NodeConfig,
        role: NodeRole,
    ) -> Result<(NodeEntry, Vec<HostedReplica>), ClusterError> {
        self.node_with_keys(config, role).map(|(node, hosted, _)| (node, hosted))
    }

    pub(crate) fn node_with_keys(
        &self,
        config: &NodeConfig,
        role: NodeRole,
    ) -> Result<(NodeEntry, Vec<HostedReplica>, NodeKeys), ClusterError> {
        let (name, ledger) = (config.name.clone(), self.proof.as_ref().map(|it| &it.topology));
        let node = self.topology.node(&name).ok_or_else(|| {
            match ledger.is_some_and(|it| it.has_removed(&name)) {
                true => ClusterError::Removed(name.clone()),
                false => ClusterError::UnknownNode(name.clone()),
            }
        })?;
        if node.role != role {
            return Err(ClusterError::WrongRole { name, expected: role, found: node.role });
        }
        let has_left = |place| self.has_left(&name, place);
        let configured = config.replicas.iter().map(|it| it.place()).filter(|it| !has_left(*it));
        let mut places: Vec<_> = configured.collect();
        let shown = show(&places);
        for listed in self.listed_places(&name) {
            places.extend((!places.contains(&listed)).then_some(listed));
        }
        if !same_places(&places, &node.replicas) {
            let placed = show(&node.replicas);
            return Err(ClusterError::OtherReplicas {
                name: name.clone(),
                configured: shown,
                placed,
            });
        }
        for ReplicaPlace { chain, .. } in &places {
            self.genesis.validator_set(*chain).ok_or(ClusterError::NoBirth(*chain))?;
        }
        let keys = NodeKeys::open(config, self.hash, has_left)?;
        // One that lacks its key must not keep the others from running. The running node reports it.
        let hosted = places.into_iter().filter_map(|place| self.replica(place, &keys).ok());
        Ok((node.clone(), hosted.collect(), keys))
    }

    /// The replicas that the ledger gives a node.
    pub(crate) fn listed_places(&self, name: &str) -> Vec<ReplicaPlace> {
        let listed = self.proof.as_ref().and_then(|it| it.topology.process(name));
        let is_listed = |place: &&ReplicaPlace| {
            let mut all = listed.iter().flat_map(|node| &node.replicas);
            all.any(|it| it.place() == (place.chain, place.validator))
        };
        let placed = self.topology.node(name).into_iter().flat_map(|node| &node.replicas);
        placed.filter(is_listed).copied().collect()
    }

    /// Whether the ledger has removed this replica of a node, has given it to another node, or has given the node a
    /// later one of its chain.
    pub(crate) fn has_left(
        &self,
        node: &str,
        ReplicaPlace { chain, validator }: ReplicaPlace,
    ) -> bool {
        let Some(ledger) = self.proof.as_ref().map(|it| &it.topology) else { return false };
        let (place, own) = ((chain, validator), self.listed_places(node));
        ledger.removed_replicas.contains(&place)
            || ledger.replicas().any(|(at, it)| it.place() == place && at.name.as_str() != node)
            || own.iter().any(|it| it.chain == chain && it.validator > validator)
    }

    pub(crate) fn listed(&self, place: ReplicaPlace) -> Option<&ListedReplica> {
        let mut all =
            self.proof.iter().flat_map(|it| it.topology.replicas()).map(|(_, replica)| replica);
        all.find(|replica| replica.place() == (place.chain, place.validator))
    }

    /// A replica with its key.
    pub(crate) fn replica(
        &self,
        place: ReplicaPlace,
        keys: &NodeKeys,
    ) -> Result<HostedReplica, ClusterError> {
        let (signer, needs_data) = match keys.configured(place) {
            Some(signer) => (signer, false),
            None => {
                let found = self
                    .listed(place)
                    .and_then(|it| Some((keys.derived(place, it.key)?, !it.is_new)));
                found.ok_or(ClusterError::NoKey(place))?
            }
        };
        let (key, device) = signer.into_fields();
        Ok(HostedReplica { place, key, device, needs_data })
    }
}

/// The chains of a node by its configuration and this topology of the ledger. It needs no key and no
/// certificate.
#[must_use]
pub fn chains_of(config: &NodeConfig, ledger: Option<&LedgerTopology>) -> BTreeSet<ChainId> {
    let has_left = |it: &ReplicaPlace| {
        ledger.is_some_and(|ledger| ledger.removed_replicas.contains(&(it.chain, it.validator)))
    };
    let configured = config.replicas.iter().map(|it| it.place()).filter(|it| !has_left(it));
    let listed =
        ledger.and_then(|it| it.process(&config.name)).into_iter().flat_map(|node| &node.replicas);
    configured.map(|it| it.chain).chain(listed.map(|it| it.chain)).collect()
}

/// Chains are only ever added, so the longer list is the later one.
fn with_chains_of(proof: &TopologyProof, genesis: Genesis) -> Result<Genesis, ClusterError> {
    let proved =
        proof.verify(&genesis).map_err(|it| ClusterError::OtherTopology(it.to_string()))?;
    Ok(if proved.added.len() > genesis.added.len() { proved } else { genesis })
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

#[cfg(test)]
mod tests {
    use tributary_chain::topology::{ListedProcess, ProcessKind};
    use tributary_testing::topology::{genesis, signed};
    use tributary_types::SigningKey;

    use super::*;

    #[test]
    fn a_replica_has_left_every_node_but_the_one_that_the_ledger_gives_it() {
        let (genesis, chain) = (genesis(), ChainId::new(1));
        let key = SigningKey::from_seed([1; 32]).public();
        let node = ListedProcess {
            name: "listed".parse().unwrap(),
            kind: ProcessKind::ShardNode,
            address: None,
            http: "listed.example:1".to_owned().try_into().unwrap(),
            institution: None,
            batch_key: None,
            replicas: vec![ListedReplica { chain, validator: 1, key, is_new: false }],
        };
        let proof = signed(LedgerTopology { processes: vec![node], ..Default::default() }, &[]);
        let (topology, proof) = (Topology::default(), Some(Arc::new(proof)));
        let cluster = Cluster { hash: genesis.hash(), genesis, topology, proof };
        let has_left = |node, validator| cluster.has_left(node, ReplicaPlace { chain, validator });
        assert!(has_left("other", 1));
        assert!(!has_left("listed", 1));
        assert!(!has_left("other", 2), "only files know this one");
    }
}
