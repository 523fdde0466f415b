//! What a router reports of a batch is true, whatever a validator has told it.

use std::collections::{BTreeMap, BTreeSet};

use tributary_chain::{Batch, Body, Header};
use tributary_ledger::BlockOutcomes;
use tributary_types::{BlockHeight, ChainId, Receipt, Signature};
use tributary_wire::node::Submitted;
use tributary_wire::router::RouterError;

use super::Checks;

#[derive(Default)]
pub struct Reported {
    /// Those with batches.
    blocks: BTreeMap<(ChainId, BlockHeight), Block>,
    /// The signatures of the batches that a router has reported as certainly not executed.
    not_executed: BTreeSet<[u8; 64]>,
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

    /// A router gives a batch up.
    pub fn batch_failed(&mut self, batch: Signature, error: &RouterError) {
        if !matches!(error, RouterError::OutcomeUnknown(_) | RouterError::NotFinal(_)) {
            self.reported.not_executed.insert(*batch.as_bytes());
        }
    }

    /// A validator refuses a batch, and keeps it. Earlier reports were about other submissions.
    pub fn denied(&mut self, batch: Signature) {
        self.reported.not_executed.remove(batch.as_bytes());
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
        if self.reported.not_executed.contains(batch.signature.as_bytes()) {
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
