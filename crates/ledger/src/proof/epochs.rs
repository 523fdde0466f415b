//! The record of a cluster's epochs. With it, a proof of a lost block is refused offline.

use serde::{Deserialize, Serialize};
use tributary_chain::epoch::{Epoch, EpochStart, Epochs};

use super::{BlockProof, ProofError};
use crate::genesis::Genesis;

/// The epochs up to one restore. It cannot show that there was no later one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct EpochsProof {
    /// Oldest first.
    pub epochs: Vec<Epoch>,
    /// The block in which the HF chain began the last of them.
    pub block: BlockProof,
}

impl EpochsProof {
    /// Pass the header of each other proof to [`Epochs::check`] of the result.
    ///
    /// # Errors
    /// [`ProofError`] for the first invalid part.
    pub fn verify(&self, genesis: &Genesis) -> Result<Epochs, ProofError> {
        let (expected, found) = (genesis.hf_chain(), self.block.header.chain);
        if expected != found {
            return Err(ProofError::WrongChain { expected, found });
        }
        self.block.verify(genesis)?;
        if !EpochStart::is_in(&self.epochs, &self.block.header) {
            return Err(ProofError::Epochs);
        }
        Ok(Epochs { begun: self.epochs.clone(), awaited: None })
    }
}
