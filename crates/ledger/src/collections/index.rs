//! A hash index from keys to row numbers, for lookups only.
//!
//! It uses open addressing with linear probing. At most five sixths of the slots are used. A slot
//! has three or four bytes: the row number in the low bits, and some bits of the key's hash, the
//! *tag*, above them. The rows have the keys. A search reads a row only if the tag matches, so a
//! search for a missing key rarely reads any row.
//!
//! The index has no iteration and no removal, so its layout cannot influence any result. It is
//! rebuilt from the rows when a state is restored.
//!
//! An attacker who can compute the hash of an id can create ids whose searches all start at the
//! same slot. With 60,000 such ids, each payment of a chain took 1.5 ms. So a replica hashes with a
//! secret [`IndexKey`].

mod growth;

use prefetch_index::prefetch_index;

pub(crate) use self::growth::Growth;

use crate::collections::index_key::IndexKey;
use crate::limits::ROWS_MAX;

/// Row numbers by the hash of their keys.
#[derive(Debug, Clone)]
pub(crate) struct Index {
    key: IndexKey,
    /// Slots of `width` bytes, and padding so that each can be read as four bytes.
    bytes: Vec<u8>,
    slots: usize,
    width: usize,
    /// Size of all slots in bytes. The place of a slot is the offset of its first byte.
    end: usize,
    /// Number of low bits of a slot for the row number.
    row_bits: u32,
    /// Most rows, and the limit of their numbers.
    capacity: usize,
    len: usize,
}

/// The place for a row that a search did not find. If the index has grown since, the search for a
/// place starts anew.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Vacancy {
    hash: u64,
    place: usize,
    /// Number of slots of the searched index.
    slots: usize,
}

const CAPACITY_MIN: usize = 12;
/// When an index grows, the keys of this many rows are read directly one after another. They are at
/// random places in memory, so the processor can wait for several at once.
const RUN_ROWS: usize = 64;
const NARROW_BYTES: usize = 3;
const WIDE_BYTES: usize = 4;
/// Most bits for the row number in a narrow slot. This leaves six for the tag.
const NARROW_ROW_BITS_MAX: u32 = 18;
const _: () = assert!(row_bits(ROWS_MAX / 8 * 15) <= 31, "a tag has at least one bit");

impl Index {
    /// An index with capacity for `count` rows.
    pub(crate) fn with_capacity(count: usize, key: IndexKey) -> Self {
        let mut index = Self::uncleared(count, key);
        index.bytes.resize(index.byte_count(), u8::MAX);
        index
    }

    /// An index whose memory is only reserved. The caller must fill it with empty slots.
    fn uncleared(count: usize, key: IndexKey) -> Self {
        let capacity = count.max(CAPACITY_MIN);
        let slots = capacity + capacity.div_ceil(5);
        let row_bits = row_bits(capacity);
        let width = if row_bits <= NARROW_ROW_BITS_MAX { NARROW_BYTES } else { WIDE_BYTES };
        let end = slots * width;
        let bytes = Vec::with_capacity(end + WIDE_BYTES - width);
        Self { key, bytes, slots, width, end, row_bits, capacity, len: 0 }
    }

    const fn byte_count(&self) -> usize {
        self.end + WIDE_BYTES - self.width
    }

    pub(crate) const fn key(&self) -> IndexKey {
        self.key
    }

    pub(crate) const fn len(&self) -> usize {
        self.len
    }

    /// The row with this hash for which `is_wanted` holds.
    pub(crate) fn find(&self, hash: u64, mut is_wanted: impl FnMut(u32) -> bool) -> Option<u32> {
        self.candidates(hash).map(|(_, row)| row).find(|row| is_wanted(*row))
    }

    /// As [`Index::find`]. If there is no such row, returns the place for it.
    pub(crate) fn search(
        &self,
        hash: u64,
        mut is_wanted: impl FnMut(u32) -> bool,
    ) -> Result<u32, Vacancy> {
        let mut candidates = self.candidates(hash);
        match candidates.find(|(_, row)| is_wanted(*row)) {
            Some((_, row)) => Ok(row),
            None => Err(Vacancy { hash, place: candidates.place, slots: self.slots }),
        }
    }

    /// The first row whose tag matches the hash. This is nearly always the right one.
    pub(crate) fn probable(&self, hash: u64) -> Option<u32> {
        self.candidates(hash).next().map(|(_, row)| row)
    }

    /// Prefetches the slot where the search for a hash starts.
    pub(crate) fn prefetch(&self, hash: u64) {
        prefetch_index(&self.bytes, self.start(hash));
    }

    /// Adds a row that is not in the index. `hash_of` must return the hash of any row added before.
    pub(crate) fn insert(&mut self, hash: u64, row: u32, hash_of: impl Fn(u32) -> u64) {
        self.fill(Vacancy { hash, place: self.start(hash), slots: self.slots }, row, hash_of);
    }

    /// As [`Index::insert`], at the place that a search returned. Other rows may have been added
    /// since.
    pub(crate) fn fill(&mut self, vacancy: Vacancy, row: u32, hash_of: impl Fn(u32) -> u64) {
        self.len += 1;
        self.make_room(row, hash_of);
        let Vacancy { hash, place, slots } = vacancy;
        let place = if slots == self.slots { place } else { self.start(hash) };
        self.place(place, hash, row);
    }

    /// Replaces the row number `old` by `row`. `hash_of` must return the hash of any row added
    /// before.
    pub(crate) fn replace(&mut self, hash: u64, old: u32, row: u32, hash_of: impl Fn(u32) -> u64) {
        self.make_room(row, hash_of);
        let found = self.candidates(hash).find(|(_, other)| *other == old);
        if let Some((place, _)) = found {
            self.set_slot(place, self.tag(hash) | row);
        }
    }

    /// Grows if there are too few slots for all rows, or too few bits for this row number.
    fn make_room(&mut self, row: u32, hash_of: impl Fn(u32) -> u64) {
        let needed = self.len.max(row as usize + 1);
        if needed > self.capacity {
            let grown = needed.max(self.capacity + self.capacity / 2);
            let grown = Self::with_capacity(grown, self.key);
            let old = std::mem::replace(self, Self { len: self.len, ..grown });
            let slots = (0..old.end).step_by(old.width).map(|place| old.slot(place));
            let rows = slots.filter(|slot| *slot != old.empty()).map(|slot| slot & old.numbers());
            let mut hashes = rows.map(|row| (hash_of(row), row));
            let mut run = Vec::with_capacity(RUN_ROWS);
            loop {
                run.extend(hashes.by_ref().take(RUN_ROWS));
                if run.is_empty() {
                    break;
                }
                for (hash, row) in run.drain(..) {
                    self.place(self.start(hash), hash, row);
                }
            }
        }
    }

    /// Slots and rows with the tag of `hash`, in search order.
    fn candidates(&self, hash: u64) -> Candidates<'_> {
        Candidates { index: self, tag: self.tag(hash), place: self.start(hash) }
    }

    /// Writes a row to the first empty slot from `place` on.
    fn place(&mut self, mut place: usize, hash: u64, row: u32) {
        while self.slot(place) != self.empty() {
            place = self.after(place);
        }
        self.set_slot(place, self.tag(hash) | row);
    }

    /// The place where the search for a hash starts: its high bits, scaled to the number of slots
    /// (Lemire, "Fast random integer generation in an interval", 2019).
    fn start(&self, hash: u64) -> usize {
        let scaled = (hash >> 32) * self.slots as u64;
        usize::try_from(scaled >> 32).unwrap_or_default() * self.width
    }

    /// The next place of the search.
    const fn after(&self, place: usize) -> usize {
        let next = place + self.width;
        if next == self.end { 0 } else { next }
    }

    /// The low bits of the hash, shifted to the place of the tag.
    #[expect(clippy::cast_possible_truncation, reason = "the low bits are wanted")]
    const fn tag(&self, hash: u64) -> u32 {
        ((hash as u32) << self.row_bits) & self.empty()
    }

    /// The mask of the row number in a slot.
    const fn numbers(&self) -> u32 {
        (1 << self.row_bits) - 1
    }

    /// An empty slot has all bits set. No row has the largest number that fits.
    const fn empty(&self) -> u32 {
        if self.width == WIDE_BYTES { u32::MAX } else { u32::MAX >> 8 }
    }

    fn slot(&self, place: usize) -> u32 {
        let found = self.bytes.get(place..).and_then(|bytes| bytes.first_chunk());
        found.map_or(u32::MAX, |bytes| u32::from_le_bytes(*bytes)) & self.empty()
    }

    fn set_slot(&mut self, place: usize, slot: u32) {
        // Copies of a fixed size. A copy of `width` bytes would be a function call.
        let [a, b, c, d] = slot.to_le_bytes();
        self.bytes[place..place + NARROW_BYTES].copy_from_slice(&[a, b, c]);
        if self.width == WIDE_BYTES {
            self.bytes[place + NARROW_BYTES] = d;
        }
    }
}

/// A search. It ends at the first empty slot. There always is one.
struct Candidates<'a> {
    index: &'a Index,
    tag: u32,
    place: usize,
}

impl Iterator for Candidates<'_> {
    type Item = (usize, u32);

    #[inline]
    fn next(&mut self) -> Option<(usize, u32)> {
        let (index, numbers) = (self.index, self.index.numbers());
        loop {
            let (place, slot) = (self.place, index.slot(self.place));
            if slot == index.empty() {
                return None;
            }
            self.place = index.after(place);
            if slot & !numbers == self.tag {
                return Some((place, slot & numbers));
            }
        }
    }
}

/// Number of bits for the row numbers and the empty slot.
const fn row_bits(capacity: usize) -> u32 {
    usize::BITS - capacity.leading_zeros()
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEY: IndexKey = IndexKey::FIXED;

    #[test]
    fn every_row_is_found_and_no_other() {
        let key = |row: u32| KEY.hash(u128::from(row) << 100 | 7);
        let mut index = Index::with_capacity(0, KEY);
        assert_eq!(index.find(key(0), |_| true), None);
        for row in 0..10_000 {
            assert_eq!(index.find(key(row), |found| key(found) == key(row)), None);
            index.insert(key(row), row, key);
        }
        for row in 0..10_000 {
            assert_eq!(index.find(key(row), |found| key(found) == key(row)), Some(row));
        }
        for row in 10_000..100_000 {
            let old = if row == 10_000 { 77 } else { row - 1 };
            index.replace(key(77), old, row, |found| key(if found < 10_000 { found } else { 77 }));
        }
        assert_eq!(index.find(key(77), |found| found == 99_999), Some(99_999));
        assert_eq!(index.find(key(77), |found| found == 77), None);
    }

    #[test]
    fn rows_with_the_same_hash_are_distinguished_by_the_caller() {
        let mut index = Index::with_capacity(0, KEY);
        for row in 0..40 {
            index.insert(9, row, |_| 9);
        }
        for row in 0..40 {
            assert_eq!(index.find(9, |found| found == row), Some(row));
        }
        assert_eq!(index.probable(9), Some(0));
        assert_eq!(index.find(10, |_| true), None, "another tag");
    }

    #[test]
    fn a_row_is_found_after_it_was_added_at_the_place_that_a_search_returned() {
        let key = |row: u32| KEY.hash(u128::from(row) << 100 | 7);
        let mut index = Index::with_capacity(0, KEY);
        for row in (0..3_000).step_by(3) {
            // Two other rows are added in between, one with the same hash.
            let vacancy = index.search(key(row), |found| found == row).unwrap_err();
            let hash_of = |other: u32| if other % 3 == 1 { key(other - 1) } else { key(other) };
            index.insert(key(row), row + 1, hash_of);
            index.insert(key(row + 2), row + 2, hash_of);
            index.fill(vacancy, row, hash_of);
        }
        for row in 0..3_000 {
            let hash = if row % 3 == 1 { key(row - 1) } else { key(row) };
            assert_eq!(index.search(hash, |found| found == row), Ok(row));
        }
    }

    #[test]
    fn an_index_has_a_fifth_more_slots_than_rows() {
        for (count, width) in [(0, 3), (11, 3), (100_000, 3), (262_143, 3), (262_144, 4)] {
            let index = Index::with_capacity(count, KEY);
            assert!(index.slots * 5 >= count * 6 && index.width == width, "{count}");
            assert!(index.numbers() as usize > index.capacity - 1, "{count}");
        }
    }

    #[test]
    fn rows_are_found_after_narrow_slots_were_replaced_by_wide_ones() {
        let key = |row: u32| KEY.hash(u128::from(row) << 64);
        let mut index = Index::with_capacity(260_000, KEY);
        for row in 0..270_000 {
            index.insert(key(row), row, key);
        }
        assert_eq!((index.width, index.len()), (WIDE_BYTES, 270_000));
        for row in (0..270_000).step_by(7) {
            assert_eq!(index.find(key(row), |found| found == row), Some(row));
        }
    }
}
