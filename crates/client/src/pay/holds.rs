//! Reads holds. [`Request`](crate::Request) makes, captures and voids them.

use std::time::Duration;

use tributary_chain::set_rules::TermLimits;
use tributary_chain::terms::Escrow;
use tributary_ledger::AccountHolds;
use tributary_types::payment::Payment;
use tributary_types::{
    AccountId, Amount, ChainId, Detail, OutcomeCode, PaymentId, Position, TimeMs,
};
use tributary_wire::query::{AnswerValue, ESCROWS_PER_READ_MAX, Query};
use tributary_wire::router::Outcome;

use crate::connect::client::{AsOf, Client};
use crate::errors::AskError;
use crate::pay::lookup::LookupError;

/// A hold that was accepted, whether it is still open or not.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize)]
#[non_exhaustive]
pub struct HoldReport {
    /// The payer's chain.
    pub chain: ChainId,
    /// Its id, accounts and full amount. Captures and voids are made from this.
    pub payment: Payment,
    /// The block time at which it ends at the latest.
    pub until: TimeMs,
    /// What can still be captured; zero if the hold has ended.
    pub remaining: Amount,
}

impl HoldReport {
    /// Whether something can still be captured.
    #[must_use]
    pub const fn is_open(&self) -> bool {
        !self.remaining.is_zero()
    }
}

/// # Holds
impl Client {
    /// The hold with this id. With its `customer`, only that one's chain is asked.
    ///
    /// # Errors
    /// [`LookupError`].
    pub async fn find_hold(
        &self,
        id: PaymentId,
        customer: Option<AccountId>,
    ) -> Result<HoldReport, LookupError> {
        self.following(|client| async move {
            let (_, payment, receipt, _) = client.look_up(id, customer, OutcomeCode::Held).await?;
            let chain = client.chain_of(payment.debit);
            let open = client.read_as(chain, Query::Hold(payment.debit, id), "a hold", |value| {
                match (value, receipt.detail()) {
                    (AnswerValue::Hold(open), Detail::HeldUntil(until)) => Some((open, until)),
                    _ => None,
                }
            });
            let AsOf { time, value: (open, until), .. } = open.await?;
            // A hold can be over before its turn to be released has come.
            let remaining = open.filter(|_| time < until).map_or(Amount::ZERO, |it| it.remaining);
            Ok(HoldReport { chain, payment, until, remaining })
        })
        .await
    }

    /// The `payment` of [`Client::find_hold`], with one read less. A void needs no more, nor does a
    /// capture of a known amount.
    ///
    /// # Errors
    /// [`LookupError`].
    pub async fn held_payment(
        &self,
        id: PaymentId,
        customer: Option<AccountId>,
    ) -> Result<Payment, LookupError> {
        Ok(self.look_up(id, customer, OutcomeCode::Held).await?.1)
    }

    /// The keys and document of a hold in escrow, also after its end. `None` for a plain or unknown hold.
    ///
    /// # Errors
    /// As [`Client::escrows`].
    pub async fn escrow(
        &self,
        payer: AccountId,
        hold: PaymentId,
    ) -> Result<Option<Escrow>, AskError> {
        match self.look_up(hold, Some(payer), OutcomeCode::Held).await {
            Ok((chain, _, _, position)) => {
                Ok(self.escrows(chain, &[position]).await?.pop().flatten())
            }
            Err(LookupError::Unknown(_) | LookupError::NotHeld(..)) => Ok(None),
            Err(LookupError::Ask(error)) => Err(error),
            Err(error) => Err(AskError::Refused(error.to_string())),
        }
    }

    /// For each outcome of a chain, its escrow. `None` if it is no escrow of this certificate's accounts.
    ///
    /// # Errors
    /// [`AskError`] if the chain does not answer, or if it can have escrows and the router is too old to tell.
    pub async fn escrows(
        &self,
        chain: ChainId,
        positions: &[Position],
    ) -> Result<Vec<Option<Escrow>>, AskError> {
        let mut all = Vec::with_capacity(positions.len());
        for page in positions.chunks(ESCROWS_PER_READ_MAX) {
            let query = Query::Escrows(page.to_vec());
            let answer = self.read_of_version_9(chain, query, "escrows", |value| match value {
                AnswerValue::Escrows(escrows) if escrows.len() == page.len() => Some(escrows),
                _ => None,
            });
            all.extend(answer.await?.map_or_else(|| vec![None; page.len()], |it| it.value));
        }
        Ok(all)
    }

    /// The state of a hold that was just submitted. `hold` and `outcome` have the id and the outcome
    /// of its [`Done`](crate::Done). A chain is asked only for a repetition, which gets `held` also
    /// when the hold has ended.
    ///
    /// # Errors
    /// [`LookupError`].
    #[doc(hidden)]
    pub async fn hold_after(
        &self,
        hold: &Payment,
        outcome: &Outcome,
    ) -> Result<HoldReport, LookupError> {
        let Detail::HeldUntil(until) = outcome.receipt.detail() else {
            return self.find_hold(hold.id, Some(hold.debit)).await;
        };
        Ok(HoldReport { chain: outcome.chain, payment: *hold, until, remaining: hold.amount })
    }

    /// How long a hold of this payer may last. `None` if its chain's rules have no holds.
    ///
    /// # Errors
    /// [`AskError`] if its chain does not answer. Programs of release 0.1 refuse the request.
    #[doc(hidden)]
    pub async fn longest_hold(&self, payer: AccountId) -> Result<Option<Duration>, AskError> {
        let limits = self.term_limits(payer).await?.value;
        Ok(limits.map(|limits| Duration::from_millis(limits.hold_ms_max)))
    }

    pub(super) async fn term_limits(
        &self,
        payer: AccountId,
    ) -> Result<AsOf<Option<TermLimits>>, AskError> {
        self.read_as(self.chain_of(payer), Query::Rules, "rules", |value| match value {
            AnswerValue::Rules(rules) => Some(rules.limits),
            _ => None,
        })
        .await
    }

    /// A user's held and available money, with the next 1,000 open holds whose ids follow `after`.
    /// `None` if the account does not exist.
    ///
    /// # Errors
    /// [`AskError`] if its chain does not answer. Programs of release 0.1 refuse the request.
    pub async fn holds(
        &self,
        account: AccountId,
        after: Option<PaymentId>,
    ) -> Result<Option<AsOf<AccountHolds>>, AskError> {
        self.following(|client| async move {
            let query = Query::Holds { account, after };
            let answer =
                client.read_as(client.chain_of(account), query, "holds", |value| match value {
                    AnswerValue::Holds(holds) => Some(holds),
                    _ => None,
                });
            Ok(answer.await?.transpose())
        })
        .await
    }
}
