//! `/v1/merchants`: opens and reads merchants.

use axum::Json;
use axum::http::{StatusCode, Uri};
use serde::{Deserialize, Serialize};
use tributary_client::{
    AccountId, AccountName, AccountStatus, AssetCode, Balance, FloatPolicy, MerchantFunds,
    MerchantTotals, MerchantView,
};
use utoipa::{IntoParams, ToSchema};

use super::customers::{Opened, check_name};
use super::lists::{page_limit, with_cursor};
use crate::accounts::{Account, in_path, no_such_account};
use crate::api_keys::Scope;
use crate::caller::Caller;
use crate::input::{JsonBody, Nothing, Query, Segment};
use crate::problem::Problem;

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewMerchant {
    /// Unique among your merchants. Every institution can read it.
    #[schema(value_type = String, pattern = "^[!-~]{1,32}$", example = "bakery")]
    name: AccountName,
    #[schema(value_type = String, example = "GBP")]
    currency: AssetCode,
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
    /// What is settled: `received` − `refunded` − `paid_out` + `paid_in`. It is `available` + `float`.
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
    /// Payments of customers.
    #[schema(value_type = String)]
    received: Balance,
    /// Refunds and payouts to customers.
    #[schema(value_type = String)]
    refunded: Balance,
    /// Withdrawals, and transfers to other merchants. Payouts are in `refunded`.
    #[schema(value_type = String)]
    paid_out: Balance,
    /// Deposits, and transfers from other merchants.
    #[schema(value_type = String)]
    paid_in: Balance,
}

#[derive(Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct Page {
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
/// refused. Scope `admin`.
#[utoipa::path(post, path = "/v1/merchants", tag = "accounts", request_body = NewMerchant, responses(
    (status = 201, body = Opened, description = "It can be paid on every chain."),
))]
pub async fn create_merchant(
    caller: Caller,
    _: Query<Nothing>,
    body: JsonBody,
) -> Result<(StatusCode, Json<Opened>), Problem> {
    caller.require(Scope::Admin)?;
    let NewMerchant { name, currency } = body.object()?;
    check_name(&name)?;
    let (asset, client) = (caller.asset(currency).await?, caller.client());
    client
        .admin()
        .apply(client.admin().merchant_opening(&name, asset, FloatPolicy::default()))
        .await?;
    let id = client.place_merchant(&name, asset);
    let status = client.merchant_profile(id).await?.ok_or_else(no_such_account)?.status;
    Opened { id, name, currency, status }.into_reply()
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
    let settled = shown(&caller, &report.merchant.value).await?;
    Ok(Json(Merchant { on_its_way: Some(report.on_its_way()), ..settled }))
}

/// List your merchants
///
/// Oldest first. Scope `read`.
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
    let views = caller.client().merchants().skip(skipped).next().await?;
    let mut data = Vec::new();
    for view in views.iter().flat_map(|it| &it.value).take(limit) {
        data.push(shown(&caller, view).await?);
    }
    let next =
        (data.len() == limit).then(|| with_cursor(&uri, &(skipped as usize + limit).to_string()));
    Ok(Json(MerchantList { data, next }))
}

async fn shown(caller: &Caller, view: &MerchantView) -> Result<Merchant, Problem> {
    let MerchantView { account: id, name, status, balance, .. } = *view;
    let MerchantTotals { received, refunded, paid_out, paid_in, .. } = MerchantTotals::of(view);
    let MerchantFunds { available, float, .. } = MerchantFunds::of(view);
    let currency = caller.currency(view.asset).await?;
    Ok(Merchant {
        id,
        name,
        currency,
        status,
        balance,
        available,
        float,
        on_its_way: None,
        received,
        refunded,
        paid_out,
        paid_in,
    })
}
