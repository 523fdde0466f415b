//! Sends the events of one webhook. The next is sent only after the last was taken.
//!
//! After a restore from a backup it goes on from the cut, and sends a notice between the two sides.

use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use tokio::time::sleep;
use tributary_client::{AskError, TimeMs, wall_clock};
use tributary_reports::times::iso;

use super::Webhooks;
use super::store::{Delivery, Lock, Progress, Webhook};
use crate::api::Api;
use crate::feed::{Cursor, Feed, Message, News};
use crate::limits::{
    WAIT_DEFAULT, WEBHOOK_LOOK_INTERVAL, WEBHOOK_PAUSE_MAX, WEBHOOK_PAUSE_MIN,
    WEBHOOK_RETRY_AFTER_MAX,
};
use crate::restore::RestoreNotice;

/// A cursor that has passed only other events is saved this often.
const SAVE_INTERVAL: Duration = Duration::from_secs(60);
/// After files or the cluster have failed.
const ERROR_PAUSE: Duration = Duration::from_secs(2);
const GONE: u16 = 410;
/// A receiver that answers a notice so may not know its type. It must still get its payments.
const NOT_UNDERSTOOD: [u16; 4] = [400, 404, 422, 500];
const NOTICE_ATTEMPTS_MIN: u32 = 3;

struct Deliverer {
    api: Arc<Api>,
    webhooks: Arc<Webhooks>,
    lock: Arc<Lock>,
    webhook: Arc<Webhook>,
    progress: Progress,
}

/// Ends when the webhook is deleted.
pub async fn run(api: Arc<Api>, webhooks: Arc<Webhooks>, lock: Lock) {
    let lock = Arc::new(lock);
    loop {
        let delivered = async {
            let own = Arc::clone(&lock);
            let read = webhooks.with(move |_| Ok((own.files.webhook()?, own.take_progress()?)));
            let (webhook, progress) = read.await?;
            let (api, webhooks, lock) = (api.clone(), webhooks.clone(), lock.clone());
            Deliverer { api, webhooks, lock, webhook: webhook.into(), progress }.until_order().await
        };
        match delivered.await {
            Ok(()) => {}
            Err(_) if !lock.files.exists() => return,
            Err(error) => {
                tracing::error!("webhook {} stands: {error}", lock.files.id);
                sleep(ERROR_PAUSE).await;
            }
        }
    }
}

impl Deliverer {
    async fn until_order(mut self) -> io::Result<()> {
        let after: Cursor = self.progress.cursor.parse().map_err(io::Error::other)?;
        let (client, filter) = (self.api.client.with_deadline(WAIT_DEFAULT), self.webhook.filter);
        let (mut feed, mut saved) = (Feed::new(filter, after), Instant::now());
        while !self.lock.files.has_order() {
            if self.progress.is_disabled {
                sleep(WEBHOOK_LOOK_INTERVAL).await;
            } else if feed.may_have_news(&self.api, &client).await {
                let news = match feed.read(&client).await {
                    Err(AskError::LostCursor(lost)) => {
                        tracing::warn!("webhook {} goes back: {lost}", self.lock.files.id);
                        feed = Feed::new(filter, Cursor::Payments(lost.resume));
                        self.progress.cursor = feed.after.to_string();
                        self.progress.failures = 0;
                        continue;
                    }
                    news => news.map_err(io::Error::other)?,
                };
                for (message, is_notice) in self.messages(news, &feed.after) {
                    if !self.deliver(&message, is_notice).await? {
                        return Ok(());
                    }
                }
                self.progress.cursor = feed.after.to_string();
                if saved.elapsed() >= SAVE_INTERVAL {
                    self.save_after(self.save().await).await?;
                    saved = Instant::now();
                }
            }
        }
        Ok(())
    }

    /// Each with whether it is a notice.
    fn messages(&self, news: News, next: &Cursor) -> Vec<(Message, bool)> {
        let restores = news.restores.iter().filter(|_| self.webhook.takes_notices);
        let notices = restores.map(|epoch| {
            let notice = RestoreNotice::new(epoch, next);
            (Message::new(&notice.id, &notice.cursor, &notice), true)
        });
        news.events.into_iter().map(|event| (event, false)).chain(notices).collect()
    }

    /// `false` if an order came first, or the receiver wants no more.
    async fn deliver(&mut self, event: &Message, is_notice: bool) -> io::Result<bool> {
        // An earlier gateway may have been asked for a pause.
        self.wait(asked_pause(&self.progress, wall_clock())).await;
        while !self.progress.is_disabled && !self.lock.files.has_order() {
            let (lock, webhook) = (Arc::clone(&self.lock), Arc::clone(&self.webhook));
            let (event, progress) = (event.clone(), self.progress.clone());
            let attempt =
                move |it: &Webhooks| Ok(attempt(it, &lock, &webhook, &event, is_notice, progress));
            let recorded;
            (self.progress, recorded) = self.webhooks.with(attempt).await?;
            self.save_after(recorded).await?;
            if self.progress.failures == 0 {
                return Ok(true);
            }
            let asked = asked_pause(&self.progress, wall_clock());
            self.wait(pause(self.progress.failures).max(asked)).await;
        }
        Ok(false)
    }

    /// An order ends it early.
    async fn wait(&self, pause: Duration) {
        let end = Instant::now() + pause;
        while Instant::now() < end && !self.lock.files.has_order() {
            sleep(WEBHOOK_LOOK_INTERVAL.min(end - Instant::now())).await;
        }
    }

    /// Waits while the disk fails. To start again from the file would repeat the last event.
    async fn save_after(&self, mut recorded: io::Result<()>) -> io::Result<()> {
        while let Err(error) = &recorded
            && self.lock.files.exists()
        {
            tracing::error!("webhook {} stands: cannot record: {error}", self.lock.files.id);
            sleep(ERROR_PAUSE).await;
            recorded = self.save().await;
        }
        recorded
    }

    async fn save(&self) -> io::Result<()> {
        let (lock, progress) = (Arc::clone(&self.lock), self.progress.clone());
        self.webhooks.with(move |_| lock.save(&progress)).await
    }
}

/// One function, because a stopping gateway lets it end: what was delivered is then also recorded.
fn attempt(
    webhooks: &Webhooks,
    lock: &Lock,
    webhook: &Webhook,
    event: &Message,
    is_notice: bool,
    before: Progress,
) -> (Progress, io::Result<()>) {
    let (time, begin) = (iso(wall_clock()), Instant::now());
    let reply = webhooks.sender.post(&webhook.url, &webhook.secret, &event.id, &event.body);
    let status = reply.ok().map(|it| it.status);
    let attempt = before.failures.saturating_add(1);
    let delivery = Delivery {
        time,
        event: event.id.clone(),
        attempt,
        status,
        error: reply.err().map(str::to_owned),
        milliseconds: u32::try_from(begin.elapsed().as_millis()).unwrap_or(u32::MAX),
        before: before.cursor.clone(),
        cursor: event.cursor.clone(),
    };
    let passed = || Progress { cursor: event.cursor.clone(), ..Progress::default() };
    let may_be_left_out = is_notice && attempt >= NOTICE_ATTEMPTS_MIN;
    let (progress, result) = match status {
        Some(200..300) => (passed(), "taken"),
        Some(status) if may_be_left_out && NOT_UNDERSTOOD.contains(&status) => (passed(), "failed"),
        _ => {
            let asked = reply.ok().and_then(|it| it.retry_after);
            let paused_until = asked.map(|it| end_of_pause(it, wall_clock()));
            let is_disabled = status == Some(GONE);
            (Progress { failures: attempt, is_disabled, paused_until, ..before }, "failed")
        }
    };
    metrics::counter!("tributary_gateway_webhook_attempts_total", "result" => result).increment(1);
    let recorded = lock.save(&progress).and_then(|()| lock.log(&delivery));
    (progress, recorded)
}

/// Rounded up, because `now` is rounded down.
fn end_of_pause(asked: Duration, now: TimeMs) -> TimeMs {
    let milliseconds = asked.min(WEBHOOK_RETRY_AFTER_MAX).as_millis() + 1;
    now.plus_ms(u64::try_from(milliseconds).unwrap_or(u64::MAX))
}

/// What is left of the pause that the receiver has asked for. The limit holds after a clock was set
/// back too.
fn asked_pause(progress: &Progress, now: TimeMs) -> Duration {
    let left_ms = progress.paused_until.map_or(0, |end| end.get().saturating_sub(now.get()));
    Duration::from_millis(left_ms).min(WEBHOOK_RETRY_AFTER_MAX)
}

/// It doubles. Chance takes off up to a quarter, so that webhooks do not come back together.
fn pause(failures: u32) -> Duration {
    let doubled = WEBHOOK_PAUSE_MIN.saturating_mul(2_u32.saturating_pow(failures - 1));
    doubled.min(WEBHOOK_PAUSE_MAX).mul_f64(rand::random_range(0.75..=1.0))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_receiver_gets_the_pause_that_it_asks_for_up_to_a_day() {
        let now = TimeMs::new(9_000);
        for (asked, later_ms, left) in
            [(7, 0, 7), (7, 2_000, 5), (7, 8_000, 0), (u64::MAX, 0, 86_400)]
        {
            let paused_until = Some(end_of_pause(Duration::from_secs(asked), now));
            let progress = Progress { paused_until, ..Progress::default() };
            assert_eq!(asked_pause(&progress, now.plus_ms(later_ms)).as_secs(), left, "{asked}");
        }
    }

    #[test]
    fn pauses_double_up_to_an_hour() {
        for (failures, seconds) in [(1, 1), (4, 8), (13, 3_600), (u32::MAX, 3_600)] {
            let longest = Duration::from_secs(seconds);
            assert!((longest * 3 / 4..=longest).contains(&pause(failures)), "{failures}");
        }
    }
}
