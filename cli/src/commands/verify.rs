//! `proofs verify`: checks a proof offline, with the genesis file alone.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail};
use clap::Subcommand;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use tributary_client::{
    BlockProof, Genesis, OutcomeProof, StateProof, is_remembered, load_genesis, verify_balance,
    verify_outcome,
};

#[derive(Debug, Subcommand)]
pub enum ProofsCommand {
    /// Check a proof offline, with the genesis file alone.
    Verify {
        /// A file written by `payments show --proof` or `merchants show --proof`.
        proof: PathBuf,
        /// The genesis file, by default that of --cluster.
        #[arg(long)]
        genesis: Option<PathBuf>,
        /// A file of `proofs epochs --record`. With it, a proof of a block that a restore has lost is refused.
        #[arg(long, value_name = "FILE")]
        epochs: Option<PathBuf>,
    },
    /// List the cluster's restores from a backup, with the last block that each has kept of every chain.
    Epochs {
        /// Also write their signed record to this file, for `proofs verify --epochs`.
        #[arg(long, value_name = "FILE")]
        record: Option<PathBuf>,
    },
}

/// The content of a proof file.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Proof {
    /// Of the outcome of a payment or operation.
    Outcome(Box<OutcomeProof>),
    /// Of the balance of an account or merchant.
    Balance(Box<StateProof>),
    /// Of a block's header.
    Block(Box<BlockProof>),
}

pub fn write(path: &Path, proof: &Proof) -> Result<()> {
    let text = serde_json::to_string_pretty(proof)?;
    std::fs::write(path, text).with_context(|| format!("cannot write {}", path.display()))
}

/// Checks the proof in `path` against `genesis`. Returns what it proves, in words.
pub fn run(path: &Path, genesis: &Path, epochs: Option<&Path>) -> Result<String> {
    let text =
        std::fs::read_to_string(path).with_context(|| format!("cannot read {}", path.display()))?;
    let no_proof = || format!("{} holds no proof", path.display());
    let proof: Proof = serde_json::from_str(&text).with_context(no_proof)?;
    // The proof covers only the fields that are checked here.
    if serde_json::from_str::<Value>(&text)? != serde_json::to_value(&proof)? {
        bail!("{} has fields that are not part of a proof", path.display());
    }
    let genesis = load_genesis(genesis)?;
    check(&proof, &genesis).with_context(|| format!("{} does not hold", path.display()))?;
    let header = match &proof {
        Proof::Outcome(proof) => &proof.header,
        Proof::Balance(proof) => &proof.header,
        Proof::Block(proof) => &proof.header,
    };
    if let Some(record) = epochs {
        let kept = super::epochs::read_record(record, &genesis)?.check(header);
        kept.with_context(|| format!("{} does not hold", path.display()))?;
    }
    Ok(format!(
        "verified: certified by a quorum of chain {} at block {} ({})\n{}",
        header.chain,
        header.height,
        crate::times::iso(header.time),
        fact(&proof)?
    ))
}

/// What a valid proof proves.
fn fact(proof: &Proof) -> Result<String> {
    Ok(match proof {
        Proof::Block(proof) => serde_json::to_string(&proof.header)?,
        Proof::Balance(proof) => serde_json::to_string(&proof.leaf)?,
        Proof::Outcome(proof) => {
            let (subject, code) = (serde_json::to_string(&proof.subject)?, proof.receipt.code);
            let attempt = if is_remembered(code) { "" } else { ", this attempt at least" };
            let link = proof.receipt.link().map(|link| format!("\n{}", serde_json::json!(link)));
            format!("{code}{attempt}: {subject}{}", link.unwrap_or_default())
        }
    })
}

fn check(proof: &Proof, genesis: &Genesis) -> Result<()> {
    match proof {
        Proof::Outcome(proof) => verify_outcome(proof, genesis)?,
        Proof::Balance(proof) => verify_balance(proof, genesis)?,
        Proof::Block(proof) => proof.verify(genesis)?,
    }
    Ok(())
}
