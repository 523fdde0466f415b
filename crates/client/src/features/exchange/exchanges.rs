//! Pays through dealers, reads an exchange with all its legs, and refunds one.

use thiserror::Error;
use tributary_chain::quote::SignedQuote;
use tributary_chain::terms::{ExchangeRefund, ExchangeTerms, Purpose};
use tributary_ledger::proof::ExchangeProof;
use tributary_ledger::refund_account;
use tributary_types::payment::Payment;
use tributary_types::{AccountId, Amount, ChainId, OutcomeCode, PaymentId, Reference};
use tributary_wire::query::{AnswerValue, Query};

use crate::{AskError, Client, Key, LookupError, Request, new_payment_id};

/// No chain would accept these quotes together.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
#[error("the quotes are not a path of one to three dealers from this payer to this payee")]
pub struct BrokenPath;

/// A committed exchange that a customer has paid, with the proof that its refunds need.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RefundableExchange {
    /// Both ends and their amounts.
    pub exchange: ExchangeProof,
    /// The sum of its refunds when it was read, in the payee's currency.
    pub refunded: Amount,
}

impl Request {
    /// The payer of the quotes pays their payee, all or none. It needs version 8 of the rules.
    ///
    /// Its [`Key`] follows from the quotes, so the same quotes always give the same answer. If you may repeat a
    /// payment with **new** quotes, give every attempt the same key of your own: then at most one of them pays,
    /// until the key expires: by default after 24 hours.
    ///
    /// # Errors
    /// [`BrokenPath`].
    pub fn exchange(quotes: Vec<SignedQuote>) -> Result<Self, BrokenPath> {
        Self::of_path(ExchangeTerms { quotes, refund: None }, Reference::default())
    }

    fn of_path(terms: ExchangeTerms, reference: Reference) -> Result<Self, BrokenPath> {
        let payment = terms.submitted(new_payment_id(), reference).ok_or(BrokenPath)?;
        let signatures = terms.quotes.iter().map(|it| it.signature.to_string());
        let key = Key::reserved(&format!("quotes {}", signatures.collect::<String>()));
        Ok(Self::new(payment, Purpose::Exchange(Box::new(terms))).with_key(key))
    }
}

impl RefundableExchange {
    /// What was not refunded when it was read, in the payee's currency.
    #[must_use]
    pub fn rest(&self) -> Amount {
        self.exchange.received().amount.checked_sub(self.refunded).unwrap_or_default()
    }

    /// A refund by quotes from the exchange's payee back to its payer, at their rate. The first amount counts
    /// against [`rest`](Self::rest). `refunded_before` is as for [`Refundable::refund`](crate::Refundable::refund).
    ///
    /// A merchant pays it from its float on the customer's chain: an exchange never waits for money.
    /// After `float_too_low`, repeat it: from version 9 of the rules on, the chain fetches the whole amount.
    ///
    /// # Errors
    /// [`BrokenPath`].
    pub fn refund(
        &self,
        quotes: Vec<SignedQuote>,
        refunded_before: Option<Amount>,
    ) -> Result<Request, BrokenPath> {
        let (paid, original) = (self.exchange.sent(), self.exchange.clone().into_ends());
        let terms =
            ExchangeTerms { quotes, refund: Some(ExchangeRefund { refunded_before, original }) };
        if terms.parties() != Some((paid.credit, paid.debit)) {
            return Err(BrokenPath);
        }
        Request::of_path(terms, paid.reference)
    }
}

/// # Exchanges
impl Client {
    /// The exchange that has a leg with this id, if it is committed or in transit. The certificate must cover an
    /// account of one of its legs. With a `party`, which is its payer or payee, no other's exchange is found.
    ///
    /// # Errors
    /// [`LookupError`].
    pub async fn exchange(
        &self,
        id: PaymentId,
        party: Option<AccountId>,
    ) -> Result<ExchangeProof, LookupError> {
        let is_wanted = |it: &ExchangeProof| {
            party.is_none_or(|party| [it.sent().debit, it.sent().credit].contains(&party))
        };
        self.following(|client| async move {
            let mut found: Option<ExchangeProof> = None;
            for chain in client.user_chains() {
                match (&found, client.exchange_on(chain, id).await?.filter(is_wanted)) {
                    (Some(one), Some(other)) => {
                        return Err(LookupError::Ambiguous(
                            id,
                            one.sent().debit,
                            other.sent().debit,
                        ));
                    }
                    (None, other) => found = other,
                    (Some(_), None) => {}
                }
            }
            found.ok_or(LookupError::NoExchange(id))
        })
        .await
    }

    /// The exchange of a leg in a history or an event. `chain` is where that entry is, and is asked first. `None` if
    /// the exchange has come back.
    ///
    /// # Errors
    /// [`AskError`] if a chain does not answer.
    pub async fn exchange_of(
        &self,
        chain: ChainId,
        leg: &Payment,
    ) -> Result<Option<ExchangeProof>, AskError> {
        self.following(|client| async move {
            // Only a leg to a customer has an entry on another chain than the payer's.
            let others =
                client.user_chains().into_iter().filter(|it| *it != chain && leg.credit.is_user());
            for chain in [chain].into_iter().chain(others) {
                let found = client.exchange_on(chain, leg.id).await?;
                if let Some(found) = found.filter(|it| it.legs().any(|it| it.payment == *leg)) {
                    return Ok(Some(found));
                }
            }
            Ok(None)
        })
        .await
    }

    /// Reads what a refund of an exchange needs. Only its payee's institution can send one.
    ///
    /// # Errors
    /// [`LookupError`].
    pub async fn refundable_exchange(
        &self,
        id: PaymentId,
        party: Option<AccountId>,
    ) -> Result<RefundableExchange, LookupError> {
        let exchange = self.exchange(id, party).await?;
        let (received, code) = (exchange.received(), exchange.first.receipt.code);
        if !received.debit.is_user() {
            return Err(LookupError::Unknown(id));
        }
        if !code.is_committed() {
            return Err(LookupError::NotPaid(id, code));
        }
        let refunded = self.refunded(refund_account(&received), received.id).await?;
        Ok(RefundableExchange { exchange, refunded })
    }

    /// Whether the exchange under this request's id has exactly its legs. It had the outcome `code` before.
    pub(crate) async fn has_legs_of(
        &self,
        chain: ChainId,
        request: &Request,
        code: OutcomeCode,
    ) -> Result<bool, AskError> {
        match self.exchange_on(chain, request.payment().id).await? {
            Some(found) => Ok(found.legs().map(|leg| leg.payment).eq(request.exchange_legs())),
            // It has come back since, and so has moved nothing, whatever its legs were.
            None if code.is_pending() => Ok(true),
            None => Err(AskError::OtherAnswer { asked: "the legs of a committed exchange" }),
        }
    }

    pub(crate) async fn exchange_on(
        &self,
        chain: ChainId,
        id: PaymentId,
    ) -> Result<Option<ExchangeProof>, AskError> {
        const ASKED: &str = "the proof of an exchange";
        let answer = self.read_as(chain, Query::ProveExchange(id), ASKED, |value| match value {
            AnswerValue::ExchangeProof(None) => Some(None),
            AnswerValue::ExchangeProof(Some(proof))
                if proof.legs().any(|it| it.payment.id == id) =>
            {
                Some(Some(*proof))
            }
            _ => None,
        });
        let Some(mut proof) = answer.await?.value else { return Ok(None) };
        self.add_validators(&mut proof.block).await?;
        if self.checks_proofs && proof.verify(self.genesis()).is_err() {
            return Err(AskError::OtherAnswer { asked: ASKED });
        }
        Ok(Some(proof))
    }
}
