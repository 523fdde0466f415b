//! The kinds of proof that a file can hold.

use serde::{Deserialize, Serialize};
use tributary_chain::epoch::Epochs;
use tributary_chain::evidence::SignedPair;
use tributary_chain::{Certificate, Header};
use tributary_ledger::Genesis;
use tributary_ledger::proof::{
    BlockProof, ClearingProof, EvidenceProof, OutcomeProof, PaymentDocumentProof, ProofError,
    RecordProof, ShapeProof, StateProof,
};

/// The content of a proof file.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Proof {
    /// Of the outcome of a payment or operation.
    Outcome(Box<OutcomeProof>),
    /// Of the balance of an account or merchant.
    Balance(Box<StateProof>),
    /// Of a block's header.
    Block(Box<BlockProof>),
    /// Of all entries of a record.
    Record(Box<RecordProof>),
    /// Of the outcome of a payment, and of the fingerprint that it carries.
    Payment(Box<PaymentDocumentProof>),
    /// Of an asset's supply, or of a window.
    Clearing(Box<ClearingProof>),
    /// That a validator has signed twice.
    Evidence(Box<EvidenceProof>),
}

/// The part of a proof that leads from the genesis to one header.
#[derive(Clone, Copy)]
pub(crate) struct Certified<'a> {
    pub header: &'a Header,
    /// `header`, or the descendant that the quorum has signed.
    pub signed: &'a Header,
    pub certificate: &'a Certificate,
    pub shape: Option<&'a ShapeProof>,
}

/// Several proofs have these fields.
macro_rules! certified {
    ($proof:expr, $shape:expr) => {
        Certified {
            header: &$proof.header,
            signed: $proof.descendants.last().unwrap_or(&$proof.header),
            certificate: &$proof.certificate,
            shape: $shape,
        }
    };
}

impl Proof {
    /// Verifies its signatures and hashes. [`Verifier`](crate::Verifier) also knows of restores.
    ///
    /// # Errors
    /// [`ProofError`] for the first invalid part.
    pub fn verify(&self, genesis: &Genesis) -> Result<(), ProofError> {
        match self {
            Self::Outcome(proof) => proof.verify(genesis),
            Self::Balance(proof) => proof.verify(genesis),
            Self::Block(proof) => proof.verify(genesis),
            Self::Record(proof) => proof.verify(genesis),
            Self::Payment(proof) => proof.verify(genesis),
            Self::Clearing(proof) => proof.verify(genesis),
            Self::Evidence(proof) => proof.verify(genesis, &Epochs::default()),
        }
    }

    /// The only key of its file.
    #[must_use]
    pub const fn kind(&self) -> &'static str {
        match self {
            Self::Outcome(_) => "outcome",
            Self::Balance(_) => "balance",
            Self::Block(_) => "block",
            Self::Record(_) => "record",
            Self::Payment(_) => "payment",
            Self::Clearing(_) => "clearing",
            Self::Evidence(_) => "evidence",
        }
    }

    /// The last one has the fact. Evidence has none.
    pub(crate) fn blocks(&self) -> Vec<Certified<'_>> {
        match self {
            Self::Outcome(proof) => vec![certified!(proof, proof.shape.as_deref())],
            Self::Balance(proof) => vec![certified!(proof, proof.shape.as_deref())],
            Self::Block(proof) => vec![Certified::of_block(proof)],
            Self::Record(proof) => vec![Certified::of_block(&proof.block)],
            Self::Clearing(proof) => vec![Certified::of_block(&proof.block)],
            Self::Payment(proof) => vec![
                Certified::of_block(&proof.document.block),
                certified!(proof.outcome, proof.outcome.shape.as_deref()),
            ],
            Self::Evidence(_) => Vec::new(),
        }
    }
}

impl<'a> Certified<'a> {
    pub fn of_block(proof: &'a BlockProof) -> Self {
        certified!(proof, proof.shape.as_deref())
    }

    pub fn of_shape(proof: &'a ShapeProof) -> Self {
        certified!(proof.routes, None)
    }
}

/// After a restore, honest validators sign a second header for each lost height.
#[must_use]
pub const fn needs_epochs(proof: &EvidenceProof) -> bool {
    matches!(proof.evidence.pair, SignedPair::Headers(_))
}
