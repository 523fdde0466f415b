//! What moves with a slot, what waits, and what an operator can stop.

use tributary_chain::AccountStatus;

use super::*;
use crate::harness::owner_key;

#[test]
fn money_is_in_flight_between_hand_over_and_arrival() {
    let (mut world, ann, shop) = scene();
    let owned = world.open_owned("owned", ONE, 30, Some(owner_key(1).public()));
    world.set_account(ONE, owned, AccountStatus::Frozen);
    let mut before = world.ledger(ONE).account(&owned).unwrap();
    world.order_hand_over();
    assert_eq!(world.books().assets[0].in_flight.to_string(), "1030");
    for (chain, other) in [(ONE, TWO), (TWO, ONE)] {
        assert_eq!(named(world.pay(chain, PaymentKind::Payment, ann, shop, 1)), Some(other));
        world.tick(chain);
        assert!(world.ledger(chain).is_elsewhere(ann));
        assert_eq!(world.ledger(chain).prove_account(&ann), None);
    }
    world.relay();
    assert_eq!(world.ledger(ONE).last_position(&owned), std::mem::take(&mut before.last));
    assert_eq!(world.ledger(TWO).account(&owned), Some(before));
    assert!(world.ledgers.values().all(|ledger| ledger.routes() == world.ledger(TWO).routes()));
}

#[test]
fn holds_and_refunded_sums_move_and_meet_no_strangers_under_the_same_ids() {
    let (mut world, ann, shop) = scene();
    let (bob, hold, paid) = (world.open("bob", TWO, 1_000), world.id(), world.id());
    let refunds = [(ONE, ann, 60), (TWO, bob, 10)].map(|(chain, payer, refunded)| {
        let payment = world.payment(PaymentKind::Payment, payer, shop, 100);
        let held = Payment { id: hold, amount: amount(800), ..payment };
        world.send(chain, &held, &terms(Purpose::Hold { duration_ms: DAY_MS }));
        world.send(chain, &Payment { id: paid, ..payment }, &None);
        let proof = refund_of_last(&world, chain);
        let refund = world.payment(PaymentKind::Refund, shop, payer, refunded);
        assert_eq!(world.send(chain, &refund, &proof).code, Committed);
        proof
    });
    world.move_slots(slots(0, 0, TWO));
    let capture = terms(Purpose::Capture(hold));
    for (debit, credit, minor, terms, expected) in [
        (ann, shop, 161, &None, InsufficientFunds),
        (ann, shop, 800, &capture, Committed),
        (ann, shop, 1, &capture, HoldNotOpen),
        (bob, shop, 800, &capture, Committed),
        (shop, ann, 41, &refunds[0], RefundExceedsPayment),
        (shop, ann, 40, &refunds[0], Committed),
        (shop, bob, 90, &refunds[1], Committed),
    ] {
        let payment = world.payment(PaymentKind::between(debit, credit), debit, credit, minor);
        assert_eq!(world.follow(ONE, &payment, terms), (TWO, expected, false), "{minor}");
    }
}

#[test]
fn a_transfer_follows_its_payee() {
    let (mut world, ann, _) = scene();
    let payers = [TWO, THREE].map(|chain| (chain, world.open("payer", chain, 50)));
    for (chain, payer) in payers {
        assert_eq!(world.pay(chain, PaymentKind::Transfer, payer, ann, 20).code, InTransit);
        world.pay(chain, PaymentKind::Transfer, payer, user(7, 0), 5);
    }
    world.order_hand_over();
    world.carry_each(&[(THREE, ONE), (ONE, THREE), (THREE, TWO), (TWO, THREE), (TWO, ONE)]);
    world.relay();
    assert_eq!(world.balance(TWO, ann), "1040");
    assert_eq!(payers.map(|(chain, payer)| world.balance(chain, payer)), ["30"; 2]);
    assert!(world.books().assets[0].in_flight.is_zero());
}

#[test]
fn a_group_with_an_open_transfer_stays_and_moves_later() {
    let (mut world, ann, shop) = scene();
    let bob = world.open("bob", THREE, 0);
    world.pay(ONE, PaymentKind::Transfer, ann, bob, 5);
    world.order_hand_over();
    assert_eq!(named(world.pay(ONE, PaymentKind::Transfer, ann, bob, 5)), Some(ONE));
    assert_eq!(world.pay(ONE, PaymentKind::Payment, ann, shop, 5).code, Committed);
    world.advance(500);
    world.tick(ONE);
    assert_eq!(world.pay(ONE, PaymentKind::Transfer, ann, bob, 5).code, InTransit);
    world.relay();
    assert_eq!(world.shape().moves[0].obstacle, Some(Obstacle::PendingPayments));
    world.now = world.ledger(HF).next_due().unwrap();
    world.settle();
    assert_eq!((world.balance(TWO, ann), world.ledger(HF).next_due()), ("985".into(), None));
}

#[test]
fn a_blocked_slot_does_not_stop_the_rest_of_its_move() {
    let (mut world, ann, _) = scene();
    let (blocked, bob, all) = (user(0, 37), world.open("bob", THREE, 0), slots(0, 99, TWO));
    world.open_all(ONE, &[blocked]);
    world.pay(ONE, PaymentKind::Transfer, ann, blocked, 5);
    assert_eq!(world.pay(ONE, PaymentKind::Transfer, blocked, bob, 5).code, InTransit);
    let away = world.ledgers.remove(&THREE).unwrap();
    for _ in 0..20 {
        assert_eq!(world.order(moving(all, u32::MAX)), Committed);
        world.tick(ONE);
        world.relay();
        world.advance(3_000);
    }
    let shape = world.shape();
    assert_eq!(Vec::from_iter(shape.routes.misplaced(&[all])), [(ONE, slots(37, 37, TWO))]);
    assert_eq!((shape.moves.len(), &shape.moves[0].ranges), (1, &vec![all]));
    assert_eq!(world.order(moving(slots(37, 37, THREE), 1)), RegistryConflict);
    world.ledgers.insert(THREE, away);
    world.relay();
    world.advance(3_000);
    world.move_slots(all);
}

#[test]
fn a_move_keeps_its_rate_and_a_large_slot_takes_several_messages() {
    let (mut world, ..) = scene();
    let accounts = (0..3_200).map(|it| user(it, 1)).chain((2..10).map(|slot| user(0, slot)));
    world.open_all(ONE, &accounts.collect::<Vec<_>>());
    world.order(moving(slots(1, 99, TWO), 4));
    for (moved, wait_ms) in [(3_200, 800_000), (3_204, 1_000)] {
        world.relay();
        assert_eq!(world.shape().moves[0].accounts_moved, moved);
        world.advance(wait_ms);
        assert_eq!(world.ledger(HF).next_due(), Some(world.now));
        world.tick(HF);
    }
    world.relay();
    assert_eq!((world.shape().moves, world.balance(TWO, user(3_199, 1))), (vec![], "0".into()));
}

#[test]
fn a_move_can_be_stopped_until_the_giver_is_told() {
    let (mut world, ann, _) = scene();
    world.order(moving(slots(0, 0, THREE), 1));
    assert_eq!(world.shape().step.unwrap().phase, Phase::Announced);
    for stop in [ShapeChange::PauseMove(1), ShapeChange::AbortMove(1)] {
        world.order(stop);
        world.relay();
        assert_eq!(world.balance(ONE, ann), "1000");
        world.order(ShapeChange::ResumeMove(1));
    }
    world.order_hand_over();
    world.order(ShapeChange::AbortMove(2));
    world.relay();
    assert!(world.shape().routes.owns(TWO, ann.slot().unwrap()));
}

#[test]
fn wrong_and_contradictory_orders_change_nothing() {
    let (mut world, ..) = scene();
    world.order(adding(NEW));
    world.order(moving(slots(10, 20, TWO), 1));
    let before = world.shape();
    for (change, expected) in [
        (adding(NEW), Committed),
        (moving(slots(10, 20, TWO), 1), Committed),
        (moving(slots(20, 30, THREE), 1), RegistryConflict),
        (moving(slots(0, 5, NEW), 1), RegistryConflict),
        (moving(slots(0, 5, HF), 1), RegistryConflict),
        (moving(slots(5, 0, TWO), 1), Malformed),
        (moving(slots(0, 5, TWO), 0), Malformed),
        (adding(ChainId::new(5)), RegistryConflict),
        (ShapeChange::CancelChain(ONE), RegistryConflict),
        (ShapeChange::AbortMove(2), RegistryConflict),
    ] {
        assert_eq!(world.act_as(HF, OTHER, Action::ChangeShape(change.clone())), Unauthorized);
        assert_eq!(world.order(change.clone()), expected, "{change:?}");
        assert_eq!(world.shape(), before);
    }
}
