//! `/v1/holds`: reserves a customer's money, and captures or releases it.

use std::time::Duration;

use axum::Json;
use axum::response::Response;
use serde::{Deserialize, Serialize};
use tributary_client::{
    AccountId, Amount, AssetCode, DocumentFingerprint, LookupError, PaymentDraft, PaymentId,
    Request,
};
use tributary_reports::times::iso;
use tributary_types::Signature;
use utoipa::{IntoParams, ToSchema};

use super::payments::{Headers, reference};
use super::refunds::{check_currency, lookup_problem, optional_customer};
use super::signers::PaymentSignatures;
use crate::accounts::Account;
use crate::api_keys::Scope;
use crate::caller::Caller;
use crate::catalogue::Code;
use crate::input::{JsonBody, KeyHeader, Nothing, OptionalBody, Parsed, Query, Segment, Text};
use crate::parties::AccountType;
use crate::payment::Payment;
use crate::problem::Problem;
use crate::submit::{Identity, Submission};

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(example = json!({"payer": "c1", "payee": "m1", "amount": "800", "currency": "GBP", "seconds": 3600}))]
pub struct NewHold {
    /// A customer's name or id.
    #[schema(value_type = String)]
    payer: Parsed<Account>,
    /// If given, `customer`.
    payer_type: Option<AccountType>,
    /// A merchant's name or id.
    #[schema(value_type = String)]
    payee: Parsed<Account>,
    /// If given, `merchant`.
    payee_type: Option<AccountType>,
    #[schema(value_type = String, pattern = "^[0-9]+$")]
    amount: Amount,
    #[schema(value_type = String)]
    currency: AssetCode,
    /// After this time, what is left is released. The operator sets the limit: by default 31 days.
    #[schema(minimum = 1, maximum = 4294967295_u32)]
    seconds: u64,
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
#[serde(deny_unknown_fields)]
pub struct NewCapture {
    #[schema(value_type = String, pattern = "^[0-9]+$", example = "500")]
    amount: Amount,
    #[schema(value_type = String, example = "GBP")]
    currency: AssetCode,
    /// The SHA-256 hash of a document, such as an invoice. A repetition must have the same one.
    #[schema(value_type = Option<String>, pattern = "^[0-9a-fA-F]{64}$")]
    document: Option<DocumentFingerprint>,
    #[schema(value_type = Option<String>, format = "uuid")]
    id: Option<PaymentId>,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewVoid {
    #[schema(value_type = Option<String>, format = "uuid")]
    id: Option<PaymentId>,
}

#[derive(Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct OfCustomer {
    /// The hold's payer. With it, only one chain has to answer.
    #[param(value_type = Option<String>, nullable = false)]
    customer: Option<Parsed<Account>>,
}

#[derive(Serialize, ToSchema)]
pub struct Hold {
    #[schema(value_type = String, format = "uuid")]
    id: PaymentId,
    #[schema(value_type = String)]
    payer: AccountId,
    payer_type: AccountType,
    #[schema(value_type = String)]
    payee: AccountId,
    payee_type: AccountType,
    #[schema(value_type = String)]
    amount: Amount,
    /// What can still be captured. Zero once the hold has ended.
    #[schema(value_type = String)]
    remaining: Amount,
    /// `false` once it is captured in full, voided or over.
    is_open: bool,
    #[schema(value_type = String)]
    currency: AssetCode,
    #[schema(format = DateTime)]
    until: String,
}

/// Reserve a customer's money for a merchant
///
/// Scope `pay`.
#[utoipa::path(post, path = "/v1/holds", tag = "holds", params(Headers), request_body = NewHold, responses(
    (status = 201, body = Payment, description = "Reserved, not paid: the status is `held`. A repetition has that status also when the hold has ended: read `is_open` and `remaining`."),
))]
pub async fn create_hold(
    caller: Caller,
    _: Query<Nothing>,
    key: KeyHeader,
    body: JsonBody,
) -> Result<Response, Problem> {
    Ok(body.object::<NewHold>()?.prepare(&caller, key).await?.send(&caller).await?.submitted())
}

impl NewHold {
    pub async fn prepare(self, caller: &Caller, key: KeyHeader) -> Result<Submission, Problem> {
        caller.require(Scope::Pay)?;
        let identity = Identity::new(self.id, key.0)?;
        if self.seconds == 0 {
            return Err(Code::InvalidRequest
                .because("a hold lasts at least a second")
                .at("seconds"));
        }
        AccountType::Customer.check(self.payer_type, "payer_type")?;
        AccountType::Merchant.check(self.payee_type, "payee_type")?;
        let asset = caller.asset(self.currency).await?;
        let payer = caller.customer(self.payer.0).await.map_err(|it| it.at("payer"))?;
        let payee = caller.merchant(self.payee.0).await.map_err(|it| it.at("payee"))?;
        let draft = PaymentDraft::between(payer, payee, self.amount, asset);
        let draft = draft.with_reference(reference(self.reference.as_ref()));
        let hold = Request::hold(&draft, Duration::from_secs(self.seconds));
        Submission::new(hold, self.currency, identity)
            .with_document(self.document)
            .signed_jointly(self.joint_signature.as_ref())?
            .signed(self.owner_signature)
    }
}

/// Read a hold
#[utoipa::path(get, path = "/v1/holds/{id}", tag = "holds", params(("id" = String, Path, format = "uuid"), OfCustomer), responses(
    (status = 200, body = Hold, description = "The hold, open or ended."),
))]
pub async fn get_hold(
    caller: Caller,
    Segment(id): Segment<PaymentId>,
    Query(query): Query<OfCustomer>,
) -> Result<Json<Hold>, Problem> {
    let merchant = caller.only_merchant()?;
    let customer = match (merchant, query.customer) {
        (Some(_), Some(Parsed(Account::Name(_)))) => return Err(crate::caller::not_its_merchant()),
        (_, customer) => optional_customer(&caller, customer).await?,
    };
    let found = match caller.client().find_hold(id, customer).await {
        Ok(found) if merchant.is_none_or(|own| own == found.payment.credit) => found,
        Err(LookupError::Ask(error)) => return Err(error.into()),
        Err(error) if merchant.is_none() => {
            return Err(lookup_problem(&caller, Code::NotFound, error, customer).await);
        }
        _ => return Err(Code::NotFound.because("the merchant has no such hold")),
    };
    let tributary_client::Payment { debit: payer, credit: payee, amount, asset, .. } =
        found.payment;
    let (currency, until) = (caller.currency(asset).await?, iso(found.until));
    Ok(Json(Hold {
        id,
        payer,
        payer_type: AccountType::of(payer),
        payee,
        payee_type: AccountType::of(payee),
        amount,
        remaining: found.remaining,
        is_open: found.is_open(),
        currency,
        until,
    }))
}

/// Pay out of a hold
///
/// It can be captured in several parts, each with its own key. Scope `pay`.
#[utoipa::path(post, path = "/v1/holds/{id}/captures", tag = "holds", params(("id" = String, Path, format = "uuid"), OfCustomer, Headers), request_body = NewCapture, responses(
    (status = 201, body = Payment, description = "Paid, exactly once."),
))]
pub async fn capture_hold(
    caller: Caller,
    Segment(id): Segment<PaymentId>,
    Query(query): Query<OfCustomer>,
    KeyHeader(key): KeyHeader,
    body: JsonBody,
) -> Result<Response, Problem> {
    caller.require(Scope::Pay)?;
    let request: NewCapture = body.object()?;
    let identity = Identity::new(request.id, key)?;
    let hold = held_payment(&caller, id, query).await?;
    check_currency(&caller, request.currency, hold.asset).await?;
    let capture = Request::capture(&hold, request.amount);
    let capture = Submission::new(capture, request.currency, identity);
    Ok(capture.with_document(request.document).send(&caller).await?.submitted())
}

/// Release the rest of a hold
///
/// It needs no body. Scope `pay`.
#[utoipa::path(post, path = "/v1/holds/{id}/void", tag = "holds", params(("id" = String, Path, format = "uuid"), OfCustomer, Headers), request_body = Option<NewVoid>, responses(
    (status = 201, body = Payment, description = "The status is `voided`. `void_of` is the hold, `amount` its full amount, and `released` what it had left."),
))]
pub async fn void_hold(
    caller: Caller,
    Segment(id): Segment<PaymentId>,
    Query(query): Query<OfCustomer>,
    KeyHeader(key): KeyHeader,
    OptionalBody(body): OptionalBody,
) -> Result<Response, Problem> {
    caller.require(Scope::Pay)?;
    let identity = Identity::new(body.object::<NewVoid>()?.id, key)?;
    let hold = held_payment(&caller, id, query).await?;
    let currency = caller.currency(hold.asset).await?;
    Ok(Submission::new(Request::void(&hold), currency, identity).send(&caller).await?.submitted())
}

async fn held_payment(
    caller: &Caller,
    id: PaymentId,
    query: OfCustomer,
) -> Result<tributary_client::Payment, Problem> {
    let customer = optional_customer(caller, query.customer).await?;
    match caller.client().find_hold(id, customer).await {
        Ok(hold) => Ok(hold.payment),
        Err(error) => Err(lookup_problem(caller, Code::UnknownPayment, error, customer).await),
    }
}
