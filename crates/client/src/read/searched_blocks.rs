//! The blocks that a list can skip, because an index has searched them.

use std::collections::BTreeSet;

use tributary_types::{BlockHeight, ChainId, TimeMs};
use tributary_wire::history::HistoryEnd;
use tributary_wire::query::HistoryEntry;

use crate::read::event_cursor::EventCursor;

/// Of the blocks between `since` and `until`, only those in `found` have wanted entries.
#[derive(Debug, Clone)]
pub struct SearchedBlocks {
    /// The first block time that was searched.
    pub since: TimeMs,
    /// After the last event that was searched. It can be within a block.
    pub until: EventCursor,
    /// None of them is before `since`.
    pub found: BTreeSet<(ChainId, BlockHeight)>,
}

impl SearchedBlocks {
    /// Where a history can go on after this entry. `None` if the next older entry may be wanted.
    pub(super) fn skip_after(&self, chain: ChainId, entry: &HistoryEntry) -> Option<HistoryEnd> {
        let height = entry.position.height();
        if entry.time < self.since || height >= self.until.of(chain).at.height() {
            return None;
        }
        match self.found.range((chain, BlockHeight::new(0))..=(chain, height)).next_back() {
            Some(&(_, found)) => (found < height).then(|| HistoryEnd::Block(found.next())),
            None => Some(HistoryEnd::Time(self.since)),
        }
    }
}
