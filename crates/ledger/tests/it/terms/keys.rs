//! Same key, same answer.

use super::*;

fn key(text: &str) -> Terms {
    keyed(text, Purpose::Plain)
}

#[test]
fn a_key_answers_under_any_id_until_its_last_millisecond() {
    let mut scene = Scene::new();
    let first = scene.payment(100);
    assert!(!scene.submit(first, key("a")).replay);
    let position = scene.world.ledger(ONE).payment(&first.id).unwrap().position;
    assert_eq!(scene.submit(first, key("b")).code, IdReused);
    assert_eq!(scene.world.pay_record(ONE, &first).code, IdReused);
    scene.pass(24 * HOUR_MS - 1);
    assert_eq!(scene.submit(first, key("a")), Receipt::repeating(Committed, position));
    assert_eq!(scene.pay(100, key("a")), Receipt::repeating(Committed, position));
    assert_eq!(scene.pay(101, key("a")).code, KeyReused);
    assert_eq!(scene.pay(100, keyed("a", Purpose::Hold { duration_ms: 1 })).code, KeyReused);
    assert_eq!(scene.balance(), "900");
    scene.pass(1);
    assert_eq!(said(scene.pay(101, key("a"))), (Committed, 0));
}

#[test]
fn a_key_repeats_a_refusal_and_the_end_of_a_pending_payment() {
    let mut scene = Scene::new();
    let bob = scene.world.open("bob", TWO, 0);
    scene.pay(1_001, key("dear"));
    scene.world.open("ann", ONE, 500);
    assert_eq!(scene.pay(1_001, key("dear")).code, InsufficientFunds);
    for expected in [InTransit, Committed] {
        let transfer = scene.world.payment(PaymentKind::Transfer, scene.ann, bob, 10);
        assert_eq!(scene.submit(transfer, key("gift")).code, expected);
        scene.world.relay();
    }
    assert_eq!(scene.balance(), "1490");
}

#[test]
fn keys_of_other_payers_and_institutions_do_not_meet() {
    let mut scene = Scene::new();
    let (payment, debit) = (scene.payment(1), scene.world.open("bob", ONE, 5));
    scene.submit(payment, key("a"));
    let again = scene.payment(1);
    assert_eq!(scene.submit_as(OTHER, again, key("a")).code, Unauthorized);
    assert_eq!(said(scene.submit(Payment { debit, ..again }, key("a"))), (Committed, 0));
}

#[test]
fn a_full_chain_refuses_new_keys_and_forgets_none() {
    let mut scene = Scene::new();
    scene.limit(|limits| limits.keys_max = 600);
    let items: Vec<_> = (0..600).map(|n| (scene.payment(1), key(&n.to_string()))).collect();
    let (batch, late) = (scene.batch(BANK, &items), scene.payment(1));
    scene.world.block(ONE, vec![batch.clone()], Vec::new());
    assert_eq!(scene.submit(late, key("late")).code, TooManyKeys);
    scene.limit(|limits| (limits.keys_max, limits.key_ms_max) = (0, HOUR_MS));
    assert_eq!(scene.submit(late, key("late")).detail(), Detail::LongestMs(HOUR_MS));
    let again = scene.world.block(ONE, vec![batch], Vec::new()).outcomes.receipts;
    assert!(again.iter().all(|receipt| receipt.replay));
    scene.limit(|_| {});
    assert_eq!(said(scene.submit(late, key("late"))), (Committed, 0));
    assert_eq!(scene.balance(), "399");
}
