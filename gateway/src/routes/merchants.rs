//! `/v1/merchants`: opens, reads, lists and changes merchants.

use std::sync::Arc;

use axum::Json;
use axum::http::{StatusCode, Uri};
use serde::{Deserialize, Serialize};
use tokio::time::timeout;
use tributary_client::{
    AccountClass, AccountId, AccountName, AccountStatus, Action, Amount, AssetCode, Balance,
    FloatPolicy, MerchantFunds, MerchantTotals, MerchantView, SetFloat, operation,
};
use tributary_database::names::{Change, Profile};
use tributary_database::texts::Metadata;
use tributary_reports::Blocked;
use utoipa::{IntoParams, ToSchema};
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use super::lists::{page_limit, with_cursor};
use crate::access::api_keys::Scope;
use crate::access::caller::Caller;
use crate::accounts::onboarding::{
    AccountTexts, Blocks, Opened, Opening, StatusOfAccount, change_of, change_status, change_texts,
    erase, filter_of, own_account, profile_of,
};
use crate::accounts::{Account, in_path, no_such_account};
use crate::api::Api;
use crate::limits::{CHAIN_ANSWER_TIME_MAX, PAGE_ENTRIES_MAX};
use crate::problem::Problem;
use crate::problem::catalogue::Code;
use crate::server::input::{JsonBody, Nothing, OptionalBody, Query, Segment};

const CLASS: AccountClass = AccountClass::Hf;

#[inline]
pub fn described() -> OpenApiRouter<Arc<Api>> {
    OpenApiRouter::new()
        .routes(routes!(create_merchant, list_merchants))
        .routes(routes!(get_merchant, update_merchant))
        .routes(routes!(erase_merchant))
        .routes(routes!(freeze_merchant))
        .routes(routes!(unfreeze_merchant))
        .routes(routes!(close_merchant))
        .routes(routes!(set_float))
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewMerchant {
    /// Any text that is unique among your merchants. Every institution can read a plain name: up to
    /// 32 ASCII characters without blanks. Of other text, the ledger has only a hash.
    #[schema(min_length = 1, max_length = 200, example = "bakery")]
    name: String,
    #[schema(value_type = String, example = "GBP")]
    currency: AssetCode,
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
pub struct MerchantUpdate {
    /// What pages call it.
    #[schema(max_length = 200)]
    display_name: Option<String>,
    #[schema(max_length = 1000)]
    description: Option<String>,
    #[schema(value_type = Option<BTreeMap<String, String>>)]
    metadata: Option<Metadata>,
    /// Whether it may see its customers' names and metadata. At first it may not.
    sees_customers: Option<bool>,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct MerchantFloat {
    /// What stays on each user chain, so that refunds need not wait. In minor units.
    #[schema(value_type = String, pattern = "^[0-9]+$", example = "5000")]
    float_target: Amount,
    /// A chain with less than this fetches money up to the target. The default is 0.
    #[serde(default)]
    #[schema(value_type = String, pattern = "^[0-9]+$")]
    float_low_mark: Amount,
}

/// All sums are in minor units, since the merchant was opened.
#[derive(Serialize, ToSchema)]
pub struct Merchant {
    #[schema(value_type = String)]
    id: AccountId,
    #[schema(value_type = String)]
    name: AccountName,
    #[schema(value_type = String)]
    currency: AssetCode,
    /// `open`, `frozen` or `closed`.
    #[schema(value_type = String)]
    status: AccountStatus,
    #[serde(flatten)]
    #[schema(inline)]
    blocks: Blocks,
    /// What is settled: `received` − `refunded` − `paid_out` + `paid_in`. It is `available` + `float`,
    /// unless it has a `debt` or a regulator has blocked money.
    #[schema(value_type = String)]
    balance: Balance,
    /// What can be withdrawn or transferred now, unless the merchant is frozen.
    #[schema(value_type = String)]
    available: Balance,
    /// What is on the user chains, for refunds and payouts.
    #[schema(value_type = String)]
    float: Balance,
    /// Final payments less refunds that the next settlement adds. Not in lists.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    on_its_way: Option<Balance>,
    /// Payments of customers, and legs from merchants in customers' transactions.
    #[schema(value_type = String)]
    received: Balance,
    /// Refunds and payouts to customers, plus `transferred`.
    #[schema(value_type = String)]
    refunded: Balance,
    /// The part of `refunded` that is neither refund nor payout: legs to merchants in customers' transactions,
    /// such as commission, and a dealer's legs. Not in lists, and absent if a chain cannot tell it in time.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    transferred: Option<Balance>,
    /// Withdrawals, and the other transfers to merchants. Payouts are in `refunded`.
    #[schema(value_type = String)]
    paid_out: Balance,
    /// Deposits, and transfers from other merchants.
    #[schema(value_type = String)]
    paid_in: Balance,
    /// What stays on each user chain at a settlement.
    #[schema(value_type = String, pattern = "^[0-9]+$")]
    float_target: Amount,
    #[schema(value_type = String, pattern = "^[0-9]+$")]
    float_low_mark: Amount,
    #[serde(flatten)]
    #[schema(inline)]
    texts: AccountTexts,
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
    #[param(value_type = Option<u64>, maximum = 4294967295_u32, nullable = false)]
    cursor: Option<u32>,
}

#[derive(Serialize, ToSchema)]
pub struct MerchantList {
    data: Vec<Merchant>,
    /// The address of the next page, which can be empty.
    #[serde(skip_serializing_if = "Option::is_none")]
    next: Option<String>,
}

/// Open a merchant
///
/// Opening it again with the same content changes nothing. The name of a closed account is
/// refused. Scope `accounts`.
#[utoipa::path(post, path = "/v1/merchants", tag = "accounts", request_body = NewMerchant, responses(
    (status = 201, body = Opened, description = "It can be paid on every chain."),
))]
pub async fn create_merchant(
    caller: Caller,
    _: Query<Nothing>,
    body: JsonBody,
) -> Result<(StatusCode, Json<Opened>), Problem> {
    caller.require(Scope::Accounts)?;
    let NewMerchant { name, currency, display_name, description, metadata } = body.object()?;
    let texts = change_of(display_name, description, metadata)?;
    let opening = Opening::check(&caller, CLASS, &name, texts).await?;
    let name = opening.new.name;
    let (asset, client) = (caller.asset(currency).await?, caller.client());
    let id = client.place_merchant(&name, asset);
    // A repetition must not differ from a merchant whose float was set since.
    let float = client.settled_merchant(id).await?.map(|it| it.value.float).unwrap_or_default();
    client.admin().apply(client.admin().merchant_opening(&name, asset, float)).await?;
    caller.api.names.merchants.request_read();
    let status = client.merchant_profile(id).await?.ok_or_else(no_such_account)?.status;
    opening.finish(&caller, id, currency, status).await
}

/// Read a merchant's balance
///
/// Scope `read`, or the merchant's key.
#[utoipa::path(get, path = "/v1/merchants/{merchant}", tag = "accounts", params(("merchant" = String, Path, description = "A name or an id.", example = "m1")), responses(
    (status = 200, body = Merchant, description = "The merchant."),
))]
pub async fn get_merchant(
    caller: Caller,
    Segment(merchant): Segment<Account>,
    _: Query<Nothing>,
) -> Result<Json<Merchant>, Problem> {
    let id = caller.readable_merchant(merchant).await.map_err(in_path)?;
    let report = caller.client().merchant(id).await?.ok_or_else(no_such_account)?;
    let profile = profile_of(&caller, id).await.map(|it| named(it, &report.merchant.value));
    let blocked = Blocked::read(&caller.client(), id).await?;
    let settled = shown(&caller, &report.merchant.value, blocked, profile).await?;
    // The balance must not depend on the chains' histories.
    let client = caller.client();
    let read = timeout(CHAIN_ANSWER_TIME_MAX, client.transferred(&report.merchant.value)).await;
    let transferred = read.ok().and_then(Result::ok).flatten();
    Ok(Json(Merchant { on_its_way: Some(report.on_its_way()), transferred, ..settled }))
}

/// List your merchants
///
/// Oldest first. Follow `next` until it is absent, also after an empty page. Scope `read`.
#[utoipa::path(get, path = "/v1/merchants", tag = "accounts", params(Page), responses(
    (status = 200, body = MerchantList, description = "One page."),
))]
pub async fn list_merchants(
    caller: Caller,
    uri: Uri,
    Query(page): Query<Page>,
) -> Result<Json<MerchantList>, Problem> {
    caller.require(Scope::Read)?;
    let (limit, skipped) = (page_limit(page.limit)?, page.cursor.unwrap_or(0));
    let filter = filter_of(page.search, page.metadata.as_deref())?;
    let mut views = caller
        .client()
        .merchants()
        .skip(skipped)
        .next()
        .await?
        .map(|it| it.value)
        .unwrap_or_default();
    let looked_at = if filter.is_empty() { limit } else { PAGE_ENTRIES_MAX };
    views.truncate(looked_at);
    let ids: Vec<_> = views.iter().map(|it| it.account).collect();
    let profiles = caller.api.profiles(&ids).await;
    let profiles = if filter.is_empty() { profiles.ok() } else { Some(profiles?) };
    let (mut data, mut next) = (Vec::new(), None);
    let all_blocked = Blocked::read_all(&caller.client(), &ids).await?;
    for ((count, view), blocked) in (1..).zip(&views).zip(all_blocked) {
        let profile = profiles
            .as_ref()
            .map(|all| named(all.get(view.account).cloned().unwrap_or_default(), view));
        if profile.as_ref().is_none_or(|it| filter.matches(it)) {
            data.push(shown(&caller, view, blocked, profile).await?);
        }
        if data.len() == limit || count == looked_at {
            next = Some(with_cursor(&uri, &(skipped as usize + count).to_string()));
            break;
        }
    }
    Ok(Json(MerchantList { data, next }))
}

/// Change a merchant's texts
///
/// Scope `accounts`; for `sees_customers`, `admin`.
#[utoipa::path(post, path = "/v1/merchants/{merchant}", tag = "accounts", params(("merchant" = String, Path, description = "A name or an id.")), request_body = MerchantUpdate, responses(
    (status = 200, body = AccountTexts, description = "The texts as they are now."),
))]
pub async fn update_merchant(
    caller: Caller,
    Segment(merchant): Segment<Account>,
    _: Query<Nothing>,
    body: JsonBody,
) -> Result<Json<AccountTexts>, Problem> {
    let MerchantUpdate { display_name, description, metadata, sees_customers } = body.object()?;
    let change = change_of(display_name, description, metadata)?;
    change_texts(&caller, CLASS, merchant, Change { sees_customers, ..change }).await
}

/// Erase a merchant's texts
///
/// Erases its display name, description and metadata.
/// The account and its money stay. Scope `admin`.
#[utoipa::path(delete, path = "/v1/merchants/{merchant}/texts", tag = "accounts", params(("merchant" = String, Path, description = "A name or an id.")), responses(
    (status = 204, description = "They are erased."),
))]
pub async fn erase_merchant(
    caller: Caller,
    Segment(merchant): Segment<Account>,
    _: Query<Nothing>,
) -> Result<StatusCode, Problem> {
    caller.require(Scope::Admin)?;
    let id = own_account(&caller, CLASS, merchant).await?;
    caller.log_act("erase the texts of a merchant", &id.to_string()).await?;
    erase(&caller, id).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Freeze a merchant
///
/// Payments from and to it are refused. Scope `accounts`.
#[utoipa::path(post, path = "/v1/merchants/{merchant}/freeze", tag = "accounts", params(("merchant" = String, Path, description = "A name or an id.")), responses(
    (status = 200, body = StatusOfAccount, description = "It is frozen."),
))]
pub async fn freeze_merchant(
    caller: Caller,
    Segment(merchant): Segment<Account>,
    _: Query<Nothing>,
    body: OptionalBody,
) -> Result<Json<StatusOfAccount>, Problem> {
    body.0.object::<Nothing>()?;
    change_status(&caller, CLASS, merchant, AccountStatus::Frozen).await
}

/// Unfreeze a merchant
///
/// A closed account stays closed. Scope `accounts`.
#[utoipa::path(post, path = "/v1/merchants/{merchant}/unfreeze", tag = "accounts", params(("merchant" = String, Path, description = "A name or an id.")), responses(
    (status = 200, body = StatusOfAccount, description = "It is open."),
))]
pub async fn unfreeze_merchant(
    caller: Caller,
    Segment(merchant): Segment<Account>,
    _: Query<Nothing>,
    body: OptionalBody,
) -> Result<Json<StatusOfAccount>, Problem> {
    body.0.object::<Nothing>()?;
    change_status(&caller, CLASS, merchant, AccountStatus::Open).await
}

/// Close a merchant
///
/// It takes no more payments, for good, and can still refund and withdraw. Scope `accounts`.
#[utoipa::path(post, path = "/v1/merchants/{merchant}/close", tag = "accounts", params(("merchant" = String, Path, description = "A name or an id.")), responses(
    (status = 200, body = StatusOfAccount, description = "It is closed."),
))]
pub async fn close_merchant(
    caller: Caller,
    Segment(merchant): Segment<Account>,
    _: Query<Nothing>,
    body: OptionalBody,
) -> Result<Json<StatusOfAccount>, Problem> {
    body.0.object::<Nothing>()?;
    change_status(&caller, CLASS, merchant, AccountStatus::Closed).await
}

/// Set a merchant's float
///
/// Scope `accounts`.
#[utoipa::path(post, path = "/v1/merchants/{merchant}/float", tag = "accounts", params(("merchant" = String, Path, description = "A name or an id.")), request_body = MerchantFloat, responses(
    (status = 200, body = MerchantFloat, description = "It is in force on every chain."),
))]
pub async fn set_float(
    caller: Caller,
    Segment(merchant): Segment<Account>,
    _: Query<Nothing>,
    body: JsonBody,
) -> Result<Json<MerchantFloat>, Problem> {
    let account = own_account(&caller, CLASS, merchant).await?;
    let sent: MerchantFloat = body.object()?;
    let float = FloatPolicy { target: sent.float_target, low_mark: sent.float_low_mark };
    if float.low_mark > float.target {
        return Err(Code::InvalidRequest
            .because("it is above `float_target`")
            .at("float_low_mark"));
    }
    caller.client().admin().apply(operation(Action::SetFloat(SetFloat { account, float }))).await?;
    Ok(Json(sent))
}

/// The ledger has a merchant's name before the database does.
const fn named(mut profile: Profile, view: &MerchantView) -> Profile {
    profile.name = Some(view.name);
    profile
}

async fn shown(
    caller: &Caller,
    view: &MerchantView,
    blocked: Blocked,
    profile: Option<Profile>,
) -> Result<Merchant, Problem> {
    let MerchantView { account: id, name, status, balance, .. } = *view;
    let MerchantTotals { received, refunded, paid_out, paid_in, .. } = MerchantTotals::of(view);
    let MerchantFunds { available, float, .. } = MerchantFunds::of(view);
    let currency = caller.currency(view.asset).await?;
    Ok(Merchant {
        id,
        name,
        currency,
        status: blocked.status(status),
        blocks: Blocks::of(caller, blocked),
        balance,
        available: blocked.available(available),
        float,
        on_its_way: None,
        received,
        refunded,
        transferred: None,
        paid_out,
        paid_in,
        float_target: view.float.target,
        float_low_mark: view.float.low_mark,
        texts: AccountTexts::of(id, profile.as_ref()),
    })
}
