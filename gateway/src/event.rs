//! An event as the API shows it, and the wait for new ones. Pages, streams and webhooks share both.

use serde::Serialize;
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep};
use tributary_client::{AskError, ChainId, Client, EventCursor, EventFilter, HistoryEntry};
use tributary_reports::times::iso;
use tributary_reports::word;
use utoipa::ToSchema;

use crate::accounts::currency;
use crate::limits::{EVENT_INTERVAL, WAIT_MIN};
use crate::payment::Payment;

#[derive(Debug, Clone, Serialize, ToSchema)]
pub struct Event {
    /// The same whenever and wherever it is read.
    pub id: String,
    /// `payment.` and the payment's status.
    #[schema(example = "payment.committed")]
    pub r#type: String,
    /// The time of its block.
    #[schema(format = DateTime)]
    timestamp: String,
    #[schema(value_type = u32)]
    chain: ChainId,
    /// Reading with `after` set to this goes on with the next event.
    pub cursor: String,
    data: Payment,
}

pub struct Page {
    pub events: Vec<Event>,
    pub next: EventCursor,
    pub has_more: bool,
}

/// The cursor after the newest events. All that wait share one read of it.
#[derive(Default)]
pub struct Newest(Mutex<Option<(Instant, Option<EventCursor>)>>);

pub async fn page(
    client: &Client,
    filter: EventFilter,
    after: &EventCursor,
    count: usize,
) -> Result<Page, AskError> {
    let page = Box::pin(client.events(filter, after, count)).await?;
    let (mut events, mut cursor) = (Vec::with_capacity(page.entries.len()), after.clone());
    for (chain, entry) in &page.entries {
        cursor.pass(*chain, entry);
        let HistoryEntry { position, time, payment, receipt } = entry;
        let data =
            Payment::recorded(payment, currency(client, payment.asset).await?, receipt, *time);
        events.push(Event {
            id: format!("evt_{chain}_{}_{}", position.height(), position.index()),
            r#type: format!("payment.{}", word(data.status)),
            timestamp: iso(*time),
            chain: *chain,
            cursor: cursor.to_string(),
            data,
        });
    }
    Ok(Page { events, next: page.next, has_more: page.has_more })
}

impl Newest {
    /// Waits a moment, and tells whether a read after this cursor can find something.
    pub async fn may_be_after(
        &self,
        client: &Client,
        cursor: &EventCursor,
        chain: Option<ChainId>,
    ) -> bool {
        sleep(EVENT_INTERVAL).await;
        let mut known = self.0.lock().await;
        if known.as_ref().is_none_or(|(read, _)| read.elapsed() >= EVENT_INTERVAL) {
            // A chain that does not answer must not hold up the readers of another for long. Its own
            // readers meet the error themselves.
            let hurried = client.with_deadline(WAIT_MIN);
            let newest = Box::pin(hurried.event_cursor(None, None)).await.ok();
            *known = Some((Instant::now(), newest));
        }
        let newest = known.as_ref().and_then(|(_, newest)| newest.as_ref());
        newest.is_none_or(|newest| cursor.is_behind(newest, chain))
    }
}
