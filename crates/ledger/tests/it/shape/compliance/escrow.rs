//! Ann holds 100 for the other institution's café. Two of three keys decide, and a capture needs a document.

use tributary_chain::AccountStatus;
use tributary_chain::record::DocumentFingerprint;
use tributary_chain::regulator::Measure;
use tributary_chain::signers::JointSignature;
use tributary_chain::terms::{Escrow, EscrowHold, approval_message};
use tributary_ledger::AdmissionError;
use tributary_types::PublicKey;

use super::*;
use crate::harness::transactions::{from_hold, transaction};

const VALID_MS: u64 = 20_000;

fn document(byte: u8) -> Option<DocumentFingerprint> {
    Some(DocumentFingerprint::from_bytes([byte; 32]))
}

fn in_escrow(signers: Signers) -> Option<Terms> {
    let escrow = Escrow { signers, document: document(7) };
    terms(Purpose::Escrow(Box::new(EscrowHold { duration_ms: DAY_MS, escrow })))
}

fn capture(held: &Payment, key: &str) -> Terms {
    Terms { purpose: Purpose::Capture(held.id), document: document(7), ..keyed(key).unwrap() }
}

fn void(held: &Payment, key: &str) -> Terms {
    Terms { purpose: Purpose::Void(held.id), ..keyed(key).unwrap() }
}

fn with_escrow() -> (Wallets, Payment) {
    let mut it = Wallets::with_court();
    it.world.chains().into_iter().for_each(|chain| it.world.upgrade(chain, 9));
    it.world.relay();
    let held = it.payment(it.ann, it.cafe, 100);
    assert_eq!(it.send(&held, &in_escrow(two_of([1, 2, 3]))).code, Held);
    it.world.restart(ONE);
    (it, held)
}

fn sign(
    it: &Wallets,
    sender: InstitutionId,
    payment: &Payment,
    terms: Terms,
    keys: &[u8],
) -> Terms {
    let (cluster, expires) = (it.world.genesis.hash(), it.world.now.plus_ms(VALID_MS));
    let message = approval_message(&cluster, sender, &payment.into(), &terms, expires);
    let approval = JointSignature { expires, signatures: signatures(keys, &message) };
    Terms { approval: Some(Box::new(approval)), ..terms }
}

/// Sends a capture or void with enough signatures to chain one.
fn decide(it: &mut Wallets, sender: InstitutionId, minor: u128, terms: Terms) -> OutcomeCode {
    let payment = it.payment(it.ann, it.cafe, minor);
    let terms = sign(it, sender, &payment, terms, &[1, 3]);
    it.world.send_as(sender, ONE, &payment, &Some(terms)).code
}

#[test]
fn a_bad_approval_leaves_id_and_key_free_and_a_good_one_counts_once() {
    let (mut it, held) = with_escrow();
    for document in [None, document(8)] {
        let terms = Terms { document, ..capture(&held, "a") };
        assert_eq!(decide(&mut it, OTHER, 30, terms), ApprovalMissing);
    }
    for (terms, minor, done) in
        [(capture(&held, "a"), 30, Committed), (void(&held, "b"), 100, Voided)]
    {
        let payment = it.payment(it.ann, it.cafe, minor);
        let expired = sign(&it, OTHER, &payment, terms.clone(), &[1, 2]);
        it.world.advance(VALID_MS);
        let payment = Payment { id: it.world.id(), ..payment };
        for bad in [
            expired,
            terms.clone(),
            sign(&it, OTHER, &payment, terms.clone(), &[1]),
            sign(&it, OTHER, &payment, terms.clone(), &[1, 1]),
            sign(&it, OTHER, &payment, terms.clone(), &[1, 4]),
            sign(&it, BANK, &payment, terms.clone(), &[1, 2]),
            sign(&it, OTHER, &Payment { amount: amount(1), ..payment }, terms.clone(), &[1, 2]),
            sign(&it, OTHER, &payment, Terms { key: None, ..terms.clone() }, &[1, 2]),
        ] {
            let receipt = it.send(&payment, &Some(bad));
            assert_eq!((receipt.code, receipt.detail), (ApprovalMissing, amount(0)));
        }
        let good = Some(sign(&it, OTHER, &payment, terms, &[3, 2]));
        let again = Payment { id: it.world.id(), ..payment };
        let receipts = [payment, again].map(|payment| it.send(&payment, &good));
        assert_eq!(receipts.map(|it| (it.code, it.replay)), [(done, false), (done, true)]);
    }
    assert_eq!((it.has(it.ann), it.ann_pays(970)), (970, Committed));
    it.finish();
}

#[test]
fn a_refused_or_expired_escrow_leaves_nothing() {
    let (mut it, _) = with_escrow();
    let good = || two_of([1, 2, 3]);
    for (signers, minor, code) in [
        (Signers { threshold: 0, ..good() }, 1, Malformed),
        (Signers { reset_delay_ms: Some(1), ..good() }, 1, Malformed),
        (two_of([1, 1, 2]), 1, Malformed),
        (Signers::single(PublicKey::from_bytes([0; 32])), 1, WeakKey),
        (good(), 901, InsufficientFunds),
    ] {
        assert_eq!(it.pay_with(it.ann, it.cafe, minor, &in_escrow(signers)).code, code);
    }
    assert_eq!(it.world.ledger(ONE).rules().holds, 1);
    it.pass_days(2);
    assert_eq!(it.ann_pays(1_000), Committed);
    // A row without its hold would fail the restore.
    it.finish();
}

#[test]
fn the_payers_institution_ends_only_an_escrow_and_a_stranger_nothing() {
    let (mut it, held) = with_escrow();
    let plain = it.payment(it.ann, it.cafe, 100);
    assert_eq!(it.send(&plain, &holding()).code, Held);
    let cancel = |terms: Terms| Terms { cancellation: Some(NoHeadroom as u16), ..terms };
    for (terms, minor, code) in [
        (void(&plain, "a"), 100, Unauthorized),
        (cancel(void(&plain, "a")), 100, Unauthorized),
        (capture(&held, "a"), 10, Committed),
        (cancel(void(&held, "b")), 100, RegistryConflict),
        (void(&held, "c"), 100, Voided),
        (capture(&held, "d"), 10, HoldNotOpen),
        (cancel(capture(&held, "e")), 10, RegistryConflict),
    ] {
        assert_eq!(decide(&mut it, BANK, minor, terms), code);
    }
    let [own, end] = [(); 2].map(|()| it.payment(it.ann, it.shop, 100));
    assert_eq!(it.send(&own, &in_escrow(two_of([1, 2, 3]))).code, Held);
    let terms = Some(sign(&it, OTHER, &end, void(&own, "f"), &[1, 2]));
    assert_eq!(it.world.send_as(OTHER, ONE, &end, &terms).code, Unauthorized);
}

#[test]
fn a_court_stops_the_capture_of_an_escrow_but_a_freeze_does_not() {
    let (mut it, held) = with_escrow();
    let plain = it.payment(it.ann, it.cafe, 100);
    assert_eq!(it.send(&plain, &holding()).code, Held);
    it.world.set_account(ONE, it.ann, AccountStatus::Frozen);
    assert_eq!(decide(&mut it, OTHER, 10, capture(&plain, "a")), DebitAccountFrozen);
    assert_eq!(decide(&mut it, OTHER, 10, capture(&held, "b")), Committed);
    for (second, key, code) in [(&plain, "e", DebitAccountFrozen), (&held, "f", Committed)] {
        let legs = [&held, second].map(|hold| from_hold(hold, it.cafe, 10));
        let (payment, Terms { purpose, .. }) = it.world.request(transaction(it.ann, &legs));
        let terms = sign(&it, OTHER, &payment, Terms { purpose, ..capture(&held, key) }, &[1, 2]);
        assert_eq!(it.world.send_as(OTHER, ONE, &payment, &Some(terms)).code, code);
    }
    assert_eq!(it.order("a", it.ann, Measure::Block), Committed);
    assert_eq!(decide(&mut it, OTHER, 10, capture(&held, "c")), DebitAccountFrozen);
    assert_eq!(decide(&mut it, OTHER, 100, void(&held, "d")), Voided);
}

#[test]
fn an_escrow_moves_beside_a_plain_hold() {
    let (mut it, held) = with_escrow();
    let plain = it.payment(it.ann, it.cafe, 100);
    assert_eq!(it.send(&plain, &holding()).code, Held);
    let before = it.world.ledger(ONE).escrow(it.ann, held.id).unwrap();
    it.world.move_slots(slots(0, 0, TWO));
    let after = [ONE, TWO].map(|chain| it.world.ledger(chain).escrow(it.ann, held.id));
    assert_eq!(after, [None, Some(before)]);
    assert_eq!(it.pay_with(it.ann, it.cafe, 100, &Some(capture(&plain, "a"))).code, Committed);
    for (keys, code) in [(&[1][..], ApprovalMissing), (&[1, 2][..], Committed)] {
        let payment = it.payment(it.ann, it.cafe, 100);
        let terms = Some(sign(&it, OTHER, &payment, capture(&held, "b"), keys));
        assert_eq!(it.send(&payment, &terms).code, code);
    }
    it.finish();
}

#[test]
fn older_rules_take_no_escrow() {
    let mut it = Wallets::with_version_8(&[ONE]);
    let (payment, terms) = (it.payment(it.ann, it.cafe, 1), in_escrow(two_of([1, 2, 3])));
    assert_eq!(it.send(&payment, &terms).code, Malformed);
    let mut batch = Batch::empty(ONE, BANK);
    batch.payments.push((&payment).into());
    batch.terms.extend(terms.map(|terms| PaymentTerms { payment: 0, terms }));
    let batch = batch.signed(&it.world.genesis.hash(), &institution_key(BANK));
    let refusal = AdmissionError::NeedsRules { chain: ONE, needed: 9 };
    assert_eq!(it.world.ledger(ONE).admit_batch(&batch), Err(refusal));
}

#[test]
fn legs_on_an_escrow_need_its_document_and_its_keys_over_all_of_them() {
    let (mut it, held) = with_escrow();
    let [(payment, terms), (_, other)] = [20, 21].map(|second| {
        let legs = [30, second].map(|minor| from_hold(&held, it.cafe, minor));
        let (payment, Terms { purpose, .. }) = it.world.request(transaction(it.ann, &legs));
        (payment, Terms { purpose, ..capture(&held, "a") })
    });
    let good = sign(&it, OTHER, &payment, terms.clone(), &[1, 2]);
    let bare = Terms { document: None, ..terms.clone() };
    for (terms, code, balance) in [
        (terms.clone(), ApprovalMissing, 1_000),
        (sign(&it, OTHER, &payment, terms, &[1]), ApprovalMissing, 1_000),
        (sign(&it, OTHER, &payment, bare, &[1, 2]), ApprovalMissing, 1_000),
        (Terms { approval: good.approval.clone(), ..other }, ApprovalMissing, 1_000),
        (good.clone(), Committed, 950),
        (good, Committed, 950),
    ] {
        let payment = Payment { id: it.world.id(), ..payment };
        let receipt = it.world.send_as(OTHER, ONE, &payment, &Some(terms));
        assert_eq!((receipt.code, it.has(it.ann)), (code, balance));
    }
    assert_eq!(it.pay_with(it.ann, it.cafe, 50, &Some(capture(&held, "b"))).code, ApprovalMissing);
    it.finish();
}
