//! An event as the API shows it, and the wait for new ones. Pages, streams and webhooks share both.
//!
//! The events of payments come from the blocks. The expiries of holds come from the index, and the
//! steps of withdrawals from the database. Neither holds the others back.

mod withdrawals;

use std::time::Duration;

use serde::Serialize;
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep, timeout};
use tributary_client::{
    AccountId, AskError, AssetCode, ChainId, Client, Epoch, Epochs, EventCursor, EventFilter,
    HistoryEntry, OutcomeCode, TimeMs,
};
use tributary_database::index::{Coverage, Entry, ExpiryPlace};
use tributary_reports::index::{IndexError, entries_of};
use tributary_reports::times::iso;
use utoipa::ToSchema;

use crate::accounts::currency;
use crate::api::Api;
use crate::events::event_types::EventTypes;
use crate::events::feed_cursor::FeedCursor;
use crate::events::restore::Restore;
use crate::limits::{EVENT_INTERVAL, PAGE_ENTRIES_MAX, WAIT_MIN};
use crate::payments::hold::{escrow_fields, read_escrows};
use crate::payments::index;
use crate::payments::payment::Payment;

const INDEX_WAIT_MAX: Duration = Duration::from_secs(3);

#[derive(Debug, Clone, Serialize, ToSchema)]
pub struct Event {
    /// The same whenever and wherever it is read.
    pub id: String,
    /// `payment.` and the payment's status, `hold.expired`, or `withdrawal.` and `requested`, `sent`,
    /// `owed` or `returned`. The `data` of a withdrawal's event is its `redeem`.
    #[schema(example = "payment.committed")]
    pub r#type: String,
    /// The time of its block, the end of the hold, or the time of the withdrawal's step.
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

/// Which events a reader gets.
#[derive(Debug, Clone, Copy, Default)]
pub struct Selection {
    pub filter: EventFilter,
    pub types: EventTypes,
    /// The reader is this merchant, and sees only the texts that it may.
    pub viewer: Option<AccountId>,
}

pub struct Page {
    pub events: Vec<Event>,
    pub next: FeedCursor,
    pub has_more: bool,
    /// Those between this page and the next.
    pub restores: Vec<Epoch>,
    /// `None` unless expiries are asked for, or the database has failed. After an error, a later page has them.
    pub index: Option<Result<Coverage, IndexError>>,
}

/// The cursor after the newest events. All that wait share one read of it.
#[derive(Default)]
pub struct Newest(Mutex<Option<(Instant, Option<EventCursor>)>>);

pub async fn page(
    api: &Api,
    client: &Client,
    selection: Selection,
    after: &FeedCursor,
    count: usize,
    text_wait: Duration,
) -> Result<Page, AskError> {
    let Selection { filter, types, viewer } = selection;
    let read_count = if types == EventTypes::default() { count } else { PAGE_ENTRIES_MAX };
    let (mut next, mut expired, mut index) = (after.clone(), Vec::new(), None);
    // They are read first, so that the blocks have all earlier events of their holds.
    if types.has_expiries() {
        let place = *next.expiries.insert(after.expiry_place(client).await?);
        index = Some(expired_holds(api, place).await.map(|(holds, coverage)| {
            expired = holds;
            coverage
        }));
    }
    let blocks = Box::pin(client.events(filter, &after.chains, read_count)).await?;
    let mut has_more = blocks.has_more || expired.len() == PAGE_ENTRIES_MAX;
    let payments = entries_of(client, &blocks.entries).await?;
    let mut entries = merged(payments, expired, blocks.has_more).into_iter();
    let (mut events, mut holds) = (Vec::new(), Vec::new());
    if types.has_withdrawals() {
        match Box::pin(withdrawals::read(api, client, selection, &mut next, count)).await? {
            Ok((steps, has_more_steps)) => (events, has_more) = (steps, has_more || has_more_steps),
            Err(error) => index = Some(Err(error.into())),
        }
    }
    while events.len() < count
        && let Some(entry) = entries.next()
    {
        let Entry { chain, position, time, payment, receipt, .. } = entry;
        match entry.expiry() {
            None => next.chains.pass(chain, &HistoryEntry { position, time, payment, receipt }),
            place => next.expiries = place,
        }
        let is_party = |account: AccountId| account == payment.debit || account == payment.credit;
        let is_wanted =
            filter.account.is_none_or(is_party) && filter.chain.is_none_or(|it| it == chain);
        if let Some(name) = types.name_of(&entry).filter(|_| is_wanted) {
            let currency = currency(client, payment.asset).await?;
            events.push(Event::new(name, &entry, currency, &next, &blocks.epochs));
            if entry.outcome == OutcomeCode::Held {
                holds.push((events.len() - 1, entry));
            }
        }
    }
    add_escrows(client, &mut events, holds).await?;
    if !events.is_empty() {
        let payments = events.iter_mut().map(|it| &mut it.data).collect();
        Box::pin(api.fill(payments, viewer, text_wait)).await;
    }
    if entries.next().is_some() {
        return Ok(Page { events, next, has_more: true, restores: Vec::new(), index });
    }
    next.chains = blocks.next;
    Ok(Page { events, next, has_more, restores: blocks.restores, index })
}

/// `holds` has the index and entry of each event of a hold. An event is sent once, so the page fails
/// if a later read can succeed.
async fn add_escrows(
    client: &Client,
    events: &mut [Event],
    holds: Vec<(usize, Entry)>,
) -> Result<(), AskError> {
    let (places, holds): (Vec<usize>, Vec<Entry>) = holds.into_iter().unzip();
    for (read, at) in read_escrows(client, &holds).await.into_iter().zip(places) {
        let hold = &mut events[at].data;
        (hold.escrow, hold.escrow_missing) = match read {
            Ok(_) | Err(AskError::Refused(_)) => escrow_fields(read),
            Err(error) => return Err(error),
        };
    }
    Ok(())
}

async fn expired_holds(
    api: &Api,
    after: ExpiryPlace,
) -> Result<(Vec<Entry>, Coverage), IndexError> {
    let read =
        timeout(INDEX_WAIT_MAX, Box::pin(api.index().expired_holds(after, PAGE_ENTRIES_MAX))).await;
    read.map_err(|_| tributary_database::Error::Late(INDEX_WAIT_MAX))?
}

/// By time, each in its own order. An expiry waits while the blocks can have earlier events.
fn merged(payments: Vec<Entry>, expired: Vec<Entry>, has_more_payments: bool) -> Vec<Entry> {
    let (mut all, mut expired) =
        (Vec::with_capacity(payments.len()), expired.into_iter().peekable());
    for payment in payments {
        all.extend(std::iter::from_fn(|| expired.next_if(|it| time_of(it) <= payment.time)));
        all.push(payment);
    }
    all.extend(expired.filter(|_| !has_more_payments));
    all
}

fn time_of(event: &Entry) -> TimeMs {
    event.expiry().and(event.held_until()).unwrap_or(event.time)
}

impl Event {
    fn new(
        name: &str,
        entry: &Entry,
        currency: AssetCode,
        cursor: &FeedCursor,
        epochs: &Epochs,
    ) -> Self {
        let Entry { chain, position, .. } = *entry;
        // A restore uses the positions of the lost events again.
        let epoch = epochs.at(chain, position.height());
        let suffix = epoch.map(|epoch| format!("_{}", epoch.id())).unwrap_or_default();
        let id = format!("evt_{chain}_{}_{}{suffix}", position.height(), position.index());
        let (id, data) = match entry.expiry().and(entry.hold_status()) {
            // If a restore loses a capture, the hold expires again, with another amount.
            Some(hold) => {
                (format!("{id}_expired_{}", hold.released.get()), index::shown(entry, currency))
            }
            None => (id, index::recorded(entry, currency)),
        };
        let (timestamp, cursor) = (iso(time_of(entry)), cursor.to_string());
        let restore = epoch.map(|epoch| Restore::of(epoch, Some(chain)));
        Self { id, r#type: name.to_owned(), timestamp, chain, cursor, data, restore }
    }

    /// Because the database has not answered.
    pub const fn lacks_texts(&self) -> bool {
        self.data.has_database_failed
    }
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
