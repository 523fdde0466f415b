//! A patch has changed rows of a large table: the number of each row, and then its bytes.
//!
//! A row is that of the newest patch that has it, or else that of its page. A page is *stale* if it
//! needs a patch. For each changed row, [`REWRITTEN_PER_CHANGED`] rows of the pages that have been stale
//! longest are written again. A patch is deleted when no page needs it or an older one. So a checkpoint
//! costs a fixed multiple of what changed, and the patches have about half as many rows as the table at
//! most.
//!
//! A page may be encoded at any time before its checkpoint: whatever changes in it later is in a patch
//! of the same checkpoint. A page with new rows is always written whole.

use std::collections::VecDeque;

use tributary_types::codec::{Decode, DecodeError, Encode, Reader};

use super::{Prepared, encode_page};
use crate::collections::number_set::NumberSet;
use crate::limits::ROWS_MAX;
use crate::state::parts::{InvalidPage, Pages};

/// The page number of the patch with the number 0.
pub(super) const FIRST_PATCH_PAGE: u32 = 1 << 31;
const _: () = assert!(ROWS_MAX < FIRST_PATCH_PAGE as usize);
/// At this number all stale pages are written, so that the numbers begin at 0 again. With one patch a
/// second that takes 34 years.
const PATCH_NUMBER_MAX: u32 = 1 << 30;
/// A patch ends with the row that takes it beyond this size.
const PATCH_BYTES: usize = 1 << 20;
const REWRITTEN_PER_CHANGED: usize = 2;

#[derive(Debug, Clone)]
pub(super) struct Patches {
    /// Rows that changed since they were last encoded.
    pub(super) changed: NumberSet,
    /// For the next checkpoint.
    pub(super) prepared: Prepared,
    rows_per_page: u32,
    /// The pages have this many rows, those of the next checkpoint included.
    paged_rows: usize,
    /// The oldest patch that a stale page needs, and that page. Ascending by patch.
    stale: VecDeque<(u32, u32)>,
    is_stale: NumberSet,
    /// The patches from `first` to before `next` exist.
    first: u32,
    next: u32,
    /// Rows that are due to be written again, and do not fill a page yet.
    owed_rows: usize,
}

impl Patches {
    pub(super) fn new(rows_per_page: u32, paged_rows: usize) -> Self {
        let (changed, prepared, stale, is_stale, first, next, owed_rows) = Default::default();
        Self {
            changed,
            prepared,
            rows_per_page,
            paged_rows,
            stale,
            is_stale,
            first,
            next,
            owed_rows,
        }
    }

    /// Applies patches to the rows of all pages. `None` if there is no patch.
    pub(super) fn restore<R: Decode + PartialEq>(
        rows_per_page: u32,
        patches: &Pages<'_>,
        rows: &mut [R],
    ) -> Result<Option<Self>, InvalidPage> {
        let (Some((first, _)), Some((last, _))) = (patches.first(), patches.last()) else {
            return Ok(None);
        };
        if (last - first) as usize + 1 != patches.len() {
            return Err((*last, "a patch before this one is missing".to_owned()));
        }
        let mut oldest_needed = vec![None; rows.len().div_ceil(rows_per_page as usize)];
        let mut patched = NumberSet::default();
        for (page, bytes) in patches.iter().rev() {
            let mut reader = Reader::new(bytes);
            while reader.remaining() > 0 {
                let (number, row) =
                    decode_row(&mut reader).map_err(|error| (*page, error.to_string()))?;
                let Some(known) = rows.get_mut(number as usize) else {
                    return Err((*page, format!("the table has no row {number}")));
                };
                // A page that was written again since has the same row, and needs no patch for it.
                if !patched.contains(number) && *known != row {
                    *known = row;
                    oldest_needed[(number / rows_per_page) as usize] =
                        Some(page - FIRST_PATCH_PAGE);
                }
                patched.mark(number);
            }
        }
        let stale = (0..).zip(oldest_needed).filter_map(|(page, patch)| Some((patch?, page)));
        let mut stale: Vec<_> = stale.collect();
        stale.sort_unstable();
        let mut restored = Self::new(rows_per_page, rows.len());
        stale.into_iter().for_each(|(patch, page)| restored.mark_stale(patch, page));
        (restored.first, restored.next) = (first - FIRST_PATCH_PAGE, last - FIRST_PATCH_PAGE + 1);
        Ok(Some(restored))
    }

    /// Encodes all changed and new rows for the next checkpoint.
    pub(super) fn encode_changes(&mut self, rows: &[impl Encode]) {
        let mut changed = self.changed.take_sorted();
        changed.truncate(changed.partition_point(|row| (*row as usize) < self.paged_rows));
        self.encode_new_rows(rows);
        changed.iter().for_each(|row| self.mark_stale(self.next, row / self.rows_per_page));
        self.owed_rows += REWRITTEN_PER_CHANGED * changed.len();
        self.rewrite_stale_pages(rows);
        let oldest_needed = self.stale.front().map(|(patch, _)| *patch);
        for patch in self.first..oldest_needed.unwrap_or(self.next) {
            self.prepared.insert(FIRST_PATCH_PAGE + patch, Vec::new());
        }
        match oldest_needed {
            Some(patch) => {
                self.first = patch;
                self.encode_patches(rows, &changed);
            }
            None => (self.first, self.next, self.owed_rows) = (0, 0, 0),
        }
    }

    fn mark_stale(&mut self, patch: u32, page: u32) {
        if !self.is_stale.contains(page) {
            self.is_stale.mark(page);
            self.stale.push_back((patch, page));
        }
    }

    fn encode_new_rows(&mut self, rows: &[impl Encode]) {
        if rows.len() > self.paged_rows {
            let page_of = |row: usize| {
                u32::try_from(row).expect("a table has at most ROWS_MAX rows") / self.rows_per_page
            };
            for page in page_of(self.paged_rows)..=page_of(rows.len() - 1) {
                self.prepare_page(rows, page);
            }
            self.paged_rows = rows.len();
        }
    }

    fn rewrite_stale_pages(&mut self, rows: &[impl Encode]) {
        let page_rows = self.rows_per_page as usize;
        while (self.owed_rows >= page_rows || self.next >= PATCH_NUMBER_MAX)
            && let Some((_, page)) = self.stale.pop_front()
        {
            self.is_stale.unmark(page);
            self.prepare_page(rows, page);
            self.owed_rows = self.owed_rows.saturating_sub(page_rows);
        }
    }

    fn prepare_page<R: Encode>(&mut self, rows: &[R], page: u32) {
        let bytes = self.prepared.entry(page).or_default();
        bytes.clear();
        bytes.reserve(
            rows.first().map_or(0, |row| row.to_bytes().len() + 1) * self.rows_per_page as usize,
        );
        encode_page(rows, self.rows_per_page, page, bytes);
    }

    fn encode_patches(&mut self, rows: &[impl Encode], changed: &[u32]) {
        let mut changed = changed.iter().peekable();
        while changed.peek().is_some() {
            let mut bytes = Vec::new();
            while let Some(number) = changed.next_if(|_| bytes.len() < PATCH_BYTES) {
                number.encode(&mut bytes);
                rows[*number as usize].encode(&mut bytes);
            }
            bytes.shrink_to_fit();
            self.prepared.insert(FIRST_PATCH_PAGE + self.next, bytes);
            self.next += 1;
        }
    }
}

fn decode_row<R: Decode>(reader: &mut Reader<'_>) -> Result<(u32, R), DecodeError> {
    Ok((u32::decode(reader)?, R::decode(reader)?))
}
