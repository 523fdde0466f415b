//! How far the messages of one channel are delivered. It is not stored: a relay reads it from
//! the destination chain again.

use tributary_chain::{Delivery, Message};
use tributary_types::TimeMs;

/// What the destination chain has received.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Cursor {
    /// Number of the last message that it has received from the source.
    pub received: u64,
    /// Number of its own last message that the source is known to have received.
    pub acknowledged: u64,
}

impl Cursor {
    /// Whether a delivery has new messages or a new acknowledgement for the destination.
    #[must_use]
    pub const fn is_new(&self, delivery: &Delivery) -> bool {
        let has_new_messages =
            !delivery.messages.is_empty() && delivery.last_sequence() > self.received;
        has_new_messages || delivery.leaf.received_sequence > self.acknowledged
    }

    /// The cursor after the destination accepted a delivery and answered `received`.
    #[must_use]
    pub fn after(self, delivery: &Delivery, received: u64) -> Self {
        Self {
            received: self.received.max(received),
            acknowledged: self.acknowledged.max(delivery.leaf.received_sequence),
        }
    }

    /// Whether the delivery skips messages after this cursor. Either the destination received them
    /// by another relay, or the source omits them: ask the destination.
    #[must_use]
    pub const fn is_behind(&self, delivery: &Delivery) -> bool {
        delivery.first_sequence.saturating_sub(1) > self.received
    }
}

/// The oldest message that is not delivered yet.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct OldestUndelivered {
    /// Number of the message, and when it was sent.
    message: Option<(u64, TimeMs)>,
}

impl OldestUndelivered {
    /// The source offered a delivery, possibly not for the first time.
    pub fn offered(&mut self, delivery: &Delivery, cursor: Cursor) {
        self.delivered(cursor);
        if self.message.is_some() || delivery.leaf.sent_sequence <= cursor.received {
            return;
        }
        self.message = Some((cursor.received + 1, sent_at(delivery)));
    }

    /// The destination has received everything up to `cursor`.
    pub fn delivered(&mut self, cursor: Cursor) {
        self.message = self.message.filter(|(sequence, _)| *sequence > cursor.received);
    }

    /// Age of the message in ms; 0 if there is none. It compares the wall clocks of two machines,
    /// so use it only for alarms.
    #[must_use]
    pub fn age_ms(&self, now: TimeMs) -> u64 {
        self.message.map_or(0, |(_, since)| now.since_ms(since))
    }
}

/// Detects a source replica that slows a channel down. Its deliveries are genuine and beat the
/// timeout, but they are stale or incomplete.
#[derive(Debug, Clone, Copy, Default)]
pub struct SlowSource {
    late_since: Option<TimeMs>,
}

impl SlowSource {
    /// A delivery is late if its first message is older, or if it leaves out messages of its header.
    const AGE_MS_MAX: u64 = 1_000;
    /// How long lateness is tolerated: an honest replica with a backlog is late too.
    const LATE_MS_MAX: u64 = 10_000;

    /// Returns whether to ask the next replica from now on.
    pub fn handle_delivery(&mut self, delivery: &Delivery, now: TimeMs) -> bool {
        let is_late = now.since_ms(sent_at(delivery)) > Self::AGE_MS_MAX
            || delivery.last_sequence() < delivery.leaf.sent_sequence;
        self.late_since = is_late.then(|| self.late_since.unwrap_or(now));
        self.late_since.take_if(|since| now.since_ms(*since) >= Self::LATE_MS_MAX).is_some()
    }
}

/// When the first message of a delivery was sent. Only statements contain their time. For other
/// messages this is the time of the delivery's header.
fn sent_at(delivery: &Delivery) -> TimeMs {
    match delivery.messages.first() {
        Some(Message::Statement(statement)) => statement.time,
        _ => delivery.header.time,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::relay::verify::samples::{delivery, keys, message, outbox, set};

    /// A delivery of the messages `after + 1..=sent`. It acknowledges message 4; its header is from
    /// 5,000 ms.
    fn sample(after: u64, sent: u128) -> Delivery {
        let outbox = outbox((1..=sent).map(message));
        delivery(&outbox, after, usize::MAX, &set(0, &keys(1)), &keys(1))
    }

    #[test]
    fn a_source_is_left_once_its_deliveries_have_been_late_for_long() {
        let outbox = outbox((1..=3).map(message));
        let short = delivery(&outbox, 0, 1, &set(0, &keys(1)), &keys(1));
        let leaves = |mut offered: Delivery, age_ms| {
            let mut source = SlowSource::default();
            [0, 9_000, 10_000, 11_000].map(|at| {
                offered.header.time = TimeMs::new(at);
                source.handle_delivery(&offered, TimeMs::new(at + age_ms))
            })
        };
        assert_eq!(leaves(sample(0, 3), 10), [false; 4]);
        assert_eq!(leaves(sample(0, 3), 1_500), [false, false, true, false]);
        assert_eq!(leaves(short, 10), [false, false, true, false]);
    }

    #[test]
    fn a_delivery_is_new_by_its_messages_or_its_acknowledgement() {
        let cursor = |received, acknowledged| Cursor { received, acknowledged };
        assert!(cursor(2, 4).is_new(&sample(2, 3)));
        assert!(!cursor(3, 4).is_new(&sample(2, 3)));
        assert!(cursor(3, 3).is_new(&sample(3, 3)));
        assert!(!cursor(3, 4).is_new(&sample(3, 3)));
    }

    #[test]
    fn a_cursor_only_moves_forward() {
        let start = Cursor { received: 7, acknowledged: 9 };
        assert_eq!(start.after(&sample(2, 3), 3), start);
        let next = start.after(&sample(7, 9), 9);
        assert_eq!((next.received, next.acknowledged), (9, 9));
    }

    #[test]
    fn a_delivery_that_skips_messages_puts_the_cursor_behind() {
        let cursor = Cursor { received: 7, acknowledged: 4 };
        assert!(cursor.is_behind(&sample(8, 9)));
        assert!(cursor.is_behind(&sample(9, 9)));
        assert!(!cursor.is_behind(&sample(7, 9)));
        assert!(!cursor.is_behind(&sample(6, 9)));
    }

    #[test]
    fn the_age_is_that_of_the_oldest_undelivered_message() {
        let mut oldest = OldestUndelivered::default();
        let at = |received| Cursor { received, acknowledged: 4 };
        let now = TimeMs::new(8_000);
        oldest.offered(&sample(0, 2), at(0));
        assert_eq!(oldest.age_ms(now), 3_000);
        oldest.delivered(at(0));
        assert_eq!(oldest.age_ms(now), 3_000);
        oldest.delivered(at(1));
        assert_eq!(oldest.age_ms(now), 0);
        oldest.offered(&sample(1, 2), at(2));
        assert_eq!(oldest.age_ms(now), 0);
    }
}
