//! `/v1/holds`: reserves a customer's money, and captures or releases it.

use std::time::Duration;

use axum::Json;
use axum::response::Response;
use serde::Deserialize;
use tributary_client::{
    AccountId, Amount, AssetCode, DocumentFingerprint, LookupError, PaymentDraft, PaymentId,
    Request,
};
use tributary_database::index::HoldState;
use tributary_database::texts::{Description, Metadata};
use tributary_reports::actions::check_capture_leg_count;
use tributary_reports::index::Index;
use tributary_types::Signature;
use utoipa::{IntoParams, ToSchema};

use super::payments::{Headers, reference};
use super::refunds::{check_currency, customer_for, lookup_problem, optional_customer};
use super::signers::PaymentSignatures;
use super::splits::{NewLeg, find_legs};
use crate::access::api_keys::Scope;
use crate::access::caller::Caller;
use crate::accounts::Account;
use crate::accounts::parties::AccountType;
use crate::payments::hold::{Hold, HoldEscrow};
use crate::payments::money::checked_text;
use crate::payments::payment::{OtherLeg, Payment};
use crate::payments::submit::{Identity, Submission};
use crate::problem::catalogue::Code;
use crate::problem::{Problem, unanswered};
use crate::server::input::{
    JsonBody, KeyHeader, Nothing, OptionalBody, Parsed, Query, Segment, Text,
};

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
    escrow: Option<HoldEscrow>,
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
    pub id: Option<PaymentId>,
    /// For an account with an owner: Ed25519 over the dry run's `signing_hash`, in hexadecimal.
    #[schema(value_type = Option<String>)]
    owner_signature: Option<Signature>,
    joint_signature: Option<PaymentSignatures>,
    /// The most that the payer agrees to pay in fees of policies. An account with keys pays none without
    /// it. A repetition must have the same one.
    #[schema(value_type = Option<String>, pattern = "^[0-9]+$")]
    fee_max: Option<Amount>,
    approval: Option<PaymentSignatures>,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewCapture {
    /// What the hold's merchant gets.
    #[schema(value_type = String, pattern = "^[0-9]+$", example = "500")]
    amount: Amount,
    #[schema(value_type = String, example = "GBP")]
    currency: AssetCode,
    /// What other merchants of its institution get besides, such as a platform's fee. All is paid out
    /// of the hold, or nothing.
    #[schema(max_items = 63)]
    legs: Option<Vec<NewLeg>>,
    #[schema(value_type = Option<String>, min_length = 1, max_length = 1000)]
    description: Option<Description>,
    #[schema(value_type = Option<BTreeMap<String, String>>)]
    metadata: Option<Metadata>,
    /// The SHA-256 hash of a document, such as an invoice. A repetition must have the same one.
    #[schema(value_type = Option<String>, pattern = "^[0-9a-fA-F]{64}$")]
    document: Option<DocumentFingerprint>,
    #[schema(value_type = Option<String>, format = "uuid")]
    pub id: Option<PaymentId>,
    /// For an escrow: the signatures of its keys.
    approval: Option<PaymentSignatures>,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewVoid {
    #[schema(value_type = Option<String>, format = "uuid")]
    pub id: Option<PaymentId>,
    /// For an escrow: the signatures of its keys.
    approval: Option<PaymentSignatures>,
}

#[derive(Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct OfCustomer {
    /// Its payer. With it, only one chain has to answer.
    #[param(value_type = Option<String>, nullable = false)]
    pub customer: Option<Parsed<Account>>,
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
    let hold = body.object::<NewHold>()?.prepare(&caller, key).await?;
    let sent = *hold.payment();
    let held = hold.send(&caller).await?;
    let held = if held.replayed == Some(true) {
        // The ledger alone answers, so that no payment waits for the database.
        let index = caller.api.index().switched_on(false);
        // The hold was made. No failure of a read may suggest otherwise.
        with_state(&caller, &index, held)
            .await
            .map_err(|error| unanswered(Code::NoAnswer, &error))?
    } else {
        caller.api.recent_holds.insert(sent);
        let (state, nothing) = (Some(HoldState::Open.as_str()), Some(Amount::ZERO));
        Payment { state, captured: nothing, released: nothing, ..held }
    };
    Ok(held.submitted())
}

/// Adds what has become of a hold.
pub async fn with_state(
    caller: &Caller,
    index: &Index,
    held: Payment,
) -> Result<Payment, LookupError> {
    let hold = caller.client().find_hold(held.id, Some(held.payer)).await?;
    let status = index.hold_status(&hold).await;
    Ok(Payment {
        state: status.map(|it| it.state.as_str()),
        captured: status.map(|it| it.captured),
        released: status.map(|it| it.released),
        ..held.with_hold(&hold)
    })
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
        let duration = Duration::from_secs(self.seconds);
        let hold = match self.escrow {
            Some(escrow) => Request::escrow(&draft, duration, escrow.checked()?),
            None => Request::hold(&draft, duration),
        };
        Submission::new(hold, self.currency, identity)
            .with_document(self.document)
            .with_texts(self.reference.as_ref(), self.description.as_ref(), self.metadata.as_ref())
            .with_fee_max(self.fee_max)
            .approved(self.approval.as_ref())?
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
    let customer = customer_for(&caller, merchant, query.customer).await?;
    let found = match caller.client().find_hold(id, customer).await {
        Ok(found) if merchant.is_none_or(|own| own == found.payment.credit) => found,
        Err(LookupError::Ask(error)) => return Err(error.into()),
        Err(error) if merchant.is_none() => {
            return Err(lookup_problem(&caller, Code::NotFound, error, customer).await);
        }
        _ => return Err(Code::NotFound.because("the merchant has no such hold")),
    };
    Ok(Json(Hold::of(&caller, &found).await?))
}

/// Pay out of a hold
///
/// It can be captured in several parts, each with its own key. Scope `pay`.
#[utoipa::path(post, path = "/v1/holds/{id}/captures", tag = "holds", params(("id" = String, Path, format = "uuid"), OfCustomer, Headers), request_body = NewCapture, responses(
    (status = 201, body = Payment, description = "Paid, exactly once. `other_legs` has the further legs."),
))]
pub async fn capture_hold(
    caller: Caller,
    Segment(id): Segment<PaymentId>,
    Query(query): Query<OfCustomer>,
    key: KeyHeader,
    body: JsonBody,
) -> Result<Response, Problem> {
    caller.require(Scope::Pay)?;
    let capture = body.object::<NewCapture>()?.prepare(&caller, id, query, key).await?;
    let legs: Vec<_> = capture.request().legs().skip(1).collect();
    let paid = capture.send(&caller).await?;
    // A repetition has the id of the first request.
    let shown = (1..).zip(&legs).map(|(number, leg)| OtherLeg {
        id: paid.id.leg(number),
        payee: leg.credit,
        amount: leg.amount,
    });
    let other_legs = (!legs.is_empty()).then(|| shown.collect());
    Ok(Payment { other_legs, ..paid }.submitted())
}

impl NewCapture {
    pub async fn prepare(
        self,
        caller: &Caller,
        hold: PaymentId,
        query: OfCustomer,
        key: KeyHeader,
    ) -> Result<Submission, Problem> {
        caller.require(Scope::Pay)?;
        let identity = Identity::new(self.id, key.0)?;
        let customer = optional_customer(caller, query.customer).await?;
        let hold = held_payment(caller, hold, customer).await?;
        check_currency(caller, self.currency, hold.asset).await?;
        let legs = self.legs.unwrap_or_default();
        let capture = checked_capture(caller, &hold, self.amount, legs).await?;
        Submission::new(capture, self.currency, identity)
            .with_document(self.document)
            .with_texts(None, self.description.as_ref(), self.metadata.as_ref())
            .approved(self.approval.as_ref())
    }
}

async fn checked_capture(
    caller: &Caller,
    hold: &tributary_client::Payment,
    amount: Amount,
    given: Vec<NewLeg>,
) -> Result<Request, Problem> {
    check_capture_leg_count(given.len())
        .map_err(|rule| Code::InvalidRequest.because(rule).at("legs"))?;
    let (merchant, legs) = (hold.credit, find_legs(caller, given).await?);
    for (index, leg) in legs.iter().enumerate() {
        let rule = if leg.merchant == merchant {
            "the hold's merchant gets `amount`: `legs` are for other merchants"
        } else if !leg.merchant.has_sponsor_of(merchant) {
            "a capture pays only merchants of the institution of the hold's merchant"
        } else {
            continue;
        };
        return Err(Code::InvalidRequest.because(rule).at(format!("legs[{index}].payee")));
    }
    Ok(Request::capture_with_legs(hold, amount, legs))
}

/// Release the rest of a hold
///
/// It needs no body, unless the hold is in escrow. Scope `pay`.
#[utoipa::path(post, path = "/v1/holds/{id}/void", tag = "holds", params(("id" = String, Path, format = "uuid"), OfCustomer, Headers), request_body = Option<NewVoid>, responses(
    (status = 201, body = Payment, description = "The status is `voided`. `void_of` is the hold, `amount` its full amount, and `released` what it had left."),
))]
pub async fn void_hold(
    caller: Caller,
    Segment(id): Segment<PaymentId>,
    Query(query): Query<OfCustomer>,
    key: KeyHeader,
    OptionalBody(body): OptionalBody,
) -> Result<Response, Problem> {
    caller.require(Scope::Pay)?;
    let void = body.object::<NewVoid>()?.prepare(&caller, id, query, key).await?;
    Ok(void.send(&caller).await?.submitted())
}

impl NewVoid {
    pub async fn prepare(
        self,
        caller: &Caller,
        hold: PaymentId,
        query: OfCustomer,
        key: KeyHeader,
    ) -> Result<Submission, Problem> {
        caller.require(Scope::Pay)?;
        let identity = Identity::new(self.id, key.0)?;
        let customer = optional_customer(caller, query.customer).await?;
        let hold = held_payment(caller, hold, customer).await?;
        let currency = caller.currency(hold.asset).await?;
        Submission::new(Request::void(&hold), currency, identity).approved(self.approval.as_ref())
    }
}

impl Caller {
    pub async fn capture(
        &self,
        hold: PaymentId,
        customer: Option<AccountId>,
        amount: Amount,
        legs: &[(AccountId, Amount)],
        key: &str,
    ) -> Result<Payment, Problem> {
        self.require(Scope::Pay)?;
        let hold = held_payment(self, hold, customer).await?;
        let legs = legs.iter().map(|&(merchant, amount)| NewLeg::to(merchant, amount)).collect();
        let capture = checked_capture(self, &hold, amount, legs).await?;
        send(self, capture, Identity::new(None, Some(checked_text(key, "key")?))?).await
    }

    pub async fn void(
        &self,
        hold: PaymentId,
        customer: Option<AccountId>,
        key: &str,
    ) -> Result<Payment, Problem> {
        self.require(Scope::Pay)?;
        let void = Request::void(&held_payment(self, hold, customer).await?);
        send(self, void, Identity::new(None, Some(checked_text(key, "key")?))?).await
    }
}

async fn send(caller: &Caller, request: Request, identity: Identity) -> Result<Payment, Problem> {
    let currency = caller.currency(request.payment().asset).await?;
    Submission::new(request, currency, identity).send(caller).await
}

async fn held_payment(
    caller: &Caller,
    id: PaymentId,
    customer: Option<AccountId>,
) -> Result<tributary_client::Payment, Problem> {
    // Without a customer, only the chains can tell that no other one has used the id.
    if let Some(hold) = customer.and_then(|payer| caller.api.recent_holds.take(id, payer)) {
        return Ok(hold);
    }
    match caller.client().held_payment(id, customer).await {
        Ok(hold) => Ok(hold),
        Err(error) => Err(lookup_problem(caller, Code::UnknownPayment, error, customer).await),
    }
}
