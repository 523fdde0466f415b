//! Reads a split or a capture with all its legs, and makes the refunds that give it back.

use tributary_chain::terms::SPLIT_LEGS_MAX;
use tributary_types::payment::Payment;
use tributary_types::{AccountId, Amount, ChainId, Link, OutcomeCode, PaymentId, TimeMs};
use tributary_wire::query::Query;

use crate::{AskError, Client, LookupError, Request};

/// Payments of one customer that were committed together.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Split {
    /// The id of its first leg.
    pub id: PaymentId,
    /// The time of its block.
    pub time: TimeMs,
    /// The hold that paid it.
    pub capture_of: Option<PaymentId>,
    /// Those that the certificate may read, in order. There is at least one.
    pub legs: Vec<Payment>,
    /// `false` if the certificate may not read some legs.
    pub is_complete: bool,
}

impl Split {
    /// The sum of its legs.
    #[must_use]
    pub fn total(&self) -> Amount {
        Amount::new(self.legs.iter().fold(0, |sum, leg| leg.amount.get().saturating_add(sum)))
    }
}

/// # Splits
impl Client {
    /// The split or capture that has a leg with this id. Any other payment to a merchant reads as a
    /// split with one leg. With its `customer`, only that one's chain is asked.
    ///
    /// # Errors
    /// [`LookupError`].
    pub async fn find_split(
        &self,
        id: PaymentId,
        customer: Option<AccountId>,
    ) -> Result<Split, LookupError> {
        let (chain, _, receipt, _) = self.look_up(id, customer, OutcomeCode::Committed).await?;
        let first = if let Some(Link::LegOf(first)) = receipt.link() { first } else { id };
        Ok(self.split_on(chain, first).await?)
    }

    pub(super) async fn split_on(&self, chain: ChainId, id: PaymentId) -> Result<Split, AskError> {
        let (time, capture_of, legs) = Default::default();
        let mut split = Split { id, time, capture_of, legs, is_complete: true };
        for number in (0..).take(SPLIT_LEGS_MAX) {
            let outcome = self.read_outcome(chain, Query::Outcome(id.leg(number))).await?;
            let found = outcome.answer.found;
            match found.filter(|it| number == 0 || it.receipt.link() == Some(Link::LegOf(id))) {
                Some(leg) => {
                    split.time = leg.time;
                    split.legs.extend(leg.payment);
                    match leg.receipt.link() {
                        Some(Link::CaptureOf(hold)) => split.capture_of = Some(hold),
                        Some(_) => {}
                        None => break,
                    }
                }
                None if outcome.is_withheld => split.is_complete = false,
                None => break,
            }
        }
        if split.legs.is_empty() {
            return Err(AskError::OtherAnswer { asked: "the legs of a split" });
        }
        Ok(split)
    }

    /// The request that refunds what is left of one of [`Split::legs`]. `None` if other refunds,
    /// committed or waiting, have left nothing.
    ///
    /// Its key follows from the leg. So after a crash this returns a repetition of the first request,
    /// and after a refusal a new attempt.
    ///
    /// # Errors
    /// [`LookupError`].
    pub async fn refund_of_leg(&self, leg: &Payment) -> Result<Option<Request>, LookupError> {
        let attempts = self.attempts(format!("refund {}", leg.id), leg.credit, leg.debit).await?;
        let found = self.refundable(leg.id, Some(leg.debit)).await?;
        let rest = found.rest();
        // A committed attempt leaves a rest if another refund, which was waiting then, has failed.
        let (amount, key) = match attempts.accepted() {
            Some(kept) if kept.code.is_pending() || rest.is_zero() => {
                let first = self.payment_at(leg.debit, kept.id).await?;
                let first = first.ok_or(AskError::OtherAnswer { asked: "the first refund" })?;
                (first.0.amount, attempts.last_key())
            }
            _ if rest.is_zero() => return Ok(None),
            _ => (rest, attempts.next_key()),
        };
        Ok(Some(found.refund(amount, None).with_key(key)))
    }
}
