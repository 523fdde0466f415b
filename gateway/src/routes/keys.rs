//! Creates merchants' API keys, and lists and revokes keys. No caller gives or takes a right that it lacks.

use std::sync::Arc;

use axum::Json;
use axum::http::{StatusCode, Uri};
use serde::{Deserialize, Serialize};
use tributary_client::{AccountId, Amount, AssetCode};
use tributary_reports::times::iso;
use utoipa::{IntoParams, ToSchema};
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use super::lists::{page_limit, with_cursor};
use crate::access::api_keys::{self, AmountLimits, Rights, Scope, is_id};
use crate::access::caller::Caller;
use crate::accounts::{Account, in_path, no_such_account};
use crate::api::Api;
use crate::problem::Problem;
use crate::problem::catalogue::Code;
use crate::server::input::{JsonBody, Nothing, Query, Segment, Text};

/// Every gateway has all valid keys in memory.
const KEYS_MAX: i64 = 100_000;
const KEYS_OF_MERCHANT_MAX: u32 = 100;

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewMerchantKey {
    /// What it is for.
    #[schema(value_type = String, min_length = 1, max_length = 255, example = "till")]
    name: Text,
    /// The key also refunds the merchant's payments.
    #[serde(default)]
    refunds: bool,
    /// The largest refund. By default, the limits of your own key.
    #[serde(default)]
    limits: Vec<AmountLimit>,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct AmountLimit {
    #[schema(value_type = String, example = "GBP")]
    currency: AssetCode,
    /// In minor units.
    #[schema(value_type = String, pattern = "^[0-9]+$")]
    amount: Amount,
}

#[derive(Serialize, ToSchema)]
pub struct ApiKey {
    id: String,
    name: String,
    scopes: Vec<String>,
    /// With it, the scopes hold only for this merchant's payments.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    merchant: Option<AccountId>,
    /// The largest payment. A key with any limit can use no other currency.
    limits: Vec<AmountLimit>,
    created: String,
    /// The id of the key that has created it by HTTP.
    #[serde(skip_serializing_if = "Option::is_none")]
    created_by: Option<String>,
    /// The secret. Only the request that creates the key gets it.
    #[serde(skip_serializing_if = "Option::is_none")]
    key: Option<String>,
}

#[derive(Serialize, ToSchema)]
pub struct ApiKeyList {
    data: Vec<ApiKey>,
    /// The address of the next page, which can be empty.
    #[serde(skip_serializing_if = "Option::is_none")]
    next: Option<String>,
}

#[derive(Serialize, ToSchema)]
pub struct RevokedKey {
    id: String,
    /// The ids of its webhooks that go on. Repeat the request with `end_webhooks` to end them.
    webhooks: Vec<String>,
    ended_webhooks: Vec<String>,
    /// What the operator still has to do.
    #[serde(skip_serializing_if = "Option::is_none")]
    warning: Option<String>,
}

#[derive(Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct Page {
    /// The default is 100.
    #[param(minimum = 1, maximum = 1000, nullable = false)]
    limit: Option<usize>,
    /// It comes in `next`.
    #[param(pattern = "^[0-9a-fA-F]{12}$", nullable = false)]
    cursor: Option<String>,
}

#[derive(Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct Revocation {
    /// Also delete the webhooks that the key has created.
    #[param(nullable = false)]
    end_webhooks: Option<bool>,
}

#[inline]
pub fn described() -> OpenApiRouter<Arc<Api>> {
    OpenApiRouter::new()
        .routes(routes!(create_merchant_key, list_merchant_keys))
        .routes(routes!(list_api_keys))
        .routes(routes!(revoke_api_key))
}

/// Create a merchant's key
///
/// It works at once. Each request creates another key. Scopes `accounts` and `read`, and `refund`
/// for a key that refunds.
#[utoipa::path(post, path = "/v1/merchants/{merchant}/keys", tag = "keys", params(("merchant" = String, Path, description = "A name or an id.", example = "m1")), request_body = NewMerchantKey, responses(
    (status = 201, body = ApiKey, description = "With `key`, which cannot be shown again."),
))]
pub async fn create_merchant_key(
    caller: Caller,
    Segment(merchant): Segment<Account>,
    _: Query<Nothing>,
    body: JsonBody,
) -> Result<(StatusCode, Json<ApiKey>), Problem> {
    caller.require(Scope::Accounts)?;
    let new: NewMerchantKey = body.object()?;
    if new.name.0.contains(char::is_control) {
        return Err(Code::InvalidRequest.because("it has a control character").at("name"));
    }
    let (merchant, currency) = caller.own_merchant_with_currency(merchant).await?;
    let (rights, limits) =
        (Rights::of_merchant(merchant, new.refunds), new.checked_limits(&caller, currency)?);
    caller.covers(&rights, &limits)?;
    check_room(&caller, merchant).await?;
    let (key, text) = api_keys::ApiKey::generate(&new.name.0, rights, limits);
    caller.log_act("create an API key", &key.id).await?;
    let creator = caller.key().id.clone();
    caller.api.access.store.add(&key, Some(&creator)).await.map_err(failed)?;
    Ok((StatusCode::CREATED, Json(ApiKey { key: Some(text), ..shown(key, Some(creator)) })))
}

/// List a merchant's keys
///
/// By id, without the revoked ones. Scope `accounts`.
#[utoipa::path(get, path = "/v1/merchants/{merchant}/keys", tag = "keys", params(("merchant" = String, Path, description = "A name or an id.", example = "m1"), Page), responses(
    (status = 200, body = ApiKeyList, description = "One page."),
))]
pub async fn list_merchant_keys(
    caller: Caller,
    Segment(merchant): Segment<Account>,
    uri: Uri,
    Query(page): Query<Page>,
) -> Result<Json<ApiKeyList>, Problem> {
    caller.require(Scope::Accounts)?;
    let merchant = caller.merchant(merchant).await.map_err(in_path)?;
    list(&caller, Some(merchant), &uri, page).await
}

/// List all API keys
///
/// By id, without the revoked ones. Scope `admin`.
#[utoipa::path(get, path = "/v1/api-keys", tag = "keys", params(Page), responses(
    (status = 200, body = ApiKeyList, description = "One page."),
))]
pub async fn list_api_keys(
    caller: Caller,
    uri: Uri,
    Query(page): Query<Page>,
) -> Result<Json<ApiKeyList>, Problem> {
    caller.require(Scope::Admin)?;
    list(&caller, None, &uri, page).await
}

/// Revoke an API key
///
/// Every gateway refuses it within seconds. It is safe to repeat. Scope `accounts` for a merchant's
/// key. Any other key needs `admin` and all rights of that key. No key revokes itself.
#[utoipa::path(delete, path = "/v1/api-keys/{id}", tag = "keys", params(("id" = String, Path, description = "The key's id."), Revocation), responses(
    (status = 200, body = RevokedKey, description = "It is revoked for good."),
))]
pub async fn revoke_api_key(
    caller: Caller,
    Segment(id): Segment<String>,
    Query(revocation): Query<Revocation>,
) -> Result<Json<RevokedKey>, Problem> {
    caller.require(Scope::Accounts)?;
    let api = &caller.api;
    let key = if is_id(&id) { api.access.store.find(&id).await.map_err(failed)? } else { None };
    let key = key.ok_or_else(|| Code::NotFound.because("no API key has this id"))?;
    if key.rights.merchant().is_none() {
        caller.require(Scope::Admin)?;
        caller.covers(&key.rights, &key.limits)?;
    }
    if id == caller.key().id {
        return Err(Code::Forbidden.because("a key cannot revoke itself: use its successor"));
    }
    caller.log_act("revoke an API key", &id).await?;
    let warning = api.access.store.revoke(&id).await.map_err(failed)?;
    // So this gateway refuses the next request.
    api.access.keys.next().await;
    let ended = match revocation.end_webhooks {
        Some(true) => api.end_webhooks_of_key(&id).await?,
        _ => Vec::new(),
    };
    let left = api.webhooks_of_key(&id).await?;
    let [webhooks, ended_webhooks] =
        [left, ended].map(|all| all.into_iter().map(|it| it.id).collect());
    Ok(Json(RevokedKey { id, webhooks, ended_webhooks, warning }))
}

impl Caller {
    /// A merchant of this institution, for which rights can be given.
    pub async fn own_merchant_with_currency(
        &self,
        merchant: Account,
    ) -> Result<(AccountId, AssetCode), Problem> {
        let id = self.merchant(merchant).await.map_err(in_path)?;
        if id.institution() != self.api.client.institution() {
            return Err(Code::Forbidden.because("the merchant is of another institution"));
        }
        let profile = self.client().merchant_profile(id).await?.ok_or_else(no_such_account)?;
        Ok((id, self.currency(profile.asset).await?))
    }
}

impl NewMerchantKey {
    fn checked_limits(
        &self,
        caller: &Caller,
        currency: AssetCode,
    ) -> Result<AmountLimits, Problem> {
        let wrong = |rule: &str| Err(Code::InvalidRequest.because(rule).at("limits"));
        match (self.refunds, self.limits.as_slice()) {
            (false, []) => Ok(AmountLimits::new()),
            (false, _) => wrong("only a key with `refunds` has limits"),
            (true, []) => Ok(caller.key().limits.clone()),
            (true, [limit]) if limit.currency == currency => Ok([(currency, limit.amount)].into()),
            (true, _) => wrong(&format!("give one limit, in the merchant's currency {currency}")),
        }
    }
}

async fn check_room(caller: &Caller, merchant: AccountId) -> Result<(), Problem> {
    let database = &caller.api.database;
    let all = database.keys_version().await?;
    let own = database.keys_after(Some(merchant), "", KEYS_OF_MERCHANT_MAX).await?;
    if all.created - all.revoked < KEYS_MAX && own.len() < KEYS_OF_MERCHANT_MAX as usize {
        return Ok(());
    }
    Err(Code::InvalidRequest.because(format!(
        "a merchant has at most {KEYS_OF_MERCHANT_MAX} keys, and an institution {KEYS_MAX}: revoke one"
    )))
}

async fn list(
    caller: &Caller,
    merchant: Option<AccountId>,
    uri: &Uri,
    page: Page,
) -> Result<Json<ApiKeyList>, Problem> {
    if page.cursor.as_deref().is_some_and(|it| !is_id(it)) {
        return Err(Code::InvalidRequest.because("it is not from this list").at("cursor"));
    }
    let (limit, after) = (page_limit(page.limit)?, page.cursor.unwrap_or_default());
    let rows = caller
        .api
        .database
        .keys_after(merchant, &after, limit.try_into().unwrap_or(u32::MAX))
        .await?;
    let next = rows.get(limit - 1).map(|last| with_cursor(uri, &last.id));
    let data =
        rows.into_iter().map(|row| Ok(shown(api_keys::ApiKey::of_row(&row)?, row.created_by)));
    Ok(Json(ApiKeyList { data: data.collect::<anyhow::Result<_>>().map_err(failed)?, next }))
}

fn shown(key: api_keys::ApiKey, created_by: Option<String>) -> ApiKey {
    ApiKey {
        id: key.id,
        name: key.name,
        scopes: key.rights.scopes().iter().map(Scope::to_string).collect(),
        merchant: key.rights.merchant(),
        limits: key
            .limits
            .into_iter()
            .map(|(currency, amount)| AmountLimit { currency, amount })
            .collect(),
        created: iso(key.created),
        created_by,
        key: None,
    }
}

fn failed(error: anyhow::Error) -> Problem {
    error.downcast::<tributary_database::Error>().map(Problem::from).unwrap_or_else(|error| {
        tracing::error!("{error:#}");
        Code::Unavailable.because("the gateway cannot read or change its API keys")
    })
}
