//! What a stream or a webhook follows: the events of payments, those of clearing, or the alerts.

use std::fmt;
use std::str::FromStr;
use std::time::{Duration, Instant};

use serde::Serialize;
use tributary_client::{AccountId, AskError, Client, Epoch, EventFilter, InvalidCursor};
use tributary_database::alerts::AlertRange;

use crate::api::Api;
use crate::events::event::{self, Event, Selection};
use crate::events::event_types::EventTypes;
use crate::events::feed_cursor::FeedCursor;
use crate::features::clearing;
use crate::features::clearing::cursor::JournalCursor;
use crate::features::compliance::alerts::{self, AlertCursor, AlertEvent};
use crate::features::compliance::fetch::FETCH_INTERVAL;
use crate::limits::{JOURNAL_READ_INTERVAL, STREAM_PAGE_EVENTS};
use crate::payments::texts::FEED_WAIT;

/// How often a feed looks for expiries and withdrawals while no block is new.
const DATABASE_READ_INTERVAL: Duration = Duration::from_secs(1);

pub struct Feed {
    /// It has a meaning only for payments.
    selection: Selection,
    page_events: usize,
    pub after: Cursor,
    has_more: bool,
    last_read: Instant,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Cursor {
    Payments(FeedCursor),
    Clearing(JournalCursor),
    Alerts(AlertCursor),
}

pub struct News {
    pub events: Vec<Message>,
    /// Those between these events and the next ones.
    pub restores: Vec<Epoch>,
    /// The database has not given the texts of some events.
    pub lacks_texts: bool,
}

/// An event as JSON.
#[derive(Clone)]
pub struct Message {
    pub id: String,
    pub r#type: String,
    pub cursor: String,
    pub body: String,
}

impl Feed {
    pub fn new(filter: EventFilter, after: Cursor) -> Self {
        let selection = Selection { filter, ..Selection::default() };
        Self {
            selection,
            page_events: STREAM_PAGE_EVENTS,
            after,
            has_more: true,
            last_read: Instant::now(),
        }
    }

    pub const fn with_types(mut self, types: EventTypes) -> Self {
        self.selection.types = types;
        self
    }

    pub const fn with_page_events(mut self, count: usize) -> Self {
        self.page_events = count;
        self
    }

    /// The events have only the texts that this merchant may see.
    pub const fn for_merchant(mut self, merchant: Option<AccountId>) -> Self {
        self.selection.viewer = merchant;
        self
    }

    /// After the newest event or an error, it first waits a moment.
    pub async fn may_have_news(&self, api: &Api, client: &Client) -> bool {
        match &self.after {
            _ if self.has_more => true,
            Cursor::Payments(after) => {
                let Selection { filter, types, .. } = self.selection;
                api.newest.may_be_after(client, &after.chains, filter.chain).await
                    || (types.has_expiries() || types.has_withdrawals())
                        && self.last_read.elapsed() >= DATABASE_READ_INTERVAL
            }
            Cursor::Alerts(_) => {
                tokio::time::sleep(FETCH_INTERVAL).await;
                true
            }
            Cursor::Clearing(_) => {
                tokio::time::sleep(JOURNAL_READ_INTERVAL).await;
                true
            }
        }
    }

    /// Reads one page, and moves the cursor past it.
    pub async fn read(&mut self, api: &Api, client: &Client) -> Result<News, AskError> {
        (self.has_more, self.last_read) = (false, Instant::now());
        Ok(match &mut self.after {
            Cursor::Payments(after) => {
                let page = Box::pin(event::page(
                    api,
                    client,
                    self.selection,
                    after,
                    self.page_events,
                    FEED_WAIT,
                ))
                .await?;
                (*after, self.has_more) = (page.next, page.has_more);
                if let Some(Err(error)) = page.index {
                    tracing::debug!("the events from the database come later: {error}");
                }
                let lacks_texts = page.events.iter().any(Event::lacks_texts);
                let events = page.events.into_iter().map(Message::from).collect();
                News { events, restores: page.restores, lacks_texts }
            }
            Cursor::Alerts(after) => {
                let page =
                    alerts::list(&api.database, None, AlertRange::After(after.0), self.page_events);
                // Only webhooks follow alerts. They log any error, and read again.
                let page = Box::pin(page).await.map_err(|it| AskError::Refused(it.to_string()))?;
                *after = page.last().map_or(*after, |it| it.cursor);
                self.has_more = page.len() == self.page_events;
                let events = page.into_iter().map(AlertEvent::from);
                let events = events.map(|it| Message::new(&it.id, it.r#type, &it.cursor, &it));
                News { events: events.collect(), restores: Vec::new(), lacks_texts: false }
            }
            Cursor::Clearing(after) => {
                let page =
                    Box::pin(clearing::events::page(client, *after, self.page_events)).await?;
                (*after, self.has_more) = (page.next, page.has_more);
                let events =
                    page.events.iter().map(|it| Message::new(&it.id, it.r#type, &it.cursor, it));
                News {
                    events: events.collect(),
                    restores: Vec::from_iter(page.restore),
                    lacks_texts: false,
                }
            }
        })
    }
}

impl Message {
    pub fn new(id: &str, r#type: &str, cursor: &str, event: &impl Serialize) -> Self {
        let body = serde_json::to_string(event).expect("an event is JSON");
        Self { id: id.to_owned(), r#type: r#type.to_owned(), cursor: cursor.to_owned(), body }
    }
}

impl From<Event> for Message {
    fn from(event: Event) -> Self {
        let body = serde_json::to_string(&event).expect("an event is JSON");
        Self { id: event.id, r#type: event.r#type, cursor: event.cursor, body }
    }
}

impl fmt::Display for Cursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Payments(cursor) => cursor.fmt(f),
            Self::Clearing(cursor) => cursor.fmt(f),
            Self::Alerts(cursor) => cursor.fmt(f),
        }
    }
}

impl FromStr for Cursor {
    type Err = InvalidCursor;

    fn from_str(text: &str) -> Result<Self, InvalidCursor> {
        if text.starts_with(JournalCursor::PREFIX) {
            text.parse().map(Self::Clearing)
        } else if text.starts_with(AlertCursor::PREFIX) {
            text.parse().map(Self::Alerts)
        } else {
            text.parse().map(Self::Payments)
        }
    }
}
