//! Which events a webhook gets, and whose view of them.

use tributary_types::AccountClass;

use super::batch::Payload;
use super::model::{Definition, Source};
use crate::api::Api;
use crate::events::event_types::EventTypes;
use crate::events::feed::{Cursor, Feed, Message, News};
use crate::events::restore::RestoreNotice;
use crate::features::compliance::alerts;
use crate::limits::STREAM_PAGE_EVENTS;
use crate::problem::Problem;
use crate::problem::catalogue::Code;

const CLEARING_TYPES: [&str; 6] = [
    "window.closed",
    "window.line",
    "window.released",
    "wire.confirmed",
    "headroom.low",
    "headroom.recovered",
];

/// Each type once and in a fixed order, so that equal choices are equal.
pub fn checked_types(api: &Api, types: &[String], source: Source) -> Result<Vec<String>, Problem> {
    let wrong = |rule: String| Code::InvalidRequest.because(rule).at("types");
    let known: &[&str] =
        if source == Source::Alerts { &alerts::EVENT_TYPES } else { &CLEARING_TYPES };
    let names = if types.is_empty() {
        return Err(wrong("name at least one type, or leave the field out".to_owned()));
    } else if source == Source::Payments {
        let types = EventTypes::of(types).map_err(wrong)?;
        api.check_types(types)?;
        types.names()
    } else if let Some(other) = types.iter().find(|it| !known.contains(&it.as_str())) {
        return Err(wrong(format!("`{other}` is not one of {}", known.join(", "))));
    } else {
        known.iter().copied().filter(|name| types.iter().any(|it| it == name)).collect()
    };
    Ok(names.into_iter().map(str::to_owned).collect())
}

impl Definition {
    pub fn feed(&self, after: &str) -> anyhow::Result<Feed> {
        let types =
            self.types.as_deref().filter(|_| self.source() == Source::Payments).map(EventTypes::of);
        let types = types.transpose().map_err(anyhow::Error::msg)?.unwrap_or_default();
        // A page fills whole batches.
        let size = usize::from(self.batch_size.unwrap_or(1).max(1));
        let merchant = self.filter.account.filter(|it| it.class() == AccountClass::Hf);
        Ok(Feed::new(self.filter, after.parse()?)
            .with_types(types)
            .with_page_events(STREAM_PAGE_EVENTS.next_multiple_of(size))
            .for_merchant(merchant))
    }

    /// No filter holds back the notice of a restore, because it takes earlier events back.
    pub fn payloads(&self, mut news: News, next: &Cursor) -> Vec<Payload> {
        if let Some(types) = self.types.as_ref().filter(|_| self.source() != Source::Payments) {
            news.events.retain(|it| types.contains(&it.r#type));
        }
        let notices = news.restores.iter().filter(|_| self.takes_notices).map(|epoch| {
            let notice = RestoreNotice::new(epoch, next);
            let message = Message::new(&notice.id, notice.r#type, &notice.cursor, &notice);
            Payload::notice(message, self.batch_size)
        });
        Payload::of_events(news.events, self.batch_size).into_iter().chain(notices).collect()
    }
}
