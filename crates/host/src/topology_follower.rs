//! Follows the topology file while a node runs: validators come and go, and addresses change.
//!
//! The node's own address and replicas stay those of its start. A replica that the topology no longer
//! has falls silent: a validator does not always learn from its chain that it has left.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::Arc;

use crossbeam_channel::Sender;
use tokio::sync::watch;
use tributary_service::Topology;
use tributary_service::topology::ReplicaPlace;
use tributary_service::topology_file::{CHECK_INTERVAL, TopologyFile};
use tributary_transport::{NodeLinks, PeerLink};

use crate::chain::PeerInput;
use crate::network::{PeerLinks, PeerNetwork};

/// The other nodes that host one of this node's chains, by name.
pub type PeerNodes = BTreeMap<String, PeerLink>;

pub struct TopologyFollower {
    links: NodeLinks,
    topology: watch::Sender<Arc<Topology>>,
    replicas: Vec<Replica>,
    peers: watch::Sender<PeerNodes>,
}

struct Replica {
    place: ReplicaPlace,
    inputs: Sender<PeerInput>,
    links: watch::Sender<PeerLinks>,
    /// The node of each link, and the task that reports when its process ends.
    nodes: BTreeMap<u16, (String, tokio::task::JoinHandle<()>)>,
}

impl TopologyFollower {
    pub fn new(links: NodeLinks, topology: Topology) -> Self {
        let (replicas, peers) = Default::default();
        Self { links, topology: watch::Sender::new(Arc::new(topology)), replicas, peers }
    }

    pub fn topology(&self) -> watch::Receiver<Arc<Topology>> {
        self.topology.subscribe()
    }

    pub fn peers(&self) -> watch::Receiver<PeerNodes> {
        self.peers.subscribe()
    }

    /// Connects a replica to the other validators of its chain. Needs a runtime.
    pub fn dial(&mut self, place: ReplicaPlace, inputs: Sender<PeerInput>) -> PeerNetwork {
        let (links, receiver) = watch::channel(None);
        let mut replica = Replica { place, inputs, links, nodes: BTreeMap::new() };
        replica.follow(&self.topology.borrow(), &mut self.links);
        self.replicas.push(replica);
        self.publish_peers();
        PeerNetwork::new(place.chain, receiver, self.topology())
    }

    pub async fn run(mut self, mut file: TopologyFile) -> Result<(), Infallible> {
        loop {
            tokio::time::sleep(CHECK_INTERVAL).await;
            if let Some(topology) = file.changed_with_nodes() {
                self.replicas.iter_mut().for_each(|it| it.follow(&topology, &mut self.links));
                self.links.retain(|name| topology.node(name).is_some());
                self.topology.send_replace(Arc::new(topology));
                self.publish_peers();
            }
        }
    }

    fn publish_peers(&self) {
        let mut peers = PeerNodes::new();
        for replica in &self.replicas {
            let names = replica.nodes.values().map(|(name, _)| name.clone());
            peers.extend(
                names.zip(replica.links.borrow().iter().flat_map(|it| it.values().cloned())),
            );
        }
        self.peers.send_replace(peers);
    }
}

impl Replica {
    fn follow(&mut self, topology: &Topology, node_links: &mut NodeLinks) {
        let ReplicaPlace { chain, validator: own } = self.place;
        let is_placed = topology.node_of(chain, own).is_some();
        if !is_placed && self.links.borrow().is_some() {
            tracing::info!(
                "validator {own} of chain {chain} is no longer in the topology: it falls silent"
            );
        }
        let has_left = |validator: &u16, (name, _): &mut (String, _)| {
            !is_placed || topology.node_of(chain, *validator).is_none_or(|node| node.name != *name)
        };
        self.nodes.extract_if(.., has_left).for_each(|(_, (_, task))| task.abort());
        let mut links = BTreeMap::new();
        for (validator, node) in
            topology.nodes_of(chain).into_iter().filter(|it| is_placed && it.0 != own)
        {
            let link = node_links.to(&node.name, node.address);
            let report = || tokio::spawn(report_ends(validator, link.clone(), self.inputs.clone()));
            self.nodes.entry(validator).or_insert_with(|| (node.name.clone(), report()));
            links.insert(validator, link);
        }
        self.links.send_replace(is_placed.then_some(links));
    }
}

/// Tells the chain whenever the process of another validator has ended.
async fn report_ends(validator: u16, link: PeerLink, inputs: Sender<PeerInput>) {
    let mut ends = link.ends();
    while ends.changed().await.is_ok() {
        // If the queue is full, the link reports again while the process does not run.
        if inputs.try_send(PeerInput::Ended(validator)).is_err() {
            tracing::debug!(validator, "a chain was not told that a peer has ended");
        }
    }
}
