//! [Messages between institutions](tributary_client::messages) as JSON. That is also the form of their evidence.

pub(crate) mod payees;
pub(crate) mod responder;
pub(crate) mod routes;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use serde::{Deserialize, Serialize};
use tributary_client::messages::{
    Message, MessageId, RepliedMessage, Reply, SignedMessage, SignedReply, Topic,
};
use tributary_client::{InstitutionId, KeySignature, PublicKey, wall_clock};
use tributary_reports::times::iso;
use tributary_types::Signature;
use utoipa::ToSchema;

/// It has `text` if its body is UTF-8, and otherwise `base64`.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = Message)]
pub struct ShownMessage {
    #[schema(value_type = String)]
    id: MessageId,
    /// The number of an institution.
    #[schema(value_type = u32)]
    from: InstitutionId,
    #[schema(value_type = u32)]
    to: InstitutionId,
    #[schema(value_type = String)]
    topic: Topic,
    #[serde(skip_serializing_if = "Option::is_none")]
    text: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    base64: Option<String>,
    /// A registered key of the sender.
    #[schema(value_type = String)]
    key: PublicKey,
    #[schema(value_type = String)]
    signature: Signature,
}

/// It has `text` if its body is UTF-8, and otherwise `base64`.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = MessageReply)]
pub struct ShownReply {
    /// Whether the addressee has declined the message. The body then says why.
    is_refusal: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    text: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    base64: Option<String>,
    /// A registered key of the addressee.
    #[schema(value_type = String)]
    key: PublicKey,
    #[schema(value_type = String)]
    signature: Signature,
}

/// `tributary messages verify` checks both signatures.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = RepliedMessage)]
pub struct ShownRepliedMessage {
    message: ShownMessage,
    reply: ShownReply,
}

/// What a webhook with `topics` gets. The body of its response is the reply.
#[derive(Serialize, ToSchema)]
pub struct MessageEvent {
    /// The same whenever this message arrives.
    pub id: String,
    /// Always `message.received`.
    r#type: &'static str,
    #[schema(format = DateTime)]
    timestamp: String,
    data: ShownMessage,
}

impl MessageEvent {
    pub(crate) fn new(signed: SignedMessage, cluster: &tributary_client::Hash) -> Self {
        let id = format!("evt_message_{:032x}", signed.message.signing_hash(cluster).short());
        Self { id, r#type: "message.received", timestamp: iso(wall_clock()), data: signed.into() }
    }
}

impl From<SignedMessage> for ShownMessage {
    fn from(SignedMessage { message, signature }: SignedMessage) -> Self {
        let (Message { id, from, to, topic, body }, KeySignature { key, signature }) =
            (message, signature);
        let (text, base64) = text_or_base64(body);
        Self { id, from, to, topic, text, base64, key, signature }
    }
}

impl From<RepliedMessage> for ShownRepliedMessage {
    fn from(
        RepliedMessage { message, reply: SignedReply { reply, signature } }: RepliedMessage,
    ) -> Self {
        let ((text, base64), KeySignature { key, signature }) =
            (text_or_base64(reply.body), signature);
        let reply = ShownReply { is_refusal: reply.is_refusal, text, base64, key, signature };
        Self { message: message.into(), reply }
    }
}

impl TryFrom<ShownRepliedMessage> for RepliedMessage {
    type Error = &'static str;

    fn try_from(
        ShownRepliedMessage { message, reply }: ShownRepliedMessage,
    ) -> Result<Self, Self::Error> {
        let ShownMessage { id, from, to, topic, text, base64, key, signature } = message;
        let message = Message { id, from, to, topic, body: body_of(text, base64)? };
        let message = SignedMessage { message, signature: KeySignature { key, signature } };
        let ShownReply { is_refusal, text, base64, key, signature } = reply;
        let reply = Reply { is_refusal, body: body_of(text, base64)? };
        Ok(Self {
            message,
            reply: SignedReply { reply, signature: KeySignature { key, signature } },
        })
    }
}

pub(crate) fn reply(body: impl Into<Vec<u8>>) -> Reply {
    Reply { is_refusal: false, body: body.into() }
}

pub(crate) fn refusal(reason: impl Into<Vec<u8>>) -> Reply {
    Reply { is_refusal: true, body: reason.into() }
}

pub(crate) fn body_of(
    text: Option<String>,
    base64: Option<String>,
) -> Result<Vec<u8>, &'static str> {
    match (text, base64) {
        (Some(text), None) => Ok(text.into_bytes()),
        (None, Some(encoded)) => {
            BASE64_STANDARD.decode(encoded).map_err(|_| "`base64` is not Base64")
        }
        _ => Err("a body has either `text` or `base64`"),
    }
}

fn text_or_base64(body: Vec<u8>) -> (Option<String>, Option<String>) {
    match String::from_utf8(body) {
        Ok(text) => (Some(text), None),
        Err(error) => (None, Some(BASE64_STANDARD.encode(error.as_bytes()))),
    }
}
