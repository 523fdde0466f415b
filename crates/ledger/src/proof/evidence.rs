//! The proof that a validator of this cluster has signed twice.

use serde::{Deserialize, Serialize};
use tributary_chain::certificate::in_files;
use tributary_chain::epoch::Epochs;
use tributary_chain::evidence::{DoubleSignature, EvidenceError};
use tributary_chain::succession::Succession;

use super::{ProofError, ShapeProof, read_canonical, write_canonical};
use crate::genesis::Genesis;
use crate::ledger::Ledger;

/// A double signature, with what leads from the genesis to its key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct EvidenceProof {
    pub evidence: DoubleSignature,
    /// From the chain's first set on, at least up to one with the key.
    pub successions: Vec<Succession>,
    /// Proves the chain's first validators, if the chain is not in the genesis.
    #[serde(default, skip_serializing_if = "Option::is_none", with = "in_files")]
    pub shape: Option<Box<ShapeProof>>,
}

impl EvidenceProof {
    /// `epochs` must have all restores of the cluster: otherwise a lost header and the one that
    /// replaces it look like evidence. Successions have no numbers, so of a validator that has
    /// joined later only the key is proved.
    ///
    /// # Errors
    /// [`ProofError`] for the first invalid part.
    pub fn verify(&self, genesis: &Genesis, epochs: &Epochs) -> Result<(), ProofError> {
        let DoubleSignature { scope, key, .. } = &self.evidence;
        if scope.cluster != genesis.hash() {
            return Err(EvidenceError::OtherChain.into());
        }
        let grown = self.shape.as_ref().map(|shape| shape.verify(genesis)).transpose()?;
        let first = grown.as_ref().unwrap_or(genesis).validator_set(scope.chain);
        let first = first.ok_or(ProofError::UnknownChain(scope.chain))?;
        let (mut set, mut has_joined) = (&first, false);
        for succession in &self.successions {
            succession.verify(&scope.cluster, scope.chain, set)?;
            has_joined |= !set.keys().contains(key) && succession.next.keys().contains(key);
            set = &succession.next;
        }
        let first_key = first.keys().get(usize::from(self.evidence.validator()));
        if !first_key.map_or(has_joined, |first_key| first_key == key) {
            return Err(other_key(&self.evidence).into());
        }
        Ok(self.evidence.verify(epochs)?)
    }

    /// The one JSON form of this proof.
    ///
    /// # Errors
    /// [`ProofError::Json`].
    #[inline]
    pub fn to_json(&self) -> Result<String, ProofError> {
        write_canonical(self)
    }

    /// # Errors
    /// [`ProofError`] unless the text is exactly what [`EvidenceProof::to_json`] writes.
    #[inline]
    pub fn from_json(text: &str) -> Result<Self, ProofError> {
        read_canonical(text)
    }
}

impl Ledger {
    /// Checks evidence against one of this chain's present validators.
    ///
    /// # Errors
    /// [`EvidenceError`] for the first check that fails.
    pub fn check_evidence(&self, evidence: &DoubleSignature) -> Result<(), EvidenceError> {
        if (&evidence.scope.cluster, evidence.scope.chain) != (self.cluster(), self.chain()) {
            return Err(EvidenceError::OtherChain);
        }
        if self.validators().key_of(evidence.validator()) != Some(evidence.key) {
            return Err(other_key(evidence));
        }
        evidence.verify(self.epochs())
    }
}

fn other_key(evidence: &DoubleSignature) -> EvidenceError {
    let (key, chain) = (evidence.key, evidence.scope.chain);
    EvidenceError::OtherKey { key, validator: evidence.validator(), chain }
}
