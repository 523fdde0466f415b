//! `POST /v1/refunds`: gives back a payment, or a part of it.

use axum::response::Response;
use serde::{Deserialize, Deserializer};
use tributary_client::{
    AccountId, Amount, AssetCode, AssetId, DocumentFingerprint, LookupError, OutcomeCode,
    PaymentId, Refundable,
};
use tributary_database::texts::{Description, Metadata};
use tributary_reports::actions::prepare_refund;
use tributary_types::Signature;
use utoipa::ToSchema;

use super::payments::{Headers, reference};
use super::signers::PaymentSignatures;
use crate::access::api_keys::Scope;
use crate::access::caller::{Caller, not_its_merchant};
use crate::accounts::Account;
use crate::features::exchange::routes::exchanges::refund_needs_quote;
use crate::payments::money::checked_text;
use crate::payments::payment::{OtherLeg, Payment};
use crate::payments::submit::{Identity, Submission};
use crate::problem::Problem;
use crate::problem::catalogue::Code;
use crate::server::input::{JsonBody, KeyHeader, Nothing, Parsed, Query, Text};

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewRefund {
    /// The id of a committed payment, capture or leg of a split. A split's id is that of its first leg.
    #[schema(value_type = String, format = "uuid")]
    payment: PaymentId,
    /// Its payer. With it, only one chain has to answer.
    #[schema(value_type = Option<String>)]
    customer: Option<Parsed<Account>>,
    /// To give back a transfer: the customer who has received it. That needs the scope `pay` too.
    #[schema(value_type = Option<String>)]
    returned_by: Option<Parsed<Account>>,
    /// In minor units. Without it and `currency`, all that is not refunded yet.
    #[serde(default, deserialize_with = "not_null")]
    #[schema(value_type = Option<String>, nullable = false, pattern = "^[0-9]+$", example = "100")]
    amount: Option<Amount>,
    /// Only with `amount`, which needs it.
    #[schema(value_type = Option<String>, example = "GBP")]
    currency: Option<AssetCode>,
    /// Refund only if the earlier refunds sum to this. Then a double click refunds once.
    #[schema(value_type = Option<String>, pattern = "^[0-9]+$")]
    refunded_before: Option<Amount>,
    /// By default the payment's.
    #[schema(value_type = Option<String>, min_length = 1, max_length = 255)]
    reference: Option<Text>,
    #[schema(value_type = Option<String>, min_length = 1, max_length = 1000)]
    description: Option<Description>,
    #[schema(value_type = Option<BTreeMap<String, String>>)]
    metadata: Option<Metadata>,
    /// The SHA-256 hash of a document, such as an invoice. A repetition must have the same one.
    #[schema(value_type = Option<String>, pattern = "^[0-9a-fA-F]{64}$")]
    document: Option<DocumentFingerprint>,
    #[schema(value_type = Option<String>, format = "uuid")]
    pub(super) id: Option<PaymentId>,
    approval: Option<PaymentSignatures>,
    /// This and the next two are for a return, and are as in a payment.
    #[schema(value_type = Option<String>)]
    owner_signature: Option<Signature>,
    joint_signature: Option<PaymentSignatures>,
    #[schema(value_type = Option<String>, pattern = "^[0-9]+$")]
    fee_max: Option<Amount>,
}

/// Refund a payment
///
/// Its refunds together never exceed it. Of a split it gives back one leg, and `other_legs` names
/// the rest. Scope `refund`, or a merchant's key that may refund.
#[utoipa::path(post, path = "/v1/refunds", tag = "payments", params(Headers), request_body = NewRefund, responses(
    (status = 201, body = Payment, description = "Refunded, exactly once."),
    (status = 202, body = Payment, description = "It waits for the merchant's money; `url` tells."),
))]
pub async fn create_refund(
    caller: Caller,
    _: Query<Nothing>,
    KeyHeader(key): KeyHeader,
    body: JsonBody,
) -> Result<Response, Problem> {
    Ok(NewRefund::read(&caller, &body)?.send(&caller, key).await?.submitted())
}

impl Caller {
    /// Without `amount`, it refunds the rest.
    pub async fn refund(
        &self,
        payment: PaymentId,
        customer: Option<AccountId>,
        amount: Option<Amount>,
        refunded_before: Option<Amount>,
        key: &str,
    ) -> Result<Payment, Problem> {
        let request = NewRefund {
            payment,
            customer: customer.map(|id| Parsed(Account::Id(id))),
            returned_by: None,
            amount,
            currency: None,
            refunded_before,
            reference: None,
            description: None,
            metadata: None,
            document: None,
            id: None,
            approval: None,
            owner_signature: None,
            joint_signature: None,
            fee_max: None,
        };
        Box::pin(request.send(self, Some(checked_text(key, "key")?))).await
    }
}

impl NewRefund {
    pub(super) fn read(caller: &Caller, body: &JsonBody) -> Result<Self, Problem> {
        caller.refunding_merchant()?;
        let request: Self = body.object()?;
        // A caller whose amount got lost on the way must not refund everything.
        if request.amount.is_some() != request.currency.is_some() {
            let rule =
                "the field is missing: send `amount` and `currency`, or neither to refund the rest";
            let field = if request.amount.is_some() { "currency" } else { "amount" };
            return Err(Code::InvalidRequest.because(rule).at(field));
        }
        let Self { owner_signature, joint_signature, fee_max, .. } = &request;
        let is_of_payer =
            owner_signature.is_some() || joint_signature.is_some() || fee_max.is_some();
        if is_of_payer && request.returned_by.is_none() {
            let rule = "the field is missing: only a return has a payer's signature or `fee_max`";
            return Err(Code::InvalidRequest.because(rule).at("returned_by"));
        }
        Ok(request)
    }

    /// The refund, and the payment that it gives back.
    pub(super) async fn prepare(
        &self,
        caller: &Caller,
        key: Option<Text>,
    ) -> Result<(Submission, Refundable), Problem> {
        let merchant = caller.refunding_merchant()?;
        let identity = Identity::new(self.id, key.clone())?;
        let found = match self.find(caller, merchant).await {
            Err(problem) if problem.is(Code::UnknownPayment) => {
                let of_exchange = refund_needs_quote(caller, self.payment, merchant).await;
                return Err(of_exchange.map_or(problem, |it| it.at("payment")));
            }
            found => found?,
        };
        if let Some(given) = self.currency {
            check_currency(caller, given, found.payment.asset).await?;
        }
        let (client, key_and_id) = (caller.client(), (key.as_ref().map(Text::to_key), self.id));
        let mut refund =
            prepare_refund(&client, &found, self.amount, self.refunded_before, key_and_id).await?;
        if self.reference.is_some() {
            refund = refund.with_reference(reference(self.reference.as_ref()));
        }
        let refund = Submission::new(refund, caller.currency(found.payment.asset).await?, identity)
            .with_document(self.document)
            .with_texts(self.reference.as_ref(), self.description.as_ref(), self.metadata.as_ref())
            .with_fee_max(self.fee_max)
            .signed_jointly(self.joint_signature.as_ref())?
            .approved(self.approval.as_ref())?
            .signed(self.owner_signature)?;
        Ok((refund, found))
    }

    async fn send(self, caller: &Caller, key: Option<Text>) -> Result<Payment, Problem> {
        let (refund, found) = self.prepare(caller, key).await?;
        let other_legs = match caller.refunding_merchant()? {
            None => other_legs(caller, &found).await?,
            Some(_) => None,
        };
        match refund.send(caller).await {
            Ok(refund) => Ok(Payment { other_legs, ..refund }),
            Err(mut problem)
                if other_legs.is_some() && problem.is(OutcomeCode::RefundExceedsPayment) =>
            {
                problem.0.other_legs = other_legs;
                Err(problem.and(format!(
                    "it is one leg of a split: refund each of `other_legs` by its own id, or all at \
                     /v1/splits/{}/refunds",
                    self.payment
                )))
            }
            Err(problem) => Err(problem),
        }
    }

    /// The key of a `merchant` learns nothing about the payments of others.
    async fn find(
        &self,
        caller: &Caller,
        merchant: Option<AccountId>,
    ) -> Result<Refundable, Problem> {
        let customer = customer_for(caller, merchant, self.customer.clone()).await?;
        if let Some(Parsed(payee)) = self.returned_by {
            caller.require(Scope::Pay)?;
            let payee = caller.customer(payee).await.map_err(|it| it.at("returned_by"))?;
            return caller.client().returnable(self.payment, customer, payee).await.map_err(
                |error| match error {
                    LookupError::Ask(error) => error.into(),
                    LookupError::Ambiguous(..) => {
                        Code::UnknownPayment.because(error).at("customer")
                    }
                    _ => Code::UnknownPayment.because(error).at("payment"),
                },
            );
        }
        let found = match self.amount {
            Some(_) => caller.client().refundable_without_sum(self.payment, customer).await,
            None => caller.client().refundable(self.payment, customer).await,
        };
        let problem = match found {
            Ok(found) if merchant.is_none_or(|own| own == found.payment.credit) => {
                return Ok(found);
            }
            Err(LookupError::Ask(error)) => error.into(),
            Err(error) if merchant.is_none() => {
                lookup_problem(caller, Code::UnknownPayment, error, customer).await
            }
            _ => Code::UnknownPayment.because("the merchant has no such committed payment"),
        };
        let is_of_id = problem.is(Code::UnknownPayment) && problem.0.field.is_none();
        Err(if is_of_id { problem.at("payment") } else { problem })
    }
}

/// A caller's missing value must not refund everything.
pub(super) fn not_null<'de, D: Deserializer<'de>, T: Deserialize<'de>>(
    deserializer: D,
) -> Result<Option<T>, D::Error> {
    T::deserialize(deserializer).map(Some)
}

/// `None` for a payment that is no leg of a split.
async fn other_legs(caller: &Caller, of: &Refundable) -> Result<Option<Vec<OtherLeg>>, Problem> {
    let legs = caller.client().other_legs(of).await?.into_iter();
    let legs = legs.map(|leg| OtherLeg { id: leg.id, payee: leg.credit, amount: leg.amount });
    Ok(of.leg_of.map(|_| legs.collect()))
}

/// For an id that leads to no payment or hold. `customer` is the one that the request names.
pub async fn lookup_problem(
    caller: &Caller,
    code: Code,
    error: LookupError,
    customer: Option<AccountId>,
) -> Problem {
    if let Some(other) = Box::pin(caller.client().other_payer(&error, customer)).await {
        return code.because(other).at("customer");
    }
    match error {
        LookupError::Ask(error) => error.into(),
        LookupError::Ambiguous(..) => code.because(error).at("customer"),
        _ => code.because(error),
    }
}

/// The key of a `merchant` does not learn which names exist.
pub async fn customer_for(
    caller: &Caller,
    merchant: Option<AccountId>,
    customer: Option<Parsed<Account>>,
) -> Result<Option<AccountId>, Problem> {
    match (merchant, customer) {
        (Some(_), Some(Parsed(Account::Name(_)))) => Err(not_its_merchant()),
        (_, customer) => optional_customer(caller, customer).await,
    }
}

pub async fn optional_customer(
    caller: &Caller,
    customer: Option<Parsed<Account>>,
) -> Result<Option<AccountId>, Problem> {
    let Some(Parsed(customer)) = customer else { return Ok(None) };
    caller.customer(customer).await.map(Some).map_err(|problem| problem.at("customer"))
}

/// The amount of a refund or capture must be in the currency of its payment or hold.
pub async fn check_currency(
    caller: &Caller,
    given: AssetCode,
    asset: AssetId,
) -> Result<(), Problem> {
    match caller.currency(asset).await? {
        currency if currency == given => Ok(()),
        other => {
            let reason = format!("the payment or hold was made in {other}");
            Err(Code::InvalidRequest.because(reason).at("currency"))
        }
    }
}
