//! A table has rows in order of opening, an index by id, and a Merkle tree.
//!
//! A row never changes its number. [`Table::row_mut`] records which rows change. When a header
//! needs a state root, [`Table::commit`] hashes each changed row once and updates the tree nodes
//! above. So the cost depends on the changed rows, not on the size of the table.
//!
//! Nothing else reads all rows of a large table either. Its index grows in steps, it keeps the sums
//! for the books up to date, and checkpoints get its changed rows as patches. Its rows are also
//! hashed in small steps between state roots, because nearly each of their tree nodes is a wait for
//! memory.

mod row_hints;

use tributary_chain::merkle::{DenseTree, MerklePath, TreeCommitment};
use tributary_types::{AccountId, Hash};

pub(crate) use self::row_hints::{ROWS_AHEAD, SLOTS_AHEAD};

use self::row_hints::RowHintIter;
use crate::collections::index::{Growth, Index};
use crate::collections::index_key::IndexKey;
use crate::collections::leaves::Leaves;
use crate::collections::number_set::NumberSet;
use crate::collections::sums::{Booked, Sums};
use crate::collections::unsaved::{Prepared, Unsaved};
use crate::limits::ROWS_MAX;
use crate::state::page::LARGE_TABLE_ROWS;

/// This many leaves are hashed before they are written to the tree.
const RUN_ROWS: usize = 8_192;
/// A large table is hashed ahead when it has this many times fewer changed rows than make it large.
const AHEAD_STEP_DIVISOR: usize = 1_024;
/// Between two state roots, about this part of the rows is hashed ahead. More would share so many
/// tree nodes that hashing them in steps costs several times as much.
const AHEAD_SHARE_DIVISOR: usize = 64;

#[derive(Debug, Clone)]
pub(crate) struct Table<R> {
    rows: Vec<R>,
    index: Index,
    growth: Growth,
    tree: DenseTree,
    /// Rows changed since they were last hashed.
    touched: NumberSet,
    /// Number of rows hashed since the last commit.
    hashed_ahead: usize,
    unsaved: Unsaved,
    /// In a large table, the sums of the rows that are not in `touched`.
    untouched_sums: Option<Box<Sums>>,
}

impl<R: Booked> Table<R> {
    pub(crate) fn new(key: IndexKey) -> Self {
        Self {
            rows: Vec::new(),
            index: Index::with_capacity(0, key),
            growth: Growth::default(),
            tree: DenseTree::default(),
            touched: NumberSet::default(),
            hashed_ahead: 0,
            unsaved: Unsaved::new(R::ROWS_PER_PAGE),
            untouched_sums: None,
        }
    }

    /// A committed table with these rows. `None` if two rows have the same id.
    pub(crate) fn of(rows: Vec<R>, unsaved: Unsaved, key: IndexKey) -> Option<Self> {
        let mut leaves = Leaves::new(R::DOMAIN, rows.len());
        rows.iter().for_each(|row| leaves.push(|out| row.encode(out)));
        let mut index = Index::with_capacity(Growth::capacity_for(rows.len()), key);
        for (number, row) in rows.iter().enumerate() {
            let (id, number) = (row.id(), u32::try_from(number).ok()?);
            let hash = key.hash(id.get());
            if index.find(hash, |other| rows[other as usize].id() == id).is_some() {
                return None;
            }
            index.insert(hash, number, |other| key.hash(rows[other as usize].id().get()));
        }
        let tree = DenseTree::from_leaves(leaves.finish());
        Some(Self { rows, index, tree, unsaved, ..Self::new(key) })
    }

    pub(crate) const fn key(&self) -> IndexKey {
        self.index.key()
    }

    /// The row number of an id.
    pub(crate) fn find(&self, id: AccountId) -> Option<u32> {
        self.index.find(self.key().hash(id.get()), |row| self.rows[row as usize].id() == id)
    }

    /// The row number of an id. `row_hint` is the probable one.
    #[inline(always)]
    pub(crate) fn find_with_hint(&self, id: AccountId, row_hint: Option<u32>) -> Option<u32> {
        let found = row_hint.filter(|row| self.row(*row).id() == id);
        found.or_else(|| self.find(id))
    }

    /// Prefetches the index slot for an id with this hash.
    pub(crate) fn prefetch_slot(&self, hash: u64) {
        self.index.prefetch(hash);
    }

    /// Prefetches the probable row of an id with this hash. Returns its number.
    pub(crate) fn prefetch_row(&self, hash: u64) -> Option<u32> {
        let row = self.index.probable(hash)?;
        self.row(row).prefetch();
        self.touched.prefetch(row);
        Some(row)
    }

    /// The probable row number of each id, for [`Table::find_with_hint`]. Prefetches index slots
    /// and rows.
    pub(crate) fn row_hints<I: Iterator<Item = AccountId>>(&self, ids: I) -> RowHintIter<'_, R, I> {
        RowHintIter::new(self, ids)
    }

    pub(crate) fn get(&self, id: AccountId) -> Option<&R> {
        self.find(id).map(|number| self.row(number))
    }

    pub(crate) fn row(&self, number: u32) -> &R {
        &self.rows[number as usize]
    }

    /// A row, for changes.
    #[inline(always)]
    pub(crate) fn row_mut(&mut self, number: u32) -> &mut R {
        if self.untouched_sums.is_some() {
            self.take_from_sums(number);
        }
        self.touched.mark(number);
        &mut self.rows[number as usize]
    }

    #[cold]
    #[inline(never)]
    fn take_from_sums(&mut self, number: u32) {
        if let Some(sums) = &mut self.untouched_sums
            && !self.touched.contains(number)
        {
            sums.subtract(&self.rows[number as usize]);
        }
    }

    /// The debits and credits of all rows.
    pub(crate) fn sums(&self) -> Sums {
        let Some(untouched) = &self.untouched_sums else { return Sums::of(&self.rows) };
        let mut sums = Sums::clone(untouched);
        self.touched.iter().for_each(|number| sums.add(self.row(number)));
        sums
    }

    /// Keeps the sums from now on if the table has `large_rows`. It must be committed.
    fn keep_sums(&mut self, large_rows: usize) {
        if self.untouched_sums.is_none() && self.rows.len() >= large_rows {
            self.untouched_sums = Some(Box::new(Sums::of(&self.rows)));
        }
    }

    pub(crate) fn prefetch(&self, number: u32) {
        self.row(number).prefetch();
    }

    /// Prefetches the row that is [`ROWS_AHEAD`] places after `place` in `numbers`.
    pub(crate) fn prefetch_ahead(&self, numbers: &[u32], place: usize) {
        if let Some(number) = numbers.get(place + ROWS_AHEAD) {
            self.prefetch(*number);
        }
    }

    /// Whether another row fits.
    pub(crate) fn has_room(&self) -> bool {
        self.rows.len() < ROWS_MAX
    }

    /// Adds a row and returns its number. The caller must have checked that the id is new and that
    /// [`Table::has_room`].
    pub(crate) fn insert(&mut self, row: R) -> u32 {
        let number = u32::try_from(self.rows.len()).expect("a table has at most ROWS_MAX rows");
        let key = self.key();
        let hash = key.hash(row.id().get());
        self.rows.push(row);
        let hash_of = |other: u32| key.hash(self.rows[other as usize].id().get());
        self.index.insert(hash, number, hash_of);
        self.growth.step(&mut self.index, hash_of);
        self.tree.push(Hash::ZERO);
        self.touched.mark(number);
        number
    }

    pub(crate) fn rows(&self) -> &[R] {
        &self.rows
    }

    /// Number of rows that the next commit must hash.
    pub(crate) const fn touched(&self) -> usize {
        self.touched.len()
    }

    /// Updates the tree.
    pub(crate) fn commit(&mut self) -> TreeCommitment {
        self.hashed_ahead = 0;
        self.hash_touched()
    }

    /// Updates the tree before the commit, if the table has `large_rows` and that is worth it. Returns
    /// whether it did.
    pub(crate) fn hash_ahead(&mut self, large_rows: usize) -> bool {
        let is_due = self.rows.len() >= large_rows
            && self.touched.len() > large_rows / AHEAD_STEP_DIVISOR
            && self.hashed_ahead <= self.rows.len() / AHEAD_SHARE_DIVISOR;
        if is_due {
            self.hashed_ahead += self.touched.len();
            self.hash_touched();
        }
        is_due
    }

    fn hash_touched(&mut self) -> TreeCommitment {
        let touched = self.touched.take_sorted();
        for run in touched.chunks(RUN_ROWS) {
            let mut leaves = Leaves::new(R::DOMAIN, run.len());
            for (place, number) in run.iter().enumerate() {
                self.prefetch_ahead(run, place);
                leaves.push(|out| self.row(*number).encode(out));
            }
            self.tree.set_each(run, &leaves.finish());
            if let Some(sums) = &mut self.untouched_sums {
                run.iter().for_each(|number| sums.add(&self.rows[*number as usize]));
            }
        }
        self.unsaved.mark(&touched);
        self.keep_sums(LARGE_TABLE_ROWS);
        self.tree.commit()
    }

    /// The root and leaf count of the tree, as of the last commit.
    pub(crate) fn commitment(&self) -> TreeCommitment {
        self.tree.commitment()
    }

    /// The row with this id and its Merkle path, as of the last commit.
    pub(crate) fn prove(&self, id: AccountId) -> Option<(&R, MerklePath)> {
        let number = self.find(id)?;
        Some((self.row(number), self.tree.path(number)?))
    }

    /// Does work for the next checkpoint if the table has `large_rows`. It must be committed.
    pub(crate) fn prepare_pages(&mut self, large_rows: usize) {
        self.keep_sums(large_rows);
        self.unsaved.prepare(&self.rows, large_rows);
    }

    /// Pages changed since the last call, ascending, except for the prepared ones.
    pub(crate) fn take_dirty_pages(&mut self) -> Vec<u32> {
        self.unsaved.take_dirty_pages(&self.rows)
    }

    pub(crate) fn take_prepared_pages(&mut self) -> Prepared {
        self.unsaved.take_prepared()
    }

    pub(crate) fn page_count(&self) -> u32 {
        u32::try_from(self.rows.len()).unwrap_or(u32::MAX).div_ceil(R::ROWS_PER_PAGE)
    }

    /// The approximate size of a page, by the size of the first row.
    pub(crate) fn page_bytes_estimate(&self) -> usize {
        let row = self.rows.first().map_or(0, |row| row.to_bytes().len());
        size_of::<u32>() + R::ROWS_PER_PAGE as usize * row
    }

    /// Appends the canonical bytes of a page. Appends nothing if the page does not exist.
    pub(crate) fn encode_page(&self, number: u32, out: &mut Vec<u8>) {
        self.unsaved.encode_page(&self.rows, number, out);
    }
}
