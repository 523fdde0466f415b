//! The index in memory, from a key to the pages that may have it.
//!
//! An entry has 8 bytes: 40 bits of the key's secret hash, and a handle of the page. Twelve further
//! bits choose one of many small hash tables. So a new key finds a wrong page once in four million
//! times among a billion keys, and no table is so large that its growth would stop the chain.
//!
//! A page is forgotten by its handle alone. Its entries go when their table is next rebuilt, which
//! leaves it three fifths full. So a key takes at most 13.4 bytes while their number is steady.

use std::collections::BTreeMap;
use std::ops::Range;

use prefetch_index::prefetch_index;

use super::RecordKey;
use crate::collections::index_key::IndexKey;
use crate::limits::SEALED_PAGES_MAX;

const TABLE_BITS: u32 = 12;
const HANDLE_BITS: u32 = 24;
/// Handles begin with 1, so an entry is never 0.
const HANDLE_MAX: u32 = (1 << HANDLE_BITS) - 1;
const _: () = assert!(SEALED_PAGES_MAX < HANDLE_MAX as usize);
/// Tables begin with different sizes from this on, so they do not all grow at the same time.
const SLOTS_MIN: usize = 24;
/// The slots of this many further entries are prefetched.
const ENTRIES_AHEAD: usize = 24;
/// Slots in a line of a CPU's cache.
const LINE_SLOTS: usize = 8;
/// Tables that one call of [`PageIndex::reserve`] enlarges. All at once would stop the chain.
const RESERVED_TABLES: usize = 8;
/// Slots for a hundred reserved keys. Tables differ in this as if they had grown.
const RESERVED_PERCENT: Range<usize> = 128..162;

#[derive(Debug, Clone)]
pub(super) struct PageIndex {
    key: IndexKey,
    /// Empty while no page is indexed.
    tables: Vec<Table>,
    /// By page number.
    handles: BTreeMap<u64, u32>,
    /// By handle.
    pages: BTreeMap<u32, u64>,
    /// One bit for each handle in `pages`.
    live: Vec<u64>,
    last_handle: u32,
    /// The table that [`PageIndex::reserve`] took last.
    last_reserved: usize,
}

/// Open addressing with linear probing.
#[derive(Debug, Clone, Default)]
struct Table {
    slots: Box<[u64]>,
    len: usize,
}

impl PageIndex {
    pub(super) fn new(key: IndexKey) -> Self {
        let (tables, handles, pages, live) = Default::default();
        Self { key, tables, handles, pages, live, last_handle: 0, last_reserved: 0 }
    }

    /// The page must not be in the index.
    pub(super) fn insert(&mut self, page: u64, keys: impl Iterator<Item = RecordKey>) {
        self.tables.resize_with(1 << TABLE_BITS, Table::default);
        let handle = self.next_handle(page);
        let places: Vec<_> = keys.map(|key| self.place(key)).collect();
        for (at, &(number, hash)) in places.iter().enumerate() {
            if let Some(&(number, _)) = places.get(at + 2 * ENTRIES_AHEAD) {
                prefetch_index(&self.tables, number);
            }
            if let Some(&(number, hash)) = places.get(at + ENTRIES_AHEAD) {
                self.tables[number].prefetch(hash);
            }
            let table = &mut self.tables[number];
            if table.len * 5 >= table.slots.len() * 4 {
                table.rebuild(&self.live, SLOTS_MIN + number % (SLOTS_MIN / 3));
            }
            table.insert(hash | u64::from(handle));
        }
    }

    /// Gives the next few tables their share of room for this many keys in all. If it is called for
    /// each page of a restart, hardly any key is inserted twice.
    pub(super) fn reserve(&mut self, keys: u64) {
        let share = usize::try_from(keys >> TABLE_BITS).unwrap_or_default();
        for _ in 0..RESERVED_TABLES.min(self.tables.len()) {
            self.last_reserved = (self.last_reserved + 1) % self.tables.len();
            let table = &mut self.tables[self.last_reserved];
            let percent = RESERVED_PERCENT.start + self.last_reserved % RESERVED_PERCENT.len();
            if share > SLOTS_MIN && table.slots.len() < share {
                table.rebuild(&self.live, share * percent / 100);
            }
        }
    }

    pub(super) fn prefetch(&self, key: RecordKey) {
        let (number, hash) = self.place(key);
        self.tables.get(number).inspect(|table| table.prefetch(hash));
    }

    pub(super) fn remove(&mut self, page: u64) {
        let Some(handle) = self.handles.remove(&page) else { return };
        self.pages.remove(&handle);
        self.live[handle as usize / 64] &= !(1 << (handle % 64));
        if self.pages.is_empty() {
            *self = Self::new(self.key);
        }
    }

    /// Every indexed page that has the key, and rarely others. A page can come more than once.
    pub(super) fn candidates(&self, key: RecordKey) -> impl Iterator<Item = u64> {
        let (number, hash) = self.place(key);
        let entries = self.tables.get(number).map(|it| it.slots.split_at(it.home(hash)));
        let (before, from) = entries.unwrap_or_default();
        let entries = from.iter().chain(before).copied().take_while(|entry| *entry != 0);
        let matching = entries.filter(move |entry| (entry ^ hash) >> HANDLE_BITS == 0);
        matching.filter_map(|entry| self.pages.get(&handle_of(entry)).copied())
    }

    pub(super) fn bytes(&self) -> usize {
        self.tables.iter().map(|table| size_of_val(&*table.slots)).sum()
    }

    /// The number of the table, and the entry without its handle.
    fn place(&self, key: RecordKey) -> (usize, u64) {
        let hash = self.key.hash_record(key);
        ((hash % (1 << TABLE_BITS)) as usize, hash >> HANDLE_BITS << HANDLE_BITS)
    }

    /// Entries of a page that had the handle before only lead to a read that finds nothing.
    fn next_handle(&mut self, page: u64) -> u32 {
        let mut handle = self.last_handle % HANDLE_MAX + 1;
        while self.pages.contains_key(&handle) {
            handle = handle % HANDLE_MAX + 1;
        }
        self.last_handle = handle;
        self.handles.insert(page, handle);
        self.pages.insert(handle, page);
        let word = handle as usize / 64;
        self.live.resize(self.live.len().max(word + 1), 0);
        self.live[word] |= 1 << (handle % 64);
        handle
    }
}

impl Table {
    fn home(&self, entry: u64) -> usize {
        let hash = u128::from(entry >> HANDLE_BITS);
        ((hash * self.slots.len() as u128) >> (64 - HANDLE_BITS)) as usize
    }

    /// A search often goes on into the next line.
    fn prefetch(&self, entry: u64) {
        let home = self.home(entry);
        prefetch_index(&self.slots, home);
        prefetch_index(&self.slots, home + LINE_SLOTS);
    }

    /// There must be an empty slot.
    fn insert(&mut self, entry: u64) {
        let mut at = self.home(entry);
        while self.slots[at] != 0 {
            at = if at + 1 == self.slots.len() { 0 } else { at + 1 };
        }
        self.slots[at] = entry;
        self.len += 1;
    }

    fn rebuild(&mut self, live: &[u64], slots_min: usize) {
        let is_live = |entry: &u64| {
            let handle = handle_of(*entry);
            live.get(handle as usize / 64).is_some_and(|word| word >> (handle % 64) & 1 == 1)
        };
        let (mut old, mut count) = (std::mem::take(self).slots, 0);
        // Without a branch, because no processor can predict the empty slots.
        for at in 0..old.len() {
            let entry = old[at];
            old[count] = entry;
            count += usize::from(is_live(&entry));
        }
        self.slots = vec![0; slots_min.max(count * 5 / 3)].into();
        old[..count].iter().for_each(|entry| self.insert(*entry));
    }
}

#[expect(clippy::cast_possible_truncation, reason = "the handle is in the low bits")]
const fn handle_of(entry: u64) -> u32 {
    entry as u32 & HANDLE_MAX
}

#[cfg(test)]
mod tests {
    use super::*;

    fn keys(page: u64, count: u128) -> impl Iterator<Item = RecordKey> {
        (0..count).map(move |number| (u128::from(page) << 70 | number, number % 3))
    }

    #[test]
    fn every_key_is_found_and_takes_less_than_16_bytes_while_pages_come_and_go() {
        let (mut index, kept) = (PageIndex::new(IndexKey::FIXED), 60_u64);
        for page in 0..3 * kept {
            index.insert(page, keys(page, 4_096));
            if page >= kept {
                index.remove(page - kept);
                assert!((index.bytes() as u64) < 16 * 4_096 * kept, "{}", index.bytes());
            }
        }
        for page in (0..4 * kept).step_by(7) {
            let expected = Vec::from_iter((2 * kept..3 * kept).contains(&page).then_some(page));
            assert!(keys(page, 4_096).all(|key| index.candidates(key).eq(expected.clone())));
        }
    }

    #[test]
    fn a_reserved_index_hardly_grows_and_takes_at_most_12_bytes_for_a_key() {
        let (mut index, pages, mut reserved) = (PageIndex::new(IndexKey::FIXED), 1_024, 0);
        for page in 0..pages {
            index.insert(page, keys(page, 1_024));
            index.reserve(pages * 1_024);
            reserved = if page == pages / 2 { index.bytes() } else { reserved };
        }
        assert!(index.bytes() < reserved + reserved / 25, "{} after {reserved}", index.bytes());
        assert!(index.bytes() as u64 <= 12 * pages * 1_024, "{}", index.bytes());
        assert!((0..pages).all(|page| keys(page, 20).all(|key| index.candidates(key).eq([page]))));
    }

    #[test]
    fn no_key_is_lost_if_hashes_collide_and_handles_begin_again() {
        let mut index = PageIndex::new(IndexKey::FIXED.colliding());
        index.insert(0, keys(0, 40));
        index.last_handle = HANDLE_MAX - 2;
        (1..9).for_each(|page| index.insert(page, keys(page, 40)));
        index.remove(4);
        index.insert(9, keys(9, 400));
        for page in 0..10 {
            let has = |key| index.candidates(key).any(|found| found == page);
            assert!(keys(page, 40).all(|key| has(key) == (page != 4)), "{page}");
        }
        assert!(index.candidates((77, 77)).count() > 8, "the hashes collide");
    }
}
