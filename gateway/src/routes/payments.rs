//! `POST /v1/payments`: one payment. An array is a batch.

use std::sync::Arc;

use axum::http::Request;
use axum::response::{IntoResponse as _, Response};
use hyper::body::Incoming;
use serde::Deserialize;
use tributary_client::{
    AccountClass, AccountId, Amount, AssetCode, AssetId, PaymentDraft, PaymentId, PaymentKind,
    Reference, new_payment_id, reference_of,
};
use tributary_types::Signature;
use utoipa::{IntoParams, ToSchema};

use super::batches::{self, BatchResults};
use crate::accounts::Account;
use crate::api::Api;
use crate::api_keys::Scope;
use crate::caller::Caller;
use crate::catalogue::Code;
use crate::input::{JsonBody, KeyHeader, Nothing, Parsed, Query, Text};
use crate::payment::Payment;
use crate::problem::Problem;
use crate::submit::{Identity, Submission};

pub const PATH: &str = "/v1/payments";

/// It decides what the names mean. `payment`: from a customer to a merchant. `payout`: from a
/// merchant to a customer. `transfer`: between customers. `issue`: money enters, for a customer.
/// `redeem`: money of a customer leaves. The last three also take the ids of merchants.
#[derive(Debug, Clone, Copy, Default, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum Kind {
    #[default]
    Payment,
    Payout,
    Transfer,
    Issue,
    Redeem,
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, expecting = "a payment")]
#[schema(example = json!({"payer": "c1", "payee": "m1", "amount": "250", "currency": "GBP"}))]
pub struct NewPayment {
    #[serde(default)]
    kind: Kind,
    /// A name or an id. An `issue` has none.
    #[schema(value_type = Option<String>)]
    payer: Option<Parsed<Account>>,
    /// A name or an id. A `redeem` has none.
    #[schema(value_type = Option<String>)]
    payee: Option<Parsed<Account>>,
    /// In minor units.
    #[schema(value_type = String, pattern = "^[0-9]+$")]
    amount: Amount,
    #[schema(value_type = String)]
    pub currency: AssetCode,
    /// Stored in 16 bytes: a longer one as its hash. Lists can be searched for both.
    #[schema(value_type = Option<String>, min_length = 1, max_length = 255)]
    reference: Option<Text>,
    /// A UUIDv7 of the last ten minutes. It can replace the idempotency key.
    #[schema(value_type = Option<String>, format = "uuid")]
    pub id: Option<PaymentId>,
    /// In place of the header, which a batch cannot use.
    #[schema(value_type = Option<String>, min_length = 1, max_length = 255)]
    pub idempotency_key: Option<Text>,
    /// For an account with an owner: Ed25519 over the dry run's `signing_hash`, in hexadecimal.
    #[schema(value_type = Option<String>)]
    owner_signature: Option<Box<Signature>>,
}

#[derive(ToSchema)]
#[serde(untagged)]
#[expect(dead_code, reason = "it only describes the body")]
enum NewPayments {
    One(Box<NewPayment>),
    Batch(Vec<NewPayment>),
}

#[derive(IntoParams)]
#[into_params(parameter_in = Header)]
#[expect(dead_code, reason = "it only describes the headers")]
pub struct Headers {
    /// Any text, such as your order's number. For 24 hours, the same key and payer get the first
    /// answer. Needed unless the body has an `id`.
    #[param(rename = "Idempotency-Key", min_length = 1, max_length = 255, nullable = false)]
    key: Option<String>,
    /// `wait=SECONDS`: how long to wait for the cluster, from 1 to 60. The default is 10.
    #[param(rename = "Prefer", nullable = false)]
    prefer: Option<String>,
}

/// Make one payment, or up to 8,192
///
/// Scope `pay` if a customer pays, `refund` if a merchant pays, and `admin` if money enters or leaves.
#[utoipa::path(post, path = "/v1/payments", tag = "payments", params(Headers), request_body = NewPayments, responses(
    (status = 201, body = Payment, description = "Paid, exactly once."),
    (status = 202, body = Payment, description = "Pending. It can still be refused; `url` tells."),
    (status = 207, body = BatchResults, description = "For a batch: each payment has its own status."),
))]
pub async fn create_payment(
    caller: Caller,
    _: Query<Nothing>,
    key: KeyHeader,
    body: JsonBody,
) -> Result<Response, Problem> {
    if body.is_array() {
        return Box::pin(batches::create(caller, key, body)).await;
    }
    let payment = body.object::<NewPayment>()?.with_key(key)?;
    drop(body);
    Ok(payment.prepare(&caller).await?.send(&caller).await?.submitted())
}

/// [`create_payment`], for a request without a query.
pub async fn create_directly(api: &Arc<Api>, request: Request<Incoming>) -> Response {
    let created = async {
        let caller = Caller::of_api_key(request.headers(), api)?;
        let key = KeyHeader::of(request.headers())?;
        let body = JsonBody::read(request).await?;
        create_payment(caller, Query(Nothing {}), key, body).await
    };
    created.await.into_response()
}

impl NewPayment {
    pub fn with_key(self, KeyHeader(header): KeyHeader) -> Result<Self, Problem> {
        match (header, &self.idempotency_key) {
            (None, _) => Ok(self),
            (Some(header), Some(field)) if header.unquoted() != field.unquoted() => {
                Err(Code::InvalidRequest
                    .because("it differs from the header")
                    .at("idempotency_key"))
            }
            (idempotency_key, _) => Ok(Self { idempotency_key, ..self }),
        }
    }

    pub async fn prepare(&self, caller: &Caller) -> Result<Submission, Problem> {
        let identity = Identity::new(self.id, self.idempotency_key.clone())?;
        caller.require(self.scope())?;
        let asset = caller.asset(self.currency).await?;
        let payer = self.account(caller, true).await.map_err(|it| it.at("payer"))?;
        let payee = self.account(caller, false).await.map_err(|it| it.at("payee"))?;
        let (payer, payee) = with_issuer(caller, payer, payee, asset);
        let kind = match self.kind {
            Kind::Payment => PaymentKind::Payment,
            Kind::Payout => PaymentKind::Payout,
            Kind::Transfer => PaymentKind::Transfer,
            Kind::Issue => PaymentKind::Issue,
            Kind::Redeem => PaymentKind::Redeem,
        };
        let draft = PaymentDraft::from(tributary_client::Payment {
            id: self.id.unwrap_or_else(new_payment_id),
            kind,
            debit: payer,
            credit: payee,
            amount: self.amount,
            asset,
            reference: reference(self.reference.as_ref()),
        });
        let submission = Submission::plain(draft, self.currency, identity);
        match &self.owner_signature {
            Some(signature) => submission.signed(Some(**signature)),
            None => Ok(submission),
        }
    }

    fn scope(&self) -> Scope {
        match (self.kind, &self.payer) {
            (Kind::Issue | Kind::Redeem, _) => Scope::Admin,
            (Kind::Payout, _) => Scope::Refund,
            (_, Some(Parsed(Account::Id(id)))) if id.class() == AccountClass::Hf => Scope::Refund,
            _ => Scope::Pay,
        }
    }

    /// `None` stands for the issuer.
    async fn account(&self, caller: &Caller, is_payer: bool) -> Result<Option<AccountId>, Problem> {
        let given = if is_payer { &self.payer } else { &self.payee };
        let is_issuer =
            matches!((self.kind, is_payer), (Kind::Issue, true) | (Kind::Redeem, false));
        let account = match (given, is_issuer) {
            (None, true) => return Ok(None),
            (Some(Parsed(account)), false) => *account,
            (None, false) => return Err(Code::InvalidRequest.because("the field is missing")),
            (Some(_), true) => {
                return Err(Code::InvalidRequest.because("leave it out: it is the issuer"));
            }
        };
        let found = match (self.kind, is_payer) {
            (Kind::Payment, false) | (Kind::Payout, true) => caller.merchant(account).await,
            (Kind::Payment | Kind::Payout, _) => caller.customer(account).await,
            _ => caller.customer_or_merchant(account).await,
        };
        found.map(Some)
    }
}

fn with_issuer(
    caller: &Caller,
    payer: Option<AccountId>,
    payee: Option<AccountId>,
    asset: AssetId,
) -> (AccountId, AccountId) {
    let account = payer.or(payee).expect("no kind has the issuer at both ends");
    let issuer = || caller.api.client.issuer_of(account, asset);
    (payer.unwrap_or_else(issuer), payee.unwrap_or_else(issuer))
}

pub fn reference(text: Option<&Text>) -> Reference {
    text.map(|text| reference_of(&text.0)).unwrap_or_default()
}
