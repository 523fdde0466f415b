//! Messages between front-ends and routers. The front-end's certificate tells its institution, and
//! the router signs batches for that institution.

use serde::{Deserialize, Serialize};
use thiserror::Error;
use tributary_chain::signers::KeySignature;
use tributary_chain::terms::{PaymentTerms, TermsOfAll};
use tributary_chain::trust::PeerName;
use tributary_chain::{Operation, SealedBatch, batch::OwnerSignature};
use tributary_ledger::proof::RoutesProof;
use tributary_types::{ChainId, Hash, PaymentRecord, Position, Receipt, TimeMs, canonical};

use crate::canonical::Canonical;
use crate::features::messages::{MessageReply, MessageRequest};
use crate::node::{NodeReply, NodeRequest, Submitted};
use crate::outcomes;
use crate::query::{Answer, EngineStatus, Query};
use crate::receipts::NotFinal;
use crate::refusal::RefusalCause;

/// Most payments of one request. They may belong to different chains.
pub const REQUEST_PAYMENTS_MAX: usize = 8_192;
/// Most operations of one request.
pub const REQUEST_OPERATIONS_MAX: usize = 4_096;

/// Encodes a [`RouterRequest::PayWithTerms`] without a copy of the terms.
#[must_use]
pub fn encode_pay_with_terms(
    payments: Vec<PaymentRecord>,
    owner_signatures: Vec<OwnerSignature>,
    terms: TermsOfAll<'_>,
) -> Vec<u8> {
    const VARIANT: u32 = 7;
    crate::encode(&(VARIANT, Canonical(payments), Canonical(owner_signatures), Canonical(terms)))
}

/// A request of a front-end.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum RouterRequest {
    /// Asks for the cluster's identity and the route table. The front-end verifies the proof of the
    /// table.
    Hello,
    /// Executes payments. The reply comes when each payment is final, or pending, on its chain.
    Pay {
        /// On each chain, payments of the same payer execute in this order.
        payments: Canonical<Vec<PaymentRecord>>,
        /// Ascending by payment.
        owner_signatures: Canonical<Vec<OwnerSignature>>,
    },
    Operate(Canonical<Vec<Operation>>),
    /// Forwards a batch that the front-end signed. The router does not change it.
    Forward(Canonical<SealedBatch>),
    Query {
        chain: ChainId,
        query: Query,
    },
    /// Asks for the status of every replica that the router knows.
    Cluster,
    /// Asks for the router's wall clock.
    Clock,
    /// As `Pay`, with terms such as idempotency keys. The chains need protocol version 6.
    PayWithTerms {
        payments: Canonical<Vec<PaymentRecord>>,
        owner_signatures: Canonical<Vec<OwnerSignature>>,
        /// Ascending by payment.
        terms: Canonical<Vec<PaymentTerms>>,
    },
    /// Asks every replica for the newest protocol version that its program knows.
    KnownRules,
    /// As `Query`, from a client that knows that slots move, and this many active chains.
    QueryOfChains {
        chain: ChainId,
        chains: u64,
        query: Query,
    },
    /// Asks when this router sent the batch that has an outcome at the position.
    SentBatch {
        chain: ChainId,
        position: Position,
    },
    /// Asks every replica for the status of its engine.
    Engines,
    Message(Box<MessageRequest>),
    /// Asks a node for the key with which it would sign as this validator.
    ValidatorKey {
        node: PeerName,
        chain: ChainId,
        validator: u16,
    },
    /// An auditor asks an observer for its blocks, as it would ask a node. Routers refuse it.
    Salvage(Box<NodeRequest>),
    /// A gateway says that it runs, and whether it has failed requests lately.
    GatewayRuns {
        name: PeerName,
        fails: bool,
    },
    /// The router forgets all gateways. Those that run soon tell it again.
    ForgetGateways,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum RouterReply {
    Hello {
        /// Hash of the genesis.
        cluster: Hash,
        /// The route table that the router uses. `None` while it uses the genesis' table without a
        /// proof.
        routes: Option<Box<RoutesProof>>,
    },
    /// Answers `Pay`, `PayWithTerms` and `Operate` with one result per item, in request order. It
    /// also answers `Forward` if an item is [`RouterError::NotFinal`].
    Outcomes(#[serde(with = "outcomes")] Vec<Result<Outcome, RouterError>>),
    /// Answers `Forward`.
    Submitted(Submitted),
    /// Answers `Query`.
    Answer(Box<Answer>),
    /// Chain, validator and the status that it reported; `None` if it did not answer.
    Cluster(Vec<(ChainId, u16, Option<Answer>)>),
    /// The whole request failed.
    Error(RouterError),
    Clock(TimeMs),
    /// Chain, validator and version; `None` if it did not answer.
    KnownRules(Vec<(ChainId, u16, Option<u64>)>),
    SentBatch(Option<SentBatch>),
    /// Chain, validator and status; `None` if it did not answer, or does not know the question.
    Engines(Vec<(ChainId, u16, Option<EngineStatus>)>),
    Message(Box<MessageReply>),
    /// The node's key, with its signature over `key_offer_hash`.
    ValidatorKey(KeySignature),
    Salvage(Box<NodeReply>),
    /// Answers `GatewayRuns` and `ForgetGateways`.
    Noted,
}

/// What a router remembers of a batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct SentBatch {
    /// When the batch was sent, by the router's clock.
    pub sent: TimeMs,
    /// The time until the chain replied, including all retries.
    pub took_us: u32,
    pub items: u32,
}

/// The result of one payment or operation in a block.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[must_use = "it can be a refusal: read its receipt, or call `send` or `apply`"]
pub struct Outcome {
    /// The chain that executed it.
    pub chain: ChainId,
    pub position: Position,
    pub receipt: Receipt,
}
canonical!(Outcome { chain: ChainId, position: Position, receipt: Receipt });

/// Why there is no outcome.
#[derive(Debug, Clone, PartialEq, Eq, Error, Serialize, Deserialize)]
pub enum RouterError {
    /// The router or the chain is full, or the front-end's quota is used up. Nothing was executed.
    #[error("overloaded, retry after {retry_after_ms} ms")]
    Overloaded { retry_after_ms: u64 },
    /// The request has an invalid form. Nothing was executed.
    #[error("{field}: {rule}")]
    Malformed {
        field: String,
        /// The value and the rule that it breaks.
        rule: String,
    },
    /// There was no answer within the time limit. The item may or may not have executed. Retry with
    /// the same ids.
    #[error("outcome unknown, retry with the same ids: {0}")]
    OutcomeUnknown(String),
    /// The request was refused for a reason that a retry does not change.
    #[error("refused: {0}")]
    Refused(String),
    /// As `Refused`, with a cause that the caller acts on. Only a whole request has this error.
    #[error("refused: {0}")]
    RefusedFor(RefusalCause),
    /// The item may still execute, but a retry now would be refused too.
    #[error("not accepted for now: {0}")]
    NotFinal(Box<NotFinal>),
}
