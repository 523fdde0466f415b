//! `POST /v1/splits`: one customer pays several merchants, all or none.

use axum::Json;
use axum::http::StatusCode;
use serde::{Deserialize, Serialize};
use tributary_client::{
    Amount, AssetCode, Instruction, Leg, PaymentDraft, PaymentId, SPLIT_LEGS_MAX,
};
use utoipa::ToSchema;

use super::payments::{Headers, reference};
use crate::accounts::Account;
use crate::api_keys::Scope;
use crate::caller::Caller;
use crate::catalogue::Code;
use crate::input::{JsonBody, KeyHeader, Nothing, Parsed, Query, Text};
use crate::payment::Payment;
use crate::problem::Problem;
use crate::submit::{Identity, Submission};

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(example = json!({"payer": "c1", "currency": "GBP", "legs": [{"payee": "m1", "amount": "900"}, {"payee": "m2", "amount": "100"}]}))]
pub struct NewSplit {
    /// A customer's name or id.
    #[schema(value_type = String)]
    payer: Parsed<Account>,
    /// To different merchants.
    #[schema(min_items = 2, max_items = 64)]
    legs: Vec<NewLeg>,
    #[schema(value_type = String)]
    currency: AssetCode,
    #[schema(value_type = Option<String>, min_length = 1, max_length = 255)]
    reference: Option<Text>,
    #[schema(value_type = Option<String>, format = "uuid")]
    id: Option<PaymentId>,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields, expecting = "a leg")]
struct NewLeg {
    /// A merchant's name or id.
    #[schema(value_type = String)]
    payee: Parsed<Account>,
    #[schema(value_type = String, pattern = "^[0-9]+$")]
    amount: Amount,
}

#[derive(Serialize, ToSchema)]
pub struct Split {
    /// That of its first leg.
    #[schema(value_type = String, format = "uuid")]
    id: PaymentId,
    /// Each is a payment that its merchant can refund.
    legs: Vec<Payment>,
}

/// Pay several merchants, all or none
///
/// Scope `pay`.
#[utoipa::path(post, path = "/v1/splits", tag = "payments", params(Headers), request_body = NewSplit, responses(
    (status = 201, body = Split, description = "All are paid, exactly once."),
))]
pub async fn create_split(
    caller: Caller,
    _: Query<Nothing>,
    KeyHeader(key): KeyHeader,
    body: JsonBody,
) -> Result<(StatusCode, Json<Split>), Problem> {
    caller.require(Scope::Pay)?;
    let request: NewSplit = body.object()?;
    let identity = Identity::new(request.id, key)?;
    if !(2..=SPLIT_LEGS_MAX).contains(&request.legs.len()) {
        let rule = format!("a split has 2 to {SPLIT_LEGS_MAX} legs");
        return Err(Code::InvalidRequest.because(rule).at("legs"));
    }
    let asset = caller.asset(request.currency).await?;
    let payer = caller.customer(request.payer.0).await.map_err(|it| it.at("payer"))?;
    let mut legs = Vec::new();
    for (index, NewLeg { payee, amount }) in request.legs.into_iter().enumerate() {
        let merchant = caller.merchant(payee.0).await;
        legs.push(Leg {
            merchant: merchant.map_err(|it| it.at(format!("legs[{index}].payee")))?,
            amount,
        });
    }
    let first = legs.remove(0);
    let draft = PaymentDraft::between(payer, first.merchant, first.amount, asset);
    let split =
        Instruction::split(&draft.with_reference(reference(request.reference.as_ref())), legs);
    let paid =
        Submission::with_terms(split.clone(), request.currency, identity).send(&caller).await?;
    let split = split.with_id(paid.id);
    let legs = split.legs().map(|leg| Payment {
        id: leg.id,
        payee: leg.credit,
        amount: leg.amount,
        ..paid.clone()
    });
    Ok((paid.http_status(), Json(Split { id: paid.id, legs: legs.collect() })))
}
