//! Verifies all signatures of a block together, before its execution: those of institutions on
//! batches, and those of account owners on payments.
//!
//! This costs less than one at a time. The caller may also use several cores, or cache results.
//!
//! A result is valid only for the key that was used. If execution finds that an account has another
//! owner, it verifies that signature itself. So the results of execution do not depend on this
//! module, only its duration does.

use std::collections::BTreeMap;
use std::fmt::Debug;

use tributary_chain::{Batch, Body};
use tributary_types::{AccountId, PublicKey, SignatureCheck, verify_all};

use crate::ledger::Ledger;

/// Verifies signatures for [`Ledger::execute_with`].
pub trait SignatureVerifier: Debug + Send + Sync {
    /// Returns one result for each check, in order. Each must equal [`SignatureCheck::holds`],
    /// always and on every replica. Otherwise replicas diverge.
    fn verify(&self, checks: &[SignatureCheck]) -> Vec<bool>;

    /// As [`verify`](Self::verify), for signatures that later blocks are likely to contain again.
    fn verify_recurring(&self, checks: &[SignatureCheck]) -> Vec<bool> {
        self.verify(checks)
    }

    /// The same for one vote in a delivery, which admission and other chains verify too.
    fn verify_vote(&self, check: &SignatureCheck) -> bool {
        check.holds()
    }
}

/// Verifies on the calling thread.
#[derive(Debug, Clone, Copy, Default)]
pub struct InlineVerifier;

impl SignatureVerifier for InlineVerifier {
    fn verify(&self, checks: &[SignatureCheck]) -> Vec<bool> {
        verify_all(checks)
    }
}

/// The result for one owner signature, and the key that was used.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct SignatureResult {
    pub(crate) key: PublicKey,
    pub(crate) holds: bool,
}

/// The results for the signatures of one batch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct BatchSignatureResults {
    /// Whether the batch is signed with its key.
    pub(crate) is_signed: bool,
    /// One for each owner signature. `None` if it was not verified.
    pub(crate) owners: Vec<Option<SignatureResult>>,
}

impl Ledger {
    /// Verifies all signatures of a body. `verify_batches` is `false` if the caller made the block,
    /// because it verified the batches before.
    ///
    /// All other replicas refuse a batch without a valid signature. So if a faulty leader executes
    /// one, its header gets no certificate.
    pub(crate) fn verify(
        &self,
        body: &Body,
        verifier: &dyn SignatureVerifier,
        verify_batches: bool,
    ) -> Vec<BatchSignatureResults> {
        let batches = if verify_batches { &body.batches[..] } else { &[] };
        let mut checks: Vec<_> =
            batches.iter().map(|batch| batch.signature_check(self.cluster())).collect();
        let places = self.owners_to_check(body, &mut checks);
        let answers = if checks.is_empty() { Vec::new() } else { verifier.verify(&checks) };
        let answered = |index: usize| answers.get(index).copied();
        let results =
            body.batches.iter().enumerate().map(|(number, batch)| BatchSignatureResults {
                is_signed: checks[..batches.len()]
                    .get(number)
                    .is_none_or(|check| answered(number).unwrap_or_else(|| check.holds())),
                owners: vec![None; batch.owner_signatures.len()],
            });
        let mut results: Vec<_> = results.collect();
        for (index, (number, place)) in (batches.len()..).zip(places) {
            let result =
                answered(index).map(|holds| SignatureResult { key: checks[index].key, holds });
            results[number].owners[place] = result;
        }
        results
    }

    /// Adds the checks of all owner signatures of a body. Takes each key from the account, or from
    /// the operation of this body that opens it. Returns the batch and the index of each signature.
    fn owners_to_check(
        &self,
        body: &Body,
        checks: &mut Vec<SignatureCheck>,
    ) -> Vec<(usize, usize)> {
        let mut places = Vec::new();
        let signed = body
            .batches
            .iter()
            .enumerate()
            .filter(|(_, batch)| self.has_useful_owner_signatures(batch));
        let mut opened = None;
        for (number, batch) in signed {
            let opened = opened.get_or_insert_with(|| owners_opened(body));
            for (place, entry) in batch.owner_signatures.iter().enumerate() {
                let Some(record) = batch.payments.get(entry.payment as usize) else { continue };
                let Ok(payment) = record.parse() else { continue };
                let known = self.core.accounts.get(payment.debit).map(|account| account.owner);
                let owner = known.unwrap_or_else(|| opened.get(&payment.debit).copied());
                let Some(key) = owner else { continue };
                let message = batch.owner_message(&self.core.rules.cluster, entry.payment);
                let Some(message) = message else { continue };
                checks.push(SignatureCheck { key, message, signature: entry.signature });
                places.push((number, place));
            }
        }
        places
    }

    /// Whether a batch has owner signatures that execution may need.
    fn has_useful_owner_signatures(&self, batch: &Batch) -> bool {
        !batch.owner_signatures.is_empty() && self.refusal_of(batch).is_none()
    }
}

/// The owners of the accounts that a body opens.
fn owners_opened(body: &Body) -> BTreeMap<AccountId, PublicKey> {
    let operations = body.batches.iter().flat_map(|batch| &batch.operations);
    let mut owners = BTreeMap::new();
    for operation in operations {
        if let Some(open) = operation.action.opening()
            && let Some(owner) = open.owner
        {
            owners.entry(open.account).or_insert(owner);
        }
    }
    owners
}
