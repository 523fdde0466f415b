//! The file that `verify` checks. A valid proof must be one of the samples, whatever the formatting
//! of its text.

use tributary_cli::fuzzing::Proof;
use tributary_ledger::proof::{DocumentProof, OutcomeProof, PaymentDocumentProof};

use crate::proofs::{outcomes, states};
use crate::samples::{DOCUMENTS, HF, WORLD, subject};

pub(crate) fn check(bytes: &[u8]) {
    let Ok(proof) = serde_json::from_slice::<Proof>(bytes) else { return };
    let text = text_of(&proof);
    let again: Proof = serde_json::from_str(&text).expect("a proof that was just written");
    assert_eq!(text_of(&again), text, "the proof changed");
    if proof.verify(&WORLD.genesis).is_ok() {
        assert!(proofs().any(|sample| text_of(&sample) == text), "a forged proof: {text}");
    }
}

fn text_of(proof: &Proof) -> String {
    serde_json::to_string_pretty(proof).expect("a proof has a text")
}

fn proofs() -> impl Iterator<Item = Proof> {
    let states = states().into_iter().map(|proof| Proof::Balance(Box::new(proof)));
    states
        .chain(outcomes().into_iter().map(|proof| Proof::Outcome(Box::new(proof))))
        .chain(of_documents())
}

fn of_documents() -> [Proof; 2] {
    let (_, body, result) = DOCUMENTS.blocks.last().expect("a block");
    let (header, certificate) = (result.header.clone(), DOCUMENTS.certificate(&result.header));
    let record = DOCUMENTS.ledgers[&HF].prove_record(&subject()).expect("a record");
    let record = record.certified(header.clone(), Vec::new(), certificate.clone());
    let block = record.block.clone();
    let document = DocumentProof::from_block(block, body, &result.outcomes, 0).expect("a document");
    let outcome =
        OutcomeProof::from_block(header, Vec::new(), certificate, body, &result.outcomes, 2);
    let payment = PaymentDocumentProof { document, outcome: outcome.expect("a payment") };
    [Proof::Record(Box::new(record)), Proof::Payment(Box::new(payment))]
}

pub(crate) fn samples() -> Vec<Vec<u8>> {
    let compact = |proof| serde_json::to_vec(&proof).expect("a proof has a text");
    proofs().map(compact).collect()
}
