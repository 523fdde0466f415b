//! The holds that voids name. A void's receipt has only the released amount, so they are read from
//! the terms in its block.

use tributary_chain::terms::Purpose;
use tributary_decisions::rights::Reader;
use tributary_ledger::outcome::Subject;
use tributary_types::{BlockHeight, PaymentId, Position};

use crate::history::archive::block::Block;
use crate::history::archive::blocks::BlockReader;
use crate::history::archive::history::{self, ReadError};

/// For each position in blocks up to `last`, the hold of a void that `reader` may read.
pub fn holds(
    blocks: &BlockReader,
    reader: Reader,
    positions: &[Position],
    last: BlockHeight,
    is_wanted: &dyn Fn() -> bool,
) -> Result<Vec<Option<PaymentId>>, ReadError> {
    let mut holds = Vec::with_capacity(positions.len());
    for of_block in positions.chunk_by(|a, b| a.height() == b.height()) {
        let height = of_block[0].height();
        if height > last || height.get() == 0 {
            return Err(ReadError::NotYet(of_block[0]));
        }
        if !is_wanted() {
            return Err(ReadError::Abandoned);
        }
        let block = history::block(blocks, height)?;
        holds.extend(of_block.iter().map(|at| hold(&block, reader, at.index())));
    }
    Ok(holds)
}

fn hold(block: &Block, reader: Reader, index: u32) -> Option<PaymentId> {
    let (Subject::Payment(record), _) = block.outcome(index)? else { return None };
    let Purpose::Void(hold) = block.terms(index)?.purpose else { return None };
    let void = record.parse().ok()?;
    (reader.covers(void.debit) || reader.covers(void.credit)).then_some(hold)
}

#[cfg(test)]
mod tests {
    use tributary_chain::terms::{PaymentTerms, Terms};
    use tributary_types::{AccountClass, InstitutionId, TimeMs};

    use super::*;
    use crate::history::archive::block::samples::{account, committed, replica_with, stored_block};

    fn id(number: u8) -> PaymentId {
        PaymentId::new(TimeMs::new(1), [number; 10])
    }

    #[test]
    fn only_a_party_of_a_void_learns_its_hold() {
        let stored = stored_block(1, 1, vec![committed(id(1)), committed(id(2))], vec![]);
        let mut block = Block::decode(&stored).unwrap();
        let terms = Terms::new(None, Purpose::Void(id(9)));
        block.body.batches[0].terms.push(PaymentTerms { payment: 1, terms });
        let [shop, other] =
            ["shop", "other"].map(|name| Reader::Merchant(account(AccountClass::Hf, name)));
        assert_eq!([0, 1, 2].map(|index| hold(&block, shop, index)), [None, Some(id(9)), None]);
        for stranger in [other, Reader::Institution(InstitutionId::MAX), Reader::Public] {
            assert_eq!(hold(&block, stranger, 1), None);
        }
    }

    #[test]
    fn a_block_that_the_chain_does_not_have_is_refused() {
        let blocks = replica_with(&[stored_block(1, 1, vec![committed(id(1))], vec![])]);
        let read = |height| {
            let at = Position::new(BlockHeight::new(height), 0).unwrap();
            holds(&blocks, Reader::Unrestricted, &[at], BlockHeight::new(1), &|| true)
        };
        assert_eq!(read(1).unwrap(), [None]);
        assert!([0, 2].into_iter().all(|height| matches!(read(height), Err(ReadError::NotYet(_)))));
    }
}
