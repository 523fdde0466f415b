//! `POST /v1/webhooks/{id}/tests`.

use std::sync::Arc;

use axum::Json;
use axum::http::StatusCode;
use serde_json::json;
use tributary_client::wall_clock;
use tributary_reports::times::iso;

use super::webhooks;
use crate::access::caller::Caller;
use crate::events::feed::Message;
use crate::problem::Problem;
use crate::problem::catalogue::Code;
use crate::server::input::{Nothing, OptionalBody, Query, Segment};
use crate::webhooks::attempt::attempt;
use crate::webhooks::batch::Payload;
use crate::webhooks::model::{Delivery, Progress, Stored};
use crate::webhooks::{blocking, unavailable};

const TYPE: &str = "webhook.test";

/// Send a test event
///
/// The event `webhook.test` has no `data`. It is sent once and at once, and changes nothing. Scope
/// `admin`.
#[utoipa::path(post, path = "/v1/webhooks/{id}/tests", tag = "events", params(("id" = String, Path)), responses(
    (status = 201, body = Delivery, description = "The attempt, also if it has failed."),
))]
pub async fn test_webhook(
    caller: Caller,
    Segment(id): Segment<String>,
    _: Query<Nothing>,
    OptionalBody(body): OptionalBody,
) -> Result<(StatusCode, Json<Delivery>), Problem> {
    let webhooks = webhooks(&caller)?;
    body.object::<Nothing>()?;
    let Stored { definition, progress: Progress { cursor, .. }, .. } =
        webhooks.store.get(&id).await?;
    let place = Arc::clone(&webhooks.tests).try_acquire_owned();
    let place =
        place.map_err(|_| Code::Overloaded.because("too many test events are under way"))?;
    let event_id = format!("evt_test_{:032x}", rand::random::<u128>());
    let event = json!({
        "id": event_id, "type": TYPE, "timestamp": iso(wall_clock()), "cursor": cursor,
        "webhook": id,
    });
    let payload =
        Payload::notice(Message::new(&event_id, TYPE, &cursor, &event), definition.batch_size);
    let (sender, before) = (webhooks.sender.clone(), Progress { cursor, ..Progress::default() });
    let sent = blocking(move || {
        let (_, delivery) = attempt(&sender, &definition, &payload, before);
        drop(place);
        Ok(delivery)
    });
    Ok((StatusCode::CREATED, Json(sent.await.map_err(unavailable)?)))
}
