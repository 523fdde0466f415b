//! A table of entries that leave again: by their time, or when they are removed.
//!
//! A new entry takes the lowest free row, so all replicas have the same rows. The rows alone are
//! state; the indexes are derived from them. The indexes are B-trees: clients choose the keys, and a
//! hash table of millions of entries would stop the chain while it grows.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;
use std::ops::RangeInclusive;

use tributary_chain::merkle::{DenseTree, TreeCommitment};
use tributary_types::codec::{Decode, Encode, encode_list};
use tributary_types::{Domain, Hash, InstitutionId, TimeMs};

use crate::collections::leaves::Leaves;
use crate::collections::number_set::NumberSet;
use crate::collections::unsaved::{Prepared, Unsaved};
use crate::limits::GROUP_ROWS_MAX;
use crate::state::parts::{InvalidPage, Pages};

/// Single rows are never proved, so several share a leaf. That saves memory and hashing.
const ROWS_PER_LEAF: u32 = 8;
const ROWS_PER_PAGE: u32 = 512;

pub(crate) trait Entry: Encode + Decode + Clone + PartialEq {
    type Key: Ord + Copy + Debug;
    /// Most entries of all institutions together. Those of one hand-over may come on top.
    const COUNT_MAX: usize;

    /// This and the other properties never change.
    fn key(&self) -> Self::Key;
    /// Entries expire in the order of this time.
    fn time(&self) -> TimeMs;
    /// The institution whose room the entry takes.
    fn institution(&self) -> InstitutionId;

    /// Whether it is kept for months. Such entries are counted apart.
    fn is_long(&self) -> bool {
        false
    }
}

#[derive(Debug, Clone)]
pub(crate) struct ExpiringTable<E: Entry> {
    rows: Vec<Option<E>>,
    indexes: Indexes<E::Key>,
    tree: DenseTree,
    touched_leaves: NumberSet,
    unsaved: Unsaved,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct Indexes<K> {
    by_key: BTreeMap<K, u32>,
    by_time: BTreeSet<(TimeMs, u32)>,
    free: BTreeSet<u32>,
    /// By institution and [`Entry::is_long`]. None is zero.
    counts: BTreeMap<(InstitutionId, bool), u64>,
    long: usize,
}

impl<E: Entry> Default for ExpiringTable<E> {
    fn default() -> Self {
        let (by_key, by_time, free, counts, long) = Default::default();
        let indexes = Indexes { by_key, by_time, free, counts, long };
        let (rows, tree, touched_leaves) = Default::default();
        Self { rows, indexes, tree, touched_leaves, unsaved: Unsaved::new(ROWS_PER_PAGE) }
    }
}

impl<E: Entry> ExpiringTable<E> {
    pub(crate) fn get(&self, key: E::Key) -> Option<&E> {
        self.rows[*self.indexes.by_key.get(&key)? as usize].as_ref()
    }

    /// The row of an entry. It keeps it until it is removed.
    pub(crate) fn find(&self, key: E::Key) -> Option<u32> {
        self.indexes.by_key.get(&key).copied()
    }

    pub(crate) fn get_mut(&mut self, key: E::Key) -> Option<&mut E> {
        self.row_mut(*self.indexes.by_key.get(&key)?).as_mut()
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &E> {
        self.rows.iter().flatten()
    }

    /// By row number, with the free ones.
    pub(crate) fn rows(&self) -> &[Option<E>] {
        &self.rows
    }

    /// Ascending by key.
    pub(crate) fn range(&self, keys: RangeInclusive<E::Key>) -> impl Iterator<Item = &E> {
        self.indexes.by_key.range(keys).filter_map(|(_, row)| self.rows[*row as usize].as_ref())
    }

    pub(crate) fn take_range(&mut self, keys: RangeInclusive<E::Key>) -> Vec<E> {
        let keys: Vec<_> = self.range(keys).map(E::key).collect();
        keys.into_iter().filter_map(|key| self.remove(key)).collect()
    }

    /// Whether this many entries of a hand-over fit.
    pub(crate) fn can_take(&self, count: usize) -> bool {
        self.len() + count <= E::COUNT_MAX + GROUP_ROWS_MAX
    }

    pub(crate) fn len(&self) -> usize {
        self.indexes.by_key.len()
    }

    /// Number of leaves changed since the last commit.
    pub(crate) const fn touched(&self) -> usize {
        self.touched_leaves.len()
    }

    /// The number of long entries, or of the others.
    pub(crate) fn len_of(&self, is_long: bool) -> usize {
        if is_long { self.indexes.long } else { self.len() - self.indexes.long }
    }

    /// The long entries of an institution, or its others.
    pub(crate) fn count(&self, institution: InstitutionId, is_long: bool) -> u64 {
        self.indexes.counts.get(&(institution, is_long)).copied().unwrap_or(0)
    }

    /// Whether an institution that may have `limit` entries can add one.
    pub(crate) fn has_room(&self, institution: InstitutionId, limit: u64) -> bool {
        self.count(institution, false) + self.count(institution, true) < limit && !self.is_full()
    }

    pub(crate) fn is_full(&self) -> bool {
        self.len() >= E::COUNT_MAX
    }

    /// The caller must have checked that the key is new and that there is room.
    pub(crate) fn insert(&mut self, entry: E) {
        let number = self.indexes.free.pop_first().unwrap_or_else(|| self.push_row());
        self.fill(number, entry);
    }

    pub(crate) fn remove(&mut self, key: E::Key) -> Option<E> {
        let number = self.indexes.by_key.remove(&key)?;
        let entry = self.row_mut(number).take()?;
        let Indexes { by_time, free, counts, long, .. } = &mut self.indexes;
        by_time.remove(&(entry.time(), number));
        free.insert(number);
        let room = (entry.institution(), entry.is_long());
        match counts.get_mut(&room) {
            Some(count @ 2..) => *count -= 1,
            _ => drop(counts.remove(&room)),
        }
        *long -= usize::from(room.1);
        Some(entry)
    }

    /// The entry that expires next.
    pub(crate) fn first(&self) -> Option<&E> {
        self.rows[self.indexes.by_time.first()?.1 as usize].as_ref()
    }

    /// Removes the entries whose time is `through` or earlier, at most `limit`.
    pub(crate) fn expire(&mut self, through: TimeMs, limit: usize) {
        for _ in 0..limit {
            let Some(due) = self.first().filter(|entry| entry.time() <= through) else { return };
            self.remove(due.key());
        }
    }

    /// The entries that [`ExpiringTable::expire`] would leave, by institution and [`Entry::is_long`].
    pub(crate) fn counts_after(
        &self,
        through: TimeMs,
        limit: usize,
    ) -> BTreeMap<(InstitutionId, bool), u64> {
        let mut counts = self.indexes.counts.clone();
        let due = self.indexes.by_time.range(..=(through, u32::MAX)).take(limit);
        for entry in due.filter_map(|(_, row)| self.rows[*row as usize].as_ref()) {
            counts.entry((entry.institution(), entry.is_long())).and_modify(|count| *count -= 1);
        }
        counts
    }

    fn push_row(&mut self) -> u32 {
        let number = u32::try_from(self.rows.len()).expect("a table has at most COUNT_MAX rows");
        self.rows.push(None);
        if number.is_multiple_of(ROWS_PER_LEAF) {
            self.tree.push(Hash::ZERO);
        }
        self.touched_leaves.mark(number / ROWS_PER_LEAF);
        number
    }

    fn fill(&mut self, number: u32, entry: E) {
        self.indexes.by_key.insert(entry.key(), number);
        self.indexes.by_time.insert((entry.time(), number));
        *self.indexes.counts.entry((entry.institution(), entry.is_long())).or_default() += 1;
        self.indexes.long += usize::from(entry.is_long());
        *self.row_mut(number) = Some(entry);
    }

    fn row_mut(&mut self, number: u32) -> &mut Option<E> {
        self.touched_leaves.mark(number / ROWS_PER_LEAF);
        self.unsaved.mark(&[number]);
        &mut self.rows[number as usize]
    }

    fn append(&mut self, rows: &[Option<E>]) -> Result<(), String> {
        for row in rows {
            let number = self.push_row();
            match row {
                Some(entry) if self.get(entry.key()).is_some() => {
                    return Err("an entry exists twice".to_owned());
                }
                Some(entry) => self.fill(number, entry.clone()),
                None => drop(self.indexes.free.insert(number)),
            }
        }
        Ok(())
    }

    /// Appends nothing if there is no such leaf.
    fn encode_leaf(&self, number: u32, out: &mut Vec<u8>) {
        if let Some(rows) = self.rows.chunks(ROWS_PER_LEAF as usize).nth(number as usize) {
            encode_list(rows, out);
        }
    }
}

/// Roots and pages.
impl<E: Entry> ExpiringTable<E> {
    pub(crate) fn commit(&mut self) -> TreeCommitment {
        let touched = self.touched_leaves.take_sorted();
        let mut leaves = Leaves::new(Domain::Entries, touched.len());
        for leaf in &touched {
            leaves.push(|out| self.encode_leaf(*leaf, out));
        }
        self.tree.set_each(&touched, &leaves.finish());
        self.tree.commit()
    }

    pub(crate) fn page_count(&self) -> u32 {
        u32::try_from(self.rows.len()).unwrap_or(u32::MAX).div_ceil(ROWS_PER_PAGE)
    }

    /// Does work for the next checkpoint if the table has `large_rows`.
    pub(crate) fn prepare_pages(&mut self, large_rows: usize) {
        self.unsaved.prepare(&self.rows, large_rows);
    }

    /// Pages changed since the last call, ascending, except for the prepared ones.
    pub(crate) fn take_dirty_pages(&mut self) -> Vec<u32> {
        self.unsaved.take_dirty_pages(&self.rows)
    }

    pub(crate) fn take_prepared_pages(&mut self) -> Prepared {
        self.unsaved.take_prepared()
    }

    pub(crate) fn encode_page(&self, number: u32, out: &mut Vec<u8>) {
        self.unsaved.encode_page(&self.rows, number, out);
    }

    /// Fills an empty table from its pages and patches.
    pub(crate) fn restore(&mut self, pages: Pages<'_>) -> Result<(), InvalidPage> {
        let (rows, unsaved) = Unsaved::restore(ROWS_PER_PAGE, pages)?;
        for (number, page) in (0..).zip(rows.chunks(ROWS_PER_PAGE as usize)) {
            if self.rows.len() >= E::COUNT_MAX + GROUP_ROWS_MAX {
                return Err((number, format!("{} rows come before this page", self.rows.len())));
            }
            self.append(page).map_err(|reason| (number, reason))?;
        }
        self.commit();
        self.unsaved = unsaved;
        Ok(())
    }

    /// Whether indexes and tree match the rows. The table must be committed.
    pub(crate) fn is_consistent(&self) -> bool {
        let mut rebuilt = Self::default();
        rebuilt.append(&self.rows).is_ok()
            && rebuilt.indexes == self.indexes
            && rebuilt.commit() == self.tree.commitment()
    }
}
