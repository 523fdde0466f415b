//! What a caller is told about one item of a submission.

use thiserror::Error;
use tributary_types::OutcomeCode;
use tributary_wire::receipts::NotFinal;
use tributary_wire::router::{Outcome, RouterError};

/// The last error of an item that a router had no capacity for. Released programs compare this text
/// and name every field of [`ItemError::Unanswered`], so the cause has no field of its own.
pub(super) const OVERLOADED: &str = "overloaded";

/// A submission brought no outcome.
///
/// These three cases are all that there are. Only [`Unanswered`](Self::Unanswered) can mean that
/// the payment or operation was executed.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum ItemError {
    /// A field is invalid. This submission was not executed.
    #[error("{field}: {rule}")]
    Malformed {
        /// The invalid field.
        field: String,
        /// The value and the rule that it breaks.
        rule: String,
    },
    /// The router or the chain refused the request. This submission was not executed.
    #[error("refused: {0}")]
    Refused(String),
    /// There was no definite answer before the deadline. If `may_have_executed` is true, submit it
    /// again under the same id, or ask `Client::status`.
    #[error("{}", unanswered_text(*attempts, last, *may_have_executed))]
    Unanswered {
        /// How many times it was submitted.
        attempts: u32,
        /// The error of the last attempt.
        last: String,
        /// Whether any attempt may have been executed.
        may_have_executed: bool,
    },
}

impl ItemError {
    /// Whether the router refused the last attempt as overloaded, and no attempt was executed.
    #[must_use]
    pub fn is_overloaded(&self) -> bool {
        matches!(self, Self::Unanswered { last, may_have_executed: false, .. } if last == OVERLOADED)
    }

    /// Whether the key device of the last router did not sign, and no attempt was executed.
    #[must_use]
    pub fn is_unsigned(&self) -> bool {
        matches!(self, Self::Unanswered { last, may_have_executed: false, .. }
            if RouterError::is_unsigned_reason(last))
    }
}

/// An [`ItemError`] with its cause. Released programs name every variant and field of that type, so
/// the cause travels beside it.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("{error}")]
#[non_exhaustive]
pub struct ItemFailure {
    /// If `passing_cause` is set, this is [`ItemError::Unanswered`], and the item may execute.
    pub error: ItemError,
    /// The temporary ("passing") reason why the chain has not accepted the item. This is no final
    /// refusal: a dishonest validator can keep the signed item, and execute it once the reason is gone.
    /// Only a router that demands proofs of the chain reports this.
    pub passing_cause: Option<Box<NotFinal>>,
}

impl ItemFailure {
    /// The code of the temporary refusal, if the item got a receipt.
    #[must_use]
    pub fn code(&self) -> Option<OutcomeCode> {
        match self.passing_cause.as_deref()? {
            NotFinal::Receipt(outcome) => Some(outcome.receipt.code),
            NotFinal::Batch(_) => None,
        }
    }
}

impl From<ItemError> for ItemFailure {
    fn from(error: ItemError) -> Self {
        Self { error, passing_cause: None }
    }
}

/// An [`ItemResult`] whose error has its cause.
pub type ResultWithCause = Result<Outcome, ItemFailure>;

/// The results in the form that released programs know.
#[must_use]
pub fn without_causes(results: Vec<ResultWithCause>) -> Vec<ItemResult> {
    results.into_iter().map(|result| result.map_err(|it| it.error)).collect()
}

fn unanswered_text(attempts: u32, last: &str, may_have_executed: bool) -> String {
    let advice =
        if may_have_executed { "submit again with the same id" } else { "nothing was done" };
    format!("no answer after {attempts} attempts (last: {last}); {advice}")
}

/// The result for one payment or operation: its outcome, or the reason why there is none.
///
/// `Ok` does not mean that it was paid. The outcome can be a refusal, or not final yet: look at
/// the code of its receipt.
pub type ItemResult = Result<Outcome, ItemError>;
