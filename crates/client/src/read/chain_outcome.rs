//! Reads the outcome of an id from one chain, which withholds it if it is a stranger's.

use tributary_decisions::sdk::verdict::ChainAnswer;
use tributary_types::{ChainId, OutcomeCode, PaymentId, TimeMs};
use tributary_wire::query::{AnswerValue, PaymentFound, Query};

use crate::connect::client::Client;
use crate::errors::AskError;

pub(crate) struct ChainOutcome {
    pub(crate) answer: ChainAnswer,
    /// The chain has an outcome that this client may not read. `answer` then has none.
    pub(crate) is_withheld: bool,
}

impl ChainOutcome {
    /// Whether the answer tells the chain's time. A denial does not.
    pub(crate) fn has_time(&self) -> bool {
        self.answer.time != TimeMs::default()
    }
}

/// For an id of which only withheld outcomes were found.
pub(crate) fn withheld(id: PaymentId) -> AskError {
    AskError::Denied(format!("this certificate may not read what was submitted under id {id}"))
}

#[doc(hidden)]
impl Client {
    /// Asks with the query that every release knows, and again if that leaves something open.
    pub(crate) async fn payment_on(
        &self,
        chain: ChainId,
        id: PaymentId,
    ) -> Result<ChainOutcome, AskError> {
        let first = match self.read_outcome(chain, Query::Payment(id)).await {
            Err(AskError::Denied(_)) => {
                let answer = ChainAnswer { chain, time: TimeMs::default(), found: None };
                ChainOutcome { answer, is_withheld: true }
            }
            first => first?,
        };
        // For a payment, this code stands for a refusal that older programs do not know.
        let is_reworded = |it: &PaymentFound| {
            it.payment.is_some() && it.receipt.code == OutcomeCode::StatusConflict
        };
        if !first.answer.found.as_ref().map_or(!first.has_time(), is_reworded) {
            return Ok(first);
        }
        match self.read_outcome(chain, Query::Outcome(id)).await {
            // The router is such a program.
            Err(AskError::Refused(_)) => Ok(first),
            exact => exact,
        }
    }

    pub(crate) async fn read_outcome(
        &self,
        chain: ChainId,
        query: Query,
    ) -> Result<ChainOutcome, AskError> {
        let read = self.read_as(chain, query, "a payment", |value| match value {
            AnswerValue::Payment(found) => Some((found, false)),
            AnswerValue::Withheld => Some((None, true)),
            _ => None,
        });
        let read = read.await?;
        let (found, is_withheld) = read.value;
        Ok(ChainOutcome { answer: ChainAnswer { chain, time: read.time, found }, is_withheld })
    }

    /// The latest outcome of an id on one chain. It is no verdict, because another chain may decide:
    /// see [`Client::payment`].
    ///
    /// # Errors
    /// [`AskError`] if the chain does not answer.
    pub async fn outcome_on(
        &self,
        chain: ChainId,
        id: PaymentId,
    ) -> Result<Option<PaymentFound>, AskError> {
        Ok(self.read_outcome(chain, Query::Outcome(id)).await?.answer.found)
    }
}
