//! After the faults, the cluster recovers: all orders are decided, all statements have reached the
//! HF chain, all channels are empty, all replicas are equal, upgrades are complete, holds have
//! ended without further orders, and the block time of idle chains advances on request. All moves
//! end and all added chains become active, even beside one that never comes up. Every change of
//! validators ends, and those that have left become safe to switch off. In a run with BFT every active
//! chain has switched. Nothing is asked of Byzantine validators.

use std::collections::BTreeMap;

use tributary_ledger::Validators;
use tributary_ledger::shape::ShapeView;
use tributary_types::ChainId;

use crate::client::Client;
use crate::context::Context;
use crate::node::Node;
use crate::workload::SHORT_HOLD_MS_MAX;

pub struct ClusterView<'a> {
    pub nodes: &'a [Node],
    pub clients: &'a [Client],
    pub context: &'a Context,
}

impl ClusterView<'_> {
    fn honest_nodes(&self) -> impl Iterator<Item = &Node> {
        self.nodes.iter().filter(|node| !self.context.cluster.is_byzantine_node(node.number))
    }
}

/// What is still missing; `None` if the cluster has recovered.
#[must_use]
pub fn unfinished(cluster: &ClusterView<'_>) -> Option<String> {
    under_way(cluster).or_else(|| unanswered(cluster)).or_else(|| standing_still(cluster))
}

/// What still keeps a chain busy; `None` if all chains are idle.
#[must_use]
pub fn under_way(cluster: &ClusterView<'_>) -> Option<String> {
    undecided(cluster)
        .or_else(|| changing_validators(cluster.context))
        .or_else(|| unequal(cluster))
        .or_else(|| unsettled(cluster))
        .or_else(|| not_upgraded(cluster.context))
        .or_else(|| lacking_last_rules(cluster.context))
        .or_else(|| not_switched(cluster.context))
        .or_else(|| unreleased(cluster.context))
        .or_else(|| growing(cluster.context))
        .or_else(|| refusing_readers(cluster.context))
        .or_else(|| cluster.context.checks.clearing.as_ref()?.under_way(cluster.context))
}

fn growing(context: &Context) -> Option<String> {
    let ShapeView { joining, moves, step, .. } = context.growth.shape.as_ref()?;
    let joins = joining.iter().any(|it| !context.is_abandoned(it.chain));
    (joins || !moves.is_empty() || step.is_some())
        .then(|| format!("the shape still changes: {joining:?}, {moves:?}, {step:?}"))
}

/// Finds a chain that wants its readers to know more active chains than there are.
fn refusing_readers(context: &Context) -> Option<String> {
    let active = || context.checks.predicted.ledgers().iter().filter(|it| context.is_active(*it.0));
    let (chain, _) = active().find(|it| it.1.chains_needed() > active().count() as u64)?;
    Some(format!("chain {chain} still counts a lost chain"))
}

fn changing_validators(context: &Context) -> Option<String> {
    context.rosters.iter().filter(|it| !context.is_abandoned(*it.0)).find_map(|(chain, roster)| {
        let (Validators { numbers, change, .. }, placed) =
            (&roster.now, context.cluster.placed(*chain));
        (change.is_some() || numbers != placed).then(|| {
            format!("chain {chain} has {numbers:?} and {change:?}; running are {placed:?}")
        })
    })
}

fn not_upgraded(context: &Context) -> Option<String> {
    let chain =
        context.cluster.chains.iter().find(|chain| !context.archive.is_upgraded(**chain))?;
    context.scenario.upgrades.then(|| format!("chain {chain} has old rules"))
}

/// Once a chain was added, a slot has moved or a charter is adopted, the chains must have greeted too.
fn lacking_last_rules(context: &Context) -> Option<String> {
    let Context { scenario, cluster, checks, .. } = context;
    let hf = checks.ledger(cluster.hf).filter(|_| scenario.passes_third_release())?;
    let mut chains = context.rosters.keys().copied().filter(|it| context.is_active(*it));
    let must_greet = hf.charter().is_some()
        || chains.clone().any(|it| !cluster.chains.contains(&it))
        || context.growth.shape.as_ref().is_some_and(|it| it.routes != cluster.genesis.routes);
    chains.find_map(|chain| {
        let ledger = checks.ledger(chain)?;
        if ledger.rules().version < scenario.last_rules {
            return Some(format!("chain {chain} lacks rules version {}", scenario.last_rules));
        }
        let known = u64::from(hf.peer_rules(chain).min(ledger.peer_rules(cluster.hf)));
        (must_greet && chain != cluster.hf && known < scenario.last_rules)
            .then(|| format!("chain {chain} and the HF chain have not greeted each other"))
    })
}

fn not_switched(context: &Context) -> Option<String> {
    let mut chains = context.rosters.keys().filter(|it| context.scenario.gets_bft(**it));
    let chain = chains.find(|it| context.is_active(**it) && !context.checks.runs_bft(**it))?;
    Some(format!("chain {chain} still runs Raft"))
}

/// Finds a hold that ends soon or should have ended. No read advances block time meanwhile, so the
/// chain must make that block by itself.
fn unreleased(context: &Context) -> Option<String> {
    let soon = context.true_time().plus_ms(SHORT_HOLD_MS_MAX);
    context.checks.terms.iter().find_map(|(chain, terms)| {
        let until = terms.next_end_of_hold().filter(|until| *until <= soon)?;
        Some(format!("chain {chain} has not released a hold that ends at {until}"))
    })
}

fn undecided(cluster: &ClusterView<'_>) -> Option<String> {
    let (client, order) = cluster
        .clients
        .iter()
        .enumerate()
        .find_map(|(number, client)| Some((number, client.first_open()?)))?;
    let open: usize = cluster.clients.iter().map(Client::open).sum();
    let what = cluster.context.orders.get(order);
    Some(format!("{open} orders are undecided; client {client} waits for {order}: {what:?}"))
}

/// Finds a running replica that is behind its chain, or has headers without a certificate.
fn unequal(cluster: &ClusterView<'_>) -> Option<String> {
    let context = cluster.context;
    let mut alive: BTreeMap<ChainId, usize> = BTreeMap::new();
    for node in cluster.honest_nodes().filter(|node| !node.is_dead && context.exists(node.number)) {
        if !node.runs() {
            return Some(format!("{} does not run", node.place()));
        }
        for (chain, hosted) in &node.hosted {
            *alive.entry(*chain).or_insert(0) += 1;
            let (status, highest) = (hosted.replica.status(), context.checks.height(*chain));
            if status.recovering_lost_disk {
                return Some(format!(
                    "{} chain {chain} lost its disk and is not back",
                    node.place()
                ));
            }
            let (found, certified) = (status.height, status.last_certified);
            if found != highest || certified != highest {
                let place = node.place();
                return Some(format!(
                    "{place} chain {chain} is at {found}, certified {certified}, of {highest}"
                ));
            }
        }
    }
    let short =
        alive.iter().find(|(chain, count)| **count < context.rosters[chain].now.set.quorum());
    short.map(|(chain, count)| format!("chain {chain} has {count} replicas left"))
}

/// Finds a proxy that has changed since its last statement, or a message without an
/// acknowledgement.
fn unsettled(cluster: &ClusterView<'_>) -> Option<String> {
    let hosted = cluster.honest_nodes().flat_map(|node| &node.hosted);
    let is_needed = |chain: ChainId| !cluster.context.is_abandoned(chain);
    for (chain, hosted) in hosted.filter(|(chain, _)| is_needed(**chain)) {
        let ledger = hosted.replica.ledger();
        let settlement = ledger.settlement_status();
        if settlement.unsettled_rows > 0 {
            let (channels, due) = (ledger.channel_status(), ledger.next_due());
            let time = ledger.header().time;
            return Some(format!(
                "chain {chain} at {time} has not settled {settlement:?}, due {due:?}, {channels:?}"
            ));
        }
        if let Some(due) = ledger.floats_due() {
            return Some(format!("chain {chain} has a recall or a kept grant until {due}"));
        }
        let mut channels = ledger.channel_status().into_iter();
        if let Some(channel) = channels.find(|it| it.sent != it.acknowledged && is_needed(it.peer))
        {
            return Some(format!("chain {chain} waits for {channel:?}"));
        }
    }
    None
}

/// Finds a chain that has not advanced its block time for a read.
fn standing_still(cluster: &ClusterView<'_>) -> Option<String> {
    let chains = cluster.honest_nodes().flat_map(|node| node.hosted.keys().copied());
    let still = chains.into_iter().find(|chain| !cluster.context.checks.has_time_advanced(*chain));
    still.map(|chain| format!("chain {chain} does not advance its time"))
}

/// Finds a request that a replica has not answered.
#[must_use]
pub fn unanswered(cluster: &ClusterView<'_>) -> Option<String> {
    let hosted =
        cluster.honest_nodes().flat_map(|node| node.hosted.iter().map(move |it| (node, it)));
    hosted.into_iter().find_map(|(node, (chain, hosted))| {
        let (request, caller) = hosted.waiting.first_key_value()?;
        Some(format!("{} chain {chain} has not answered {request:?} of {caller:?}", node.place()))
    })
}
