//! A merchant's totals before a time: those of the nearest mark, and the entries in between.

use tributary_types::{BlockHeight, Position, TimeMs};
use tributary_wire::history::HistoryTotals;
use tributary_wire::query::HistoryEntry;

use super::seek::History;
use super::{Mark, Nearest};
use crate::history::archive::history::{self, ReadError};

/// Most that is read between a mark and a time. Only the way from a head can be that long.
const WAY_BLOCKS_MAX: usize = 512;
const WAY_ENTRIES_MAX: usize = 100_000;

impl History<'_> {
    /// For each of the ascending `times`, the totals of the entries before it, in blocks up to
    /// `last`. `None` if the marks are too far behind.
    ///
    /// # Errors
    /// [`ReadError`].
    pub fn totals(
        &self,
        times: &[TimeMs],
        last: BlockHeight,
        is_wanted: &dyn Fn() -> bool,
    ) -> Result<Option<Vec<HistoryTotals>>, ReadError> {
        let last = last.min(self.last);
        let (mut all, mut later) = (Vec::with_capacity(times.len()), None);
        for time in times.iter().rev() {
            if !is_wanted() {
                return Err(ReadError::Abandoned);
            }
            let end = self.reader.first_height_from(*time, last)?.unwrap_or(last.next());
            // The search passes over blocks that this replica lacks, and they can be of that time.
            if let Some(before @ 1..) = end.get().checked_sub(1)
                && !self.reader.has(BlockHeight::new(before))?
            {
                return Ok(None);
            }
            later = self.state_before(end.max(BlockHeight::new(1)), later)?;
            let Some(Mark { totals, .. }) = later else { return Ok(None) };
            all.push(totals);
        }
        all.reverse();
        Ok(Some(all))
    }

    /// `later` is the state before this block or a later one.
    fn state_before(
        &self,
        end: BlockHeight,
        later: Option<Mark>,
    ) -> Result<Option<Mark>, ReadError> {
        let after = match (self.marks.nearest(self.reader.chain(), self.account, end), later) {
            (Nearest::After(mark), Some(later)) if later.last < mark.last => later,
            (Nearest::After(mark), _) | (Nearest::Before(_), Some(mark)) => mark,
            (Nearest::Before(mark), None) => return self.state_after(mark, end),
        };
        let mut between = HistoryTotals::default();
        let last = self.walk(after.last, end, |entry| {
            between.add(self.account, &entry.payment, &entry.receipt);
        })?;
        Ok(last.zip(after.totals.without(&between)).map(|(last, totals)| Mark { last, totals }))
    }

    /// Adds the entries between an earlier state and a block.
    fn state_after(&self, earlier: Mark, end: BlockHeight) -> Result<Option<Mark>, ReadError> {
        let (last, mut totals) = (self.last_before(end)?, earlier.totals);
        if last.height() >= end {
            return Ok(None);
        }
        let reached = self.walk(last, earlier.last.height().next(), |entry| {
            totals.add(self.account, &entry.payment, &entry.receipt);
        })?;
        Ok((reached == Some(earlier.last)).then_some(Mark { last, totals }))
    }

    /// Visits the entries from `next` back to the block `first`, and returns the entry before them.
    /// `None` if they are too many.
    fn walk(
        &self,
        mut next: Position,
        first: BlockHeight,
        mut visit: impl FnMut(&HistoryEntry),
    ) -> Result<Option<Position>, ReadError> {
        let (mut blocks, mut entries) = (0, 0);
        while next.height() >= first {
            if blocks == WAY_BLOCKS_MAX || entries == WAY_ENTRIES_MAX {
                return Ok(None);
            }
            let (entry, previous) = history::entry(self.reader, &self.account, next)?;
            visit(&entry);
            blocks += usize::from(previous.height() != next.height());
            (next, entries) = (previous, entries + 1);
        }
        Ok(Some(next))
    }
}
