//! Marks: places in an account's history at which a read of the past can begin.
//!
//! A history links from new to old. A mark at a height has the account's last entry before that
//! block, and for a merchant also its totals up to there. So a read takes the first mark after its
//! period, and follows the few links that remain.
//!
//! | account | has a mark at a block with an entry of it |
//! | --- | --- |
//! | merchant | if that is its first block of an hour, or 32 entries have come since its last mark |
//! | any other | for one outcome in 64. That takes no memory for each account |
//!
//! A merchant also has a *head*: its state after the last marked block. Where blocks have left the node,
//! [`crate::history::packs`] thins their marks.
//!
//! Marks only shorten the way along the links. Where there is none, a read begins at the newest
//! entry, so a missing mark never means that nothing moved.
//!
//! The store also has the times in the ids of each block, for [`super::search`].
//!
//! | module | |
//! | --- | --- |
//! | [`marker`] | makes the marks of one chain, block by block from the first |
//! | [`id_times`] | stores the times of one chain's ids |
//! | [`background`] | the thread that runs both |
//! | [`seek`] | finds the last entry before a block |
//! | [`totals`] | finds a merchant's totals before a time |

pub mod background;
pub mod id_times;
pub mod marker;
pub mod seek;
pub mod totals;

use std::ops::{Range, RangeInclusive};
use std::sync::atomic::{AtomicBool, Ordering};

use serde::{Deserialize, Serialize};
use tributary_replica::store::StorageFault;
use tributary_storage::{MarkStore, StoredMark, Thinning};
use tributary_types::{AccountId, BlockHeight, ChainId, Position, TimeMs};
use tributary_wire::history::HistoryTotals;

/// A head is stored as a mark at this height.
const HEAD_HEIGHT: BlockHeight = BlockHeight::new(u64::MAX);

/// The marks of all chains of a node, shared by the readers and the thread that makes them.
pub struct Marks {
    store: MarkStore,
    /// Asks that thread to make all marks again.
    is_damaged: AtomicBool,
}

/// The state of a history before a block.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
struct Mark {
    last: Position,
    /// Zero unless the account is a merchant.
    totals: HistoryTotals,
}

/// A merchant's state after the last marked block.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
struct Head {
    mark: Mark,
    /// The number of entries before the merchant's last mark.
    marked_entries: u64,
    /// The hour of its last entry, in Unix time.
    hour: u64,
}

/// The stored form, in the encoding of messages. The order of variants and fields must stay.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
enum Value {
    Link(Position),
    Merchant(Position, HistoryTotals),
    Head { last: Position, totals: HistoryTotals, marked_entries: u64, hour: u64 },
}

/// The mark that is nearest to a block.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Nearest {
    /// It includes every entry before the block, and maybe later ones.
    After(Mark),
    /// It includes no entry of the block or later, and maybe not all before. Without any mark, this
    /// is the beginning of the history.
    Before(Mark),
}

impl std::fmt::Debug for Marks {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Marks")
    }
}

impl Marks {
    #[must_use]
    pub const fn new(store: MarkStore) -> Self {
        Self { store, is_damaged: AtomicBool::new(false) }
    }

    /// The heights that are marked, and not thinned yet.
    pub fn unthinned(&self, chain: ChainId) -> Result<RangeInclusive<BlockHeight>, StorageFault> {
        let found =
            self.store.thinned(chain).and_then(|it| Ok(it.next()..=self.store.marked(chain)?));
        found.map_err(|fault| self.noted(fault))
    }

    /// See [`MarkStore::thin`].
    pub fn thin(
        &self,
        thinning: Thinning,
        period: &dyn Fn(u128, BlockHeight) -> Result<u64, StorageFault>,
    ) -> Result<Option<Thinning>, StorageFault> {
        self.store.thin(thinning, period).map_err(|fault| self.noted(fault))
    }

    /// See [`MarkStore::runs_without_id`]. Times that cannot be read count as missing.
    pub(super) fn runs_without_id(
        &self,
        chain: ChainId,
        within: &Range<BlockHeight>,
        time: TimeMs,
    ) -> Vec<RangeInclusive<BlockHeight>> {
        self.store.runs_without_id(chain, within, time).unwrap_or_else(|fault| {
            tracing::warn!(%chain, "a search does without marks: {}", self.noted(fault));
            Vec::new()
        })
    }

    /// Marks that cannot be read count as missing.
    fn nearest(&self, chain: ChainId, account: AccountId, height: BlockHeight) -> Nearest {
        let found = self.store.first_from(chain, account, height).and_then(|(marked, found)| {
            let Some(found) = found else { return Ok(Nearest::Before(Mark::default())) };
            let mark = self.decode(&found)?.mark;
            let is_behind = found.height == HEAD_HEIGHT
                && marked.next() < height
                && mark.last.height() < height;
            Ok(if is_behind { Nearest::Before(mark) } else { Nearest::After(mark) })
        });
        found.unwrap_or_else(|fault| {
            tracing::warn!(%chain, "a read does without marks: {}", self.noted(fault));
            Nearest::Before(Mark::default())
        })
    }

    fn head(&self, chain: ChainId, merchant: AccountId) -> Result<Head, StorageFault> {
        let found = self.store.first_from(chain, merchant, HEAD_HEIGHT);
        let (_, found) = found.map_err(|fault| self.noted(fault))?;
        found.map_or(Ok(Head::default()), |it| self.decode(&it))
    }

    fn decode(&self, stored: &StoredMark) -> Result<Head, StorageFault> {
        let value = tributary_wire::decode(&stored.value).map_err(|error| {
            let what = format!("the mark of {} at {}", stored.account, stored.height);
            self.noted(StorageFault::Corrupt { what, reason: error.to_string() })
        })?;
        let (last, totals, marked_entries, hour) = match value {
            Value::Link(last) => (last, HistoryTotals::default(), 0, 0),
            Value::Merchant(last, totals) => (last, totals, 0, 0),
            Value::Head { last, totals, marked_entries, hour } => {
                (last, totals, marked_entries, hour)
            }
        };
        Ok(Head { mark: Mark { last, totals }, marked_entries, hour })
    }

    /// Deletes all marks if a read or write has met damage. Returns whether it had.
    fn delete_if_damaged(&self) -> bool {
        let is_damaged = self.is_damaged.swap(false, Ordering::Relaxed);
        if is_damaged {
            match self.store.delete() {
                Ok(()) => tracing::warn!("the marks of histories are damaged, and are made again"),
                Err(fault) => tracing::warn!("the marks of histories are damaged: {fault}"),
            }
        }
        is_damaged
    }

    /// Notes a fault of the store if it is damage.
    fn noted(&self, fault: StorageFault) -> StorageFault {
        if matches!(fault, StorageFault::Corrupt { .. }) {
            self.is_damaged.store(true, Ordering::Relaxed);
        }
        fault
    }
}

impl Value {
    fn at(&self, account: AccountId, height: BlockHeight) -> StoredMark {
        StoredMark { account, height, value: tributary_wire::encode(self) }
    }
}

#[cfg(test)]
mod tests;
