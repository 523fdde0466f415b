//! The fingerprint of a document is part of a payment's content, and has a proof of its own.

use tributary_chain::Body;
use tributary_chain::record::DocumentFingerprint;
use tributary_chain::terms::owner_message;
use tributary_ledger::proof::{BlockProof, DocumentProof, PaymentDocumentProof};
use tributary_ledger::{AdmissionError, ProofError};
use tributary_types::codec::decode_exact;

use super::*;

const INVOICE: DocumentFingerprint = DocumentFingerprint::from_bytes([1; 32]);
const FORGERY: DocumentFingerprint = DocumentFingerprint::from_bytes([2; 32]);

fn with(document: DocumentFingerprint, purpose: Purpose) -> Terms {
    Terms { document: Some(document), ..terms(purpose) }
}

fn scene_of(version: u64) -> Scene {
    let mut scene = Scene::new();
    scene.upgrade_to(version);
    scene
}

/// All of the last block.
fn documents(Scene { world, .. }: &Scene) -> Vec<DocumentProof> {
    let (last, certificate) = (&world.last[&ONE], world.certificate(ONE));
    let body: Body = decode_exact(world.bodies[&ONE].last().unwrap()).unwrap();
    let header = last.header.clone();
    let block = BlockProof { header, descendants: Vec::new(), certificate, shape: None };
    let prove = |index| DocumentProof::from_block(block.clone(), &body, &last.outcomes, index);
    (0..).map_while(prove).inspect(|proof| proof.verify(&world.genesis).unwrap()).collect()
}

#[test]
fn another_document_is_another_payment_and_only_the_accepted_one_has_a_proof() {
    let mut scene = scene_of(8);
    let (payment, too_much) = (scene.payment(100), scene.payment(5_000));
    let [invoice, forgery] = [INVOICE, FORGERY].map(|it| with(it, Purpose::Plain));
    let key = |terms: &Terms| Terms { document: terms.document, ..keyed("k", Purpose::Plain) };
    for (by, payment, terms, code, proofs) in [
        (OTHER, payment, forgery.clone(), Unauthorized, 0),
        (BANK, payment, invoice.clone(), Committed, 1),
        (BANK, payment, invoice.clone(), Committed, 0),
        (BANK, payment, forgery.clone(), IdReused, 0),
        (BANK, payment, terms(Purpose::Plain), IdReused, 0),
        (BANK, too_much, invoice.clone(), InsufficientFunds, 0),
        (BANK, scene.payment(10), key(&invoice), Committed, 1),
        (BANK, scene.payment(10), key(&invoice), Committed, 0),
        (BANK, scene.payment(10), key(&forgery), KeyReused, 0),
    ] {
        let receipt = scene.submit_as(by, payment, terms.clone());
        assert_eq!((receipt.code, documents(&scene).len()), (code, proofs), "{terms:?}");
    }
    assert_eq!(scene.balance(), "890");
    let signed = |it| owner_message(&scene.world.genesis.hash(), &(&payment).into(), Some(it));
    assert_ne!(signed(&invoice), signed(&forgery));
}

#[test]
fn each_leg_proves_the_document_and_is_refunded_by_its_usual_proof() {
    let mut scene = scene_of(8);
    let merchant = scene.world.open_merchant("fee", float(0, 0));
    scene.pay(90, with(INVOICE, Purpose::Split(vec![Leg { merchant, amount: amount(10) }])));
    let (world, legs) = (&scene.world, documents(&scene));
    let verify = |document: &DocumentProof, index| {
        let outcome = outcome_proof(world, ONE, index).unwrap();
        PaymentDocumentProof { document: document.clone(), outcome }.verify(&world.genesis)
    };
    assert!(verify(&legs[0], 0).is_ok() && verify(&legs[1], 1).is_ok());
    assert!(matches!(verify(&legs[0], 1), Err(ProofError::OtherPayment)));
    let forged = DocumentProof { fingerprint: FORGERY, ..legs[0].clone() };
    assert!(matches!(verify(&forged, 0), Err(ProofError::Path)));
    let moved = DocumentProof { payment: legs[1].payment, ..legs[0].clone() };
    assert!(matches!(verify(&moved, 1), Err(ProofError::Path)));
    // If this hash changes, version 8 of the rules has changed.
    assert_eq!(
        legs[0].tree.root.to_string(),
        "73ad6b464dab489792d10d3a854997c605687b197c52d7b3e4de2470f092fddf"
    );
    let paid = scene.proof(0);
    assert!(!scene.give_back(90, with(FORGERY, refund_of(&paid, None))).code.is_refused());
    assert_eq!(documents(&scene)[0].fingerprint, FORGERY);
}

#[test]
fn a_transfer_sends_the_same_message_with_and_without_a_document() {
    let messages = [terms(Purpose::Plain), with(INVOICE, Purpose::Plain)].map(|terms| {
        let mut scene = scene_of(8);
        let bob = scene.world.open("bob", TWO, 1);
        let transfer = scene.world.payment(PaymentKind::Transfer, scene.ann, bob, 30);
        assert_eq!(scene.submit(transfer, terms.clone()).code, InTransit);
        assert_eq!(documents(&scene).first().map(|it| it.fingerprint), terms.document);
        let messages = scene.world.delivery(ONE, TWO).messages;
        scene.world.relay();
        assert_eq!(scene.world.balance(TWO, bob), "31");
        messages
    });
    assert_eq!(messages[0], messages[1]);
}

#[test]
fn a_document_enters_no_block_before_version_8_and_pays_nothing_there() {
    let mut scene = scene_of(7);
    let (payment, terms) = (scene.payment(5), with(INVOICE, Purpose::Plain));
    let early = scene.batch(BANK, &[(payment, terms.clone())]);
    assert_eq!(scene.world.ledger(ONE).admit_batch(&early), Err(AdmissionError::NoDocuments));
    assert_eq!(scene.submit(payment, terms).code, Malformed);
}
