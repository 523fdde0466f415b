//! A restored chain waits for its epoch, and then refuses the blocks that were lost.
//!
//! A run has at most one restore, from the newest blocks, so the model never goes back.

use tributary_chain::epoch::{Epoch, EpochStep, Restore, ShortId};
use tributary_chain::succession::ValidatorStep;
use tributary_chain::{Batch, Body, Header};
use tributary_types::{Amount, OutcomeCode, Receipt};

use super::chain::Chain;
use super::choices::Choices;
use super::{Difference, Model, Prediction};

impl Model {
    /// The next block of each restored chain is the one that the restore appends.
    pub fn restored(&mut self, restore: &Restore) {
        for chain in self.chains.values_mut() {
            if restore.cuts.iter().any(|cut| cut.chain == chain.id) {
                chain.restore = Some(restore.clone());
                chain.governance.proposals.clear();
            }
        }
    }
}

impl Chain {
    pub(super) const fn awaits_epoch(&self) -> bool {
        self.restore.is_some() && self.epoch.is_none()
    }

    /// Only the start of the epoch and a new proposer have an effect. Replicas admit no forged start.
    pub(super) fn wait_for_epoch(
        &mut self,
        body: &Body,
        choices: Option<&Choices>,
    ) -> Result<Prediction, Difference> {
        match &body.step {
            Some(ValidatorStep::Epoch(EpochStep::Begin(start))) => {
                self.epoch = start.epochs.last().map(Epoch::id);
                self.pause_clearing();
            }
            Some(step @ ValidatorStep::Proposer(_)) => self.take_step(step),
            _ => {}
        }
        choices.map_or(Ok(()), |it| self.adopt_messages(it))?;
        let count = body.batches.iter().map(Batch::outcome_count).sum();
        let receipts = vec![Receipt::refused(OutcomeCode::WrongChain, Amount::ZERO); count];
        Ok(Prediction { receipts, late: Vec::new(), deliveries: vec![None; body.deliveries.len()] })
    }

    /// A chain that is added after the restore learns of it from the HF chain.
    pub(super) fn learn_epochs(&mut self, epochs: &[Epoch]) {
        if let Some(last) = epochs.last() {
            (self.restore, self.epoch) = (Some(last.restore.clone()), Some(last.id()));
        }
    }

    pub(super) fn is_lost(&self, header: &Header) -> bool {
        self.restore.as_ref().is_some_and(|restore| {
            let (cut, named) = (restore.cut(header.chain), ShortId::of(&header.body_root));
            match header.height > cut.height {
                true => named != restore.id() && Some(named) != self.epoch,
                false => header.time > cut.time,
            }
        })
    }
}
