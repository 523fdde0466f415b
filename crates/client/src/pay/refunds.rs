//! Refunds that name their payment. The chain makes sure that they never exceed it.

use futures_util::future::{BoxFuture, join, try_join};
use tributary_chain::terms::{ProvedPayment, Purpose, RefundTerms};
use tributary_ledger::{refund_account, refund_time};
use tributary_types::payment::Payment;
use tributary_types::{
    AccountId, Amount, ChainId, Link, OutcomeCode, PaymentId, PaymentKind, TimeMs,
};
use tributary_wire::query::{AnswerValue, Query};

use crate::connect::client::Client;
use crate::errors::AskError;
use crate::pay::id::new_payment_id;
use crate::pay::lookup::{LookupError, is_payment_of};
use crate::pay::request::Request;

pub(super) const NO_PROOF: AskError = AskError::OtherAnswer { asked: "the proof of a payment" };

/// A committed payment to a merchant or transfer between customers, with the proof that its refunds need.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Refundable {
    /// The payment, capture, leg of a split, or transfer.
    pub payment: Payment,
    /// The sum of its committed and waiting refunds when it was read.
    pub refunded: Amount,
    /// If it is a leg: the id of its split or capture, which is also the id of the first leg.
    pub leg_of: Option<PaymentId>,
    chain: ChainId,
    pub(super) proved: ProvedPayment,
}

impl Refundable {
    /// What was not refunded when it was read.
    #[must_use]
    pub fn rest(&self) -> Amount {
        self.payment.amount.checked_sub(self.refunded).unwrap_or_default()
    }

    /// A refund of `amount`, under a new id and with the payment's reference.
    ///
    /// `refunded_before` is the refunded sum that the person saw who decided on this refund. If the
    /// chain has another sum, it refuses. So a double click refunds once.
    pub fn refund(&self, amount: Amount, refunded_before: Option<Amount>) -> Request {
        let (debit, credit) = (self.payment.credit, self.payment.debit);
        let is_return = self.payment.kind == PaymentKind::Transfer;
        let kind = if is_return { PaymentKind::Transfer } else { PaymentKind::Refund };
        let id = new_payment_id();
        let terms = RefundTerms { refunded_before, original: self.proved.clone() };
        let refund = Payment { id, kind, debit, credit, amount, ..self.payment };
        Request::new(refund, Purpose::Refund(Box::new(terms)))
    }
}

/// # Refunds
impl Client {
    /// Reads what a refund of this payment needs. With its `customer`, only that one's chain is asked.
    ///
    /// # Errors
    /// [`LookupError`].
    pub async fn refundable(
        &self,
        id: PaymentId,
        customer: Option<AccountId>,
    ) -> Result<Refundable, LookupError> {
        let found = Box::pin(self.refundable_without_sum(id, customer));
        let (found, refunded) = match customer {
            Some(payer) => {
                let (found, refunded) = join(found, self.refunded(payer, id)).await;
                (found?, refunded?)
            }
            None => {
                let found = found.await?;
                let refunded = self.refunded(found.payment.debit, id).await?;
                (found, refunded)
            }
        };
        Ok(Refundable { refunded, ..found })
    }

    /// As [`Client::refundable`] with one read less, for a refund of a known amount. `refunded` is not
    /// read and is zero. The chain still refuses a refund of more than the rest.
    ///
    /// # Errors
    /// [`LookupError`].
    pub async fn refundable_without_sum(
        &self,
        id: PaymentId,
        customer: Option<AccountId>,
    ) -> Result<Refundable, LookupError> {
        let (chain, payment, proved) = match self.proved_directly(id, customer).await? {
            Some(found) => found,
            None => {
                let (chain, payment, receipt, _) =
                    self.look_up(id, customer, OutcomeCode::Committed).await?;
                if receipt.exchange_step().is_some() {
                    return Err(LookupError::IsExchange(id));
                }
                (chain, payment, self.proved_payment(chain, id).await?.ok_or(NO_PROOF)?)
            }
        };
        let leg_of = match proved.receipt.link() {
            Some(Link::LegOf(split)) => Some(split),
            Some(Link::CaptureOf(_)) => {
                let second = self.outcome_on(chain, id.leg(1)).await?;
                second.filter(|it| it.receipt.link() == Some(Link::LegOf(id))).map(|_| id)
            }
            _ => None,
        };
        Ok(Refundable { payment, refunded: Amount::ZERO, leg_of, chain, proved })
    }

    /// Takes a refundable payment from its proof, if only one chain can have it. After `None`, a lookup
    /// finds it or tells what is wrong.
    async fn proved_directly(
        &self,
        id: PaymentId,
        customer: Option<AccountId>,
    ) -> Result<Option<(ChainId, Payment, ProvedPayment)>, AskError> {
        // Only a lookup notices that this client lacks a chain, on which another customer may have used the id.
        let Some(payer) = customer else { return Ok(None) };
        self.following(|client| async move {
            let [chain] = client.chains_of(payer)[..] else { return Ok(None) };
            let proved = match client.proved_payment(chain, id).await {
                Ok(Some(proved)) => proved,
                Ok(None) | Err(AskError::Denied(_) | AskError::Refused(_)) => return Ok(None),
                Err(error) => return Err(error),
            };
            let payment = proved.record.parse().ok().filter(|it| {
                is_payment_of(it, customer)
                    && proved.receipt.code == OutcomeCode::Committed
                    && proved.receipt.exchange_step().is_none()
            });
            Ok(payment.map(|it| (chain, it, proved)))
        })
        .await
    }

    /// Reads what the customer `payee` needs to give back a transfer. That refund is a *return*: a transfer
    /// that names the first one, and counts in its refunded sum. It needs version 8 of the rules.
    ///
    /// The transfer must be final on the chain of its `payer`. With that customer, only that chain is asked for it.
    ///
    /// # Errors
    /// [`LookupError`].
    pub async fn returnable(
        &self,
        id: PaymentId,
        payer: Option<AccountId>,
        payee: AccountId,
    ) -> Result<Refundable, LookupError> {
        let is_wanted = |it: &Payment| {
            (it.kind, it.credit, payee.is_user()) == (PaymentKind::Transfer, payee, true)
                && payer.is_none_or(|payer| payer == it.debit)
        };
        let found = self.following(|client| async move {
            let mut first: Option<(ChainId, Payment)> = None;
            for chain in client.chains_to_search(payer) {
                let paid =
                    client.outcome_on(chain, id).await?.filter(|it| it.receipt.code.is_committed());
                match (first, paid.and_then(|it| it.payment).filter(is_wanted)) {
                    (None, Some(payment)) => first = Some((chain, payment)),
                    (Some((_, one)), Some(other)) if one != other => {
                        return Err(LookupError::Ambiguous(id, one.debit, other.debit));
                    }
                    _ => {}
                }
            }
            first.ok_or(LookupError::NotReceived(id))
        });
        let (chain, payment) = found.await?;
        let sum = self.refunded(refund_account(&payment), id);
        let (proved, refunded) = try_join(self.proved_payment(chain, id), sum).await?;
        Ok(Refundable { payment, refunded, leg_of: None, chain, proved: proved.ok_or(NO_PROOF)? })
    }

    /// Whether it is a transfer to a customer whose returns this client may read.
    #[doc(hidden)]
    #[must_use]
    pub fn reads_returns_of(&self, payment: &Payment) -> bool {
        payment.kind == PaymentKind::Transfer
            && payment.credit.is_user()
            && self.access().covers(payment.credit)
    }

    pub(super) fn proved_payment(
        &self,
        chain: ChainId,
        id: PaymentId,
    ) -> BoxFuture<'_, Result<Option<ProvedPayment>, AskError>> {
        Box::pin(async move {
            Ok(self
                .read_proof(chain, id, Query::ProveOutcome)
                .await?
                .and_then(|it| it.into_payment()))
        })
    }

    /// The other legs of a payment's split, as far as the certificate may read them. A refund gives
    /// back one leg, and none of these. Nothing is read for a payment that is no leg.
    ///
    /// # Errors
    /// [`AskError`] if the chain does not answer.
    #[doc(hidden)]
    pub async fn other_legs(&self, of: &Refundable) -> Result<Vec<Payment>, AskError> {
        let Some(split) = of.leg_of else { return Ok(Vec::new()) };
        let mut legs = self.split_on(of.chain, split).await?.legs;
        legs.retain(|leg| leg.id != of.payment.id);
        Ok(legs)
    }

    /// As [`Client::refunded`], for a payment whose block has the time `paid`. `None` if the chain no
    /// longer has the sum, or if its rules have no refunds. Of a transfer, only the payee's institution reads it.
    ///
    /// # Errors
    /// [`AskError`] if the chain does not answer. Programs of release 0.1 refuse the request.
    pub async fn refunded_if_kept(
        &self,
        payment: &Payment,
        paid: TimeMs,
    ) -> Result<Option<Amount>, AskError> {
        self.sum_if_kept(refund_account(payment), payment, paid).await
    }

    /// `account` is the one under which the chain keeps the sum.
    pub(super) async fn sum_if_kept(
        &self,
        account: AccountId,
        payment: &Payment,
        paid: TimeMs,
    ) -> Result<Option<Amount>, AskError> {
        let paid = refund_time(payment, paid);
        let sum = self.refunded(account, payment.id).await?;
        if !sum.is_zero() {
            return Ok(Some(sum));
        }
        let limits = self.term_limits(account).await?;
        Ok(limits.value.filter(|it| paid > limits.time.minus_ms(it.refund_period_ms)).map(|_| sum))
    }

    /// The sum of a payment's committed and waiting refunds. `payer` is its debit account. After
    /// the refund period the chain no longer has the sum, and this returns zero.
    ///
    /// # Errors
    /// [`AskError`] if the chain does not answer.
    pub async fn refunded(&self, payer: AccountId, payment: PaymentId) -> Result<Amount, AskError> {
        self.following(|client| async move {
            let (chain, query) = (client.chain_of(payer), Query::Refunded(payer, payment));
            let answer = client.read_as(chain, query, "refunds", |value| match value {
                AnswerValue::Refunded(found) => Some(found),
                _ => None,
            });
            Ok(answer.await?.value.map_or(Amount::ZERO, |found| found.refunded))
        })
        .await
    }
}
