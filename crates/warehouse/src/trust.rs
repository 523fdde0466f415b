//! What a warehouse's proofs are checked against: the genesis, the added chains and the restores.

use tributary_chain::epoch::Epochs;
use tributary_ledger::proof::{BlockProof, EpochsProof};
use tributary_ledger::{Genesis, ShapeProof};

#[derive(Debug, Clone)]
pub(crate) struct Trust {
    /// With the added chains.
    pub(crate) genesis: Genesis,
    pub(crate) epochs: Epochs,
}

impl Trust {
    /// It believes no added chain of `genesis` without the proof of the shape.
    pub(crate) fn new(
        genesis: &Genesis,
        epochs: Option<&EpochsProof>,
        shape: Option<&ShapeProof>,
    ) -> Result<Self, String> {
        let genesis = Genesis { added: Vec::new(), ..genesis.clone() };
        let epochs = epochs.map(|proof| proof.verify(&genesis)).transpose();
        let epochs = epochs.map_err(|error| format!("the proof of the restores: {error}"))?;
        let epochs = epochs.unwrap_or_default();
        let Some(shape) = shape else { return Ok(Self { genesis, epochs }) };
        let wrong = |error: String| format!("the proof of the added chains: {error}");
        epochs.check(&shape.routes.header).map_err(|lost| wrong(lost.to_string()))?;
        let genesis = shape.verify(&genesis).map_err(|error| wrong(error.to_string()))?;
        Ok(Self { genesis, epochs })
    }

    /// Checks that a quorum has signed the block, and that no restore has lost it.
    pub(crate) fn check(&self, proof: &BlockProof) -> Result<(), String> {
        proof.verify(&self.genesis).map_err(|error| error.to_string())?;
        self.epochs.check(&proof.header).map_err(|lost| lost.to_string())
    }
}
