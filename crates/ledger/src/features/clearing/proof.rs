//! The proof of an asset's scheme and supply, and of one of its windows.

use serde::{Deserialize, Serialize};
use tributary_chain::merkle::{MerklePath, TreeCommitment};
use tributary_chain::{Certificate, Header};
use tributary_types::{AssetId, Domain, Hash, canonical};

use crate::collections::keyed::Keyed as _;
use crate::features::clearing::{ClearingEntry, ClearingHouse, Scheme, Viewer, WindowReport};
use crate::genesis::Genesis;
use crate::ledger::Ledger;
use crate::proof::{BlockProof, ProofError, verify_state};
use crate::state::roots::StateParts;

/// As of one block of the HF chain. It does not prove that a wire is still open: an entry can be left out.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ClearingProof {
    pub clearing: ClearingProofParts,
    pub block: BlockProof,
}

/// The part of a [`ClearingProof`] that the ledger has.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ClearingProofParts {
    pub scheme: Scheme,
    pub path: MerklePath,
    /// Those of one window, or none.
    pub entries: Vec<(ClearingEntry, MerklePath)>,
    pub roots: ClearingRoots,
    pub parts: StateParts,
}

/// Once there is a scheme, their hash is the part `settlement` of the state.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ClearingRoots {
    pub statements: Hash,
    pub schemes: TreeCommitment,
    pub journal: TreeCommitment,
}
canonical!(ClearingRoots { statements: Hash, schemes: TreeCommitment, journal: TreeCommitment });

impl Ledger {
    /// `None` on a user chain, without a scheme, and if the viewer sees no such window.
    #[must_use]
    pub fn prove_clearing(
        &self,
        viewer: Viewer,
        asset: AssetId,
        window: Option<u64>,
    ) -> Option<ClearingProofParts> {
        let house = self.clearing_house()?;
        let number = house.schemes.find(&asset)?;
        let entries =
            window.into_iter().flat_map(|window| self.entries_of_window(viewer, asset, window));
        let entries =
            entries.map(|(number, it)| Some((it.clone(), house.journal.tree().path(number)?)));
        Some(ClearingProofParts {
            scheme: house.schemes.row(number).clone(),
            path: house.schemes.tree().path(number)?,
            entries: entries
                .collect::<Option<Vec<_>>>()
                .filter(|it| it.is_empty() == window.is_none())?,
            roots: house.roots(),
            parts: self.parts,
        })
    }
}

impl ClearingHouse {
    /// Its lists must be committed.
    pub(crate) fn extend_root(&mut self, parts: &mut StateParts) {
        self.statements = parts.settlement;
        if self.schemes.count() > 0 {
            parts.settlement = Domain::StatePart.hash_value(&self.roots());
        }
    }

    fn roots(&self) -> ClearingRoots {
        ClearingRoots {
            statements: self.statements,
            schemes: self.schemes.tree().commitment(),
            journal: self.journal.tree().commitment(),
        }
    }
}

impl ClearingProofParts {
    /// Adds headers and certificate. `header` must be that of the ledger's last block.
    #[must_use]
    pub fn certified(
        self,
        header: Header,
        descendants: Vec<Header>,
        certificate: Certificate,
    ) -> ClearingProof {
        ClearingProof {
            clearing: self,
            block: BlockProof { header, descendants, certificate, shape: None },
        }
    }
}

impl ClearingProof {
    #[must_use]
    pub const fn scheme(&self) -> &Scheme {
        &self.clearing.scheme
    }

    /// `None` if it proves only the scheme.
    #[must_use]
    pub fn window(&self) -> Option<WindowReport> {
        WindowReport::of(self.clearing.entries.iter().map(|(entry, _)| entry))
            .filter(|it| it.asset == self.scheme().asset.id)
    }

    /// Verifies everything from the scheme and the entries up to the validators of the genesis.
    ///
    /// # Errors
    /// [`ProofError`] for the first invalid part.
    pub fn verify(&self, genesis: &Genesis) -> Result<(), ProofError> {
        let ClearingProofParts { scheme, path, entries, roots, parts } = &self.clearing;
        let (expected, found) = (genesis.hf_chain(), self.block.header.chain);
        if expected != found {
            return Err(ProofError::WrongChain { expected, found });
        }
        self.block.verify(genesis)?;
        verify_state(&self.block.header, parts)?;
        let holds = Domain::StatePart.hash_value(roots) == parts.settlement
            && path.proves(&scheme.leaf(), &roots.schemes)
            && entries.iter().all(|(entry, path)| path.proves(&entry.leaf(), &roots.journal))
            && (entries.is_empty() || self.window().is_some());
        if holds { Ok(()) } else { Err(ProofError::Path) }
    }
}
