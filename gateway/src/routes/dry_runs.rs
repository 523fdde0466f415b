//! `/v1/dry-runs`: checks a request that would move or hold money, and moves nothing.

use std::sync::Arc;

use axum::Json;
use serde::Serialize;
use tributary_client::compliance::RuleId;
use tributary_client::{
    AccountClass, AccountId, Amount, AskError, Client, Hash, OutcomeCode, Payment, PaymentId,
    PublicKey, Request, Signers, new_payment_id,
};
use tributary_reports::actions::{Checks, Prediction};
use utoipa::ToSchema;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use super::holds::{NewCapture, NewHold, NewVoid, OfCustomer};
use super::payments::{Headers, NewPayment};
use super::refunds::NewRefund;
use super::splits::NewSplit;
use super::status::OfPayer;
use super::transactions::NewTransaction;
use super::transactions::reversals::NewReversal;
use crate::access::api_keys::Scope;
use crate::access::caller::Caller;
use crate::accounts::parties::AccountType;
use crate::api::Api;
use crate::features::compliance::policies::Rule;
use crate::features::exchange::routes::exchanges::NewExchange;
use crate::payments::submit::Submission;
use crate::problem::Problem;
use crate::server::input::{JsonBody, KeyHeader, Nothing, OptionalBody, Query, Segment};

pub fn described() -> OpenApiRouter<Arc<Api>> {
    OpenApiRouter::new()
        .routes(routes!(dry_run))
        .routes(routes!(dry_run_hold))
        .routes(routes!(dry_run_capture))
        .routes(routes!(dry_run_void))
        .routes(routes!(dry_run_split))
        .routes(routes!(dry_run_refund))
        .routes(routes!(dry_run_transaction))
        .routes(routes!(dry_run_reversal))
        .routes(routes!(dry_run_exchange))
}

#[derive(Serialize, ToSchema)]
pub struct DryRun {
    /// The request's, or a new one.
    #[schema(value_type = String, format = "uuid")]
    id: PaymentId,
    #[schema(value_type = String)]
    payer: AccountId,
    payer_type: AccountType,
    #[schema(value_type = String)]
    payee: AccountId,
    payee_type: AccountType,
    /// The 32 bytes that the account's owner signs, in hexadecimal. They cover id and key.
    #[schema(value_type = String)]
    signing_hash: Hash,
    /// What each of an account's several signers signs. It covers the key and `joint_expires_ms`, but not
    /// the id. Both are absent without a key, and for a payer without keys.
    #[schema(value_type = Option<String>)]
    #[serde(skip_serializing_if = "Option::is_none")]
    joint_hash: Option<Hash>,
    /// That of the request's `joint_signature`, or else almost a day from now.
    #[serde(skip_serializing_if = "Option::is_none")]
    joint_expires_ms: Option<u64>,
    /// Whether a customer has the amount and the fees now. Absent for other payers, and without the scope `read`.
    #[serde(skip_serializing_if = "Option::is_none")]
    is_covered: Option<bool>,
    /// The `code` of a refusal that the accounts, earlier refunds, the policies, the headroom or the supply give
    /// reason for now. Absent if they give none, and without the scope `read`.
    #[serde(skip_serializing_if = "Option::is_none")]
    refusal: Option<&'static str>,
    /// The rule behind `refusal`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    rule: Option<Rule>,
    /// What policies would take from the payer besides the amount. Absent if that is nothing.
    #[serde(skip_serializing_if = "Option::is_none")]
    fees: Option<Vec<DueFee>>,
    /// One for each rule or escrow that demands an approval, also if the request has that.
    #[serde(skip_serializing_if = "Option::is_none")]
    approvals: Option<Vec<NeededApproval>>,
    /// What the keys of `approvals` sign. It covers the key, `fee_max` and `approval_expires_ms`, but not
    /// the id. Both are absent without a key.
    #[schema(value_type = Option<String>)]
    #[serde(skip_serializing_if = "Option::is_none")]
    approval_hash: Option<Hash>,
    /// That of the request's `approval`, or else almost a day from now.
    #[serde(skip_serializing_if = "Option::is_none")]
    approval_expires_ms: Option<u64>,
    /// For people: a name without a type is both a customer's and a merchant's.
    #[serde(skip_serializing_if = "Option::is_none")]
    warning: Option<&'static str>,
}

#[derive(Serialize, ToSchema)]
pub struct DueFee {
    #[schema(value_type = String)]
    payee: AccountId,
    #[schema(value_type = String, pattern = "^[0-9]+$")]
    amount: Amount,
}

#[derive(Serialize, ToSchema)]
pub struct NeededApproval {
    #[schema(value_type = Vec<String>)]
    keys: Vec<PublicKey>,
    /// How many of them must sign `approval_hash`.
    threshold: u16,
    /// Absent for an escrow, and without the scope `read`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    rule: Option<Rule>,
}

/// Check a payment without making it
///
/// It checks the request, and both accounts as far as you may read them. It promises nothing: only
/// the payment itself is decided by the ledger.
#[utoipa::path(post, path = "/v1/dry-runs", tag = "payments", params(Headers), request_body = NewPayment, responses(
    (status = 200, body = DryRun, description = "The request would be submitted."),
))]
pub async fn dry_run(
    caller: Caller,
    _: Query<Nothing>,
    key: KeyHeader,
    body: JsonBody,
) -> Result<Json<DryRun>, Problem> {
    let mut request = body.object::<NewPayment>()?.with_key(key)?;
    request.id.get_or_insert_with(new_payment_id);
    let submission = match request.to {
        Some(_) => {
            Box::pin(crate::features::messages::routes::payees::prepare(request, &caller)).await?.0
        }
        None => request.prepare(&caller).await?,
    };
    check(&caller, &submission).await
}

/// Check a hold without making it
#[utoipa::path(post, path = "/v1/dry-runs/holds", tag = "holds", params(Headers), request_body = NewHold, responses(
    (status = 200, body = DryRun, description = "The request would be submitted."),
))]
pub async fn dry_run_hold(
    caller: Caller,
    _: Query<Nothing>,
    key: KeyHeader,
    body: JsonBody,
) -> Result<Json<DryRun>, Problem> {
    let mut request = body.object::<NewHold>()?;
    request.id.get_or_insert_with(new_payment_id);
    check(&caller, &request.prepare(&caller, key).await?).await
}

/// Check a capture without making it
#[utoipa::path(post, path = "/v1/dry-runs/holds/{id}/captures", tag = "holds", params(("id" = String, Path, format = "uuid"), OfCustomer, Headers), request_body = NewCapture, responses(
    (status = 200, body = DryRun, description = "The request would be submitted. `approvals` has the keys of an escrow."),
))]
pub async fn dry_run_capture(
    caller: Caller,
    Segment(id): Segment<PaymentId>,
    Query(query): Query<OfCustomer>,
    key: KeyHeader,
    body: JsonBody,
) -> Result<Json<DryRun>, Problem> {
    let mut request = body.object::<NewCapture>()?;
    request.id.get_or_insert_with(new_payment_id);
    check(&caller, &request.prepare(&caller, id, query, key).await?).await
}

/// Check a void without making it
#[utoipa::path(post, path = "/v1/dry-runs/holds/{id}/void", tag = "holds", params(("id" = String, Path, format = "uuid"), OfCustomer, Headers), request_body = Option<NewVoid>, responses(
    (status = 200, body = DryRun, description = "The request would be submitted. `approvals` has the keys of an escrow."),
))]
pub async fn dry_run_void(
    caller: Caller,
    Segment(id): Segment<PaymentId>,
    Query(query): Query<OfCustomer>,
    key: KeyHeader,
    OptionalBody(body): OptionalBody,
) -> Result<Json<DryRun>, Problem> {
    let mut request = body.object::<NewVoid>()?;
    request.id.get_or_insert_with(new_payment_id);
    check(&caller, &request.prepare(&caller, id, query, key).await?).await
}

/// Check a split without making it
#[utoipa::path(post, path = "/v1/dry-runs/splits", tag = "payments", params(Headers), request_body = NewSplit, responses(
    (status = 200, body = DryRun, description = "The request would be submitted. `payee` is the first leg's."),
))]
pub async fn dry_run_split(
    caller: Caller,
    _: Query<Nothing>,
    key: KeyHeader,
    body: JsonBody,
) -> Result<Json<DryRun>, Problem> {
    let mut request = body.object::<NewSplit>()?;
    request.id.get_or_insert_with(new_payment_id);
    check(&caller, &request.prepare(&caller, key).await?).await
}

/// Check a refund without making it
///
/// It tells whether enough of the payment is left, what policies say, and what their signers must approve.
#[utoipa::path(post, path = "/v1/dry-runs/refunds", tag = "payments", params(Headers), request_body = NewRefund, responses(
    (status = 200, body = DryRun, description = "The request would be submitted. `payer` is the merchant."),
))]
pub async fn dry_run_refund(
    caller: Caller,
    _: Query<Nothing>,
    KeyHeader(key): KeyHeader,
    body: JsonBody,
) -> Result<Json<DryRun>, Problem> {
    let mut request = NewRefund::read(&caller, &body)?;
    request.id.get_or_insert_with(new_payment_id);
    check(&caller, &request.prepare(&caller, key).await?.0).await
}

/// Check a transaction without making it
#[utoipa::path(post, path = "/v1/dry-runs/transactions", tag = "payments", params(Headers), request_body = NewTransaction, responses(
    (status = 200, body = DryRun, description = "The request would be submitted. It does not tell whether the payers have the money."),
))]
pub async fn dry_run_transaction(
    caller: Caller,
    _: Query<Nothing>,
    key: KeyHeader,
    body: JsonBody,
) -> Result<Json<DryRun>, Problem> {
    let mut request = body.object::<NewTransaction>()?;
    request.id.get_or_insert_with(new_payment_id);
    check(&caller, &request.prepare(&caller, key).await?).await
}

/// Check a reversal without making it
#[utoipa::path(post, path = "/v1/dry-runs/transactions/{id}/reversals", tag = "payments", params(("id" = String, Path, format = "uuid"), OfPayer, Headers), request_body = Option<NewReversal>, responses(
    (status = 200, body = DryRun, description = "The request would be submitted. It does not tell whether the payers have the money."),
))]
pub async fn dry_run_reversal(
    caller: Caller,
    Segment(id): Segment<PaymentId>,
    Query(query): Query<OfPayer>,
    key: KeyHeader,
    OptionalBody(body): OptionalBody,
) -> Result<Json<DryRun>, Problem> {
    let mut request = body.object::<NewReversal>()?;
    request.id.get_or_insert_with(new_payment_id);
    check(&caller, &request.prepare(&caller, id, query, key).await?).await
}

/// Check an exchange without making it
///
/// It checks the payer's money, and the policies of your customers. It checks neither the quote nor the dealers.
#[utoipa::path(post, path = "/v1/dry-runs/exchanges", tag = "exchange", params(Headers), request_body = NewExchange, responses(
    (status = 200, body = DryRun, description = "The request would be submitted."),
))]
pub async fn dry_run_exchange(
    caller: Caller,
    _: Query<Nothing>,
    key: KeyHeader,
    body: JsonBody,
) -> Result<Json<DryRun>, Problem> {
    let mut request = body.object::<NewExchange>()?;
    request.id.get_or_insert_with(new_payment_id);
    check(&caller, &Box::pin(request.prepare(&caller, key)).await?).await
}

pub(super) async fn check(
    caller: &Caller,
    submission: &Submission,
) -> Result<Json<DryRun>, Problem> {
    submission.check_rights(caller)?;
    let (client, request) = (caller.client(), submission.request());
    let Payment { id, debit: payer, credit: payee, .. } = request.sent();
    let checks = Checks {
        accounts: caller.require(Scope::Read).is_ok(),
        merchant_orders: caller.api.policies.has_regulators(),
        approvals: true,
    };
    let Prediction { ruling, is_covered, refusal, rule, exceeded_period, escrows, .. } =
        Prediction::read(&client, request, checks).await?;
    if let Some(limit) = exceeded_period {
        let rule = format!("a hold lasts at most {} seconds", limit.as_secs());
        return Err(Problem::new(OutcomeCode::PeriodTooLong, rule).at("seconds"));
    }
    // No signature could make up for it, so there is no hash to sign.
    if escrows.iter().any(|it| !it.accepts_document(request.terms())) {
        let rule = match request.terms().document {
            Some(_) => "the document differs from the hold's `escrow.document`",
            None => "the escrow needs its document: send the hold's `escrow.document`",
        };
        return Err(Problem::new(OutcomeCode::ApprovalMissing, rule).at("document"));
    }
    let fees = Vec::from_iter(
        ruling.fees.iter().map(|it| DueFee { payee: it.merchant, amount: it.amount }),
    );
    let mut approvals = Vec::new();
    for (id, Signers { keys, threshold, .. }) in &ruling.approvals {
        let rule = name(caller, Some(*id)).await?;
        approvals.push(NeededApproval { keys: keys.clone(), threshold: *threshold, rule });
    }
    for Signers { keys, threshold, .. } in escrows.into_iter().map(|it| it.signers) {
        approvals.push(NeededApproval { keys, threshold, rule: None });
    }
    let (joint_hash, joint_expires_ms) = Box::pin(to_sign_jointly(&client, request)).await?.unzip();
    let given = request.terms().approval.as_ref().map(|it| it.expires);
    let expires = given.or(client.joint_expiry(request)).filter(|_| !approvals.is_empty());
    let to_approve =
        |it| (request.approval_hash(client.cluster(), client.institution(), it), it.get());
    let (approval_hash, approval_expires_ms) = expires.map(to_approve).unzip();
    Ok(Json(DryRun {
        id,
        payer,
        payer_type: AccountType::of(payer),
        payee,
        payee_type: AccountType::of(payee),
        signing_hash: request.signing_hash(client.cluster()),
        joint_hash,
        joint_expires_ms,
        is_covered,
        refusal: refusal.map(OutcomeCode::as_str),
        rule: name(caller, rule).await?,
        fees: (!ruling.fee_sum().is_zero()).then_some(fees),
        approvals: (!approvals.is_empty()).then_some(approvals),
        approval_hash,
        approval_expires_ms,
        warning: submission.warning(),
    }))
}

/// `None` also while the HF chain does not answer.
async fn name(caller: &Caller, id: Option<RuleId>) -> Result<Option<Rule>, AskError> {
    let Some(id) = id.filter(|_| caller.may_learn_rules()) else { return Ok(None) };
    match Box::pin(caller.client().compliance().name_rule(id)).await {
        Err(AskError::Unreachable { .. }) => Ok(None),
        read => Ok(read?.map(Rule::from)),
    }
}

/// The hash and its expiry.
async fn to_sign_jointly(
    client: &Client,
    request: &Request,
) -> Result<Option<(Hash, u64)>, AskError> {
    let (payer, given) = (request.payment().debit, request.terms().joint_signature.as_ref());
    let expires = given.map(|it| it.expires).or(client.joint_expiry(request));
    // The payer of a hold has signed that, and can be another institution's.
    let purpose = &request.terms().purpose;
    let is_held = purpose.named_hold().is_some()
        || purpose
            .transaction()
            .is_some_and(|it| it.legs.iter().all(|leg| leg.payer != payer || leg.has_hold()));
    let Some(expires) = expires.filter(|_| payer.class() == AccountClass::User && !is_held) else {
        return Ok(None);
    };
    let signers = match client.admin().signers(payer).await {
        // Released routers and nodes know no signers.
        Err(AskError::Refused(_)) => None,
        read => read?,
    };
    let hash =
        |version| request.joint_hash(client.cluster(), client.institution(), version, expires);
    Ok(signers.map(|it| (hash(it.version), expires.get())))
}
