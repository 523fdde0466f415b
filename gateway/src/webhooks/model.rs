//! What is stored of a webhook. Gateways of other versions read it too, and ignore unknown fields.

use serde::{Deserialize, Serialize};
use serde_json::{from_str, to_string};
use tributary_client::messages::Topic;
use tributary_client::{EventFilter, TimeMs};
use tributary_database::webhooks::WebhookRow;
use utoipa::ToSchema;

use super::secrets::Rotation;

const ID_PREFIX: &str = "wh_";
const ID_BYTES: usize = 8;

#[derive(Debug, Clone)]
pub struct Stored {
    pub id: String,
    pub definition: Definition,
    /// That of a replay as soon as it is ordered.
    pub progress: Progress,
    /// Newest first.
    pub replay_keys: Vec<KeyUse>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Definition {
    pub url: String,
    pub secret: String,
    pub filter: EventFilter,
    pub created: TimeMs,
    /// The request that created it, if that had an idempotency key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub request: Option<KeyUse>,
    /// A receiver from release 0.2 knows only the events of payments.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub takes_notices: bool,
    /// It gets the events of clearing, and none of payments.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub clearing: bool,
    /// It gets the alerts, and no other events.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub alerts: bool,
    /// It answers the messages with these topics, and gets no events.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub topics: Option<Vec<Topic>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub types: Option<Vec<String>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub batch_size: Option<u16>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub maker: Option<WebhookMaker>,
    /// Newest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub rotations: Vec<Rotation>,
}

/// Whose events a webhook gets.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Source {
    Payments,
    Clearing,
    Alerts,
    Messages,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Progress {
    pub cursor: String,
    /// Failed attempts for the next event.
    pub failures: u32,
    /// The receiver has answered 410.
    pub is_disabled: bool,
    /// By the receiver's `Retry-After`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub paused_until: Option<TimeMs>,
}

/// One attempt.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Delivery {
    #[schema(format = DateTime)]
    pub time: String,
    /// The id of the event or batch, which is also the header `webhook-id`.
    pub event: String,
    /// Of a batch.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub event_count: Option<usize>,
    /// From 1.
    pub attempt: u32,
    /// Of the reply. Only 2xx delivers.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub status: Option<u16>,
    /// Why there was no reply.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    pub milliseconds: u32,
    /// A replay with this as `after` begins with the event.
    pub before: String,
    /// A replay with this as `after` leaves the event out.
    pub cursor: String,
}

/// The API key that has created a webhook.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct WebhookMaker {
    pub id: String,
    pub name: String,
}

/// A request that had an idempotency key. The key is free again when its webhook is deleted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyUse {
    pub key: String,
    /// The id of the request's API key.
    pub api_key: String,
    /// What a repetition must repeat: where deliveries were to begin, or a rotation's overlap.
    #[serde(rename = "start")]
    pub content: String,
}

pub fn new_id() -> String {
    format!("{ID_PREFIX}{}", hex::encode(rand::random::<[u8; ID_BYTES]>()))
}

pub fn is_id(text: &str) -> bool {
    text.strip_prefix(ID_PREFIX).is_some_and(|digits| {
        digits.len() == 2 * ID_BYTES && digits.bytes().all(|it| it.is_ascii_hexdigit())
    })
}

impl Source {
    pub const fn of(clearing: bool, alerts: bool, has_topics: bool) -> Self {
        match (clearing, alerts, has_topics) {
            (_, _, true) => Self::Messages,
            (_, true, false) => Self::Alerts,
            (true, false, false) => Self::Clearing,
            (false, false, false) => Self::Payments,
        }
    }
}

impl Definition {
    pub const fn source(&self) -> Source {
        Source::of(self.clearing, self.alerts, self.topics.is_some())
    }

    /// Whether a gateway of release 0.2 would deliver it wrongly.
    pub fn is_extended(&self) -> bool {
        self.source() != Source::Payments
            || self.types.is_some()
            || self.batch_size.is_some()
            || !self.rotations.is_empty()
    }

    /// Whether a gateway of release 0.3 would claim it, and then fail on its types for ever.
    pub fn has_withdrawals(&self) -> bool {
        self.types.iter().flatten().any(|it| it.starts_with("withdrawal."))
    }

    pub fn is_made_by(&self, key_id: &str) -> bool {
        self.maker.as_ref().is_some_and(|it| it.id == key_id)
            || self.request.as_ref().is_some_and(|it| it.api_key == key_id)
    }
}

impl Stored {
    pub fn from_row(row: &WebhookRow) -> anyhow::Result<Self> {
        anyhow::ensure!(is_id(&row.id), "{:?} is no id of a webhook", row.id);
        Ok(Self {
            id: row.id.clone(),
            definition: from_str(&row.definition)?,
            progress: from_str(&row.progress)?,
            replay_keys: from_str(&row.replay_keys)?,
        })
    }

    pub fn to_row(&self) -> serde_json::Result<WebhookRow> {
        Ok(WebhookRow {
            id: self.id.clone(),
            definition: to_string(&self.definition)?,
            progress: to_string(&self.progress)?,
            replay_keys: to_string(&self.replay_keys)?,
        })
    }
}
