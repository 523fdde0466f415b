//! Returns: Ann gives back transfers that she has received.

use tributary_ledger::{AdmissionError, refund_account};

use super::*;

fn upgraded() -> Scene {
    let mut scene = Scene::new();
    scene.upgrade_to(8);
    scene
}

impl Scene {
    /// Its proof is of Ann's chain.
    fn receive(&mut self, transfer: &Payment) -> ProvedPayment {
        assert_eq!(self.world.pay_record(TWO, transfer).code, InTransit);
        self.world.carry(TWO, ONE).unwrap();
        self.proof(0)
    }

    fn give_back_to(&mut self, payer: AccountId, minor: u128, proof: &ProvedPayment) -> Receipt {
        let back = self.world.payment(PaymentKind::Transfer, self.ann, payer, minor);
        self.submit(back, terms(refund_of(proof, None)))
    }
}

#[test]
fn returns_need_version_8_and_never_exceed_their_transfer() {
    let mut scene = Scene::new();
    let [bob, cat] = ["bob", "cat"].map(|name| scene.world.open(name, ONE, 600));
    scene.world.pay(ONE, PaymentKind::Transfer, bob, scene.ann, 600);
    let paid = scene.proof(0);
    assert_eq!(scene.give_back_to(bob, 1, &paid).code, KindMismatch);
    scene.upgrade_to(8);
    let link = Link::RefundOf(paid.record.parse().unwrap().id);
    assert_eq!(scene.give_back_to(bob, 200, &paid).link(), Some(link));
    assert_eq!(said(scene.give_back_to(bob, 401, &paid)), (RefundExceedsPayment, 400));
    assert_eq!(scene.give_back_to(cat, 1, &paid).code, NotRefundable);
    let by_stranger = scene.world.payment(PaymentKind::Transfer, scene.ann, bob, 1);
    assert_eq!(
        scene.submit_as(OTHER, by_stranger, terms(refund_of(&paid, None))).code,
        Unauthorized
    );
    assert_eq!(scene.give_back_to(bob, 400, &paid).code, Committed);
    assert_eq!(scene.balance(), "1000");
}

#[test]
fn a_chain_without_returns_gives_no_final_answer_to_the_return_of_another_chain() {
    let mut scene = Scene::new();
    let (ann, bob) = (scene.ann, scene.world.open("bob", TWO, 600));
    let terms = terms(refund_of(&scene.paid(100), None));
    let [own, misrouted] = [(ann, bob), (bob, ann)].map(|(from, to)| {
        let back = scene.world.payment(PaymentKind::Transfer, from, to, 1);
        scene.batch(BANK, &[(back, terms.clone())])
    });
    let ledger = scene.world.ledger(ONE);
    assert_eq!(ledger.admit_batch(&own), Ok(()));
    assert_eq!(ledger.admit_batch(&misrouted), Err(AdmissionError::MisroutedReturn));
    // A block of an earlier release can have one, so its result stays.
    assert_eq!(
        scene.submit(misrouted.payments[0].parse().unwrap(), terms.clone()).code,
        KindMismatch
    );

    scene.upgrade_to(8);
    assert_eq!(scene.world.ledger(ONE).admit_batch(&misrouted), Ok(()));
    let back = scene.world.payment(PaymentKind::Transfer, bob, ann, 1);
    assert_eq!(scene.submit(back, terms).code, Moved);
}

#[test]
fn a_return_in_transit_counts_and_is_free_again_if_it_is_refused() {
    let mut scene = upgraded();
    let bob = scene.world.open("bob", TWO, 600);
    let transfer = scene.world.payment(PaymentKind::Transfer, bob, scene.ann, 600);
    let paid = scene.receive(&transfer);
    scene.world.carry(ONE, TWO).unwrap();
    let by_bobs_chain = outcome_proof(&scene.world, TWO, 0).unwrap().into_payment().unwrap();
    scene.world.set_account(TWO, bob, AccountStatus::Frozen);
    assert_eq!(scene.give_back_to(bob, 600, &paid).code, InTransit);
    assert_eq!(scene.give_back_to(bob, 1, &by_bobs_chain).code, RefundExceedsPayment);
    scene.world.relay();
    assert_eq!(scene.balance(), "1600");

    scene.world.set_account(TWO, bob, AccountStatus::Open);
    assert_eq!(scene.give_back_to(bob, 600, &paid).code, InTransit);
    scene.world.carry(ONE, TWO).unwrap();
    scene.world.carry(TWO, ONE).unwrap();
    assert_eq!(scene.proof(0).receipt.link(), Some(Link::RefundOf(transfer.id)));
    assert_eq!(scene.give_back_to(bob, 1, &paid).code, RefundExceedsPayment);
    assert_eq!((scene.balance(), scene.world.balance(TWO, bob)), ("1000".into(), "600".into()));
}

#[test]
fn a_transfer_and_a_payment_with_the_same_id_have_their_own_sums() {
    let mut scene = upgraded();
    let (bob, bought) = (scene.world.open("bob", TWO, 600), scene.paid(100));
    let id = bought.record.parse().unwrap().id;
    let transfer =
        Payment { id, ..scene.world.payment(PaymentKind::Transfer, bob, scene.ann, 100) };
    let received = scene.receive(&transfer);
    assert_eq!(scene.give_back_to(bob, 100, &received).code, InTransit);
    assert_eq!(scene.give_back(100, terms(refund_of(&bought, None))).code, Committed);
    let account = refund_account(&transfer);
    assert_eq!((account.slot(), account.institution()), (scene.ann.slot(), BANK));
    assert_eq!(scene.world.ledger(ONE).refunded(account, id).unwrap().refunded, amount(100));
}

#[test]
fn the_period_of_a_return_begins_with_the_id_of_its_transfer() {
    let mut scene = upgraded();
    let limits = Some(TermLimits { refund_period_ms: HOUR_MS, ..TermLimits::default() });
    scene.world.act(ONE, Action::SetRules(SetRules { chain: ONE, version: 8, limits }));
    let bob = scene.world.open("bob", TWO, 600);
    let transfer = scene.world.payment(PaymentKind::Transfer, bob, scene.ann, 600);
    scene.pass(1_000);
    let paid = scene.receive(&transfer);
    assert_eq!(scene.give_back_to(bob, 1, &paid).code, InTransit);
    scene.world.relay();
    scene.pass(HOUR_MS - 1_000);
    assert_eq!(scene.give_back_to(bob, 1, &paid).code, RefundPeriodOver);
}
