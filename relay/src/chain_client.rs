//! Sends requests to the replicas of one chain, and finds its leader.
//!
//! A "turn" selects a replica: number `turn` modulo the number of replicas. So the caller gets to
//! every replica by counting on.

pub(crate) mod cursors;
mod watched;

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use thiserror::Error;
use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};
use tributary_ledger::Genesis;
use tributary_transport::witnesses::confirm_unless_raft;
use tributary_transport::{Backoff, PeerLink, RequestError};
use tributary_types::ChainId;
use tributary_types::verify::RecentSignatures;
use tributary_wire::node::{NodeError, NodeReply, NodeRequest};
use tributary_wire::query::Query;
use tributary_wire::witness::Committee;
use tributary_wire::{decode, encode};

/// How long one attempt waits for a reply before another replica is asked, in ms.
const ATTEMPT_MS_MAX: u64 = 4_000;
/// How long a request to the leader is retried, in ms: longer than an election takes.
const LEADER_TIMEOUT_MS: u64 = 10_000;
const OVERLOAD_PAUSE_MS_MAX: u64 = 100;

/// What errors say of a chain without an answer.
pub const SILENT: &str = "does not answer";

/// The replicas of one chain. All channels that start or end at the chain share it.
#[derive(Debug)]
pub struct ChainClient {
    chain: ChainId,
    /// Ascending by validator.
    links: watch::Sender<Vec<(u16, PeerLink)>>,
    /// Turn of the replica that last answered as the leader.
    leader_turn: AtomicUsize,
    /// The validators, while they are known to run the Byzantine-tolerant engine.
    committee: watch::Sender<Option<Arc<Committee>>>,
    /// The channels that start at the chain carry the same certificates.
    pub(crate) votes: RecentSignatures,
    cursors: Mutex<cursors::SharedCursors>,
}

/// Why a request has no answer.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum AskError {
    #[error("chain {chain} {SILENT}: {last}")]
    Silent {
        chain: ChainId,
        /// The error of the last attempt.
        last: String,
    },
    /// A replica refused the request. A retry does not help.
    #[error("chain {chain}: {error}")]
    Refused { chain: ChainId, error: NodeError },
}

impl ChainClient {
    /// `links` must be ascending by validator. A checked topology has at least one.
    #[must_use]
    pub fn new(chain: ChainId, links: Vec<(u16, PeerLink)>) -> Self {
        Self {
            chain,
            links: watch::Sender::new(links),
            leader_turn: AtomicUsize::new(0),
            committee: watch::Sender::new(None),
            votes: RecentSignatures::default(),
            cursors: Mutex::default(),
        }
    }

    /// Follows a change of the validators.
    pub fn set_links(&self, links: Vec<(u16, PeerLink)>) {
        self.links.send_replace(links);
    }

    #[must_use]
    pub const fn chain(&self) -> ChainId {
        self.chain
    }

    pub(crate) fn replicas(&self) -> usize {
        self.links.borrow().len().max(1)
    }

    /// Whether this replica knows [`NodeRequest::OutgoingToPeers`].
    pub(crate) async fn takes_shared_polls(&self, turn: usize) -> Result<bool, AskError> {
        let silent = |last| AskError::Silent { chain: self.chain, last };
        let link = self.link_of(turn).map_err(silent)?;
        link.takes_shared_polls().await.map_err(|error| silent(error.to_string()))
    }

    /// Asks one replica once. `wait_ms` is how long the replica may hold the request open.
    pub async fn ask_one(
        &self,
        turn: usize,
        request: &NodeRequest,
        wait_ms: u64,
    ) -> Result<NodeReply, AskError> {
        let deadline = Instant::now() + Duration::from_millis(ATTEMPT_MS_MAX + wait_ms);
        let reply = self.attempt(turn, Bytes::from(encode(request)), deadline).await;
        match reply.map_err(|last| AskError::Silent { chain: self.chain, last })? {
            NodeReply::Error(error) => Err(self.read_error(error)),
            reply => Ok(reply),
        }
    }

    /// For an answer that the relay cannot correct later. Unless the chain runs Raft, f + 1 validators
    /// must confirm it.
    pub async fn read_confirmed(
        &self,
        genesis: &Genesis,
        query: Query,
    ) -> Result<NodeReply, AskError> {
        let deadline = Instant::now() + Duration::from_millis(LEADER_TIMEOUT_MS);
        let (chain, links) = (self.chain, self.links.borrow().clone());
        match confirm_unless_raft(links, genesis, chain, query.clone(), deadline).await {
            Ok(Some(answer)) => Ok(NodeReply::Answer(answer)),
            Ok(None) => self.ask_leader(&NodeRequest::Query { chain, query }).await,
            Err(error) => Err(self.read_error(error)),
        }
    }

    fn read_error(&self, error: NodeError) -> AskError {
        match error {
            NodeError::Unavailable(last) => AskError::Silent { chain: self.chain, last },
            error => AskError::Refused { chain: self.chain, error },
        }
    }

    /// Asks the leader, and retries while there is none. Use it only for requests that may execute
    /// twice.
    pub async fn ask_leader(&self, request: &NodeRequest) -> Result<NodeReply, AskError> {
        self.seek_leader(self.leader_turn.load(Ordering::Relaxed), request).await
    }

    /// As [`ChainClient::ask_leader`], but asks the replica of this turn first. Use it now and
    /// then, because a faulty replica may claim to lead for ever.
    pub async fn seek_leader(
        &self,
        mut turn: usize,
        request: &NodeRequest,
    ) -> Result<NodeReply, AskError> {
        let deadline = Instant::now() + Duration::from_millis(LEADER_TIMEOUT_MS);
        let payload = Bytes::from(encode(request));
        let mut backoff = Backoff::new();
        loop {
            let attempt_end = deadline.min(Instant::now() + Duration::from_millis(ATTEMPT_MS_MAX));
            let reply = self.attempt(turn, payload.clone(), attempt_end).await;
            let (mut next, mut hint_ms) = (turn + 1, 0);
            let last = match reply {
                Ok(NodeReply::Error(error)) => {
                    match &error {
                        NodeError::Refused(_)
                        | NodeError::RefusedFor(_)
                        | NodeError::Forbidden(_) => {
                            return Err(AskError::Refused { chain: self.chain, error });
                        }
                        NodeError::Overloaded { retry_after_ms } => {
                            hint_ms = OVERLOAD_PAUSE_MS_MAX.min(*retry_after_ms);
                        }
                        NodeError::NotLeader { leader, .. } => {
                            next = leader.and_then(|leader| self.turn_of(leader)).unwrap_or(next);
                        }
                        NodeError::UnknownChain(_)
                        | NodeError::OutcomeUnknown
                        | NodeError::NotCompared
                        | NodeError::Unavailable(_) => {}
                    }
                    error.to_string()
                }
                Ok(reply) => {
                    self.leader_turn.store(turn, Ordering::Relaxed);
                    return Ok(reply);
                }
                Err(reason) => reason,
            };
            // No replica is asked twice in a row, or a liar could keep the relay to itself.
            let is_same = next == turn % self.replicas();
            turn = if is_same { turn + 1 } else { next };
            if Instant::now() >= deadline {
                return Err(AskError::Silent { chain: self.chain, last });
            }
            backoff.wait(hint_ms, deadline).await;
        }
    }

    async fn attempt(
        &self,
        turn: usize,
        payload: Bytes,
        deadline: Instant,
    ) -> Result<NodeReply, String> {
        let link = self.link_of(turn)?;
        // A replica that hangs, or whose machine has lost power, closes no connection.
        let is_passed_over = link.until_replaceable(|| self.hears_a_replica());
        let reply = tokio::select! {
            biased;
            () = is_passed_over => return Err(format!("{} is silent", link.name())),
            reply = timeout_at(deadline, link.request(payload)) => reply,
        };
        match reply {
            Ok(Ok(bytes)) => decode(&bytes).map_err(|error| error.to_string()),
            Ok(Err(error)) => Err(error.to_string()),
            Err(_) => Err(format!("{} did not answer in time", link.name())),
        }
    }

    /// A request waits for a connection, which is in vain while another replica could answer.
    fn link_of(&self, turn: usize) -> Result<PeerLink, String> {
        let turn = turn % self.replicas();
        let link = self.links.borrow().get(turn).map(|(_, link)| link.clone());
        let link = link.ok_or("the topology has no replica")?;
        if !link.is_connected() && self.hears_a_replica() {
            return Err(RequestError::NotConnected(link.address()).to_string());
        }
        Ok(link)
    }

    fn hears_a_replica(&self) -> bool {
        self.links.borrow().iter().any(|(_, link)| link.is_heard())
    }

    fn turn_of(&self, validator: u16) -> Option<usize> {
        self.links.borrow().iter().position(|(found, _)| *found == validator)
    }
}
