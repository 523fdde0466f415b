//! A page is the unit in which a state is saved to a checkpoint and sent to a replica that fell
//! behind.
//!
//! A state is a set of pages. Each holds the canonical bytes of a slice of one table. Execution
//! marks changed pages, so a checkpoint writes only those. A snapshot has all pages. The certified
//! header's `state_root` verifies them. If the header has none, a page of its own holds the root:
//! see [`Ledger::restore`].
//!
//! Payments change nearly every page of a large table. So its checkpoints have the changed rows in
//! further pages, called patches: see [`Ledger::work_ahead`].

mod bytes;
mod page_buffer;

use std::collections::BTreeMap;

use tributary_types::canonical;
use tributary_types::codec::{Decode, DecodeError, Encode, Reader, decode_list};

pub use self::bytes::PageBytes;
pub(crate) use self::page_buffer::SpareBuffer;

use self::page_buffer::PageBuffer;
use crate::ledger::Ledger;
use crate::state::parts::{Part, section};

pub const PAGE_BYTES_MAX: usize = 16 << 20;
/// A table with this many rows is large: payments should not wait while all of them are read.
pub const LARGE_TABLE_ROWS: usize = 1 << 20;

/// Identifies a slice of a table.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PageKey {
    pub section: u8,
    pub number: u32,
}
canonical!(PageKey { section: u8, number: u32 });

/// One slice of the state. Empty bytes delete the slice.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Page {
    pub key: PageKey,
    pub bytes: PageBytes,
}

impl Encode for Page {
    fn encode(&self, out: &mut Vec<u8>) {
        self.key.encode(out);
        self.bytes.encode_list(out);
    }
}

impl Decode for Page {
    const BYTES_MIN: usize = 9;
    fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let key = PageKey::decode(reader)?;
        let bytes: Vec<u8> = decode_list(reader, "page", PAGE_BYTES_MAX)?;
        Ok(Self { key, bytes: bytes.into() })
    }
}

impl Ledger {
    /// All pages of the state, ascending by key.
    #[must_use]
    pub fn all_pages(&mut self) -> Vec<Page> {
        let keys = self.keys(|part| part.pages());
        let mut pages = self.pages(&keys);
        pages.retain(|page| !page.bytes.is_empty());
        pages
    }

    /// As [`Ledger::all_pages`], and marks all pages as unchanged for [`Ledger::take_dirty_pages`].
    pub fn take_all_pages(&mut self) -> Vec<Page> {
        self.keys(|part| part.take_dirty_pages());
        self.take_prepared_pages();
        self.all_pages()
    }

    /// The pages that changed since the last call, ascending by key. A deleted page is empty. After
    /// [`Ledger::genesis`] these are all pages. After [`Ledger::restore`] there may be a few
    /// unchanged ones.
    pub fn take_dirty_pages(&mut self) -> Vec<Page> {
        let dirty = self.keys(|part| part.take_dirty_pages());
        let mut pages = self.pages(&dirty);
        pages.append(&mut self.take_prepared_pages());
        pages.sort_by_key(|page| page.key);
        pages
    }

    /// Whether the rules allow patches and streamed snapshots.
    #[must_use]
    pub const fn allows_patches(&self) -> bool {
        self.core.rules.version.allows_patches
    }

    /// Does a small part of the work of the next state root and of [`Ledger::take_dirty_pages`] now,
    /// for the tables with at least `large_rows`. Call it after each block. It changes no result.
    ///
    /// From then on these tables are saved as patches, if [`Ledger::allows_patches`].
    /// [`Ledger::restore`] reads those like other pages.
    pub fn work_ahead(&mut self, large_rows: usize) {
        let (has_state_root, allows_patches) =
            (self.header.has_state_root(), self.allows_patches());
        self.each_part(|_, part, _| {
            let is_committed = has_state_root || part.hash_ahead(large_rows);
            if is_committed && allows_patches {
                part.prepare_pages(large_rows);
            }
        });
    }

    fn take_prepared_pages(&mut self) -> Vec<Page> {
        let mut pages = Vec::new();
        self.each_part(|section, part, _| {
            for (number, bytes) in part.take_prepared_pages() {
                pages.push(Page { key: PageKey { section, number }, bytes: bytes.into() });
            }
        });
        pages
    }

    /// The page numbers that `choose` gives for each part, by section.
    fn keys(&mut self, choose: fn(&mut dyn Part) -> Vec<u32>) -> BTreeMap<u8, Vec<u32>> {
        // A commit also finds the changed pages.
        if !self.header.has_state_root() {
            self.commit_state();
        }
        let mut keys = BTreeMap::new();
        self.each_part(|section, part, _| {
            let earlier = keys.insert(section, choose(part));
            assert!(earlier.is_none(), "two parts have the section {section}");
        });
        keys
    }

    /// The pages with these keys and that of the root, ascending. A page that does not exist is
    /// empty.
    fn pages(&mut self, keys: &BTreeMap<u8, Vec<u32>>) -> Vec<Page> {
        let mut bytes = 0;
        self.each_part(|section, part, _| {
            bytes += keys[&section].len() * part.page_bytes_estimate()
        });
        let mut buffer = PageBuffer::new(bytes, &self.spare_buffer);
        self.each_part(|section, part, _| {
            for &number in &keys[&section] {
                let key = PageKey { section, number };
                match part.shared_page(number) {
                    Some(page) => buffer.share(key, page),
                    None => buffer.put(key, |out| part.encode_page(number, out)),
                }
            }
        });
        if self.has_periodic_state_roots() {
            // If the header has a state root, the page is empty and so deleted.
            let root = (!self.header.has_state_root()).then(|| self.parts.root());
            let key = PageKey { section: section::ROOT, number: 0 };
            buffer.put(key, |out| root.iter().for_each(|root| root.encode(out)));
        }
        let mut pages = buffer.finish();
        pages.sort_unstable_by_key(|page| page.key);
        pages
    }
}
