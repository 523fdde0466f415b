//! `POST /v1/refunds`: gives back a payment, or a part of it.

use axum::response::Response;
use serde::Deserialize;
use tributary_client::{
    AccountId, Amount, AssetCode, AssetId, DocumentFingerprint, LookupError, OutcomeCode,
    PaymentId, Refundable,
};
use utoipa::ToSchema;

use super::payments::{Headers, reference};
use crate::accounts::Account;
use crate::api_keys::Scope;
use crate::caller::Caller;
use crate::catalogue::Code;
use crate::input::{JsonBody, KeyHeader, Nothing, Parsed, Query, Text};
use crate::payment::{OtherLeg, Payment};
use crate::problem::Problem;
use crate::submit::{Identity, Submission};

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewRefund {
    /// The id of a committed payment, capture or leg of a split. A split's id is that of its first leg.
    #[schema(value_type = String, format = "uuid")]
    payment: PaymentId,
    /// Its payer. With it, only one chain has to answer.
    #[schema(value_type = Option<String>)]
    customer: Option<Parsed<Account>>,
    /// In minor units.
    #[schema(value_type = String, pattern = "^[0-9]+$", example = "100")]
    amount: Amount,
    #[schema(value_type = String, example = "GBP")]
    currency: AssetCode,
    /// Refund only if the earlier refunds sum to this. Then a double click refunds once.
    #[schema(value_type = Option<String>, pattern = "^[0-9]+$")]
    refunded_before: Option<Amount>,
    /// By default the payment's.
    #[schema(value_type = Option<String>, min_length = 1, max_length = 255)]
    reference: Option<Text>,
    /// The SHA-256 hash of a document, such as an invoice. A repetition must have the same one.
    #[schema(value_type = Option<String>, pattern = "^[0-9a-fA-F]{64}$")]
    document: Option<DocumentFingerprint>,
    #[schema(value_type = Option<String>, format = "uuid")]
    id: Option<PaymentId>,
}

/// Refund a payment
///
/// Its refunds together never exceed it. Of a split it gives back one leg, and `other_legs` names
/// the rest. Scope `refund`.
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
    caller.require(Scope::Refund)?;
    let request: NewRefund = body.object()?;
    let identity = Identity::new(request.id, key)?;
    let customer = optional_customer(&caller, request.customer).await?;
    let found = match caller.client().refundable(request.payment, customer).await {
        Ok(found) => found,
        Err(error) => {
            let problem = lookup_problem(&caller, Code::UnknownPayment, error, customer).await;
            let is_of_id = problem.is(Code::UnknownPayment) && problem.0.field.is_none();
            return Err(if is_of_id { problem.at("payment") } else { problem });
        }
    };
    check_currency(&caller, request.currency, found.payment.asset).await?;
    let mut refund = found.refund(request.amount, request.refunded_before);
    if request.reference.is_some() {
        refund = refund.with_reference(reference(request.reference.as_ref()));
    }
    let other_legs = other_legs(&caller, &found).await?;
    let refund = Submission::new(refund, request.currency, identity);
    match refund.with_document(request.document).send(&caller).await {
        Ok(refund) => Ok(Payment { other_legs, ..refund }.submitted()),
        Err(mut problem)
            if other_legs.is_some() && problem.is(OutcomeCode::RefundExceedsPayment) =>
        {
            problem.0.other_legs = other_legs;
            Err(problem.and("it is one leg of a split: refund each of `other_legs` by its own id"))
        }
        Err(problem) => Err(problem),
    }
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
            Err(Code::InvalidRequest.because(format!("it was made in {other}")).at("currency"))
        }
    }
}
