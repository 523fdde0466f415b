//! `POST /v1/splits`: one customer pays several merchants, all or none.

use axum::Json;
use axum::http::StatusCode;
use serde::{Deserialize, Serialize};
use tributary_client::{
    Amount, AssetCode, DocumentFingerprint, Leg, PaymentDraft, PaymentId, Request, SPLIT_LEGS_MAX,
};
use tributary_types::Signature;
use utoipa::ToSchema;

use super::payments::{Headers, reference};
use super::signers::PaymentSignatures;
use crate::accounts::Account;
use crate::api_keys::Scope;
use crate::caller::Caller;
use crate::catalogue::Code;
use crate::input::{JsonBody, KeyHeader, Nothing, Parsed, Query, Text};
use crate::parties::AccountType;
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
    /// If given, `customer`.
    payer_type: Option<AccountType>,
    /// To different merchants.
    #[schema(min_items = 2, max_items = 64)]
    legs: Vec<NewLeg>,
    #[schema(value_type = String)]
    currency: AssetCode,
    #[schema(value_type = Option<String>, min_length = 1, max_length = 255)]
    reference: Option<Text>,
    /// The SHA-256 hash of a document, such as an invoice. A repetition must have the same one.
    #[schema(value_type = Option<String>, pattern = "^[0-9a-fA-F]{64}$")]
    document: Option<DocumentFingerprint>,
    #[schema(value_type = Option<String>, format = "uuid")]
    pub id: Option<PaymentId>,
    /// For an account with an owner: Ed25519 over the dry run's `signing_hash`, in hexadecimal.
    #[schema(value_type = Option<String>)]
    owner_signature: Option<Signature>,
    joint_signature: Option<PaymentSignatures>,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields, expecting = "a leg")]
struct NewLeg {
    /// A merchant's name or id.
    #[schema(value_type = String)]
    payee: Parsed<Account>,
    /// If given, `merchant`.
    payee_type: Option<AccountType>,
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
    key: KeyHeader,
    body: JsonBody,
) -> Result<(StatusCode, Json<Split>), Problem> {
    let split = body.object::<NewSplit>()?.prepare(&caller, key).await?;
    let legs: Vec<_> = split.request().legs().collect();
    let paid = split.send(&caller).await?;
    // A repetition has the id of the first request.
    let legs = (0..).zip(legs).map(|(number, leg)| Payment {
        id: paid.id.leg(number),
        payee: leg.credit,
        amount: leg.amount,
        ..paid.clone()
    });
    Ok((paid.http_status(), Json(Split { id: paid.id, legs: legs.collect() })))
}

impl NewSplit {
    pub async fn prepare(self, caller: &Caller, key: KeyHeader) -> Result<Submission, Problem> {
        caller.require(Scope::Pay)?;
        let identity = Identity::new(self.id, key.0)?;
        if !(2..=SPLIT_LEGS_MAX).contains(&self.legs.len()) {
            let rule = format!("a split has 2 to {SPLIT_LEGS_MAX} legs");
            return Err(Code::InvalidRequest.because(rule).at("legs"));
        }
        AccountType::Customer.check(self.payer_type, "payer_type")?;
        let asset = caller.asset(self.currency).await?;
        let payer = caller.customer(self.payer.0).await.map_err(|it| it.at("payer"))?;
        let mut legs = Vec::new();
        for (index, NewLeg { payee, payee_type, amount }) in self.legs.into_iter().enumerate() {
            AccountType::Merchant.check(payee_type, &format!("legs[{index}].payee_type"))?;
            let merchant = caller.merchant(payee.0).await;
            let merchant = merchant.map_err(|it| it.at(format!("legs[{index}].payee")))?;
            legs.push(Leg { merchant, amount });
        }
        let first = legs.remove(0);
        let draft = PaymentDraft::between(payer, first.merchant, first.amount, asset);
        let draft = draft.with_reference(reference(self.reference.as_ref()));
        let split = Request::split(&draft, legs);
        Submission::new(split, self.currency, identity)
            .with_document(self.document)
            .signed_jointly(self.joint_signature.as_ref())?
            .signed(self.owner_signature)
    }
}
