//! `/v1/customers`: opens, reads, lists and changes customers.

use std::sync::Arc;

use axum::Json;
use axum::http::{StatusCode, Uri};
use serde::{Deserialize, Serialize};
use tributary_client::{
    AccountClass, AccountId, AccountName, AccountStatus, Amount, AssetCode, Balance, NewUser,
    PublicKey,
};
use tributary_database::texts::Metadata;
use tributary_reports::Blocked;
use utoipa::{IntoParams, ToSchema};
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use super::lists::{page_limit, with_cursor};
use crate::access::api_keys::Scope;
use crate::access::caller::Caller;
use crate::accounts::onboarding::{
    AccountTexts, Blocks, CustomerList, Opened, Opening, StatusOfAccount, change_of, change_status,
    change_texts, erase, filter_of, filtered_customers, own_account, profile_of,
};
use crate::accounts::{Account, in_path, no_such_account};
use crate::api::Api;
use crate::problem::Problem;
use crate::problem::catalogue::Code;
use crate::server::input::{JsonBody, Nothing, OptionalBody, Parsed, Query, Segment};

const CLASS: AccountClass = AccountClass::User;

#[inline]
pub fn described() -> OpenApiRouter<Arc<Api>> {
    opening_and_reading()
        .routes(routes!(erase_customer))
        .routes(routes!(freeze_customer))
        .routes(routes!(unfreeze_customer))
        .routes(routes!(close_customer))
}

fn opening_and_reading() -> OpenApiRouter<Arc<Api>> {
    OpenApiRouter::new()
        .routes(routes!(create_customer, list_customers))
        .routes(routes!(get_customer, update_customer))
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewCustomer {
    /// Any text that is unique among your customers, such as a UUID. The ledger has only its hash.
    #[schema(min_length = 1, max_length = 200, example = "ann")]
    name: String,
    #[schema(value_type = String, example = "GBP")]
    currency: AssetCode,
    /// An Ed25519 key in hexadecimal. With it, every debit needs `owner_signature`.
    #[schema(value_type = Option<String>)]
    owner: Option<PublicKey>,
    /// Selects the operator's placement rules.
    #[schema(value_type = Option<String>, pattern = "^[!-~]{1,32}$")]
    purpose: Option<AccountName>,
    /// The name or id of a customer. The two always share a shard, so one transaction can have both.
    #[schema(value_type = Option<String>)]
    beside: Option<Parsed<Account>>,
    /// What pages call it.
    #[schema(max_length = 200)]
    display_name: Option<String>,
    #[schema(max_length = 1000)]
    description: Option<String>,
    #[schema(value_type = Option<BTreeMap<String, String>>)]
    metadata: Option<Metadata>,
}

/// A field that is absent stays as it is. An empty one is erased. `metadata` is replaced as a whole.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CustomerUpdate {
    /// What pages call it.
    #[schema(max_length = 200)]
    display_name: Option<String>,
    #[schema(max_length = 1000)]
    description: Option<String>,
    #[schema(value_type = Option<BTreeMap<String, String>>)]
    metadata: Option<Metadata>,
}

#[derive(Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct Page {
    /// A part of the name, display name or description, in any letter case.
    #[param(min_length = 1, max_length = 255, nullable = false)]
    search: Option<String>,
    /// `KEY:VALUE`.
    #[param(pattern = ":", nullable = false)]
    metadata: Option<String>,
    /// The default is 100.
    #[param(minimum = 1, maximum = 1000, nullable = false)]
    limit: Option<usize>,
    /// It comes in `next`.
    #[param(nullable = false)]
    cursor: Option<String>,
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
    #[serde(flatten)]
    #[schema(inline)]
    blocks: Blocks,
    /// In minor units, with what is held.
    #[schema(value_type = String)]
    balance: Balance,
    #[schema(value_type = String)]
    held: Amount,
    /// The balance without what is held or owed, and without what a regulator has blocked.
    #[schema(value_type = String)]
    available: Balance,
    /// Absent if it is erased, or the account was opened without this database.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    name: Option<AccountName>,
    #[serde(flatten)]
    #[schema(inline)]
    texts: AccountTexts,
}

/// Open a customer's account
///
/// Opening it again with the same content changes nothing. The name of a closed account is
/// refused. Scope `accounts`.
#[utoipa::path(post, path = "/v1/customers", tag = "accounts", request_body = NewCustomer, responses(
    (status = 201, body = Opened, description = "It exists."),
))]
pub async fn create_customer(
    caller: Caller,
    _: Query<Nothing>,
    body: JsonBody,
) -> Result<(StatusCode, Json<Opened>), Problem> {
    caller.require(Scope::Accounts)?;
    let NewCustomer { name, currency, owner, purpose, beside, display_name, description, metadata } =
        body.object()?;
    let texts = change_of(display_name, description, metadata)?;
    let opening = Opening::check(&caller, CLASS, &name, texts).await?;
    let name = opening.new.name;
    let user = NewUser { name, asset: caller.asset(currency).await?, owner, purpose };
    let id = match beside {
        None => caller.client().admin().open_users(&[user]).await.remove(0)?,
        Some(_) if purpose.is_some() => {
            let rule = "`purpose` and `beside` both choose the shard: send only one";
            return Err(Code::InvalidRequest.because(rule).at("beside"));
        }
        Some(Parsed(other)) => {
            let other = caller.customer(other).await.map_err(|it| it.at("beside"))?;
            Box::pin(caller.client().admin().open_beside(user, other)).await?
        }
    };
    let status = caller.client().account(id).await?.ok_or_else(no_such_account)?.value.status;
    opening.finish(&caller, id, currency, status).await
}

/// List or search your customers
///
/// The list has all that are not closed. A search finds closed ones too. Follow `next` until it is
/// absent, also after an empty page. Scope `read`.
#[utoipa::path(get, path = "/v1/customers", tag = "accounts", params(Page), responses(
    (status = 200, body = CustomerList, description = "One page."),
))]
pub async fn list_customers(
    caller: Caller,
    uri: Uri,
    Query(page): Query<Page>,
) -> Result<Json<CustomerList>, Problem> {
    let (filter, limit) =
        (filter_of(page.search, page.metadata.as_deref())?, page_limit(page.limit)?);
    let list = filtered_customers(&caller, &filter, page.cursor.as_deref(), limit).await?;
    Ok(Json(CustomerList { next: list.next.map(|cursor| with_cursor(&uri, &cursor)), ..list }))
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
    let profile = profile_of(&caller, id).await;
    let (texts, name) = (AccountTexts::of(id, profile.as_ref()), profile.and_then(|it| it.name));
    let blocked = Blocked::read(&client, id).await?;
    Ok(Json(Customer {
        id,
        currency,
        status: blocked.status(account.status),
        blocks: Blocks::of(&caller, blocked),
        balance,
        held,
        available: blocked.available(available),
        name,
        texts,
    }))
}

/// Change a customer's texts
///
/// Scope `accounts`.
#[utoipa::path(post, path = "/v1/customers/{customer}", tag = "accounts", params(("customer" = String, Path, description = "A name or an id.")), request_body = CustomerUpdate, responses(
    (status = 200, body = AccountTexts, description = "The texts as they are now."),
))]
pub async fn update_customer(
    caller: Caller,
    Segment(customer): Segment<Account>,
    _: Query<Nothing>,
    body: JsonBody,
) -> Result<Json<AccountTexts>, Problem> {
    let CustomerUpdate { display_name, description, metadata } = body.object()?;
    let change = change_of(display_name, description, metadata)?;
    change_texts(&caller, CLASS, customer, change).await
}

/// Erase a customer's texts
///
/// Erases its name, display name, description and metadata, and the texts of its payments.
/// The account and its money stay. Scope `admin`.
#[utoipa::path(delete, path = "/v1/customers/{customer}/texts", tag = "accounts", params(("customer" = String, Path, description = "A name or an id.")), responses(
    (status = 204, description = "They are erased."),
))]
pub async fn erase_customer(
    caller: Caller,
    Segment(customer): Segment<Account>,
    _: Query<Nothing>,
) -> Result<StatusCode, Problem> {
    caller.require(Scope::Admin)?;
    let id = own_account(&caller, CLASS, customer).await?;
    caller.log_act("erase the texts of a customer", &id.to_string()).await?;
    erase(&caller, id).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Freeze a customer
///
/// Payments from and to it are refused. Scope `accounts`.
#[utoipa::path(post, path = "/v1/customers/{customer}/freeze", tag = "accounts", params(("customer" = String, Path, description = "A name or an id.")), responses(
    (status = 200, body = StatusOfAccount, description = "It is frozen."),
))]
pub async fn freeze_customer(
    caller: Caller,
    Segment(customer): Segment<Account>,
    _: Query<Nothing>,
    body: OptionalBody,
) -> Result<Json<StatusOfAccount>, Problem> {
    body.0.object::<Nothing>()?;
    change_status(&caller, CLASS, customer, AccountStatus::Frozen).await
}

/// Unfreeze a customer
///
/// A closed account stays closed. Scope `accounts`.
#[utoipa::path(post, path = "/v1/customers/{customer}/unfreeze", tag = "accounts", params(("customer" = String, Path, description = "A name or an id.")), responses(
    (status = 200, body = StatusOfAccount, description = "It is open."),
))]
pub async fn unfreeze_customer(
    caller: Caller,
    Segment(customer): Segment<Account>,
    _: Query<Nothing>,
    body: OptionalBody,
) -> Result<Json<StatusOfAccount>, Problem> {
    body.0.object::<Nothing>()?;
    change_status(&caller, CLASS, customer, AccountStatus::Open).await
}

/// Close a customer
///
/// It must be empty. Only a returned withdrawal reopens it, as frozen. Scope `accounts`.
#[utoipa::path(post, path = "/v1/customers/{customer}/close", tag = "accounts", params(("customer" = String, Path, description = "A name or an id.")), responses(
    (status = 200, body = StatusOfAccount, description = "It is closed."),
))]
pub async fn close_customer(
    caller: Caller,
    Segment(customer): Segment<Account>,
    _: Query<Nothing>,
    body: OptionalBody,
) -> Result<Json<StatusOfAccount>, Problem> {
    body.0.object::<Nothing>()?;
    change_status(&caller, CLASS, customer, AccountStatus::Closed).await
}
