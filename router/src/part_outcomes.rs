//! Step 7 in the router: picks the outcomes of one part from the reply to its batch. Pure.
//!
//! The receipts are not copied: every part keeps the whole reply and the positions of its own
//! outcomes.

use std::ops::Range;
use std::sync::Arc;

use tributary_wire::BatchOutcomes;
use tributary_wire::router::Outcome;

/// The outcomes of one part within those of its batch.
#[derive(Debug)]
pub struct PartOutcomes {
    /// The outcomes of the whole batch.
    pub batch: Arc<BatchOutcomes>,
    /// Positions of the outcomes of the part's operations.
    pub operations: Range<usize>,
    /// Positions of the outcomes of the part's payments.
    pub payments: Range<usize>,
}

impl PartOutcomes {
    /// The outcomes in the order of the part.
    pub fn outcomes(&self) -> impl Iterator<Item = Outcome> {
        let operations = self.batch.outcomes(self.operations.clone());
        operations.chain(self.batch.outcomes(self.payments.clone()))
    }
}

#[cfg(test)]
mod tests {
    use tributary_types::{Amount, BlockHeight, ChainId, OutcomeCode, Receipt};
    use tributary_wire::node::Submitted;

    use super::*;

    #[test]
    fn outcomes_of_operations_come_before_those_of_payments() {
        let receipt = |n| Receipt::refused(OutcomeCode::AmountZero, Amount::new(n));
        let submitted = Submitted {
            chain: ChainId::new(5),
            height: BlockHeight::new(7),
            first_index: 100,
            receipts: (0..6).map(receipt).collect(),
        };
        let batch = Arc::new(BatchOutcomes::new(submitted).unwrap());
        let part = PartOutcomes { batch, operations: 1..2, payments: 3..5 };
        let seen = |outcome: Outcome| (outcome.position.index(), outcome.receipt.detail.get());
        assert_eq!(part.outcomes().map(seen).collect::<Vec<_>>(), [(101, 1), (103, 3), (104, 4)]);
    }
}
