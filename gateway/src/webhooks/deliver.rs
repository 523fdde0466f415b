//! Sends the events of one webhook. The next request is sent only after the last was taken and recorded.
//!
//! After a restore from a backup it goes on from the cut, and sends a notice between the two sides.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use anyhow::Result;
use tokio::time::sleep;
use tributary_client::{AskError, wall_clock};

use super::attempt::{asked_pause, attempt, pause};
use super::batch::Payload;
use super::claim::Claim;
use super::model::{Definition, Delivery, Progress};
use super::{ERROR_PAUSE, Webhooks, blocking, messages};
use crate::api::Api;
use crate::events::feed::{Cursor, Feed, News};
use crate::events::feed_cursor::FeedCursor;
use crate::limits::{WAIT_DEFAULT, WEBHOOK_LOOK_INTERVAL};

/// A cursor that has passed only other events is saved this often.
const SAVE_INTERVAL: Duration = Duration::from_secs(60);
/// Events that have waited longer are read again, because their texts may have been erased.
const PAGE_AGE_MAX: Duration = Duration::from_secs(60);
/// With SQLite, events go without their texts after so many reads in a row have lacked them.
const READS_WITHOUT_TEXTS_MAX: u32 = 5;

struct Deliverer<'a> {
    api: &'a Arc<Api>,
    webhooks: &'a Webhooks,
    id: &'a str,
    claim: &'a mut Claim,
    progress: Progress,
    confirmed: Instant,
    saved: Instant,
    /// Reads in a row that have lacked texts.
    misses: u32,
}

/// Ends when the webhook is deleted, another gateway delivers, or this one stops.
pub async fn run(api: Arc<Api>, webhooks: Arc<Webhooks>, id: String) {
    let claim = tokio::select! {
        claim = Claim::new(&webhooks.store, &id, &webhooks.holder) => claim,
        () = api.stopped() => return,
    };
    let mut claim = match claim {
        Ok(Some(claim)) => claim,
        Ok(None) => return,
        Err(error) => return stand(&id, error).await,
    };
    while !is_stopping(&api) {
        let delivered = match claim.take_progress().await {
            Ok(None) => break,
            Ok(Some(progress)) => {
                let (api, webhooks, id, claim) = (&api, &*webhooks, &*id, &mut claim);
                let (confirmed, saved) = (Instant::now(), Instant::now());
                Deliverer { api, webhooks, id, claim, progress, confirmed, saved, misses: 0 }
                    .run()
                    .await
            }
            Err(error) => Err(error),
        };
        if let Err(error) = delivered {
            stand(&id, error).await;
        }
    }
    if let Err(error) = claim.end().await {
        tracing::warn!("webhook {id} waits until its lease ends: {error:#}");
    }
}

async fn stand(id: &str, error: anyhow::Error) {
    tracing::error!("webhook {id} stands: {error:#}");
    sleep(ERROR_PAUSE).await;
}

fn is_stopping(api: &Api) -> bool {
    *api.is_stopping.borrow()
}

impl Deliverer<'_> {
    /// Returns when the progress must be taken again.
    async fn run(mut self) -> Result<()> {
        let Some(webhook) = self.claim.confirm().await? else { return Ok(()) };
        if let Some(topics) = webhook.topics.clone() {
            let Self { api, webhooks, claim, progress, .. } = self;
            return messages::answer(api, webhooks, claim, (webhook, &topics), progress).await;
        }
        let (mut feed, api) = (webhook.feed(&self.progress.cursor)?, self.api);
        // An earlier gateway may have been asked for a pause.
        while self.wait(asked_pause(&self.progress, wall_clock())).await? {
            let payloads = tokio::select! {
                read = self.read(&webhook, &mut feed) => read?,
                () = api.stopped() => break,
            };
            let read = Instant::now();
            for payload in payloads {
                if !self.deliver(payload.into(), read).await? {
                    return Ok(());
                }
            }
            self.progress.cursor = feed.after.to_string();
            if self.saved.elapsed() >= SAVE_INTERVAL {
                self.save(None).await;
            }
        }
        Ok(())
    }

    async fn read(&mut self, webhook: &Definition, feed: &mut Feed) -> Result<Vec<Payload>> {
        let client = self.api.client.with_deadline(WAIT_DEFAULT);
        if !feed.may_have_news(self.api, &client).await {
            return Ok(Vec::new());
        }
        match Box::pin(feed.read(self.api, &client)).await {
            Err(AskError::LostCursor(lost)) => {
                tracing::warn!("webhook {} goes back: {lost}", self.id);
                let mut resume = FeedCursor::from(lost.resume);
                if let Cursor::Payments(own) = &feed.after {
                    resume.withdrawals = own.withdrawals;
                }
                // The expiries can be behind the cut, although the blocks have passed it.
                if let Cursor::Payments(FeedCursor { expiries: Some(own), .. }) = feed.after {
                    let at_cut = resume.expiry_place(&client).await?;
                    resume.expiries = Some(std::cmp::min_by_key(own, at_cut, |it| it.0));
                }
                *feed = webhook.feed(&resume.to_string())?;
                self.progress.failures = 0;
                Ok(Vec::new())
            }
            news => {
                let news = news?;
                if self.waits_for_texts(&news) {
                    stand(self.id, anyhow::anyhow!("the texts of its events are missing")).await;
                    *feed = webhook.feed(&self.progress.cursor)?;
                    return Ok(Vec::new());
                }
                Ok(webhook.payloads(news, &feed.after))
            }
        }
    }

    /// A webhook in PostgreSQL cannot go on without the database anyway.
    fn waits_for_texts(&mut self, news: &News) -> bool {
        if !news.events.is_empty() {
            self.misses = if news.lacks_texts { self.misses.saturating_add(1) } else { 0 };
        }
        let database = &self.api.database;
        let is_only_slow = !database.is_down() && self.misses < READS_WITHOUT_TEXTS_MAX;
        news.lacks_texts && (database.is_postgres() || is_only_slow)
    }

    /// `false` if the progress must be taken again first.
    async fn deliver(&mut self, payload: Arc<Payload>, read: Instant) -> Result<bool> {
        while read.elapsed() < PAGE_AGE_MAX
            && let Some(webhook) = self.confirm().await?
        {
            let (sender, payload) = (Arc::clone(&self.webhooks.sender), Arc::clone(&payload));
            let before = self.progress.clone();
            let sent = blocking(move || Ok(attempt(&sender, &webhook, &payload, before)));
            let (progress, delivery) = sent.await?;
            self.progress = progress;
            self.save(Some(delivery)).await;
            if self.progress.failures == 0 {
                return Ok(true);
            }
            let asked = asked_pause(&self.progress, wall_clock());
            let backoff = pause(self.api.timers.webhook_retry, self.progress.failures);
            if !self.wait(backoff.max(asked)).await? {
                break;
            }
        }
        Ok(false)
    }

    /// A disabled webhook waits for a replay. `false` if the progress must be taken again.
    async fn wait(&mut self, pause: Duration) -> Result<bool> {
        let end = Instant::now() + pause;
        while self.confirmed.elapsed() < WEBHOOK_LOOK_INTERVAL || self.confirm().await?.is_some() {
            let is_recovering = self.webhooks.is_recovering.load(Ordering::Relaxed);
            match end.saturating_duration_since(Instant::now()) {
                _ if self.progress.is_disabled || is_recovering => {
                    sleep(WEBHOOK_LOOK_INTERVAL).await
                }
                Duration::ZERO => return Ok(true),
                left => sleep(left.min(WEBHOOK_LOOK_INTERVAL)).await,
            }
        }
        Ok(false)
    }

    async fn confirm(&mut self) -> Result<Option<Definition>> {
        let webhook = self.claim.confirm().await?;
        self.confirmed = Instant::now();
        Ok(webhook.filter(|_| !is_stopping(self.api)))
    }

    /// Waits while the store fails. To start again from the store would repeat the last event.
    async fn save(&mut self, delivery: Option<Delivery>) {
        while let Err(error) = self.claim.save(self.progress.clone(), delivery.clone()).await {
            stand(self.id, error.context("cannot record")).await;
        }
        self.saved = Instant::now();
    }
}
