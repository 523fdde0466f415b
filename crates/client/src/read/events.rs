//! Events: what became of payments, oldest first, from a cursor on.
//!
//! Events are read from the blocks, so a cursor works for any client of the cluster, at any time.

use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

use tributary_types::{AccountId, BlockHeight, ChainId, Position, TimeMs};
use tributary_wire::query::{
    AnswerValue, Events, EventsFrom, HistoryEntry, PAGE_ENTRIES_MAX, Query,
};

use crate::connect::client::Client;
use crate::errors::AskError;
use crate::read::payment_list::{CURSOR_CHAINS_MAX, InvalidCursor};

/// Which events to read. The default is all that concern the client's institution or merchant.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct EventFilter {
    /// Only payments from or to this user or merchant.
    pub account: Option<AccountId>,
    /// Only those of this chain. A transfer between chains has its events on the payer's.
    pub chain: Option<ChainId>,
}

/// Where events go on. The default is before the first. Its text has only digits, `.` and `_`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct EventCursor(BTreeMap<ChainId, Position>);

/// One page of [`Client::events`].
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct EventPage {
    /// Each with its chain. There can be few or none although more follow.
    pub entries: Vec<(ChainId, HistoryEntry)>,
    /// After this page.
    pub next: EventCursor,
    /// `false` if the page reaches the present.
    pub has_more: bool,
}

/// # Events
impl Client {
    /// Up to `count` events after a cursor. Each payment has one final event: committed, refused,
    /// held or voided. One that is pending can come before it. A payee gets no event of a payment that
    /// is refused at once.
    ///
    /// Each chain's events are in the order of its blocks. Chains are merged by block time.
    ///
    /// # Errors
    /// [`AskError`] if a chain does not answer, or has not reached the cursor. Older programs refuse
    /// the request.
    pub async fn events(
        &self,
        filter: EventFilter,
        after: &EventCursor,
        count: usize,
    ) -> Result<EventPage, AskError> {
        let count = count.clamp(1, PAGE_ENTRIES_MAX as usize);
        self.following(|client| async move {
            let chains = filter.chain.map_or_else(|| client.chain_ids(), |chain| vec![chain]);
            let limit = count.min((2 * count).div_ceil(chains.len()));
            let mut parts = Vec::new();
            for chain in chains {
                let from = EventsFrom::Position(after.of(chain));
                parts.push((chain, client.events_of(chain, filter.account, from, limit).await?));
            }
            Ok(merged(parts, after.clone(), count))
        })
        .await
    }

    /// The cursor before the first event of this block time, or with `None` after the newest.
    ///
    /// # Errors
    /// [`AskError`] if a chain does not answer.
    pub async fn event_cursor(
        &self,
        chain: Option<ChainId>,
        time: Option<TimeMs>,
    ) -> Result<EventCursor, AskError> {
        let from = time.map_or(EventsFrom::Now, EventsFrom::Time);
        self.following(|client| async move {
            let mut cursor = EventCursor::default();
            for chain in chain.map_or_else(|| client.chain_ids(), |chain| vec![chain]) {
                cursor.0.insert(chain, client.events_of(chain, None, from, 0).await?.next);
            }
            Ok(cursor)
        })
        .await
    }

    /// Whether the cluster has this active chain.
    ///
    /// # Errors
    /// [`AskError`] if the HF chain does not answer.
    #[doc(hidden)]
    pub async fn has_chain(&self, chain: ChainId) -> Result<bool, AskError> {
        if !self.chain_ids().contains(&chain) {
            self.learn_added_chains().await?;
        }
        Ok(self.chain_ids().contains(&chain))
    }

    async fn events_of(
        &self,
        chain: ChainId,
        account: Option<AccountId>,
        from: EventsFrom,
        limit: usize,
    ) -> Result<Events, AskError> {
        let limit = u32::try_from(limit).unwrap_or(PAGE_ENTRIES_MAX);
        let query = Query::Events { account, from, limit };
        let answer = self.read_as(chain, query, "events", |value| match value {
            AnswerValue::Events(events) => Some(events),
            _ => None,
        });
        Ok(answer.await?.value)
    }
}

/// Holds back what is later than the unread part of any chain.
fn merged(parts: Vec<(ChainId, Events)>, mut next: EventCursor, count: usize) -> EventPage {
    let unread = parts.iter().filter_map(|(_, part)| part.more_from).min();
    let mut entries = Vec::new();
    for (chain, part) in parts {
        next.0.insert(chain, part.next);
        entries.extend(part.entries.into_iter().map(|entry| (chain, entry)));
    }
    entries.sort_by_key(|(_, entry)| entry.time);
    let known = entries.partition_point(|(_, entry)| unread.is_none_or(|time| entry.time <= time));
    let later = entries.split_off(known.min(count));
    next.0.extend(later.iter().rev().map(|(chain, entry)| (*chain, entry.position)));
    EventPage { entries, next, has_more: unread.is_some() || !later.is_empty() }
}

impl EventCursor {
    /// Moves the cursor behind the next event of a page.
    pub fn pass(&mut self, chain: ChainId, event: &HistoryEntry) {
        let (height, index) = (event.position.height(), event.position.index());
        let next = Position::new(height, index + 1).or_else(|| Position::new(height.next(), 0));
        self.0.extend(next.map(|next| (chain, next)));
    }

    /// Takes the position of every chain that `other` names, and keeps those of the others.
    pub fn update(&mut self, other: &Self) {
        self.0.extend(&other.0);
    }

    /// Whether `other` is further on this chain, or with `None` on any.
    #[must_use]
    pub fn is_behind(&self, other: &Self, chain: Option<ChainId>) -> bool {
        other.0.iter().any(|(id, at)| chain.is_none_or(|it| it == *id) && self.of(*id) < *at)
    }

    fn of(&self, chain: ChainId) -> Position {
        self.0.get(&chain).copied().unwrap_or(Position::NONE)
    }
}

impl fmt::Display for EventCursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("1")?;
        self.0
            .iter()
            .try_for_each(|(chain, at)| write!(f, "_{chain}.{}.{}", at.height(), at.index()))
    }
}

impl FromStr for EventCursor {
    type Err = InvalidCursor;

    /// The first part is the version of the format.
    fn from_str(text: &str) -> Result<Self, InvalidCursor> {
        let part = |text: &str| {
            let [chain, height, index] = text.split('.').collect::<Vec<_>>()[..] else {
                return None;
            };
            let at = Position::new(BlockHeight::new(height.parse().ok()?), index.parse().ok()?)?;
            Some((ChainId::new(chain.parse().ok()?), at))
        };
        let parts = text.split('_').skip(1).take(CURSOR_CHAINS_MAX).map(part);
        let cursor = parts.collect::<Option<_>>().map(Self);
        cursor.filter(|cursor| cursor.to_string() == text).ok_or(InvalidCursor)
    }
}

#[cfg(test)]
mod tests {
    use tributary_types::{
        AccountClass, Amount, AssetId, InstitutionId, OutcomeCode, Receipt, Slot,
    };

    use super::*;
    use crate::PaymentDraft;

    fn at(height: u64) -> Position {
        Position::new(BlockHeight::new(height), 0).unwrap()
    }

    /// One event in each of these blocks, whose height is also their time.
    fn part(heights: &[u64], next: u64, has_more: bool) -> Events {
        let (name, slot) = ("a".parse().unwrap(), Slot::new(1).unwrap());
        let account = AccountId::named(AccountClass::User, InstitutionId::new(1), &name, slot);
        let draft = PaymentDraft::between(account, account, Amount::new(1), AssetId::new(1));
        let entry = |height: &u64| HistoryEntry {
            position: at(*height),
            time: TimeMs::new(*height),
            payment: *draft.payment(),
            receipt: Receipt::refused(OutcomeCode::Committed, Amount::ZERO),
        };
        let more_from = has_more.then_some(TimeMs::new(next));
        Events { entries: heights.iter().map(entry).collect(), next: at(next), more_from }
    }

    #[test]
    fn an_event_waits_for_the_earlier_ones_of_other_chains() {
        for (count, is_cut, times, next, has_more) in [
            (9, false, &[1, 2, 3, 7, 8][..], "1_1.9.0_2.5.0", false),
            (9, true, &[1, 2, 3], "1_1.7.0_2.5.0", true),
            (1, false, &[1], "1_1.2.0_2.3.0", true),
        ] {
            let parts = vec![
                (ChainId::new(1), part(&[2, 7, 8], 9, false)),
                (ChainId::new(2), part(&[1, 3], 5, is_cut)),
            ];
            let page = merged(parts, EventCursor::default(), count);
            let found: Vec<_> = page.entries.iter().map(|(_, entry)| entry.time.get()).collect();
            assert_eq!(
                (&found[..], &*page.next.to_string(), page.has_more),
                (times, next, has_more)
            );
        }
    }

    #[test]
    fn a_cursor_is_read_from_its_text_and_from_nothing_else() {
        for text in ["1", "1_1.17.0_3.1099511627775.16777215"] {
            assert_eq!(text.parse::<EventCursor>().unwrap().to_string(), text);
        }
        for wrong in ["", "2", "1_", "1_3.17", "1_3.17.16777216", "1_3.1.0_3.2.0", "3.a.17.0"] {
            assert_eq!(wrong.parse::<EventCursor>(), Err(InvalidCursor), "{wrong}");
        }
    }
}
