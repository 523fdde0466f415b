//! Congestion control that tells random loss from a full link.
//!
//! A loss shrinks the window only with a second sign of congestion:
//!
//! - A standing queue: for a whole interval, every packet took much longer than the round trip of the
//!   empty path.
//! - More than [`TOLERATED_LOSS_PERCENT`] of loss. A link with a short queue shows only this sign.
//!
//! While a queue stands, the window grows by one datagram per round trip, as TCP's does. Otherwise it
//! grows by a share of itself. Only the sender decides, so the peer can be of any release.
//!
//! On a path shorter than [`NEARBY`], the window is that of quinn's CUBIC. It recovers from a loss
//! quickly there, and a busy CPU would look like a queue.

use std::any::Any;
use std::sync::Arc;
use std::time::{Duration, Instant};

use quinn::congestion::{Controller, ControllerFactory, Cubic};
use quinn_proto::RttEstimator;

use crate::limits::STREAM_WINDOW_BYTES;

/// As RFC 9002 recommends: ten datagrams.
const WINDOW_BYTES_INITIAL: u64 = 12_000;
const WINDOW_DATAGRAMS_MIN: u64 = 2;
const WINDOW_BYTES_MAX: u64 = STREAM_WINDOW_BYTES as u64;
/// What congestion leaves of the window, as in CUBIC.
const KEPT_PERCENT: u64 = 70;
const TOLERATED_LOSS_PERCENT: u64 = 3;
/// Losses beyond that share, which chance can put close together.
const TOLERATED_DATAGRAMS: u64 = 5;
/// After slow start, a round trip without a queue adds this fraction of the window.
const GROWTH_DIVISOR: u64 = 16;
/// A window that is not full still grows, up to this many times the bytes of an interval. quinn
/// spreads a window over a round trip, so a block that just fits would be almost a round trip late.
const HEADROOM: u64 = 8;
/// Shorter delays come from the scheduler as often as from a queue.
const JITTER: Duration = Duration::from_millis(5);
/// A round trip within one machine or data centre.
const NEARBY: Duration = Duration::from_millis(2);
/// Shortest time between two renewals of [`BaseRoundTrip`].
const BASE_PERIOD: Duration = Duration::from_secs(1);

pub(crate) struct LossTolerantFactory;

#[derive(Debug, Clone)]
struct LossTolerant {
    /// It gets all events, because a path can prove short at any time.
    nearby: Cubic,
    /// It stays set, because a busy CPU can delay all packets for seconds.
    is_nearby: bool,
    window: u64,
    slow_start_threshold: u64,
    datagram_bytes: u64,
    /// Acknowledged bytes that have not grown the window yet.
    uncounted_bytes: u64,
    /// Bytes that may still be lost without a sign of congestion.
    loss_allowance: u64,
    /// Packets that were sent until then say nothing about the present window.
    shrunk_at: Option<Instant>,
    base: BaseRoundTrip,
    interval: Interval,
    has_queue: bool,
}

/// The round trip of the empty path. A new route or a detour can make it longer, which must not look
/// like a queue for ever. So it is renewed, but only after a packet that had almost none of this
/// connection ahead of it. Otherwise the connection's own queue would become part of it.
#[derive(Debug, Clone)]
struct BaseRoundTrip {
    value: Duration,
    renewed_at: Instant,
    shortest_since: Duration,
    /// When almost nothing was in flight, for the first time since the renewal.
    drained_at: Option<Instant>,
}

/// It lasts for the base round trip, and at least for [`JITTER`].
#[derive(Debug, Clone)]
struct Interval {
    began: Instant,
    acknowledged_bytes: u64,
    shortest_round_trip: Duration,
}

impl ControllerFactory for LossTolerantFactory {
    fn build(self: Arc<Self>, now: Instant, current_mtu: u16) -> Box<dyn Controller> {
        Box::new(LossTolerant::new(now, current_mtu))
    }
}

impl BaseRoundTrip {
    const fn new(now: Instant, value: Duration) -> Self {
        Self { value, renewed_at: now, shortest_since: Duration::MAX, drained_at: None }
    }

    fn update(&mut self, now: Instant, sent: Instant, round_trip: Duration) -> Duration {
        self.value = self.value.min(round_trip);
        self.shortest_since = self.shortest_since.min(round_trip);
        let is_due = now.duration_since(self.renewed_at) >= BASE_PERIOD;
        if is_due && self.drained_at.is_some_and(|drained_at| sent >= drained_at) {
            *self = Self::new(now, self.shortest_since);
        }
        self.value
    }
}

impl Interval {
    const fn new(began: Instant) -> Self {
        Self { began, acknowledged_bytes: 0, shortest_round_trip: Duration::MAX }
    }
}

impl LossTolerant {
    fn new(now: Instant, mtu: u16) -> Self {
        let datagram_bytes = mtu.into();
        Self {
            nearby: Cubic::new(Arc::default(), now, mtu),
            is_nearby: false,
            window: WINDOW_BYTES_INITIAL,
            slow_start_threshold: WINDOW_BYTES_MAX,
            datagram_bytes,
            uncounted_bytes: 0,
            loss_allowance: TOLERATED_DATAGRAMS * datagram_bytes,
            shrunk_at: None,
            base: BaseRoundTrip::new(now, Duration::MAX),
            interval: Interval::new(now),
            has_queue: false,
        }
    }

    fn note_round_trip(&mut self, now: Instant, sent: Instant, round_trip: Duration) {
        self.is_nearby |= round_trip < NEARBY;
        let base = self.base.update(now, sent, round_trip);
        let shortest = self.interval.shortest_round_trip.min(round_trip);
        self.interval.shortest_round_trip = shortest;
        let is_delayed = shortest > base + JITTER.max(base / 2);
        self.has_queue &= is_delayed;
        if now.duration_since(self.interval.began) >= JITTER.max(base) {
            (self.has_queue, self.interval) = (is_delayed, Interval::new(now));
        }
    }

    fn note_delivery(&mut self, sent: Instant, bytes: u64, is_app_limited: bool) {
        self.interval.acknowledged_bytes += bytes;
        if self.is_outdated(sent) {
            return;
        }
        let tolerated = |bytes: u64| bytes * TOLERATED_LOSS_PERCENT / 100;
        let allowance_max = tolerated(self.window) + TOLERATED_DATAGRAMS * self.datagram_bytes;
        self.loss_allowance = allowance_max.min(self.loss_allowance + tolerated(bytes));
        if is_app_limited && self.window >= HEADROOM * self.interval.acknowledged_bytes {
            return;
        }
        let bytes_per_step = match (self.has_queue, self.window < self.slow_start_threshold) {
            (true, _) => self.window,
            (false, true) => self.datagram_bytes,
            (false, false) => self.window.min(GROWTH_DIVISOR * self.datagram_bytes),
        };
        self.uncounted_bytes = self.uncounted_bytes.min(bytes_per_step) + bytes;
        if self.uncounted_bytes >= bytes_per_step {
            self.uncounted_bytes -= bytes_per_step;
            self.set_window(self.window + self.datagram_bytes);
        }
    }

    fn is_outdated(&self, sent: Instant) -> bool {
        self.shrunk_at.is_some_and(|shrunk_at| sent <= shrunk_at)
    }

    fn set_window(&mut self, bytes: u64) {
        self.window = bytes.clamp(WINDOW_DATAGRAMS_MIN * self.datagram_bytes, WINDOW_BYTES_MAX);
    }
}

impl Controller for LossTolerant {
    fn on_ack(
        &mut self,
        now: Instant,
        sent: Instant,
        bytes: u64,
        app_limited: bool,
        rtt: &RttEstimator,
    ) {
        self.nearby.on_ack(now, sent, bytes, app_limited, rtt);
        // The packet's own time is more recent. The estimate leaves out the peer's delay of its ACK.
        self.note_round_trip(now, sent, now.duration_since(sent).min(rtt.get()));
        self.note_delivery(sent, bytes, app_limited);
    }

    fn on_end_acks(&mut self, now: Instant, in_flight: u64, _: bool, _: Option<u64>) {
        if in_flight <= WINDOW_BYTES_INITIAL {
            self.base.drained_at.get_or_insert(now);
        }
    }

    fn on_congestion_event(
        &mut self,
        now: Instant,
        sent: Instant,
        is_persistent: bool,
        lost_bytes: u64,
    ) {
        self.nearby.on_congestion_event(now, sent, is_persistent, lost_bytes);
        // Without lost bytes, the network has reported congestion by ECN.
        let is_tolerable = (1..=self.loss_allowance).contains(&lost_bytes);
        if self.is_outdated(sent) {
            return;
        }
        if is_tolerable && !self.has_queue && !is_persistent {
            self.loss_allowance -= lost_bytes;
            return;
        }
        self.slow_start_threshold = self.window * KEPT_PERCENT / 100;
        self.set_window(if is_persistent { 0 } else { self.slow_start_threshold });
        self.loss_allowance = TOLERATED_DATAGRAMS * self.datagram_bytes;
        self.shrunk_at = Some(now);
    }

    fn on_mtu_update(&mut self, new_mtu: u16) {
        self.nearby.on_mtu_update(new_mtu);
        self.datagram_bytes = new_mtu.into();
        self.set_window(self.window);
    }

    fn window(&self) -> u64 {
        if self.is_nearby { self.nearby.window() } else { self.window }
    }

    fn clone_box(&self) -> Box<dyn Controller> {
        Box::new(self.clone())
    }

    fn initial_window(&self) -> u64 {
        WINDOW_BYTES_INITIAL
    }

    fn into_any(self: Box<Self>) -> Box<dyn Any> {
        self
    }
}

#[cfg(test)]
mod tests;
