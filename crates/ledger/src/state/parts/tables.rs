//! The two kinds of table as parts of the state. Their pages are slices of their rows.

use tributary_chain::merkle::TreeCommitment;
use tributary_types::codec::Encode as _;

use super::{InvalidPage, Pages, Part};
use crate::collections::expiring::{Entry, ExpiringTable};
use crate::collections::sums::{Booked, Sums};
use crate::collections::table::Table;
use crate::collections::unsaved::{Prepared, Unsaved};
use crate::state::roots::Root;

/// Puts a table's tree at its place in the state root.
type Place = fn(&mut Root, TreeCommitment);

pub(super) struct Rows<'a, R>(pub(super) &'a mut Table<R>, pub(super) Place);

impl<R: Booked + Clone> Part for Rows<'_, R> {
    fn commit(&mut self, root: &mut Root) {
        self.1(root, self.0.commit());
    }

    fn hash_ahead(&mut self, large_rows: usize) -> bool {
        self.0.hash_ahead(large_rows)
    }

    fn pages(&self) -> Vec<u32> {
        (0..self.0.page_count()).collect()
    }

    fn take_dirty_pages(&mut self) -> Vec<u32> {
        self.0.take_dirty_pages()
    }

    fn encode_page(&self, number: u32, out: &mut Vec<u8>) {
        self.0.encode_page(number, out);
    }

    fn prepare_pages(&mut self, large_rows: usize) {
        self.0.prepare_pages(large_rows);
    }

    fn take_prepared_pages(&mut self) -> Prepared {
        self.0.take_prepared_pages()
    }

    fn restore(&mut self, pages: Pages<'_>) -> Result<(), InvalidPage> {
        let (rows, unsaved) = Unsaved::restore(R::ROWS_PER_PAGE, pages)?;
        let table = Table::of(rows, unsaved, self.0.key());
        *self.0 = table.ok_or((0, "a row exists twice".to_owned()))?;
        Ok(())
    }

    fn is_consistent(&self) -> bool {
        let rows = self.0.rows();
        let rebuilt = Table::of(rows.to_vec(), Unsaved::new(R::ROWS_PER_PAGE), self.0.key());
        rebuilt.is_some_and(|rebuilt| rebuilt.commitment() == self.0.commitment())
            && self.0.sums().into_totals().eq(Sums::of(rows).into_totals())
    }

    fn page_bytes_estimate(&self) -> usize {
        self.0.page_bytes_estimate()
    }
}

pub(super) struct Entries<'a, E: Entry>(&'a mut ExpiringTable<E>, Place);

impl<'a, E: Entry> Entries<'a, E> {
    /// A table whose tree is the next in [`Root::terms`].
    pub(super) fn of(table: &'a mut ExpiringTable<E>) -> Self {
        Self(table, |root, tree| tree.encode(&mut root.terms))
    }

    /// The same, but without a hash until it has had a row. So the hash names its section.
    pub(super) fn once_used<const SECTION: u8>(table: &'a mut ExpiringTable<E>) -> Self {
        Self(table, |root, tree| {
            if tree.count > 0 {
                (SECTION, tree).encode(&mut root.terms);
            }
        })
    }

    /// The table whose tree is inside the hash of the shape.
    pub(super) fn in_shape(table: &'a mut ExpiringTable<E>) -> Self {
        Self(table, |root, tree| root.id_answers = tree)
    }
}

impl<E: Entry> Part for Entries<'_, E> {
    fn page_bytes_estimate(&self) -> usize {
        self.0.page_bytes_estimate()
    }

    fn commit(&mut self, root: &mut Root) {
        self.1(root, self.0.commit());
    }

    fn pages(&self) -> Vec<u32> {
        (0..self.0.page_count()).collect()
    }

    fn take_dirty_pages(&mut self) -> Vec<u32> {
        self.0.take_dirty_pages()
    }

    fn encode_page(&self, number: u32, out: &mut Vec<u8>) {
        self.0.encode_page(number, out);
    }

    fn prepare_pages(&mut self, large_rows: usize) {
        self.0.prepare_pages(large_rows);
    }

    fn take_prepared_pages(&mut self) -> Prepared {
        self.0.take_prepared_pages()
    }

    fn restore(&mut self, pages: Pages<'_>) -> Result<(), InvalidPage> {
        self.0.restore(pages)
    }

    fn is_consistent(&self) -> bool {
        self.0.is_consistent()
    }
}
