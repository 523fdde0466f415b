//! The state of the channels: metrics, the age alarm and readiness.
//!
//! | metric | kind | meaning |
//! | --- | --- | --- |
//! | `tributary_relay_channel_age_seconds` | gauge | age of the oldest undelivered message |
//! | `tributary_relay_age_alarms_total` | counter | checks that found a message too old |
//! | `tributary_relay_deliveries_total` | counter | deliveries that the destination accepted |
//! | `tributary_relay_messages_total` | counter | messages in them |
//! | `tributary_relay_failures_total` | counter | failed attempts, for any reason |
//! | `tributary_relay_unverified_total` | counter | deliveries signed by unknown validators |
//!
//! All have the labels `source` and `destination`.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use metrics::{Counter, Gauge, counter, gauge};
use tributary_chain::Delivery;
use tributary_decisions::relay::cursor::{Cursor, OldestUndelivered};
use tributary_transport::RefusalLog;
use tributary_types::{ChainId, TimeMs};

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
        }
    }

    pub fn failed(&self, reason: &str) {
        self.failures.increment(1);
        self.log.warn(&self.name(), reason);
    }

    pub fn source_answered(&self) {
        self.state().source_answered = Some(Instant::now());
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

    fn check_age(&self, now: TimeMs, age_alarm_ms: u64) {
        let age_ms = self.state().oldest.age_ms(now);
        self.age.set(Duration::from_millis(age_ms).as_secs_f64());
        if age_ms > age_alarm_ms {
            self.alarms.increment(1);
            self.log.warn(&self.name(), "a message waits longer than the age alarm allows");
        }
    }

    fn name(&self) -> String {
        format!("channel {} to {}", self.source, self.destination)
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

/// Updates the ages and raises alarms. Never returns.
pub async fn watch(channels: WatchedChannels, age_alarm_ms: u64) {
    let mut interval = tokio::time::interval(Duration::from_millis(AGE_CHECK_INTERVAL_MS));
    loop {
        interval.tick().await;
        let since_epoch = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        let now = TimeMs::new(u64::try_from(since_epoch.as_millis()).unwrap_or(u64::MAX));
        for channel in channels.borrow().iter() {
            channel.check_age(now, age_alarm_ms);
        }
    }
}
