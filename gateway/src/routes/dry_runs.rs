//! `/v1/dry-runs`: checks the request for a payment, hold or split, and moves nothing.

use std::time::Duration;

use axum::Json;
use serde::Serialize;
use tributary_client::{
    AccountClass, AccountId, AccountStatus, AskError, AssetId, Balance, Client, Hash, OutcomeCode,
    Payment, PaymentId, Purpose, new_payment_id,
};
use utoipa::ToSchema;

use super::holds::NewHold;
use super::payments::{Headers, NewPayment};
use super::splits::NewSplit;
use crate::api_keys::Scope;
use crate::caller::Caller;
use crate::input::{JsonBody, KeyHeader, Nothing, Query};
use crate::parties::AccountType;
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
    /// Whether a customer has the amount now. Absent for other payers, and without the scope `read`.
    #[serde(skip_serializing_if = "Option::is_none")]
    is_covered: Option<bool>,
    /// The `code` of a refusal that the accounts give reason for now. Absent if they give none, and
    /// without the scope `read`.
    #[serde(skip_serializing_if = "Option::is_none")]
    refusal: Option<&'static str>,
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
    check(&caller, &request.prepare(&caller).await?).await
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

async fn check(caller: &Caller, submission: &Submission) -> Result<Json<DryRun>, Problem> {
    let (client, legs) = (caller.client(), submission.legs());
    let Payment { id, debit: payer, credit: payee, .. } = *submission.payment();
    let (mut is_covered, mut refusal) = (None, None);
    if caller.require(Scope::Read).is_ok() {
        if payer.class() == AccountClass::User {
            let available = client.holds(payer, None).await?.map(|it| it.value.available);
            let sum = legs.iter().fold(Balance::ZERO, |sum, leg| sum.plus(leg.amount.into()));
            is_covered = Some(available.is_some_and(|it| !it.minus(sum).is_negative()));
        }
        refusal = Box::pin(refusal_of_accounts(&client, &legs)).await?;
        refusal = refusal.or((is_covered == Some(false)).then_some(OutcomeCode::InsufficientFunds));
    }
    let (signing_hash, refusal) =
        (submission.signing_hash(&client), refusal.map(OutcomeCode::as_str));
    let (payer_type, payee_type) = (AccountType::of(payer), AccountType::of(payee));
    Ok(Json(DryRun { id, payer, payer_type, payee, payee_type, signing_hash, is_covered, refusal }))
}

async fn refusal_of_accounts(
    client: &Client,
    legs: &[Payment],
) -> Result<Option<OutcomeCode>, AskError> {
    use OutcomeCode as Code;
    const OF_PAYER: [Code; 3] =
        [Code::UnknownDebitAccount, Code::DebitAccountFrozen, Code::DebitAccountClosed];
    const OF_PAYEE: [Code; 3] =
        [Code::UnknownCreditAccount, Code::CreditAccountFrozen, Code::CreditAccountClosed];
    if legs.iter().any(|leg| leg.amount.is_zero()) {
        return Ok(Some(Code::AmountZero));
    }
    if legs.iter().any(|leg| leg.debit == leg.credit) {
        return Ok(Some(Code::SameAccount));
    }
    let payees = legs.iter().map(|leg| (leg.credit, OF_PAYEE));
    let accounts: Vec<_> = [(legs[0].debit, OF_PAYER)].into_iter().chain(payees).collect();
    for (account, codes) in accounts {
        if let Some(code) = refusal_of(client, account, legs[0].asset, codes).await? {
            return Ok(Some(code));
        }
    }
    Ok(None)
}

async fn refusal_of(
    client: &Client,
    account: AccountId,
    asset: AssetId,
    [unknown, frozen, closed]: [OutcomeCode; 3],
) -> Result<Option<OutcomeCode>, AskError> {
    let found = match account.class() {
        AccountClass::Hf => client.payable_merchant(account).await?.map(|it| (it.asset, it.status)),
        AccountClass::User if client.access().covers(account) => {
            client.account(account).await?.map(|it| (it.value.asset, it.value.status))
        }
        _ => return Ok(None),
    };
    Ok(match found {
        None => Some(unknown),
        Some((own, _)) if own != asset => Some(OutcomeCode::AssetMismatch),
        Some((_, AccountStatus::Frozen)) => Some(frozen),
        // A closed merchant can still give back or withdraw what it has.
        Some(_)
            if account.class() == AccountClass::Hf && closed == OutcomeCode::DebitAccountClosed =>
        {
            None
        }
        Some((_, AccountStatus::Closed)) => Some(closed),
        Some(_) => None,
    })
}
