//! `proofs verify`: checks a proof offline, with the genesis file alone.

use std::path::{Path, PathBuf};

use anyhow::{Context, Error, Result};
use clap::Subcommand;
use tributary_client::{DocumentFingerprint, load_genesis};
pub use tributary_verifier::{Proof, needs_epochs};
use tributary_verifier::{Refusal, Verifier, files};

use crate::features::records::documents::DocumentOptions;

#[derive(Debug, Subcommand)]
pub enum ProofsCommand {
    /// Check a proof offline, with the genesis file alone.
    ///
    /// With a document, the exit code is 0 only if all its parties have confirmed it in the record, or
    /// if the payment carries it and was carried out.
    Verify {
        /// A file that a command has written with --proof, or one of `evidence export`.
        proof: PathBuf,
        /// The genesis file, by default that of --cluster.
        #[arg(long)]
        genesis: Option<PathBuf>,
        /// A file of `proofs epochs --record`. With it, a proof of a block that a restore has lost is refused.
        #[arg(long, value_name = "FILE")]
        epochs: Option<PathBuf>,
        #[command(flatten)]
        document: DocumentOptions,
    },
    /// List the cluster's restores from a backup, with the last block that each has kept of every chain.
    Epochs {
        /// Also write their signed record to this file, for `proofs verify --epochs`.
        #[arg(long, value_name = "FILE")]
        record: Option<PathBuf>,
    },
}

pub fn write(path: &Path, proof: &Proof) -> Result<()> {
    let text = serde_json::to_string_pretty(proof)?;
    std::fs::write(path, text).with_context(|| format!("cannot write {}", path.display()))
}

/// Does not verify it.
pub fn read(path: &Path) -> Result<Proof> {
    Ok(files::proof(path)?)
}

/// Checks the proof in `path` against `genesis`. Returns what it proves, in words.
pub fn run(
    path: &Path,
    genesis: &Path,
    epochs: Option<&Path>,
    document: Option<DocumentFingerprint>,
) -> Result<String> {
    let proof = read(path)?;
    let refused = |path: &Path, refusal| match refusal {
        Refusal::Document(mismatch) => Error::new(mismatch),
        refusal => Error::new(refusal).context(format!("{} does not hold", path.display())),
    };
    let mut verifier = Verifier::new(load_genesis(genesis)?);
    if let Some(record) = epochs {
        verifier.add_epochs(&files::epochs(record)?).map_err(|it| refused(record, it))?;
    }
    Ok(verifier.check(&proof, document).map_err(|it| refused(path, it))?.text)
}
