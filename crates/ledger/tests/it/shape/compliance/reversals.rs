//! Reversals and refunds together never give back more than was paid.

use tributary_chain::AccountStatus;
use tributary_chain::terms::{Funding, ProvedPayment};

use super::transactions::{platform, said};
use super::*;
use crate::harness::transactions::{leg, on_credit, reversal, transaction};

impl Wallets {
    pub(super) fn reverse(
        &mut self,
        account: AccountId,
        paid: &ProvedPayment,
        minor: u128,
    ) -> Receipt {
        self.transact_with(reversal(account, paid, &[(paid, minor)]), None)
    }
}

#[test]
fn each_kind_of_payment_is_reversed_up_to_its_amount() {
    let (mut it, all @ [ann, dan, shop, fund]) = platform();
    let bob = it.world.open("bob", ONE, 0);
    assert_eq!(it.ann_pays(500), Committed);
    for (account, kind, payer, payee) in [
        (ann, PaymentKind::Payment, ann, shop),
        (ann, PaymentKind::Payout, shop, ann),
        (ann, PaymentKind::Refund, shop, ann),
        (ann, PaymentKind::Transfer, ann, bob),
        (ann, PaymentKind::Issue, it.world.issuer(ONE), ann),
        (dan, PaymentKind::Transfer, fund, dan),
        (dan, PaymentKind::Issue, it.world.issuer(HF), dan),
    ] {
        let chain = it.home(account);
        assert_eq!(it.world.pay(chain, kind, payer, payee, 100).code, Committed);
        let paid = it.world.proved_payment(chain, 0);
        for (minor, rest) in [(60, 40), (40, 0)] {
            assert_eq!(it.reverse(account, &paid, minor).code, Committed, "{kind:?}");
            assert_eq!(said(it.reverse(account, &paid, rest + 1)), (RefundExceedsPayment, rest));
        }
    }
    assert_eq!(it.at_rest(all), [500, 0, 500, 10_000]);
}

#[test]
fn no_loan_repayment_or_reversal_is_given_back() {
    let (mut it, [ann, dan, _, fund]) = platform();
    it.allow_credit(ann, 10);
    assert_eq!(it.transact(ann, &[on_credit(ann, dan, 1_010)]), Committed);
    let [paid, loan] = [0, 1].map(|index| it.world.proved_payment(ONE, index));
    assert_eq!((it.reverse(ann, &paid, 500).code, it.owes(ann)), (Committed, 0));
    let [reversed, repaid] = [0, 1].map(|index| it.world.proved_payment(ONE, index));
    let codes = [&loan, &reversed, &repaid].map(|proof| it.reverse(ann, proof, 1).code);
    assert_eq!(codes, [NotRefundable; 3]);
    let refund = Purpose::Refund(Box::new(RefundTerms { refunded_before: None, original: repaid }));
    assert_eq!(it.pay_with(fund, ann, 1, &terms(refund)).code, NotRefundable);
}

#[test]
fn a_frozen_customer_owes_the_spent_part_of_a_chargeback() {
    let (mut it, [_, dan, _, fund]) = platform();
    let (bob, top_up) = (it.world.open("bob", ONE, 100), it.world.proved_payment(ONE, 0));
    assert_eq!(it.pay(bob, dan, 70), Committed);
    it.allow_credit(bob, 70);
    assert_eq!(it.world.set_account(ONE, bob, AccountStatus::Frozen), Committed);
    assert_eq!(said(it.reverse(bob, &top_up, 100)), (InsufficientFunds, 30));
    let mut chargeback = reversal(bob, &top_up, &[(&top_up, 100)]);
    chargeback.legs[0].funding = Funding::Credit;
    assert_eq!(it.transact_with(chargeback, None).code, Committed);
    assert_eq!((it.at_rest([bob, dan, fund]), it.owes(bob)), ([0, 70, 9_930], 70));
}

#[test]
fn a_ride_is_reversed_whole_after_its_driver_has_withdrawn() {
    let (mut it, all @ [ann, dan, shop, _]) = platform();
    assert_eq!(it.transact(ann, &[leg(ann, dan, 100), leg(dan, shop, 20)]), Committed);
    let [fare, fee] = [0, 1].map(|index| it.world.proved_payment(ONE, index));
    it.world.settle();
    assert_eq!(it.pay(dan, it.world.issuer(HF), 80), Committed);
    let mut whole = reversal(ann, &fare, &[(&fee, 20), (&fare, 100)]);
    whole.legs[1].funding = Funding::Credit;
    for (limit, code, balances, debt) in
        [(79, FloatTooLow, [900, 0, 20, 10_000], 0), (80, Committed, [1_000, 0, 0, 9_920], 80)]
    {
        it.allow_credit(dan, limit);
        assert_eq!(it.transact_with(whole.clone(), keyed("back")).code, code);
        assert_eq!((it.at_rest(all), it.owes(dan)), (balances, debt));
    }
    assert_eq!(it.pay(ann, dan, 100), Committed);
    assert_eq!((it.at_rest(all), it.owes(dan)), ([900, 20, 0, 10_000], 0));
}

#[test]
fn sixteen_reversals_and_a_waiting_refund_share_one_sum() {
    let (mut it, [ann, _, shop, _]) = platform();
    assert_eq!([500, 100].map(|minor| it.ann_pays(minor)), [Committed; 2]);
    let (paid, refund) = (it.world.proved_payment(ONE, 0), refund_of_last(&it.world, ONE));
    let codes = it.world.transact_all(ONE, &vec![reversal(ann, &paid, &[(&paid, 51)]); 16]);
    assert_eq!(codes, [&[Committed][..], &[RefundExceedsPayment; 15]].concat());
    it.world.settle();
    assert_eq!(it.pay_with(shop, ann, 9, &refund).code, AwaitingFunds);
    assert_eq!(said(it.reverse(ann, &paid, 41)), (RefundExceedsPayment, 40));
    for (before, code) in [(51, RefundedTotalDiffers), (60, Committed)] {
        let mut rest = reversal(ann, &paid, &[(&paid, 40)]);
        rest.reversal.as_mut().unwrap().originals[0].refunded_before = some(before);
        assert_eq!(it.transact_with(rest, None).code, code);
    }
    assert_eq!(it.pay_with(shop, ann, 1, &refund).code, RefundExceedsPayment);
    assert_eq!(it.at_rest([ann, shop]), [500, 500]);
}

#[test]
fn a_leg_between_merchants_is_reversed_only_beside_its_customer() {
    let (mut it, all @ [ann, dan, shop, _]) = platform();
    // After a move, user chains accept each other's proofs.
    it.world.move_slots(slots(9, 9, TWO));
    let (bob, earlier) = (it.world.open("bob", ONE, 50), it.world.proved_payment(ONE, 0));
    let ride = transaction(ann, &[leg(ann, dan, 100), leg(dan, shop, 20)]);
    let both = [ride, transaction(bob, &[leg(bob, shop, 50)])];
    assert_eq!(it.world.transact_all(ONE, &both), [Committed; 2]);
    let [fare, bobs, fee] = [0, 1, 2].map(|index| it.world.proved_payment(ONE, index));
    for (account, anchor, code) in [
        (bob, &earlier, ProofInvalid),
        (bob, &bobs, NotRefundable),
        (ann, &fee, NotRefundable),
        (it.ben, &fare, NotRefundable),
        (shop, &fare, ProofInvalid),
        (ann, &fare, Committed),
        (ann, &fare, RefundExceedsPayment),
        (bob, &fare, RefundExceedsPayment),
    ] {
        assert_eq!(it.transact_with(reversal(account, anchor, &[(&fee, 20)]), None).code, code);
    }
    assert_eq!(it.at_rest(all), [900, 100, 50, 10_000]);
}

#[test]
fn a_redeem_does_not_prove_the_other_payments_of_a_lost_block() {
    let (mut it, [ann, _, shop, _]) = platform();
    assert_eq!(it.ann_pays(500), Committed);
    let (kept, backup) = (it.world.proved_payment(ONE, 0), it.world.ledgers.clone());
    it.world.advance(1);
    let items = [shop, it.world.issuer(ONE)].map(|to| Item::Pay((&it.payment(ann, to, 9)).into()));
    assert!(it.world.submit(ONE, &items).iter().all(|it| it.code == Committed));
    let [lost, redeem] = [0, 1].map(|index| it.world.proved_payment(ONE, index));
    it.world.restore_and_begin(&backup, 1);
    it.world.advance(1);
    for (anchor, paid, code) in
        [(&lost, &lost, ProofInvalid), (&redeem, &lost, NotRefundable), (&kept, &kept, Committed)]
    {
        assert_eq!(it.transact_with(reversal(ann, anchor, &[(paid, 9)]), None).code, code);
    }
}
