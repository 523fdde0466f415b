//! Refunds that name their payment.

use tributary_chain::certificate::DESCENDANTS_MAX;
use tributary_types::{Signature, TimeMs};

use super::*;

#[test]
fn refunds_never_exceed_their_payment_and_a_double_click_counts_once() {
    let mut scene = Scene::new();
    let paid = scene.paid(600);
    scene.paid(400);
    let mut refund = |minor, before| scene.give_back(minor, terms(refund_of(&paid, before)));
    let link = Link::RefundOf(paid.record.parse().unwrap().id);
    assert_eq!(refund(200, Some(0)).link(), Some(link));
    assert_eq!(said(refund(200, Some(0))), (RefundedTotalDiffers, 200));
    assert_eq!(said(refund(401, None)), (RefundExceedsPayment, 400));
    assert_eq!(refund(400, Some(200)).code, Committed);
    assert_eq!(said(refund(1, None)), (RefundExceedsPayment, 0));
    assert_eq!(scene.balance(), "600");
}

#[test]
fn a_waiting_refund_reserves_its_amount_and_frees_it_if_it_fails() {
    let mut scene = Scene::new();
    let whole = terms(refund_of(&scene.paid(600), None));
    scene.world.settle();
    scene.world.pay(HF, PaymentKind::Redeem, scene.shop, scene.world.issuer(HF), 600);
    assert_eq!(scene.give_back(600, whole.clone()).code, AwaitingFunds);
    assert_eq!(scene.give_back(1, whole.clone()).code, RefundExceedsPayment);
    scene.world.relay();
    assert_eq!(scene.balance(), "400");

    scene.world.fund_merchant(scene.shop, 5_000);
    let waiting = scene.give_back(600, whole.clone());
    scene.world.carry(ONE, HF).unwrap();
    scene.world.carry(HF, ONE).unwrap();
    assert_eq!(said(scene.proof(0).receipt), (Committed, waiting.detail.get()));
    assert_eq!(scene.give_back(1, whole).code, RefundExceedsPayment);
    assert_eq!(scene.balance(), "1000");
}

#[test]
fn only_a_committed_payment_between_the_same_accounts_is_refunded() {
    let mut scene = Scene::new();
    let mut proofs = vec![scene.paid(5_000)];
    scene.pay(100, terms(Purpose::Hold { duration_ms: HOUR_MS }));
    proofs.push(scene.proof(0));
    let bob = scene.world.open("bob", ONE, 100);
    scene.world.pay(ONE, PaymentKind::Payment, bob, scene.shop, 100);
    proofs.push(scene.proof(0));
    for proof in &proofs {
        assert_eq!(scene.give_back(1, terms(refund_of(proof, None))).code, NotRefundable);
    }
}

#[test]
fn a_wrong_proof_refunds_nothing_and_leaves_the_id_free() {
    let mut scene = Scene::new();
    let paid = scene.paid(100);
    scene.world.pay_record(ONE, &paid.record.parse().unwrap());
    let forgeries: [fn(&mut ProvedPayment); 6] = [
        |it| it.record = (&Payment { amount: amount(999), ..it.record.parse().unwrap() }).into(),
        |it| it.header.time = TimeMs::new(u64::MAX),
        |it| it.descendants.push(it.header.clone()),
        |it| it.certificate.votes.truncate(1),
        |it| it.certificate.votes[1] = it.certificate.votes[0],
        |it| it.certificate.votes[1].signature = Signature::from_bytes([1; 64]),
    ];
    let forged = forgeries.map(|forge| {
        let mut proof = paid.clone();
        forge(&mut proof);
        proof
    });
    let refund = scene.world.payment(PaymentKind::Refund, scene.shop, scene.ann, 100);
    let proofs = forged.into_iter().chain([scene.proof(0), paid]);
    let items: Vec<_> = proofs.map(|proof| (refund, terms(refund_of(&proof, None)))).collect();
    let block = scene.world.block(ONE, vec![scene.batch(BANK, &items)], Vec::new());
    let codes: Vec<_> = block.outcomes.receipts.iter().map(|receipt| receipt.code).collect();
    assert_eq!(codes, [&[ProofInvalid; 7][..], &[Committed]].concat());
}

#[test]
fn a_payment_whose_sum_is_forgotten_is_never_refunded_again() {
    let mut scene = Scene::new();
    scene.limit(|limits| (limits.refund_period_ms, limits.refunded_max) = (HOUR_MS, 1));
    let [first, second] = [100, 100].map(|minor| terms(refund_of(&scene.paid(minor), None)));
    assert_eq!(scene.give_back(100, first.clone()).code, Committed);
    assert_eq!(scene.give_back(100, second).code, LimitReached);
    scene.pass(HOUR_MS - 1);
    assert_eq!(scene.give_back(100, first.clone()).code, RefundExceedsPayment);
    scene.pass(1);
    assert_eq!(scene.world.ledger(ONE).rules().refunded, 0);
    assert_eq!(scene.give_back(100, first.clone()).code, RefundPeriodOver);
    scene.limit(|limits| limits.refund_period_ms = u64::MAX);
    assert_eq!(scene.give_back(100, first).code, RefundPeriodOver);
}

#[test]
fn a_batch_with_too_many_bytes_of_proofs_enters_no_block() {
    let mut scene = Scene::new();
    let mut long = scene.paid(100);
    long.descendants = vec![long.header.clone(); DESCENDANTS_MAX];
    let item = (scene.payment(1), terms(refund_of(&long, None)));
    let admit =
        |count| scene.world.ledger(ONE).admit_batch(&scene.batch(BANK, &vec![item.clone(); count]));
    assert_eq!(admit(1), Ok(()));
    assert!(admit(2).unwrap_err().to_string().contains("bytes of terms, at most 1048576"));
}
