//! Keys and refunded sums leave memory in sealed pages. This needs version 8 of the rules.
//!
//! ```text
//! payment ─▶ table in memory ──end of a block──▶ sealed page ──checkpoint──▶ the host's disk
//! ```
//!
//! A new entry goes into its table. A table that has grown beyond a threshold seals its next entries
//! into a [`page`], sorted by key ([`sealing`]). A page never changes, and is dropped when its last
//! entry has expired. The state root commits to each [`log`] of pages, with the hash of every page.
//!
//! A [`search`] takes the table's entry, or else the record with the latest time in the newest page.
//! So its result depends only on what the state root commits to. The [`index`] in memory and the
//! host's index on disk only help to find that record.
//!
//! A page stays in memory until the [`host`] releases it. From then on, the host must read what a
//! block needs before it executes that block. A ledger whose host releases nothing needs no read.

mod host;
mod index;
mod log;
mod page;
mod parts;
mod sealing;
mod search;

use std::collections::BTreeMap;

use tributary_types::{Slot, SlotRange};

pub(crate) use self::log::Log;
pub use self::page::{HashedPage, SealedId, SealedInfo, SealedPage};
pub use self::page::{LogId, PAGE_RECORDS_MAX, RecordKey, SealedError};
pub(crate) use self::parts::{Directory, Records};
pub use self::search::{Found, Read, Search};

use crate::collections::expiring::Entry;
use crate::collections::index_key::IndexKey;

/// An entry that can be sealed. Its canonical bytes have a fixed size.
pub(crate) trait Record: Entry + Copy {
    fn record_key(key: Self::Key) -> RecordKey;

    /// The inverse of [`Record::record_key`], which ignores what that leaves zero.
    fn table_key(key: RecordKey) -> Self::Key;

    /// The lowest and the highest key of these slots.
    fn keys_of(slots: SlotRange) -> (RecordKey, RecordKey);

    /// `None` if the key belongs to no slot.
    fn slot_of(key: RecordKey) -> Option<Slot>;
}

/// The sealed pages of a chain.
#[derive(Debug, Clone)]
pub(crate) struct Sealed {
    /// In the order of [`LogId::ALL`].
    pub(crate) logs: [Log; 3],
    /// What the host has read for the next block.
    supplied: BTreeMap<Read, Found>,
}

impl Sealed {
    pub(crate) fn new(key: IndexKey) -> Self {
        Self { logs: LogId::ALL.map(|id| Log::new(id, key)), supplied: BTreeMap::new() }
    }

    pub(crate) const fn log(&self, id: LogId) -> &Log {
        &self.logs[id as usize]
    }

    pub(crate) const fn log_mut(&mut self, id: LogId) -> &mut Log {
        &mut self.logs[id as usize]
    }
}
