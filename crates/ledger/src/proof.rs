//! Proofs that can be verified offline, with only the genesis.
//!
//! A [`StateProof`] proves an account, proxy or merchant after one block. An [`OutcomeProof`]
//! proves the outcome of a payment or operation. A [`RoutesProof`] proves the route table. Each
//! contains a header that a quorum of the chain's validators signed, directly or through a later
//! header.
//!
//! A proof has exactly one JSON form. Any other form is refused.

mod block;
mod epochs;
mod evidence;
mod routes;
mod shape;
mod topology;
mod trust;

pub use crate::features::clearing::proof::{ClearingProof, ClearingProofParts, ClearingRoots};
pub use crate::features::exchange::proof::{ExchangeProof, ProvedLeg};
pub use crate::features::records::proof::{
    DocumentProof, PaymentDocumentProof, RecordProof, RecordProofParts,
};
pub use block::BlockProof;
pub use epochs::EpochsProof;
pub use evidence::EvidenceProof;
pub use routes::{RoutesError, RoutesProof, RoutesProofParts};
pub use shape::{ShapeProof, ShapeProofParts};
pub(crate) use topology::with_topology;
pub use topology::{ProofVersion, TopologyProof, TopologyProofParts};
pub use trust::{TrustProof, TrustProofParts};

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use thiserror::Error;
use tributary_chain::certificate::{DescentError, in_files};
use tributary_chain::evidence::EvidenceError;
use tributary_chain::merkle::{MerklePath, TreeCommitment};
use tributary_chain::terms::ProvedPayment;
use tributary_chain::{Body, Certificate, CertificateError, Header, Operation};
use tributary_types::payment::Payment;
use tributary_types::{AccountId, ChainId, Hash, PaymentId, PaymentRecord, Position, Receipt};

use crate::collections::row::Row;
use crate::genesis::Genesis;
use crate::outcome::{BlockOutcomes, Subject, outcome_leaf, receipts_root};
use crate::state::roots::StateParts;
use crate::{account::Account, merchant::Merchant, proxy::Proxy};

/// One row of a state.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ProvedLeaf {
    /// A user, issuer or control account.
    Account(Account),
    /// A merchant's proxy on a user chain.
    Proxy(Proxy),
    /// A merchant on the HF chain.
    Merchant(Box<Merchant>),
}

impl ProvedLeaf {
    /// The id of the account, proxy or merchant.
    #[must_use]
    pub const fn account(&self) -> AccountId {
        match self {
            Self::Account(account) => account.id,
            Self::Proxy(proxy) => proxy.id,
            Self::Merchant(merchant) => merchant.id,
        }
    }
}

/// The part of a [`StateProof`] that the ledger has. Headers and certificate are missing.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StateProofParts {
    /// The parts that `state_root` commits to.
    pub parts: StateParts,
    pub leaf: ProvedLeaf,
    /// The path from the row to the root of its tree.
    pub path: MerklePath,
}

/// An account, proxy or merchant as of one certified block.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct StateProof {
    /// The header whose `state_root` commits to the row.
    pub header: Header,
    /// The headers after `header`, up to the one that the quorum signed. Empty if the quorum signed
    /// `header` itself.
    pub descendants: Vec<Header>,
    /// The quorum's signatures on the last of these headers.
    pub certificate: Certificate,
    /// The parts that `state_root` commits to.
    pub parts: StateParts,
    pub leaf: ProvedLeaf,
    /// The path from the row to the root of its tree.
    pub path: MerklePath,
    /// Proves the chain's validators, if the chain is not in the genesis.
    #[serde(default, skip_serializing_if = "Option::is_none", with = "in_files")]
    pub shape: Option<Box<ShapeProof>>,
}

/// The payment or operation of an [`OutcomeProof`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum OutcomeSubject {
    #[serde(with = "payment_fields")]
    Payment(PaymentRecord),
    Operation(Operation),
}

impl From<Subject<'_>> for OutcomeSubject {
    fn from(subject: Subject<'_>) -> Self {
        match subject {
            Subject::Payment(record) => Self::Payment(*record),
            Subject::Operation(operation) => Self::Operation(operation.clone()),
        }
    }
}

impl OutcomeSubject {
    /// `None` for a malformed payment.
    #[must_use]
    pub fn id(&self) -> Option<PaymentId> {
        match self {
            Self::Payment(record) => record.parse().ok().map(|payment| payment.id),
            Self::Operation(operation) => Some(operation.id),
        }
    }
}

/// The outcome of a payment or operation in one certified block.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct OutcomeProof {
    /// The header whose `receipts_root` commits to the outcome.
    pub header: Header,
    /// The headers after `header`, up to the one that the quorum signed. Empty if the quorum signed
    /// `header` itself.
    pub descendants: Vec<Header>,
    /// The quorum's signatures on the last of these headers.
    pub certificate: Certificate,
    pub subject: OutcomeSubject,
    pub receipt: Receipt,
    /// The root and leaf count of the receipts tree.
    pub tree: TreeCommitment,
    /// The path from the outcome to the root of the receipts tree.
    pub path: MerklePath,
    /// Proves the chain's validators, if the chain is not in the genesis.
    #[serde(default, skip_serializing_if = "Option::is_none", with = "in_files")]
    pub shape: Option<Box<ShapeProof>>,
}

/// Why a proof is invalid.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum ProofError {
    /// The text is not a proof.
    #[error("not a proof: {0}")]
    Json(#[from] serde_json::Error),
    /// The text has the right content in another form.
    #[error("the proof is not in canonical form")]
    NotCanonical,
    /// The genesis has no such chain.
    #[error("the genesis has no chain {0}")]
    UnknownChain(ChainId),
    /// The quorum's signatures are invalid.
    #[error("certificate: {0}")]
    Certificate(#[from] CertificateError),
    /// The headers do not lead to the signed one.
    #[error("{0}")]
    Descent(DescentError),
    /// The header commits to another state.
    #[error("state root of the parts is {found}, the certified one is {expected}")]
    StateRoot {
        expected: Hash,
        /// The root of the parts in the proof.
        found: Hash,
    },
    /// The header is from a chain that is not responsible.
    #[error("the header is of chain {found}, expected chain {expected}")]
    WrongChain {
        expected: ChainId,
        /// The chain of the header.
        found: ChainId,
    },
    /// The state commits to another route table.
    #[error("the route table's hash is {found}, the certified one is {expected}")]
    Routes {
        expected: Hash,
        /// The hash of the table in the proof.
        found: Hash,
    },
    /// The header commits to other outcomes.
    #[error("receipts root of the tree is {found}, the certified one is {expected}")]
    ReceiptsRoot {
        expected: Hash,
        /// The root of the tree in the proof.
        found: Hash,
    },
    /// The receipt repeats an earlier outcome. A chain compares only 56 bits to recognise a
    /// repetition, so an attacker who chose both contents could make them match.
    #[error("a replay proves nothing of its own: ask for a proof of the outcome at {first:?}")]
    Replay {
        /// The position of the original outcome.
        first: Position,
    },
    /// The row or outcome is not in the tree.
    #[error("the path does not lead from the leaf to the root")]
    Path,
    #[error("the added chains or the placement rules are not the certified ones")]
    AddedChains,
    #[error("the account had moved or was placed elsewhere: this row is not its balance")]
    Moved,
    #[error("the epochs are not those that the certified block has begun")]
    Epochs,
    #[error("this is not the certified record: an entry is missing, added, moved or altered")]
    RecordEntries,
    #[error("the outcome and the document are of different payments")]
    OtherPayment,
    #[error(transparent)]
    Evidence(#[from] EvidenceError),
    #[error("the topology is not the certified one")]
    Topology,
}

impl StateProofParts {
    /// Adds headers and certificate. `header` must be that of the ledger's last block.
    #[must_use]
    pub fn certified(
        self,
        header: Header,
        descendants: Vec<Header>,
        certificate: Certificate,
    ) -> StateProof {
        let Self { parts, leaf, path } = self;
        StateProof { header, descendants, certificate, parts, leaf, path, shape: None }
    }
}

impl StateProof {
    /// Verifies everything from the row up to the validators of the genesis.
    ///
    /// # Errors
    /// [`ProofError`] for the first invalid part.
    pub fn verify(&self, genesis: &Genesis) -> Result<(), ProofError> {
        verify_descent(
            genesis,
            self.shape.as_deref(),
            &self.header,
            &self.descendants,
            &self.certificate,
        )?;
        self.verify_row()
    }

    /// Verifies the row against the header. The caller must know that the header is certified.
    ///
    /// # Errors
    /// [`ProofError`] for the first invalid part.
    pub fn verify_row(&self) -> Result<(), ProofError> {
        verify_state(&self.header, &self.parts)?;
        let (leaf, tree) = match &self.leaf {
            ProvedLeaf::Account(account) if !account.is_live() => return Err(ProofError::Moved),
            ProvedLeaf::Account(account) => (account.leaf_hash(), &self.parts.accounts),
            ProvedLeaf::Proxy(proxy) => (proxy.leaf_hash(), &self.parts.proxies),
            ProvedLeaf::Merchant(merchant) => (merchant.leaf_hash(), &self.parts.merchants),
        };
        if self.path.proves(&leaf, tree) { Ok(()) } else { Err(ProofError::Path) }
    }

    /// Parses the JSON of [`StateProof::to_json`]. Does not verify the proof.
    ///
    /// # Errors
    /// [`ProofError::Json`] or [`ProofError::NotCanonical`].
    #[inline]
    pub fn from_json(text: &str) -> Result<Self, ProofError> {
        read_canonical(text)
    }

    /// The JSON form of the proof.
    ///
    /// # Errors
    /// [`ProofError::Json`] if the proof cannot be a ledger's.
    #[inline]
    pub fn to_json(&self) -> Result<String, ProofError> {
        write_canonical(self)
    }
}

impl OutcomeProof {
    /// The proof of the outcome at `index` of a block. `None` if there is no such outcome.
    /// `header`, `body` and `outcomes` must be of the same block.
    #[must_use]
    pub fn from_block(
        header: Header,
        descendants: Vec<Header>,
        certificate: Certificate,
        body: &Body,
        outcomes: &BlockOutcomes,
        index: u32,
    ) -> Option<Self> {
        let (subject, receipt) = outcomes.get(body, index)?;
        let subject = subject.into();
        let tree = outcomes.tree(body);
        let path = tree.path(index)?;
        let tree = tree.commitment();
        let receipt = *receipt;
        Some(Self { header, descendants, certificate, subject, receipt, tree, path, shape: None })
    }

    /// The form that a refund carries. `None` for an operation.
    #[must_use]
    pub fn into_payment(self) -> Option<ProvedPayment> {
        let Self { header, descendants, certificate, subject, receipt, tree, path, .. } = self;
        let OutcomeSubject::Payment(record) = subject else { return None };
        // A chain knows every set itself.
        let certificate = Certificate::new(certificate.votes);
        Some(ProvedPayment { record, receipt, path, tree, header, descendants, certificate })
    }

    /// Verifies everything from the outcome up to the validators of the genesis.
    ///
    /// A replay proves nothing, even if a quorum signed it (see [`Receipt::replay`]). If the id
    /// window does not keep the outcome ([`is_remembered`](crate::is_remembered)), the proof is
    /// valid only for this attempt: the payment may succeed later.
    ///
    /// # Errors
    /// [`ProofError`] for the first invalid part.
    pub fn verify(&self, genesis: &Genesis) -> Result<(), ProofError> {
        if self.receipt.replay {
            let first = self.receipt.first().unwrap_or_default();
            return Err(ProofError::Replay { first });
        }
        verify_descent(
            genesis,
            self.shape.as_deref(),
            &self.header,
            &self.descendants,
            &self.certificate,
        )?;
        verify_receipts(&self.header, &self.tree)?;
        let subject = match &self.subject {
            OutcomeSubject::Payment(record) => Subject::Payment(record),
            OutcomeSubject::Operation(operation) => Subject::Operation(operation),
        };
        let leaf = outcome_leaf(subject, &self.receipt);
        if self.path.proves(&leaf, &self.tree) { Ok(()) } else { Err(ProofError::Path) }
    }

    /// Parses the JSON of [`OutcomeProof::to_json`]. Does not verify the proof.
    ///
    /// # Errors
    /// [`ProofError::Json`] or [`ProofError::NotCanonical`].
    #[inline]
    pub fn from_json(text: &str) -> Result<Self, ProofError> {
        read_canonical(text)
    }

    /// The JSON form of the proof.
    ///
    /// # Errors
    /// [`ProofError::Json`] if the proof cannot be a ledger's: a malformed payment record has no
    /// fields.
    #[inline]
    pub fn to_json(&self) -> Result<String, ProofError> {
        write_canonical(self)
    }
}

/// Checks that the chain's quorum signed the header or a descendant.
fn verify_descent(
    genesis: &Genesis,
    shape: Option<&ShapeProof>,
    header: &Header,
    descendants: &[Header],
    certificate: &Certificate,
) -> Result<(), ProofError> {
    let grown = shape.map(|shape| shape.verify(genesis)).transpose()?;
    let genesis = grown.as_ref().unwrap_or(genesis);
    let set = genesis.validator_set(header.chain).ok_or(ProofError::UnknownChain(header.chain))?;
    let descent = certificate.verify_descent(&genesis.hash(), header, descendants, &set);
    descent.map_err(|error| match error {
        DescentError::Certificate(error) => ProofError::Certificate(error),
        error => ProofError::Descent(error),
    })
}

/// Checks that a header commits to these parts.
pub(crate) fn verify_state(header: &Header, parts: &StateParts) -> Result<(), ProofError> {
    let (expected, found) = (header.state_root, parts.root());
    if expected == found { Ok(()) } else { Err(ProofError::StateRoot { expected, found }) }
}

/// Checks that a header commits to this receipts tree.
pub(crate) fn verify_receipts(header: &Header, tree: &TreeCommitment) -> Result<(), ProofError> {
    let (expected, found) = (header.receipts_root, receipts_root(tree));
    if expected == found { Ok(()) } else { Err(ProofError::ReceiptsRoot { expected, found }) }
}

fn write_canonical(proof: &impl Serialize) -> Result<String, ProofError> {
    let mut text = serde_json::to_string_pretty(proof)?;
    text.push('\n');
    Ok(text)
}

fn read_canonical<T: Serialize + DeserializeOwned>(text: &str) -> Result<T, ProofError> {
    let proof: T = serde_json::from_str(text)?;
    if write_canonical(&proof)? == text { Ok(proof) } else { Err(ProofError::NotCanonical) }
}

/// Writes a payment record as its fields, because people read proofs.
mod payment_fields {
    use super::{Payment, PaymentRecord};
    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    pub fn serialize<S: Serializer>(
        record: &PaymentRecord,
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        record.parse().map_err(serde::ser::Error::custom)?.serialize(serializer)
    }

    pub fn deserialize<'de, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<PaymentRecord, D::Error> {
        Payment::deserialize(deserializer).map(|payment| PaymentRecord::from(&payment))
    }
}
