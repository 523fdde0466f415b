//! What one request to a receiver carries: an event, or a batch of the events that wait.

use tributary_client::wall_clock;
use tributary_reports::times::iso;

use crate::events::feed::Message;

pub const BATCH_EVENTS_MAX: u16 = 1_000;
/// Of a batch's events. With the rest it stays below 1 MiB, which many servers take by default.
const BATCH_BYTES_MAX: usize = 1_000_000;

pub struct Payload {
    pub id: String,
    pub cursor: String,
    pub body: String,
    /// `None` if it is no batch.
    pub event_count: Option<usize>,
    /// It tells of no payment, so a receiver may not know its type.
    pub is_notice: bool,
}

impl Payload {
    pub fn of_events(events: Vec<Message>, batch_size: Option<u16>) -> Vec<Self> {
        let Some(size) = batch_size else { return events.into_iter().map(Self::single).collect() };
        let (mut batches, mut rest) = (Vec::new(), &events[..]);
        while !rest.is_empty() {
            let mut bytes = 0;
            let fitting = rest.iter().take(size.into()).take_while(|event| {
                bytes += event.body.len() + 1;
                bytes <= BATCH_BYTES_MAX
            });
            let (batch, later) = rest.split_at(fitting.count().max(1));
            batches.push(Self::batch(batch));
            rest = later;
        }
        batches
    }

    pub fn notice(event: Message, batch_size: Option<u16>) -> Self {
        let payload =
            if batch_size.is_some() { Self::batch(&[event]) } else { Self::single(event) };
        Self { is_notice: true, ..payload }
    }

    fn single(Message { id, cursor, body, .. }: Message) -> Self {
        Self { id, cursor, body, event_count: None, is_notice: false }
    }

    /// Two batches have the same id only if they have the same events.
    fn batch(events: &[Message]) -> Self {
        let (ids, bodies): (Vec<_>, Vec<_>) = events.iter().map(|it| (&*it.id, &*it.body)).unzip();
        let id = format!("batch_{}", &blake3::hash(ids.join(" ").as_bytes()).to_hex()[..32]);
        let cursor = events.last().map(|it| it.cursor.clone()).unwrap_or_default();
        let body = format!(
            r#"{{"id":"{id}","type":"batch","timestamp":"{}","cursor":{},"events":[{}]}}"#,
            iso(wall_clock()),
            serde_json::Value::from(&*cursor),
            bodies.join(",")
        );
        Self { id, cursor, body, event_count: Some(events.len()), is_notice: false }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_batch_ends_at_its_size_or_its_bytes_and_leaves_nothing_out() {
        let sizes = [1, 1, 1, 600_000, 600_000, 2_000_000, 1];
        let events = sizes.map(|bytes| Message::new("e", "t", "c", &"x".repeat(bytes)));
        let batches = Payload::of_events(events.into(), Some(3));
        let counts: Vec<_> = batches.iter().filter_map(|it| it.event_count).collect();
        assert_eq!(counts, [3, 1, 1, 1, 1]);
    }
}
