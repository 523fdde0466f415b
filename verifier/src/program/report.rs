//! The result for one file, as text or as one line of JSON.

use std::io::{self, BufWriter, Write as _};
use std::path::Path;

use serde::Serialize;
use tributary_chain::Header;
use tributary_chain::evidence::DoubleSignature;
use tributary_chain::record::{DocumentFingerprint, Record};
use tributary_ledger::clearing::{ClearingEntry, Scheme};
use tributary_ledger::proof::{OutcomeProof, OutcomeSubject, ProvedLeaf};
use tributary_types::{BlockHeight, ChainId, Receipt};
use tributary_verifier::{Proof, Verified, words};

#[derive(Serialize)]
struct Accepted<'a> {
    file: &'a str,
    verified: bool,
    kind: &'static str,
    chain: Option<ChainId>,
    height: Option<BlockHeight>,
    time: Option<String>,
    replaced_signers: bool,
    proved: Proved<'a>,
    text: &'a str,
}

#[derive(Serialize)]
struct Refused<'a> {
    file: &'a str,
    verified: bool,
    error: &'a str,
}

#[derive(Serialize)]
#[serde(untagged)]
enum Proved<'a> {
    Outcome {
        outcome: String,
        subject: &'a OutcomeSubject,
        receipt: &'a Receipt,
        #[serde(skip_serializing_if = "Option::is_none")]
        fingerprint: Option<DocumentFingerprint>,
    },
    Balance(&'a ProvedLeaf),
    Block(&'a Header),
    Record(&'a Record),
    Clearing {
        scheme: &'a Scheme,
        entries: Vec<&'a ClearingEntry>,
    },
    Evidence(&'a DoubleSignature),
}

pub fn accepted(file: &Path, proof: &Proof, it: &Verified<'_>, is_json: bool) -> io::Result<()> {
    let file = &file.to_string_lossy();
    if !is_json {
        return writeln!(io::stdout(), "{file}: {}", it.text);
    }
    write_json(&Accepted {
        file,
        verified: true,
        kind: proof.kind(),
        chain: it.header.map(|header| header.chain),
        height: it.header.map(|header| header.height),
        time: it.header.map(|header| words::iso(header.time)),
        replaced_signers: it.has_replaced_signers,
        proved: proved(proof),
        text: &it.text,
    })
}

pub fn refused(file: &Path, error: &str, is_json: bool) -> io::Result<()> {
    if is_json {
        return write_json(&Refused { file: &file.to_string_lossy(), verified: false, error });
    }
    writeln!(io::stderr(), "error: {error}")
}

fn write_json(value: &impl Serialize) -> io::Result<()> {
    let mut out = BufWriter::new(io::stdout().lock());
    serde_json::to_writer(&mut out, value)?;
    writeln!(out)?;
    out.flush()
}

fn proved(proof: &Proof) -> Proved<'_> {
    match proof {
        Proof::Outcome(proof) => outcome(proof, None),
        Proof::Payment(proof) => outcome(&proof.outcome, Some(proof.document.fingerprint)),
        Proof::Balance(proof) => Proved::Balance(&proof.leaf),
        Proof::Block(proof) => Proved::Block(&proof.header),
        Proof::Record(proof) => Proved::Record(&proof.record),
        Proof::Clearing(proof) => Proved::Clearing {
            scheme: proof.scheme(),
            entries: proof.clearing.entries.iter().map(|(entry, _)| entry).collect(),
        },
        Proof::Evidence(proof) => Proved::Evidence(&proof.evidence),
    }
}

fn outcome(proof: &OutcomeProof, fingerprint: Option<DocumentFingerprint>) -> Proved<'_> {
    let OutcomeProof { subject, receipt, .. } = proof;
    Proved::Outcome { outcome: receipt.code.to_string(), subject, receipt, fingerprint }
}
