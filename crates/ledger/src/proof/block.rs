//! The proof that a block is part of a chain.

use serde::{Deserialize, Serialize};
use tributary_chain::certificate::in_files;
use tributary_chain::{Certificate, Header};

use super::{ProofError, ShapeProof, verify_descent};
use crate::genesis::Genesis;

/// A certified header. It shows nothing of the block's content but its roots.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct BlockProof {
    pub header: Header,
    /// The headers after `header`, up to the one that the quorum signed.
    pub descendants: Vec<Header>,
    /// The quorum's signatures on the last of these headers.
    pub certificate: Certificate,
    /// Proves the chain's validators, if the chain is not in the genesis.
    #[serde(default, skip_serializing_if = "Option::is_none", with = "in_files")]
    pub shape: Option<Box<ShapeProof>>,
}

impl BlockProof {
    /// The header that the quorum signed.
    #[must_use]
    pub fn signed(&self) -> &Header {
        self.descendants.last().unwrap_or(&self.header)
    }

    /// # Errors
    /// [`ProofError`] if no quorum of the chain has signed the header or a descendant.
    pub fn verify(&self, genesis: &Genesis) -> Result<(), ProofError> {
        let Self { header, descendants, certificate, shape } = self;
        verify_descent(genesis, shape.as_deref(), header, descendants, certificate)
    }
}
