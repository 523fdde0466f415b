//! Holds, captures and voids.

use tributary_chain::batch::OwnerSignature;
use tributary_chain::operation::OpenMerchant;
use tributary_chain::terms::owner_message;
use tributary_chain::{Body, ClockReport};
use tributary_ledger::AdmissionError;
use tributary_ledger::limits::HOLDS_RELEASED_PER_BLOCK_MAX;
use tributary_types::{AccountClass, PaymentId};

use super::*;
use crate::harness::{GBP, owner_key};

const FOR_AN_HOUR: Purpose = Purpose::Hold { duration_ms: HOUR_MS };

impl Scene {
    fn hold(&mut self, minor: u128) -> PaymentId {
        let hold = self.payment(minor);
        let until = Detail::HeldUntil(self.world.now.plus_ms(HOUR_MS));
        assert_eq!(self.submit(hold, terms(FOR_AN_HOUR)).detail(), until);
        hold.id
    }

    fn open_foreign_merchant(&mut self) -> AccountId {
        let (name, slot) = ("foreign".parse().unwrap(), self.shop.slot().unwrap());
        let account = AccountId::named(AccountClass::Hf, OTHER, &name, slot);
        let open = OpenMerchant { account, name, asset: GBP, float: float(0, 0) };
        self.world.act_as(HF, OTHER, Action::OpenMerchant(open));
        self.world.relay();
        account
    }

    fn held(&self) -> u128 {
        self.world.ledger(ONE).holds_of(self.ann, None, 0).unwrap().held.get()
    }
}

#[test]
fn held_money_leaves_by_no_other_way() {
    let mut scene = Scene::new();
    scene.hold(900);
    let users = [ONE, TWO].map(|chain| scene.world.open("bob", chain, 0));
    for payee in [scene.shop, scene.world.issuer(ONE), users[0], users[1]] {
        let kind = PaymentKind::between(scene.ann, payee);
        let receipt = scene.world.pay(ONE, kind, scene.ann, payee, 101);
        assert_eq!(said(receipt), (InsufficientFunds, 100));
    }
    for purpose in [FOR_AN_HOUR, Purpose::Split(Vec::new())] {
        assert_eq!(said(scene.pay(101, terms(purpose))), (InsufficientFunds, 100));
    }
    assert_eq!(scene.paid(100).receipt.code, Committed);
    assert_eq!(scene.world.set_account(ONE, scene.ann, AccountStatus::Closed), AccountNotEmpty);
}

#[test]
fn a_hold_is_captured_in_parts_and_its_rest_is_voided() {
    let mut scene = Scene::new();
    let hold = scene.hold(1_000);
    let (capture, void) = (terms(Purpose::Capture(hold)), terms(Purpose::Void(hold)));
    assert_eq!(scene.pay(300, capture.clone()).link(), Some(Link::CaptureOf(hold)));
    assert_eq!(scene.give_back(50, terms(refund_of(&scene.proof(0), None))).code, Committed);
    assert_eq!(said(scene.pay(701, capture.clone())), (CaptureExceedsHold, 700));
    let credit = scene.world.open_merchant("thief", float(0, 0));
    let stolen = Payment { credit, ..scene.payment(1) };
    assert_eq!(scene.submit(stolen, capture.clone()).code, HoldNotOpen);
    assert_eq!(scene.pay(200, capture.clone()).code, Committed);
    scene.world.set_account(ONE, scene.ann, AccountStatus::Frozen);
    assert_eq!(scene.pay(1, capture.clone()).code, DebitAccountFrozen);
    assert_eq!(said(scene.pay(1_000, void)), (Voided, 500));
    assert_eq!(scene.pay(1, capture).code, HoldNotOpen);
    scene.world.settle();
    assert_eq!(
        (&*scene.balance(), scene.held(), scene.world.available(scene.shop)),
        ("550", 0, 450)
    );
}

#[test]
fn the_owner_signs_the_hold_and_the_merchants_institution_ends_it() {
    let (mut scene, owner) = (Scene::new(), owner_key(3));
    let account = scene.open_foreign_merchant();
    (scene.shop, scene.ann) =
        (account, scene.world.open_owned("eve", ONE, 9, Some(owner.public())));
    let (hold, cluster) = (scene.payment(9), scene.world.genesis.hash());
    assert_eq!(scene.submit_as(OTHER, hold, terms(FOR_AN_HOUR)).code, Unauthorized);
    let signature =
        owner.sign(&owner_message(&cluster, &(&hold).into(), Some(&terms(FOR_AN_HOUR))));
    for (kept_terms, expected) in [(0, OwnerSignatureInvalid), (1, Held)] {
        let mut batch = scene.batch(BANK, &[(hold, terms(FOR_AN_HOUR))]);
        batch.terms.truncate(kept_terms);
        batch.owner_signatures.push(OwnerSignature { payment: 0, signature });
        let batch = batch.signed(&cluster, &institution_key(BANK));
        assert_eq!(scene.world.block(ONE, vec![batch], vec![]).outcomes.receipts[0].code, expected);
    }
    assert_eq!(scene.pay(9, terms(Purpose::Void(hold.id))).code, Unauthorized);
    let capture = scene.payment(9);
    assert_eq!(scene.submit_as(OTHER, capture, terms(Purpose::Capture(hold.id))).code, Committed);
    assert_eq!(scene.world.ledger(ONE).hold(scene.ann, hold.id), None);
}

#[test]
fn an_idle_chain_releases_holds_block_by_block_and_none_is_captured_late() {
    let mut scene = Scene::new();
    scene.world.open("ann", ONE, 100_000);
    let many = (0..HOLDS_RELEASED_PER_BLOCK_MAX).map(|_| (scene.payment(1), terms(FOR_AN_HOUR)));
    let many: Vec<_> = many.collect();
    scene.world.block(ONE, vec![scene.batch(BANK, &many)], Vec::new());
    let (last, end) = (scene.hold(7), scene.world.now.plus_ms(HOUR_MS));
    let page = scene.world.ledger(ONE).holds_of(scene.ann, Some(many[4].0.id), 1).unwrap();
    assert_eq!(page.holds.iter().map(|hold| hold.id).collect::<Vec<_>>(), [many[5].0.id]);
    scene.pass(HOUR_MS - 1);
    assert_eq!(scene.world.ledger(ONE).next_due(), Some(end));
    scene.world.advance(1);
    assert_eq!(scene.pay(1, terms(Purpose::Capture(last))).code, HoldNotOpen);
    assert_eq!((scene.held(), scene.world.ledger(ONE).next_due()), (7, Some(end)));
    scene.pass(1);
    assert_eq!((scene.held(), scene.world.ledger(ONE).next_due()), (0, None));
}

fn with_leg(hold: PaymentId, merchant: AccountId, minor: u128) -> Terms {
    terms(Purpose::capture(hold, vec![Leg { merchant, amount: amount(minor) }]))
}

#[test]
fn a_capture_pays_its_legs_out_of_the_hold_once() {
    let mut scene = Scene::new();
    let (fee, hold) = (scene.world.open_merchant("fee", float(0, 0)), scene.hold(1_000));
    let early = scene.payment(540);
    let batch = scene.batch(BANK, &[(early, with_leg(hold, fee, 60))]);
    assert_eq!(scene.world.ledger(ONE).admit_batch(&batch), Err(AdmissionError::NoSplitCaptures));
    assert_eq!(scene.submit(early, with_leg(hold, fee, 60)).code, Malformed);

    scene.upgrade_to(8);
    let capture = scene.payment(540);
    assert_eq!(scene.submit(capture, with_leg(hold, fee, 60)).link(), Some(Link::CaptureOf(hold)));
    assert_eq!(scene.proof(1).receipt.link(), Some(Link::LegOf(capture.id)));
    assert!(scene.submit(capture, with_leg(hold, fee, 60)).replay);
    assert_eq!(scene.submit(capture, terms(Purpose::Capture(hold))).code, IdReused);
    assert_eq!((&*scene.balance(), scene.held()), ("400", 400));
    scene.world.settle();
    assert_eq!([scene.shop, fee].map(|merchant| scene.world.available(merchant)), [540, 60]);
}

#[test]
fn the_legs_of_a_capture_stay_within_the_hold_and_its_merchants_institution() {
    let mut scene = Scene::new();
    scene.upgrade_to(8);
    let (fee, hold) = (scene.world.open_merchant("fee", float(0, 0)), scene.hold(500));
    for (merchant, minor, code) in [
        (fee, 101, CaptureExceedsHold),
        (fee, 0, AmountZero),
        (fee, u128::MAX, AmountOverflow),
        (scene.open_foreign_merchant(), 1, Unauthorized),
        (scene.shop, 1, SameAccount),
        (scene.ann, 1, KindMismatch),
    ] {
        assert_eq!(scene.pay(400, with_leg(hold, merchant, minor)).code, code);
        assert_eq!((&*scene.balance(), scene.held()), ("1000", 500));
    }
    assert_eq!(scene.pay(400, with_leg(hold, fee, 100)).code, Committed);
    assert_eq!(scene.world.ledger(ONE).hold(scene.ann, hold), None);
}

#[test]
fn from_rules_9_an_empty_block_leaps_to_the_earliest_clock_and_releases_holds() {
    let mut scene = Scene::new();
    scene.hold(900);
    assert_eq!(scene.pay(50, keyed("order", FOR_AN_HOUR)).code, Held);
    let hours = |scene: &Scene, clocks: &[u64], batches: Vec<Batch>| {
        let now = scene.world.now;
        let clocks = (0..).zip(clocks).map(|(validator, hours)| ClockReport {
            validator,
            time: now.plus_ms(hours * HOUR_MS),
        });
        let body = Body { clocks: clocks.collect(), batches, ..Body::default() };
        scene.world.ledger(ONE).time_of(now, &body).since_ms(now) / HOUR_MS
    };
    scene.upgrade_to(8);
    assert_eq!(hours(&scene, &[50, 60, 70], vec![]), 1);
    scene.upgrade_to(9);
    assert_eq!(hours(&scene, &[50, 60, 70], vec![Batch::empty(ONE, BANK)]), 1);
    assert_eq!(hours(&scene, &[50, 60, 70, 0], vec![]), 50, "the fourth is no validator");
    assert_eq!(hours(&scene, &[0, 60, 70], vec![]), 1);
    assert_eq!(hours(&scene, &[], vec![]), 0);
    assert_eq!(hours(&scene, &[12_000; 3], vec![]), 10_000);

    scene.world.advance(12_000 * HOUR_MS);
    scene.world.tick(ONE);
    assert_eq!(scene.world.tick(ONE).header.time, scene.world.now);
    assert_eq!(scene.held(), 0);
    assert_eq!(scene.pay(1_000, keyed("order", FOR_AN_HOUR)).code, Held);
    scene.world.books();
}
