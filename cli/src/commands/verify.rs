//! `proofs verify`: checks a proof offline, with the genesis file alone.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail, ensure};
use clap::Subcommand;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use tributary_client::{
    BlockProof, ClearingProof, DocumentFingerprint, DocumentStatus, Epochs, EvidenceProof, Genesis,
    OutcomeProof, PaymentDocumentProof, ProofError, Record, RecordProof, SignedPair, StateProof,
    is_remembered, load_genesis, verify_balance, verify_outcome,
};
use tributary_gateway::record::DocumentRecord;
use tributary_reports::InstitutionNames;

use crate::documents::DocumentOptions;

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
    /// Of all entries of a record.
    Record(Box<RecordProof>),
    /// Of the outcome of a payment, and of the fingerprint that it carries.
    Payment(Box<PaymentDocumentProof>),
    /// Of an asset's supply, or of a window.
    Clearing(Box<ClearingProof>),
    /// That a validator has signed twice.
    Evidence(Box<EvidenceProof>),
}

impl Proof {
    /// # Errors
    /// [`ProofError`] for the first invalid part.
    pub fn verify(&self, genesis: &Genesis) -> Result<(), ProofError> {
        match self {
            Self::Outcome(proof) => verify_outcome(proof, genesis),
            Self::Balance(proof) => verify_balance(proof, genesis),
            Self::Block(proof) => proof.verify(genesis),
            Self::Record(proof) => proof.verify(genesis),
            Self::Payment(proof) => proof.verify(genesis),
            Self::Clearing(proof) => proof.verify(genesis),
            Self::Evidence(proof) => proof.verify(genesis, &Epochs::default()),
        }
    }
}

pub fn write(path: &Path, proof: &Proof) -> Result<()> {
    let text = serde_json::to_string_pretty(proof)?;
    std::fs::write(path, text).with_context(|| format!("cannot write {}", path.display()))
}

/// Does not verify it.
pub fn read(path: &Path) -> Result<Proof> {
    let text =
        std::fs::read_to_string(path).with_context(|| format!("cannot read {}", path.display()))?;
    let no_proof = || format!("{} holds no proof", path.display());
    let proof: Proof = serde_json::from_str(&text).with_context(no_proof)?;
    // The proof covers only the fields that are checked here.
    if serde_json::from_str::<Value>(&text)? != serde_json::to_value(&proof)? {
        bail!("{} has fields that are not part of a proof", path.display());
    }
    Ok(proof)
}

/// Checks the proof in `path` against `genesis`. Returns what it proves, in words.
pub fn run(
    path: &Path,
    genesis: &Path,
    epochs: Option<&Path>,
    document: Option<DocumentFingerprint>,
) -> Result<String> {
    let proof = read(path)?;
    let genesis = load_genesis(genesis)?;
    let does_not_hold = || format!("{} does not hold", path.display());
    proof.verify(&genesis).with_context(does_not_hold)?;
    let epochs = epochs.map(|record| super::epochs::read_record(record, &genesis)).transpose()?;
    let (header, earlier) = match &proof {
        Proof::Evidence(proof) => {
            ensure!(document.is_none(), "evidence against a validator has no document");
            let facts = offence(proof, &genesis, epochs.as_ref());
            return facts.with_context(does_not_hold);
        }
        Proof::Outcome(proof) => (&proof.header, None),
        Proof::Balance(proof) => (&proof.header, None),
        Proof::Block(proof) => (&proof.header, None),
        Proof::Clearing(proof) => (&proof.block.header, None),
        Proof::Record(proof) => (&proof.block.header, None),
        Proof::Payment(proof) => (&proof.outcome.header, Some(&proof.document.block.header)),
    };
    if let Some(epochs) = epochs {
        for header in earlier.into_iter().chain([header]) {
            epochs.check(header).with_context(does_not_hold)?;
        }
    }
    let names = InstitutionNames(genesis.institutions);
    let mut facts = vec![fact(&proof, &names)?];
    facts.extend(document.map(|it| check_document(&proof, it, &names)).transpose()?);
    Ok(format!(
        "verified: certified by a quorum of chain {} at block {} ({})\n{}",
        header.chain,
        header.height,
        crate::times::iso(header.time),
        facts.join("\n")
    ))
}

/// Verifies it, and returns what it proves, in words.
fn offence(proof: &EvidenceProof, genesis: &Genesis, epochs: Option<&Epochs>) -> Result<String> {
    proof.verify(genesis, epochs.unwrap_or(&Epochs::default()))?;
    let pair = &proof.evidence;
    let mut text = format!("verified: {pair}\nIts key is {}.", pair.key);
    let first = genesis.chain(pair.scope.chain).map_or(0, |it| it.validators.len());
    if usize::from(pair.validator()) >= first {
        text += " It is not in the genesis, so go by this key and not by its number.";
    }
    if needs_epochs(proof) && epochs.is_none() {
        text +=
            "\nThis is an offence only if the cluster was never restored. Otherwise give --epochs.";
    }
    Ok(text)
}

/// After a restore, honest validators sign a second header for each lost height.
pub const fn needs_epochs(proof: &EvidenceProof) -> bool {
    matches!(proof.evidence.pair, SignedPair::Headers(_))
}

/// What a valid proof proves.
fn fact(proof: &Proof, names: &InstitutionNames) -> Result<String> {
    Ok(match proof {
        Proof::Block(proof) => serde_json::to_string(&proof.header)?,
        Proof::Balance(proof) => serde_json::to_string(&proof.leaf)?,
        Proof::Outcome(proof) => outcome(proof)?,
        Proof::Payment(proof) => {
            let fingerprint = proof.document.fingerprint;
            format!("{}\nIt carries the fingerprint {fingerprint}.", outcome(&proof.outcome)?)
        }
        Proof::Clearing(proof) => tributary_reports::clearing::proved_facts(proof, names),
        Proof::Evidence(proof) => proof.evidence.to_string(),
        Proof::Record(proof) => entries(&proof.record, names),
    })
}

fn outcome(proof: &OutcomeProof) -> Result<String> {
    let (subject, code) = (serde_json::to_string(&proof.subject)?, proof.receipt.code);
    let attempt = if is_remembered(code) { "" } else { ", this attempt at least" };
    let link = proof.receipt.link().map(|link| format!("\n{}", serde_json::json!(link)));
    Ok(format!("{code}{attempt}: {subject}{}", link.unwrap_or_default()))
}

fn entries(record: &Record, names: &InstitutionNames) -> String {
    let shown = DocumentRecord::of(record, names);
    let mut text = format!("These are all entries of {} up to that block:", shown.subject);
    for it in shown.entries {
        text += &format!("\n{} {} {} by {}", it.time, it.document, it.kind, it.by);
        if !it.needs.is_empty() {
            text += &format!(", needs {}", it.needs.join(", "));
        }
    }
    text
}

/// What a valid proof says about a document. A script must not take a withdrawn one for agreed, so
/// that is an error too.
fn check_document(
    proof: &Proof,
    document: DocumentFingerprint,
    names: &InstitutionNames,
) -> Result<String> {
    let other = || {
        format!(
            "the proof is not of this document, whose fingerprint is {document}. Was it changed, or does it need its --salt?"
        )
    };
    match proof {
        Proof::Record(proof) => {
            let mut all =
                proof.record.documents().zip(DocumentRecord::of(&proof.record, names).documents);
            let (found, shown) = all.find(|it| it.0.fingerprint == document).with_context(other)?;
            let (is_confirmed, words) =
                (found.status() == DocumentStatus::Confirmed, shown.in_words());
            ensure!(is_confirmed, "the record has this document, but it is {words}");
            let later = if all.next().is_some() { " The record has a later document." } else { "" };
            Ok(format!("The document matches, and is {words}.{later}"))
        }
        Proof::Payment(proof) => {
            ensure!(proof.document.fingerprint == document, other());
            let code = proof.outcome.receipt.code;
            let is_done = code.is_committed() || code.is_hold_or_void();
            ensure!(is_done, "the payment carries this document, but its outcome is {code}");
            let unpaid = if code.is_committed() { "" } else { " A hold or void pays nothing." };
            Ok(format!("The document matches.{unpaid}"))
        }
        Proof::Outcome(_)
        | Proof::Balance(_)
        | Proof::Block(_)
        | Proof::Clearing(_)
        | Proof::Evidence(_) => bail!(
            "this proof has no fingerprint: take one of `records show --proof` or `payments show --document-proof`"
        ),
    }
}
