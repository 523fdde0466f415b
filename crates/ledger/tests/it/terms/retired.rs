//! A payment that a key has answered never executes, also if its id outlives the key.

use super::*;

/// The default window of ids.
const BACK_MS: u64 = 600_000;
const AHEAD_MS: u64 = 60_000;

fn key() -> Terms {
    Terms::new(Some(CallerKey::new("k", HOUR_MS)), Purpose::Plain)
}

/// Ann has tried to pay `minor` with a key, which ends in `rest_ms`.
fn with_key_that_ends(version: u64, minor: u128, rest_ms: u64) -> Scene {
    let mut scene = Scene::new();
    scene.upgrade_to(version);
    scene.pay(minor, key());
    scene.pass(HOUR_MS - rest_ms);
    scene
}

#[test]
fn no_answer_of_a_key_turns_into_a_payment_after_its_end() {
    let alias = Terms::new(Some(CallerKey::new("K", HOUR_MS).with_alias("k")), Purpose::Plain);
    for (first, second, terms, answer, balance) in [
        (100, 100, key(), Committed, "1400"),
        (100, 100, alias, Committed, "1400"),
        (100, 7, key(), KeyReused, "1400"),
        (1_001, 1_001, key(), InsufficientFunds, "1500"),
    ] {
        let mut scene = with_key_that_ends(8, first, 1);
        scene.world.open("ann", ONE, 500);
        let again = scene.payment(second);
        for _ in 0..2 {
            assert_eq!(scene.submit(again, terms.clone()).code, answer);
        }
        assert_eq!(scene.world.ledger(ONE).payment(&again.id), None);
        scene.pass(1);
        assert_eq!(scene.submit(again, terms.clone()), Receipt::refused(IdReused, amount(0)));
        assert_eq!(scene.balance(), balance);
        // The key itself is free.
        assert_eq!(said(scene.pay(second, terms)), (Committed, 0));
    }
}

#[test]
fn older_rules_leave_the_id_free() {
    let mut scene = with_key_that_ends(7, 100, 1);
    let again = scene.payment(100);
    assert!(scene.submit(again, key()).replay);
    scene.pass(1);
    assert_eq!(said(scene.submit(again, key())), (Committed, 0));
}

#[test]
fn only_an_id_that_is_valid_at_the_end_of_the_key_is_used_up() {
    for (rest_ms, without_key, at_end) in
        [(BACK_MS + 1, Committed, Expired), (BACK_MS, IdReused, IdReused)]
    {
        let mut scene = with_key_that_ends(8, 100, rest_ms);
        let [one, other] = [7, 8].map(|minor| scene.payment(minor));
        assert_eq!([one, other].map(|it| scene.submit(it, key()).code), [KeyReused; 2]);
        assert_eq!(scene.world.pay_record(ONE, &one).code, without_key);
        scene.pass(rest_ms);
        assert_eq!(scene.submit(other, key()).code, at_end);
    }
}

#[test]
fn a_key_answers_an_id_from_the_future_only_if_it_outlives_that_id() {
    for (rest_ms, ahead_ms, answer) in [
        (1, AHEAD_MS, Committed),
        (1, AHEAD_MS + 1, FromFuture),
        (HOUR_MS, HOUR_MS - BACK_MS - 1, Committed),
        (HOUR_MS, HOUR_MS - BACK_MS, FromFuture),
    ] {
        let mut scene = with_key_that_ends(8, 100, rest_ms);
        let id = scene.world.id_at(scene.world.now.plus_ms(ahead_ms));
        let early = Payment { id, ..scene.payment(100) };
        assert_eq!(scene.submit(early, key()).code, answer);
        assert_eq!(scene.balance(), "900");
    }
}

#[test]
fn a_used_id_keeps_its_outcome_and_no_leg_takes_a_retired_one() {
    let mut scene = with_key_that_ends(8, 100, 1);
    let plain = scene.payment(100);
    scene.world.pay_record(ONE, &plain);
    let position = scene.world.ledger(ONE).payment(&plain.id).unwrap().position;
    assert!(scene.submit(plain, key()).replay);
    assert_eq!(scene.world.pay_record(ONE, &plain), Receipt::repeating(Committed, position));

    let (merchant, split) = (scene.world.open_merchant("fee", float(0, 0)), scene.payment(100));
    assert!(scene.submit(Payment { id: split.id.leg(1), ..split }, key()).replay);
    let legs = Purpose::Split(vec![Leg { merchant, amount: amount(1) }]);
    assert_eq!(scene.submit(split, terms(legs)).code, IdReused);
}
