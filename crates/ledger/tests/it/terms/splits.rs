//! Several legs, all or none.

use super::*;

fn split(merchant: AccountId, minor: u128) -> Terms {
    terms(Purpose::Split(vec![Leg { merchant, amount: amount(minor) }]))
}

#[test]
fn every_leg_is_a_payment_that_its_merchant_can_refund() {
    let mut scene = Scene::new();
    let (fee, first) = (scene.world.open_merchant("fee", float(0, 0)), scene.payment(900));
    assert_eq!(scene.submit(first, split(fee, 100)).link(), Some(Link::LegOf(first.id)));
    let [own, leg] = [0, 1].map(|index| scene.proof(index));
    assert_eq!(leg.record.parse().unwrap().id, first.id.leg(1));
    assert!(scene.submit(first, split(fee, 100)).replay);
    assert_eq!(scene.submit(first, split(fee, 99)).code, IdReused);
    assert_eq!(scene.world.pay_record(ONE, &leg.record.parse().unwrap()).code, IdReused);
    assert_eq!(scene.balance(), "0");

    assert_eq!(scene.give_back(901, terms(refund_of(&own, None))).code, RefundExceedsPayment);
    assert_eq!(scene.give_back(1, terms(refund_of(&leg, None))).code, NotRefundable);
    let shop = std::mem::replace(&mut scene.shop, fee);
    assert_eq!(scene.give_back(40, terms(refund_of(&leg, None))).code, Committed);
    scene.world.settle();
    assert_eq!([shop, fee].map(|merchant| scene.world.available(merchant)), [900, 60]);
}

#[test]
fn the_same_split_under_the_id_of_a_leg_is_no_replay() {
    let mut scene = Scene::new();
    let (fee, first) = (scene.world.open_merchant("fee", float(0, 0)), scene.payment(90));
    assert_eq!(scene.submit(first, split(fee, 10)).code, Committed);
    let second = Payment { id: first.id.leg(1), ..first };
    assert_eq!(scene.submit(second, split(fee, 10)).code, IdReused);
}

#[test]
fn one_bad_leg_refuses_all() {
    let mut scene = Scene::new();
    let [fee, frozen] = ["fee", "frozen"].map(|name| scene.world.open_merchant(name, float(0, 0)));
    scene.world.set_merchant(frozen, AccountStatus::Frozen);
    scene.world.relay();
    for (merchant, minor, expected) in [
        (fee, 101, InsufficientFunds),
        (fee, 0, AmountZero),
        (fee, u128::MAX, AmountOverflow),
        (frozen, 1, CreditAccountFrozen),
        (scene.world.merchant("none"), 1, UnknownCreditAccount),
        (scene.shop, 1, SameAccount),
        (scene.ann, 1, KindMismatch),
    ] {
        assert_eq!(scene.pay(900, split(merchant, minor)).code, expected);
        assert_eq!(scene.balance(), "1000");
    }
    let first = scene.payment(1);
    scene.world.pay_record(ONE, &Payment { id: first.id.leg(1), ..first });
    assert_eq!(scene.submit(first, split(fee, 1)).code, IdReused);
}
