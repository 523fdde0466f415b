//! All checks of one proof, in their order: signatures and hashes, restores, replaced keys, document.

use thiserror::Error;
use tributary_chain::Header;
use tributary_chain::epoch::{Epochs, LostBlock};
use tributary_chain::record::DocumentFingerprint;
use tributary_ledger::Genesis;
use tributary_ledger::proof::{EpochsProof, ProofError};

use crate::document::{self, DocumentMismatch};
use crate::proof::Proof;
use crate::state::{State, StateConflict};
use crate::{facts, words};

/// Checks the proofs of one cluster.
#[derive(Debug)]
pub struct Verifier {
    genesis: Genesis,
    epochs: Epochs,
    state: Option<State>,
}

/// What a valid proof proves.
#[derive(Debug)]
pub struct Verified<'a> {
    /// The block of the fact. Evidence has none.
    pub header: Option<&'a Header>,
    /// The state knows that its signers were replaced later. Their keys could have made it since.
    pub has_replaced_signers: bool,
    /// In lines for people.
    pub text: String,
}

/// Why a proof or a record of epochs is not accepted.
#[derive(Debug, Error)]
pub enum Refusal {
    #[error(transparent)]
    Invalid(#[from] ProofError),
    #[error(transparent)]
    Lost(#[from] LostBlock),
    #[error(transparent)]
    State(#[from] StateConflict),
    /// The proof itself holds.
    #[error(transparent)]
    Document(#[from] DocumentMismatch),
    #[error("what it proves cannot be shown: {0}")]
    Unshown(#[from] serde_json::Error),
}

impl Verifier {
    /// One that judges each proof by itself.
    #[must_use]
    pub fn new(genesis: Genesis) -> Self {
        Self { genesis, epochs: Epochs::default(), state: None }
    }

    /// One that learns from each valid proof.
    ///
    /// # Errors
    /// If the state is of another cluster.
    pub fn with_state(genesis: Genesis, state: State) -> Result<Self, StateConflict> {
        state.check_cluster(&genesis)?;
        Ok(Self { genesis, epochs: state.epochs(), state: Some(state) })
    }

    /// With all that it has learnt.
    #[must_use]
    pub const fn state(&self) -> Option<&State> {
        self.state.as_ref()
    }

    /// From now on, blocks that these restores have lost are refused. If it knows of a later restore,
    /// the record changes nothing.
    ///
    /// # Errors
    /// [`Refusal`], and then nothing has changed.
    pub fn add_epochs(&mut self, record: &EpochsProof) -> Result<(), Refusal> {
        let epochs = record.verify(&self.genesis)?;
        let began = |it: &Epochs| it.begun.last().map(|epoch| epoch.began);
        if began(&epochs) > began(&self.epochs) {
            if let Some(state) = &mut self.state {
                state.begin_epochs(&self.genesis, &epochs, &record.block)?;
            }
            self.epochs = epochs;
        }
        Ok(())
    }

    /// With a document, the proof must also show that its parties have confirmed it, or that a payment
    /// with it was carried out.
    ///
    /// # Errors
    /// [`Refusal`] for the first check that fails.
    #[inline]
    pub fn check<'a>(
        &mut self,
        proof: &'a Proof,
        document: Option<DocumentFingerprint>,
    ) -> Result<Verified<'a>, Refusal> {
        match proof {
            Proof::Evidence(evidence) => evidence.verify(&self.genesis, &self.epochs)?,
            proof => proof.verify(&self.genesis)?,
        }
        let blocks = proof.blocks();
        for block in &blocks {
            self.epochs.check(block.header)?;
        }
        let has_replaced_signers = match &mut self.state {
            Some(state) => state.admit(&self.genesis, &self.epochs, &blocks)?,
            None => false,
        };
        let header = blocks.last().map(|block| block.header);
        let mut text = String::from("verified: ");
        if let Some(Header { chain, height, time, .. }) = header {
            let time = words::iso(*time);
            text += &format!("certified by a quorum of chain {chain} at block {height} ({time})\n");
        }
        facts::write(&mut text, proof, &self.genesis, &self.epochs)?;
        if let Some(document) = document {
            text.extend(["\n", &document::check(proof, document, &self.genesis.institutions)?]);
        }
        if has_replaced_signers {
            text +=
                "\nIts validators were replaced later, and their keys could have signed it since.";
        }
        Ok(Verified { header, has_replaced_signers, text })
    }
}
