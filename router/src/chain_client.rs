//! Step 6 in the router: sends a batch to the leader of its chain until there is an answer.
//!
//! If an attempt fails, the router sends the same batch with the same ids again, to the leader
//! known by then. After a time limit it reports `outcome unknown`. If no attempt can have executed
//! and the last one was refused as `overloaded`, it reports that instead. It does so at once if the
//! leader names a time beyond the limit, as for a quota that is far overdrawn.
//!
//! This applies where the leader is trusted. The module `proved` serves chains that need proofs.

mod batches;
mod confirmed;
mod key_aliases;
mod own_word;
mod proved;

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use tokio::sync::{Notify, watch};
use tokio::time::{Instant, timeout_at};
use tributary_chain::Batch;
use tributary_chain::EngineKind;
use tributary_decisions::reads::chain_trust::{ChainTrust, Reports};
use tributary_decisions::reads::confirmed_read::ConfirmedRead;
use tributary_decisions::router::retry_state::{NextStep, RetryState};
use tributary_service::failures::WaitingBatches;
use tributary_transport::witnesses::UNKNOWN_COMMITTEE;
use tributary_transport::{Backoff, PeerLink, RequestError};
use tributary_types::outcome::RULES_OF_FIRST_RELEASE;
use tributary_types::{AccountId, ChainId, Hash, OutcomeCode, millis};
use tributary_wire::node::{NodeError, NodeReply, NodeRequest, NodeRequestOf};
use tributary_wire::query::{Answer, AnswerValue, Check, Query};
use tributary_wire::router::RouterError;
use tributary_wire::{Canonical, decode, encode, released};

use self::batches::BatchRef;
use crate::earlier_batches::EarlierBatches;
use crate::leader::doubt_while_waiting;
use crate::metric;
use crate::sent_batches::SentBatches;
use crate::trust::KnownTrust;

/// How long a batch is retried, in ms: longer than an election takes.
pub const BATCH_TIMEOUT_MS: u64 = 15_000;
/// How long a read is retried, in ms.
pub const READ_TIMEOUT_MS: u64 = 5_000;
/// How long one attempt waits for a reply before another replica is asked, in ms.
const ATTEMPT_MS_MAX: u64 = 4_000;
/// The pause before a read that was unavailable is repeated, in ms.
const UNAVAILABLE_WAIT_MS: u64 = 100;

/// The link to the node of each validator.
pub type Replicas = BTreeMap<u16, PeerLink>;

/// The replicas of a chain, and which of them leads as far as the router knows.
#[derive(Debug)]
pub struct ChainClient {
    id: ChainId,
    replicas: watch::Sender<Replicas>,
    /// `None` while no leader is known.
    leader: watch::Sender<Option<u16>>,
    has_had_leader: AtomicBool,
    pub(crate) leader_doubted: Notify,
    pub(crate) known_trust: KnownTrust,
    pub sent_batches: SentBatches,
    pub(crate) waiting: WaitingBatches,
    proved: proved::ProvedBatches,
}

impl ChainClient {
    /// Creates the client of a Raft chain, without a known leader.
    #[must_use]
    pub fn new(id: ChainId, replicas: Replicas) -> Self {
        Self::with_trust(id, replicas, Hash::ZERO, EngineKind::Raft, false)
    }

    /// Creates a client for any engine. With `demands_proofs`, not even a Raft leader is trusted.
    #[must_use]
    pub fn with_trust(
        id: ChainId,
        replicas: Replicas,
        cluster: Hash,
        first_engine: EngineKind,
        demands_proofs: bool,
    ) -> Self {
        let reports =
            Reports::new(first_engine, demands_proofs, replicas.keys().copied().collect());
        Self {
            id,
            known_trust: KnownTrust::new(cluster, reports),
            replicas: watch::Sender::new(replicas),
            leader: watch::Sender::new(None),
            has_had_leader: AtomicBool::new(false),
            leader_doubted: Notify::new(),
            sent_batches: SentBatches::default(),
            waiting: WaitingBatches::default(),
            proved: proved::ProvedBatches::default(),
        }
    }

    #[must_use]
    pub const fn id(&self) -> ChainId {
        self.id
    }

    /// The present replicas, and every change of them.
    #[must_use]
    pub fn replicas(&self) -> watch::Receiver<Replicas> {
        self.replicas.subscribe()
    }

    /// Replaces the replicas. Requests in flight continue, and are retried at the new ones.
    pub fn set_replicas(&self, replicas: Replicas) {
        self.leader
            .send_if_modified(|known| known.take_if(|it| !replicas.contains_key(it)).is_some());
        self.report(|reports| reports.set_placed(replicas.keys().copied().collect()));
        self.replicas.send_replace(replicas);
    }

    /// The validator that is known to lead.
    #[must_use]
    pub fn leader(&self) -> Option<u16> {
        *self.leader.borrow()
    }

    /// Whether a leader was known at any time since the router started.
    #[must_use]
    pub fn has_had_leader(&self) -> bool {
        self.has_had_leader.load(Ordering::Acquire)
    }

    /// Notifies of every change of [`ChainClient::leader`].
    #[must_use]
    pub fn watch_leader(&self) -> watch::Receiver<Option<u16>> {
        self.leader.subscribe()
    }

    /// Whether the link to `validator` is connected.
    #[must_use]
    pub fn is_connected(&self, validator: u16) -> bool {
        self.connected_link(validator).is_some()
    }

    pub(crate) fn connected_link(&self, validator: u16) -> Option<PeerLink> {
        self.replicas.borrow().get(&validator).filter(|link| link.is_connected()).cloned()
    }

    pub fn set_leader(&self, leader: Option<u16>) {
        self.has_had_leader.fetch_or(leader.is_some(), Ordering::Release);
        self.leader.send_if_modified(|known| std::mem::replace(known, leader) != leader);
    }

    /// About how long a batch is on the network: to the leader, and from there to a quorum. `None` if
    /// the leader takes only one batch at a time, or is not trusted to keep their order.
    pub(crate) fn network_time(&self) -> Option<Duration> {
        let leader = self
            .leader()
            .filter(|it| self.trust() == ChainTrust::Leader && self.orders_batches(*it))?;
        let replicas = self.replicas.borrow();
        let to_quorum = PeerLink::round_trip_of(replicas.len() / 2 + 1, replicas.values());
        Some(replicas.get(&leader)?.round_trip()? + to_quorum)
    }

    /// Whether this validator can keep several batches of a queue in order.
    fn orders_batches(&self, validator: u16) -> bool {
        self.connected_link(validator).is_some_and(|link| link.is_after_second_release())
    }

    /// Reads from the leader, or has validators confirm the answer if the leader is not trusted.
    ///
    /// # Errors
    /// [`RouterError`] if no replica answered in time.
    pub async fn read(&self, query: Query) -> Result<Box<Answer>, RouterError> {
        self.read_for(None, None, query).await
    }

    /// The protocol version for the chain's next block.
    ///
    /// # Errors
    /// [`RouterError`] if no replica answered in time.
    pub async fn rules_version(&self) -> Result<u64, RouterError> {
        match self.read(Query::Rules).await.map(|answer| answer.value) {
            Ok(AnswerValue::Rules(rules)) => Ok(rules.version),
            Ok(_) => Err(self.unexpected_reply("it is of another type")),
            Err(error) if error.is_undecodable() => Ok(RULES_OF_FIRST_RELEASE),
            Err(error) => Err(error),
        }
    }

    /// As [`ChainClient::read`]. With a `merchant`, the answer has only what that merchant may read.
    /// `chains` is the number of active chains that the client knows, if it tells.
    ///
    /// # Errors
    /// [`RouterError`] if no replica answered in time, or if the read is denied.
    pub async fn read_for(
        &self,
        merchant: Option<AccountId>,
        chains: Option<u64>,
        query: Query,
    ) -> Result<Box<Answer>, RouterError> {
        if query.info().check == Check::Unchecked {
            return self.read_from_leader(merchant, chains, query).await;
        }
        let deadline = Instant::now() + Duration::from_millis(READ_TIMEOUT_MS);
        loop {
            match self.wait_for_trust(deadline).await {
                ChainTrust::Unknown => {
                    let reason = format!("no leader is known: {UNKNOWN_COMMITTEE}");
                    return Err(self.read_error(&NodeError::Unavailable(reason)));
                }
                ChainTrust::Proofs(committee) => {
                    let read = ConfirmedRead::new(*self.cluster(), self.id, query)
                        .requiring(self.required_signers());
                    let read = read.for_client(chains.unwrap_or(0), merchant);
                    return self.read_confirmed(read, committee, deadline).await;
                }
                ChainTrust::Leader => {
                    let result = self.read_from_leader(merchant, chains, query.clone()).await;
                    // The chain may have switched its engine meanwhile.
                    if self.trust() == ChainTrust::Leader {
                        return result;
                    }
                }
            }
        }
    }

    async fn read_from_leader(
        &self,
        merchant: Option<AccountId>,
        chains: Option<u64>,
        query: Query,
    ) -> Result<Box<Answer>, RouterError> {
        let request = Bytes::from(encode(&match (merchant, chains) {
            (_, Some(chains)) => {
                NodeRequest::QueryOfChains { chain: self.id, chains, merchant, query }
            }
            (Some(merchant), None) => {
                NodeRequest::MerchantQuery { chain: self.id, merchant, query }
            }
            (None, None) => NodeRequest::Query { chain: self.id, query },
        }));
        match self.ask_leader(&Request::Read(request), READ_TIMEOUT_MS).await {
            Ok(NodeReply::Answer(answer)) if answer.chain == self.id => Ok(answer),
            Ok(_) => Err(self.unexpected_reply("it is of another type")),
            Err(error) => Err(error),
        }
    }

    /// Retries a request until a reply comes, or an error that a retry cannot overcome.
    async fn ask_leader(
        &self,
        request: &Request<'_>,
        timeout_ms: u64,
    ) -> Result<NodeReply, RouterError> {
        let deadline = Instant::now() + Duration::from_millis(timeout_ms);
        let mut retry_state = RetryState::new(self.id, timeout_ms);
        let (mut backoff, mut is_first_turn) = (Backoff::new(), true);
        while let Some(validator) = self.wait_for_leader(deadline).await {
            if !std::mem::take(&mut is_first_turn)
                && matches!(request, Request::Batch(.., Aliases::Removed))
            {
                self.check_resend().await?;
            }
            if let Some(earlier) = request.earlier().filter(|_| !self.orders_batches(validator)) {
                earlier.wait_for_oldest(deadline).await;
                continue;
            }
            let step = match self.attempt(validator, request, deadline).await {
                // Keep the leader: it may only lack archived blocks, and a new search would delay payments.
                Ok(NodeReply::Error(error @ NodeError::Unavailable(_)))
                    if matches!(request, Request::Read(_)) =>
                {
                    retry_state.handle_node_error(&error);
                    NextStep::SameReplica { wait_ms: UNAVAILABLE_WAIT_MS }
                }
                Ok(NodeReply::Error(NodeError::Overloaded { retry_after_ms }))
                    if !retry_state.may_have_executed()
                        && retry_after_ms > millis(deadline.duration_since(Instant::now())) =>
                {
                    return Err(RouterError::Overloaded { retry_after_ms });
                }
                Ok(NodeReply::Error(error)) => {
                    retry_state.handle_node_error(&released::node_error(error))
                }
                // Clearing headroom and room in a channel return, so a delayed earlier attempt could still pay.
                Ok(NodeReply::Submitted(it))
                    if retry_state.may_have_executed()
                        && it.receipts.iter().any(|it| {
                            matches!(it.code, OutcomeCode::NoHeadroom | OutcomeCode::LimitReached)
                        }) =>
                {
                    return Err(RouterError::OutcomeUnknown(
                        "an earlier attempt has no answer".to_owned(),
                    ));
                }
                Ok(reply) => return Ok(reply),
                Err(AttemptError::NotSent(reason)) => retry_state.handle_not_sent(reason),
                Err(AttemptError::NoReply(reason)) => retry_state.handle_no_reply(reason),
            };
            let wait_ms = match step {
                NextStep::Fail(error) => return Err(error),
                NextStep::SameReplica { wait_ms } => wait_ms,
                NextStep::OtherReplica(hint) => {
                    self.replace_leader(validator, hint);
                    0
                }
            };
            metric::retry(self.id);
            match request.earlier() {
                // Only the oldest batch probes the chain. Once it is through, all others go together.
                Some(earlier) => earlier.wait_for_oldest(deadline).await,
                None => backoff.wait(wait_ms, deadline).await,
            }
        }
        Err(retry_state.timeout_error())
    }

    /// Sends the request to one replica once. Stops waiting as soon as another replica is known to
    /// lead.
    async fn attempt(
        &self,
        validator: u16,
        request: &Request<'_>,
        deadline: Instant,
    ) -> Result<NodeReply, AttemptError> {
        let Some(link) = self.connected_link(validator) else {
            return Err(AttemptError::NotSent("the leader is not connected".to_owned()));
        };
        let limit = deadline.min(Instant::now() + Duration::from_millis(ATTEMPT_MS_MAX));
        let mut leader = self.leader.subscribe();
        let replaced = leader.wait_for(|known| known.is_some_and(|known| known != validator));
        let reply = tokio::select! {
            reply = timeout_at(limit, link.request(request.bytes())) => reply,
            never = doubt_while_waiting(self) => match never {},
            _ = replaced => {
                let reason = "another replica became leader".to_owned();
                return Err(AttemptError::NoReply(reason));
            }
        };
        match reply {
            Ok(Ok(bytes)) => {
                decode(&bytes).map_err(|error| AttemptError::NoReply(error.to_string()))
            }
            Ok(Err(RequestError::Refused(reason))) => {
                Ok(NodeReply::Error(NodeError::Refused(reason)))
            }
            Ok(Err(error)) if error.was_sent() => Err(AttemptError::NoReply(error.to_string())),
            Ok(Err(error)) => Err(AttemptError::NotSent(error.to_string())),
            Err(_) => Err(AttemptError::NoReply(format!("validator {validator} did not answer"))),
        }
    }

    /// Stops using `validator` as the leader, after an attempt failed there. `hint` is the
    /// validator that it named instead.
    fn replace_leader(&self, validator: u16, hint: Option<u16>) {
        let is_other = |it: &u16| *it != validator && self.replicas.borrow().contains_key(it);
        let next = hint.filter(is_other);
        // Another task may have found the leader in the meantime.
        self.leader.send_if_modified(|known| {
            let outdated = *known == Some(validator);
            if outdated {
                *known = next;
            }
            outdated
        });
    }

    /// Waits until a leader is known. `None` once the deadline has passed.
    async fn wait_for_leader(&self, deadline: Instant) -> Option<u16> {
        if Instant::now() >= deadline {
            return None;
        }
        let mut leader = self.leader.subscribe();
        let known = timeout_at(deadline, leader.wait_for(Option::is_some)).await;
        known.ok()?.ok().and_then(|leader| *leader)
    }

    /// Reports a faulty node's reply as an unknown outcome, since the request may have executed.
    fn unexpected_reply(&self, what: &str) -> RouterError {
        tracing::error!(chain = %self.id, "unexpected reply from the leader: {what}");
        RouterError::OutcomeUnknown(format!("chain {}: unexpected reply: {what}", self.id))
    }
}

/// What the router did to the aliases of a batch's idempotency keys.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Aliases {
    Unchanged,
    Removed,
}

enum Request<'a> {
    Read(Bytes),
    Encoded(Bytes),
    Batch(&'a Batch, &'a EarlierBatches, Aliases),
}

impl Request<'_> {
    /// The earlier batches that this one must follow, or `None` once all have their results.
    fn earlier(&self) -> Option<&EarlierBatches> {
        match self {
            Self::Batch(_, earlier, _) if !earlier.is_empty() => Some(earlier),
            _ => None,
        }
    }

    fn bytes(&self) -> Bytes {
        let (batch, after) = match self {
            Self::Read(bytes) | Self::Encoded(bytes) => return bytes.clone(),
            Self::Batch(batch, earlier, _) => (Canonical(BatchRef(*batch)), earlier.signatures()),
        };
        Bytes::from(encode(&match after.is_empty() {
            true => NodeRequestOf::Submit(batch),
            false => NodeRequestOf::SubmitAfter { batch, after },
        }))
    }
}

/// An attempt without a usable reply.
enum AttemptError {
    NotSent(String),
    /// The request was sent, and may have been executed.
    NoReply(String),
}
