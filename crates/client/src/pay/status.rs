//! The result of a request.

use thiserror::Error;
use tributary_types::{OutcomeCode, PaymentId};
use tributary_wire::router::Outcome;

/// The request was carried out, exactly once. This is final.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct Done {
    /// The id under which it was carried out. With a key, that is the first submission's.
    pub id: PaymentId,
    /// Its code is `held` for a hold, `voided` for a void, and otherwise `committed`.
    pub outcome: Outcome,
}

/// A payment is not known to be paid. Deliver nothing.
///
/// Repeating the same payment is safe in every case. Paying under a new id, or with a raised
/// attempt number, is safe only after [`Refused`](Self::Refused).
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum PayError {
    /// It is not paid and never will be under this id. The code `expired` means here that no
    /// submission was executed while the id was valid.
    #[error("payment {id} is refused ({code}): {reason}")]
    #[non_exhaustive]
    Refused {
        /// The payment.
        id: PaymentId,
        /// Why, for programs.
        code: OutcomeCode,
        /// Why, for people.
        reason: String,
        /// Where the refusal is recorded.
        outcome: Outcome,
    },
    /// A refund or transfer was accepted but was not final at the deadline. It will be paid or
    /// refused. Repeat the call to learn which.
    #[error("payment {id} is pending ({}): ask, or repeat with the same id", outcome.receipt.code)]
    #[non_exhaustive]
    Pending {
        /// The payment.
        id: PaymentId,
        /// Its outcome so far.
        outcome: Outcome,
    },
    /// There was no answer before the deadline. **It may be paid, now or later.** Repeat the call,
    /// or ask [`Client::payment_status`](crate::Client::payment_status); for a request, `Client::instruction_status`.
    #[error("the outcome of payment {id} is unknown: ask, or repeat with the same id ({reason})")]
    #[non_exhaustive]
    Unknown {
        /// The payment.
        id: PaymentId,
        /// The last thing that went wrong.
        reason: String,
    },
    /// The request is wrong, and the id has no final answer from it: a missing right or signature,
    /// a wrong clock, or other content than the id had before. Correct the cause and repeat the
    /// call.
    #[error("payment {id} was not accepted: {reason}; correct that and repeat with the same id")]
    #[non_exhaustive]
    NotAccepted {
        /// The payment.
        id: PaymentId,
        /// What is wrong.
        reason: String,
        /// The chain's answer, if the request reached one.
        outcome: Option<Outcome>,
        /// For `key_reused`: the payment that used the key first, if the chain has told it.
        first: Option<PaymentId>,
    },
}

impl PayError {
    /// For a request that reached no chain.
    pub(crate) const fn not_submitted(id: PaymentId, reason: String) -> Self {
        Self::NotAccepted { id, reason, outcome: None, first: None }
    }
}
