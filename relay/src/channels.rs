//! Starts one [`ChannelRelay`] for each ordered pair of chains, and for each chain one task that
//! polls it and one that delivers to it. A chain is added once the topology names a node of it and
//! the HF chain its validators.
//!
//! The HF chain's answer needs no proof: with wrong validators, a relay only leaves the check of the
//! signatures to the destination.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Instant;

use tokio::sync::{mpsc, watch};
use tokio::task::JoinHandle;
use tributary_chain::ValidatorSet;
use tributary_decisions::relay::verify::Verifier;
use tributary_ledger::Genesis;
use tributary_ledger::limits::CHAINS_MAX;
use tributary_ledger::shape::{AddedChain, ChainStatus};
use tributary_service::topology_file::{CHECK_INTERVAL, FadingPoll, TopologyFile};
use tributary_service::{Supervisor, Topology};
use tributary_transport::topology::TopologyPoll;
use tributary_transport::{NodeLinks, PeerLink, RefusalLog};
use tributary_types::{ChainId, Hash};
use tributary_wire::node::NodeReply;
use tributary_wire::query::{AnswerValue, Query};

use crate::chain_client::ChainClient;
use crate::channel_relay::ChannelRelay;
use crate::destination::{self, DELIVERY_QUEUE_MAX, PendingDelivery};
use crate::health::{ChannelHealth, missing};
use crate::relay::run_forever;
use crate::source::{self, Waiter};

pub(crate) struct Channels {
    genesis: Genesis,
    /// The hash of the genesis.
    cluster: Hash,
    topology: Topology,
    rank: u32,
    links: NodeLinks,
    supervisor: Supervisor,
    chains: BTreeMap<ChainId, Chain>,
    channels: Vec<Channel>,
    /// The chains that are active or cancelled.
    decided: BTreeSet<ChainId>,
    /// The channels between active chains. Only these count for readiness and alarms.
    pub(crate) watched: watch::Sender<Vec<Arc<ChannelHealth>>>,
}

struct Chain {
    client: Arc<ChainClient>,
    validators: ValidatorSet,
    deliveries: mpsc::Sender<PendingDelivery>,
    polls: mpsc::Sender<Waiter>,
}

struct Channel {
    ends: [ChainId; 2],
    health: Arc<ChannelHealth>,
    task: JoinHandle<()>,
}

impl Channels {
    /// Starts the channels between the chains of the genesis.
    pub(crate) fn start(
        genesis: &Genesis,
        topology: Topology,
        rank: u32,
        links: NodeLinks,
        supervisor: Supervisor,
    ) -> Self {
        let (chains, channels, watched) = Default::default();
        let decided: BTreeSet<_> = genesis.chains.iter().map(|chain| chain.id).collect();
        let sets = decided.iter().filter_map(|id| Some((*id, genesis.validator_set(*id)?)));
        let (sets, genesis): (Vec<_>, _) = (sets.collect(), genesis.clone());
        let mut all = Self {
            cluster: genesis.hash(),
            genesis,
            topology,
            rank,
            links,
            supervisor,
            chains,
            channels,
            decided,
            watched,
        };
        sets.into_iter().for_each(|(id, validators)| all.add(id, validators));
        all.publish();
        all
    }

    /// Follows added chains, validators and changed addresses. Never returns.
    pub(crate) async fn follow(mut self, mut file: TopologyFile) {
        let (log, mut poll) = (RefusalLog::default(), TopologyPoll::new(&self.links));
        let (mut has_empty_chain, mut fading) = (false, FadingPoll::default());
        loop {
            let known = (&self.genesis, file.version());
            if let Some(proof) = poll.poll(&mut self.links, self.topology.sources(), known) {
                file.offer(&proof, &self.genesis);
            }
            if let Some(topology) = file.changed_with_nodes() {
                for (id, chain) in &self.chains {
                    chain.client.set_links(links_of(*id, &topology, &mut self.links));
                }
                self.links.retain(|name| topology.node(name).is_some());
                self.topology = topology;
                fading = FadingPoll::default();
            }
            let named = self.topology.chains();
            let is_urgent = has_empty_chain && !missing(&self.watched.borrow()).is_empty()
                || named.iter().chain(self.chains.keys()).any(|id| !self.decided.contains(id));
            if (is_urgent || has_empty_chain) && fading.is_due(is_urgent, Instant::now()) {
                match self.added_chains().await {
                    Ok((added, with_slots)) => {
                        // Such a chain can still be given up.
                        has_empty_chain = added.iter().any(|it| {
                            it.status == ChainStatus::Active && !with_slots.contains(&it.id)
                        });
                        added.into_iter().for_each(|chain| self.update(chain));
                    }
                    Err(reason) => log.problem("added chains", &reason),
                }
                self.publish();
            }
            tokio::time::sleep(CHECK_INTERVAL).await;
        }
    }

    /// Also returns the chains that have slots.
    async fn added_chains(&self) -> Result<(Vec<AddedChain>, Vec<ChainId>), String> {
        let chain = self.genesis.hf_chain();
        let reply = self.chains[&chain].client.read_confirmed(&self.genesis, Query::Shape).await;
        if let NodeReply::Answer(answer) = reply.map_err(|error| error.to_string())?
            && let AnswerValue::Shape(Some(shape)) = answer.value
        {
            return Ok((shape.added, shape.routes.user_chains()));
        }
        Err("the topology names a chain that the HF chain does not know".to_owned())
    }

    fn update(&mut self, AddedChain { id, validators, status, .. }: AddedChain) {
        let is_settled = self.decided.contains(&id) && status != ChainStatus::Cancelled;
        if is_settled || self.genesis.chain(id).is_some() {
            return;
        }
        if status == ChainStatus::Cancelled {
            let ended = self.channels.extract_if(.., |channel| channel.ends.contains(&id));
            ended.for_each(|channel| channel.task.abort());
            self.chains.remove(&id);
        } else if self.topology.nodes_of(id).is_empty() {
            return;
        } else if !self.chains.contains_key(&id) {
            self.add(id, validators);
        }
        if status != ChainStatus::Joining {
            self.decided.insert(id);
        }
    }

    fn add(&mut self, id: ChainId, validators: ValidatorSet) {
        let client = Arc::new(ChainClient::new(id, links_of(id, &self.topology, &mut self.links)));
        let (deliveries, queue) = mpsc::channel(DELIVERY_QUEUE_MAX);
        let delivering =
            destination::run_from(self.genesis.first_engine(id), Arc::clone(&client), queue);
        let (cluster, checked) = (self.cluster, Arc::clone(&client));
        self.supervisor.task(&format!("delivery to chain {id}"), async move {
            tokio::select! {
                never = checked.check_cursors(cluster) => match never {},
                () = delivering => Ok::<(), String>(()),
            }
        });
        let (polls, waiters) = mpsc::channel(CHAINS_MAX);
        let polling = source::run(Arc::clone(&client), waiters);
        self.supervisor.task(&format!("polls of chain {id}"), polling);
        let new = Chain { client, validators, deliveries, polls };
        for other in self.chains.values() {
            let both = [self.start_channel(&new, other), self.start_channel(other, &new)];
            self.channels.extend(both);
        }
        self.chains.insert(id, new);
    }

    fn start_channel(&self, source: &Chain, destination: &Chain) -> Channel {
        let (from, to) = (source.client.chain(), destination.client.chain());
        let health = Arc::new(ChannelHealth::new(from, to));
        let relay = ChannelRelay {
            source: Arc::clone(&source.client),
            is_source_added: self.genesis.chain(from).is_none(),
            destination: Arc::clone(&destination.client),
            delivery_queue: destination.deliveries.clone(),
            verifier: Verifier::new(self.cluster, from, to, source.validators.clone()),
            rank: self.rank,
            health: Arc::clone(&health),
        };
        let running = relay.run_with(Some(source.polls.clone()));
        let task = run_forever(&self.supervisor, &format!("channel {from} to {to}"), running);
        Channel { ends: [from, to], health, task }
    }

    fn publish(&self) {
        let is_active = |it: &&Channel| it.ends.iter().all(|end| self.decided.contains(end));
        let active = self.channels.iter().filter(is_active);
        self.watched.send_replace(active.map(|it| Arc::clone(&it.health)).collect());
    }
}

fn links_of(chain: ChainId, topology: &Topology, links: &mut NodeLinks) -> Vec<(u16, PeerLink)> {
    let nodes = topology.nodes_of(chain).into_iter();
    nodes.map(|(number, node)| (number, links.to(&node.name, node.address))).collect()
}
