//! Errors of the client's methods.

use thiserror::Error;
use tributary_ledger::books::BooksError;
use tributary_ledger::proof::RoutesError;
use tributary_transport::Identity;
use tributary_types::{AccountName, ChainId, Hash, OutcomeCode, PaymentId};

use crate::{ItemError, LostCursor};

/// The client could not connect to the cluster.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum ConnectError {
    /// No router is configured.
    #[error("no router is configured")]
    NoRouter,
    /// The client's certificate is not of a front-end; routers answer only those.
    #[error("the certificate is of {0}, which is no front-end of an institution")]
    NoFrontEnd(Identity),
    /// The client could not open a local socket.
    #[error("cannot open a local endpoint: {0}")]
    Endpoint(String),
    /// No router answered.
    #[error(transparent)]
    Ask(#[from] AskError),
    /// The router belongs to a cluster with another genesis.
    #[error("the router belongs to cluster {found}, the genesis file to cluster {expected}")]
    OtherCluster {
        /// Hash of the client's genesis.
        expected: Hash,
        /// Hash of the router's genesis.
        found: Hash,
    },
    /// The proof of the router's route table does not hold.
    #[error(transparent)]
    Routes(#[from] RoutesError),
}

/// A read got no usable answer.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum AskError {
    /// No router answered before the deadline.
    #[error("no answer within {waited_ms} ms (last: {last})")]
    Unreachable {
        /// How long the client tried.
        waited_ms: u64,
        /// The error of the last attempt.
        last: String,
    },
    /// The router or the chain refused the request.
    #[error("refused: {0}")]
    Refused(String),
    /// The certificate lacks the right to read this, or it is revoked. Nothing follows from it
    /// about the account or payment.
    #[error("denied: {0}")]
    Denied(String),
    /// Slots were still moving at the deadline, or the router is too old to follow them.
    #[error("{0}")]
    Moved(String),
    /// The answer does not fit the request: the router or node is faulty.
    #[error("asked for {asked}, got another kind of answer")]
    OtherAnswer {
        /// What was asked for.
        asked: &'static str,
    },
    /// A restore from a backup has lost blocks that a cursor of events has passed.
    #[error(transparent)]
    LostCursor(Box<LostCursor>),
}

/// No account was found by its name.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum ResolveError {
    /// No chain has an account of this name.
    #[error("there is no account named {0}")]
    Unknown(AccountName),
    /// A chain did not answer.
    #[error(transparent)]
    Ask(#[from] AskError),
}

/// [`Client::wait_until_settled`] or [`Admin::wait_until_announced`] failed.
///
/// [`Client::wait_until_settled`]: crate::Client::wait_until_settled
/// [`Admin::wait_until_announced`]: crate::Admin::wait_until_announced
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum ChannelWaitError {
    /// The deadline passed before the messages between the chains had arrived.
    #[error("chain {chain} is not done after {waited_ms} ms: {missing}")]
    Deadline {
        /// The user chain that is late.
        chain: ChainId,
        /// How long the client waited.
        waited_ms: u64,
        /// What was still missing.
        missing: String,
    },
    /// A chain did not answer.
    #[error(transparent)]
    Ask(#[from] AskError),
}

/// An operation is not known to be in force.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum OperationError {
    /// The chain refused it.
    #[error("refused ({code}): {reason}")]
    Refused {
        /// Why, for programs.
        code: OutcomeCode,
        /// Why, for people.
        reason: String,
    },
    /// There is no receipt.
    #[error(transparent)]
    NoOutcome(#[from] ItemError),
    /// The HF chain executed it, but not every user chain had learnt of it at the deadline.
    #[error("executed, but not in force on every chain yet: {0}")]
    NotAnnounced(ChannelWaitError),
    /// The chain has not accepted it, but a dishonest validator can execute it if the cause passes
    /// while its id is valid. Only a router that demands proofs of the chain reports this.
    #[error("not accepted for now ({}): {reason}; it may still execute", code.map_or("whole batch", OutcomeCode::as_str))]
    NotFinal {
        /// Why, for programs. `None` if the validators have not admitted its batch.
        code: Option<OutcomeCode>,
        /// Why, for people.
        reason: String,
    },
}

impl OperationError {
    /// The code of the chain's refusal, whether that is final or not.
    #[must_use]
    pub const fn code(&self) -> Option<OutcomeCode> {
        match self {
            Self::Refused { code, .. } => Some(*code),
            Self::NotFinal { code, .. } => *code,
            Self::NoOutcome(_) | Self::NotAnnounced(_) => None,
        }
    }

    /// Replaces the reason of a refusal, if `explain` has a better one for its code.
    #[must_use]
    pub fn explained(mut self, explain: impl FnOnce(OutcomeCode) -> Option<String>) -> Self {
        if let Some(better) = self.code().and_then(explain)
            && let Self::Refused { reason, .. } | Self::NotFinal { reason, .. } = &mut self
        {
            *reason = better;
        }
        self
    }
}

/// A payment did not become final.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum FinalError {
    /// The payment was still pending at the deadline.
    #[error("payment {id} on chain {chain} is still {code} after {waited_ms} ms")]
    Deadline {
        /// The payment.
        id: PaymentId,
        /// The chain that was asked.
        chain: ChainId,
        /// Its outcome so far.
        code: OutcomeCode,
        /// How long the client waited.
        waited_ms: u64,
    },
    /// The chain has no outcome of the payment.
    #[error("chain {chain} has no payment {id}")]
    Unknown {
        /// The payment.
        id: PaymentId,
        /// The chain that was asked.
        chain: ChainId,
    },
    /// The chain did not answer.
    #[error(transparent)]
    Ask(#[from] AskError),
}

/// The books could not be read or do not balance.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum CheckBooksError {
    /// A chain did not answer.
    #[error(transparent)]
    Ask(#[from] AskError),
    /// The books do not balance.
    #[error(transparent)]
    Books(#[from] BooksError),
}
