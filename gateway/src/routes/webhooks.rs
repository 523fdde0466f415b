//! `/v1/webhooks`: addresses that the gateway posts events to.

mod create;
mod replay;
mod rotate;
mod test_event;

use std::sync::Arc;
use std::time::Duration;

use axum::Json;
use axum::http::StatusCode;
use serde::{Deserialize, Serialize};
use tributary_client::{OutcomeCode, TimeMs, wall_clock};
use utoipa::{IntoParams, ToSchema};
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use super::lists::page_limit;
use crate::access::api_keys::Scope;
use crate::access::caller::Caller;
use crate::api::Api;
use crate::limits::WEBHOOK_SECRET_REPEAT_MAX;
use crate::problem::Problem;
use crate::problem::catalogue::Code;
use crate::server::input::{KeyHeader, Nothing, Query, Segment};
use crate::webhooks::model::{Delivery, KeyUse};
use crate::webhooks::store::no_such_webhook;
use crate::webhooks::{Webhook, Webhooks, unavailable};

#[derive(Serialize, ToSchema)]
pub struct WebhookList {
    data: Vec<Webhook>,
}

#[derive(Serialize, ToSchema)]
pub struct DeliveryList {
    data: Vec<Delivery>,
}

#[derive(Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct Limit {
    /// The default is 100.
    #[param(minimum = 1, maximum = 1000, nullable = false)]
    limit: Option<usize>,
}

#[derive(IntoParams)]
#[into_params(parameter_in = Header)]
#[expect(dead_code, reason = "it only describes the header")]
pub struct OptionalKey {
    /// Any text. A repetition with the same key changes nothing while the webhook exists. It keeps
    /// the keys of its last 64 replays and 8 rotations.
    #[param(rename = "Idempotency-Key", min_length = 1, max_length = 255, nullable = false)]
    key: Option<String>,
}

#[derive(Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct WebhookQuery {
    /// Only those that the API key with this id has created.
    #[param(nullable = false)]
    created_by: Option<String>,
}

#[inline]
pub fn described() -> OpenApiRouter<Arc<Api>> {
    OpenApiRouter::new()
        .routes(routes!(create::create_webhook, list_webhooks))
        .routes(routes!(get_webhook, delete_webhook))
        .routes(routes!(list_deliveries))
        .routes(routes!(replay::replay_webhook))
        .routes(routes!(rotate::rotate_webhook_secret))
        .routes(routes!(test_event::test_webhook))
}

/// List the webhooks
///
/// Oldest first. Scope `admin`.
#[utoipa::path(get, path = "/v1/webhooks", tag = "events", params(WebhookQuery), responses(
    (status = 200, body = WebhookList, description = "All of them."),
))]
pub async fn list_webhooks(
    caller: Caller,
    Query(WebhookQuery { created_by }): Query<WebhookQuery>,
) -> Result<Json<WebhookList>, Problem> {
    let mut all = webhooks(&caller)?.store.read(None).await.map_err(unavailable)?;
    all.retain(|it| created_by.as_ref().is_none_or(|key| it.definition.is_made_by(key)));
    all.sort_by_key(|it| it.definition.created);
    Ok(Json(WebhookList { data: all.into_iter().map(|it| Webhook::new(it, false)).collect() }))
}

/// Read a webhook
///
/// Scope `admin`.
#[utoipa::path(get, path = "/v1/webhooks/{id}", tag = "events", params(("id" = String, Path)), responses(
    (status = 200, body = Webhook, description = "The webhook."),
))]
pub async fn get_webhook(
    caller: Caller,
    Segment(id): Segment<String>,
    _: Query<Nothing>,
) -> Result<Json<Webhook>, Problem> {
    Ok(Json(Webhook::new(webhooks(&caller)?.store.get(&id).await?, false)))
}

/// Delete a webhook
///
/// A delivery under way still ends. Scope `admin`.
#[utoipa::path(delete, path = "/v1/webhooks/{id}", tag = "events", params(("id" = String, Path)), responses(
    (status = 204, description = "It is deleted, with its log."),
))]
pub async fn delete_webhook(
    caller: Caller,
    Segment(id): Segment<String>,
    _: Query<Nothing>,
) -> Result<StatusCode, Problem> {
    let existed = webhooks(&caller)?.delete(&id).await?;
    existed.then_some(StatusCode::NO_CONTENT).ok_or_else(no_such_webhook)
}

/// List a webhook's latest attempts
///
/// Newest first. Scope `admin`.
#[utoipa::path(get, path = "/v1/webhooks/{id}/deliveries", tag = "events", params(("id" = String, Path), Limit), responses(
    (status = 200, body = DeliveryList, description = "The attempts."),
))]
pub async fn list_deliveries(
    caller: Caller,
    Segment(id): Segment<String>,
    Query(Limit { limit }): Query<Limit>,
) -> Result<Json<DeliveryList>, Problem> {
    let limit = page_limit(limit)?;
    let store = &webhooks(&caller)?.store;
    let stored = store.get(&id).await?;
    Ok(Json(DeliveryList { data: store.deliveries(&stored, limit).await.map_err(unavailable)? }))
}

/// It checks the scope.
fn webhooks(caller: &Caller) -> Result<&Webhooks, Problem> {
    caller.require(Scope::Admin)?;
    let missing = || Code::NotFound.because("this gateway's settings have no `[webhooks]`");
    caller.api.webhooks.as_deref().ok_or_else(missing)
}

fn key_use(caller: &Caller, KeyHeader(key): KeyHeader, content: String) -> Option<KeyUse> {
    Some(KeyUse { key: key?.unquoted().into_owned(), api_key: caller.key().id.clone(), content })
}

fn may_see_secret_again(first: &KeyUse, time: TimeMs, again: &KeyUse) -> bool {
    let age = Duration::from_millis(wall_clock().get().saturating_sub(time.get()));
    first.api_key == again.api_key && age < WEBHOOK_SECRET_REPEAT_MAX
}

fn key_reused(first: &str) -> Problem {
    let detail = format!("this key was first used for {first}, whose request had other content");
    Problem::new(OutcomeCode::KeyReused, detail).at("Idempotency-Key")
}
