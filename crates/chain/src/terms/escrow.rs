//! Holds whose capture or void needs k of n named keys.

use serde::{Deserialize, Serialize};
use tributary_types::{PublicKey, canonical};

use super::{Purpose, Terms};
use crate::features::records::DocumentFingerprint;
use crate::signers::Signers;

/// What a capture or void of a hold needs. Its expiry needs nothing.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Escrow {
    /// They sign [`Terms::approval`], and cannot be reset.
    pub signers: Signers,
    /// If present, a capture must have it as [`Terms::document`].
    pub document: Option<DocumentFingerprint>,
}
canonical!(Escrow { signers: Signers, document: Option<DocumentFingerprint> });

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EscrowHold {
    pub duration_ms: u64,
    pub escrow: Escrow,
}
canonical!(EscrowHold { duration_ms: u64, escrow: Escrow });

impl Escrow {
    #[must_use]
    pub const fn new(
        threshold: u16,
        keys: Vec<PublicKey>,
        document: Option<DocumentFingerprint>,
    ) -> Self {
        Self { signers: Signers { keys, threshold, reset_delay_ms: None }, document }
    }

    /// Whether these terms have the document that the escrow asks for. A void needs none.
    #[must_use]
    pub fn accepts_document(&self, terms: &Terms) -> bool {
        matches!(terms.purpose, Purpose::Void(_))
            || self.document.is_none()
            || self.document == terms.document
    }
}
