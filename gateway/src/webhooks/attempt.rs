//! One attempt to deliver, what its reply means for the progress, and the pause after it.

use std::time::{Duration, Instant};

use tributary_client::{TimeMs, wall_clock};
use tributary_reports::times::iso;

use super::batch::Payload;
use super::model::{Definition, Delivery, Progress};
use super::sender::Sender;
use crate::limits::{WEBHOOK_PAUSE_MAX, WEBHOOK_RETRY_AFTER_MAX};

const GONE: u16 = 410;
/// A receiver that answers a notice so may not know its type. It must still get its payments.
const NOT_UNDERSTOOD: [u16; 4] = [400, 404, 422, 500];
const NOTICE_ATTEMPTS_MIN: u32 = 3;

/// It blocks until the reply.
pub fn attempt(
    sender: &Sender,
    webhook: &Definition,
    payload: &Payload,
    before: Progress,
) -> (Progress, Delivery) {
    let (now, begin) = (wall_clock(), Instant::now());
    let reply = sender.post(&webhook.url, &webhook.secrets(now), &payload.id, &payload.body);
    let status = reply.ok().map(|it| it.status);
    let attempt = before.failures.saturating_add(1);
    let delivery = Delivery {
        time: iso(now),
        event: payload.id.clone(),
        event_count: payload.event_count,
        attempt,
        status,
        error: reply.err().map(str::to_owned),
        milliseconds: u32::try_from(begin.elapsed().as_millis()).unwrap_or(u32::MAX),
        before: before.cursor.clone(),
        cursor: payload.cursor.clone(),
    };
    let passed = || Progress { cursor: payload.cursor.clone(), ..Progress::default() };
    let may_be_left_out = payload.is_notice && attempt >= NOTICE_ATTEMPTS_MIN;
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
    (progress, delivery)
}

/// Rounded up, because `now` is rounded down.
fn end_of_pause(asked: Duration, now: TimeMs) -> TimeMs {
    let milliseconds = asked.min(WEBHOOK_RETRY_AFTER_MAX).as_millis() + 1;
    now.plus_ms(u64::try_from(milliseconds).unwrap_or(u64::MAX))
}

/// What is left of the pause that the receiver has asked for. The limit holds after a clock was set
/// back too.
pub fn asked_pause(progress: &Progress, now: TimeMs) -> Duration {
    let left_ms = progress.paused_until.map_or(0, |end| end.get().saturating_sub(now.get()));
    Duration::from_millis(left_ms).min(WEBHOOK_RETRY_AFTER_MAX)
}

/// It doubles. Chance takes off up to a quarter, so that webhooks do not come back together.
pub fn pause(first: Duration, failures: u32) -> Duration {
    let doubled = first.saturating_mul(2_u32.saturating_pow(failures - 1));
    doubled.min(WEBHOOK_PAUSE_MAX).mul_f64(rand::random_range(0.75..=1.0))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::limits::WEBHOOK_PAUSE_MIN;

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
            assert!(
                (longest * 3 / 4..=longest).contains(&pause(WEBHOOK_PAUSE_MIN, failures)),
                "{failures}"
            );
        }
    }
}
