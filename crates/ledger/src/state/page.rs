//! A page is the unit in which a state is saved to a checkpoint and sent to a replica that fell
//! behind.
//!
//! A state is a set of pages. Each holds the canonical bytes of a slice of one table. Execution
//! marks changed pages, so a checkpoint writes only those. A snapshot has all pages. The certified
//! header's `state_root` verifies them. If the header has none, a page of its own holds the root:
//! see [`Ledger::restore`].

mod bytes;
mod page_buffer;

use tributary_types::canonical;
use tributary_types::codec::{Decode, DecodeError, Encode, Reader, decode_list};

pub use self::bytes::PageBytes;
pub(crate) use self::page_buffer::SpareBuffer;

use self::page_buffer::PageBuffer;
use crate::collections::expiring::Paged as _;
use crate::ledger::{ChainState, Ledger};
use crate::state::registry::Registry;

pub const PAGE_BYTES_MAX: usize = 16 << 20;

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

/// The tables that are divided into pages.
pub(crate) mod section {
    /// One page: the registry and the progress of settlement.
    pub(crate) const SMALL: u8 = 1;
    /// By row number.
    pub(crate) const ACCOUNTS: u8 = 2;
    /// By row number (user chain).
    pub(crate) const PROXIES: u8 = 3;
    /// By row number (HF chain).
    pub(crate) const MERCHANTS: u8 = 4;
    /// By number of the peer.
    pub(crate) const CHANNELS: u8 = 5;
    /// By bucket and slice.
    pub(crate) const ID_WINDOW: u8 = 6;
    /// By number of the proxy (user chain).
    pub(crate) const WAITING: u8 = 7;
    /// By number of the peer (user chain).
    pub(crate) const TRANSFERS: u8 = 8;
    /// One page: the state root, if the header has none.
    pub(crate) const ROOT: u8 = 9;
    /// One page, from version 6 of the rules on: the version and the limits.
    pub(crate) const RULES: u8 = 10;
    /// This section and the next three: by row number.
    pub(crate) const KEYS: u8 = 11;
    pub(crate) const HOLDS: u8 = 12;
    pub(crate) const REFUNDED: u8 = 13;
    pub(crate) const PENDING_TERMS: u8 = 14;
    /// One page, from version 7 of the rules on: chains, routes, placement and moves.
    pub(crate) const SHAPE: u8 = 15;
    /// By row number.
    pub(crate) const ID_ANSWERS: u8 = 16;
}

impl Ledger {
    /// All pages of the state, ascending by key.
    #[must_use]
    pub fn all_pages(&mut self) -> Vec<Page> {
        self.commit_missing_root();
        let core = &self.core;
        let mut keys = vec![key(section::SMALL, 0), key(section::ROOT, 0)];
        keys.extend(numbers(section::ACCOUNTS, 0..core.accounts.page_count()));
        match &self.chain_state {
            ChainState::User(user) => {
                keys.extend(numbers(section::PROXIES, 0..user.proxies.page_count()));
                keys.extend(numbers(section::WAITING, user.waiting.keys().copied()));
                keys.extend(numbers(section::TRANSFERS, 0..core.channels.page_count()));
            }
            ChainState::Hf(hf) => {
                keys.extend(numbers(section::MERCHANTS, 0..hf.merchants.page_count()));
            }
        }
        keys.extend(numbers(section::CHANNELS, 0..core.channels.page_count()));
        keys.extend(numbers(section::ID_WINDOW, core.window.pages()));
        keys.extend(core.rules.version.has_terms.then_some(key(section::RULES, 0)));
        for (section, table) in core.terms.tables() {
            keys.extend(numbers(section, 0..table.page_count()));
        }
        keys.extend(core.rules.version.has_shape.then_some(key(section::SHAPE, 0)));
        keys.extend(numbers(section::ID_ANSWERS, 0..core.shape.answers.page_count()));
        let mut pages = self.pages(keys);
        pages.retain(|page| !page.bytes.is_empty());
        pages
    }

    /// As [`Ledger::all_pages`], and marks all pages as unchanged for [`Ledger::take_dirty_pages`].
    pub fn take_all_pages(&mut self) -> Vec<Page> {
        self.take_dirty_keys();
        self.all_pages()
    }

    /// The pages that changed since the last call, ascending by key. A deleted page is empty. After
    /// [`Ledger::genesis`] these are all pages. After [`Ledger::restore`] there may be a few
    /// unchanged ones.
    pub fn take_dirty_pages(&mut self) -> Vec<Page> {
        let keys = self.take_dirty_keys();
        self.pages(keys)
    }

    /// Computes the state root if the header has none. This also finds the changed pages.
    fn commit_missing_root(&mut self) {
        if !self.header.has_state_root() {
            self.commit_state();
        }
    }

    /// The keys of the pages that changed since the last call.
    fn take_dirty_keys(&mut self) -> Vec<PageKey> {
        self.commit_missing_root();
        let core = &mut self.core;
        let mut small = core.registry.take_dirty();
        let mut keys = Vec::new();
        keys.extend(numbers(section::ACCOUNTS, core.accounts.take_dirty_pages()));
        keys.extend(numbers(section::CHANNELS, core.channels.take_dirty_pages()));
        keys.extend(numbers(section::ID_WINDOW, core.window.take_dirty_pages()));
        let has_new_rules = core.rules.version.has_terms && core.rules.state.take_dirty();
        keys.extend(has_new_rules.then_some(key(section::RULES, 0)));
        for (section, table) in core.terms.tables_mut() {
            keys.extend(numbers(section, table.take_dirty_pages()));
        }
        let has_new_shape = core.rules.version.has_shape && core.shape.take_dirty();
        keys.extend(has_new_shape.then_some(key(section::SHAPE, 0)));
        keys.extend(numbers(section::ID_ANSWERS, core.shape.answers.take_dirty_pages()));
        match &mut self.chain_state {
            ChainState::User(user) => {
                small |= user.settlement.take_dirty();
                keys.extend(numbers(section::PROXIES, user.proxies.take_dirty_pages()));
                let queues = std::mem::take(&mut user.dirty_queues);
                keys.extend(numbers(section::WAITING, queues));
                let dirty = user.transfers.take_dirty();
                let peers = (0..).zip(user.transfers.peers());
                let dirty = peers.filter(|(_, peer)| dirty.contains(peer));
                keys.extend(numbers(section::TRANSFERS, dirty.map(|(number, _)| number)));
            }
            ChainState::Hf(hf) => {
                small |= hf.last_statements.take_dirty();
                keys.extend(numbers(section::MERCHANTS, hf.merchants.take_dirty_pages()));
            }
        }
        keys.extend(small.then_some(key(section::SMALL, 0)));
        // If the header has a state root, the page is empty and so deleted.
        keys.extend(self.has_periodic_state_roots().then_some(key(section::ROOT, 0)));
        keys
    }

    /// The pages with these keys, ascending. A page that does not exist is empty.
    fn pages(&self, mut keys: Vec<PageKey>) -> Vec<Page> {
        keys.sort_unstable();
        let bytes = keys.iter().map(|key| self.page_bytes_estimate(*key)).sum();
        let mut page_buffer = PageBuffer::new(bytes, &self.spare_buffer);
        keys.into_iter().for_each(|key| self.put_page(key, &mut page_buffer));
        page_buffer.finish()
    }

    fn put_page(&self, key: PageKey, page_buffer: &mut PageBuffer) {
        let (core, number) = (&self.core, key.number);
        match (key.section, &self.chain_state) {
            (section::ID_WINDOW, _) => match core.window.full_page(number) {
                Some(page) => page_buffer.share(key, page),
                None => page_buffer.put(key, |out| core.window.encode_page(number, out)),
            },
            (section::ACCOUNTS, _) => {
                page_buffer.put(key, |out| core.accounts.encode_page(number, out))
            }
            (section::CHANNELS, _) => {
                page_buffer.put(key, |out| core.channels.encode_page(number, out))
            }
            (section::SMALL, ChainState::User(user)) => {
                page_buffer
                    .put(key, |out| encode_small(core.registry.get(), user.settlement.get(), out));
            }
            (section::SMALL, ChainState::Hf(hf)) => {
                page_buffer.put(key, |out| {
                    encode_small(core.registry.get(), hf.last_statements.get(), out)
                });
            }
            (section::PROXIES, ChainState::User(user)) => {
                page_buffer.put(key, |out| user.proxies.encode_page(number, out));
            }
            (section::WAITING, ChainState::User(user)) => page_buffer.put(key, |out| {
                if let Some(queue) = user.waiting.get(&number) {
                    queue.encode(out);
                }
            }),
            (section::TRANSFERS, ChainState::User(user)) => page_buffer.put(key, |out| {
                if let Some(peer) = user.transfers.peers().nth(number as usize) {
                    user.transfers.encode_page(peer, out);
                }
            }),
            (section::MERCHANTS, ChainState::Hf(hf)) => {
                page_buffer.put(key, |out| hf.merchants.encode_page(number, out));
            }
            (section::ROOT, _) if !self.header.has_state_root() => {
                page_buffer.put(key, |out| self.parts.root().encode(out));
            }
            (section::RULES, _) => page_buffer.put(key, |out| core.rules.state.get().encode(out)),
            (section::SHAPE, _) => page_buffer.put(key, |out| core.shape_page().encode(out)),
            (section::ID_ANSWERS, _) => {
                page_buffer.put(key, |out| core.shape.answers.encode_page(number, out))
            }
            (other, _) => page_buffer.put(key, |out| {
                if let Some((_, table)) = core.terms.tables().iter().find(|it| it.0 == other) {
                    table.encode_page(number, out);
                }
            }),
        }
    }

    /// The approximate size of a page of one of the large tables.
    fn page_bytes_estimate(&self, key: PageKey) -> usize {
        match (key.section, &self.chain_state) {
            (section::ACCOUNTS, _) => self.core.accounts.page_bytes_estimate(),
            (section::PROXIES, ChainState::User(user)) => user.proxies.page_bytes_estimate(),
            (section::MERCHANTS, ChainState::Hf(hf)) => hf.merchants.page_bytes_estimate(),
            _ => 0,
        }
    }
}

fn encode_small(registry: &Registry, settlement: &impl Encode, out: &mut Vec<u8>) {
    registry.encode(out);
    settlement.encode(out);
}

const fn key(section: u8, number: u32) -> PageKey {
    PageKey { section, number }
}

fn numbers(section: u8, numbers: impl IntoIterator<Item = u32>) -> impl Iterator<Item = PageKey> {
    numbers.into_iter().map(move |number| key(section, number))
}
