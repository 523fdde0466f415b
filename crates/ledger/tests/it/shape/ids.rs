//! An id executes once for its payer, wherever the payer's slot goes.

use super::*;

#[test]
fn an_old_id_is_answered_where_it_was_used_and_executes_if_it_never_was() {
    let (mut world, ann, shop) = scene();
    let mut paid = Vec::new();
    for (minor, chain) in (1..).zip([ONE, TWO, THREE, ONE, TWO]) {
        world.move_slots(slots(0, 0, chain));
        for (first, payment) in &paid {
            assert_eq!(world.follow(chain, payment, &None), (*first, Committed, true));
            let other = Payment { amount: amount(99), ..*payment };
            assert_eq!(world.follow(chain, &other, &None), (chain, IdReused, false));
        }
        let payment = world.payment(PaymentKind::Payment, ann, shop, minor);
        assert_eq!(world.follow(ONE, &payment, &None), (chain, Committed, false));
        paid.push((chain, payment));
    }
    assert_eq!(world.balance(TWO, ann), "985");
}

#[test]
fn an_answer_does_not_count_for_a_later_hand_over() {
    let (mut world, ann, shop) = scene();
    let payment = world.payment(PaymentKind::Payment, ann, shop, 5);
    world.move_slots(slots(0, 0, TWO));
    assert_eq!(named(world.send(TWO, &payment, &None)), Some(TWO));
    world.move_slots(slots(0, 0, ONE));
    assert_eq!(world.follow(ONE, &payment, &None), (ONE, Committed, false));
    world.move_slots(slots(0, 0, TWO));
    assert_eq!(world.follow(TWO, &payment, &None), (ONE, Committed, true));
}

#[test]
fn a_receiver_whose_clock_is_behind_executes_no_id_that_the_giver_forgot() {
    let (mut world, ann, shop) = scene();
    let payment = world.payment(PaymentKind::Payment, ann, shop, 5);
    world.send(ONE, &payment, &None);
    world.ahead_ms.insert(ONE, 900_000);
    world.move_slots(slots(0, 0, TWO));
    assert_eq!(world.ledger(ONE).payment(&payment.id), None);
    assert_eq!(world.follow(TWO, &payment, &None), (TWO, Expired, false));
}

#[test]
fn a_refusal_and_an_id_from_the_future_stay_decided_whatever_strangers_submit() {
    let (mut world, ann, shop) = scene();
    let (bob, id) = (world.open("bob", TWO, 10), world.id_at(world.now.plus_ms(59_000)));
    let payment = Payment { id, ..world.payment(PaymentKind::Payment, ann, shop, 5_000) };
    world.send(ONE, &payment, &None);
    world.send(TWO, &Payment { debit: bob, amount: amount(1), ..payment }, &None);
    world.move_slots(slots(0, 0, TWO));
    assert_eq!(world.follow(TWO, &payment, &None), (ONE, InsufficientFunds, true));
}

#[test]
fn a_new_id_needs_no_question_but_does_not_overtake_its_payers_old_one() {
    let (mut world, ann, shop) = scene();
    let (bob, old) =
        (world.open("bob", ONE, 9), world.payment(PaymentKind::Payment, ann, shop, 600));
    world.move_slots(slots(0, 0, TWO));
    world.advance(1);
    let [new, bobs] = [(ann, 700), (bob, 1)]
        .map(|(payer, minor)| world.payment(PaymentKind::Payment, payer, shop, minor));
    let items = [old, new, bobs].map(|payment| Item::Pay((&payment).into()));
    for expected in [[Moved, Moved, Committed], [Committed, InsufficientFunds, Committed]] {
        assert!(world.submit(TWO, &items).iter().map(|receipt| receipt.code).eq(expected));
        world.restart(TWO);
        world.relay();
    }
}

#[test]
fn keys_move_with_their_user_also_those_of_an_issuer() {
    let (mut world, ann, shop) = scene();
    let issue = world.payment(PaymentKind::Issue, world.issuer(ONE), ann, 50);
    let payments = [issue, world.payment(PaymentKind::Payment, ann, shop, 5)];
    payments.iter().for_each(|it| assert_eq!(world.send(ONE, it, &keyed("k")).code, Committed));
    world.move_slots(slots(0, 0, TWO));
    for payment in payments {
        for id in [payment.id, world.id()] {
            let again = Payment { id, ..payment };
            assert_eq!(world.follow(ONE, &again, &keyed("k")), (TWO, Committed, true));
        }
    }
    let issue = Payment { id: world.id(), ..issue };
    let later = world.id_at(world.now.plus_ms(1));
    assert_eq!(
        world.send(TWO, &Payment { debit: world.issuer(TWO), id: later, ..issue }, &None).code,
        WrongChain
    );
    assert_eq!(world.follow(ONE, &issue, &None), (TWO, Committed, false));
    assert_eq!(world.balance(TWO, ann), "1095");
    assert_eq!(world.books().assets[0].issued.to_string(), "1100");
}

#[test]
fn a_repetition_that_a_key_has_answered_pays_on_no_later_owner_of_the_slot() {
    // The key ends after the id, but only by the giver's clock. Or it ends first.
    for (repeated_after_ms, expected) in [(0, Expired), (600_000, IdReused)] {
        let (mut world, ann, shop) = scene();
        world.upgrade(ONE, 8);
        let key = Some(Terms::new(Some(CallerKey::new("k", 700_000)), Purpose::Plain));
        let first = world.payment(PaymentKind::Payment, ann, shop, 5);
        world.send(ONE, &first, &key);
        world.advance(repeated_after_ms);
        let again = Payment { id: world.id(), ..first };
        assert!(world.send(ONE, &again, &key).replay);
        world.ahead_ms.insert(ONE, 700_000 - repeated_after_ms);
        for owner in [TWO, THREE] {
            world.move_slots(slots(0, 0, owner));
            assert_eq!(world.follow(owner, &again, &key), (owner, expected, false));
            assert_eq!(world.balance(owner, ann), "995");
        }
    }
}

#[test]
fn an_issuers_key_of_version_6_holds_wherever_its_user_is() {
    let mut world = World::new(3);
    let ann = world.open("ann", ONE, 0);
    world.upgrade(ONE, 6);
    let issue = world.payment(PaymentKind::Issue, world.issuer(ONE), ann, 50);
    world.send(ONE, &issue, &keyed("k"));
    world.chains().into_iter().for_each(|chain| world.upgrade(chain, 7));
    for (range, owner) in
        [(slots(1, 5, THREE), ONE), (slots(0, 0, TWO), TWO), (slots(0, 0, THREE), THREE)]
    {
        world.move_slots(range);
        let again = Payment { id: world.id(), ..issue };
        assert_eq!(world.follow(ONE, &again, &keyed("k")), (owner, Committed, true));
    }
}

#[test]
fn a_giver_whose_clock_is_far_ahead_hides_no_outcome_and_ends_only_its_own_refunds() {
    let parameters = Parameters { time_step_ms_max: u64::MAX, ..Parameters::default() };
    let mut world = World::upgraded(2, parameters);
    let shop = world.open_merchant("shop", float(1_000, 0));
    let paid = [(ONE, RefundPeriodOver), (TWO, Committed)].map(|(chain, expected)| {
        let payer = world.open("payer", chain, 100);
        world.pay(chain, PaymentKind::Payment, payer, shop, 50);
        (payer, refund_of_last(&world, chain), expected)
    });
    world.ahead_ms.insert(ONE, 180 * DAY_MS);
    let id = world.id_at(world.now.plus_ms(180 * DAY_MS));
    let early = Payment { id, ..world.payment(PaymentKind::Payment, paid[0].0, shop, 1) };
    world.send(ONE, &early, &None);
    world.move_slots(slots(0, 0, TWO));
    assert_eq!(world.follow(TWO, &early, &None), (ONE, Committed, true));
    world.ahead_ms.insert(TWO, 180 * DAY_MS - 1);
    for (payer, proof, expected) in paid {
        let refund = Payment {
            id: world.id_at(id.time()),
            ..world.payment(PaymentKind::Refund, shop, payer, 1)
        };
        assert_eq!(world.follow(TWO, &refund, &proof).1, expected);
    }
}
