//! `POST /v1/payments`: one payment. An array is a batch.

use std::sync::Arc;

use axum::body::{Bytes, HttpBody};
use axum::http::Request;
use axum::response::{IntoResponse as _, Response};
use serde::Deserialize;
use tributary_client::{
    AccountClass, AccountId, AccountName, Amount, AssetCode, AssetId, DocumentFingerprint,
    PaymentDraft, PaymentId, Reference, new_payment_id, reference_of,
};
use tributary_database::texts::{Description, Metadata};
use tributary_reports::payees::Address;
use tributary_types::Signature;
use utoipa::{IntoParams, ToSchema};

use super::batches::{self, BatchResults};
use super::signers::PaymentSignatures;
use crate::access::api_keys::Scope;
use crate::access::caller::Caller;
use crate::accounts::Account;
use crate::accounts::parties::{AccountType, Kind, Party, Side, check_same_type};
use crate::api::Api;
use crate::features::messages::routes::payees;
use crate::payments::payment::Payment;
use crate::payments::submit::{Identity, Submission};
use crate::problem::Problem;
use crate::problem::catalogue::Code;
use crate::server::input::{JsonBody, KeyHeader, Nothing, Parsed, Query, Text};

pub const PATH: &str = "/v1/payments";

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, expecting = "a payment")]
#[schema(example = json!({"payer": "c1", "payee": "m1", "amount": "250", "currency": "GBP"}))]
pub struct NewPayment {
    #[serde(default)]
    pub(crate) kind: Kind,
    /// A name or an id. An `issue` has none.
    #[schema(value_type = Option<String>)]
    pub(crate) payer: Option<Parsed<Account>>,
    /// Whose name `payer` is. It matters for a `transfer` and a `redeem`: the default is `customer`.
    pub(crate) payer_type: Option<AccountType>,
    /// A name or an id. A `redeem` has none.
    #[schema(value_type = Option<String>)]
    pub(crate) payee: Option<Parsed<Account>>,
    /// Whose name `payee` is. It matters for a `transfer` and an `issue`: the default is `customer`.
    pub(crate) payee_type: Option<AccountType>,
    /// In place of `payee` and `kind`: an address such as `bob*bravo`. The payment is made only if
    /// `payee_name` matches. A customer pays, and not in a batch.
    #[schema(value_type = Option<String>, max_length = 255)]
    pub(crate) to: Option<Box<Parsed<Address>>>,
    /// Only with `to`.
    #[schema(value_type = Option<String>, min_length = 1, max_length = 255)]
    pub(crate) payee_name: Option<Box<Text>>,
    /// In minor units.
    #[schema(value_type = String, pattern = "^[0-9]+$")]
    amount: Amount,
    #[schema(value_type = String)]
    pub currency: AssetCode,
    /// Such as your order's number. A block has up to 16 bytes, and of a longer one the hash. It comes
    /// back as `reference_text`.
    #[schema(value_type = Option<String>, min_length = 1, max_length = 255)]
    reference: Option<Text>,
    /// What it is for. It enters no block, and a repetition does not change it.
    #[schema(value_type = Option<String>, min_length = 1, max_length = 1000)]
    description: Option<Description>,
    /// Up to 50 keys of 40 characters, with values of 500. It is kept like `description`.
    #[schema(value_type = Option<BTreeMap<String, String>>)]
    metadata: Option<Metadata>,
    /// The SHA-256 hash of a document, such as an invoice. A repetition must have the same one.
    #[schema(value_type = Option<String>, pattern = "^[0-9a-fA-F]{64}$")]
    pub document: Option<Box<DocumentFingerprint>>,
    /// A UUIDv7 of the last ten minutes. It can replace the idempotency key.
    #[schema(value_type = Option<String>, format = "uuid")]
    pub id: Option<PaymentId>,
    /// In place of the header, which a batch cannot use.
    #[schema(value_type = Option<String>, min_length = 1, max_length = 255)]
    pub idempotency_key: Option<Text>,
    /// For an account with an owner: Ed25519 over the dry run's `signing_hash`, in hexadecimal.
    #[schema(value_type = Option<String>)]
    owner_signature: Option<Box<Signature>>,
    pub joint_signature: Option<Box<PaymentSignatures>>,
    /// The most that the payer agrees to pay in fees of policies. An account with keys pays none without
    /// it. A repetition must have the same one.
    #[schema(value_type = Option<String>, pattern = "^[0-9]+$")]
    pub fee_max: Option<Box<Amount>>,
    approval: Option<Box<PaymentSignatures>>,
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
    /// answer. After that, the same request pays again. Needed unless the body has an `id`.
    #[param(rename = "Idempotency-Key", min_length = 1, max_length = 255, nullable = false)]
    key: Option<String>,
    /// `wait=SECONDS`: how long to wait for the cluster, from 1 to 60. The default is 10.
    /// `final`: cancel the payment after a temporary refusal, and answer 402. That uses up the key.
    #[param(rename = "Prefer", nullable = false)]
    prefer: Option<String>,
}

/// Make one payment, or up to 8,192
///
/// Scope `pay` if a customer pays, `refund` if a merchant pays, `deposit` for an `issue`, and `admin`
/// for a `redeem`.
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
    let submission = match payment.to {
        Some(_) => Box::pin(payees::prepare_approved(payment, &caller)).await?,
        None => payment.prepare(&caller).await?,
    };
    Ok(submission.send(&caller).await?.submitted())
}

/// The usual entry of `POST /v1/payments`: calls [`create_payment`] for a request without a query.
pub async fn create_directly(
    api: &Arc<Api>,
    request: Request<impl HttpBody<Data = Bytes> + Unpin>,
) -> Response {
    let created = async {
        let caller = Caller::of_api_key(request.headers(), api).await?;
        let key = KeyHeader::of(request.headers())?;
        let body = JsonBody::read(request).await?;
        create_payment(caller, Query(Nothing {}), key, body).await
    };
    created.await.into_response()
}

/// The ids of what a [`NewPayment`] names.
#[derive(Clone, Copy)]
pub(super) struct Resolved {
    payer: AccountId,
    payee: AccountId,
    asset: AssetId,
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
        let resolved = self.resolve(caller).await?;
        self.submission(caller, resolved, new_payment_id(), self.idempotency_key.clone())
    }

    pub(super) async fn resolve(&self, caller: &Caller) -> Result<Resolved, Problem> {
        if self.to.is_some() || self.payee_name.is_some() {
            let rule = "`to` and `payee_name` come together, and not in a batch";
            return Err(Code::InvalidRequest.because(rule).at("to"));
        }
        Identity::check(self.id, self.idempotency_key.as_ref())?;
        let (payer, payee) = self.parties();
        caller.require(scope(self.kind, payer))?;
        if self.kind == Kind::Transfer {
            check_same_type(payer, payee)?;
        }
        let asset = caller.asset(self.currency).await?;
        let (payer, payee) =
            (payer.find(caller, self.kind).await?, payee.find(caller, self.kind).await?);
        let (payer, payee) = with_issuer(caller, payer, payee, asset);
        Ok(Resolved { payer, payee, asset })
    }

    /// `new_id` is used if the caller sent none. `key` is this payment's, moved or cloned.
    #[inline]
    pub(super) fn submission(
        &self,
        caller: &Caller,
        Resolved { payer, payee, asset }: Resolved,
        new_id: PaymentId,
        key: Option<Text>,
    ) -> Result<Submission, Problem> {
        let identity = Identity::new(self.id, key)?;
        let draft = PaymentDraft::from(tributary_client::Payment {
            id: self.id.unwrap_or(new_id),
            kind: self.kind.into(),
            debit: payer,
            credit: payee,
            amount: self.amount,
            asset,
            reference: reference(self.reference.as_ref()),
        });
        let mut submission = Submission::new(draft, self.currency, identity);
        if self.kind != Kind::Payment {
            submission.check_names(&caller.api.names, self.untyped_names().collect());
        }
        if self.reference.is_some() || self.description.is_some() || self.metadata.is_some() {
            let (description, metadata) = (self.description.as_ref(), self.metadata.as_ref());
            submission = submission.with_texts(self.reference.as_ref(), description, metadata);
        }
        if let Some(document) = &self.document {
            submission = submission.with_document(Some(**document));
        }
        if let Some(given) = &self.joint_signature {
            submission = submission.signed_jointly(Some(given))?;
        }
        if self.fee_max.is_some() || self.approval.is_some() {
            submission = submission.with_fee_max(self.fee_max.as_deref().copied());
            submission = submission.approved(self.approval.as_deref())?;
        }
        match &self.owner_signature {
            Some(signature) => submission.signed(Some(**signature)),
            None => Ok(submission),
        }
    }

    /// The customers that it names, if the caller may make it.
    pub fn customer_names(&self, caller: &Caller) -> impl Iterator<Item = AccountName> + use<> {
        let (payer, payee) = self.parties();
        let is_allowed = caller.require(scope(self.kind, payer)).is_ok();
        let names = [payer, payee].map(|it| it.customer_name(self.kind).filter(|_| is_allowed));
        names.into_iter().flatten()
    }

    fn untyped_names(&self) -> impl Iterator<Item = (Side, AccountName)> {
        let parties = <[Party; 2]>::from(self.parties()).into_iter();
        parties.filter_map(|it| Some((it.side, it.untyped_name(self.kind)?)))
    }

    /// Payer and payee, if the kind alone decides their classes.
    pub(super) fn typed_accounts(&mut self) -> impl Iterator<Item = (AccountClass, &mut Account)> {
        let (customer, merchant) = match self.kind {
            Kind::Payment => (self.payer.as_mut(), self.payee.as_mut()),
            Kind::Payout => (self.payee.as_mut(), self.payer.as_mut()),
            Kind::Transfer | Kind::Issue | Kind::Redeem => (None, None),
        };
        let customer = customer.map(|it| (AccountClass::User, &mut it.0));
        customer.into_iter().chain(merchant.map(|it| (AccountClass::Hf, &mut it.0)))
    }

    fn parties(&self) -> (Party, Party) {
        let account = |given: &Option<Parsed<Account>>| given.as_ref().map(|it| it.0);
        (
            Party { side: Side::Payer, account: account(&self.payer), sent_type: self.payer_type },
            Party { side: Side::Payee, account: account(&self.payee), sent_type: self.payee_type },
        )
    }
}

fn scope(kind: Kind, payer: Party) -> Scope {
    match kind {
        Kind::Issue => Scope::Deposit,
        Kind::Redeem => Scope::Admin,
        Kind::Payout => Scope::Refund,
        Kind::Transfer if payer.is_merchant() => Scope::Refund,
        Kind::Transfer | Kind::Payment => Scope::Pay,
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
