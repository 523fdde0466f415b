//! The result of a request, and its [`Status`] in one word.

use thiserror::Error;
use tributary_types::{OutcomeClass, OutcomeCode, PaymentId};
use tributary_wire::router::Outcome;

/// What became of a request.
///
/// These cases are all that there are. Match them without `_`: then the compiler checks that each
/// one is handled.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Status {
    /// The money has moved, once. This is final.
    Paid,
    /// The money is reserved, and nothing is paid. This is final.
    Held,
    /// The rest of a hold is released, and nothing is paid. This is final.
    Voided,
    /// It was accepted, and will be paid or refused.
    Pending,
    /// It is not paid, and never will be under this id or key.
    Refused,
    /// This submission moved nothing. Another one with the same id or key may have, or still may.
    NotAccepted,
    /// There was no answer. It may be paid, now or later.
    Unknown,
}

/// The request was carried out, exactly once. This is final.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct Done {
    /// The id under which it was carried out. With a key, that is the first submission's.
    pub id: PaymentId,
    /// Where it is recorded. Its code is `held` for a hold, `voided` for a void, and otherwise
    /// `committed`. The receipt is a *replay* if an earlier submission carried the request out.
    /// That can be one of this same call, whose reply was lost.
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
    /// or ask [`Client::status`](crate::Client::status).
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

impl Status {
    /// The status that one receipt tells.
    ///
    /// `expired` is [`NotAccepted`](Self::NotAccepted), because an earlier submission may have been
    /// executed. [`Client::conclude`](crate::Client::conclude) finds that out.
    #[inline]
    #[must_use]
    pub const fn of(code: OutcomeCode) -> Self {
        match code.class() {
            OutcomeClass::Committed => Self::Paid,
            OutcomeClass::Held => Self::Held,
            OutcomeClass::Voided => Self::Voided,
            OutcomeClass::Pending => Self::Pending,
            OutcomeClass::Refused => Self::Refused,
            OutcomeClass::Expired | OutcomeClass::NotAccepted(_) => Self::NotAccepted,
        }
    }

    /// The word that the command line prints. It never changes.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Paid => "paid",
            Self::Held => "held",
            Self::Voided => "voided",
            Self::Pending => "pending",
            Self::Refused => "refused",
            Self::NotAccepted => "not_accepted",
            Self::Unknown => "unknown",
        }
    }
}

impl Done {
    /// `Paid`, `Held` or `Voided`.
    #[must_use]
    pub const fn status(&self) -> Status {
        Status::of(self.outcome.receipt.code)
    }
}

impl PayError {
    /// The status of the same name as this variant.
    #[must_use]
    pub const fn status(&self) -> Status {
        match self {
            Self::Refused { .. } => Status::Refused,
            Self::Pending { .. } => Status::Pending,
            Self::Unknown { .. } => Status::Unknown,
            Self::NotAccepted { .. } => Status::NotAccepted,
        }
    }

    /// For a request that reached no chain.
    pub(crate) const fn not_submitted(id: PaymentId, reason: String) -> Self {
        Self::NotAccepted { id, reason, outcome: None, first: None }
    }
}
