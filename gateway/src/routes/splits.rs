//! `/v1/splits`: one customer pays several merchants, all or none.

use axum::Json;
use axum::http::StatusCode;
use serde::{Deserialize, Serialize};
use tributary_client::{
    AccountId, Amount, AssetCode, DocumentFingerprint, Leg, Link, LookupError, OutcomeCode,
    PaymentDraft, PaymentId, Request, SPLIT_LEGS_MAX,
};
use tributary_database::texts::{Description, Metadata};
use tributary_reports::times::iso;
use tributary_types::Signature;
use utoipa::ToSchema;

use super::holds::OfCustomer;
use super::payments::{Headers, reference};
use super::refunds::{lookup_problem, optional_customer};
use super::signers::PaymentSignatures;
use crate::access::api_keys::Scope;
use crate::access::caller::Caller;
use crate::accounts::Account;
use crate::accounts::parties::AccountType;
use crate::features::compliance::policies::{Fee, PaidFees};
use crate::payments::money::{Annotation, SplitRefund, SplitRefundStatus};
use crate::payments::payment::Payment;
use crate::payments::submit::{Identity, Submission};
use crate::problem::Problem;
use crate::problem::catalogue::Code;
use crate::server::input::{
    JsonBody, KeyHeader, Nothing, OptionalBody, Parsed, Query, Segment, Text,
};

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
#[serde(deny_unknown_fields, expecting = "a leg")]
pub struct NewLeg {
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
    #[schema(value_type = String)]
    payer: AccountId,
    /// The total of `legs`.
    #[schema(value_type = String, pattern = "^[0-9]+$")]
    amount: Amount,
    #[schema(value_type = String)]
    currency: AssetCode,
    /// When reading: the total of the legs' `amount_refunded`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, pattern = "^[0-9]+$")]
    amount_refunded: Option<Amount>,
    /// The hold that paid it.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, format = "uuid")]
    capture_of: Option<PaymentId>,
    /// What policies have taken from the payer besides `amount`. Absent if that is nothing.
    #[serde(skip_serializing_if = "Option::is_none")]
    fees: Option<Vec<Fee>>,
    /// `true` if it may have fees, which could not be read. Read it again.
    #[serde(skip_serializing_if = "Option::is_none")]
    fees_missing: Option<bool>,
    /// In the reply to a submission: an earlier one paid it, and this one paid nothing.
    #[serde(skip_serializing_if = "Option::is_none")]
    replayed: Option<bool>,
    /// `false` if it has further legs, which are between other institutions.
    is_complete: bool,
}

impl NewLeg {
    pub const fn to(merchant: AccountId, amount: Amount) -> Self {
        Self { payee: Parsed(Account::Id(merchant)), payee_type: None, amount }
    }
}

impl Split {
    /// There is at least one leg, and the ledger has limited their amounts.
    fn of(id: PaymentId, legs: Vec<Payment>, is_complete: bool, fees: PaidFees) -> Self {
        let Payment { payer, currency, capture_of, replayed, .. } = legs[0];
        let amount = Amount::new(legs.iter().map(|it| it.amount.get()).sum());
        let refunded: Option<u128> = legs.iter().map(|it| Some(it.amount_refunded?.get())).sum();
        let amount_refunded = refunded.map(Amount::new);
        let PaidFees { fees, is_missing: fees_missing } = fees;
        Self {
            id,
            legs,
            payer,
            amount,
            currency,
            amount_refunded,
            capture_of,
            fees,
            fees_missing,
            replayed,
            is_complete,
        }
    }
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
    let mut paid = split.send(&caller).await?;
    // The fees belong to the whole split, and to none of its legs.
    let fees = PaidFees { fees: paid.fees.take(), is_missing: paid.fees_missing.take() };
    // A repetition has the id of the first request.
    let legs = (0..).zip(legs).map(|(number, leg)| Payment {
        id: paid.id.leg(number),
        payee: leg.credit,
        amount: leg.amount,
        ..paid.clone()
    });
    Ok((paid.http_status(), Json(Split::of(paid.id, legs.collect(), true, fees))))
}

/// Read a split, or a capture with its legs
///
/// It takes the id of any leg. Another payment to a merchant reads as one leg. Scope `read`.
#[utoipa::path(get, path = "/v1/splits/{id}", tag = "payments", params(("id" = String, Path, format = "uuid"), OfCustomer), responses(
    (status = 200, body = Split, description = "All are paid."),
))]
pub async fn get_split(
    caller: Caller,
    Segment(id): Segment<PaymentId>,
    Query(query): Query<OfCustomer>,
) -> Result<Json<Split>, Problem> {
    caller.require(Scope::Read)?;
    let customer = optional_customer(&caller, query.customer).await?;
    let (client, split) = (caller.client(), caller.split(id, customer, Code::NotFound).await?);
    let is_split = split.legs.len() > 1 || !split.is_complete;
    let mut legs = Vec::new();
    for leg in &split.legs {
        let link = split.capture_of.filter(|_| leg.id == split.id).map(Link::CaptureOf);
        let link = link.or(is_split.then_some(Link::LegOf(split.id)));
        let amount_refunded = client.refunded_if_kept(leg, split.time).await?;
        let shown =
            Payment::new(leg, caller.currency(leg.asset).await?, OutcomeCode::Committed, link);
        legs.push(Payment { time: Some(iso(split.time)), amount_refunded, ..shown });
    }
    caller.fill(legs.iter_mut().collect()).await;
    let first = tributary_client::Payment { id: split.id, ..split.legs[0] };
    let fees = caller.fees_of(&first, None).await;
    Ok(Json(Split::of(split.id, legs, split.is_complete, fees)))
}

/// Refund what is left of every leg of a split or capture
///
/// Each merchant pays its own refund, so some legs can fail. It needs no key: a repetition pays no
/// leg twice, and tries the failed ones again. Scope `refund`.
#[utoipa::path(post, path = "/v1/splits/{id}/refunds", tag = "payments", params(("id" = String, Path, format = "uuid"), OfCustomer), request_body = Option<Annotation>, responses(
    (status = 201, body = SplitRefund, description = "No leg has anything left."),
    (status = 202, body = SplitRefund, description = "A leg waits for its merchant's money. Repeat the request."),
    (status = 207, body = SplitRefund, description = "Not all is refunded: read each leg's `status`."),
))]
pub async fn refund_split(
    caller: Caller,
    Segment(id): Segment<PaymentId>,
    Query(query): Query<OfCustomer>,
    OptionalBody(body): OptionalBody,
) -> Result<(StatusCode, Json<SplitRefund>), Problem> {
    caller.require(Scope::Refund)?;
    let texts: Annotation = body.object()?;
    let customer = optional_customer(&caller, query.customer).await?;
    let refund = caller.refund_split_with(id, customer, &texts).await?;
    let status = match refund.status {
        SplitRefundStatus::Refunded => StatusCode::CREATED,
        SplitRefundStatus::Pending => StatusCode::ACCEPTED,
        SplitRefundStatus::Incomplete => StatusCode::MULTI_STATUS,
    };
    Ok((status, Json(refund)))
}

impl Caller {
    pub(crate) async fn split(
        &self,
        id: PaymentId,
        customer: Option<AccountId>,
        if_unknown: Code,
    ) -> Result<tributary_client::Split, Problem> {
        match self.client().find_split(id, customer).await {
            // Only the last leg of an exchange is a payment that a merchant pays.
            Ok(split) if split.legs[0].debit.is_merchant() => Err(if_unknown
                .because(LookupError::IsExchange(id))
                .and(format!("read it at /v1/exchanges/{id}"))),
            Ok(split) => Ok(split),
            Err(error) => Err(lookup_problem(self, if_unknown, error, customer).await),
        }
    }
}

pub async fn find_legs(caller: &Caller, given: Vec<NewLeg>) -> Result<Vec<Leg>, Problem> {
    let mut legs = Vec::new();
    for (index, NewLeg { payee, payee_type, amount }) in given.into_iter().enumerate() {
        AccountType::Merchant.check(payee_type, &format!("legs[{index}].payee_type"))?;
        let merchant = caller.merchant(payee.0).await;
        let merchant = merchant.map_err(|it| it.at(format!("legs[{index}].payee")))?;
        legs.push(Leg { merchant, amount });
    }
    Ok(legs)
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
        let mut legs = find_legs(caller, self.legs).await?;
        let first = legs.remove(0);
        let draft = PaymentDraft::between(payer, first.merchant, first.amount, asset);
        let draft = draft.with_reference(reference(self.reference.as_ref()));
        let split = Request::split(&draft, legs);
        Submission::new(split, self.currency, identity)
            .with_document(self.document)
            .with_texts(self.reference.as_ref(), self.description.as_ref(), self.metadata.as_ref())
            .with_fee_max(self.fee_max)
            .approved(self.approval.as_ref())?
            .signed_jointly(self.joint_signature.as_ref())?
            .signed(self.owner_signature)
    }
}
