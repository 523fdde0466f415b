//! The fingerprint of a document, and what a valid proof says about it.

use std::io::{self, Read, Write};

use sha2::{Digest as _, Sha256};
use thiserror::Error;
use tributary_chain::operation::InstitutionEntry;
use tributary_chain::record::{DocumentFingerprint, DocumentStatus};
use tributary_types::{Hash, OutcomeCode};

use crate::proof::Proof;
use crate::{facts, words};

/// A script must not take a withdrawn document for agreed, so that is an error too.
#[derive(Debug, Error)]
pub enum DocumentMismatch {
    #[error(
        "the proof is not of this document, whose fingerprint is {0}. Was it changed, or does it need its --salt?"
    )]
    Other(DocumentFingerprint),
    #[error("the record has this document, but it is {0}")]
    Unconfirmed(String),
    #[error("the payment carries this document, but its outcome is {0}")]
    NotCarriedOut(OutcomeCode),
    #[error("the order names this document, but its outcome is {0}")]
    NotExecuted(OutcomeCode),
    #[error("evidence against a validator has no document")]
    Evidence,
    #[error(
        "this proof has no fingerprint: take one of `records show --proof` or `payments show --document-proof`"
    )]
    NoFingerprint,
}

/// The SHA-256 hash of a document. A salt is hashed before it, as one line of text in lower case.
///
/// # Errors
/// Those of reading `document`.
pub fn fingerprint(
    mut document: impl Read,
    salt: Option<&Hash>,
) -> io::Result<DocumentFingerprint> {
    let mut hasher = Hasher(Sha256::new());
    if let Some(salt) = salt {
        writeln!(hasher, "{salt}")?;
    }
    io::copy(&mut document, &mut hasher)?;
    Ok(DocumentFingerprint::from_bytes(hasher.0.finalize().into()))
}

pub(crate) fn check(
    proof: &Proof,
    document: DocumentFingerprint,
    institutions: &[InstitutionEntry],
) -> Result<String, DocumentMismatch> {
    match proof {
        Proof::Record(proof) => {
            let found = proof.record.document(document).ok_or(DocumentMismatch::Other(document))?;
            let [confirmed, waiting, withdrawn] =
                [&found.confirmed_by, &found.waiting_for, &found.withdrawn_by]
                    .map(|ids| words::institutions(ids, institutions));
            let status = words::document(&confirmed, &waiting, &withdrawn);
            if found.status() != DocumentStatus::Confirmed {
                return Err(DocumentMismatch::Unconfirmed(status));
            }
            let is_last =
                proof.record.additions().next_back().is_some_and(|it| it.document == document);
            let later = if is_last { "" } else { " The record has a later document." };
            Ok(format!("The document matches, and is {status}.{later}"))
        }
        Proof::Payment(proof) => match proof.outcome.receipt.code {
            _ if proof.document.fingerprint != document => Err(DocumentMismatch::Other(document)),
            code if code.is_committed() => Ok("The document matches.".to_owned()),
            code if code.is_hold_or_void() => {
                Ok("The document matches. A hold or void pays nothing.".to_owned())
            }
            code => Err(DocumentMismatch::NotCarriedOut(code)),
        },
        Proof::Outcome(proof) if let Some(signed) = facts::order_of(proof) => {
            match proof.receipt.code {
                _ if signed.order.document != document => Err(DocumentMismatch::Other(document)),
                code if code.is_committed() => Ok("The document matches.".to_owned()),
                code => Err(DocumentMismatch::NotExecuted(code)),
            }
        }
        Proof::Evidence(_) => Err(DocumentMismatch::Evidence),
        Proof::Outcome(_) | Proof::Balance(_) | Proof::Block(_) | Proof::Clearing(_) => {
            Err(DocumentMismatch::NoFingerprint)
        }
    }
}

struct Hasher(Sha256);

impl Write for Hasher {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.update(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
