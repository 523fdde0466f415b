//! A table of entries that leave again: by their time, or when they are removed.
//!
//! A new entry takes the lowest free row, so all replicas have the same rows. The rows alone are
//! state; the indexes are derived from them. No operation rebuilds an index, because that would stop
//! a chain with millions of entries.

mod by_key;
mod by_time;

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::ops::RangeInclusive;

use prefetch_index::prefetch_index;
use tributary_chain::merkle::{DenseTree, TreeCommitment};
use tributary_types::codec::{Decode, Encode, encode_list};
use tributary_types::{AccountClass, Domain, Hash, InstitutionId, TimeMs};

use self::by_key::ByKey;
use self::by_time::ByTime;
use crate::collections::leaves::Leaves;
use crate::collections::number_set::NumberSet;
use crate::collections::unsaved::{Prepared, Unsaved};
use crate::limits::GROUP_ROWS_MAX;
use crate::state::parts::{InvalidPage, Pages};

/// Single rows are never proved, so several share a leaf. That saves memory and hashing.
const ROWS_PER_LEAF: u32 = 8;
const ROWS_PER_PAGE: u32 = 512;
/// Scattered rows and leaves are prefetched this many steps before their use.
const STEPS_AHEAD: usize = 4;

pub(crate) trait Entry: Encode + Decode + Clone + PartialEq {
    type Key: TableKey;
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

    /// Spreads the keys over the index. A higher key never has a lower rank. By default it is the slot
    /// of the user account with which the key begins.
    fn slot_rank(key: Self::Key) -> u32 {
        ((key.words().0 >> 104) as u32).saturating_sub((AccountClass::User as u32) << 16)
    }
}

pub(crate) trait TableKey: Ord + Copy + Debug {
    /// Numbers that tell most keys apart. A higher key never has a lower first number.
    fn words(self) -> (u128, u128);
}

impl TableKey for u128 {
    fn words(self) -> (u128, u128) {
        (self, 0)
    }
}

impl TableKey for (u128, u128) {
    fn words(self) -> (u128, u128) {
        self
    }
}

#[derive(Debug, Clone)]
pub(crate) struct ExpiringTable<E: Entry> {
    rows: Vec<Option<E>>,
    tree: DenseTree,
    touched_leaves: NumberSet,
    unsaved: Unsaved,
    by_key: ByKey<E>,
    by_time: ByTime,
    free: NumberSet,
    lowest_free: Option<u32>,
    /// By institution and [`Entry::is_long`]. None is zero.
    counts: BTreeMap<(InstitutionId, bool), u64>,
    long: usize,
}

impl<E: Entry> Default for ExpiringTable<E> {
    fn default() -> Self {
        let (rows, tree, touched_leaves, by_time, free, lowest_free, counts, long) =
            Default::default();
        let (unsaved, by_key) = (Unsaved::new(ROWS_PER_PAGE), ByKey::EMPTY);
        Self {
            rows,
            tree,
            touched_leaves,
            unsaved,
            by_key,
            by_time,
            free,
            lowest_free,
            counts,
            long,
        }
    }
}

impl<E: Entry> ExpiringTable<E> {
    pub(crate) fn get(&self, key: E::Key) -> Option<&E> {
        self.rows[self.find(key)? as usize].as_ref()
    }

    /// The row of an entry. It keeps it until it is removed.
    pub(crate) fn find(&self, key: E::Key) -> Option<u32> {
        self.by_key.find(key, &self.rows)
    }

    /// Prefetches what a search for this key reads first.
    pub(crate) fn prefetch(&self, key: E::Key) {
        self.by_key.prefetch(key);
    }

    pub(crate) fn get_mut(&mut self, key: E::Key) -> Option<&mut E> {
        self.row_mut(self.find(key)?).as_mut()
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
        self.select(keys, |_| true).map(|(_, entry)| entry)
    }

    /// The wanted entries with their row numbers, ascending by key.
    pub(crate) fn select(
        &self,
        keys: RangeInclusive<E::Key>,
        is_wanted: impl Fn(&E) -> bool,
    ) -> impl Iterator<Item = (u32, &E)> {
        self.by_key.select(keys.into_inner(), &self.rows, is_wanted)
    }

    pub(crate) fn take_range(&mut self, keys: RangeInclusive<E::Key>) -> Vec<E> {
        let numbers: Vec<_> = self.select(keys, |_| true).map(|(number, _)| number).collect();
        numbers.into_iter().filter_map(|number| self.take(number)).collect()
    }

    /// Whether this many entries of a hand-over fit.
    pub(crate) fn can_take(&self, count: usize) -> bool {
        self.len() + count <= E::COUNT_MAX + GROUP_ROWS_MAX
    }

    pub(crate) fn len(&self) -> usize {
        self.rows.len() - self.free.len()
    }

    /// Number of leaves changed since the last commit.
    pub(crate) const fn touched(&self) -> usize {
        self.touched_leaves.len()
    }

    /// The number of long entries, or of the others.
    pub(crate) fn len_of(&self, is_long: bool) -> usize {
        if is_long { self.long } else { self.len() - self.long }
    }

    /// The long entries of an institution, or its others.
    pub(crate) fn count(&self, institution: InstitutionId, is_long: bool) -> u64 {
        self.counts.get(&(institution, is_long)).copied().unwrap_or(0)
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
        let number = self.lowest_free.unwrap_or_else(|| self.push_row());
        self.free.unmark(number);
        self.lowest_free = self.free.lowest(number);
        if let Some(next) = self.lowest_free {
            prefetch_row(&self.rows, next);
            self.by_time.prefetch(next);
        }
        self.fill(number, entry);
    }

    pub(crate) fn remove(&mut self, key: E::Key) -> Option<E> {
        self.take(self.find(key)?)
    }

    /// Removes the entry of a row.
    pub(crate) fn take(&mut self, number: u32) -> Option<E> {
        let entry = self.clear_row(number)?;
        self.by_time.refresh(number, &self.rows);
        Some(entry)
    }

    /// Removes scattered entries long before they expire. They stay in [`ByTime`] until then, because
    /// replacing them there reads their neighbours.
    pub(crate) fn free_rows(&mut self, numbers: &[u32]) {
        for (at, number) in numbers.iter().enumerate() {
            if let Some(later) = numbers.get(at + STEPS_AHEAD) {
                prefetch_row(&self.rows, *later);
            }
            self.clear_row(*number);
        }
    }

    #[inline]
    fn clear_row(&mut self, number: u32) -> Option<E> {
        let entry = self.row_mut(number).take()?;
        self.by_key.remove(entry.key(), number, &self.rows);
        self.mark_free(number);
        let room = (entry.institution(), entry.is_long());
        match self.counts.get_mut(&room) {
            Some(count @ 2..) => *count -= 1,
            _ => drop(self.counts.remove(&room)),
        }
        self.long -= usize::from(room.1);
        Some(entry)
    }

    fn mark_free(&mut self, number: u32) {
        self.free.mark(number);
        self.lowest_free = Some(self.lowest_free.unwrap_or(number).min(number));
    }

    fn prefetch_leaf(&self, leaf: u32) {
        for row in 0..=ROWS_PER_LEAF {
            prefetch_index(self.rows.as_slice(), (leaf * ROWS_PER_LEAF + row) as usize);
        }
    }

    /// The entry that expires next.
    pub(crate) fn first(&self) -> Option<&E> {
        self.rows[self.by_time.first(&self.rows)?].as_ref()
    }

    /// Removes the entries whose time is `through` or earlier, at most `limit`.
    pub(crate) fn expire(&mut self, through: TimeMs, limit: usize) {
        for _ in 0..limit {
            let Some(due) = self.by_time.next_due(through, &self.rows) else {
                return;
            };
            self.take(due);
        }
    }

    /// The entries that [`ExpiringTable::expire`] would leave, by institution and [`Entry::is_long`].
    pub(crate) fn counts_after(
        &self,
        through: TimeMs,
        limit: usize,
    ) -> BTreeMap<(InstitutionId, bool), u64> {
        let mut counts = self.counts.clone();
        let due = self.by_time.due(through, &self.rows).take(limit);
        for entry in due.filter_map(|row| self.rows[row].as_ref()) {
            counts.entry((entry.institution(), entry.is_long())).and_modify(|count| *count -= 1);
        }
        counts
    }

    fn push_row(&mut self) -> u32 {
        let number = u32::try_from(self.rows.len()).expect("a table has at most COUNT_MAX rows");
        self.rows.push(None);
        self.by_time.push_row(number);
        if number.is_multiple_of(ROWS_PER_LEAF) {
            self.tree.push(Hash::ZERO);
        }
        self.touched_leaves.mark(number / ROWS_PER_LEAF);
        number
    }

    fn fill(&mut self, number: u32, entry: E) {
        let key = entry.key();
        self.by_time.insert((entry.time(), number));
        *self.counts.entry((entry.institution(), entry.is_long())).or_default() += 1;
        self.long += usize::from(entry.is_long());
        *self.row_mut(number) = Some(entry);
        self.by_key.insert(key, number, &self.rows);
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
                None => self.mark_free(number),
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

/// Most rows end in the cache line in which the next one begins.
fn prefetch_row<E>(rows: &[Option<E>], number: u32) {
    prefetch_index(rows, number as usize);
    prefetch_index(rows, number as usize + 1);
}

/// Roots and pages.
impl<E: Entry> ExpiringTable<E> {
    pub(crate) fn commit(&mut self) -> TreeCommitment {
        let touched = self.touched_leaves.take_sorted();
        let mut leaves = Leaves::new(Domain::Entries, touched.len());
        for (at, leaf) in touched.iter().enumerate() {
            if let Some(later) = touched.get(at + STEPS_AHEAD) {
                self.prefetch_leaf(*later);
            }
            leaves.push(|out| self.encode_leaf(*leaf, out));
        }
        self.tree.set_each(&touched, &leaves.finish());
        self.tree.commit()
    }

    pub(crate) fn page_count(&self) -> u32 {
        u32::try_from(self.rows.len()).unwrap_or(u32::MAX).div_ceil(ROWS_PER_PAGE)
    }

    pub(crate) const fn page_bytes_estimate(&self) -> usize {
        u32::BYTES_MIN + ROWS_PER_PAGE as usize * (1 + E::BYTES_MIN)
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
            && (rebuilt.lowest_free, &rebuilt.counts, rebuilt.long)
                == (self.lowest_free, &self.counts, self.long)
            && rebuilt.free.iter().eq(self.free.iter())
            && self.by_time.is_consistent(&rebuilt.by_time, &self.rows)
            && self.by_key.sizes().sum::<usize>() == self.len()
            && self.iter().all(|entry| self.find(entry.key()).is_some())
            && rebuilt.commit() == self.tree.commitment()
    }
}

#[cfg(test)]
mod tests;
