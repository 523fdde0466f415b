//! Tells a refusal from an answer that is missing.

use anyhow::{Result, bail};
use thiserror::Error;
use tributary_client::{AskError, Client, ItemError, Operation, OperationError};

/// The outcome of a payment or change is not known. The text says what to do.
#[derive(Debug, Error)]
#[error("{0}")]
pub struct OutcomeUnknown(pub String);

/// `None` if the read is refused, as programs of release 0.1 do with what they do not know.
pub fn if_known<T>(read: Result<T, AskError>) -> Result<Option<T>, AskError> {
    match read {
        Err(AskError::Refused(reason)) => {
            tracing::debug!(reason, "a detail is left out");
            Ok(None)
        }
        read => read.map(Some),
    }
}

pub async fn apply(client: &Client, operation: Operation) -> Result<()> {
    definite(client.admin().apply(operation).await)
}

/// Without a definite answer the error is an [`OutcomeUnknown`].
pub fn definite<T>(result: Result<T, OperationError>) -> Result<T> {
    match result {
        Err(OperationError::NoOutcome(ref error @ ItemError::Unanswered { ref last, .. }))
            if error.is_unsigned() =>
        {
            bail!("this attempt was {last}. If an earlier one had no answer, repeat the command")
        }
        Err(OperationError::NoOutcome(ItemError::Unanswered { last, .. })) => {
            bail!(OutcomeUnknown(format!("the outcome is unknown ({last}); repeat the command")))
        }
        Err(error @ OperationError::NotFinal { .. }) => bail!(OutcomeUnknown(error.to_string())),
        Err(error @ OperationError::NotAnnounced(_)) => {
            bail!(OutcomeUnknown(format!("{error}; repeat the command to wait for that")))
        }
        result => Ok(result?),
    }
}
