//! Where a new webhook or a replay begins.

use std::fmt;

use tributary_client::{EventFilter, TimeMs};

use super::events::{self, Start};
use crate::access::api_keys::Scope;
use crate::access::caller::Caller;
use crate::events::event_types::EventTypes;
use crate::events::feed::Cursor;
use crate::events::stream_start::StreamStart;
use crate::features::clearing::cursor::JournalCursor;
use crate::features::clearing::routes;
use crate::features::compliance::alerts::AlertCursor;
use crate::problem::Problem;
use crate::problem::catalogue::Code;
use crate::server::input::Parsed;
use crate::webhooks::model::{Progress, Source};

/// `None` is now.
pub enum WebhookStart {
    Payments(Option<StreamStart>),
    Clearing(Option<JournalCursor>),
    AlertsAfter(AlertCursor),
    AlertsFrom(Option<TimeMs>),
    Messages,
}

impl WebhookStart {
    pub fn new(
        source: Source,
        after: Option<Parsed<Cursor>>,
        from: Option<&Parsed<Start>>,
    ) -> Result<Self, Problem> {
        match (source, after.map(|it| it.0)) {
            (Source::Payments, None) => events::start(None, from).map(Self::Payments),
            (Source::Payments, Some(Cursor::Payments(it))) => {
                events::start(Some(&Parsed(it)), from).map(Self::Payments)
            }
            (Source::Clearing, None) => routes::events::start(None, from).map(Self::Clearing),
            (Source::Clearing, Some(Cursor::Clearing(it))) => {
                routes::events::start(Some(it), from).map(Self::Clearing)
            }
            (Source::Alerts, None) => Ok(Self::AlertsFrom(from.and_then(|it| it.0.0))),
            (Source::Alerts, Some(Cursor::Alerts(_))) if from.is_some() => {
                Err(Code::InvalidRequest.because("give `after` or `from`, not both"))
            }
            (Source::Alerts, Some(Cursor::Alerts(it))) => Ok(Self::AlertsAfter(it)),
            (Source::Messages, None) if from.is_none() => Ok(Self::Messages),
            (Source::Messages, _) => Err(Code::InvalidRequest
                .because("messages are not stored, so there is no earlier one to begin at")),
            _ => Err(Code::InvalidRequest
                .because("payments and clearing each have their own cursors, and so have alerts")
                .at("after")),
        }
    }

    /// Reads once from there, so that a cursor of another cluster is refused now.
    pub async fn progress(
        self,
        caller: &Caller,
        filter: EventFilter,
        types: Option<&[String]>,
    ) -> Result<Progress, Problem> {
        let client = caller.client();
        let cursor = match self {
            Self::Payments(start) => {
                let types = EventTypes::of(types.unwrap_or_default());
                let types = types.map_err(|rule| Code::InvalidRequest.because(rule).at("types"))?;
                let cursor = StreamStart::resolve(start, &client, filter.chain, types).await?;
                Box::pin(client.events(filter, &cursor.chains, 1)).await?;
                cursor.to_string()
            }
            Self::Clearing(Some(start)) => {
                let empty =
                    Box::pin(crate::features::clearing::events::page(&client, start, 0)).await?;
                empty.unless_restored()?.next.to_string()
            }
            Self::Clearing(None) => JournalCursor::now(&client).await?.to_string(),
            Self::AlertsAfter(start) => {
                caller.require(Scope::Alerts)?;
                if start.0 > caller.api.database.alert_number_before(None).await? {
                    return Err(Code::InvalidRequest
                        .because("no alert has this cursor")
                        .at("after"));
                }
                start.to_string()
            }
            Self::AlertsFrom(time) => {
                caller.require(Scope::Alerts)?;
                AlertCursor(caller.api.database.alert_number_before(time).await?).to_string()
            }
            Self::Messages => {
                caller.require(Scope::Messages)?;
                String::new()
            }
        };
        Ok(Progress { cursor, ..Progress::default() })
    }
}

/// A repetition under an idempotency key must have the same text.
impl fmt::Display for WebhookStart {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Payments(Some(start)) => start.fmt(f),
            Self::Clearing(Some(start)) => start.fmt(f),
            Self::Payments(None) => f.write_str("now"),
            Self::Clearing(None) => f.write_str("clearing now"),
            Self::AlertsAfter(start) => start.fmt(f),
            Self::AlertsFrom(Some(time)) => write!(f, "alerts from {}", time.get()),
            Self::AlertsFrom(None) => f.write_str("alerts now"),
            Self::Messages => f.write_str("messages"),
        }
    }
}
