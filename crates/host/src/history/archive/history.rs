//! The history of an account, newest first. Each receipt links to the account's previous entry.

use std::sync::Arc;

use thiserror::Error;
use tributary_ledger::outcome::Subject;
use tributary_replica::store::StorageFault;
use tributary_types::{AccountId, BlockHeight, ChainId, Position, TimeMs};
use tributary_wire::query::HistoryEntry;

use crate::history::archive::block::{Block, previous_entry};
use crate::history::archive::blocks::BlockReader;
use crate::history::packs::Downloads;

/// Most blocks read for one page. A page that would need more, or whose downloads take too long, is
/// shorter. It is never empty while there are entries.
pub const BLOCKS_PER_PAGE_MAX: usize = 256;

/// Why a read of the archive failed.
#[derive(Debug, Error)]
pub enum ReadError {
    #[error("{0}")]
    Storage(#[from] StorageFault),
    /// A snapshot took this replica past the block, and it has not been fetched yet.
    #[error("block {height} of chain {chain} is not in this replica's archive")]
    Missing { chain: ChainId, height: BlockHeight },
    /// The next header whose certificate is here is further away than a proof may reach.
    #[error("the certificate of block {height} of chain {chain} is not in this replica's archive")]
    Uncertified { chain: ChainId, height: BlockHeight },
    #[error("{position:?} is no entry in the history of {account}")]
    NotAnEntry { position: Position, account: AccountId },
    #[error("the chain has not reached {0}: is this a cursor of another cluster?")]
    NotYet(Position),
    #[error("the caller has left")]
    Abandoned,
}

/// # Errors
/// [`ReadError::Missing`] if this replica lacks the block.
pub fn block(reader: &BlockReader, height: BlockHeight) -> Result<Arc<Block>, ReadError> {
    let chain = reader.chain();
    reader.block(height)?.ok_or(ReadError::Missing { chain, height })
}

/// Up to `limit` entries, from `newest` on. `newest` is an entry or [`Position::NONE`]. The page
/// ends with the first entry before `since`.
pub fn page(
    reader: &BlockReader,
    account: &AccountId,
    newest: Position,
    since: TimeMs,
    limit: usize,
) -> Result<Vec<HistoryEntry>, ReadError> {
    let mut entries = Vec::new();
    let mut next = newest;
    let (mut height, mut blocks) = (None, 0);
    while entries.len() < limit && !next.is_none() {
        if height.replace(next.height()) != Some(next.height()) {
            blocks += 1;
            if blocks > BLOCKS_PER_PAGE_MAX || blocks > 1 && Downloads::are_late() {
                break;
            }
        }
        let (entry, previous) = entry(reader, account, next)?;
        next = if entry.time < since { Position::NONE } else { previous };
        entries.push(entry);
    }
    Ok(entries)
}

/// The entry before `position`.
///
/// # Errors
/// [`ReadError`], also if `position` is no entry of that account.
pub fn before(
    reader: &BlockReader,
    account: &AccountId,
    position: Position,
) -> Result<Position, ReadError> {
    entry(reader, account, position).map(|(_, previous)| previous)
}

/// The entry at a position, and the position of the one before it.
pub(super) fn entry(
    reader: &BlockReader,
    account: &AccountId,
    position: Position,
) -> Result<(HistoryEntry, Position), ReadError> {
    let block = block(reader, position.height())?;
    let not_an_entry = || ReadError::NotAnEntry { position, account: *account };
    let (subject, receipt) = block.outcome(position.index()).ok_or_else(not_an_entry)?;
    let payment = match subject {
        Subject::Payment(record) => record.parse().map_err(|_| not_an_entry())?,
        Subject::Operation(_) => return Err(not_an_entry()),
    };
    let previous = previous_entry(&payment, receipt, account).ok_or_else(not_an_entry)?;
    if !leads_back(&block, position, previous) {
        return Err(not_an_entry());
    }
    let entry = HistoryEntry { position, time: block.header.time, payment, receipt: *receipt };
    Ok((entry, previous))
}

/// Whether a link leads back in the order of execution. Within a block that is the order of the
/// outcomes, with one exception: an outcome decided by a delivery is numbered after the body's
/// items but happens before them.
fn leads_back(block: &Block, position: Position, previous: Position) -> bool {
    let is_in_block = previous.height() == position.height();
    let is_later = is_in_block && block.is_late(previous.index());
    previous < position || is_later && !block.is_late(position.index())
}

#[cfg(test)]
mod tests {
    use tributary_ledger::outcome::BlockOutcomes;
    use tributary_types::codec::decode_exact;
    use tributary_types::{AccountClass, Encode as _, PaymentId};

    use super::*;
    use crate::history::archive::block::samples::{account, committed, replica_with, stored_block};

    fn at(height: u64, index: u32) -> Position {
        Position::new(BlockHeight::new(height), index).unwrap()
    }

    /// Block 1 has one payment, block 2 has two and a late one. `links` are the previous entries of
    /// those three.
    fn reader(links: [Position; 3]) -> BlockReader {
        let id = |number| committed(PaymentId::new(TimeMs::new(1), [number; 10]));
        let mut second = stored_block(2, 2, vec![id(2), id(3)], vec![id(4)]);
        let mut outcomes: BlockOutcomes = decode_exact(&second.outcomes).unwrap();
        outcomes.receipts[0].previous_debit = links[0];
        outcomes.receipts[1].previous_debit = links[1];
        outcomes.late[0].1.previous_debit = links[2];
        second.outcomes = outcomes.to_bytes().into();
        replica_with(&[stored_block(1, 1, vec![id(1)], vec![]), second])
    }

    fn positions(links: [Position; 3], newest: Position) -> Result<Vec<Position>, ReadError> {
        let payer = account(AccountClass::User, "payer");
        let entries = page(&reader(links), &payer, newest, TimeMs::new(0), 10)?;
        Ok(entries.into_iter().map(|entry| entry.position).collect())
    }

    #[test]
    fn outcomes_of_deliveries_come_before_the_items_of_their_block() {
        let found = positions([at(2, 2), at(2, 0), at(1, 0)], at(2, 1)).unwrap();
        assert_eq!(found, [at(2, 1), at(2, 0), at(2, 2), at(1, 0)]);
    }

    #[test]
    fn outcomes_at_the_end_of_a_block_come_after_its_items() {
        let found = positions([at(1, 0), at(2, 0), at(2, 1)], at(2, 2)).unwrap();
        assert_eq!(found, [at(2, 2), at(2, 1), at(2, 0), at(1, 0)]);
    }

    #[test]
    fn a_link_that_leads_nowhere_or_forward_is_refused() {
        for links in [
            [at(2, 0), at(2, 0), at(1, 0)],
            [at(2, 1), at(2, 0), at(1, 0)],
            [at(3, 0), at(2, 0), at(1, 0)],
            [at(2, 2), at(2, 0), at(2, 2)],
            [at(2, 2), at(2, 0), at(1, 1)],
        ] {
            let refused = positions(links, at(2, 1));
            assert!(matches!(refused, Err(ReadError::NotAnEntry { .. })), "{links:?}: {refused:?}");
        }
    }
}
