//! A cluster's added chains, route table and placement rules, certified by the HF chain.

use serde::{Deserialize, Serialize};
use tributary_chain::placement::PlacementEntry;
use tributary_chain::{Certificate, Header};
use tributary_types::{Domain, Hash};

use super::{ProofError, RoutesProof, RoutesProofParts, read_canonical, write_canonical};
use crate::genesis::Genesis;
use crate::ledger::Ledger;
use crate::resharding::ShapeState;
use crate::shape::AddedChain;

/// The part of a [`ShapeProof`] that the ledger has. Headers and certificate are missing.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ShapeProofParts {
    routes: RoutesProofParts,
    added: Vec<AddedChain>,
    rest: Hash,
    placement: Vec<PlacementEntry>,
}

/// The shape as of one block of the HF chain. A node of an added chain starts from one: its birth
/// file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ShapeProof {
    pub routes: RoutesProof,
    pub added: Vec<AddedChain>,
    /// With the added chains and the placement rules, it gives the part `registry` of the state.
    pub rest: Hash,
    pub placement: Vec<PlacementEntry>,
}

impl Ledger {
    /// `None` on a user chain, and before version 7 of the rules.
    #[must_use]
    pub fn prove_shape(&self) -> Option<ShapeProofParts> {
        let routes = self.prove_routes().filter(|_| self.core.rules.version.has_shape)?;
        let shape = &self.core.shape;
        Some(ShapeProofParts {
            routes,
            added: shape.added.get().clone(),
            rest: shape.rest,
            placement: shape.placement.get().clone(),
        })
    }
}

impl ShapeProofParts {
    /// Adds headers and certificate. `header` must be that of the ledger's last block.
    #[must_use]
    pub fn certified(
        self,
        header: Header,
        descendants: Vec<Header>,
        certificate: Certificate,
    ) -> ShapeProof {
        let Self { routes, added, rest, placement } = self;
        ShapeProof {
            routes: routes.certified(header, descendants, certificate),
            added,
            rest,
            placement,
        }
    }
}

impl ShapeProof {
    /// Returns the genesis with the added chains.
    ///
    /// # Errors
    /// [`ProofError`] for the first invalid part.
    pub fn verify(&self, genesis: &Genesis) -> Result<Genesis, ProofError> {
        self.routes.verify(genesis)?;
        let added = Domain::StatePart.hash_value(&self.added);
        let placement = Domain::StatePart.hash_value(&self.placement);
        if ShapeState::root(self.rest, added, placement) != self.routes.parts.registry {
            return Err(ProofError::AddedChains);
        }
        Ok(Genesis { added: self.added.clone(), ..genesis.clone() })
    }

    /// Parses the JSON of [`ShapeProof::to_json`]. Does not verify the proof.
    ///
    /// # Errors
    /// [`ProofError::Json`] or [`ProofError::NotCanonical`].
    #[inline]
    pub fn from_json(text: &str) -> Result<Self, ProofError> {
        read_canonical(text)
    }

    /// # Errors
    /// [`ProofError::Json`] if the proof cannot be a ledger's.
    #[inline]
    pub fn to_json(&self) -> Result<String, ProofError> {
        write_canonical(self)
    }
}
