//! The chains that the router reaches: all that the topology names. It follows changes of the topology.

use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::sync::Arc;
use std::time::{Duration, Instant};

use tokio::sync::watch;
use tributary_service::topology_file::{CHECK_INTERVAL, FadingPoll, TopologyFile};
use tributary_service::{Supervisor, Topology};
use tributary_transport::topology::TopologyPoll;
use tributary_transport::{NodeLinks, PeerLink};
use tributary_types::ChainId;

use crate::batch_queue::Signer;
use crate::chain_client::ChainClient;
use crate::chain_queues::ChainQueues;
use crate::frontend::FrontEndHandler;
use crate::leader;
use crate::settings::{ProofSettings, RouterLimits};

const CANCELLED_INTERVAL: Duration = Duration::from_secs(2);

pub type Chains = BTreeMap<ChainId, Arc<ChainQueues>>;

/// The links to all nodes, by name.
pub type Nodes = BTreeMap<String, PeerLink>;

pub(crate) struct ChainStarter {
    pub(crate) links: NodeLinks,
    pub(crate) signer: Option<Arc<Signer>>,
    pub(crate) limits: RouterLimits,
    pub(crate) proofs: ProofSettings,
    pub(crate) chains: watch::Sender<Chains>,
    pub(crate) handler: Arc<FrontEndHandler>,
    pub(crate) supervisor: Supervisor,
}

impl ChainStarter {
    /// Starts the chains that are new, and updates the replicas and addresses of the rest.
    pub(crate) fn apply(&mut self, topology: &Topology) {
        if let Err(error) = self.proofs.check_names(topology) {
            tracing::warn!("{error}, so replies no longer wait for it");
        }
        for id in topology.chains() {
            let mut required = topology.nodes_of(id);
            required.retain(|(_, node)| self.proofs.required_signers.contains(&node.name));
            let required = required.iter().map(|(number, _)| *number).collect();
            let nodes = topology.nodes_of(id).into_iter();
            let replicas =
                nodes.map(|(number, node)| (number, self.links.to(&node.name, node.address)));
            let (replicas, known) = (replicas.collect(), self.chains.borrow().get(&id).cloned());
            match known {
                Some(queues) => {
                    queues.chain().set_required_signers(required);
                    queues.chain().set_replicas(replicas);
                }
                None => {
                    let (cluster, proofs) = (self.handler.cluster, self.proofs.distrusts_raft());
                    let engine = self.handler.routes.genesis().first_engine(id);
                    let chain = ChainClient::with_trust(id, replicas, cluster, engine, proofs);
                    chain.set_required_signers(required);
                    self.start(Arc::new(chain));
                }
            }
        }
        let link =
            |(name, address, _): (&str, _, _)| (name.to_owned(), self.links.to(name, address));
        let nodes = topology.sources().map(link).collect();
        self.handler.nodes.send_replace(nodes);
        self.handler.messages.iter().for_each(|it| it.follow(topology));
        self.links.retain(|name| topology.node(name).is_some());
        self.handler.admission.set_chain_count(topology.chains().len());
    }

    pub(crate) async fn follow(mut self, mut file: TopologyFile, mut now: Topology) -> Infallible {
        let (mut poll, routes) = (TopologyPoll::new(&self.links), Arc::clone(&self.handler.routes));
        loop {
            tokio::time::sleep(CHECK_INTERVAL).await;
            let known = (routes.genesis(), file.version());
            if let Some(proof) = poll.poll(&mut self.links, now.sources(), known) {
                file.offer(&proof, routes.genesis());
            }
            if let Some(topology) = file.changed_with_nodes() {
                self.apply(&topology);
                now = topology;
            }
        }
    }

    fn start(&mut self, chain: Arc<ChainClient>) {
        let id = chain.id();
        let (queues, senders) =
            ChainQueues::new(Arc::clone(&chain), self.signer.as_ref(), &self.limits);
        for mut sender in senders {
            sender.routes = Some(Arc::clone(&self.handler.routes));
            self.supervisor.task(&format!("batch queue of chain {id}"), async move {
                sender.run().await;
                Ok::<(), Infallible>(())
            });
        }
        let follow = async move { Err::<(), Infallible>(leader::follow(chain).await) };
        self.supervisor.task(&format!("leader of chain {id}"), follow);
        self.chains.send_modify(|chains| drop(chains.insert(id, Arc::new(queues))));
    }
}

/// Asks the HF chain for as long as the router has an added chain that it has never seen with slots.
pub(crate) async fn follow_cancelled(
    handler: Arc<FrontEndHandler>,
    hf_chain: Arc<ChainClient>,
) -> Infallible {
    let mut had_slots = BTreeSet::<ChainId>::new();
    let (mut poll, mut before) = (FadingPoll::default(), BTreeMap::new());
    loop {
        tokio::time::sleep(CANCELLED_INTERVAL).await;
        had_slots.extend(handler.routes.in_use().table().user_chains());
        let leaders: BTreeMap<_, _> = (handler.queues.borrow().iter())
            .filter(|(id, _)| !had_slots.contains(*id) && handler.routes.may_be_cancelled(**id))
            .map(|(id, queues)| (*id, queues.chain().leader()))
            .collect();
        let has_changed = leaders != before || leaders.values().any(Option::is_none);
        before = leaders;
        if !before.is_empty() && poll.is_due(has_changed, Instant::now()) {
            handler.routes.learn_cancelled(&hf_chain).await;
        }
    }
}
