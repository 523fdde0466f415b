//! `/v1/webhooks`: addresses that the gateway posts events to.

use std::io;
use std::time::Duration;

use axum::Json;
use axum::http::StatusCode;
use serde::{Deserialize, Serialize};
use tributary_client::{AccountId, ChainId, OutcomeCode, wall_clock};
use tributary_reports::times::iso;
use utoipa::{IntoParams, ToSchema};

use super::events::{self, Start};
use super::lists::page_limit;
use super::webhook_start::WebhookStart;
use crate::accounts::Account;
use crate::api_keys::Scope;
use crate::caller::Caller;
use crate::catalogue::Code;
use crate::feed::Cursor;
use crate::input::{JsonBody, KeyHeader, Nothing, Parsed, Query, Segment};
use crate::limits::{URL_BYTES_MAX, WEBHOOK_SECRET_REPEAT_MAX, WEBHOOKS_MAX};
use crate::problem::Problem;
use crate::webhooks::keys::KeyUse;
use crate::webhooks::store::{self, ChangeLock, Delivery, Files, Progress, if_found};
use crate::webhooks::{Webhooks, sender};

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
    /// A cursor. Without it and `from`, deliveries begin now.
    #[schema(value_type = Option<String>)]
    after: Option<Parsed<Cursor>>,
    /// A day, a time, or `now`.
    #[schema(value_type = Option<String>)]
    from: Option<Parsed<Start>>,
}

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

#[derive(Serialize, ToSchema)]
pub struct Webhook {
    id: String,
    url: String,
    /// The key of the signatures. Only the request that creates the webhook gets it.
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
}

/// `failing`: the next event is repeated. `disabled`: the receiver answered 410; a replay goes on.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "lowercase")]
enum WebhookStatus {
    Active,
    Failing,
    Disabled,
}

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
    /// Any text. A repetition with the same key changes nothing.
    #[param(rename = "Idempotency-Key", min_length = 1, max_length = 255, nullable = false)]
    key: Option<String>,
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
    caller.require(Scope::Admin)?;
    let NewWebhook { url, customer, merchant, chain, clearing, after, from } = body.object()?;
    if clearing && (customer.is_some() || merchant.is_some() || chain.is_some()) {
        let rule = "the events of clearing have no `customer`, `merchant` or `chain`";
        return Err(Code::InvalidRequest.because(rule).at("clearing"));
    }
    if url.len() > URL_BYTES_MAX {
        let rule = format!("it has at most {URL_BYTES_MAX} bytes");
        return Err(Code::InvalidRequest.because(rule).at("url"));
    }
    let filter = events::filter(&caller, customer, merchant, chain).await?;
    let start = WebhookStart::new(clearing, after, from.as_ref())?;
    let request = key_use(&caller, key, &start);
    let progress = start.progress(&caller, filter).await?;
    let checked = url.clone();
    let url_check = with_webhooks(&caller, move |it| Ok(it.sender.check(&checked))).await?;
    let (secret, created) = (sender::new_secret(), wall_clock());
    let webhook =
        store::Webhook { url, secret, filter, created, request, takes_notices: true, clearing };
    let create = move |lock: &ChangeLock<'_>| {
        if let Some(request) = &webhook.request
            && let Some(first) = lock.created_with(&request.key)?
        {
            return repeated(&first, &webhook, request);
        }
        if let Err(rule) = url_check {
            return Ok(Err(Code::InvalidRequest.because(rule).at("url")));
        }
        if lock.store.all()?.len() >= WEBHOOKS_MAX {
            let rule = format!("a gateway has at most {WEBHOOKS_MAX} webhooks: delete one");
            return Ok(Err(Code::InvalidRequest.because(rule)));
        }
        let files = lock.store.create(&webhook, &progress)?;
        Ok(Ok(Webhook { secret: Some(webhook.secret), ..shown(&files)? }))
    };
    Ok((StatusCode::CREATED, Json(with_lock(&caller, create).await?)))
}

/// The reply to a request whose idempotency key has created `files`.
fn repeated(
    files: &Files,
    again: &store::Webhook,
    request: &KeyUse,
) -> io::Result<Result<Webhook, Problem>> {
    let first = files.webhook()?;
    let is_same = (&first.url, first.filter) == (&again.url, again.filter);
    let Some(used) = first.request.as_ref().filter(|it| is_same && it.start == request.start)
    else {
        return Ok(Err(key_reused(&format!("the webhook {}", files.id))));
    };
    let age = Duration::from_millis(again.created.get().saturating_sub(first.created.get()));
    let may_see = used.api_key == request.api_key && age < WEBHOOK_SECRET_REPEAT_MAX;
    Ok(Ok(Webhook { secret: may_see.then_some(first.secret), ..shown(files)? }))
}

/// List the webhooks
///
/// Oldest first. Scope `admin`.
#[utoipa::path(get, path = "/v1/webhooks", tag = "events", responses(
    (status = 200, body = WebhookList, description = "All of them."),
))]
pub async fn list_webhooks(
    caller: Caller,
    _: Query<Nothing>,
) -> Result<Json<WebhookList>, Problem> {
    let read = |it: &Webhooks| {
        it.store.all()?.iter().filter_map(|files| if_found(shown(files)).transpose()).collect()
    };
    let mut data: Vec<Webhook> = with_webhooks(&caller, read).await?;
    data.sort_by(|one, other| one.created.cmp(&other.created));
    Ok(Json(WebhookList { data }))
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
    with_files(&caller, id, |_, files| shown(files)).await.map(Json)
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
    with_files(&caller, id, |it, files| it.store.delete(files)).await?;
    Ok(StatusCode::NO_CONTENT)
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
    let read = move |_: &Webhooks, files: &Files| files.webhook().and(files.deliveries(limit));
    Ok(Json(DeliveryList { data: with_files(&caller, id, read).await? }))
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
    let read = |_: &Webhooks, files: &Files| Ok((files.clone(), files.webhook()?));
    let (files, webhook) = with_files(&caller, id, read).await?;
    caller.require(Scope::Read)?;
    let NewReplay { after, from } = body.object()?;
    if after.is_none() && from.is_none() {
        return Err(Code::InvalidRequest.because("give `after` or `from`"));
    }
    let start = WebhookStart::new(webhook.clearing, after, from.as_ref())?;
    let request = key_use(&caller, key, &start);
    let progress = start.progress(&caller, webhook.filter).await?;
    let order = move |lock: &ChangeLock<'_>| {
        if let Some(request) = &request
            && let Some(first) = lock.replayed_with(&files, &request.key)?
        {
            let other = || key_reused("a replay");
            return Ok(if first.start == request.start {
                Ok(shown(&files)?)
            } else {
                Err(other())
            });
        }
        files.order_replay(&progress)?;
        request.map_or(Ok(()), |it| lock.remember_replay(&files, it))?;
        Ok(Ok(Webhook::new(&files, webhook, progress)))
    };
    let order =
        |lock: &ChangeLock<'_>| Ok(if_found(order(lock))?.unwrap_or(Err(no_such_webhook())));
    Ok((StatusCode::CREATED, Json(with_lock(&caller, order).await?)))
}

fn key_use(caller: &Caller, KeyHeader(key): KeyHeader, start: &WebhookStart) -> Option<KeyUse> {
    let start = start.to_string();
    Some(KeyUse { key: key?.unquoted().into_owned(), api_key: caller.key().id.clone(), start })
}

fn key_reused(first: &str) -> Problem {
    let detail = format!("this key was first used for {first}, whose request had other content");
    Problem::new(OutcomeCode::KeyReused, detail).at("Idempotency-Key")
}

fn no_such_webhook() -> Problem {
    Code::NotFound.because("there is no such webhook")
}

async fn with_lock(
    caller: &Caller,
    change: impl FnOnce(&ChangeLock<'_>) -> io::Result<Result<Webhook, Problem>> + Send + 'static,
) -> Result<Webhook, Problem> {
    let deadline = caller.deadline().into_std();
    let locked = move |it: &Webhooks| match it.store.lock_changes(deadline)? {
        Some(lock) => change(&lock),
        None => Ok(Err(Code::StillRunning.because("another request is changing the webhooks"))),
    };
    with_webhooks(caller, locked).await?
}

async fn with_files<T: Send + 'static>(
    caller: &Caller,
    id: String,
    work: impl FnOnce(&Webhooks, &Files) -> io::Result<T> + Send + 'static,
) -> Result<T, Problem> {
    let found = with_webhooks(caller, move |it| match it.store.files(&id) {
        Some(files) => if_found(work(it, &files)),
        None => Ok(None),
    });
    found.await?.ok_or_else(no_such_webhook)
}

async fn with_webhooks<T: Send + 'static>(
    caller: &Caller,
    work: impl FnOnce(&Webhooks) -> io::Result<T> + Send + 'static,
) -> Result<T, Problem> {
    caller.require(Scope::Admin)?;
    let Some(webhooks) = &caller.api.webhooks else {
        return Err(Code::NotFound.because("this gateway's settings have no `[webhooks]`"));
    };
    webhooks.with(work).await.map_err(|error| {
        tracing::error!("cannot use the files of webhooks: {error}");
        Code::Unavailable.because("the gateway cannot use its files")
    })
}

fn shown(files: &Files) -> io::Result<Webhook> {
    Ok(Webhook::new(files, files.webhook()?, files.progress()?))
}

impl Webhook {
    fn new(files: &Files, webhook: store::Webhook, progress: Progress) -> Self {
        let status = match progress {
            Progress { is_disabled: true, .. } => WebhookStatus::Disabled,
            Progress { failures: 1.., .. } => WebhookStatus::Failing,
            _ => WebhookStatus::Active,
        };
        Self {
            id: files.id.clone(),
            url: webhook.url,
            secret: None,
            account: webhook.filter.account,
            chain: webhook.filter.chain,
            clearing: webhook.clearing.then_some(true),
            status,
            failures: progress.failures,
            paused_until: progress.paused_until.map(iso),
            cursor: progress.cursor,
            created: iso(webhook.created),
        }
    }
}
