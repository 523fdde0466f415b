//! An event as the API shows it, and the wait for new ones. Pages, streams and webhooks share both.

use std::collections::{BTreeMap, HashMap};

use serde::Serialize;
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep};
use tributary_client::{
    AskError, ChainId, Client, Epoch, EventCursor, EventFilter, HistoryEntry, PaymentId, Position,
};
use tributary_reports::times::iso;
use tributary_reports::word;
use utoipa::ToSchema;

use crate::accounts::currency;
use crate::limits::{EVENT_INTERVAL, WAIT_MIN};
use crate::payment::{Payment, may_be_void};
use crate::restore::Restore;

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
    /// The last restore from a backup before this event, if there was one.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    restore: Option<Restore>,
}

pub struct Page {
    pub events: Vec<Event>,
    pub next: EventCursor,
    pub has_more: bool,
    /// Those between this page and the next.
    pub restores: Vec<Epoch>,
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
    let holds = Box::pin(voided_holds(client, &page.entries)).await?;
    for (chain, entry) in &page.entries {
        cursor.pass(*chain, entry);
        let HistoryEntry { position, time, payment, receipt } = entry;
        let mut data =
            Payment::recorded(payment, currency(client, payment.asset).await?, receipt, *time);
        data.void_of = holds.get(&(*chain, *position)).copied();
        // A restore uses the positions of the lost events again.
        let epoch = page.epochs.at(*chain, position.height());
        let suffix = epoch.map(|epoch| format!("_{}", epoch.id())).unwrap_or_default();
        events.push(Event {
            id: format!("evt_{chain}_{}_{}{suffix}", position.height(), position.index()),
            r#type: format!("payment.{}", word(data.status)),
            timestamp: iso(*time),
            chain: *chain,
            cursor: cursor.to_string(),
            data,
            restore: epoch.map(|epoch| Restore::of(epoch, Some(*chain))),
        });
    }
    Ok(Page { events, next: page.next, has_more: page.has_more, restores: page.restores })
}

/// The hold of each void among the events. It takes one read for each chain that has a void.
async fn voided_holds(
    client: &Client,
    events: &[(ChainId, HistoryEntry)],
) -> Result<HashMap<(ChainId, Position), PaymentId>, AskError> {
    let mut voids = BTreeMap::<_, Vec<_>>::new();
    for (chain, event) in events.iter().filter(|(_, it)| may_be_void(it.receipt.code)) {
        voids.entry(*chain).or_default().push(event.position);
    }
    let mut holds = HashMap::new();
    for (chain, positions) in voids {
        let found = client.voided_holds(chain, &positions).await?;
        holds.extend(
            positions.into_iter().zip(found).filter_map(|(at, it)| Some(((chain, at), it?))),
        );
    }
    Ok(holds)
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
