//! `/v1/dry-runs`: checks the request for a payment, hold, split, refund or exchange, and moves nothing.

use std::time::Duration;

use axum::Json;
use serde::Serialize;
use tributary_client::compliance::RuleId;
use tributary_client::party::{Party, check_accounts, check_payee_is_active};
use tributary_client::{
    AccountClass, AccountId, AskError, Backing, Balance, Charter, Client, Hash, OutcomeCode,
    Payment, PaymentId, PaymentKind, Purpose, Request, new_payment_id,
};
use utoipa::ToSchema;

use super::exchanges::NewExchange;
use super::holds::NewHold;
use super::payments::{Headers, NewPayment};
use super::refunds::NewRefund;
use super::splits::NewSplit;
use crate::api_keys::Scope;
use crate::caller::Caller;
use crate::clearing::headroom_of;
use crate::input::{JsonBody, KeyHeader, Nothing, Query};
use crate::limits::CHAIN_ANSWER_TIME_MAX;
use crate::parties::AccountType;
use crate::policies::Rule;
use crate::policies::prediction::{self, DueFee, NeededApproval, Prediction};
use crate::problem::Problem;
use crate::submit::Submission;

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
    /// The `code` of a refusal that the accounts, the policies, the headroom or the supply give reason for
    /// now. Absent if they give none, and without the scope `read`.
    #[serde(skip_serializing_if = "Option::is_none")]
    refusal: Option<&'static str>,
    /// The rule behind `refusal`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    rule: Option<Rule>,
    /// What policies would take from the payer besides the amount. Absent if that is nothing.
    #[serde(skip_serializing_if = "Option::is_none")]
    fees: Option<Vec<DueFee>>,
    /// One for each rule that demands an approval, also if the request has that.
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
        Some(_) => Box::pin(super::payees::prepare(request, &caller)).await?.0,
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
    let hold = request.prepare(&caller, key).await?;
    if let Purpose::Hold { duration_ms } = *hold.purpose()
        && let Some(limit) = caller.client().longest_hold(hold.payment().debit).await?
        && Duration::from_millis(duration_ms) > limit
    {
        let rule = format!("a hold lasts at most {} seconds", limit.as_secs());
        return Err(Problem::new(OutcomeCode::PeriodTooLong, rule).at("seconds"));
    }
    check(&caller, &hold).await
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
/// It tells what policies say, and what their signers must approve. It does not check how much of the
/// payment is left.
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

/// Check an exchange without making it
///
/// It tells what the payer's money and policies say. It checks neither the quote nor the other accounts.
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
    let prediction = Box::pin(Prediction::read(caller, request)).await?;
    let Verdict { is_covered, refusal, rule } = match caller.require(Scope::Read) {
        Ok(()) => Box::pin(verdict(caller, request, &prediction)).await?,
        Err(_) => Verdict::default(),
    };
    let (joint_hash, joint_expires_ms) = Box::pin(to_sign_jointly(&client, request)).await?.unzip();
    let (approval_hash, approval_expires_ms) = prediction.to_approve(&client, request).unzip();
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
        rule: prediction::name(caller, rule).await?,
        fees: prediction.fees(),
        approvals: prediction.approvals(caller).await?,
        approval_hash,
        approval_expires_ms,
        warning: submission.warning(),
    }))
}

#[derive(Default)]
struct Verdict {
    is_covered: Option<bool>,
    refusal: Option<OutcomeCode>,
    rule: Option<RuleId>,
}

/// The first refusal, in the ledger's order of checks.
async fn verdict(
    caller: &Caller,
    request: &Request,
    prediction: &Prediction,
) -> Result<Verdict, AskError> {
    let (client, legs) = (caller.client(), request.legs().collect::<Vec<_>>());
    let (payer, fees) = (request.sent().debit, prediction.fee_sum());
    let is_exchange = request.terms().purpose.exchange().is_some();
    let (mut has_amount, mut is_covered, mut has_keys) = (None, None, false);
    if payer.class() == AccountClass::User {
        let available = client.holds(payer, None).await?.map(|it| it.value.available);
        let rest =
            available.map(|it| it.minus(prediction.blocked_amount().into()).minus(request.total()));
        has_amount = Some(rest.is_some_and(|it| !it.is_negative()));
        is_covered = Some(rest.is_some_and(|it| !it.minus(fees.into()).is_negative()));
        has_keys = !fees.is_zero() && client.admin().signers(payer).await?.is_some();
    }
    let lacking =
        |has: Option<bool>| (has == Some(false)).then_some(OutcomeCode::InsufficientFunds);
    let of_accounts =
        if is_exchange { None } else { Box::pin(refusal_of_accounts(&client, &legs)).await? };
    let early = of_accounts.or(prediction.refusal_by_order()).or(lacking(has_amount));
    let found = (early.map(|code| (code, None)))
        .or_else(|| prediction.refusal(&client, request, has_keys))
        .or(lacking(is_covered).map(|code| (code, None)));
    if found.is_some() || is_exchange {
        let (refusal, rule) = found.unzip();
        return Ok(Verdict { is_covered, refusal, rule: rule.flatten() });
    }
    let hurried = client.with_deadline(CHAIN_ANSWER_TIME_MAX.min(caller.wait));
    let refusal = match Box::pin(refusal_of_scheme(&hurried, &legs)).await {
        // Released programs know no schemes, and payments go on while the HF chain is down.
        Err(AskError::Refused(_) | AskError::Unreachable { .. }) => None,
        read => read?,
    };
    Ok(Verdict { is_covered, refusal, rule: None })
}

/// The hash and its expiry.
async fn to_sign_jointly(
    client: &Client,
    request: &Request,
) -> Result<Option<(Hash, u64)>, AskError> {
    let (payer, given) = (request.payment().debit, request.terms().joint_signature.as_ref());
    let expires = given.map(|it| it.expires).or(client.joint_expiry(request));
    let Some(expires) = expires.filter(|_| payer.class() == AccountClass::User) else {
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

/// Checks the payer and then each payee by the ledger's own rules.
async fn refusal_of_accounts(
    client: &Client,
    legs: &[Payment],
) -> Result<Option<OutcomeCode>, AskError> {
    if legs.iter().any(|leg| leg.amount.is_zero()) {
        return Ok(Some(OutcomeCode::AmountZero));
    }
    if legs.iter().any(|leg| leg.debit == leg.credit) {
        return Ok(Some(OutcomeCode::SameAccount));
    }
    let charter = read_charter(client, &legs[0]).await?;
    if charter.as_ref().is_some_and(|it| it.is_suspended(client.institution())) {
        return Ok(Some(OutcomeCode::Unauthorized));
    }
    let payer = read_party(client, legs[0].debit, OutcomeCode::UnknownDebitAccount).await?;
    if let Err(code) = payer.and_then(|payer| check_accounts(&legs[0], payer, None)) {
        return Ok(Some(code));
    }
    for leg in legs {
        let payee = read_party(client, leg.credit, OutcomeCode::UnknownCreditAccount).await?;
        let checked = payee.and_then(|payee| check_accounts(leg, None, payee));
        if let Err(code) = checked.and_then(|()| check_payee_is_active(leg, charter.as_ref())) {
            return Ok(Some(code));
        }
    }
    Ok(None)
}

/// Finds a wrong issuer, and an amount beyond the whole supply or headroom by the chains' last reports.
async fn refusal_of_scheme(
    client: &Client,
    legs: &[Payment],
) -> Result<Option<OutcomeCode>, AskError> {
    let Payment { kind, asset, debit, credit, amount, .. } = legs[0];
    let to_others = legs.iter().filter(|it| !it.debit.has_sponsor_of(it.credit));
    let owed: Balance = to_others.map(|it| Balance::from(it.amount)).sum();
    if owed.is_zero() && !matches!(kind, PaymentKind::Issue | PaymentKind::Redeem) {
        return Ok(None);
    }
    let Some(scheme) = client.clearing().scheme(asset).await? else { return Ok(None) };
    let exceeds = match (scheme.backing, kind) {
        (Backing::Issuer((issuer, _)), PaymentKind::Redeem) if credit.institution() != issuer => {
            return Ok(Some(OutcomeCode::Unauthorized));
        }
        (Backing::Issuer((issuer, _)), PaymentKind::Issue) if debit.institution() != issuer => {
            return Ok(Some(OutcomeCode::Unauthorized));
        }
        (Backing::Issuer((_, most)), PaymentKind::Issue) => {
            Balance::of(scheme.issued, scheme.redeemed) > Balance::of(most, amount)
        }
        (Backing::Agent(_), _) if !owed.is_zero() && client.access().covers(debit) => {
            owed > headroom_of(client, asset, debit.institution()).await?.level.headroom
        }
        _ => false,
    };
    Ok((exceeds && scheme.is_enforced).then_some(OutcomeCode::NoHeadroom))
}

/// Of the chain that would execute the payment.
async fn read_charter(client: &Client, payment: &Payment) -> Result<Option<Charter>, AskError> {
    let user =
        [payment.debit, payment.credit].into_iter().find(|it| it.class() == AccountClass::User);
    let chain = user.map_or(client.genesis().hf_chain(), |user| client.chain_of(user));
    match client.admin().charter(chain).await {
        // Released routers and nodes know no charter.
        Err(AskError::Refused(_)) => Ok(None),
        read => read,
    }
}

/// Gives `unknown` if the account does not exist, and no party if the caller may not read it.
async fn read_party(
    client: &Client,
    account: AccountId,
    unknown: OutcomeCode,
) -> Result<Result<Option<Party>, OutcomeCode>, AskError> {
    let found = match account.class() {
        AccountClass::Hf => client.payable_merchant(account).await?.map(|it| (it.asset, it.status)),
        AccountClass::User if client.access().covers(account) => {
            client.account(account).await?.map(|it| (it.value.asset, it.value.status))
        }
        _ => return Ok(Ok(None)),
    };
    Ok(found.map(|(asset, status)| Some(Party { asset, status })).ok_or(unknown))
}
