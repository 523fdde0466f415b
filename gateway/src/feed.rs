//! What a stream or a webhook follows: the events of payments, or those of clearing.

use std::fmt;
use std::str::FromStr;

use serde::Serialize;
use tributary_client::{AskError, Client, Epoch, EventCursor, EventFilter, InvalidCursor};

use crate::api::Api;
use crate::clearing::cursor::JournalCursor;
use crate::limits::{JOURNAL_READ_INTERVAL, STREAM_PAGE_EVENTS};
use crate::{clearing, event};

pub struct Feed {
    /// It has no meaning for clearing.
    filter: EventFilter,
    pub after: Cursor,
    has_more: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Cursor {
    Payments(EventCursor),
    Clearing(JournalCursor),
}

pub struct News {
    pub events: Vec<Message>,
    /// Those between these events and the next ones.
    pub restores: Vec<Epoch>,
}

/// An event as JSON.
#[derive(Clone)]
pub struct Message {
    pub id: String,
    pub cursor: String,
    pub body: String,
}

impl Feed {
    pub const fn new(filter: EventFilter, after: Cursor) -> Self {
        Self { filter, after, has_more: true }
    }

    /// After the newest event or an error, it first waits a moment.
    pub async fn may_have_news(&self, api: &Api, client: &Client) -> bool {
        match &self.after {
            _ if self.has_more => true,
            Cursor::Payments(after) => {
                api.newest.may_be_after(client, after, self.filter.chain).await
            }
            Cursor::Clearing(_) => {
                tokio::time::sleep(JOURNAL_READ_INTERVAL).await;
                true
            }
        }
    }

    /// Reads one page, and moves the cursor past it.
    pub async fn read(&mut self, client: &Client) -> Result<News, AskError> {
        self.has_more = false;
        Ok(match &mut self.after {
            Cursor::Payments(after) => {
                let page = event::page(client, self.filter, after, STREAM_PAGE_EVENTS).await?;
                (*after, self.has_more) = (page.next, page.has_more);
                let events = page.events.iter().map(|it| Message::new(&it.id, &it.cursor, it));
                News { events: events.collect(), restores: page.restores }
            }
            Cursor::Clearing(after) => {
                let page =
                    Box::pin(clearing::events::page(client, *after, STREAM_PAGE_EVENTS)).await?;
                (*after, self.has_more) = (page.next, page.has_more);
                let events = page.events.iter().map(|it| Message::new(&it.id, &it.cursor, it));
                News { events: events.collect(), restores: Vec::from_iter(page.restore) }
            }
        })
    }
}

impl Message {
    pub fn new(id: &str, cursor: &str, event: &impl Serialize) -> Self {
        let body = serde_json::to_string(event).expect("an event is JSON");
        Self { id: id.to_owned(), cursor: cursor.to_owned(), body }
    }
}

impl fmt::Display for Cursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Payments(cursor) => cursor.fmt(f),
            Self::Clearing(cursor) => cursor.fmt(f),
        }
    }
}

impl FromStr for Cursor {
    type Err = InvalidCursor;

    fn from_str(text: &str) -> Result<Self, InvalidCursor> {
        if text.starts_with(JournalCursor::PREFIX) {
            text.parse().map(Self::Clearing)
        } else {
            text.parse().map(Self::Payments)
        }
    }
}
