//! The two kinds of table as parts of the state. Their pages are slices of their rows.

use tributary_chain::merkle::TreeCommitment;
use tributary_types::codec::{Encode as _, Reader, decode_list};

use super::{InvalidPage, Pages, Part};
use crate::collections::expiring::{Entry, ExpiringTable};
use crate::collections::row::Row;
use crate::collections::table::Table;
use crate::state::roots::Root;

/// Puts a table's tree at its place in the state root.
type Place = fn(&mut Root, TreeCommitment);

pub(super) struct Rows<'a, R>(pub(super) &'a mut Table<R>, pub(super) Place);

impl<R: Row + Clone> Part for Rows<'_, R> {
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

    /// All pages but the last must be full.
    fn restore(&mut self, pages: Pages<'_>) -> Result<(), InvalidPage> {
        let rows_per_page = R::ROWS_PER_PAGE as usize;
        let mut rows: Vec<R> = Vec::new();
        for (number, bytes) in pages {
            if rows.len() != number as usize * rows_per_page {
                return Err((number, format!("{} rows come before this page", rows.len())));
            }
            let mut reader = Reader::new(&bytes);
            let decoded = decode_list(&mut reader, "rows", rows_per_page);
            let decoded = decoded.and_then(|rows| reader.finish().map(|()| rows));
            rows.append(&mut decoded.map_err(|error| (number, error.to_string()))?);
        }
        *self.0 = Table::of(rows, self.0.key()).ok_or((0, "a row exists twice".to_owned()))?;
        Ok(())
    }

    fn is_consistent(&self) -> bool {
        let rebuilt = Table::of(self.0.rows().to_vec(), self.0.key());
        rebuilt.is_some_and(|rebuilt| rebuilt.commitment() == self.0.commitment())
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

    /// The table whose tree is inside the hash of the shape.
    pub(super) fn in_shape(table: &'a mut ExpiringTable<E>) -> Self {
        Self(table, |root, tree| root.id_answers = tree)
    }
}

impl<E: Entry> Part for Entries<'_, E> {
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

    fn restore(&mut self, pages: Pages<'_>) -> Result<(), InvalidPage> {
        for (number, bytes) in pages {
            self.0.restore_page(number, &bytes).map_err(|reason| (number, reason))?;
        }
        // The next checkpoint need not write these pages again.
        self.0.commit();
        self.0.take_dirty_pages();
        Ok(())
    }

    fn is_consistent(&self) -> bool {
        self.0.is_consistent()
    }
}
