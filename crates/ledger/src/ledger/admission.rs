//! What a leader checks before it puts a batch into a block, and the limits that voters check
//! of a proposed body.

use serde::{Deserialize, Serialize};
use thiserror::Error;
use tributary_chain::batch::{BATCH_OPERATIONS_MAX, BATCH_PAYMENTS_MAX, BATCH_TERMS_BYTES_MAX};
use tributary_chain::body::{BODY_BYTES_MAX, BODY_PAYMENTS_MAX};
use tributary_chain::terms::{Purpose, QUOTES_MAX, SPLIT_LEGS_MAX, TermsSummary};
use tributary_chain::{Action, Batch, Body};
use tributary_types::{ChainId, InstitutionId, OutcomeCode, PaymentKind, PublicKey};

use super::Ledger;
use crate::rules_version::RULES_OF_THIRD_RELEASE;

/// More than a body needs beside its requests: for all clock reports, and the next proposer.
const BODY_FRAME_BYTES_MAX: usize = 1 << 10;

/// Why a batch is refused before it enters a block.
#[derive(Debug, Clone, PartialEq, Eq, Error, Serialize, Deserialize)]
pub enum AdmissionError {
    #[error("batch is for chain {found}, this is chain {expected}")]
    WrongChain { expected: ChainId, found: ChainId },
    #[error("key {key} is not registered for institution {institution}")]
    UnknownKey { institution: InstitutionId, key: PublicKey },
    #[error("the batch is empty")]
    Empty,
    #[error("the batch holds {found} {what}, at most {limit} are allowed")]
    TooMany { what: String, found: u64, limit: u64 },
    #[error("owner signature {index} is out of order or belongs to no payment of the batch")]
    OwnerSignature { index: u64 },
    #[error("terms are out of order or belong to no payment of the batch")]
    Terms,
    #[error(
        "chain {chain} has rules version {version}, which lacks keys, holds, splits and refunds \
         of payments: an operator must run `tributary rules upgrade`"
    )]
    OldRules { chain: ChainId, version: u64 },
    #[error(
        "chain {chain} has rules version {version}, which lacks aliases of keys: an operator must \
         run `tributary rules upgrade`"
    )]
    NoKeyAliases { chain: ChainId, version: u64 },
    #[error("the rules are not changed ({0}): {reason}", reason = .0.reason())]
    RulesChange(OutcomeCode),
    #[error(
        "chains, validators and slots are fixed until an operator runs `tributary rules upgrade`"
    )]
    FixedShape,
    #[error("the rules know no charter until an operator runs `tributary rules upgrade`")]
    NoCharters,
    #[error("this chain is joining, and has not heard from the HF chain yet")]
    NoRegistry,
    #[error("the rules know no documents until an operator runs `tributary rules upgrade`")]
    NoDocuments,
    #[error("the keys of accounts are fixed until an operator runs `tributary rules upgrade`")]
    NoSigners,
    #[error("the rules know no clearing until an operator runs `tributary rules upgrade`")]
    NoClearing,
    #[error("a capture has no legs until an operator runs `tributary rules upgrade`")]
    NoSplitCaptures,
    #[error(
        "the rules know no policies, levels or orders until an operator runs `tributary rules upgrade`"
    )]
    NoCompliance,
    #[error("the rules know no exchange until an operator runs `tributary rules upgrade`")]
    NoExchanges,
    #[error("the ledger keeps no topology until an operator runs `tributary rules upgrade`")]
    NoTopology,
    #[error("the batch returns a transfer from an account of another chain. No money moved: retry")]
    MisroutedReturn,
    #[error(
        "chain {chain} needs rules version {needed} for this: an operator must run `tributary rules upgrade`"
    )]
    NeedsRules { chain: ChainId, needed: u64 },
}

impl Ledger {
    /// The cheap checks of a batch: right chain, within limits, key registered. The caller must
    /// verify the signature.
    ///
    /// # Errors
    /// [`AdmissionError`] for the first broken rule.
    pub fn admit_batch(&self, batch: &Batch) -> Result<(), AdmissionError> {
        let (expected, found) = (self.chain(), batch.chain);
        if expected != found {
            return Err(AdmissionError::WrongChain { expected, found });
        }
        let terms = check_batch_limits(batch)?;
        let (institution, key) = (batch.institution, batch.key);
        if !self.registry().has_key(institution, &key) {
            return Err(AdmissionError::UnknownKey { institution, key });
        }
        if self.core.awaits_registry() {
            return Err(AdmissionError::NoRegistry);
        }
        self.admit_new_forms(batch, terms)?;
        if terms.has_refund && self.has_misrouted_return(batch) {
            return Err(AdmissionError::MisroutedReturn);
        }
        Ok(())
    }

    /// Rules without returns or corrections answer one with the final `kind_mismatch`, and check its slot first only
    /// once slots have moved. The account's own chain may have newer rules, and pay a retry.
    fn has_misrouted_return(&self, batch: &Batch) -> bool {
        let core = &self.core;
        if core.rules.version.has_corrections || core.shape.has_moves() {
            return false;
        }
        let refunds =
            batch.terms.iter().filter(|it| matches!(it.terms.purpose, Purpose::Refund(_)));
        refunds.filter_map(|it| batch.payments.get(it.payment as usize)?.parse().ok()).any(|it| {
            match it.kind {
                PaymentKind::Transfer if core.rules.version.has_returns => false,
                PaymentKind::Transfer | PaymentKind::Redeem => core.check_slot(it.debit).is_err(),
                PaymentKind::Issue => core.check_slot(it.credit).is_err(),
                _ => false,
            }
        })
    }

    /// An older program stops at a block that it cannot decode. So until the rules are upgraded,
    /// only the operator's upgrade itself may bring a new form into a block.
    fn admit_new_forms(&self, batch: &Batch, terms: TermsSummary) -> Result<(), AdmissionError> {
        for operation in &batch.operations {
            if let Action::SetRules(_) = operation.action {
                // Only the block's time can tell whether a resolution allows it.
                let checked = self.core.check_operation(batch.institution, &operation.action, true);
                checked.map_err(|refusal| AdmissionError::RulesChange(refusal.code))?;
            } else if !self.core.has_action(&operation.action) {
                let (chain, needed) = (self.chain(), operation.action.first_rules());
                return Err(match operation.action {
                    _ if needed > RULES_OF_THIRD_RELEASE => {
                        AdmissionError::NeedsRules { chain, needed }
                    }
                    Action::Vote(_) | Action::ChangeCharter(_) => AdmissionError::NoCharters,
                    Action::AddDocument(_) | Action::AnswerDocument(_) => {
                        AdmissionError::NoDocuments
                    }
                    Action::ChangeSigners(_) => AdmissionError::NoSigners,
                    Action::ChangeClearing(_) | Action::Clear(_) => AdmissionError::NoClearing,
                    Action::ChangeCompliance(_) | Action::ChangeProfile(_) | Action::Enforce(_) => {
                        AdmissionError::NoCompliance
                    }
                    Action::ChangeTopology(_) => AdmissionError::NoTopology,
                    _ => AdmissionError::FixedShape,
                });
            }
        }
        let (chain, version) = (self.chain(), self.core.rules.state.get().version);
        if !batch.terms.is_empty() && !self.core.rules.version.has_terms {
            return Err(AdmissionError::OldRules { chain, version });
        }
        if !self.core.rules.version.has_cancellations
            && terms.needed_version > RULES_OF_THIRD_RELEASE
        {
            return Err(AdmissionError::NeedsRules { chain, needed: terms.needed_version });
        }
        if !self.core.rules.version.has_key_aliases
            && batch.terms.iter().any(|entry| entry.terms.has_key_alias())
        {
            return Err(AdmissionError::NoKeyAliases { chain, version });
        }
        if !self.core.rules.version.has_signers
            && batch.terms.iter().any(|it| it.terms.joint_signature.is_some())
        {
            return Err(AdmissionError::NoSigners);
        }
        if !self.core.rules.version.has_documents
            && batch.terms.iter().any(|it| it.terms.document.is_some())
        {
            return Err(AdmissionError::NoDocuments);
        }
        if !self.core.rules.version.has_compliance
            && batch.terms.iter().any(|it| it.terms.are_for_policies())
        {
            return Err(AdmissionError::NoCompliance);
        }
        if !self.core.rules.version.has_split_captures
            && batch.terms.iter().any(|it| it.terms.purpose.is_split_capture())
        {
            return Err(AdmissionError::NoSplitCaptures);
        }
        if !self.core.rules.version.has_exchanges
            && batch.terms.iter().any(|it| it.terms.purpose.exchange().is_some())
        {
            return Err(AdmissionError::NoExchanges);
        }
        Ok(())
    }
}

/// Checks the limits that an honest proposer keeps and that decoding does not. They bound the time
/// of execution and the size of a block, and depend on no state. `bytes` is the body's length.
///
/// # Errors
/// [`AdmissionError`] for the first limit that is exceeded.
pub fn check_body_limits(body: &Body, bytes: usize) -> Result<(), AdmissionError> {
    body.batches.iter().try_for_each(|batch| check_batch_limits(batch).map(drop))?;
    if body.batches.len() + body.deliveries.len() <= 1 {
        return Ok(());
    }
    let outcomes = body.batches.iter().map(|it| it.operations.len() + it.payments_and_legs()).sum();
    check_count("outcomes with the rest of its block", outcomes, BODY_PAYMENTS_MAX)?;
    check_count("bytes with the rest of its block", bytes, BODY_BYTES_MAX + BODY_FRAME_BYTES_MAX)
}

fn check_batch_limits(batch: &Batch) -> Result<TermsSummary, AdmissionError> {
    if batch.outcome_count() == 0 {
        return Err(AdmissionError::Empty);
    }
    check_count("operations", batch.operations.len(), BATCH_OPERATIONS_MAX)?;
    let terms = TermsSummary::of(&batch.terms, batch.payments.len());
    check_count("payments", batch.payments.len() + terms.further_legs, BATCH_PAYMENTS_MAX)?;
    let mut lowest = 0;
    for (index, entry) in (0..).zip(&batch.owner_signatures) {
        if entry.payment < lowest || entry.payment as usize >= batch.payments.len() {
            return Err(AdmissionError::OwnerSignature { index });
        }
        lowest = entry.payment + 1;
    }
    let verifications = batch.operations.iter().map(|it| it.action.verifications());
    check_count("keys and signatures of signers", verifications.sum(), BATCH_OPERATIONS_MAX)?;
    if !terms.is_in_order {
        return Err(AdmissionError::Terms);
    }
    // This also bounds the signatures in terms, and the keys of escrows.
    check_count("bytes of terms", terms.bytes_max, BATCH_TERMS_BYTES_MAX)?;
    // Each quote counts as an additional leg.
    if terms.further_legs == 0 && terms.needed_version <= RULES_OF_THIRD_RELEASE {
        return Ok(terms);
    }
    let legs = batch.terms.iter().map(|entry| match entry.terms.purpose.transaction() {
        Some(it) => it.legs.len().max(it.reversal.as_ref().map_or(0, |it| it.originals.len())),
        None => entry.terms.further_legs() + 1,
    });
    let quotes =
        batch.terms.iter().filter_map(|it| Some(it.terms.purpose.exchange()?.quotes.len()));
    check_count("quotes in one exchange", quotes.max().unwrap_or(0), QUOTES_MAX)?;
    check_count("legs in one split", legs.max().unwrap_or(0), SPLIT_LEGS_MAX)?;
    Ok(terms)
}

fn check_count(what: &str, found: usize, limit: usize) -> Result<(), AdmissionError> {
    if found <= limit {
        return Ok(());
    }
    let (found, limit) = (found as u64, limit as u64);
    Err(AdmissionError::TooMany { what: what.to_owned(), found, limit })
}
