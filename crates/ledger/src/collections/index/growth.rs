//! Lets the index of a large table grow in small steps.
//!
//! When the index is nearly full, each new row also does a little of the work on a larger one. The
//! old index answers all searches until the larger one has every row.

use super::Index;

/// A smaller index grows at once, within a few milliseconds.
const CAPACITY_MIN: usize = 1 << 16;
/// The work begins when this part of the capacity is still free.
const FREE_DIVISOR: usize = 8;
/// Each step clears this many bytes of the larger index, or else adds this many rows to it.
const STEP_BYTES: usize = 512;
const STEP_ROWS: usize = 16;
// The larger index has less than 8 bytes for each row of the old one's capacity.
const _: () = assert!(
    CAPACITY_MIN * 8 / STEP_BYTES + CAPACITY_MIN / (STEP_ROWS - 1) < CAPACITY_MIN / FREE_DIVISOR,
    "the larger index is complete before the old one is full"
);

/// The larger index, while it is being built.
#[derive(Debug, Clone, Default)]
pub(crate) struct Growth(Option<Index>);

impl Growth {
    /// The capacity for a restored table. It leaves enough room to grow in steps.
    pub(crate) const fn capacity_for(rows: usize) -> usize {
        rows + rows / 4
    }

    /// Must be called after each row that was added to `index`. The rows must be numbered from 0,
    /// and `hash_of` must return the hash of each.
    pub(crate) fn step(&mut self, index: &mut Index, hash_of: impl Fn(u32) -> u64) {
        let capacity = index.capacity;
        if capacity < CAPACITY_MIN || index.len < capacity - capacity / FREE_DIVISOR {
            return;
        }
        let next =
            self.0.get_or_insert_with(|| Index::uncleared(capacity + capacity / 2, index.key));
        if next.bytes.len() < next.byte_count() {
            next.bytes.resize(next.byte_count().min(next.bytes.len() + STEP_BYTES), u8::MAX);
            return;
        }
        let first = u32::try_from(next.len).expect("a table has at most ROWS_MAX rows");
        let rows = (first..).take(STEP_ROWS.min(index.len - next.len));
        rows.clone().for_each(|row| next.prefetch(hash_of(row)));
        rows.for_each(|row| next.insert(hash_of(row), row, &hash_of));
        if let Some(complete) = self.0.take_if(|next| next.len == index.len) {
            *index = complete;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;
    use crate::collections::index_key::IndexKey;

    #[test]
    fn no_new_row_makes_a_large_index_read_more_than_a_few_rows() {
        let key = |row: u32| IndexKey::FIXED.hash(u128::from(row) << 70);
        let reads = Cell::new(0);
        let counted = |row| {
            reads.set(reads.get() + 1);
            key(row)
        };
        let mut index = Index::with_capacity(CAPACITY_MIN, IndexKey::FIXED);
        let mut growth = Growth::default();
        for row in 0..120_000 {
            index.insert(key(row), row, counted);
            growth.step(&mut index, counted);
            assert!(reads.take() <= 2 * STEP_ROWS, "row {row}");
            assert_eq!(index.find(key(row / 2), |found| found == row / 2), Some(row / 2));
        }
        assert_eq!((index.capacity, index.len), (CAPACITY_MIN * 9 / 4, 120_000));
        assert!((0..120_000).all(|row| index.find(key(row), |found| found == row).is_some()));
    }
}
