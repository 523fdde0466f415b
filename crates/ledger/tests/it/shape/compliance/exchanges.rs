//! Exchanges: all legs or none, on one chain and between two. Their refunds, policies and headroom.

use tributary_chain::AccountStatus::{self, Frozen};
use tributary_chain::clearing::{Backing, ClearingChange};
use tributary_chain::operation::SetStatus;
use tributary_chain::policy::rule::{FeeRate, Kinds};
use tributary_chain::terms::ExchangeRefund;
use tributary_ledger::capacity::Fill;
use tributary_ledger::proof::ExchangeProof;
use tributary_types::{AssetId, ExchangeStep, Link};

use super::desk::*;
use super::*;

const PAID: [i128; 4] = [100, -120, 120, -200];

impl Desk {
    fn set_status(&mut self, account: AccountId, status: AccountStatus) {
        let set = SetStatus { account, status };
        let action = if account.is_user() {
            Action::SetAccountStatus(set)
        } else {
            Action::SetMerchantStatus(set)
        };
        assert_eq!(
            self.it.world.act_as(self.it.home(account), account.institution(), action),
            Committed
        );
    }

    fn paid(&mut self, quotes: &[tributary_chain::quote::SignedQuote]) -> ExchangeProof {
        let terms = exchanging(quotes, None);
        let record = self.record(&terms);
        if self.send(&record, &terms).code == InTransit {
            self.it.world.carry_each(&[(ONE, TWO), (TWO, ONE)]);
        }
        self.proof(record.id)
    }

    fn refund(&mut self, of: &ExchangeProof, amounts: &[(u128, AssetId)]) -> (OutcomeCode, Detail) {
        let quotes = self.path(of.sent().credit, of.sent().debit, amounts);
        let refund = ExchangeRefund { refunded_before: None, original: of.clone().into_ends() };
        let receipt = self.pay_with(&exchanging(&quotes, Some(refund)));
        (receipt.code, receipt.detail())
    }
}

#[test]
fn a_merchant_and_a_customer_of_the_same_chain_are_paid_in_one_block() {
    let mut desk = Desk::new();
    let quotes = desk.for_bistro();
    let proof = desk.paid(&quotes);
    let legs = proof.legs().map(|it| (it.payment.kind, it.payment.amount.get(), it.receipt.code));
    assert_eq!(Vec::from_iter(legs), [100, 120].map(|it| (PaymentKind::Payment, it, Committed)));
    assert_eq!(proof.last.receipt.link(), Some(Link::ExchangeOf(proof.id())));
    assert_eq!(desk.gains(), [100, -120, 0, 0]);

    let quotes = desk.for_customer(desk.yui);
    let mut proof = desk.paid(&quotes);
    assert_eq!((proof.received().debit, proof.received().amount), (desk.it.ann, amount(200)));
    assert_eq!((desk.it.has(desk.it.ann), desk.it.has(desk.yui)), (800, 200));
    assert_eq!(desk.gains(), [200, -240, 120, -200]);
    proof.last = proof.middle.remove(0);
    assert!(proof.verify(&desk.it.world.genesis).is_err(), "it leaves out the last leg");
}

#[test]
fn nothing_moves_if_one_leg_cannot() {
    let mut desk = Desk::new();
    let too_dear = desk.path(desk.it.ann, desk.bistro, &[(1_001, GBP), (5, EUR)]);
    let other_currency = desk.path(desk.it.ann, desk.yui, &[(100, GBP), (120, EUR)]);
    assert_eq!(
        [desk.pay(&too_dear), desk.pay(&other_currency)],
        [InsufficientFunds, AssetMismatch]
    );
    let quotes = desk.for_customer(desk.yui);
    for (account, code) in [
        (desk.it.ann, DebitAccountFrozen),
        (dealer(BANK, GBP), DealerUnavailable),
        (dealer(OTHER, JPY), DealerUnavailable),
        (desk.yui, CreditAccountFrozen),
    ] {
        desk.set_status(account, Frozen);
        desk.it.world.relay();
        assert_eq!(desk.pay(&quotes), code);
        desk.set_status(account, AccountStatus::Open);
        desk.it.world.relay();
    }
    assert_eq!((desk.gains(), desk.it.has(desk.it.ann)), ([0; 4], 1_000));
    assert_eq!(desk.pay(&quotes), Committed, "no refusal has used the quotes");
}

#[test]
fn a_dealer_with_too_little_refuses_at_once_and_gets_its_float() {
    let mut desk = Desk::new();
    let [first, second] =
        [(); 2].map(|()| desk.path(desk.it.ann, desk.bistro, &[(1, GBP), (600, EUR)]));
    assert_eq!(desk.pay(&first), Committed);
    desk.it.world.settle();
    let terms = exchanging(&second, None);
    let record = desk.record(&terms);
    assert_eq!(desk.send(&record, &terms).code, FloatTooLow);
    desk.it.world.settle();
    assert_eq!(desk.send(&record, &terms).code, Committed);
    assert_eq!(desk.gains(), [2, -1_200, 0, 0]);
}

#[test]
fn an_exchange_and_its_refund_above_the_float_succeed_when_repeated() {
    let mut desk = Desk::new();
    desk.it.world.begin_recalls(&[ONE, TWO, THREE, HF]);
    let quotes = desk.path(desk.it.ann, desk.bistro, &[(100, GBP), (9_500, EUR)]);
    assert_eq!(desk.pay(&quotes), FloatTooLow);
    desk.it.world.run_due_blocks(1_000);
    let paid = desk.paid(&quotes);
    for code in [FloatTooLow, Committed] {
        desk.it.world.run_due_blocks(1_000);
        assert_eq!(desk.refund(&paid, &[(9_500, EUR), (100, GBP)]).0, code);
    }
    assert_eq!(desk.it.has(desk.it.ann), 1_000);
}

#[test]
fn only_the_reply_ends_an_exchange_for_another_chain() {
    let mut desk = Desk::new();
    let (ann, terms) = (desk.it.ann, exchanging(&desk.for_customer(desk.ken), None));
    let record = desk.record(&terms);
    assert_eq!(desk.send(&record, &terms).code, InTransit);
    assert!(desk.proof(record.id).legs().all(|it| it.receipt.code == InTransit));
    let in_flight =
        desk.it.world.books().assets.iter().map(|it| it.in_flight.to_string()).collect::<Vec<_>>();
    assert_eq!(in_flight, ["100", "120", "200"]);
    for purpose in [Purpose::Void(record.id), Purpose::Capture(record.id)] {
        let end = Payment { id: desk.it.world.id(), ..record };
        assert_eq!(desk.it.send(&end, &super::terms(purpose)).code, HoldNotOpen);
    }
    desk.set_status(ann, Frozen);
    desk.set_status(dealer(BANK, GBP), Frozen);
    desk.it.world.carry_each(&[(HF, ONE)]);
    desk.it.pass_days(3);
    desk.it.world.restart(ONE);

    desk.it.world.carry_each(&[(ONE, TWO)]);
    assert_eq!(
        desk.it.world.last[&TWO].outcomes.late[0].1.exchange_step(),
        Some(ExchangeStep::Arrived)
    );
    desk.it.world.carry_each(&[(TWO, ONE)]);
    let steps =
        Vec::from_iter(desk.proof(record.id).legs().filter_map(|it| it.receipt.exchange_step()));
    assert_eq!(steps, [ExchangeStep::Credited, ExchangeStep::Credited, ExchangeStep::Confirmed]);
    assert_eq!((desk.gains(), desk.it.has(ann), desk.it.has(desk.ken)), (PAID, 900, 200));
}

#[test]
fn all_legs_come_back_after_a_refusal_and_transfers_keep_their_turn() {
    let mut desk = Desk::new();
    desk.set_status(desk.ken, Frozen);
    let (ann, ben, quotes) = (desk.it.ann, desk.it.ben, desk.for_customer(desk.ken));
    assert_eq!(
        [desk.it.pay(ann, ben, 1), desk.pay(&quotes), desk.it.pay(ann, ben, 2)],
        [InTransit; 3]
    );
    desk.it.world.carry_each(&[(ONE, TWO), (TWO, ONE)]);
    let codes = Vec::from_iter(desk.it.world.last[&ONE].outcomes.late.iter().map(|it| it.1.code));
    assert_eq!(
        codes,
        [Committed, CreditAccountFrozen, CreditAccountFrozen, CreditAccountFrozen, Committed]
    );
    assert_eq!((desk.gains(), desk.it.has(ann), desk.pay(&quotes)), ([0; 4], 997, QuoteUsed));
}

#[test]
fn legs_and_transfers_count_as_in_transit_until_their_reply() {
    let mut desk = Desk::new();
    let in_transit = |desk: &Desk, chain| {
        desk.it.world.ledger(chain).capacity(desk.it.world.now).legs_in_transit
    };
    let fill = |used| Some(Fill { used, max: 16_384 });
    let (ann, ben, quotes) = (desk.it.ann, desk.it.ben, desk.for_customer(desk.ken));
    assert_eq!(desk.pay(&quotes), InTransit);
    assert_eq!(in_transit(&desk, ONE), fill(3));
    assert_eq!(desk.it.pay(ann, ben, 1), InTransit);
    assert_eq!([ONE, TWO, HF].map(|chain| in_transit(&desk, chain)), [fill(4), fill(0), None]);
    desk.it.world.carry_each(&[(ONE, TWO), (TWO, ONE)]);
    assert_eq!(in_transit(&desk, ONE), fill(0));
}

#[test]
fn the_last_leg_follows_a_payee_who_moves() {
    for (to, status) in [(THREE, AccountStatus::Open), (ONE, AccountStatus::Open), (ONE, Frozen)] {
        let mut desk = Desk::new();
        desk.set_status(desk.ken, status);
        let (slot, quotes) = (desk.ken.slot().unwrap().get(), desk.for_customer(desk.ken));
        desk.it.world.order(moving(slots(slot, slot, to), u32::MAX));
        desk.it.world.carry_each(&[(HF, to), (to, HF), (HF, TWO)]);
        assert_eq!(desk.pay(&quotes), InTransit);
        desk.it.world.carry_each(&[(ONE, TWO), (TWO, ONE)]);
        let expected = if status == Frozen { ([0; 4], 1_000, 0) } else { (PAID, 900, 200) };
        assert_eq!((desk.gains(), desk.it.has(desk.it.ann), desk.it.has(desk.ken)), expected);
        assert_eq!(desk.it.home(desk.ken), to);
    }
}

#[test]
fn a_merchant_refunds_by_a_quote_back_at_most_what_it_got() {
    let mut desk = Desk::new();
    let quotes = desk.for_bistro();
    let paid = desk.paid(&quotes);
    let of_first_leg = refund_of_last(&desk.it.world, ONE);
    assert_eq!(
        desk.it.pay_with(dealer(BANK, GBP), desk.it.ann, 1, &of_first_leg).code,
        NotRefundable
    );
    assert_eq!(desk.refund(&paid, &[(70, EUR), (55, GBP)]).0, Committed);
    desk.it.world.move_slots(slots(0, 0, TWO));
    let beyond = desk.refund(&paid, &[(51, EUR), (1, GBP)]);
    assert_eq!(beyond, (RefundExceedsPayment, Detail::Remaining(amount(50))));

    let mut forged = paid.clone();
    forged.first.payment.debit = desk.it.ben;
    assert_eq!(desk.refund(&forged, &[(1, EUR), (1, GBP)]).0, ProofInvalid);
    let to_another = desk.path(desk.bistro, desk.it.ben, &[(1, EUR), (1, GBP)]);
    let refund = ExchangeRefund { refunded_before: None, original: paid.into_ends() };
    assert_eq!(desk.pay_with(&exchanging(&to_another, Some(refund))).code, NotRefundable);
    assert_eq!((desk.gains(), desk.it.has(desk.it.ann)), ([45, -50, 0, 0], 955));
}

#[test]
fn a_return_counts_while_in_transit_and_is_free_again_after_a_refusal() {
    let mut desk = Desk::new();
    let quotes = desk.for_customer(desk.ken);
    let (paid, all) = (desk.paid(&quotes), [(200, JPY), (110, EUR), (90, GBP)]);
    desk.set_status(desk.it.ann, Frozen);
    assert_eq!(desk.refund(&paid, &all).0, InTransit);
    assert_eq!(desk.refund(&paid, &[(1, JPY), (1, EUR), (1, GBP)]).0, RefundExceedsPayment);
    assert_eq!(desk.gains(), PAID);
    desk.set_status(desk.it.ann, AccountStatus::Open);
    assert_eq!(desk.refund(&paid, &all).0, InTransit);
    assert_eq!((desk.gains(), desk.it.has(desk.it.ann)), ([10, -10, 10, 0], 990));
    assert_eq!(desk.refund(&paid, &[(1, JPY), (1, EUR), (1, GBP)]).0, RefundExceedsPayment);
}

#[test]
fn policies_see_both_ends_and_each_leg() {
    let of = |asset| Conditions { asset: Some(asset), ..Conditions::default() };
    let between = |asset, is| Conditions { between_institutions: Some(is), ..of(asset) };
    for (rule, to_other_chain, expected) in [
        (daily_limit(99), false, PolicyRefused),
        // Ann's dealer is at her bank, and the payee is not.
        (refusing(Tested::Payer, between(GBP, true)), false, PolicyRefused),
        (refusing(Tested::Payer, between(GBP, false)), false, PolicyRefused),
        (refusing(Tested::Merchant, of(EUR)), false, DealerUnavailable),
        // The payee's dealer is at its institution, and Ann is not.
        (refusing(Tested::Payee, between(JPY, true)), false, CreditAccountFrozen),
        (refusing(Tested::Payee, between(JPY, false)), false, CreditAccountFrozen),
        (refusing(Tested::Payee, between(JPY, true)), true, InTransit),
    ] {
        let mut desk = Desk::new();
        desk.it.enact(of_cluster("limits"), vec![rule.clone()]);
        let quotes = desk.for_customer(if to_other_chain { desk.ken } else { desk.yui });
        let receipt = desk.pay_with(&exchanging(&quotes, None));
        assert_eq!(
            (receipt.code, rule_in(receipt).is_some()),
            (expected, expected == PolicyRefused),
            "{rule:?}"
        );
        assert_eq!((desk.gains(), desk.it.has(desk.it.ann)), ([0; 4], 1_000), "{rule:?}");
    }
}

#[test]
fn an_exchange_pays_its_fee_once_and_counts_in_the_days_total() {
    let mut desk = Desk::new();
    let rate = FeeRate { merchant: desk.it.shop, fixed: amount(3), rate: 0, most: None };
    desk.it.enact(
        of_cluster("fees"),
        vec![rule(Tested::Payer, pounds(), Consequence::Fee(rate)), daily_limit(150)],
    );
    let [first, second] = [(); 2].map(|()| desk.for_bistro());
    assert_eq!([desk.pay(&first), desk.pay(&second)], [Committed, PolicyRefused]);
    assert_eq!(
        (desk.gains(), desk.it.has(desk.it.ann), desk.it.has(desk.it.shop)),
        ([100, -120, 0, 0], 897, 3)
    );
}

#[test]
fn a_leg_between_dealers_needs_headroom() {
    let mut desk = Desk::new();
    desk.it.world.chains().into_iter().for_each(|chain| desk.it.world.upgrade(chain, 8));
    let euros = tributary_testing::asset(EUR, "EUR");
    for change in [
        ClearingChange::SetBacking((euros.clone(), Backing::Agent(OTHER))),
        ClearingChange::Enforce(euros),
    ] {
        assert_eq!(desk.it.world.act(HF, Action::ChangeClearing(Box::new(change))), Committed);
        desk.it.world.settle();
    }
    for payee in [desk.yui, desk.ken] {
        let quotes = desk.for_customer(payee);
        assert_eq!(desk.pay(&quotes), NoHeadroom);
    }
    assert_eq!((desk.gains(), desk.it.has(desk.it.ann)), ([0; 4], 1_000));
}

#[test]
fn a_banks_fee_for_the_leg_does_not_displace_the_clusters_for_the_transfer() {
    let mut desk = Desk::new();
    for (policy, kind, merchant, fixed) in [
        (of_cluster("fees"), PaymentKind::Transfer, desk.it.cafe, 2),
        (of_bank("fees"), PaymentKind::Payment, desk.it.shop, 3),
    ] {
        let rate = FeeRate { merchant, fixed: amount(fixed), rate: 0, most: None };
        let when = Conditions { kinds: Kinds::from_iter([kind]), ..pounds() };
        desk.it.enact(policy, vec![rule(Tested::Payer, when, Consequence::Fee(rate))]);
    }
    let quotes = desk.for_customer(desk.yui);
    assert_eq!((desk.pay(&quotes), desk.gains()), (Committed, PAID));
    assert_eq!([desk.it.cafe, desk.it.shop].map(|it| desk.it.has(it)), [2, 3]);
}

#[test]
fn a_small_refund_carries_no_large_amount_past_the_rules_for_payouts() {
    let mut desk = Desk::new();
    let quotes = desk.for_bistro();
    let paid = desk.paid(&quotes);
    let large = Conditions {
        kinds: Kinds::from_iter([PaymentKind::Payout]),
        amount_above: some(500),
        ..pounds()
    };
    desk.it.enact(of_cluster("limits"), vec![refusing(Tested::Payee, large)]);
    assert_eq!(desk.refund(&paid, &[(1, EUR), (501, GBP)]).0, CreditAccountFrozen);
}

#[test]
fn a_rule_that_fits_neither_the_whole_nor_the_leg_does_not_apply() {
    let mut desk = Desk::new();
    // The whole is a transfer between institutions, and the leg a payment within one.
    let (kinds, between_institutions) = (Kinds::from_iter([PaymentKind::Transfer]), Some(false));
    desk.it.enact(
        of_cluster("limits"),
        vec![refusing(Tested::Payer, Conditions { kinds, between_institutions, ..pounds() })],
    );
    let quotes = desk.for_customer(desk.yui);
    assert_eq!(desk.pay(&quotes), Committed);
}

#[test]
fn a_last_leg_that_froze_its_channel_is_paid_once_after_the_thaw() {
    let mut desk = Desk::new();
    let quotes = desk.for_customer(desk.ken);
    assert_eq!(desk.pay(&quotes), InTransit);
    let world = &mut desk.it.world;
    let delivery = world.delivery(ONE, TWO);
    world.ledgers.get_mut(&TWO).unwrap().decode_like(7);
    world.deliver(TWO, delivery.clone()).unwrap_err();
    world.restart(TWO);
    world.upgrade(TWO, 9);
    world.deliver(TWO, delivery.clone()).unwrap();
    world.deliver(TWO, delivery).unwrap();
    world.relay();
    world.books();
    assert_eq!((desk.it.has(desk.ken), desk.gains()), (200, PAID));
}
