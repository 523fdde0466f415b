//! The ledger's topology and the added chains, certified by the HF chain. Every process keeps the
//! newest such proof on its disk.

use serde::{Deserialize, Serialize};
use tributary_chain::succession::Succession;
use tributary_chain::topology::LedgerTopology;
use tributary_chain::{Certificate, Header};
use tributary_types::{Domain, Hash};

use super::{ProofError, ShapeProof, ShapeProofParts};
use crate::genesis::Genesis;
use crate::ledger::Ledger;

/// Orders the proofs of one cluster's topology, and those of its trust list.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ProofVersion {
    /// How often the HF chain's validators have changed. Later ones overrule all that earlier ones sign.
    pub successions: usize,
    /// When the present epoch began; 0 without a restore. A restore can take the serial back.
    pub epoch_ms: u64,
    pub serial: u64,
}

/// The part of a [`TopologyProof`] that the ledger has. Headers and certificate are missing.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TopologyProofParts {
    topology: LedgerTopology,
    epoch_ms: u64,
    rest: Hash,
    shape: ShapeProofParts,
    successions: Vec<Succession>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TopologyProof {
    pub topology: LedgerTopology,
    pub epoch_ms: u64,
    /// With the topology and the epoch, it gives `shape.rest`.
    pub rest: Hash,
    /// The nodes of added chains start from it.
    pub shape: ShapeProof,
}

impl Ledger {
    /// `None` unless this chain has a topology.
    #[must_use]
    pub fn topology_version(&self) -> Option<ProofVersion> {
        Some(self.proof_version(self.topology()?.serial))
    }

    /// `None` unless this chain has a topology.
    #[must_use]
    pub fn prove_topology(&self) -> Option<TopologyProofParts> {
        Some(TopologyProofParts {
            topology: self.topology()?.clone(),
            epoch_ms: self.epoch_ms(),
            rest: self.core.shape.before_topology,
            shape: self.prove_shape()?,
            successions: self.validators().successions.clone(),
        })
    }

    pub(super) fn proof_version(&self, serial: u64) -> ProofVersion {
        let successions = self.validators().successions.len();
        ProofVersion { successions, epoch_ms: self.epoch_ms(), serial }
    }

    pub(crate) fn epoch_ms(&self) -> u64 {
        self.epochs().begun.last().map_or(0, |epoch| epoch.began.get())
    }
}

impl TopologyProofParts {
    /// Adds headers and certificate. `header` must be that of the ledger's last block.
    #[must_use]
    pub fn certified(
        self,
        header: Header,
        descendants: Vec<Header>,
        certificate: Certificate,
    ) -> TopologyProof {
        let Self { topology, epoch_ms, rest, shape, successions } = self;
        let shape = shape.certified(header, descendants, certificate);
        TopologyProof { topology, epoch_ms, rest, shape }.with_successions(successions)
    }
}

impl TopologyProof {
    /// Gives the certificate those of the HF chain's successions that lead to its signers.
    #[must_use]
    pub fn with_successions(mut self, mut all: Vec<Succession>) -> Self {
        let routes = &mut self.shape.routes;
        let signers = routes.signed().validator_set;
        all.truncate(all.iter().position(|it| it.next.hash() == signers).map_or(0, |it| it + 1));
        routes.certificate.successions = all;
        self
    }

    /// It counts only once the proof is verified.
    #[must_use]
    pub fn version(&self) -> ProofVersion {
        let successions = self.shape.routes.certificate.successions.len();
        ProofVersion { successions, epoch_ms: self.epoch_ms, serial: self.topology.serial }
    }

    /// The hashes of the HF chain's validator sets, from the first up to the one that has signed.
    /// Validators that have left can still sign, so a later proof must continue these.
    #[must_use]
    pub fn validator_sets(&self, genesis: &Genesis) -> Vec<Hash> {
        let first = genesis.validator_set(genesis.hf_chain()).map(|set| set.hash());
        let later = self.shape.routes.certificate.successions.iter().map(|it| it.next.hash());
        first.into_iter().chain(later).collect()
    }

    /// Whether the signers of `known`, or their successors, have signed this proof. Only that last set is
    /// compared, because former validators can invent other sets before it.
    #[must_use]
    pub fn continues(&self, known: &Self, genesis: &Genesis) -> bool {
        let signers = known.validator_sets(genesis).pop();
        signers.is_none_or(|set| self.validator_sets(genesis).contains(&set))
    }

    /// Checks that the topology is the one in the shape, but not that the shape is certified. That finds
    /// damage, and no forgery.
    ///
    /// # Errors
    /// [`ProofError::Topology`].
    pub fn verify_content(&self) -> Result<(), ProofError> {
        let topology = Domain::StatePart.hash_value(&self.topology);
        let is_same = with_topology(self.rest, topology, self.epoch_ms) == self.shape.rest;
        is_same.then_some(()).ok_or(ProofError::Topology)
    }

    /// Returns the genesis with the added chains.
    ///
    /// # Errors
    /// [`ProofError`] for the first invalid part.
    pub fn verify(&self, genesis: &Genesis) -> Result<Genesis, ProofError> {
        let with_added = self.shape.verify(genesis)?;
        self.verify_content()?;
        let routes = &self.shape.routes;
        let hf_chain = genesis.hf_chain();
        let first = genesis.validator_set(hf_chain).ok_or(ProofError::UnknownChain(hf_chain))?;
        let later = routes.certificate.verify_from(&genesis.hash(), routes.signed(), &first);
        // A succession that the certificate does not need is not verified, and would raise the version.
        if later.map_err(ProofError::Certificate)?.len() != self.version().successions {
            return Err(ProofError::Topology);
        }
        Ok(with_added)
    }
}

/// Extends the shape's `rest` by the hash of a topology.
pub(crate) fn with_topology(rest: Hash, topology: Hash, epoch_ms: u64) -> Hash {
    Domain::StatePart.hash_value(&(rest, (topology, epoch_ms)))
}
