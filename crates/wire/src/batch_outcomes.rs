//! A node's reply to a batch, checked and read as one outcome for each item.

use std::ops::Range;

use tributary_types::Position;

use crate::node::Submitted;
use crate::router::Outcome;

/// The outcomes of a batch: those of all operations, then those of all payments. Each has a valid
/// [`Position`].
#[derive(Debug)]
pub struct BatchOutcomes {
    submitted: Submitted,
    /// Whether the chain's validators are not trusted. One of them may execute the batch again.
    pub may_run_again: bool,
}

impl BatchOutcomes {
    /// Checks the reply of a node. `None` if an outcome would have an index beyond the limit of a
    /// block.
    #[must_use]
    pub fn new(submitted: Submitted) -> Option<Self> {
        let count = u32::try_from(submitted.receipts.len()).ok()?;
        let end = submitted.first_index.checked_add(count)?;
        Position::new(submitted.height, end.saturating_sub(1))?;
        Some(Self { submitted, may_run_again: false })
    }

    /// The reply as the node sent it.
    #[must_use]
    pub fn into_submitted(self) -> Submitted {
        self.submitted
    }

    /// The outcomes at these positions of the batch.
    pub fn outcomes(&self, range: Range<usize>) -> impl Iterator<Item = Outcome> {
        let Submitted { chain, height, first_index, receipts } = &self.submitted;
        let indices = (*first_index..).skip(range.start);
        indices.zip(&receipts[range]).map(|(index, receipt)| {
            let position = Position::new(*height, index).expect("`new` checked the last position");
            Outcome { chain: *chain, position, receipt: *receipt }
        })
    }

    /// All outcomes of the batch.
    pub fn all(&self) -> impl Iterator<Item = Outcome> {
        self.outcomes(0..self.submitted.receipts.len())
    }
}

#[cfg(test)]
mod tests {
    use tributary_types::{Amount, BlockHeight, ChainId, OutcomeCode, Receipt};

    use super::*;

    fn submitted(first_index: u32, count: u32) -> Submitted {
        let receipt = |n| Receipt::refused(OutcomeCode::AmountZero, Amount::new(u128::from(n)));
        let receipts = (0..count).map(receipt).collect();
        Submitted { chain: ChainId::new(5), height: BlockHeight::new(7), first_index, receipts }
    }

    #[test]
    fn outcomes_have_consecutive_positions() {
        let batch = BatchOutcomes::new(submitted(100, 6)).unwrap();
        let index_and_detail = |outcome: Outcome| {
            assert_eq!(
                (outcome.chain, outcome.position.height()),
                (ChainId::new(5), BlockHeight::new(7))
            );
            (outcome.position.index(), outcome.receipt.detail.get())
        };
        assert_eq!(batch.all().map(index_and_detail).count(), 6);
        let some: Vec<_> = batch.outcomes(3..5).map(index_and_detail).collect();
        assert_eq!(some, [(103, 3), (104, 4)]);
        assert_eq!(batch.into_submitted(), submitted(100, 6));
    }

    #[test]
    fn an_outcome_beyond_the_limit_of_a_block_is_refused() {
        let limit = Position::INDEX_LIMIT;
        assert!(BatchOutcomes::new(submitted(limit - 2, 2)).is_some());
        assert!(BatchOutcomes::new(submitted(limit - 1, 2)).is_none());
        assert!(BatchOutcomes::new(submitted(u32::MAX, 2)).is_none());
        assert!(BatchOutcomes::new(submitted(0, 0)).is_some());
    }
}
