//! `POST /v1/webhooks/{id}/replays`.

use axum::Json;
use axum::http::StatusCode;
use serde::Deserialize;
use utoipa::ToSchema;

use super::{OptionalKey, key_reused, key_use, webhooks};
use crate::access::api_keys::Scope;
use crate::access::caller::Caller;
use crate::events::feed::Cursor;
use crate::limits::REPLAY_KEYS_MAX;
use crate::problem::Problem;
use crate::problem::catalogue::Code;
use crate::routes::events::Start;
use crate::routes::webhook_start::WebhookStart;
use crate::server::input::{JsonBody, KeyHeader, Nothing, Parsed, Query, Segment};
use crate::webhooks::Webhook;
use crate::webhooks::store::Change;

/// Give one of the two.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewReplay {
    /// A cursor: of an event, a delivery or the webhook.
    #[schema(value_type = Option<String>)]
    after: Option<Parsed<Cursor>>,
    /// A day, a time, or `now`.
    #[schema(value_type = Option<String>, example = "2026-03-01")]
    from: Option<Parsed<Start>>,
}

/// Send events again, or skip some
///
/// Deliveries go on from the given place, at once, also for a disabled webhook. Scopes `admin` and
/// `read`.
#[utoipa::path(post, path = "/v1/webhooks/{id}/replays", tag = "events", params(("id" = String, Path), OptionalKey), request_body = NewReplay, responses(
    (status = 201, body = Webhook, description = "With its new cursor."),
))]
pub async fn replay_webhook(
    caller: Caller,
    Segment(id): Segment<String>,
    _: Query<Nothing>,
    key: KeyHeader,
    body: JsonBody,
) -> Result<(StatusCode, Json<Webhook>), Problem> {
    let webhooks = webhooks(&caller)?;
    let webhook = webhooks.store.get(&id).await?.definition;
    caller.require(Scope::Read)?;
    let NewReplay { after, from } = body.object()?;
    if after.is_none() && from.is_none() {
        return Err(Code::InvalidRequest.because("give `after` or `from`"));
    }
    let start = WebhookStart::new(webhook.source(), after, from.as_ref())?;
    let request = key_use(&caller, key, start.to_string());
    let progress = start.progress(&caller, webhook.filter, webhook.types.as_deref()).await?;
    let (lock, mut stored) = webhooks.store.lock_one(&id, caller.deadline()).await?;
    if let Some(request) = request {
        match stored.replay_keys.iter().find(|it| it.key == request.key) {
            Some(first) if first.content != request.content => return Err(key_reused("a replay")),
            Some(_) => return Ok((StatusCode::CREATED, Json(Webhook::new(stored, false)))),
            None => stored.replay_keys.insert(0, request),
        }
        stored.replay_keys.truncate(REPLAY_KEYS_MAX);
    }
    stored.progress = progress;
    webhooks.commit(lock, Change::Replay, &stored).await?;
    Ok((StatusCode::CREATED, Json(Webhook::new(stored, false))))
}
