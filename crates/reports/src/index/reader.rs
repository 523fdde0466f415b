//! Reads the events of all chains at once, and merges them by block time. Unlike the pages of the SDK,
//! it keeps what it has read ahead, so that no event is fetched twice.

use std::collections::{BTreeMap, VecDeque};

use futures_util::future::try_join_all;
use tributary_client::{AskError, ChainId, Client, EventCursor, EventFilter, HistoryEntry, TimeMs};
use tributary_database::index::APPEND_EVENTS_MAX;

/// The most that a node sends.
pub(super) const PAGE_EVENTS: usize = 1_000;
/// Of one chain in one call, and in memory.
const PAGES_MAX: usize = APPEND_EVENTS_MAX / PAGE_EVENTS;

pub(super) struct Reader {
    /// After the events that were returned.
    pub(super) cursor: EventCursor,
    chains: BTreeMap<ChainId, ReadAhead>,
}

pub(super) struct Events {
    pub(super) entries: Vec<(ChainId, HistoryEntry)>,
    /// No unread event is before this block time. `None` if all that existed at the call are read.
    pub(super) more_from: Option<TimeMs>,
}

#[derive(Default)]
struct ReadAhead {
    /// Each with the cursor after it.
    pages: VecDeque<(VecDeque<HistoryEntry>, EventCursor)>,
    has_more: bool,
}

impl Reader {
    pub(super) const fn new(cursor: EventCursor) -> Self {
        Self { cursor, chains: BTreeMap::new() }
    }

    pub(super) async fn read(&mut self, client: &Client) -> Result<Events, AskError> {
        let (chains, mut reads) = (client.chain_ids(), Vec::new());
        for chain in &chains {
            self.chains.entry(*chain).or_default();
        }
        for (chain, ahead) in &mut self.chains {
            reads.push(ahead.fill(client, *chain, self.cursor.only(*chain)));
        }
        try_join_all(reads).await?;
        if client.chain_ids() != chains {
            // An added chain can have earlier events.
            return Ok(Events { entries: Vec::new(), more_from: Some(TimeMs::default()) });
        }
        Ok(self.merge())
    }

    fn merge(&mut self) -> Events {
        let (mut entries, mut time) = (Vec::new(), TimeMs::default());
        loop {
            self.chains.values_mut().for_each(|ahead| ahead.pass_empty_pages(&mut self.cursor));
            let lacks_events = self.chains.values().any(|it| it.has_more && it.pages.is_empty());
            if lacks_events || entries.len() == APPEND_EVENTS_MAX {
                return Events { entries, more_from: Some(time) };
            }
            let pages = self
                .chains
                .iter_mut()
                .filter_map(|(chain, it)| Some((*chain, &mut it.pages.front_mut()?.0)));
            let earliest = pages.min_by_key(|(_, page)| page.front().map(|it| it.time));
            let Some((chain, event)) =
                earliest.and_then(|(chain, page)| Some((chain, page.pop_front()?)))
            else {
                return Events { entries, more_from: None };
            };
            self.cursor.pass(chain, &event);
            time = event.time;
            entries.push((chain, event));
        }
    }
}

impl ReadAhead {
    async fn fill(
        &mut self,
        client: &Client,
        chain: ChainId,
        start: EventCursor,
    ) -> Result<(), AskError> {
        let filter = EventFilter { account: None, chain: Some(chain) };
        self.has_more = true;
        while self.has_more && self.pages.len() < PAGES_MAX {
            let after = self.pages.back().map_or(&start, |(_, next)| next);
            let page = Box::pin(client.events(filter, after, PAGE_EVENTS)).await?;
            self.has_more = page.has_more;
            match self.pages.back_mut() {
                Some((_, next)) if page.entries.is_empty() && !page.has_more => *next = page.next,
                _ => self
                    .pages
                    .push_back((page.entries.into_iter().map(|it| it.1).collect(), page.next)),
            }
        }
        Ok(())
    }

    fn pass_empty_pages(&mut self, cursor: &mut EventCursor) {
        while let Some((_, next)) = self.pages.front().filter(|(events, _)| events.is_empty()) {
            cursor.update(next);
            self.pages.pop_front();
        }
    }
}
