//! `/v1/credit-lines`: sets an account's credit line, and writes off its debt.

use axum::Json;
use serde::Deserialize;
use tributary_client::{AccountId, Amount, AssetCode, CreditChange, CreditTerms, WriteOff};
use tributary_reports::CreditSummary;
use utoipa::ToSchema;

use super::first_uses::asset_of;
use crate::access::api_keys::Scope;
use crate::access::caller::Caller;
use crate::accounts::Account;
use crate::accounts::onboarding::{CreditLine, own_account};
use crate::accounts::parties::TypedAccount;
use crate::problem::catalogue::Code;
use crate::problem::{Problem, unanswered};
use crate::server::input::{JsonBody, Nothing, Parsed, Query};

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(example = json!({"account": {"customer": "c1"}, "lender": "m2", "limit": "5000", "currency": "GBP"}))]
pub struct NewCreditLine {
    account: TypedAccount,
    /// The name or id of your merchant that pays the loans.
    #[schema(value_type = String)]
    lender: Parsed<Account>,
    /// The most that the account may owe. A limit below the debt only stops new loans.
    #[schema(value_type = String, pattern = "^[0-9]+$")]
    limit: Amount,
    #[schema(value_type = String)]
    currency: AssetCode,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(example = json!({"account": {"customer": "c1"}, "amount": "300", "written_off_before": "0", "currency": "GBP"}))]
pub struct NewWriteOff {
    account: TypedAccount,
    #[schema(value_type = String, pattern = "^[0-9]+$")]
    amount: Amount,
    /// The line's `written_off` before this request. With it, a repetition writes off nothing more.
    #[schema(value_type = String, pattern = "^[0-9]+$")]
    written_off_before: Amount,
    #[schema(value_type = String)]
    currency: AssetCode,
}

/// Set a credit line
///
/// Only legs with `credit` use it, and later income repays the debt. Scopes `credit` and `accounts`.
#[utoipa::path(post, path = "/v1/credit-lines", tag = "accounts", request_body = NewCreditLine, responses(
    (status = 200, body = CreditLine, description = "The line as it is now."),
))]
pub async fn set_credit_line(
    caller: Caller,
    _: Query<Nothing>,
    body: JsonBody,
) -> Result<Json<CreditLine>, Problem> {
    let NewCreditLine { account, lender, limit, currency } = body.object()?;
    let account = borrower(&caller, &account, currency).await?;
    caller.check_amount(limit, currency).map_err(|it| it.at("limit"))?;
    let lender = caller.merchant(lender.0).await.map_err(|it| it.at("lender"))?;
    let act = format!("set a credit line of {}", caller.amount_text(limit, currency));
    let set = CreditChange::Set(CreditTerms { lender, limit });
    let [limit, debt, written_off] = [Amount::ZERO; 3];
    let removed = CreditSummary { lender, limit, debt, written_off };
    Ok(Json(apply(&caller, account, set, &act).await?.unwrap_or(removed).into()))
}

/// Write off a debt
///
/// No money moves: the lender bears the loss. Scopes `credit` and `accounts`.
#[utoipa::path(post, path = "/v1/credit-lines/write-offs", tag = "accounts", request_body = NewWriteOff, responses(
    (status = 200, body = CreditLine, description = "The line as it is now."),
))]
pub async fn write_off_debt(
    caller: Caller,
    _: Query<Nothing>,
    body: JsonBody,
) -> Result<Json<CreditLine>, Problem> {
    let NewWriteOff { account, amount, written_off_before, currency } = body.object()?;
    let account = borrower(&caller, &account, currency).await?;
    caller.check_amount(amount, currency)?;
    let act = format!("write off {}", caller.amount_text(amount, currency));
    let write_off = CreditChange::WriteOff(WriteOff { amount, written_off_before });
    let line = apply(&caller, account, write_off, &act).await?;
    Ok(Json(line.ok_or_else(|| unanswered(Code::NoAnswer, &"the line was not found"))?.into()))
}

/// Demands both scopes, so that a checkout cannot raise its own limit.
async fn borrower(
    caller: &Caller,
    account: &TypedAccount,
    currency: AssetCode,
) -> Result<AccountId, Problem> {
    caller.require(Scope::Credit)?;
    caller.require(Scope::Accounts)?;
    let id = account.find(caller, "account").await?;
    own_account(caller, id.class(), Account::Id(id)).await?;
    let own = caller.currency(asset_of(caller, id, "account").await?).await?;
    if own != currency {
        return Err(Code::InvalidRequest
            .because(format!("the account is in {own}"))
            .at("currency"));
    }
    Ok(id)
}

async fn apply(
    caller: &Caller,
    account: AccountId,
    change: CreditChange,
    act: &str,
) -> Result<Option<CreditSummary>, Problem> {
    caller.log_act(act, &account.to_string()).await?;
    let client = caller.client();
    Box::pin(client.admin().change_credit(account, change)).await?;
    // The change is made. No failure of a read may suggest otherwise.
    let line = client.credit_line(account).await.map_err(|it| unanswered(Code::NoAnswer, &it))?;
    Ok(line.map(|it| CreditSummary::from(&it.value)))
}
