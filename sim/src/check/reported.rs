//! What a router reports of a batch is true, whatever a validator has told it.

use std::collections::{BTreeMap, BTreeSet};

use tributary_chain::{Batch, Body, Header};
use tributary_ledger::BlockOutcomes;
use tributary_types::{BlockHeight, ChainId, Encode, Receipt};
use tributary_wire::node::Submitted;
use tributary_wire::router::RouterError;

use super::Checks;

#[derive(Default)]
pub struct Reported {
    /// Those with batches.
    blocks: BTreeMap<(ChainId, BlockHeight), Block>,
    /// The batches that a router has reported as certainly not executed, each with the chain that it
    /// was sent to. A signature would not identify them, because liars reuse it in changed copies.
    not_executed: BTreeSet<(ChainId, Vec<u8>)>,
}

pub struct Block {
    pub header: Header,
    pub body: Body,
    pub outcomes: BlockOutcomes,
}

impl Block {
    /// The batch whose first outcome has this index.
    #[must_use]
    pub fn batch_from(&self, index: u32) -> Option<&Batch> {
        let mut end = 0;
        self.body.batches.iter().find(|batch| {
            end += batch.outcome_count();
            end - batch.outcome_count() == index as usize
        })
    }
}

impl Reported {
    pub fn executed(&mut self, header: &Header, body: &Body, outcomes: &BlockOutcomes) {
        if !body.batches.is_empty() {
            let block =
                Block { header: header.clone(), body: body.clone(), outcomes: outcomes.clone() };
            self.blocks.insert((header.chain, header.height), block);
        }
    }

    fn failed(&mut self, chain: ChainId, batch: &Batch, error: &RouterError) {
        if !matches!(error, RouterError::OutcomeUnknown(_) | RouterError::NotFinal(_)) {
            self.not_executed.insert((chain, batch.to_bytes()));
        }
    }

    fn is_not_executed(&self, chain: ChainId, batch: &Batch) -> bool {
        self.not_executed.contains(&(chain, batch.to_bytes()))
    }
}

impl Checks {
    /// `None` for a block without batches.
    #[must_use]
    pub fn block(&self, chain: ChainId, height: BlockHeight) -> Option<&Block> {
        self.reported.blocks.get(&(chain, height))
    }

    /// A router believes these receipts. Those of another batch will do only if the same payments have
    /// all moved their money.
    pub fn believed(&mut self, told: &Submitted, batch: &Batch) {
        let is_true = self.block(told.chain, told.height).is_some_and(|block| {
            let from = block.outcomes.receipts.get(told.first_index as usize..).unwrap_or_default();
            let is_same = |found: &Batch| {
                found == batch || found.payments == batch.payments && told.receipts.iter().all(pays)
            };
            from.starts_with(&told.receipts)
                && block.batch_from(told.first_index).is_some_and(is_same)
        });
        if !is_true {
            self.violate("reported", format!("{told:?} are not the receipts of {batch:?}"));
        }
    }

    /// A router gives up a batch that it has sent to this chain.
    pub fn batch_failed(&mut self, chain: ChainId, batch: &Batch, error: &RouterError) {
        self.reported.failed(chain, batch, error);
    }

    /// A validator refuses a batch, and keeps it. Earlier reports were about other submissions.
    pub fn denied(&mut self, chain: ChainId, batch: &Batch) {
        self.reported.not_executed.remove(&(chain, batch.to_bytes()));
    }

    /// That validator has got the batch executed after all.
    pub fn executed_after_denial(&mut self, told: &Submitted) {
        let batch =
            self.block(told.chain, told.height).and_then(|it| it.batch_from(told.first_index));
        let Some(batch) =
            batch.filter(|it| !it.payments.is_empty() && told.receipts.iter().any(pays))
        else {
            return;
        };
        if self.reported.is_not_executed(told.chain, batch) {
            self.violate(
                "reported",
                format!("a batch that was reported as not executed has paid: {told:?}"),
            );
        }
        self.tally.count("byzantine: denied batch paid");
    }
}

const fn pays(receipt: &Receipt) -> bool {
    !receipt.replay && (receipt.code.is_committed() || receipt.code.is_pending())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::{BANK, SHOPS};

    #[test]
    fn the_refusal_of_a_misrouted_or_changed_copy_says_nothing_about_the_batch() {
        let (own, other) = (ChainId::new(1), ChainId::new(2));
        let (batch, refused) = (Batch::empty(own, BANK), RouterError::Refused("no".to_owned()));
        let mut reported = Reported::default();
        reported.failed(other, &batch, &refused);
        reported.failed(own, &Batch { institution: SHOPS, ..batch.clone() }, &refused);
        assert!(!reported.is_not_executed(own, &batch));
        reported.failed(own, &batch, &refused);
        assert!(reported.is_not_executed(own, &batch));
    }
}
