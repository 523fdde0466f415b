//! Posts the messages of other institutions to a webhook, and gives its responses back as their replies.

use std::sync::Arc;
use std::time::Instant;

use anyhow::Result;
use tokio::task::JoinSet;
use tokio::time::{interval, timeout};
use tributary_client::messages::{APPROVAL_TOPIC, Incoming, Reply, Topic};
use tributary_client::{Hash, wall_clock};
use tributary_reports::times::iso;

use super::claim::Claim;
use super::model::{Definition, Delivery, Progress};
use super::sender::Sender;
use super::{Webhooks, blocking};
use crate::api::Api;
use crate::features::iso20022::approvals;
use crate::features::messages::MessageEvent;
use crate::limits::WEBHOOK_LOOK_INTERVAL;

/// Requests to one webhook that are under way.
const AT_ONCE_MAX: usize = 32;
const TOO_MANY_REQUESTS: u16 = 429;

/// Returns when the webhook is deleted, another gateway has it, or this one stops.
///
/// The log of deliveries gets one failure in each [`WEBHOOK_LOOK_INTERVAL`], so that no sender can flood the store.
pub async fn answer(
    api: &Arc<Api>,
    webhooks: &Webhooks,
    claim: &mut Claim,
    (webhook, topics): (Definition, &[Topic]),
    mut progress: Progress,
) -> Result<()> {
    let mut subscription = api.client.messages().subscribe(topics).await?;
    let (mut webhook, mut under_way) = (Arc::new(webhook), JoinSet::new());
    let (mut looks, mut saved_failures, mut last_failure) =
        (interval(WEBHOOK_LOOK_INTERVAL), progress.failures, None);
    loop {
        tokio::select! {
            incoming = subscription.next(), if under_way.len() < AT_ONCE_MAX => {
                let (sender, cluster) = (Arc::clone(&webhooks.sender), *api.client.cluster());
                let (places, webhook) = (Arc::clone(&webhooks.messages), Arc::clone(&webhook));
                let api = Arc::clone(api);
                under_way.spawn(async move {
                    let incoming = screened(&api, incoming).await?;
                    Some(match places.acquire().await {
                        Ok(_place) => post(sender, webhook, cluster, incoming).await,
                        Err(closed) => Err(closed.into()),
                    })
                });
            }
            Some(done) = under_way.join_next() => {
                let Some(posted): Option<Result<Option<Delivery>>> = done? else { continue };
                let failure = posted?;
                progress.failures = if failure.is_some() { progress.failures.saturating_add(1) } else { 0 };
                last_failure = failure.or(last_failure);
            }
            _ = looks.tick() => {
                let Some(present) = claim.confirm().await? else { break };
                webhook = Arc::new(present);
                if last_failure.is_some() || progress.failures != saved_failures {
                    claim.save(progress.clone(), last_failure.take()).await?;
                    saved_failures = progress.failures;
                }
            }
            () = api.stopped() => break,
        }
    }
    drop(subscription);
    under_way.join_all().await.into_iter().flatten().try_for_each(|it| it.map(drop))
}

/// Returns the message, unless it asks to approve a transfer that screening refuses or stops.
async fn screened(api: &Api, incoming: Incoming) -> Option<Incoming> {
    if incoming.message().topic.as_str() != APPROVAL_TOPIC || !api.screens() {
        return Some(incoming);
    }
    let found = timeout(incoming.time_left(), approvals::objection(api, incoming.message())).await;
    let error = match found {
        Ok(Ok(None)) => return Some(incoming),
        Ok(Ok(Some(refusal))) => incoming.answer(refusal).await.err()?.to_string(),
        Ok(Err(problem)) => problem.0.detail,
        Err(late) => late.to_string(),
    };
    tracing::debug!("a request for approval has got no reply: {error}");
    None
}

/// Returns the attempt if it has brought no reply. Its sender then learns that the receiver has failed.
async fn post(
    sender: Arc<Sender>,
    webhook: Arc<Definition>,
    cluster: Hash,
    incoming: Incoming,
) -> Result<Option<Delivery>> {
    let (now, begin) = (wall_clock(), Instant::now());
    let event = MessageEvent::new(incoming.signed().clone(), &cluster);
    let (id, body) = (event.id.clone(), serde_json::to_string(&event)?);
    let asked = blocking(move || Ok(sender.ask(&webhook.url, &webhook.secrets(now), &id, &body)));
    let (status, error) = match asked.await? {
        Ok((status @ (200..300 | 400..500), body)) if status != TOO_MANY_REQUESTS => {
            count("taken");
            if let Err(error) = incoming.answer(Reply { is_refusal: status >= 400, body }).await {
                tracing::debug!(%error, "the reply to a message was not taken");
            }
            return Ok(None);
        }
        Ok((status, _)) => (Some(status), None),
        Err(reason) => (None, Some(reason.to_owned())),
    };
    count("failed");
    let milliseconds = u32::try_from(begin.elapsed().as_millis()).unwrap_or(u32::MAX);
    let (time, (before, cursor)) = (iso(now), Default::default());
    let (event, event_count, attempt) = (event.id, None, 1);
    Ok(Some(Delivery {
        time,
        event,
        event_count,
        attempt,
        status,
        error,
        milliseconds,
        before,
        cursor,
    }))
}

fn count(result: &'static str) {
    metrics::counter!("tributary_gateway_webhook_attempts_total", "result" => result).increment(1);
}
