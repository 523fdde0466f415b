//! A list that only grows. Its rows have any size, are found by their keys, and can be proved.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::ops::RangeBounds;

use tributary_chain::DenseTree;
use tributary_types::codec::{decode_exact, encode_list};
use tributary_types::{Decode, Domain, Encode, Hash};

use super::number_set::NumberSet;
use crate::state::parts::{InvalidPage, Pages, Part};
use crate::state::roots::Root;

pub(crate) trait Keyed: Encode + Decode {
    type Key: Ord + Clone + Debug;
    /// So many of the largest rows fit a page.
    const PER_PAGE: u32;

    /// They never change, and no other row has one of them.
    fn keys(&self) -> impl IntoIterator<Item = Self::Key>;

    fn leaf(&self) -> Hash {
        Domain::StatePart.hash_value(self)
    }
}

#[derive(Debug, Clone)]
pub(crate) struct KeyedList<T: Keyed> {
    rows: Vec<T>,
    numbers: BTreeMap<T::Key, u32>,
    tree: DenseTree,
    /// The rows that changed since the last commit, and a flag for each row that says the same.
    changed: Vec<u32>,
    is_changed: Vec<bool>,
    dirty_pages: NumberSet,
}

impl<T: Keyed> Default for KeyedList<T> {
    fn default() -> Self {
        let (rows, numbers, tree, changed, is_changed, dirty_pages) = Default::default();
        Self { rows, numbers, tree, changed, is_changed, dirty_pages }
    }
}

impl<T: Keyed> KeyedList<T> {
    pub(crate) fn rows(&self) -> &[T] {
        &self.rows
    }

    pub(crate) fn count(&self) -> u32 {
        u32::try_from(self.rows.len()).expect("every list has a limit below 2^32")
    }

    /// As of the last commit.
    pub(crate) const fn tree(&self) -> &DenseTree {
        &self.tree
    }

    pub(crate) fn find(&self, key: &T::Key) -> Option<u32> {
        self.numbers.get(key).copied()
    }

    pub(crate) fn get(&self, key: &T::Key) -> Option<&T> {
        self.find(key).map(|number| self.row(number))
    }

    /// With their numbers, ascending by key.
    pub(crate) fn range(&self, keys: impl RangeBounds<T::Key>) -> impl Iterator<Item = (u32, &T)> {
        self.numbers.range(keys).map(|(_, number)| (*number, self.row(*number)))
    }

    #[inline(always)]
    pub(crate) fn row(&self, number: u32) -> &T {
        &self.rows[number as usize]
    }

    #[inline(always)]
    pub(crate) fn row_mut(&mut self, number: u32) -> &mut T {
        if !self.is_changed[number as usize] {
            self.mark(number);
        }
        &mut self.rows[number as usize]
    }

    pub(crate) fn push(&mut self, row: T) -> u32 {
        let number = self.count();
        self.numbers.extend(row.keys().into_iter().map(|key| (key, number)));
        self.rows.push(row);
        self.tree.push(Hash::ZERO);
        self.is_changed.push(false);
        self.mark(number);
        number
    }

    #[cold]
    fn mark(&mut self, number: u32) {
        self.is_changed[number as usize] = true;
        self.changed.push(number);
    }
}

impl<T: Keyed> Part for KeyedList<T> {
    fn commit(&mut self, root: &mut Root) {
        for number in std::mem::take(&mut self.changed) {
            self.is_changed[number as usize] = false;
            self.tree.set(number, self.rows[number as usize].leaf());
            self.dirty_pages.mark(number / T::PER_PAGE);
        }
        self.tree.commit().encode(&mut root.terms);
    }

    fn pages(&self) -> Vec<u32> {
        (0..self.count().div_ceil(T::PER_PAGE)).collect()
    }

    fn take_dirty_pages(&mut self) -> Vec<u32> {
        self.dirty_pages.take_sorted()
    }

    fn encode_page(&self, number: u32, out: &mut Vec<u8>) {
        if let Some(rows) = self.rows.chunks(T::PER_PAGE as usize).nth(number as usize) {
            encode_list(rows, out);
        }
    }

    fn restore(&mut self, pages: Pages<'_>) -> Result<(), InvalidPage> {
        for (page, bytes) in pages {
            let rows: Vec<T> = decode_exact(&bytes).map_err(|it| (page, it.to_string()))?;
            if page.checked_mul(T::PER_PAGE) != Some(self.count())
                || !(1..=T::PER_PAGE as usize).contains(&rows.len())
            {
                return Err((page, format!("{} rows follow {}", rows.len(), self.count())));
            }
            for row in rows {
                self.push(row);
            }
        }
        self.tree = DenseTree::from_leaves(self.rows.iter().map(T::leaf).collect());
        self.changed = Vec::new();
        self.is_changed.fill(false);
        Ok(())
    }

    fn is_consistent(&self) -> bool {
        let tree = DenseTree::from_leaves(self.rows.iter().map(T::leaf).collect());
        tree.commitment() == self.tree.commitment()
            && self.rows.iter().flat_map(T::keys).count() == self.numbers.len()
    }
}
