//! The fingerprints of documents. A document itself never leaves the caller's machine.

use std::fmt;
use std::io::{self, Read};
use std::str::FromStr;

use tributary_chain::record::DocumentFingerprint;
use tributary_types::Hash;
use tributary_types::hash::HexError;

/// A secret that is hashed before a document. Without it, a guess of the document cannot be tested
/// against the fingerprint. Its text is 64 hexadecimal digits.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Salt(Hash);

/// The SHA-256 hash of a document. A salt is hashed before it, as one line of text in lower case.
///
/// # Errors
/// Those of reading `document`.
pub fn fingerprint(document: impl Read, salt: Option<&Salt>) -> io::Result<DocumentFingerprint> {
    tributary_verifier::fingerprint(document, salt.map(|salt| &salt.0))
}

impl Salt {
    /// A new salt. Use one for each document, and keep it beside the document.
    #[must_use]
    pub fn random() -> Self {
        Self(Hash::from_bytes(rand::random()))
    }
}

impl fmt::Display for Salt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl fmt::Debug for Salt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Salt(secret)")
    }
}

/// The length is fixed, or the beginning of a document could be passed off as a part of its salt.
impl FromStr for Salt {
    type Err = HexError;
    fn from_str(text: &str) -> Result<Self, HexError> {
        text.trim_ascii_end().parse().map(Self)
    }
}
