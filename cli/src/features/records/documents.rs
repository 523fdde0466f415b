//! Documents as commands name them: by a file and its salt, or by a fingerprint.

use std::fs::File;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use clap::Args;
use tributary_client::DocumentFingerprint;
use tributary_verifier::{files, fingerprint};

/// The options of a command that can have a document.
#[derive(Debug, Args)]
pub struct DocumentOptions {
    /// The document that belongs to it, such as an invoice or a court order. Only its SHA-256 fingerprint is used.
    #[arg(long, value_name = "FILE")]
    document: Option<PathBuf>,
    #[command(flatten)]
    hashing: Hashing,
}

/// The arguments of a command that needs a document.
#[derive(Debug, Args)]
pub struct DocumentArguments {
    /// The file. Only its SHA-256 fingerprint leaves this machine.
    #[arg(required_unless_present = "fingerprint")]
    document: Option<PathBuf>,
    #[command(flatten)]
    hashing: Hashing,
}

#[derive(Debug, Default, Args)]
struct Hashing {
    /// The document's salt, from `records new-salt`.
    #[arg(long, value_name = "FILE", requires = "document")]
    salt: Option<PathBuf>,
    /// In place of the document: its fingerprint, as `sha256sum` prints it.
    #[arg(long, value_name = "HEX", conflicts_with_all = ["document", "salt"])]
    fingerprint: Option<DocumentFingerprint>,
}

impl DocumentOptions {
    pub fn fingerprint(&self) -> Result<Option<DocumentFingerprint>> {
        self.hashing.of(self.document.as_deref())
    }
}

impl DocumentArguments {
    pub fn fingerprint(&self) -> Result<DocumentFingerprint> {
        self.hashing.of(self.document.as_deref())?.context("give a document or --fingerprint")
    }
}

/// The fingerprint of a file without a salt.
pub fn unsalted(document: Option<&Path>) -> Result<Option<DocumentFingerprint>> {
    Hashing::default().of(document)
}

impl Hashing {
    fn of(&self, document: Option<&Path>) -> Result<Option<DocumentFingerprint>> {
        let Some(path) = document else { return Ok(self.fingerprint) };
        let salt = self.salt.as_deref().map(files::salt).transpose()?;
        let hashed = File::open(path).and_then(|file| fingerprint(file, salt.as_ref()));
        hashed.map(Some).with_context(|| format!("cannot read {}", path.display()))
    }
}
