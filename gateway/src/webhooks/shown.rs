//! A webhook as the API and the command line show it.

use serde::Serialize;
use tributary_client::messages::Topic;
use tributary_client::{AccountId, ChainId, wall_clock};
use tributary_database::webhooks::WebhookRow;
use tributary_reports::times::iso;
use utoipa::ToSchema;

use super::model::{Progress, Stored, WebhookMaker};

#[derive(Serialize, ToSchema)]
pub struct Webhook {
    id: String,
    url: String,
    /// The key of the signatures. Only the request that creates or rotates it gets it.
    #[serde(skip_serializing_if = "Option::is_none")]
    secret: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    account: Option<AccountId>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<u32>)]
    chain: Option<ChainId>,
    /// Absent for a webhook of payments.
    #[serde(skip_serializing_if = "Option::is_none")]
    clearing: Option<bool>,
    /// Present for a webhook of alerts.
    #[serde(skip_serializing_if = "Option::is_none")]
    alerts: Option<bool>,
    /// Present for a webhook of messages.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<Vec<String>>)]
    topics: Option<Vec<Topic>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    types: Option<Vec<String>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    batch_size: Option<u16>,
    status: WebhookStatus,
    /// Failed attempts for the next event.
    failures: u32,
    /// The receiver has asked with `Retry-After` for no attempt before this time.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(format = DateTime)]
    paused_until: Option<String>,
    /// All events before it are delivered.
    cursor: String,
    #[schema(format = DateTime)]
    created: String,
    /// Absent if a gateway of release 0.2 has created it.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    created_by: Option<WebhookMaker>,
    /// Until then, deliveries are also signed with an earlier secret.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(format = DateTime)]
    old_secrets_until: Option<String>,
}

/// `failing`: the next event is repeated. `disabled`: the receiver answered 410; a replay goes on.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "lowercase")]
enum WebhookStatus {
    Active,
    Failing,
    Disabled,
}

impl Webhook {
    /// Leaves out the secret.
    pub fn from_row(row: &WebhookRow) -> anyhow::Result<Self> {
        Ok(Self::new(Stored::from_row(row)?, false))
    }

    pub(crate) fn new(stored: Stored, shows_secret: bool) -> Self {
        let Stored { id, definition: webhook, progress, .. } = stored;
        let old_secrets_until = webhook.overlaps(wall_clock()).map(|it| it.until).max().map(iso);
        let status = match progress {
            Progress { is_disabled: true, .. } => WebhookStatus::Disabled,
            Progress { failures: 1.., .. } => WebhookStatus::Failing,
            _ => WebhookStatus::Active,
        };
        Self {
            id,
            url: webhook.url,
            secret: shows_secret.then_some(webhook.secret),
            account: webhook.filter.account,
            chain: webhook.filter.chain,
            clearing: webhook.clearing.then_some(true),
            alerts: webhook.alerts.then_some(true),
            topics: webhook.topics,
            types: webhook.types,
            batch_size: webhook.batch_size,
            status,
            failures: progress.failures,
            paused_until: progress.paused_until.map(iso),
            cursor: progress.cursor,
            created: iso(webhook.created),
            created_by: webhook.maker,
            old_secrets_until,
        }
    }
}
