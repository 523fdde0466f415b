//! `POST /v1/webhooks/{id}/rotations`.

use axum::Json;
use axum::http::StatusCode;
use serde::Deserialize;
use tributary_client::wall_clock;
use utoipa::ToSchema;

use super::{OptionalKey, key_reused, key_use, may_see_secret_again, webhooks};
use crate::access::api_keys::Scope;
use crate::access::caller::Caller;
use crate::problem::Problem;
use crate::problem::catalogue::Code;
use crate::server::input::{KeyHeader, Nothing, OptionalBody, Query, Segment};
use crate::webhooks::Webhook;
use crate::webhooks::model::{KeyUse, Stored};
use crate::webhooks::secrets::OVERLAP_SECONDS_DEFAULT;
use crate::webhooks::store::Change;

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewRotation {
    /// For so long, deliveries are signed with the old secret too. The default is one day.
    #[schema(maximum = 604800)]
    overlap_seconds: Option<u32>,
}

/// Give a webhook a new secret
///
/// During the overlap, each delivery has a signature for each secret. Scopes `admin` and `read`.
#[utoipa::path(post, path = "/v1/webhooks/{id}/rotations", tag = "events", params(("id" = String, Path), OptionalKey), request_body = NewRotation, responses(
    (status = 201, body = Webhook, description = "With its new secret."),
))]
pub async fn rotate_webhook_secret(
    caller: Caller,
    Segment(id): Segment<String>,
    _: Query<Nothing>,
    key: KeyHeader,
    OptionalBody(body): OptionalBody,
) -> Result<(StatusCode, Json<Webhook>), Problem> {
    let webhooks = webhooks(&caller)?;
    caller.require(Scope::Read)?;
    let overlap = body.object::<NewRotation>()?.overlap_seconds.unwrap_or(OVERLAP_SECONDS_DEFAULT);
    let request = key_use(&caller, key, overlap.to_string());
    let (lock, mut stored) = webhooks.store.lock_one(&id, caller.deadline()).await?;
    if let Some(reply) = request.as_ref().and_then(|it| repeated(&stored, it)) {
        return Ok((StatusCode::CREATED, Json(reply?)));
    }
    let rotated = stored.definition.rotate(wall_clock(), overlap, request);
    rotated.map_err(|rule| Code::InvalidRequest.because(rule).at("overlap_seconds"))?;
    webhooks.commit(lock, Change::Redefine, &stored).await?;
    Ok((StatusCode::CREATED, Json(Webhook::new(stored, true))))
}

/// The reply, if an earlier rotation had this idempotency key.
fn repeated(stored: &Stored, again: &KeyUse) -> Option<Result<Webhook, Problem>> {
    stored.definition.rotations.iter().enumerate().find_map(|(later_ones, rotation)| {
        let first = rotation.request.as_ref().filter(|it| it.key == again.key)?;
        if first.content != again.content {
            return Some(Err(key_reused("a rotation")));
        }
        let may_see = later_ones == 0 && may_see_secret_again(first, rotation.time, again);
        Some(Ok(Webhook::new(stored.clone(), may_see)))
    })
}
