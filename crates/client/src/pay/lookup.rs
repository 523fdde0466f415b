//! Finds a customer's payment or hold by its id.
//!
//! An id is unique on one chain only. Another institution can pay the same merchant a cent under the
//! same id on another chain, and a refund or capture must not act on that.

use std::time::Duration;

use futures_util::future::try_join_all;
use thiserror::Error;
use tributary_types::payment::Payment;
use tributary_types::{AccountId, ChainId, OutcomeCode, PaymentId, PaymentKind, Position, Receipt};
use tributary_wire::query::Query;

use crate::connect::client::Client;
use crate::errors::AskError;
use crate::read::chain_outcome::withheld;

/// A caller names the customer so that only one chain has to answer. The others get this long.
const OTHER_PAYER_WAIT: Duration = Duration::from_secs(2);

/// An id does not lead to exactly one payment or hold of the wanted kind.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum LookupError {
    /// The id is unknown, of another customer, or of another kind of payment.
    #[error("no payment or hold from a customer to a merchant has the id {0}")]
    Unknown(PaymentId),
    /// It has this outcome instead of `committed`.
    #[error("{0} was not paid ({1}), so there is nothing to refund")]
    NotPaid(PaymentId, OutcomeCode),
    /// It has this outcome instead of `held`.
    #[error("{0} made no hold ({1})")]
    NotHeld(PaymentId, OutcomeCode),
    /// At least these two customers have used the id.
    #[error("both {1} and {2} have used the id {0}: name the customer")]
    Ambiguous(PaymentId, AccountId, AccountId),
    /// The customer has received no transfer with this id.
    #[error("{0} is not a committed transfer to this customer")]
    NotReceived(PaymentId),
    /// No exchange that the certificate may read has a leg with this id, or it has come back.
    #[error("{0} is not an exchange that is committed or in transit")]
    NoExchange(PaymentId),
    /// A plain refund would pay the dealer.
    #[error("{0} is a leg of an exchange, so its refund needs a quote back")]
    IsExchange(PaymentId),
    /// No chain has a payment of the named payer with this id.
    #[error("{0} is not a committed payment or transaction")]
    NoTransaction(PaymentId),
    /// A chain did not answer.
    #[error(transparent)]
    Ask(#[from] AskError),
}

/// A payment or hold exists, but not of the customer that the caller named.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
#[error("{id} is of another customer, {payer}: name that customer, or none")]
#[non_exhaustive]
pub struct OtherPayer {
    /// The payment or hold.
    pub id: PaymentId,
    /// Its customer.
    pub payer: AccountId,
}

#[doc(hidden)]
impl Client {
    /// Explains a [`LookupError::Unknown`] that comes from a wrong customer. `named` is the customer
    /// that the lookup was given. `None` if the error has another cause, or no chain tells one soon.
    pub async fn other_payer(
        &self,
        error: &LookupError,
        named: Option<AccountId>,
    ) -> Option<OtherPayer> {
        let (&LookupError::Unknown(id), Some(named)) = (error, named) else { return None };
        let hurried = self.with_deadline(self.deadline().min(OTHER_PAYER_WAIT));
        let payer = hurried.following(|client| async move {
            for chain in client.user_chains() {
                let found = client.outcome_on(chain, id).await?.and_then(|it| it.payment);
                let other = found.filter(|it| it.kind == PaymentKind::Payment && it.debit != named);
                if let Some(payment) = other {
                    return Ok(Some(payment.debit));
                }
            }
            Ok::<_, AskError>(None)
        });
        Some(OtherPayer { id, payer: payer.await.ok()?? })
    }

    pub(super) fn chains_to_search(&self, customer: Option<AccountId>) -> Vec<ChainId> {
        customer.map_or_else(|| self.user_chains(), |it| self.chains_of(it))
    }

    /// The one item with this id and the outcome `wanted`, which is `committed` or `held`.
    pub(crate) async fn look_up(
        &self,
        id: PaymentId,
        customer: Option<AccountId>,
        wanted: OutcomeCode,
    ) -> Result<(ChainId, Payment, Receipt, Position), LookupError> {
        self.following(|client| async move {
            let chains = client.chains_to_search(customer);
            let (mut matches, mut otherwise) = (Vec::new(), LookupError::Unknown(id));
            let reads = chains.into_iter().map(|it| client.read_outcome(it, Query::Outcome(id)));
            for outcome in try_join_all(reads).await? {
                let chain = outcome.answer.chain;
                if outcome.is_withheld {
                    otherwise = withheld(id).into();
                }
                let found = outcome
                    .answer
                    .found
                    .and_then(|it| Some((it.payment?, it.receipt, it.position)));
                match found.filter(|(it, ..)| is_payment_of(it, customer)) {
                    Some((payment, receipt, position)) if receipt.code == wanted => {
                        matches.push((chain, payment, receipt, position))
                    }
                    Some((_, receipt, _)) if wanted.is_committed() => {
                        otherwise = LookupError::NotPaid(id, receipt.code)
                    }
                    Some((_, receipt, _)) => otherwise = LookupError::NotHeld(id, receipt.code),
                    None => {}
                }
            }
            match matches[..] {
                [] => Err(otherwise),
                [only] => Ok(only),
                [(_, one, ..), (_, other, ..), ..] => {
                    Err(LookupError::Ambiguous(id, one.debit, other.debit))
                }
            }
        })
        .await
    }
}

/// Whether it is a payment to a merchant or a hold, and of the customer if one is named.
pub(super) fn is_payment_of(payment: &Payment, customer: Option<AccountId>) -> bool {
    payment.kind == PaymentKind::Payment && customer.is_none_or(|payer| payer == payment.debit)
}
