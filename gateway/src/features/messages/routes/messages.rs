//! `POST /v1/messages`: sends a message to another institution, and waits for its reply.

use axum::Json;
use serde::Deserialize;
use tributary_client::InstitutionId;
use tributary_client::messages::{
    APPROVAL_TOPIC, BODY_BYTES_MAX, Message, MessageId, PAYEE_TOPIC, Topic,
};
use utoipa::ToSchema;

use crate::access::api_keys::Scope;
use crate::access::caller::Caller;
use crate::features::messages::{ShownRepliedMessage, body_of};
use crate::problem::Problem;
use crate::problem::catalogue::Code;
use crate::server::input::{JsonBody, Nothing, Parsed, Query};

/// Give either `text` or `base64`, with at most 1 MiB of content.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewMessage {
    /// The name or the number of an institution.
    #[schema(example = "bravo")]
    to: String,
    #[schema(value_type = String, pattern = "^[!-~]{1,32}$", example = "invoices")]
    topic: Parsed<Topic>,
    /// Give it if you may repeat the request, so that the addressee recognizes the repetition.
    #[schema(value_type = Option<String>, pattern = "^[!-~]{1,32}$")]
    id: Option<Parsed<MessageId>>,
    text: Option<String>,
    base64: Option<String>,
}

/// Send a message to an institution
///
/// It waits for the reply, as long as `Prefer: wait` says. After 504 the message may have arrived: repeat it with
/// the same `id`. Scope `messages`.
#[utoipa::path(post, path = "/v1/messages", tag = "messages", request_body = NewMessage, responses(
    (status = 200, body = ShownRepliedMessage, description = "The addressee has replied. Read `is_refusal`."),
))]
pub async fn send_message(
    caller: Caller,
    _: Query<Nothing>,
    body: JsonBody,
) -> Result<Json<ShownRepliedMessage>, Problem> {
    caller.require(Scope::Messages)?;
    let NewMessage { to, topic, id, text, base64 } = body.object()?;
    if [PAYEE_TOPIC, APPROVAL_TOPIC, crate::features::iso20022::TOPIC].contains(&topic.0.as_str()) {
        caller.require(Scope::Pay)?;
    }
    let body = body_of(text, base64).map_err(|rule| Code::InvalidRequest.because(rule))?;
    if body.len() > BODY_BYTES_MAX {
        return Err(Code::TooLarge.because(format!("a message has at most {BODY_BYTES_MAX} bytes")));
    }
    let client = caller.client();
    let draft = client.messages().draft(addressee(&caller, &to).await?, topic.0, body);
    let message = Message { id: id.map_or(draft.id, |it| it.0), ..draft };
    let replied = client.messages().send(message).await?;
    Ok(Json(replied.into()))
}

/// `text` is from the field `to`.
pub async fn addressee(caller: &Caller, text: &str) -> Result<InstitutionId, Problem> {
    let found = caller.api.institution(&caller.client(), text).await?;
    found.map_err(|rule| Code::InvalidRequest.because(rule).at("to"))
}
