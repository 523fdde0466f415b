//! Proofs about documents: all entries of a record, and the fingerprint that a payment carries.

use serde::{Deserialize, Serialize};
use tributary_chain::merkle::{MerklePath, TreeCommitment};
use tributary_chain::record::{DocumentFingerprint, Record, RecordSubject};
use tributary_chain::{Body, Certificate, Header};
use tributary_types::payment::Payment;

use crate::features::records::Records;
use crate::genesis::Genesis;
use crate::ledger::{ChainState, Ledger};
use crate::outcome::{BlockOutcomes, document_leaf};
use crate::proof::{
    BlockProof, OutcomeProof, OutcomeSubject, ProofError, verify_receipts, verify_state,
};
use crate::state::roots::StateParts;

/// The complete record of a subject as of one block of the HF chain. Later entries may exist.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RecordProof {
    pub record: Record,
    pub block: BlockProof,
    pub parts: StateParts,
    /// The tree of all records.
    pub tree: TreeCommitment,
    pub path: MerklePath,
}

/// The part of a [`RecordProof`] that the ledger has. Headers and certificate are missing.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RecordProofParts {
    pub record: Record,
    parts: StateParts,
    tree: TreeCommitment,
    path: MerklePath,
}

/// A chain has accepted this payment with this fingerprint. A transfer or refund can still fail
/// afterwards: [`PaymentDocumentProof`] also has the outcome.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DocumentProof {
    pub fingerprint: DocumentFingerprint,
    pub payment: Payment,
    pub block: BlockProof,
    /// The receipts tree of the block.
    pub tree: TreeCommitment,
    pub path: MerklePath,
}

/// The outcome of a payment, and the fingerprint that it carries.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PaymentDocumentProof {
    pub document: DocumentProof,
    pub outcome: OutcomeProof,
}

impl Ledger {
    /// `None` on a user chain, and if the subject has no record.
    #[must_use]
    pub fn prove_record(&self, subject: &RecordSubject) -> Option<RecordProofParts> {
        let ChainState::Hf(hf) = &self.chain_state else { return None };
        let (record, tree, path) = hf.records.prove(subject)?;
        Some(RecordProofParts { record: record.clone(), parts: self.parts, tree, path })
    }
}

impl RecordProofParts {
    /// Adds headers and certificate. `header` must be that of the ledger's last block.
    #[must_use]
    pub fn certified(
        self,
        header: Header,
        descendants: Vec<Header>,
        certificate: Certificate,
    ) -> RecordProof {
        let Self { record, parts, tree, path } = self;
        let block = BlockProof { header, descendants, certificate, shape: None };
        RecordProof { record, block, parts, tree, path }
    }
}

impl RecordProof {
    /// Verifies everything from the entries up to the validators of the genesis.
    ///
    /// # Errors
    /// [`ProofError`] for the first invalid part.
    pub fn verify(&self, genesis: &Genesis) -> Result<(), ProofError> {
        let (expected, found) = (genesis.hf_chain(), self.block.header.chain);
        if expected != found {
            return Err(ProofError::WrongChain { expected, found });
        }
        self.block.verify(genesis)?;
        verify_state(&self.block.header, &self.parts)?;
        let holds = Records::root(&self.tree) == self.parts.transfers
            && self.path.proves(&self.record.digest(), &self.tree);
        if holds { Ok(()) } else { Err(ProofError::RecordEntries) }
    }
}

impl DocumentProof {
    /// The proof of the item at `index` of [`BlockOutcomes::documents`], if there is one. `block`,
    /// `body` and `outcomes` must be of the same block.
    #[must_use]
    pub fn from_block(
        block: BlockProof,
        body: &Body,
        outcomes: &BlockOutcomes,
        index: usize,
    ) -> Option<Self> {
        let (payment, fingerprint) = *outcomes.documents(body).get(index)?;
        let tree = outcomes.tree(body);
        let path = tree.path(u32::try_from(outcomes.len() + index).ok()?)?;
        Some(Self { fingerprint, payment, block, tree: tree.commitment(), path })
    }

    /// Verifies everything from the fingerprint up to the validators of the genesis.
    ///
    /// # Errors
    /// [`ProofError`] for the first invalid part.
    pub fn verify(&self, genesis: &Genesis) -> Result<(), ProofError> {
        self.block.verify(genesis)?;
        verify_receipts(&self.block.header, &self.tree)?;
        let leaf = document_leaf(&self.payment, self.fingerprint);
        if self.path.proves(&leaf, &self.tree) { Ok(()) } else { Err(ProofError::Path) }
    }
}

impl PaymentDocumentProof {
    /// Verifies both proofs, and that they are about one payment.
    ///
    /// # Errors
    /// [`ProofError`] for the first invalid part.
    pub fn verify(&self, genesis: &Genesis) -> Result<(), ProofError> {
        if self.outcome.subject != OutcomeSubject::Payment((&self.document.payment).into()) {
            return Err(ProofError::OtherPayment);
        }
        self.document.verify(genesis)?;
        self.outcome.verify(genesis)
    }
}
