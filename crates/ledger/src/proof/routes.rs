//! The certified route table of the HF chain, and the check whether it replaces the known one.

use serde::{Deserialize, Serialize};
use thiserror::Error;
use tributary_chain::{Certificate, Header};
use tributary_routing::RouteTable;

use super::{ProofError, read_canonical, verify_descent, verify_state, write_canonical};
use crate::genesis::Genesis;
use crate::state::roots::StateParts;

/// The part of a [`RoutesProof`] that the ledger has. Headers and certificate are missing.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RoutesProofParts {
    /// The parts that `state_root` commits to.
    pub parts: StateParts,
    pub routes: RouteTable,
}

/// The route table as of one certified block of the HF chain.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RoutesProof {
    /// The header whose `state_root` commits to the table.
    pub header: Header,
    /// The headers after `header`, up to the one that the quorum signed. Empty if the quorum signed
    /// `header` itself.
    pub descendants: Vec<Header>,
    /// The quorum's signatures on the last of these headers.
    pub certificate: Certificate,
    /// The parts that `state_root` commits to.
    pub parts: StateParts,
    pub routes: RouteTable,
}

/// Why a route table does not replace the known one.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum RoutesError {
    /// The proof is invalid.
    #[error("the route table is not proved: {0}")]
    Proof(#[from] ProofError),
    /// The table is older than the known one.
    #[error("route table version {found} is older than the known version {known}")]
    Stale { known: u64, found: u64 },
    /// The table has the version of the known one, but another content.
    #[error("route table version {0} differs from the known one of that version")]
    Forged(u64),
}

impl RoutesProofParts {
    /// Adds headers and certificate. `header` must be that of the ledger's last block.
    #[must_use]
    pub fn certified(
        self,
        header: Header,
        descendants: Vec<Header>,
        certificate: Certificate,
    ) -> RoutesProof {
        let Self { parts, routes } = self;
        RoutesProof { header, descendants, certificate, parts, routes }
    }
}

impl RoutesProof {
    /// The header that the quorum signed.
    #[must_use]
    pub fn signed(&self) -> &Header {
        self.descendants.last().unwrap_or(&self.header)
    }

    /// Verifies everything from the table up to the HF chain's validators in the genesis. Returns
    /// the table. There may be a newer one.
    ///
    /// # Errors
    /// [`ProofError`] for the first invalid part.
    pub fn verify(&self, genesis: &Genesis) -> Result<&RouteTable, ProofError> {
        let (expected, found) = (genesis.hf_chain(), self.header.chain);
        if expected != found {
            return Err(ProofError::WrongChain { expected, found });
        }
        verify_descent(genesis, None, &self.header, &self.descendants, &self.certificate)?;
        verify_state(&self.header, &self.parts)?;
        let (expected, found) = (self.parts.routes, self.routes.hash());
        if expected == found {
            Ok(&self.routes)
        } else {
            Err(ProofError::Routes { expected, found })
        }
    }

    /// As [`RoutesProof::verify`]. The table must also be `known` or a newer one. A caller that
    /// starts with the table of the genesis therefore never returns to an older table.
    ///
    /// # Errors
    /// [`RoutesError`].
    pub fn verify_after(
        &self,
        genesis: &Genesis,
        known: &RouteTable,
    ) -> Result<&RouteTable, RoutesError> {
        let table = self.verify(genesis)?;
        let (known_version, found) = (known.version(), table.version());
        if found < known_version {
            return Err(RoutesError::Stale { known: known_version, found });
        }
        if found == known_version && table != known {
            return Err(RoutesError::Forged(found));
        }
        Ok(table)
    }

    /// Parses the JSON of [`RoutesProof::to_json`]. Does not verify the proof.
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
