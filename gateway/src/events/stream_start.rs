//! Where a stream of events begins. It can be named while chains do not answer.

use std::fmt;
use std::str::FromStr;

use futures_util::future::join_all;
use tributary_client::{AskError, ChainId, Client, EventCursor, InvalidCursor, TimeMs, wall_clock};
use tributary_database::withdrawals::EventPlace;

use crate::events::chain_watch::ChainWatch;
use crate::events::event_types::EventTypes;
use crate::events::feed_cursor::FeedCursor;

/// Its text is the `id` of a stream's first frame: the cursor's, then `~` and the time if it has one.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct StreamStart {
    cursor: FeedCursor,
    /// The block time at which the chains begin that the cursor leaves out.
    others_from: Option<TimeMs>,
}

impl StreamStart {
    pub(crate) fn after(cursor: FeedCursor) -> Self {
        Self { cursor, others_from: None }
    }

    pub(crate) fn from_time(time: TimeMs) -> Self {
        Self { cursor: FeedCursor::default(), others_from: Some(time) }
    }

    /// Before every event that is still to come, on this chain or on all.
    pub(crate) async fn now(client: &Client, watch: &ChainWatch, only: Option<ChainId>) -> Self {
        let (time, chains) = (before_new_payments(client), wanted(client, only));
        let newest = join_all(chains.into_iter().map(|chain| watch.newest(client, chain))).await;
        Self::of(newest, time)
    }

    /// Like [`Self::now`], from the last answers alone.
    pub(crate) fn last_seen(client: &Client, watch: &ChainWatch, only: Option<ChainId>) -> Self {
        let newest = wanted(client, only).into_iter().map(|chain| watch.last_seen(chain));
        Self::of(newest, before_new_payments(client))
    }

    fn of(newest: impl IntoIterator<Item = Option<EventCursor>>, time: TimeMs) -> Self {
        let mut start = Self::default();
        for cursor in newest {
            match cursor {
                Some(cursor) => start.cursor.chains.update(&cursor),
                None => start.others_from = Some(time),
            }
        }
        start
    }

    /// A withdrawal is sent without a block, so the blocks cannot tell where its events begin.
    pub(crate) fn for_types(mut self, types: EventTypes, is_now: bool) -> Self {
        let time = is_now.then(wall_clock).or(self.others_from).filter(|_| types.has_withdrawals());
        self.cursor.withdrawals = self.cursor.withdrawals.or(time.map(EventPlace::before));
        self
    }

    /// Where a reader of these types begins. `None` is now.
    pub(crate) async fn resolve(
        start: Option<Self>,
        client: &Client,
        only: Option<ChainId>,
        types: EventTypes,
    ) -> Result<FeedCursor, AskError> {
        match start {
            Some(start) => start.for_types(types, false).cursor(client, only).await,
            None => Ok(Self::after(client.event_cursor(only, None).await?.into())
                .for_types(types, true)
                .cursor),
        }
    }

    pub(crate) async fn cursor(
        &self,
        client: &Client,
        only: Option<ChainId>,
    ) -> Result<FeedCursor, AskError> {
        let mut chains = match self.others_from {
            Some(time) => Box::pin(client.event_cursor(only, Some(time))).await?,
            None => EventCursor::default(),
        };
        chains.update(&self.cursor.chains);
        Ok(FeedCursor { chains, ..self.cursor })
    }
}

fn wanted(client: &Client, only: Option<ChainId>) -> Vec<ChainId> {
    only.map_or_else(|| client.chain_ids(), |chain| vec![chain])
}

/// Block time can be behind the clocks, above all after an outage. But no block executes a payment
/// whose id is further ahead of it than this.
pub(crate) fn before_new_payments(client: &Client) -> TimeMs {
    TimeMs::new(wall_clock().get().saturating_sub(client.genesis().parameters.id_window_ahead_ms))
}

impl fmt::Display for StreamStart {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.cursor)?;
        self.others_from.map_or(Ok(()), |time| write!(f, "~{}", time.get()))
    }
}

impl FromStr for StreamStart {
    type Err = InvalidCursor;

    fn from_str(text: &str) -> Result<Self, InvalidCursor> {
        let Some((cursor, time)) = text.split_once('~') else {
            return text.parse().map(Self::after);
        };
        let time = TimeMs::new(time.parse().map_err(|_| InvalidCursor)?);
        Ok(Self { cursor: cursor.parse()?, others_from: Some(time) })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_chain_that_never_answered_needs_a_time() {
        let seen = |text: &str| Some(text.parse().unwrap());
        for (second, text) in [(seen("1_2.9.0"), "1_1.7.0_2.9.0"), (None, "1_1.7.0~5000")] {
            let start = StreamStart::of([seen("1_1.7.0"), second], TimeMs::new(5_000));
            assert_eq!((&*start.to_string(), text.parse()), (text, Ok(start)));
        }
        for wrong in ["~5", "1~", "1~5~5", "1~-5", "1_w", "1_w-1", "1_w1_h1"] {
            assert_eq!(wrong.parse::<StreamStart>(), Err(InvalidCursor), "{wrong}");
        }
    }
}
