//! What a void did: the hold that it ended, and the amount that it released.

use tributary_types::payment::Payment;
use tributary_types::{Amount, ChainId, Detail, PaymentId, Position, Receipt};
use tributary_wire::query::{AnswerValue, PAGE_ENTRIES_MAX, Query};
use tributary_wire::router::Outcome;

use crate::connect::client::Client;
use crate::errors::AskError;

#[doc(hidden)]
impl Client {
    /// The amount that a void released. `void` and `outcome` have the id and the outcome of its
    /// [`Done`](crate::Done). A chain is asked only for a repetition.
    ///
    /// # Errors
    /// [`AskError`] if a chain does not answer.
    pub async fn released(&self, void: &Payment, outcome: &Outcome) -> Result<Amount, AskError> {
        if let Some(released) = released_by(&outcome.receipt) {
            return Ok(released);
        }
        self.following(|client| async move {
            for chain in client.chains_of(void.debit) {
                let found = client.outcome_on(chain, void.id).await?;
                let first = found.filter(|it| it.payment == Some(*void));
                if let Some(released) = first.and_then(|it| released_by(&it.receipt)) {
                    return Ok(released);
                }
            }
            Err(AskError::OtherAnswer { asked: "the first outcome of a void" })
        })
        .await
    }

    /// For each outcome of a chain, the hold that it voids or tried to void. `None` if it is no void
    /// of this certificate's accounts, or if the router or node is too old to tell.
    ///
    /// # Errors
    /// [`AskError`] if the chain does not answer.
    pub async fn voided_holds(
        &self,
        chain: ChainId,
        positions: &[Position],
    ) -> Result<Vec<Option<PaymentId>>, AskError> {
        let mut all = Vec::with_capacity(positions.len());
        for page in positions.chunks(PAGE_ENTRIES_MAX as usize) {
            let query = Query::VoidedHolds(page.to_vec());
            let answer = self.read_as(chain, query, "voided holds", |value| match value {
                AnswerValue::VoidedHolds(holds) if holds.len() == page.len() => Some(holds),
                _ => None,
            });
            match answer.await {
                Err(AskError::Refused(_)) => all.extend(page.iter().map(|_| None)),
                answer => all.extend(answer?.value),
            }
        }
        Ok(all)
    }
}

fn released_by(receipt: &Receipt) -> Option<Amount> {
    match receipt.detail() {
        Detail::Remaining(released) if receipt.code.is_hold_or_void() => Some(released),
        _ => None,
    }
}
