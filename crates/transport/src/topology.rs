//! Asks nodes for a newer proof of the ledger's topology. Every process does so, and verifies the
//! answers itself.

use std::io;
use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::{Instant, timeout};
use tributary_ledger::Genesis;
use tributary_ledger::proof::{ProofVersion, TopologyProof};
use tributary_wire::node::{NodeReply, NodeRequest};
use tributary_wire::{decode, encode};

use crate::{Credentials, Endpoint, NodeLinks, PeerLink, Trust};

const ASK_INTERVAL: Duration = Duration::from_millis(500);
const REPLY_WAIT: Duration = Duration::from_secs(5);
/// After so long without a node of the HF chain, all nodes are asked. The HF chain may have moved.
const HF_SILENCE_MAX: Duration = Duration::from_secs(10);

/// A node that can be asked: its name, its address, and whether it hosts the HF chain.
pub type Source<'a> = (&'a str, SocketAddr, bool);

/// Asks one node after the other, so none can withhold a topology.
#[derive(Debug)]
pub struct TopologyPoll {
    trust: Trust,
    asking: JoinSet<Option<Box<TopologyProof>>>,
    turn: usize,
    next_question: Instant,
    hf_chain_reached: Instant,
}

impl TopologyPoll {
    #[must_use]
    pub fn new(links: &NodeLinks) -> Self {
        let (trust, now) = (links.endpoint().trust().clone(), Instant::now());
        Self { trust, asking: JoinSet::new(), turn: 0, next_question: now, hf_chain_reached: now }
    }

    /// Asks if it is time, and returns an answer that has come since the last call. It never waits, and
    /// needs a runtime. Under a charter, the answer descends from the anchor if it is valid.
    pub fn poll<'a>(
        &mut self,
        links: &mut NodeLinks,
        nodes: impl Iterator<Item = Source<'a>> + Clone,
        (genesis, known): (&Genesis, Option<ProofVersion>),
    ) -> Option<TopologyProof> {
        let now = Instant::now();
        if now >= self.next_question {
            self.next_question = now + ASK_INTERVAL;
            let mut reached = |wants_all: bool| -> Vec<PeerLink> {
                let wanted = nodes.clone().filter(|(_, _, is_hf)| *is_hf || wants_all);
                let all = wanted.map(|(name, address, _)| links.to(name, address));
                all.filter(PeerLink::is_connected).collect()
            };
            let mut connected = reached(false);
            if !connected.is_empty() {
                self.hf_chain_reached = now;
            } else if now - self.hf_chain_reached > HF_SILENCE_MAX {
                connected = reached(true);
            }
            // An older node would log each question.
            connected.retain(PeerLink::knows_topology);
            self.turn = self.turn.wrapping_add(1);
            if let Some(place) = self.turn.checked_rem(connected.len()) {
                let link = connected.swap_remove(place);
                self.asking.spawn(async move { ask(&link, known).await.flatten() });
            }
        }
        let answers = std::iter::from_fn(|| self.asking.try_join_next()).flatten().flatten();
        let mut counted = answers.filter(|proof| descends_from_anchor(proof, &self.trust, genesis));
        counted.next().map(|proof| *proof)
    }
}

/// What several nodes have answered.
#[derive(Debug, Default)]
pub struct Newest {
    /// The newest valid proof, if it is newer than the known one.
    pub proof: Option<TopologyProof>,
    pub answers: usize,
    pub has_majority: bool,
}

/// Asks all these nodes at once. Once a majority has answered, it waits no longer for the others.
///
/// A node whose proof is not [acceptable](is_acceptable) counts as silent.
pub async fn newest(
    links: Vec<PeerLink>,
    trust: &Trust,
    genesis: &Genesis,
    known: Option<&TopologyProof>,
) -> Newest {
    let majority = links.len().min(links.len() / 2 + 1);
    let version = known.map(TopologyProof::version);
    let question = |link: PeerLink| async move {
        timeout(REPLY_WAIT, link.is_of_first_release()).await.ok()?.ok()?;
        match link.knows_topology() {
            true => ask(&link, version).await,
            false => link.is_connected().then_some(None),
        }
    };
    let mut asking: JoinSet<_> = links.into_iter().map(question).collect();
    let (mut answers, mut proof) = (0, None);
    while answers < majority
        && let Some(joined) = asking.join_next().await
    {
        let Ok(Some(answer)) = joined else { continue };
        if answer.as_deref().is_none_or(|proof| is_acceptable(proof, trust, genesis, known)) {
            answers += 1;
            let sent = answer.map(|proof| *proof);
            proof = proof.into_iter().chain(sent).max_by_key(TopologyProof::version);
        }
    }
    Newest { proof, answers, has_majority: answers == majority }
}

/// As [`newest`], for a process that has not started yet. Call it outside of a runtime.
///
/// # Errors
/// If the credentials cannot be read, or no node answers.
pub fn ask_once<'a>(
    [ca, certificate, key]: [&Path; 3],
    genesis: &Genesis,
    nodes: impl Iterator<Item = Source<'a>>,
    known: Option<&TopologyProof>,
) -> io::Result<Option<TopologyProof>> {
    let credentials = Credentials::load(ca, certificate, key).map_err(io::Error::other)?;
    credentials.trust().follow(genesis);
    tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(async {
        let endpoint = Endpoint::client(&credentials).map_err(io::Error::other)?;
        let mut links = NodeLinks::new(endpoint.clone());
        let asked = nodes.map(|(name, address, _)| links.to(name, address)).collect();
        let found = newest(asked, credentials.trust(), genesis, known).await;
        endpoint.close().await;
        (found.answers > 0)
            .then_some(found.proof)
            .ok_or_else(|| io::Error::other("no node answers"))
    })
}

/// Whether the proof is valid, continues `known`, and under a charter descends from the anchor.
#[must_use]
pub fn is_acceptable(
    proof: &TopologyProof,
    trust: &Trust,
    genesis: &Genesis,
    known: Option<&TopologyProof>,
) -> bool {
    proof.verify(genesis).is_ok()
        && known.is_none_or(|known| proof.continues(known, genesis))
        && descends_from_anchor(proof, trust, genesis)
}

/// True without a charter.
fn descends_from_anchor(proof: &TopologyProof, trust: &Trust, genesis: &Genesis) -> bool {
    trust.anchor().is_none_or(|it| it.admits(&proof.validator_sets(genesis), proof.epoch_ms))
}

/// `None` without an answer, and `Some(None)` if the node has no newer proof. A proof is not verified.
async fn ask(link: &PeerLink, known: Option<ProofVersion>) -> Option<Option<Box<TopologyProof>>> {
    let reply = timeout(REPLY_WAIT, link.request(encode(&NodeRequest::Topology { known }))).await;
    match decode(&reply.ok()?.ok()?).ok()? {
        NodeReply::Topology(sent) => {
            let proof = sent.map(|sent| Box::new(sent.0.with_successions(sent.1)));
            Some(proof.filter(|it| Some(it.version()) > known))
        }
        _ => None,
    }
}
