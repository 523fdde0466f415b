//! Decides when a router believes the receipts of a batch.
//!
//! A leaf of the receipts tree covers the payment's record and its receipt, but not the terms, the
//! institution or the signatures. So a proposer can get certified receipts for a spoiled copy of a
//! batch, and execute the real one later. A proof alone is therefore believed only if it shows that
//! plain payments have moved their money. For all other receipts, enough validators must also confirm
//! that the block has exactly this batch.

use std::collections::BTreeMap;

use thiserror::Error;
use tributary_chain::Batch;
use tributary_chain::certificate::DescentError;
use tributary_chain::epoch::{CertifiedBlock, LostBlock};
use tributary_chain::terms::{PaymentTerms, Purpose};
use tributary_ledger::outcome::{are_in_block, subjects_of};
use tributary_types::{
    BlockHeight, ChainId, Hash, NotAcceptedCause, OutcomeClass, OutcomeCode, Position, Receipt,
    Signature,
};
use tributary_wire::node::Submitted;
use tributary_wire::receipts::{BatchConfirmation, NotFinal, ProvedReceipts};
use tributary_wire::router::{Outcome, RouterError};
use tributary_wire::witness::Committee;

/// What a router knows of a chain now.
#[derive(Debug, Clone, Copy)]
pub struct ChainView<'a> {
    pub cluster: &'a Hash,
    pub chain: ChainId,
    pub committee: &'a Committee,
    pub leader: Option<u16>,
    /// Each of these validators must have signed or confirmed a block, while it is a member.
    pub required: &'a [u16],
}

/// Why a validator's reply is not believed.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum ReplyError {
    #[error("its reply is of another kind")]
    OtherKind,
    #[error("its receipts are not those of the batch in that block")]
    Receipts,
    #[error("block {0} is from before the batch was sent")]
    Stale(BlockHeight),
    /// An honest reply can have this error for a moment after a change of validators.
    #[error("its block is signed by validators that the router does not know")]
    UnknownValidators,
    #[error(transparent)]
    Lost(#[from] LostBlock),
    #[error(transparent)]
    Certificate(#[from] DescentError),
    /// Either this validator lies, or the one that sent the proof.
    #[error("it has another batch at {0} than a proof says")]
    Disputed(Position),
}

/// Certified receipts for the items of a batch, and the validators that stand for them.
#[derive(Debug)]
pub(super) struct ProvedBatch {
    pub first: Position,
    pub header: Hash,
    submitted: Submitted,
    needs_witnesses: bool,
    signers: Vec<u16>,
    /// The validators that have exactly this batch there, each with the reused ids that it found.
    pub witnesses: BTreeMap<u16, Vec<u32>>,
}

impl ProvedBatch {
    /// `above` is a height that the chain had before the batch was sent.
    pub fn verify(
        (validator, proof): (u16, ProvedReceipts),
        batch: &Batch,
        above: BlockHeight,
        view: ChainView<'_>,
    ) -> Result<Self, ReplyError> {
        let ProvedReceipts { block, first_index, receipts, path, reused } = proof;
        let CertifiedBlock { header, descendants, certificate } = block;
        let (committee, chain, height) = (view.committee, header.chain, header.height);
        if height <= above {
            return Err(ReplyError::Stale(height));
        }
        committee.epochs.check(&header)?;
        let first = Position::new(height, first_index).ok_or(ReplyError::Receipts)?;
        if chain != view.chain
            || receipts.len() != batch.outcome_count()
            || !are_in_block(&header, &path, first_index, subjects_of(batch).zip(&receipts))
        {
            return Err(ReplyError::Receipts);
        }
        let signed = descendants.last().unwrap_or(&header);
        let set = committee.set_of(signed).ok_or(ReplyError::UnknownValidators)?;
        certificate.verify_descent(view.cluster, &header, &descendants, set)?;
        // The keys of a former set may be in any hands by now.
        let is_present_set = *set == committee.set;
        let votes = certificate.votes.iter().filter(|_| is_present_set);
        let signers = votes.filter_map(|it| committee.numbers.get(usize::from(it.validator)));
        Ok(Self {
            first,
            header: header.hash(view.cluster),
            needs_witnesses: !is_present_set || !is_shown_by_proof(batch, &receipts),
            submitted: Submitted { chain, height, first_index, receipts },
            signers: signers.copied().collect(),
            witnesses: BTreeMap::from([(validator, reused)]),
        })
    }

    /// Counts the validator if it has this block, and the batch with this hash and signature.
    pub fn confirm(
        &mut self,
        validator: u16,
        told: &BatchConfirmation,
        batch: (Hash, Signature),
    ) -> bool {
        let agrees = told.header == self.header && told.batch == batch;
        if agrees {
            self.witnesses.insert(validator, told.reused.clone());
        }
        agrees
    }

    /// The reused ids. `None` while too few validators agree on them.
    pub fn agreed(&self, committee: &Committee) -> Option<&[u32]> {
        if !self.needs_witnesses {
            return Some(&[]);
        }
        let told = || committee.numbers.iter().filter_map(|it| self.witnesses.get(it));
        let support = |reused: &Vec<u32>| told().filter(|it| *it == reused).count();
        told().find(|it| support(it) >= committee.witnesses()).map(Vec::as_slice)
    }

    /// The validators whose confirmation would help.
    pub fn awaited(&self, view: ChainView<'_>) -> Vec<u16> {
        let lacks_witnesses = self.agreed(view.committee).is_none();
        let is_required = |it: &u16| view.required.contains(it) && !self.signers.contains(it);
        let others = view.committee.numbers.iter().filter(|it| !self.witnesses.contains_key(it));
        others.copied().filter(|it| lacks_witnesses || is_required(it)).collect()
    }

    pub fn is_believed(&self, view: ChainView<'_>) -> bool {
        self.agreed(view.committee).is_some() && self.awaited(view).is_empty()
    }

    pub fn finish(self, committee: &Committee) -> Submitted {
        let reused = self.agreed(committee).unwrap_or_default().to_vec();
        self.submitted.with_reused(&reused)
    }
}

/// What a front-end is told of a believed outcome.
///
/// # Errors
/// [`RouterError::NotFinal`] for a refusal after which the same signed item can still execute.
pub fn result_of(outcome: Outcome) -> Result<Outcome, RouterError> {
    let Receipt { code, detail, .. } = outcome.receipt;
    let can_pass = match (code, code.class()) {
        // These tell the next step: another chain, or the id that a placement rule gave an account.
        (OutcomeCode::Moved, _) => false,
        (OutcomeCode::WrongChain, _) => detail.get() == 0,
        // The other content holds the id or the key until this id has expired.
        (_, OutcomeClass::NotAccepted(NotAcceptedCause::Reused)) => false,
        (_, class) => matches!(class, OutcomeClass::NotAccepted(_)),
    };
    if can_pass {
        return Err(RouterError::NotFinal(Box::new(NotFinal::Receipt(outcome))));
    }
    Ok(outcome)
}

/// Whether the leaves say all that the batch asks for. Only the payer's institution gets such receipts.
fn is_shown_by_proof(batch: &Batch, receipts: &[Receipt]) -> bool {
    let is_plain =
        |it: &PaymentTerms| it.terms.purpose == Purpose::Plain && it.terms.document.is_none();
    let is_accepted = |it: &Receipt| it.code.is_committed() || it.code.is_pending();
    batch.operations.is_empty()
        && batch.terms.iter().all(is_plain)
        && receipts.iter().all(|it| is_accepted(it) && !it.replay && it.link().is_none())
}

#[cfg(test)]
mod tests {
    use tributary_ledger::is_remembered;
    use tributary_types::Amount;

    use super::*;

    #[test]
    fn a_refusal_that_leaves_the_id_free_is_final_only_if_nothing_can_end_its_cause() {
        use OutcomeCode::{Expired, IdReused, KeyReused, Moved, QuoteUsed, WrongChain};
        let passed_on = |detail| -> Vec<_> {
            let (chain, position) = (ChainId::new(1), Position::NONE);
            let outcome =
                |code| Outcome { chain, position, receipt: Receipt::refused(code, detail) };
            let codes = OutcomeCode::ALL.iter().copied();
            codes.filter(|it| result_of(outcome(*it)).is_ok() != is_remembered(*it)).collect()
        };
        assert_eq!(passed_on(Amount::ZERO), [IdReused, Expired, Moved, KeyReused, QuoteUsed]);
        assert_eq!(
            passed_on(Amount::new(7)),
            [IdReused, Expired, Moved, WrongChain, KeyReused, QuoteUsed]
        );
    }
}
