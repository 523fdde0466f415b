//! Pages of blocks for an explorer. Of accounts they show only the rows that the reader may read.

use tributary_chain::body::BODY_BATCHES_MAX;
use tributary_chain::message::Statement;
use tributary_chain::{Batch, Body, Message};
use tributary_decisions::rights::Reader;
use tributary_ledger::outcome::BlockOutcomes;
use tributary_replica::store::StoredBlock;
use tributary_types::codec::{self, Decode as _, DecodeError, decode_exact};
use tributary_types::{BlockHeight, ChainId};
use tributary_wire::blocks::{BlockView, BlocksFrom, PAGE_BLOCKS_MAX, StatementView, WantedRows};

use crate::history::archive::block::corrupt_block;
use crate::history::archive::blocks::BlockReader;
use crate::history::archive::history::ReadError;

/// A page ends with the block that brings its outcomes and rows to this number.
const ITEMS_PER_PAGE_MAX: u64 = 200_000;

/// Up to `limit` consecutive blocks, none after `last`.
pub fn page(
    blocks: &BlockReader,
    (reader, rows): (Reader, WantedRows),
    from: BlocksFrom,
    last: BlockHeight,
    limit: u32,
) -> Result<Vec<BlockView>, ReadError> {
    let upwards = |first: BlockHeight| Box::new(first.get().max(1)..=last.get());
    let heights: Box<dyn Iterator<Item = u64>> = match from {
        BlocksFrom::Height(first) => upwards(first),
        BlocksFrom::Time(time) => {
            upwards(blocks.first_height_from(time, last)?.unwrap_or(last.next()))
        }
        BlocksFrom::Before(end) => Box::new((1..end.min(last.next()).get()).rev()),
        BlocksFrom::Newest => Box::new((1..=last.get()).rev()),
    };
    let limit = limit.min(if rows == WantedRows::All { 1 } else { PAGE_BLOCKS_MAX });
    let (mut page, mut items) = (Vec::new(), 0);
    for height in heights.take(limit as usize) {
        let (chain, height) = (blocks.chain(), BlockHeight::new(height));
        let block = blocks.stored(height)?.ok_or(ReadError::Missing { chain, height })?;
        let view = view(&block, reader, rows)
            .map_err(|error| corrupt_block(&block.header, error.to_string()))?;
        items += view.outcomes + view.statements.iter().map(|it| it.row_count).sum::<u64>();
        page.push(view);
        if items >= ITEMS_PER_PAGE_MAX {
            break;
        }
    }
    Ok(page)
}

/// The gateway's index asks for every block, so batches are only counted.
fn view(block: &StoredBlock, reader: Reader, rows: WantedRows) -> Result<BlockView, DecodeError> {
    let mut body = codec::Reader::new(&block.body);
    let deliveries = Body::decode_up_to_batches(&mut body)?.deliveries;
    let batches = body.count("batches", BODY_BATCHES_MAX, Batch::BYTES_MIN)?;
    let outcomes: BlockOutcomes = decode_exact(&block.outcomes)?;
    let messages = deliveries.iter().flat_map(|it| it.messages.iter().map(|m| (it.source(), m)));
    let statements = messages.clone().filter_map(|(source, message)| match message {
        Message::Statement(it) => Some(statement(source, it, reader, rows)),
        _ => None,
    });
    Ok(BlockView {
        header: block.header.clone(),
        batches: batches as u64,
        outcomes: (outcomes.receipts.len() + outcomes.late.len()) as u64,
        messages: messages.count() as u64,
        statements: statements.collect(),
    })
}

fn statement(source: ChainId, of: &Statement, reader: Reader, rows: WantedRows) -> StatementView {
    let wanted = match rows {
        WantedRows::None => &[][..],
        WantedRows::All => &of.rows,
        WantedRows::Of(account) => {
            let found = of.rows.binary_search_by_key(&account, |row| row.account);
            found.map_or(&[][..], |index| &of.rows[index..=index])
        }
    };
    let Statement { epoch, first_height, last_height, time, .. } = *of;
    let rows = wanted.iter().filter(|row| reader.covers(row.account)).copied().collect();
    let row_count = of.rows.len() as u64;
    StatementView { source, epoch, first_height, last_height, time, row_count, rows }
}

#[cfg(test)]
mod tests {
    use tributary_chain::message::StatementRow;
    use tributary_types::{AccountClass, AssetId, Hash, InstitutionId, TimeMs};

    use super::*;
    use crate::history::archive::block::samples::{account, replica_with, stored_block};

    #[test]
    fn pages_go_up_or_down_and_end_at_the_last_block() {
        let blocks =
            replica_with(&[1, 2, 3, 4].map(|it| stored_block(it, 10 * it, vec![], vec![])));
        let heights = |from, rows| {
            let page = page(&blocks, (Reader::Public, rows), from, BlockHeight::new(3), 2).unwrap();
            page.iter().map(|it| it.header.height.get()).collect::<Vec<_>>()
        };
        let (at, none) = (BlockHeight::new, WantedRows::None);
        assert_eq!(heights(BlocksFrom::Height(at(0)), none), [1, 2]);
        assert_eq!(heights(BlocksFrom::Height(at(u64::MAX)), none), [0; 0]);
        assert_eq!(heights(BlocksFrom::Time(TimeMs::new(21)), none), [3]);
        assert_eq!(heights(BlocksFrom::Before(at(2)), none), [1]);
        assert_eq!(heights(BlocksFrom::Before(at(u64::MAX)), none), [3, 2]);
        assert_eq!(heights(BlocksFrom::Newest, WantedRows::All), [3]);
        assert!(blocks.cached(at(3)).is_none());
    }

    #[test]
    fn a_reader_gets_no_row_of_a_stranger() {
        let mut merchants = ["one", "two"].map(|name| account(AccountClass::Hf, name));
        merchants.sort();
        let row =
            |account| StatementRow { account, asset: AssetId::new(1), counters: <_>::default() };
        let (height, time) = Default::default();
        let (first_height, last_height, rows) = (height, height, merchants.map(row).into());
        let whole =
            Statement { epoch: 1, first_height, last_height, time, previous: Hash::ZERO, rows };
        let seen = |reader, rows| {
            let view = statement(ChainId::new(1), &whole, reader, rows);
            view.rows.iter().map(|row| row.account).collect::<Vec<_>>()
        };
        let [own, other] = merchants;
        assert_eq!(seen(Reader::Merchant(own), WantedRows::All), [own]);
        assert_eq!(seen(Reader::Merchant(own), WantedRows::Of(other)), []);
        assert_eq!(seen(Reader::Unrestricted, WantedRows::Of(other)), [other]);
        assert_eq!(seen(Reader::Institution(InstitutionId::MAX), WantedRows::All), []);
    }
}
