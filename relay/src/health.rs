//! The state of the channels: metrics, the age alarm and readiness.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use metrics::{Counter, Gauge, counter, gauge};
use tributary_chain::Delivery;
use tributary_decisions::relay::cursor::{Cursor, OldestUndelivered};
use tributary_service::findings::{Cure, Finding};
use tributary_service::wall_clock;
use tributary_transport::{Outage, RefusalLog};
use tributary_types::{ChainId, TimeMs};

use crate::chain_client::SILENT;

/// Every metric, with its meaning. All have the labels `source` and `destination`.
pub const HELP: &[(&str, &str)] = &[
    ("tributary_relay_channel_age_seconds", "Age of the oldest undelivered message."),
    ("tributary_relay_age_alarms_total", "Checks that found a message too old or a chain silent."),
    ("tributary_relay_deliveries_total", "Deliveries that the destination accepted."),
    ("tributary_relay_messages_total", "Messages in accepted deliveries."),
    ("tributary_relay_failures_total", "Failed attempts, for any reason."),
    ("tributary_relay_unverified_total", "Deliveries signed by unknown validators."),
];

/// Interval between two checks of the ages, in ms.
const AGE_CHECK_INTERVAL_MS: u64 = 500;
/// How long a chain may fail to answer before the relay is not ready, in ms.
const SILENCE_MS_MAX: u64 = 15_000;

/// The channels between active chains.
pub type WatchedChannels = tokio::sync::watch::Receiver<Vec<Arc<ChannelHealth>>>;

/// The state of one channel.
pub struct ChannelHealth {
    source: ChainId,
    destination: ChainId,
    state: Mutex<State>,
    age: Gauge,
    alarms: Counter,
    deliveries: Counter,
    messages: Counter,
    failures: Counter,
    unverified: Counter,
    log: RefusalLog,
    alarm: Outage,
    started: Instant,
}

struct State {
    oldest: OldestUndelivered,
    source_answered: Option<Instant>,
    destination_answered: Option<Instant>,
}

impl ChannelHealth {
    #[must_use]
    pub fn new(source: ChainId, destination: ChainId) -> Self {
        let labels = [("source", source.to_string()), ("destination", destination.to_string())];
        let state = State {
            oldest: OldestUndelivered::default(),
            source_answered: None,
            destination_answered: None,
        };
        Self {
            source,
            destination,
            state: Mutex::new(state),
            age: gauge!("tributary_relay_channel_age_seconds", &labels),
            alarms: counter!("tributary_relay_age_alarms_total", &labels),
            deliveries: counter!("tributary_relay_deliveries_total", &labels),
            messages: counter!("tributary_relay_messages_total", &labels),
            failures: counter!("tributary_relay_failures_total", &labels),
            unverified: counter!("tributary_relay_unverified_total", &labels),
            log: RefusalLog::default(),
            alarm: Outage::default(),
            started: Instant::now(),
        }
    }

    /// Silence is logged by the links, and by the alarm if it lasts.
    pub fn failed(&self, reason: &str) {
        self.failures.increment(1);
        match reason.contains(SILENT) {
            true => tracing::debug!("{}: {reason}", self.name()),
            false => self.log.problem(&self.name(), reason),
        }
    }

    pub fn source_answered(&self) {
        self.state().source_answered = Some(Instant::now());
    }

    pub(crate) fn has_source_answered(&self) -> bool {
        self.state().source_answered.is_some()
    }

    pub fn destination_answered(&self, cursor: Cursor) {
        let mut state = self.state();
        state.destination_answered = Some(Instant::now());
        state.oldest.delivered(cursor);
    }

    /// The source offered a delivery.
    pub fn offered(&self, delivery: &Delivery, cursor: Cursor) {
        self.state().oldest.offered(delivery, cursor);
    }

    /// A delivery is signed by validators that this relay does not know.
    pub fn unverified(&self) {
        self.unverified.increment(1);
    }

    /// The destination accepted a delivery.
    pub fn delivered(&self, delivery: &Delivery, cursor: Cursor) {
        self.deliveries.increment(1);
        self.messages.increment(delivery.messages.len() as u64);
        self.destination_answered(cursor);
    }

    /// Why this channel is not ready: a chain has not answered for too long.
    fn missing(&self, now: Instant) -> Option<String> {
        let state = self.state();
        let silent = |answered: Option<Instant>| {
            answered.is_none_or(|at| now.duration_since(at) > Duration::from_millis(SILENCE_MS_MAX))
        };
        if silent(state.source_answered) {
            return Some(format!("chain {} does not answer", self.source));
        }
        let is_silent = silent(state.destination_answered);
        is_silent.then(|| format!("chain {} does not answer", self.destination))
    }

    /// A relay learns of messages only while both chains answer. So silence raises the alarm too.
    fn check_age(&self, (time, now): (TimeMs, Instant), age_alarm_ms: u64) {
        let age_ms = self.state().oldest.age_ms(time);
        self.age.set(Duration::from_millis(age_ms).as_secs_f64());
        let has_started = now.duration_since(self.started) > Duration::from_millis(SILENCE_MS_MAX);
        let silence = self.missing(now).filter(|_| has_started);
        let too_old = || format!("a message has waited for more than {age_alarm_ms} ms");
        let Some(reason) = silence.or_else(|| (age_ms > age_alarm_ms).then(too_old)) else {
            if let Some(seconds) = self.alarm.ends(now) {
                tracing::info!("{} is on time again after {seconds} s", self.name());
            }
            return;
        };
        self.alarms.increment(1);
        if let Some(seconds) = self.alarm.fails(&reason, now) {
            let (name, next) = (self.name(), "`tributary status` shows whether both commit");
            match seconds {
                0 => tracing::warn!("{name} is late: {reason}. {next}"),
                _ => tracing::warn!("{name} has been late for {seconds} s: {reason}. {next}"),
            }
        }
    }

    fn name(&self) -> String {
        format!("the channel from chain {} to chain {}", self.source, self.destination)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Why the relay is not ready. Names each chain once.
#[must_use]
pub fn missing(channels: &[Arc<ChannelHealth>]) -> Vec<String> {
    let now = Instant::now();
    let mut missing: Vec<_> = channels.iter().filter_map(|channel| channel.missing(now)).collect();
    missing.sort();
    missing.dedup();
    missing
}

/// Names the channel with the oldest message, if that is too old.
#[must_use]
pub fn finding(channels: &[Arc<ChannelHealth>], age_alarm_ms: u64) -> Option<Finding> {
    let ages = channels.iter().map(|it| (it.state().oldest.age_ms(wall_clock()), it));
    let (age_ms, channel) = ages.max_by_key(|it| it.0).filter(|it| it.0 > age_alarm_ms)?;
    let (name, seconds) = (channel.name(), age_ms / 1_000);
    let text = format!("is {seconds} s late on {name}: transfers wait.");
    Some(Finding::warning("late", text).with_cure(Cure::ReadLog))
}

/// Updates the ages and raises alarms. Never returns.
pub async fn watch(channels: WatchedChannels, age_alarm_ms: u64) {
    let mut interval = tokio::time::interval(Duration::from_millis(AGE_CHECK_INTERVAL_MS));
    loop {
        interval.tick().await;
        let now = (wall_clock(), Instant::now());
        for channel in channels.borrow().iter() {
            channel.check_age(now, age_alarm_ms);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_silent_destination_raises_the_alarm_without_a_message() {
        let health = ChannelHealth::new(ChainId::new(1), ChainId::new(4));
        let is_alarmed_after = |ms| {
            let now = health.started + Duration::from_millis(ms);
            health.state().source_answered = Some(now);
            health.check_age((TimeMs::new(ms), now), 5_000);
            health.alarm.ends(now).is_some()
        };
        assert!(!is_alarmed_after(1_000));
        assert!(is_alarmed_after(SILENCE_MS_MAX + 1));
        health.state().destination_answered = Some(health.started + Duration::from_secs(10));
        assert!(!is_alarmed_after(SILENCE_MS_MAX + 1));
    }
}
