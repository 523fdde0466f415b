//! Finds an account's last entry before a block, where a page of a past period begins.
//!
//! It follows the links from the next mark, or from the newest entry. That way is long for a busy
//! account whose blocks are not marked yet. But such an account has an entry soon after the period,
//! so the blocks there are searched in turn with the links.

use tributary_ledger::outcome::Subject;
use tributary_types::{AccountClass, AccountId, BlockHeight, Position, TimeMs};
use tributary_wire::history::HistoryEnd;
use tributary_wire::query::{HistoryEntry, PAGE_ENTRIES_MAX};

use super::marker::ENTRIES_PER_MARK;
use super::{Marks, Nearest};
use crate::history::archive::block::Block;
use crate::history::archive::blocks::BlockReader;
use crate::history::archive::history::{self, BLOCKS_PER_PAGE_MAX, ReadError};
use crate::history::packs::Downloads;

/// The history of one account on one chain, as of one block.
#[derive(Debug, Clone, Copy)]
pub struct History<'a> {
    pub reader: &'a BlockReader,
    pub marks: &'a Marks,
    pub account: AccountId,
    /// The account's newest entry.
    pub newest: Position,
    /// The chain's newest block.
    pub last: BlockHeight,
}

impl History<'_> {
    /// Up to `limit` entries before `end`. The page ends with the first one before `since`.
    ///
    /// # Errors
    /// [`ReadError`], also if `end` is no entry of the account.
    pub fn page(
        &self,
        since: TimeMs,
        end: Option<HistoryEnd>,
        limit: u32,
    ) -> Result<Vec<HistoryEntry>, ReadError> {
        let start = end.map_or(Ok(self.newest), |end| self.page_start(end))?;
        history::page(
            self.reader,
            &self.account,
            start,
            since,
            limit.min(PAGE_ENTRIES_MAX) as usize,
        )
    }

    /// The entry at which a page before `end` begins. It is a later one if the way is too long for
    /// one read, but never an earlier one.
    fn page_start(&self, end: HistoryEnd) -> Result<Position, ReadError> {
        let Self { reader, account, last, .. } = *self;
        match end {
            HistoryEnd::Entry(position) if position.height() > last => {
                Err(ReadError::NotAnEntry { position, account })
            }
            HistoryEnd::Entry(position) => history::before(reader, &account, position),
            _ if self.newest.is_none() => Ok(Position::NONE),
            HistoryEnd::Block(height) => self.last_before(height),
            // If blocks are missing, this height may be too high. That only makes the page begin later.
            HistoryEnd::Time(time) => match reader.first_height_from(time, last)? {
                Some(height) => self.last_before(height),
                None => Ok(self.newest),
            },
        }
    }

    /// As [`History::page_start`]. The entry is the account's last in its block.
    pub(super) fn last_before(&self, end: BlockHeight) -> Result<Position, ReadError> {
        let end = end.max(BlockHeight::new(1));
        if self.newest.height() < end {
            return Ok(self.newest);
        }
        // The steps along the links at which a block after the period is searched too.
        let (mut next, searching) = match self.marks.nearest(self.reader.chain(), self.account, end)
        {
            Nearest::After(mark) if mark.last.height() <= self.last => match self.account.class() {
                // A merchant's mark is further away only where the marks are thinned.
                AccountClass::Hf => (mark.last, ENTRIES_PER_MARK + 1..u64::MAX),
                _ => (mark.last, 0..1),
            },
            _ => (self.newest, 0..u64::MAX),
        };
        for step in 0..BLOCKS_PER_PAGE_MAX as u64 {
            let height = BlockHeight::new(end.get() + step.saturating_sub(searching.start));
            if searching.contains(&step) && height < next.height() {
                let block = self.reader.block(height)?;
                next = block.and_then(|it| link_out_of(&it, self.account)).unwrap_or(next);
            }
            if next.height() < end || Downloads::are_late() {
                break;
            }
            let height = next.height();
            while next.height() == height {
                next = history::before(self.reader, &self.account, next)?;
            }
        }
        Ok(next)
    }
}

/// The account's last entry before a block, if the block has a link to it.
fn link_out_of(block: &Block, account: AccountId) -> Option<Position> {
    block.outcomes.iter(&block.body).find_map(|(subject, receipt)| {
        let Subject::Payment(record) = subject else { return None };
        let side = record.account_numbers().iter().position(|it| *it == account.get())?;
        let link = [receipt.previous_debit, receipt.previous_credit][side];
        (!link.is_none() && link.height() < block.header.height).then_some(link)
    })
}
