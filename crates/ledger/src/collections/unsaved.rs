//! What the next checkpoint must write of a table.
//!
//! A small table writes its changed pages. In a large table nearly every page has a changed row, so
//! it writes the changed rows alone, as [`patches`]. A patch is a page too: storage and snapshots do
//! not tell the two kinds apart.

mod patches;

use std::collections::BTreeMap;

use tributary_types::codec::{Decode, Encode, Reader, decode_list, encode_list};

use self::patches::{FIRST_PATCH_PAGE, Patches};
use crate::collections::number_set::NumberSet;
use crate::state::parts::{InvalidPage, Pages};

/// Encoded pages by their numbers. An empty one is deleted.
pub(crate) type Prepared = BTreeMap<u32, Vec<u8>>;

/// A large table is encoded when it has this many times fewer changed rows than make it large.
const STEP_DIVISOR: usize = 128;

#[derive(Debug, Clone)]
pub(crate) struct Unsaved {
    rows_per_page: u32,
    /// Pages that changed before the table began to write patches.
    dirty_pages: NumberSet,
    patches: Option<Box<Patches>>,
}

impl Unsaved {
    pub(crate) fn new(rows_per_page: u32) -> Self {
        Self { rows_per_page, dirty_pages: NumberSet::default(), patches: None }
    }

    /// Decodes the rows of a table from its pages and patches. All pages but the last must be full.
    pub(crate) fn restore<R: Decode + PartialEq>(
        rows_per_page: u32,
        mut pages: Pages<'_>,
    ) -> Result<(Vec<R>, Self), InvalidPage> {
        let patches = pages.split_off(pages.partition_point(|page| page.0 < FIRST_PATCH_PAGE));
        let mut rows: Vec<R> = Vec::new();
        for (number, bytes) in pages {
            if rows.len() != number as usize * rows_per_page as usize {
                return Err((number, format!("{} rows come before this page", rows.len())));
            }
            let mut reader = Reader::new(&bytes);
            let decoded = decode_list(&mut reader, "rows", rows_per_page as usize);
            let decoded = decoded.and_then(|rows| reader.finish().map(|()| rows));
            rows.append(&mut decoded.map_err(|error| (number, error.to_string()))?);
        }
        let patches = Patches::restore(rows_per_page, &patches, &mut rows)?.map(Box::new);
        Ok((rows, Self { patches, ..Self::new(rows_per_page) }))
    }

    /// These rows have changed or are new. Their numbers must be ascending.
    pub(crate) fn mark(&mut self, rows: &[u32]) {
        if let Some(patches) = &mut self.patches {
            rows.iter().for_each(|row| patches.changed.mark(*row));
            return;
        }
        let mut page_end = 0;
        for row in rows {
            if *row >= page_end {
                let page = row / self.rows_per_page;
                self.dirty_pages.mark(page);
                page_end = (page + 1) * self.rows_per_page;
            }
        }
    }

    /// Encodes the changes so far, if the table has `large_rows` and enough of them have changed. All
    /// changes of `rows` must be marked.
    pub(crate) fn prepare(&mut self, rows: &[impl Encode], large_rows: usize) {
        match &mut self.patches {
            Some(patches) if patches.changed.len() >= large_rows / STEP_DIVISOR => {
                patches.encode_changes(rows);
            }
            None if rows.len() >= large_rows => {
                self.patches = Some(Box::new(Patches::new(self.rows_per_page, rows.len())));
            }
            _ => {}
        }
    }

    /// The changed pages that [`Unsaved::take_prepared`] will not return, ascending. All changes of
    /// `rows` must be marked.
    pub(crate) fn take_dirty_pages(&mut self, rows: &[impl Encode]) -> Vec<u32> {
        let mut dirty = self.dirty_pages.take_sorted();
        if let Some(patches) = &mut self.patches {
            patches.encode_changes(rows);
            dirty.retain(|page| !patches.prepared.contains_key(page));
        }
        dirty
    }

    pub(crate) fn take_prepared(&mut self) -> Prepared {
        self.patches.as_mut().map(|it| std::mem::take(&mut it.prepared)).unwrap_or_default()
    }

    /// Appends the canonical bytes of a page. Appends nothing if the page does not exist.
    pub(crate) fn encode_page(&self, rows: &[impl Encode], number: u32, out: &mut Vec<u8>) {
        encode_page(rows, self.rows_per_page, number, out);
    }
}

fn encode_page(rows: &[impl Encode], rows_per_page: u32, number: u32, out: &mut Vec<u8>) {
    if let Some(rows) = rows.chunks(rows_per_page as usize).nth(number as usize) {
        encode_list(rows, out);
    }
}

#[cfg(test)]
mod tests;
