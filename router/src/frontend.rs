//! Step 1 in the router: receives a front-end's request, and sends the reply at the end.
//!
//! [`FrontEndHandler::request`] is the entry point. It admits and decodes the request, splits it
//! into parts, puts each part into its batch queue, waits for all outcomes and encodes the reply.

mod execute;

use std::num::NonZero;
use std::sync::Arc;
use std::time::Instant;

use bytes::Bytes;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tributary_chain::SealedBatch;
use tributary_chain::batch::OwnerSignature;
use tributary_chain::terms::PaymentTerms;
use tributary_decisions::router::redirects::moved_version;
use tributary_decisions::router::split_request::SplitRequest;
use tributary_decisions::router::validation::{
    check_and_count_legs, check_operations, check_payments,
};
use tributary_routing::RouteTable;
use tributary_service::gateways::Gateways;
use tributary_service::wall_clock;
use tributary_transport::{Handler, Identity, Role};
use tributary_types::{ChainId, Hash, InstitutionId, PaymentRecord, Position};
use tributary_wire::messages::{MessageError, MessageReply, MessageRequest};
use tributary_wire::query::Query;
use tributary_wire::router::{Outcome, RouterError, RouterReply, RouterRequest};
use tributary_wire::{RefusalCause, decode, encode, released};

use crate::admission::{AdmissionControl, AdmissionPermit};
use crate::chain_client::ChainClient;
use crate::chain_queues::ChainQueues;
use crate::chains::{Chains, Nodes};
use crate::failures;
use crate::features::messages::Messages;
use crate::metric::{self, RequestKind, RequestMetrics};
use crate::rights;
use crate::routes::Routes;
use crate::validator_key;

/// Answers the requests of all front-ends. All connections share it.
#[derive(Debug)]
pub struct FrontEndHandler {
    /// Hash of the genesis.
    pub cluster: Hash,
    pub routes: Arc<Routes>,
    /// The chain that executes registry operations and holds the merchants' balances.
    pub hf_chain: ChainId,
    /// How many batch queues each chain has.
    pub queues_per_chain: NonZero<u8>,
    pub admission: AdmissionControl,
    pub queues: watch::Receiver<Chains>,
    pub nodes: watch::Sender<Nodes>,
    /// `None` for an auditor's router, and if the settings allow no messages.
    pub messages: Option<Messages>,
    pub metrics: RequestMetrics,
    pub gateways: Gateways,
}

enum DecodedRequest {
    /// Payments or operations. Each gets its own result.
    Split(SplitRequest),
    /// Gets a single result. Boxed because it is rare and would make every request's future larger:
    /// see [`FrontEndHandler::request`].
    Whole(Box<WholeRequest>),
    /// Messaging between institutions, which can wait long and so has its own limits.
    Message(Box<MessageRequest>),
}

/// An admitted request. The error is for the whole request.
type Admitted = (AdmissionPermit, RequestKind, Result<DecodedRequest, RouterError>);

/// What [`FrontEndHandler::request`] returns: an encoded reply, or why the request is refused
/// without one.
type EncodedReply = Result<Vec<u8>, String>;

enum WholeRequest {
    Hello,
    Forward(SealedBatch),
    Query { chain: ChainId, chains: Option<u64>, query: Query },
    Cluster,
    Clock,
    KnownRules,
    Engines,
    SentBatch { chain: ChainId, position: Position },
    ValidatorKey { node: String, chain: ChainId, validator: u16 },
    GatewayRuns { name: String, fails: bool },
    ForgetGateways,
}

impl FrontEndHandler {
    /// Why the router is not ready: one sentence for each chain without a known leader.
    #[must_use]
    pub fn missing(&self) -> Vec<String> {
        let leaderless = self.needed_chains().into_iter().filter(|it| it.leader().is_none());
        leaderless.map(|it| format!("chain {} has no known leader", it.id())).collect()
    }

    fn chains(&self) -> Vec<Arc<ChainClient>> {
        self.queues
            .borrow()
            .values()
            .map(|it| Arc::clone(it.chain()))
            .filter(|it| !self.routes.is_cancelled(it.id()))
            .collect()
    }

    fn needed_chains(&self) -> Vec<Arc<ChainClient>> {
        self.chains().into_iter().filter(|it| self.routes.needs(it.id())).collect()
    }

    /// Admits and decodes a request. If that fails, the error is the reply to send.
    fn receive(&self, peer: &Arc<Identity>, payload: &[u8]) -> Result<Admitted, EncodedReply> {
        let refused = |error| {
            let reply = error_reply(error);
            failures::note(&reply);
            Ok(encode(&reply))
        };
        let permit = self.admission.admit(peer, payload.len()).map_err(refused)?;
        let request = decode(payload).map_err(|error| {
            metric::refusal("undecodable", 1);
            Err(error.to_string())
        })?;
        let kind = kind(&request);
        self.metrics.admitted(kind, self.admission.in_flight());
        Ok((permit, kind, self.prepare(peer, request)))
    }

    /// Checks the limits and the quota, then splits payments or operations into parts.
    fn prepare(
        &self,
        peer: &Identity,
        request: RouterRequest,
    ) -> Result<DecodedRequest, RouterError> {
        rights::check(peer, &request)?;
        let whole = match request {
            RouterRequest::Pay { payments, owner_signatures } => {
                return self.prepare_payments(peer, payments.0, owner_signatures.0, Vec::new());
            }
            RouterRequest::PayWithTerms { payments, owner_signatures, terms } => {
                return self.prepare_payments(peer, payments.0, owner_signatures.0, terms.0);
            }
            RouterRequest::Operate(operations) => {
                check_operations(&operations.0)?;
                self.admission.take_quota(peer, operations.0.len())?;
                let (hf_chain, queues_per_chain) = (self.hf_chain, self.queues_per_chain);
                return Ok(self.split(|routes| {
                    SplitRequest::operations(operations.0, routes, hf_chain, queues_per_chain)
                }));
            }
            RouterRequest::Message(request) => return Ok(DecodedRequest::Message(request)),
            RouterRequest::Salvage(_) => {
                return Err(RouterError::Refused("a router has no blocks".to_owned()));
            }
            RouterRequest::Hello => WholeRequest::Hello,
            RouterRequest::Forward(batch) => WholeRequest::Forward(batch.0),
            RouterRequest::Query { chain, query } => {
                WholeRequest::Query { chain, chains: None, query }
            }
            RouterRequest::QueryOfChains { chain, chains, query } => {
                WholeRequest::Query { chain, chains: Some(chains), query }
            }
            RouterRequest::Cluster => WholeRequest::Cluster,
            RouterRequest::Clock => WholeRequest::Clock,
            RouterRequest::GatewayRuns { name, fails } => {
                WholeRequest::GatewayRuns { name: name.into(), fails }
            }
            RouterRequest::ForgetGateways => WholeRequest::ForgetGateways,
            RouterRequest::Engines => WholeRequest::Engines,
            RouterRequest::SentBatch { chain, position } => {
                WholeRequest::SentBatch { chain, position }
            }
            RouterRequest::KnownRules => WholeRequest::KnownRules,
            RouterRequest::ValidatorKey { node, chain, validator } => {
                WholeRequest::ValidatorKey { node: node.into(), chain, validator }
            }
        };
        Ok(DecodedRequest::Whole(Box::new(whole)))
    }

    fn prepare_payments(
        &self,
        peer: &Identity,
        records: Vec<PaymentRecord>,
        signatures: Vec<OwnerSignature>,
        terms: Vec<PaymentTerms>,
    ) -> Result<DecodedRequest, RouterError> {
        check_payments(&records, &signatures)?;
        let payments_and_legs = check_and_count_legs(records.len(), &terms)?;
        self.admission.take_quota(peer, payments_and_legs)?;
        Ok(self.split(|routes| {
            SplitRequest::payments(records, signatures, terms, routes, self.queues_per_chain)
        }))
    }

    fn split(&self, split: impl FnOnce(&RouteTable) -> SplitRequest) -> DecodedRequest {
        let in_use = self.routes.in_use();
        DecodedRequest::Split(split(in_use.table()))
    }

    async fn answer(
        &self,
        peer: &Identity,
        request: WholeRequest,
    ) -> Result<RouterReply, RouterError> {
        match request {
            WholeRequest::Hello => Ok(RouterReply::Hello {
                cluster: self.cluster,
                routes: self.routes.in_use().proof(),
            }),
            WholeRequest::Forward(batch) => self.forward(peer, batch).await,
            WholeRequest::Cluster => {
                let ask =
                    |chain: Arc<ChainClient>, number| async move { chain.status(number).await };
                Ok(RouterReply::Cluster(self.ask_replicas(ask).await))
            }
            WholeRequest::Engines => {
                let ask = |chain: Arc<ChainClient>, number| async move {
                    chain.engine_status(number).await
                };
                Ok(RouterReply::Engines(self.ask_replicas(ask).await))
            }
            WholeRequest::KnownRules => {
                let ask = |chain: Arc<ChainClient>, number| async move {
                    chain.known_rules(number).await
                };
                Ok(RouterReply::KnownRules(self.ask_replicas(ask).await))
            }
            WholeRequest::Query { chain, chains, query } => {
                self.refuse_if_cancelled(chain).await?;
                let (queues, all) = (self.chain_queues(chain)?, || self.needed_chains());
                let answer = rights::read(peer, queues.chain(), chains, query, all).await;
                self.routes.learn_from(&answer).await;
                answer.map(RouterReply::Answer)
            }
            WholeRequest::SentBatch { chain, position } => Ok(RouterReply::SentBatch(
                self.chain_queues(chain)?.chain().sent_batches.find(position),
            )),
            WholeRequest::ValidatorKey { node, chain, validator } => {
                let link = self.nodes.borrow().get(&node).cloned();
                validator_key::ask(&node, link, chain, validator).await
            }
            WholeRequest::Clock => Ok(RouterReply::Clock(wall_clock())),
            WholeRequest::GatewayRuns { name, fails } => {
                self.gateways.note(&name, fails);
                Ok(RouterReply::Noted)
            }
            WholeRequest::ForgetGateways => {
                self.gateways.forget();
                Ok(RouterReply::Noted)
            }
        }
    }

    async fn carry_message(&self, peer: &Arc<Identity>, request: MessageRequest) -> RouterReply {
        match (&self.messages, self.chain_queues(self.hf_chain)) {
            (Some(messages), Ok(hf)) => messages.serve_front_end(peer, request, hf.chain()).await,
            _ => carries_no_messages(),
        }
    }

    /// Another router can only deliver a message.
    async fn serve_router(&self, sender: InstitutionId, payload: &[u8]) -> RouterReply {
        match (&self.messages, self.chain_queues(self.hf_chain)) {
            (Some(messages), Ok(hf)) => messages.serve_router(sender, payload, hf.chain()).await,
            _ => carries_no_messages(),
        }
    }

    /// Asks all replicas at once. The answers ascend by chain and validator.
    async fn ask_replicas<F>(
        &self,
        ask: impl Fn(Arc<ChainClient>, u16) -> F,
    ) -> Vec<(ChainId, u16, F::Output)>
    where
        F: Future<Output: Send> + Send + 'static,
    {
        let mut requests = JoinSet::new();
        for chain in &self.chains() {
            for validator in chain.replicas().borrow().keys().copied() {
                let (id, answer) = (chain.id(), ask(Arc::clone(chain), validator));
                requests.spawn(async move { (id, validator, answer.await) });
            }
        }
        let mut answers = requests.join_all().await;
        answers.sort_by_key(|(chain, validator, _)| (*chain, *validator));
        answers
    }

    /// The refusal makes a front-end fetch the shape, and go on without this chain.
    async fn refuse_if_cancelled(&self, chain: ChainId) -> Result<(), RouterError> {
        // It may have left the topology before this router started.
        if self.routes.may_be_cancelled(chain) && self.chain_queues(chain).is_err() {
            let hf_queues = self.chain_queues(self.hf_chain)?;
            Box::pin(self.routes.learn_cancelled(hf_queues.chain())).await;
        }
        if self.routes.is_cancelled(chain) {
            let cause = RefusalCause::Outdated(format!("chain {chain} was cancelled"));
            return Err(RouterError::RefusedFor(cause));
        }
        Ok(())
    }

    fn chain_queues(&self, chain: ChainId) -> Result<Arc<ChainQueues>, RouterError> {
        self.queues.borrow().get(&chain).cloned().ok_or_else(|| self.unknown_chain(chain))
    }

    fn unknown_chain(&self, chain: ChainId) -> RouterError {
        let rule = format!("chain {chain} is not in this router's topology");
        // Another router may reach the chain, and may have sent the same payment there.
        match self.routes.needs(chain) {
            true => RouterError::OutcomeUnknown(rule),
            false => RouterError::Malformed { field: "chain".to_owned(), rule },
        }
    }
}

impl Handler for FrontEndHandler {
    /// Accepts front-ends of every institution. [`AdmissionControl::admit`] then refuses those of
    /// another institution with a reason. Routers connect to deliver messages.
    fn admit(&self, peer: &Identity) -> Result<(), String> {
        match peer.role {
            Role::Institution(_) | Role::Merchant(_) | Role::Auditor => Ok(()),
            Role::Router(_) if self.messages.is_some() => Ok(()),
            Role::Node | Role::Relay | Role::Router(_) => {
                metric::refusal("wrong_role", 1);
                Err(format!("{peer} is not a front-end"))
            }
        }
    }

    /// The router's stored certificate revocations may be stale. It learns those of each node that
    /// answers, and a leader has those of a quorum.
    fn knows_revocations(&self) -> bool {
        self.queues.borrow().values().any(|queues| queues.chain().has_had_leader())
    }

    fn early_reply(&self, payload: &[u8]) -> Option<Vec<u8>> {
        use RouterRequest::{Clock, Cluster, Hello};
        if [Hello, Clock, Cluster].iter().any(|harmless| encode(harmless) == payload) {
            return None;
        }
        // This error makes a front-end try its next router.
        let reason = "no leader is known of any chain since the router started".to_owned();
        Some(encode(&error_reply(RouterError::OutcomeUnknown(reason))))
    }

    fn refused_as_revoked(&self) {
        metric::denied("revoked");
    }

    /// There is one such future for each payment in flight, and together they exceed the
    /// processor's caches. So little is kept across an `await`, and rare paths are boxed.
    async fn request(self: Arc<Self>, peer: Arc<Identity>, payload: Bytes) -> EncodedReply {
        if let Role::Router(sender) = peer.role {
            return Ok(encode(&Box::pin(self.serve_router(sender, &payload)).await));
        }
        let begin = Instant::now();
        let (permit, kind, decoded) = match self.receive(&peer, &payload) {
            Ok(admitted) => admitted,
            Err(reply) => return reply,
        };
        drop(payload);
        let reply = match decoded {
            Ok(DecodedRequest::Split(mut request)) => {
                self.execute(&mut request).await;
                outcomes_reply(request.finish())
            }
            Ok(DecodedRequest::Whole(request)) => {
                Box::pin(self.answer(&peer, *request)).await.unwrap_or_else(error_reply)
            }
            Ok(DecodedRequest::Message(request)) => {
                drop(permit);
                return Ok(encode(&Box::pin(self.carry_message(&peer, *request)).await));
            }
            Err(error) => error_reply(error),
        };
        if matches!(kind, RequestKind::Pay | RequestKind::Operate | RequestKind::Forward) {
            failures::note(&reply);
        }
        self.metrics.replied(kind, begin.elapsed());
        drop(permit);
        Ok(encode(&reply))
    }

    fn reword_for_third_release(reply: Vec<u8>) -> Vec<u8> {
        released::router_reply_for_third_release(reply)
    }

    fn reword_for_released(reply: Vec<u8>) -> Vec<u8> {
        released::router_reply(reply)
    }

    fn message(&self, _: &Identity, _: Bytes) -> Result<(), String> {
        Err("a router accepts requests only, no messages".to_owned())
    }
}

fn carries_no_messages() -> RouterReply {
    let error = MessageError::Unreachable("the router carries no messages".to_owned());
    RouterReply::Message(Box::new(MessageReply::Failed(error)))
}

/// Counts the error, and makes it the reply to the whole request.
fn error_reply(error: RouterError) -> RouterReply {
    metric::errors([&error]);
    RouterReply::Error(error)
}

/// Counts the errors among the results, and makes the results the reply.
fn outcomes_reply(results: Vec<Result<Outcome, RouterError>>) -> RouterReply {
    metric::errors(results.iter().filter_map(|result| result.as_ref().err()));
    let outcomes = results.iter().filter_map(|result| result.as_ref().ok());
    for moved in outcomes.filter(|outcome| moved_version(&outcome.receipt).is_some()) {
        metric::moved(moved.chain);
    }
    RouterReply::Outcomes(results)
}

const fn kind(request: &RouterRequest) -> RequestKind {
    match request {
        RouterRequest::Hello => RequestKind::Hello,
        RouterRequest::Pay { .. } | RouterRequest::PayWithTerms { .. } => RequestKind::Pay,
        RouterRequest::Operate(_) => RequestKind::Operate,
        RouterRequest::Forward(_) => RequestKind::Forward,
        RouterRequest::Query { .. } | RouterRequest::QueryOfChains { .. } => RequestKind::Query,
        RouterRequest::Cluster
        | RouterRequest::KnownRules
        | RouterRequest::Engines
        | RouterRequest::ValidatorKey { .. }
        | RouterRequest::Salvage(_)
        | RouterRequest::GatewayRuns { .. }
        | RouterRequest::ForgetGateways
        | RouterRequest::SentBatch { .. } => RequestKind::Cluster,
        RouterRequest::Clock => RequestKind::Clock,
        RouterRequest::Message(_) => RequestKind::Message,
    }
}
