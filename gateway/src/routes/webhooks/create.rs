//! `POST /v1/webhooks`.

use axum::Json;
use axum::http::StatusCode;
use serde::Deserialize;
use tributary_client::messages::{TOPICS_MAX, Topic};
use tributary_client::{ChainId, EventFilter, wall_clock};
use utoipa::ToSchema;

use super::{OptionalKey, key_reused, key_use, may_see_secret_again, webhooks};
use crate::access::caller::Caller;
use crate::accounts::Account;
use crate::events::feed::Cursor;
use crate::limits::{URL_BYTES_MAX, WEBHOOKS_MAX};
use crate::problem::Problem;
use crate::problem::catalogue::Code;
use crate::routes::events::{self, Start};
use crate::routes::webhook_start::WebhookStart;
use crate::server::input::{JsonBody, KeyHeader, Nothing, Parsed, Query};
use crate::webhooks::batch::BATCH_EVENTS_MAX;
use crate::webhooks::model::{Definition, Source, Stored, WebhookMaker, new_id};
use crate::webhooks::selection::checked_types;
use crate::webhooks::store::Change;
use crate::webhooks::{Webhook, blocking, sender, unavailable};

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewWebhook {
    /// HTTPS and a public address, unless the operator allows its network.
    #[schema(max_length = 2048, example = "https://shop.example/tributary")]
    url: String,
    /// A name or an id. Without it and `merchant`: all events of your institution.
    #[schema(value_type = Option<String>)]
    customer: Option<Parsed<Account>>,
    #[schema(value_type = Option<String>)]
    merchant: Option<Parsed<Account>>,
    #[schema(value_type = Option<u32>)]
    chain: Option<ChainId>,
    /// With `true`, it gets the events of clearing in place of those of payments.
    #[serde(default)]
    clearing: bool,
    /// With `true`, it gets the alerts in place of the events of payments. That needs the scope `alerts`.
    #[serde(default)]
    alerts: bool,
    /// With it, the webhook answers the messages of other institutions that have these topics. Give only `url`
    /// besides. That needs the scope `messages`.
    #[schema(value_type = Option<Vec<String>>, min_items = 1, max_items = 64)]
    topics: Option<Vec<Topic>>,
    /// Only events of these types. `hold.expired` and `withdrawal.*` come only if they are named here.
    #[schema(min_items = 1, example = json!(["payment.committed", "hold.expired"]))]
    types: Option<Vec<String>>,
    /// With it, each request has a batch of up to so many `events`.
    #[schema(minimum = 1, maximum = 1000)]
    batch_size: Option<u16>,
    /// A cursor. Without it and `from`, deliveries begin now.
    #[schema(value_type = Option<String>)]
    after: Option<Parsed<Cursor>>,
    /// A day, a time, or `now`.
    #[schema(value_type = Option<String>)]
    from: Option<Parsed<Start>>,
}

/// Create a webhook
///
/// Each event is posted, signed by Standard Webhooks 1.0, until the reply is 2xx. Only then comes the
/// next. Scopes `admin` and `read`.
#[utoipa::path(post, path = "/v1/webhooks", tag = "events", params(OptionalKey), request_body = NewWebhook, responses(
    (status = 201, body = Webhook, description = "With its secret."),
))]
pub async fn create_webhook(
    caller: Caller,
    _: Query<Nothing>,
    key: KeyHeader,
    body: JsonBody,
) -> Result<(StatusCode, Json<Webhook>), Problem> {
    let webhooks = webhooks(&caller)?;
    let new = body.object::<NewWebhook>()?.checked(&caller)?;
    let source = new.source();
    let filter = match source {
        Source::Messages => EventFilter::default(),
        _ => events::filter(&caller, new.customer, new.merchant, new.chain).await?,
    };
    let start = WebhookStart::new(source, new.after, new.from.as_ref())?;
    let request = key_use(&caller, key, start.to_string());
    let progress = start.progress(&caller, filter, new.types.as_deref()).await?;
    let (sender, url) = (webhooks.sender.clone(), new.url.clone());
    let url_check = blocking(move || Ok(sender.check(&url))).await.map_err(unavailable)?;
    let definition = Definition {
        url: new.url,
        secret: sender::new_secret(),
        filter,
        created: wall_clock(),
        request,
        takes_notices: true,
        clearing: new.clearing,
        alerts: new.alerts,
        topics: new.topics,
        types: new.types,
        batch_size: new.batch_size,
        maker: Some(WebhookMaker { id: caller.key().id.clone(), name: caller.key().name.clone() }),
        rotations: Vec::new(),
    };
    let (lock, all) = webhooks.store.lock(None, caller.deadline()).await?;
    if let Some(reply) = all.iter().find_map(|first| repeated(first, &definition)) {
        return Ok((StatusCode::CREATED, Json(reply?)));
    }
    url_check.map_err(|rule| Code::InvalidRequest.because(rule).at("url"))?;
    if all.len() >= WEBHOOKS_MAX {
        let rule = format!("a gateway has at most {WEBHOOKS_MAX} webhooks: delete one");
        return Err(Code::InvalidRequest.because(rule));
    }
    let stored = Stored { id: new_id(), definition, progress, replay_keys: Vec::new() };
    webhooks.commit(lock, Change::Create, &stored).await?;
    Ok((StatusCode::CREATED, Json(Webhook::new(stored, true))))
}

impl NewWebhook {
    const fn source(&self) -> Source {
        Source::of(self.clearing, self.alerts, self.topics.is_some())
    }

    fn checked(mut self, caller: &Caller) -> Result<Self, Problem> {
        let is_narrowed =
            self.customer.is_some() || self.merchant.is_some() || self.chain.is_some();
        if self.clearing && is_narrowed {
            let rule = "the events of clearing have no `customer`, `merchant` or `chain`";
            return Err(Code::InvalidRequest.because(rule).at("clearing"));
        }
        if self.alerts && (is_narrowed || self.clearing) {
            let rule = "a webhook of alerts has no `customer`, `merchant`, `chain` or `clearing`";
            return Err(Code::InvalidRequest.because(rule).at("alerts"));
        }
        if let Some(topics) = &self.topics {
            let wrong = |rule: String| Err(Code::InvalidRequest.because(rule).at("topics"));
            let has_options = self.types.is_some() || self.batch_size.is_some();
            if is_narrowed || self.clearing || self.alerts || has_options {
                return wrong("a webhook of messages has only `url` besides".to_owned());
            }
            if !(1..=TOPICS_MAX).contains(&topics.len()) {
                return wrong(format!("name 1 to {TOPICS_MAX} topics"));
            }
        }
        if self.url.len() > URL_BYTES_MAX {
            let rule = format!("it has at most {URL_BYTES_MAX} bytes");
            return Err(Code::InvalidRequest.because(rule).at("url"));
        }
        if self.batch_size.is_some_and(|it| !(1..=BATCH_EVENTS_MAX).contains(&it)) {
            let rule = format!("it must be from 1 to {BATCH_EVENTS_MAX}");
            return Err(Code::InvalidRequest.because(rule).at("batch_size"));
        }
        let source = self.source();
        if let Some(types) = &mut self.types {
            *types = checked_types(&caller.api, types, source)?;
        }
        Ok(self)
    }
}

/// The reply, if the idempotency key of `again` has created `stored`.
fn repeated(stored: &Stored, again: &Definition) -> Option<Result<Webhook, Problem>> {
    let (first, request) = (&stored.definition, again.request.as_ref()?);
    let used = first.request.as_ref().filter(|it| it.key == request.key)?;
    let content = |it: &Definition| {
        (it.url.clone(), it.filter, it.types.clone(), it.batch_size, it.topics.clone())
    };
    if content(first) != content(again) || used.content != request.content {
        return Some(Err(key_reused(&format!("the webhook {}", stored.id))));
    }
    let may_see = first.rotations.is_empty() && may_see_secret_again(used, first.created, request);
    Some(Ok(Webhook::new(stored.clone(), may_see)))
}
