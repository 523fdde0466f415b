//! Follows the topology while a node runs: validators come and go, and addresses change. It reads the
//! file, proves the ledger's topology if it hosts the HF chain, and asks other nodes for a newer one.
//!
//! The node's own address stays that of its start. A replica that the topology no longer has falls
//! silent: a validator does not always learn from its chain that it has left.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use crossbeam_channel::Sender;
use tokio::sync::watch;
use tributary_ledger::proof::{TopologyProof, TopologyProofParts};
use tributary_service::Topology;
use tributary_service::topology::ReplicaPlace;
use tributary_service::topology_file::{CHECK_INTERVAL, TopologyFile};
use tributary_transport::topology::TopologyPoll;
use tributary_transport::{NodeLinks, PeerLink, RefusalLog};

use crate::chain::PeerInput;
use crate::node::checked::Checked;
use crate::node::hosted::HostedChains;
use crate::node::network::{PeerLinks, PeerNetwork};
use crate::node::trust::certified;

/// The other nodes that host one of this node's chains, by name.
pub type PeerNodes = BTreeMap<String, PeerLink>;

/// Clones share the state.
#[derive(Clone)]
pub struct TopologyFollower(Arc<Mutex<State>>);

struct State {
    links: NodeLinks,
    topology: watch::Sender<Arc<Topology>>,
    /// That of `topology`.
    proof: Option<Arc<TopologyProof>>,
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
    pub fn new(links: NodeLinks, checked: &Checked) -> Self {
        let topology = watch::Sender::new(Arc::new(checked.cluster.topology.clone()));
        let ((replicas, peers), proof) = (Default::default(), checked.cluster.proof.clone());
        Self(Arc::new(Mutex::new(State { links, topology, proof, replicas, peers })))
    }

    pub fn topology(&self) -> watch::Receiver<Arc<Topology>> {
        self.lock().topology.subscribe()
    }

    pub fn proof(&self) -> Option<Arc<TopologyProof>> {
        self.lock().proof.clone()
    }

    pub fn peers(&self) -> watch::Receiver<PeerNodes> {
        self.lock().peers.subscribe()
    }

    /// Connects a replica to the other validators of its chain. Needs a runtime.
    pub fn dial(&self, place: ReplicaPlace, inputs: Sender<PeerInput>) -> PeerNetwork {
        let (state, (links, receiver)) = (&mut *self.lock(), watch::channel(None));
        let mut replica = Replica { place, inputs, links, nodes: BTreeMap::new() };
        replica.follow(&state.topology.borrow(), &mut state.links);
        state.replicas.push(replica);
        state.publish_peers();
        PeerNetwork::new(place.chain, receiver, state.topology.subscribe())
    }

    /// For a replica that has stopped.
    pub fn hang_up(&self, place: ReplicaPlace) {
        let mut state = self.lock();
        for replica in state.replicas.extract_if(.., |replica| replica.place == place) {
            replica.nodes.values().for_each(|(_, task)| task.abort());
        }
        state.publish_peers();
    }

    pub async fn run(self, checked: Arc<Checked>, chains: HostedChains) -> Result<(), Infallible> {
        let (genesis, own) = (&checked.cluster.genesis, checked.node.name.as_str());
        let (mut file, problems) =
            (TopologyFile::new(checked.config.topology.clone()), RefusalLog::default());
        let mut poll = TopologyPoll::new(&self.lock().links);
        loop {
            tokio::time::sleep(CHECK_INTERVAL).await;
            if let Some(hf_chain) = chains.get(genesis.hf_chain()) {
                let newer = hf_chain.published.topology.after(file.version());
                match certified(&hf_chain, newer, TopologyProofParts::certified).await {
                    Ok(proof) => proof.iter().for_each(|proof| file.offer(proof, genesis)),
                    Err(reason) => problems.problem("the ledger's topology", &reason),
                }
            }
            let now = Arc::clone(&self.topology().borrow());
            let others = now.sources().filter(|(name, ..)| *name != own);
            let answer = poll.poll(&mut self.lock().links, others, (genesis, file.version()));
            answer.iter().for_each(|proof| file.offer(proof, genesis));
            if let Some(topology) = file.changed_with_nodes() {
                self.lock().apply(topology, file.proof().cloned());
            }
        }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    fn apply(&mut self, topology: Topology, proof: Option<Arc<TopologyProof>>) {
        self.replicas.iter_mut().for_each(|it| it.follow(&topology, &mut self.links));
        self.links.retain(|name| topology.node(name).is_some());
        self.topology.send_replace(Arc::new(topology));
        self.proof = proof;
        self.publish_peers();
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
