//! Events: what became of payments, oldest first, from a cursor on.
//!
//! Events are read from the blocks, so a cursor works for any client of the cluster, at any time.
//! A page has no events of both sides of a restore's cut. So [`EventCursor::pass`] need not know epochs.

use std::sync::Arc;

use tributary_chain::epoch::{Epoch, Epochs};
use tributary_types::payment::Payment;
use tributary_types::{AccountId, ChainId, TimeMs};
use tributary_wire::query::{
    AnswerValue, Events, EventsFrom, HistoryEntry, PAGE_ENTRIES_MAX, Query,
};

use crate::connect::client::Client;
use crate::errors::AskError;
use crate::read::event_cursor::{EventCursor, Place, after_block};

/// Which events to read. The default is all that concern the client's institution or merchant.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct EventFilter {
    /// Only payments from or to this user or merchant.
    pub account: Option<AccountId>,
    /// Only those of this chain. A transfer between chains has its events on the payer's.
    pub chain: Option<ChainId>,
}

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
    /// The cluster's restores. [`Epochs::at`] tells the epoch of an event: its position is unique only
    /// with that.
    pub epochs: Arc<Epochs>,
    /// The restores that lie between this page and the next.
    pub restores: Vec<Epoch>,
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
    /// the request. After [`AskError::LostCursor`], go on with the cursor in it.
    pub async fn events(
        &self,
        filter: EventFilter,
        after: &EventCursor,
        count: usize,
    ) -> Result<EventPage, AskError> {
        self.following(|client| async move {
            let chains = filter.chain.map_or_else(|| client.chain_ids(), |chain| vec![chain]);
            let (client, chains) = (&client, &chains);
            let read = |epochs: Arc<Epochs>| {
                client.event_page(chains, filter.account, after, count, epochs)
            };
            client.within_epochs(chains[0], read).await
        })
        .await
    }

    /// Like [`Client::events`] for one chain. The result is valid only if [`Client::epochs`] still
    /// returns `epochs` afterwards, so one such check can cover many pages.
    ///
    /// # Errors
    /// Like [`Client::events`].
    #[doc(hidden)]
    pub async fn events_assuming(
        &self,
        epochs: &Arc<Epochs>,
        chain: ChainId,
        after: &EventCursor,
        count: usize,
    ) -> Result<EventPage, AskError> {
        self.following(|client| async move {
            client.event_page(&[chain], None, after, count, Arc::clone(epochs)).await
        })
        .await
    }

    async fn event_page(
        &self,
        chains: &[ChainId],
        account: Option<AccountId>,
        after: &EventCursor,
        count: usize,
        epochs: Arc<Epochs>,
    ) -> Result<EventPage, AskError> {
        let count = count.clamp(1, PAGE_ENTRIES_MAX as usize);
        let limit = count.min((2 * count).div_ceil(chains.len()));
        after.check(&epochs)?;
        let mut parts = Vec::new();
        for &chain in chains {
            let from = EventsFrom::Position(after.of(chain).at);
            let part = self.events_of(chain, account, from, limit).await?;
            parts.push((chain, up_to_next_cut(part, chain, after.of(chain), &epochs)));
        }
        Ok(merged(parts, after, count, epochs))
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
            let chains = chain.map_or_else(|| client.chain_ids(), |chain| vec![chain]);
            let (client, chains) = (&client, &chains);
            let read = |epochs: Arc<Epochs>| async move {
                let mut cursor = EventCursor::default();
                for &chain in chains {
                    let next = client.events_of(chain, None, from, 0).await?.next;
                    cursor.0.insert(chain, Place::new(&epochs, chain, next));
                }
                Ok(cursor)
            };
            client.within_epochs(chains[0], read).await
        })
        .await
    }

    /// The block time of the chain that has a hold's payer now. Once it has reached the hold's end,
    /// all captures and voids of that hold are among the events.
    ///
    /// # Errors
    /// [`AskError`] if that chain does not answer.
    #[doc(hidden)]
    pub async fn time_at_hold(&self, hold: &Payment) -> Result<TimeMs, AskError> {
        self.following(|client| async move {
            let query = Query::Hold(hold.debit, hold.id);
            Ok(client.read(client.chain_of(hold.debit), query).await?.time)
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

    pub(crate) async fn events_of(
        &self,
        chain: ChainId,
        account: Option<AccountId>,
        from: EventsFrom,
        limit: usize,
    ) -> Result<Events, AskError> {
        let limit = u32::try_from(limit).unwrap_or(PAGE_ENTRIES_MAX);
        let query = Query::Events { account, from, limit };
        let answer = self.read_as(chain, query, "events", |value| match value {
            AnswerValue::Events(it) | AnswerValue::EventsWithOlderLinks(it, _) => Some(it),
            _ => None,
        });
        Ok(answer.await?.value)
    }
}

/// Ends a part that passes a cut. It goes on after the block of the restore, which has no events.
fn up_to_next_cut(mut part: Events, chain: ChainId, from: Place, epochs: &Epochs) -> Events {
    let cut = from.next_epoch(epochs).map(|epoch| epoch.restore.cut(chain));
    let Some(cut) = cut.filter(|cut| part.next > after_block(cut.height)) else { return part };
    part.entries.retain(|entry| entry.position.height() <= cut.height);
    Events { next: after_block(cut.height.next()), more_from: Some(cut.time), ..part }
}

/// Holds back what is later than the unread part of any chain.
fn merged(
    parts: Vec<(ChainId, Events)>,
    after: &EventCursor,
    count: usize,
    epochs: Arc<Epochs>,
) -> EventPage {
    let unread = parts.iter().filter_map(|(_, part)| part.more_from).min();
    let (mut entries, mut next) = (Vec::new(), after.clone());
    let mut go_on = |chain, at| next.0.insert(chain, Place::new(&epochs, chain, at));
    for (chain, part) in parts {
        go_on(chain, part.next);
        entries.extend(part.entries.into_iter().map(|entry| (chain, entry)));
    }
    entries.sort_by_key(|(_, entry)| entry.time);
    let known = entries.partition_point(|(_, entry)| unread.is_none_or(|time| entry.time <= time));
    let later = entries.split_off(known.min(count));
    for (chain, entry) in later.iter().rev() {
        go_on(*chain, entry.position);
    }
    let restores = epochs.begun.get(after.reached(&epochs)..next.reached(&epochs));
    let (restores, has_more) = (restores.unwrap_or_default().to_vec(), unread.is_some());
    EventPage { entries, next, has_more: has_more || !later.is_empty(), epochs, restores }
}

#[cfg(test)]
mod tests {
    use tributary_types::{
        AccountClass, Amount, AssetId, BlockHeight, InstitutionId, OutcomeCode, Position, Receipt,
        Slot,
    };

    use super::*;
    use crate::PaymentDraft;
    use crate::read::event_cursor::tests::cut_at;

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
            let page = merged(parts, &EventCursor::default(), count, Arc::default());
            let found: Vec<_> = page.entries.iter().map(|(_, entry)| entry.time.get()).collect();
            assert_eq!(
                (&found[..], &*page.next.to_string(), page.has_more),
                (times, next, has_more)
            );
        }
    }

    #[test]
    fn a_page_ends_at_a_cut_so_that_the_cursor_of_each_event_has_its_epoch() {
        let (chain, epochs) = (ChainId::new(1), Arc::new(cut_at(&[3, 8])));
        let (mut cursor, mut pages) = (EventCursor::default(), Vec::new());
        for _ in 0..3 {
            let from = cursor.of(chain);
            let rest: Vec<_> = [2, 3, 7, 12].into_iter().filter(|it| at(*it) >= from.at).collect();
            let part = up_to_next_cut(part(&rest, 13, false), chain, from, &epochs);
            let page = merged(vec![(chain, part)], &cursor, 9, Arc::clone(&epochs));
            for (_, entry) in &page.entries {
                cursor.pass(chain, entry);
                assert_eq!(cursor.check(&epochs), Ok(()));
            }
            pages.push((page.entries.len(), page.restores.len(), page.has_more));
            cursor = page.next;
        }
        assert_eq!(pages, [(2, 1, true), (1, 1, true), (1, 0, false)]);
    }
}
