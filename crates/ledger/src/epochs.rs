//! A restored chain waits for its epoch, begins it, and refuses the blocks that were lost.
//!
//! ```text
//! restore ──▶ awaited ──Begin──▶ begun
//! ```
//!
//! The HF chain begins an epoch with its leader's random number. A user chain begins the same one,
//! with the certificate of that block. A chain that is added later gets the epochs as the first message
//! of its copy.
//!
//! This holds under every version of the rules. A chain that was never restored has no such state, so
//! its hashes are those of its version.

use serde::{Deserialize, Serialize};
use thiserror::Error;
use tributary_chain::certificate::DescentError;
use tributary_chain::epoch::{
    CertifiedBlock, EPOCHS_BYTES_MAX, Epoch, EpochStart, EpochStep, Epochs, Restore,
};
use tributary_chain::succession::ValidatorStep;
use tributary_chain::{Batch, Body, Header, InboxError};
use tributary_types::{
    Amount, BlockHeight, ChainId, Encode as _, Hash, OutcomeCode, Receipt, TimeMs, canonical,
};

use crate::genesis::ChainKind;
use crate::ledger::{BlockResult, Ledger};
use crate::outcome::{BlockOutcomes, receipts_root};
use crate::refusal::RuleBroken;
use crate::resharding::ShapeMessage;
use crate::state::Core;
use crate::state::parts::Optional;

#[derive(Debug, Clone, Default)]
pub(crate) struct EpochState {
    epochs: Epochs,
    /// The block with the last `Begin`. 0 on a chain that was added after it.
    since: BlockHeight,
}
canonical!(EpochState { epochs: Epochs, since: BlockHeight });

/// A chain's restores, as a reader gets them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct EpochsView {
    pub epochs: Epochs,
    /// The block in which this chain began the last epoch; 0 if it has begun none itself.
    pub since: BlockHeight,
    /// The chains from which it has taken a delivery in the last epoch.
    pub heard: Vec<ChainId>,
}

/// Why a chain does not begin an epoch.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum EpochError {
    #[error("the chain waits for no epoch")]
    NotAwaited,
    #[error("the epoch is not of the backup that this chain was restored from")]
    OtherRestore,
    #[error("the cluster was restored too often: its epochs may take {EPOCHS_BYTES_MAX} bytes")]
    TooMany,
    #[error("the block is not the one in which the HF chain began the epoch")]
    OtherBlock,
    #[error("the HF chain's block: {0}")]
    Uncertified(#[from] DescentError),
}

impl Ledger {
    #[must_use]
    pub const fn epochs(&self) -> &Epochs {
        self.core.epochs()
    }

    /// `None` while the state is too young to tell: it has no block, or is that of an added chain
    /// whose copy may be incomplete. Only its first slots show that the copy is complete.
    #[must_use]
    pub fn known_epochs(&self) -> Option<&Epochs> {
        let is_young = self.header.height.get() == 0 || self.core.shape.never_had_slots();
        Some(self.epochs()).filter(|epochs| !is_young || !epochs.is_empty())
    }

    #[must_use]
    pub fn epochs_view(&self) -> EpochsView {
        let EpochState { epochs, since } = self.core.epochs.get().clone();
        let is_heard = |peer: &ChainId| {
            let seen = self.core.channels.inbox(*peer).and_then(|inbox| inbox.last_seen());
            seen.zip(epochs.last_restore()).is_some_and(|(at, it)| at > it.cut(*peer).height)
        };
        let heard = self.core.channels.peers().filter(is_heard).collect();
        EpochsView { epochs, since, heard }
    }

    /// Appends the block that ends a restore, and returns its body too. From then on the chain waits
    /// for its epoch. No replica calls this, so no leader can stop a chain in this way.
    ///
    /// # Errors
    /// [`EpochError::TooMany`]. Then nothing is changed.
    pub fn execute_restore(
        &mut self,
        restore: &Restore,
    ) -> Result<(Vec<u8>, BlockResult), EpochError> {
        let begun = &self.epochs().begun;
        check_size(&Epoch::append(begun, restore.clone(), Hash::ZERO, TimeMs::new(0)))?;
        self.core.epochs.change().epochs.awaited = Some(restore.clone());
        let body = EpochStep::Restored(restore.clone()).into_body();
        let bytes = body.to_bytes();
        let body_hash = Body::root_of_bytes(&bytes);
        self.renew_instance(body_hash);
        Ok((bytes, self.execute_while_awaiting(&body, body_hash)))
    }

    /// The restore, if this is the block that [`Ledger::execute_restore`] made of it.
    #[must_use]
    pub fn restore_in<'a>(header: &Header, body: &'a Body) -> Option<&'a Restore> {
        let Some(ValidatorStep::Epoch(EpochStep::Restored(restore))) = &body.step else {
            return None;
        };
        let is_first = restore.cut(header.chain).height.next() == header.height;
        (is_first && restore.id().is_in(header)).then_some(restore)
    }

    /// Checks a start as execution does.
    ///
    /// # Errors
    /// [`EpochError`].
    pub fn admit_epoch(&self, start: &EpochStart) -> Result<(), EpochError> {
        let Epochs { begun, awaited } = self.epochs();
        let awaited = awaited.as_ref().ok_or(EpochError::NotAwaited)?;
        let (_, earlier) = (start.epochs.split_last())
            .filter(|(last, earlier)| last.restore == *awaited && earlier.starts_with(begun))
            .filter(|_| Epoch::are_linked(&start.epochs))
            .ok_or(EpochError::OtherRestore)?;
        check_size(&start.epochs)?;
        let Core { rules, channels, .. } = &self.core;
        match (&start.hf_block, channels.inbox(rules.hf_chain)) {
            (None, None) if earlier == begun => Ok(()),
            (Some(CertifiedBlock { header, descendants, certificate }), Some(inbox))
                if header.chain == rules.hf_chain && EpochStart::is_in(&start.epochs, header) =>
            {
                let set = inbox.validators();
                Ok(certificate.verify_descent(&rules.cluster, header, descendants, set)?)
            }
            _ => Err(EpochError::OtherBlock),
        }
    }

    /// Only the start of the epoch and a new proposer have an effect. Block time stands still. An
    /// honest leader proposes nothing else.
    pub(crate) fn execute_while_awaiting(&mut self, body: &Body, body_hash: Hash) -> BlockResult {
        let height = self.header.height.next();
        if let Some(ValidatorStep::Epoch(EpochStep::Begin(start))) = &body.step
            && self.admit_epoch(start).is_ok()
        {
            let epochs = Epochs { begun: start.epochs.clone(), awaited: None };
            *self.core.epochs.change() = EpochState { epochs, since: height };
            self.core.pause_clearing();
            self.core.joining_chains().into_iter().for_each(|it| self.core.send_epochs(it));
            self.renew_instance(body_hash);
        } else if let Some(step) = &body.step {
            self.take_engine_step(step, body_hash);
        }
        let count = body.batches.iter().map(Batch::outcome_count).sum();
        let receipts = vec![Receipt::refused(OutcomeCode::WrongChain, Amount::ZERO); count];
        let outcomes = BlockOutcomes { receipts, late: Vec::new() };
        let channels_root = self.core.channels.commit();
        self.commit_state();
        self.header = Header {
            height,
            parent: self.header.hash(&self.core.rules.cluster),
            body_root: self.epochs().body_root(body_hash),
            receipts_root: receipts_root(&outcomes.commitment(body)),
            state_root: self.parts.root(),
            channels_root,
            ..self.header
        };
        let deliveries = vec![Err(InboxError::NoEpochYet); body.deliveries.len()];
        BlockResult { header: self.header.clone(), outcomes, deliveries, credited_rows: 0 }
    }
}

fn check_size(epochs: &[Epoch]) -> Result<(), EpochError> {
    let bytes: usize = epochs.iter().map(|epoch| epoch.to_bytes().len()).sum();
    if bytes <= EPOCHS_BYTES_MAX { Ok(()) } else { Err(EpochError::TooMany) }
}

impl Core {
    pub(crate) const fn epochs(&self) -> &Epochs {
        &self.epochs.get().epochs
    }

    /// A delivery must be of the present epoch. An earlier header proves nothing that a later one does
    /// not.
    pub(crate) fn check_epoch(&self, header: &Header) -> Result<(), InboxError> {
        let epochs = self.epochs();
        if epochs.awaited.is_some() {
            return Err(InboxError::NoEpochYet);
        }
        match epochs.present().filter(|id| !id.is_in(header)) {
            Some(epoch) => Err(InboxError::OtherEpoch { height: header.height, epoch }),
            None => Ok(()),
        }
    }

    /// For a joining chain. The HF chain takes no acknowledgement from it before it has them. A joining
    /// chain sends no requests, so the room for replies is free.
    pub(crate) fn send_epochs(&mut self, chain: ChainId) {
        if !self.epochs().is_empty() && self.channels.can_send_reply(chain) {
            self.channels.send(chain, ShapeMessage::Epochs(self.epochs().begun.clone()).into());
        }
    }

    /// `header` is that of the delivery. A list that does not end with its epoch has waited in the
    /// outbox across a restore, and a longer one follows. A chain that was restored itself needs none.
    pub(crate) fn learn_epochs(
        &mut self,
        header: &Header,
        begun: Vec<Epoch>,
    ) -> Result<(), RuleBroken> {
        if self.rules.kind == ChainKind::Hf || header.chain != self.rules.hf_chain {
            return Err(RuleBroken("epochs from another chain than the HF chain"));
        }
        if self.epochs().is_empty() && begun.last().is_some_and(|last| last.id().is_in(header)) {
            self.epochs.change().epochs.begun = begun;
        }
        Ok(())
    }
}

/// One page, from the first restore on.
impl Optional for EpochState {
    fn is_absent(&self) -> bool {
        self.epochs.is_empty()
    }
}
