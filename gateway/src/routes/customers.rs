//! `/v1/customers`: opens and reads the accounts of customers.

use axum::Json;
use axum::http::StatusCode;
use serde::{Deserialize, Serialize};
use tributary_client::{
    AccountId, AccountName, AccountStatus, Amount, AssetCode, Balance, NewUser, OutcomeCode,
    PublicKey,
};
use utoipa::ToSchema;

use crate::accounts::{Account, in_path, no_such_account};
use crate::api_keys::Scope;
use crate::caller::Caller;
use crate::catalogue::Code;
use crate::input::{JsonBody, Nothing, Query, Segment};
use crate::problem::Problem;

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewCustomer {
    /// Unique among your customers. Only a hash of it is stored, so the gateway cannot list them.
    #[schema(value_type = String, pattern = "^[!-~]{1,32}$", example = "ann")]
    name: AccountName,
    #[schema(value_type = String, example = "GBP")]
    currency: AssetCode,
    /// An Ed25519 key in hexadecimal. With it, every debit needs `owner_signature`.
    #[schema(value_type = Option<String>)]
    owner: Option<PublicKey>,
    /// Selects the operator's placement rules.
    #[schema(value_type = Option<String>, pattern = "^[!-~]{1,32}$")]
    purpose: Option<AccountName>,
}

#[derive(Serialize, ToSchema)]
pub struct Opened {
    #[schema(value_type = String)]
    pub id: AccountId,
    #[schema(value_type = String)]
    pub name: AccountName,
    #[schema(value_type = String)]
    pub currency: AssetCode,
    /// `open`, or `frozen` for an account that existed.
    #[schema(value_type = String)]
    pub status: AccountStatus,
}

impl Opened {
    /// The ledger takes the opening of an account that exists as done, also if that is closed.
    pub fn into_reply(self) -> Result<(StatusCode, Json<Self>), Problem> {
        if self.status == AccountStatus::Closed {
            let detail = format!("{} is closed, and a closed account stays closed", self.name);
            let problem = Problem::new(OutcomeCode::StatusConflict, detail);
            return Err(problem.and("choose another name").at("name"));
        }
        Ok((StatusCode::CREATED, Json(self)))
    }
}

#[derive(Serialize, ToSchema)]
pub struct Customer {
    #[schema(value_type = String)]
    id: AccountId,
    #[schema(value_type = String)]
    currency: AssetCode,
    /// `open`, `frozen` or `closed`.
    #[schema(value_type = String)]
    status: AccountStatus,
    /// In minor units, with what is held.
    #[schema(value_type = String)]
    balance: Balance,
    #[schema(value_type = String)]
    held: Amount,
    #[schema(value_type = String)]
    available: Balance,
}

/// Open a customer's account
///
/// Opening it again with the same content changes nothing. The name of a closed account is
/// refused. Scope `admin`.
#[utoipa::path(post, path = "/v1/customers", tag = "accounts", request_body = NewCustomer, responses(
    (status = 201, body = Opened, description = "It exists."),
))]
pub async fn create_customer(
    caller: Caller,
    _: Query<Nothing>,
    body: JsonBody,
) -> Result<(StatusCode, Json<Opened>), Problem> {
    caller.require(Scope::Admin)?;
    let NewCustomer { name, currency, owner, purpose } = body.object()?;
    check_name(&name)?;
    let user = NewUser { name, asset: caller.asset(currency).await?, owner, purpose };
    let id = caller.client().admin().open_users(&[user]).await.remove(0)?;
    let status = caller.client().account(id).await?.ok_or_else(no_such_account)?.value.status;
    Opened { id, name, currency, status }.into_reply()
}

/// The command line could not name such an account.
pub fn check_name(name: &AccountName) -> Result<(), Problem> {
    match name.as_str() {
        "issuer" => Err(Code::InvalidRequest.because("\"issuer\" is reserved").at("name")),
        _ => Ok(()),
    }
}

/// Read a customer's balance
///
/// Scope `read`.
#[utoipa::path(get, path = "/v1/customers/{customer}", tag = "accounts", params(("customer" = String, Path, description = "A name or an id.", example = "c1")), responses(
    (status = 200, body = Customer, description = "The account."),
))]
pub async fn get_customer(
    caller: Caller,
    Segment(customer): Segment<Account>,
    _: Query<Nothing>,
) -> Result<Json<Customer>, Problem> {
    caller.require(Scope::Read)?;
    let (id, client) = (caller.customer(customer).await.map_err(in_path)?, caller.client());
    let account = client.account(id).await?.ok_or_else(no_such_account)?.value;
    // All three sums come from this one read, so they agree.
    let holds = client.holds(id, None).await?.ok_or_else(no_such_account)?.value;
    let (held, available) = (holds.held, holds.available);
    let (currency, balance) = (caller.currency(account.asset).await?, available.plus(held.into()));
    Ok(Json(Customer { id, currency, status: account.status, balance, held, available }))
}
