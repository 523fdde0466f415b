//! Checks that a duplicate has the same content as its original, before the caller gets the
//! receipt.
//!
//! A chain remembers only 56 bits of a content's hash. An attacker who makes both contents finds
//! two with the same 56 bits within seconds (parallel collision search: van Oorschot and Wiener,
//! Journal of Cryptology 12, 1999). The second payment never executes, but its receipt in the block
//! calls it a replay of the first. The archive has both contents. If they differ, the receipt
//! becomes `id_reused`.
//!
//! A batch may repeat payments from thousands of blocks, and all of them must be read. So the check
//! has a thread of its own and leaves the other readers theirs, and it has a time limit.

use std::time::Duration;

use tokio::time::timeout;
use tributary_chain::Batch;
use tributary_chain::terms::{Purpose, Terms};
use tributary_decisions::router::request_part::payment_index;
use tributary_ledger::outcome::Subject;
use tributary_types::{BlockHeight, Position};
use tributary_wire::node::{NodeError, Submitted};

use super::archive_reads::{ArchiveReads, Wanted};
use crate::chain::ChainHandle;
use crate::history::archive::block::Block;
use crate::history::archive::blocks::BlockReader;
use crate::history::archive::history::{self, ReadError};

/// One item of a batch that its receipt calls a replay.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Duplicate {
    /// Position of the original's outcome.
    first: Position,
    /// Index of its own outcome in the batch's block.
    own: u32,
    /// Index of its receipt in the batch.
    receipt: usize,
}

/// Threads for these checks, besides those that read the archive for others.
pub const COMPARE_THREADS: usize = 1;
/// Time limit of the check, its wait for a thread included. Shorter than routers wait for a reply.
const COMPARE_WAIT: Duration = Duration::from_millis(3_000);

/// Runs the duplicate checks.
#[derive(Debug)]
pub struct DuplicateCheck {
    /// Never full: it has room for every batch that the node admits.
    reads: ArchiveReads,
}

impl DuplicateCheck {
    /// Checks at most `batches_max` batches at once.
    #[must_use]
    pub fn new(batches_max: usize) -> Self {
        Self { reads: ArchiveReads::new(batches_max, COMPARE_THREADS) }
    }

    /// The indexes of a batch's duplicates of different content, ascending.
    ///
    /// # Errors
    /// [`NodeError::NotCompared`] if the blocks cannot be read, or not in time.
    pub async fn compare(
        &self,
        chain: &ChainHandle,
        submitted: &Submitted,
        keyed: &[usize],
    ) -> Result<Vec<u32>, NodeError> {
        let mut duplicates = duplicates_of(submitted);
        duplicates.retain(|duplicate| keyed.binary_search(&duplicate.receipt).is_err());
        if duplicates.is_empty() {
            return Ok(Vec::new());
        }
        let (reader, height) = (chain.reader.clone(), submitted.height);
        let read = move |wanted: &Wanted| with_other_content(&reader, height, &duplicates, wanted);
        let reason = match timeout(COMPARE_WAIT, self.reads.run(chain, read)).await {
            Ok(Ok(mut other)) => {
                other.sort_unstable();
                return Ok(other.into_iter().map(payment_index).collect());
            }
            Ok(Err(error)) => error.to_string(),
            Err(_) => format!("the check takes longer than {COMPARE_WAIT:?}"),
        };
        tracing::warn!(chain = %chain.chain, "duplicate check failed: {reason}");
        Err(NodeError::NotCompared)
    }
}

/// The indexes of the receipts of payments with a key, ascending. They need no check: the chain
/// keeps 128 bits of their content's hash.
#[must_use]
pub fn keyed_items(batch: &Batch) -> Vec<usize> {
    let keyed = batch.terms.iter().filter(|entry| entry.terms.key.is_some());
    keyed.map(|entry| batch.operations.len() + entry.payment as usize).collect()
}

/// The duplicates of a batch, in the order of their originals, so that each block is read once.
fn duplicates_of(submitted: &Submitted) -> Vec<Duplicate> {
    let receipts = (submitted.first_index..).zip(&submitted.receipts).enumerate();
    let duplicates = receipts.filter_map(|(receipt, (own, it))| {
        let first = it.first()?;
        Some(Duplicate { first, own, receipt })
    });
    let mut duplicates: Vec<_> = duplicates.collect();
    duplicates.sort_unstable();
    duplicates
}

/// The receipts of the duplicates whose original has different content. `height` is the block of
/// the batch.
fn with_other_content(
    reader: &BlockReader,
    height: BlockHeight,
    duplicates: &[Duplicate],
    wanted: &Wanted,
) -> Result<Vec<usize>, ReadError> {
    let own = history::block(reader, height)?;
    let mut other = Vec::new();
    for of_block in duplicates.chunk_by(|a, b| a.first.height() == b.first.height()) {
        if !wanted.is_wanted() {
            return Err(ReadError::Abandoned);
        }
        let block = history::block(reader, of_block[0].first.height())?;
        for duplicate in of_block {
            let repeated = subject(&block, duplicate.first.index());
            if repeated.is_none()
                || repeated != subject(&own, duplicate.own)
                || !has_terms(&block, duplicate.first.index(), own.terms(duplicate.own))
            {
                other.push(duplicate.receipt);
            }
        }
    }
    Ok(other)
}

/// Whether the item at `index` had these terms. Of a late outcome, the receipt tells what matters.
fn has_terms(block: &Block, index: u32, terms: Option<&Terms>) -> bool {
    let Some((Subject::Payment(record), receipt)) = block.outcome(index) else { return true };
    if !block.is_late(index) {
        let content = |terms: Option<&Terms>| terms.map(|terms| terms.content(record));
        return content(block.terms(index)) == content(terms);
    }
    // Only these can have been pending.
    let can_be_late = terms.is_none_or(|it| {
        matches!(it.purpose, Purpose::Plain | Purpose::Refund(_) | Purpose::Exchange(_))
    });
    let link = terms.and_then(|terms| terms.link(record.parse().ok()?.id));
    can_be_late && (receipt.code.is_refused() || receipt.link() == link)
}

/// The payment or operation of an outcome; `None` if the block has none at that index.
fn subject(block: &Block, index: u32) -> Option<Subject<'_>> {
    block.outcome(index).map(|(subject, _)| subject)
}

#[cfg(test)]
mod tests {
    use tributary_types::payment::Payment;
    use tributary_types::{Amount, ChainId, OutcomeCode, PaymentId, Receipt, TimeMs};

    use super::*;
    use crate::history::archive::block::samples::{
        committed, payment, replica_with, stored_block, stored_block_of,
    };

    /// Height of the batch's block.
    const OWN: BlockHeight = BlockHeight::new(5);

    fn id(number: u8) -> PaymentId {
        PaymentId::new(TimeMs::new(1), [number; 10])
    }

    fn at(height: u64, index: u32) -> Position {
        Position::new(BlockHeight::new(height), index).unwrap()
    }

    fn duplicate(first: Position) -> Receipt {
        Receipt::repeating(OutcomeCode::Committed, first)
    }

    /// Block 1 has payments 1 and 2, block 2 a late outcome of payment 3. Block 5 has one payment
    /// of another batch and then `again`, each a duplicate of the outcome at the given position.
    fn world(again: &[(Payment, Position)]) -> (BlockReader, Vec<Duplicate>) {
        let refused = Receipt::refused(OutcomeCode::Malformed, Amount::ZERO);
        let items = again.iter().map(|(payment, first)| (*payment, duplicate(*first)));
        let items = [(payment(id(9)), refused)].into_iter().chain(items);
        let reader = replica_with(&[
            stored_block(1, 1, vec![committed(id(1)), committed(id(2))], vec![]),
            stored_block(2, 2, vec![], vec![committed(id(3))]),
            stored_block_of(5, 5, items.collect(), vec![]),
        ]);
        let duplicates = duplicates_of(&Submitted {
            chain: ChainId::new(1),
            height: OWN,
            first_index: 1,
            receipts: again.iter().map(|(_, first)| duplicate(*first)).collect(),
        });
        (reader, duplicates)
    }

    fn other(again: &[(Payment, Position)]) -> Vec<usize> {
        let (reader, duplicates) = world(again);
        assert_eq!(duplicates.len(), again.len());
        with_other_content(&reader, OWN, &duplicates, &Wanted::default()).unwrap()
    }

    #[test]
    fn a_resubmitted_payment_is_a_duplicate() {
        let again = [2, 1, 3].map(|number| payment(id(number)));
        let firsts = [at(1, 1), at(1, 0), at(2, 0)];
        let again: Vec<_> = again.into_iter().zip(firsts).collect();
        assert_eq!(other(&again), Vec::<usize>::new());
    }

    #[test]
    fn other_content_under_the_same_id_is_none() {
        let more = Payment { amount: Amount::new(6), ..payment(id(2)) };
        let again = [(payment(id(1)), at(1, 0)), (more, at(1, 1)), (payment(id(3)), at(2, 0))];
        assert_eq!(other(&again), [1]);
    }

    #[test]
    fn a_duplicate_of_one_of_the_same_batch_is_compared_within_it() {
        let more = Payment { amount: Amount::new(6), ..payment(id(1)) };
        let again = [(more, at(5, 2)), (more, at(5, 1)), (payment(id(1)), at(5, 1))];
        assert_eq!(other(&again), [2]);
    }

    #[test]
    fn a_duplicate_of_a_missing_outcome_is_refused() {
        assert_eq!(other(&[(payment(id(1)), at(1, 7))]), [0]);
    }

    #[test]
    fn a_block_that_is_not_here_is_missing() {
        let (reader, duplicates) = world(&[(payment(id(1)), at(3, 0))]);
        let found = with_other_content(&reader, OWN, &duplicates, &Wanted::default());
        assert!(matches!(found, Err(ReadError::Missing { .. })), "{found:?}");
    }

    #[test]
    fn only_duplicates_are_looked_at() {
        let receipts = vec![Receipt::refused(OutcomeCode::Committed, Amount::new(1)); 3];
        let (chain, height) = (ChainId::new(1), OWN);
        assert!(duplicates_of(&Submitted { chain, height, first_index: 0, receipts }).is_empty());
    }

    #[test]
    fn the_same_record_with_other_terms_is_other_content() {
        use crate::history::archive::block::samples::{committed, stored_block};
        let id = tributary_types::PaymentId::of_bits(tributary_types::TimeMs::new(1), 1);
        let mut block =
            Block::decode(&stored_block(1, 1, vec![committed(id)], vec![committed(id)])).unwrap();
        let capture = |hold| Terms::new(None, Purpose::Capture(id.leg(hold)));
        block.body.batches[0]
            .terms
            .push(tributary_chain::terms::PaymentTerms { payment: 0, terms: capture(1) });
        let same = |index| {
            [None, Some(capture(1)), Some(capture(2))]
                .map(|it| has_terms(&block, index, it.as_ref()))
        };
        assert_eq!([same(0), same(1)], [[false, true, false], [true, false, false]]);
    }
}
