//! Credit lines, and how debts are collected, written off and moved.

use tributary_chain::AccountStatus::Closed;
use tributary_chain::regulator::Measure;
use tributary_ledger::limits::{PAYMENT_AMOUNT_MAX, REPAYMENT_RETRY_MS};

use super::transactions::{CLAIM_ROUNDS, platform, said};
use super::*;
use crate::harness::EUR;
use crate::harness::transactions::{leg, on_credit, set_credit, transaction, write_off};

/// Bob has no money, and has used his whole limit.
fn debtor(it: &mut Wallets, minor: u128) -> AccountId {
    let bob = it.world.open("bob", ONE, 0);
    it.allow_credit(bob, minor);
    assert_eq!(it.transact(bob, &[on_credit(bob, it.shop, minor)]), Committed);
    bob
}

/// Each message gets a block of its own, after which its chain restarts.
fn relay_singly(world: &mut World) {
    for _ in 0..200 {
        let Some(&(one, other)) = world.busy_channels().first() else { return };
        for (from, to) in [(one, other), (other, one)] {
            world.deliver(to, world.delivery_after(from, to, world.received(to, from), 0)).unwrap();
            world.restart(to);
        }
    }
    panic!("messages never end");
}

#[test]
fn a_lender_is_a_merchant_of_the_same_institution_and_asset() {
    let (mut it, [ann, dan, shop, fund]) = platform();
    let (euros, name) = (it.world.merchant("euros"), "euros".parse().unwrap());
    let open = OpenMerchant { account: euros, name, asset: EUR, float: float(0, 0) };
    assert_eq!(it.world.act(HF, Action::OpenMerchant(open)), Committed);
    let (floating, bob) = (it.world.open_merchant("floating", float(9, 0)), debtor(&mut it, 50));
    for (chain, change, code) in [
        (ONE, set_credit(user(1, 0), fund, 1), UnknownDebitAccount),
        (ONE, set_credit(ann, fund, PAYMENT_AMOUNT_MAX + 1), AmountOverflow),
        (HF, set_credit(dan, dan, 1), SameAccount),
        (ONE, set_credit(ann, it.cafe, 1), Unauthorized),
        (ONE, set_credit(ann, bob, 1), UnknownCreditAccount),
        (ONE, set_credit(ann, euros, 1), AssetMismatch),
        (ONE, set_credit(bob, shop, 50), StatusConflict),
        (HF, set_credit(floating, fund, 1), StatusConflict),
        (HF, set_credit(dan, fund, 1), Committed),
        (HF, set_credit(fund, dan, 1), StatusConflict),
        (ONE, set_credit(bob, fund, 0), Committed),
        (ONE, write_off(bob, 0, 0), AmountZero),
        (ONE, write_off(bob, 51, 0), RefundExceedsPayment),
        (ONE, write_off(ann, 1, 0), RefundExceedsPayment),
        (ONE, write_off(bob, 20, 0), Committed),
        (ONE, write_off(bob, 20, 0), RefundedTotalDiffers),
    ] {
        assert_eq!(it.world.act_as(chain, OTHER, change.clone()), Unauthorized, "{change:?}");
        assert_eq!(it.world.act(chain, change.clone()), code, "{change:?}");
    }
    assert_eq!((it.at_rest([bob, fund]), it.owes(bob)), ([0, 9_950], 30));
    assert_eq!(it.world.set_float(dan, float(9, 0)), StatusConflict);
    it.allow_credit(dan, 0);
    assert_eq!(it.world.ledger(HF).credit_line(dan), None);
    assert_eq!(it.world.set_float(dan, float(9, 0)), Committed);
}

#[test]
fn sixteen_requests_stop_at_the_limit_and_the_debtor_withdraws_only_its_surplus() {
    let (mut it, [ann, dan, shop, fund]) = platform();
    assert_eq!(it.pay(ann, fund, 1_000), Committed);
    for (chain, account) in [(ONE, ann), (HF, dan)] {
        it.allow_credit(account, 100);
        assert_eq!(it.transact(account, &[leg(account, shop, 1)]), InsufficientFunds);
        let all = vec![transaction(account, &[on_credit(account, shop, 30)]); 16];
        let expected = [&[Committed; 3][..], &[InsufficientFunds; 13]].concat();
        assert_eq!((it.world.transact_all(chain, &all), it.owes(account)), (expected, 90));
        let closing = match chain {
            HF => it.world.set_merchant(account, Closed),
            _ => it.world.set_account(chain, account, Closed),
        };
        assert_eq!(closing, AccountNotEmpty);
        it.world.restart(chain);

        let bank = it.world.issuer(chain);
        let items = [(bank, account, 100), (account, bank, 11), (account, bank, 10)]
            .map(|(from, to, minor)| Item::Pay((&it.payment(from, to, minor)).into()));
        let codes: Vec<_> = it.world.submit(chain, &items).iter().map(|it| it.code).collect();
        assert_eq!(codes, [Committed, InsufficientFunds, Committed]);
        it.allow_credit(account, 0);
        assert_eq!(it.owes(account), 0, "a line that has lent stays");
    }
    assert_eq!(it.at_rest([ann, dan, shop, fund]), [0, 0, 180, 11_000]);
}

#[test]
fn a_closed_merchant_spends_its_own_money_and_learns_why_it_cannot_borrow() {
    let (mut it, [ann, dan, shop, _]) = platform();
    it.allow_credit(dan, 100);
    it.world.fund_merchant(dan, 20);
    assert_eq!(it.world.set_merchant(dan, Closed), Committed);
    for (account, payee, rest) in [(dan, shop, 20), (ann, ann, 10)] {
        for (minor, code) in [(30, DebitAccountClosed), (10, Committed)] {
            assert_eq!(it.at_rest([dan]), [rest]);
            assert_eq!(it.transact(account, &[on_credit(dan, payee, minor)]), code);
        }
    }
}

#[test]
fn a_closed_lender_is_repaid_but_lends_no_more() {
    let (mut it, [ann, dan, shop, fund]) = platform();
    let bob = debtor(&mut it, 50);
    it.allow_credit(bob, 100);
    it.allow_credit(dan, 100);
    assert_eq!(it.world.set_merchant(fund, Closed), Committed);
    assert_eq!(it.at_rest([fund]), [9_950]);
    for account in [bob, dan] {
        assert_eq!(it.transact(account, &[on_credit(account, shop, 10)]), InsufficientFunds);
    }
    assert_eq!(it.transact(ann, &[on_credit(dan, ann, 10)]), FloatTooLow);
    assert_eq!(it.pay(it.world.issuer(ONE), bob, 50), Committed);
    assert_eq!((it.at_rest([fund]), it.owes(bob), it.owes(dan)), ([10_000], 0, 0));
}

#[test]
fn a_line_knows_the_times_of_its_last_32_write_offs() {
    let (mut it, _) = platform();
    let (bob, start) = (debtor(&mut it, 50), it.world.now);
    let since = |it: &Wallets, ms| {
        it.world.ledger(ONE).credit_line(bob).unwrap().written_off_since(start.plus_ms(ms))
    };
    for before in 0..33 {
        assert_eq!(since(&it, 0), some(before));
        it.world.advance(100);
        assert_eq!(it.world.act(ONE, write_off(bob, 1, before)), Committed);
    }
    it.finish();
    let sums = [0, 200, 201, 3_300, 3_301].map(|ms| since(&it, ms));
    assert_eq!((sums, it.owes(bob)), ([None, None, some(31), some(1), some(0)], 17));
}

#[test]
fn holds_and_orders_rank_before_a_debt() {
    let (mut it, [ann, dan, shop, _]) = platform();
    let hold = it.ann_holds(400);
    it.allow_credit(ann, 500);
    assert_eq!((it.transact(ann, &[on_credit(ann, dan, 700)]), it.owes(ann)), (Committed, 100));
    assert_eq!(it.pay_with(ann, shop, 370, &terms(Purpose::Capture(hold.id))).code, Committed);
    assert_eq!(it.pay_with(ann, shop, 400, &terms(Purpose::Void(hold.id))).code, Voided);
    assert_eq!((it.has(ann), it.owes(ann)), (0, 70));

    assert_eq!(it.order("1", ann, Measure::BlockAmount(amount(50))), Committed);
    assert_eq!(it.pay(it.world.issuer(ONE), ann, 60), Committed);
    assert_eq!(it.transact(ann, &[on_credit(ann, dan, 1)]), InsufficientFunds);
    assert_eq!((it.has(ann), it.owes(ann)), (50, 60));
    assert_eq!(it.order("2", ann, Measure::Lift(orders::name("1"))), Committed);
    it.finish();
    it.world.advance(REPAYMENT_RETRY_MS);
    assert_eq!((it.at_rest([ann]), it.owes(ann)), ([0], 10));
}

#[test]
fn one_block_collects_1024_debts_and_the_next_one_the_rest() {
    let (Wallets { mut world, .. }, [_, dan, _, fund]) = platform();
    let (rich, issuer) = (world.open("rich", ONE, 1_025), world.issuer(ONE));
    assert_eq!(world.pay(ONE, PaymentKind::Payment, rich, fund, 1_025).code, Committed);
    let users: Vec<_> = (0..1_025).map(|number| user(number, 0)).collect();
    world.open_all(ONE, &users);
    let (mut lines, mut rides, mut top_ups) = (Vec::new(), Vec::new(), Vec::new());
    for user in users {
        lines.push(Item::Do(world.operation(set_credit(user, fund, 1))));
        rides.push(transaction(user, &[on_credit(user, dan, 1)]));
        top_ups.push(Item::Pay((&world.payment(PaymentKind::Issue, issuer, user, 1)).into()));
    }
    world.submit(ONE, &lines);
    assert_eq!(world.transact_all(ONE, &rides), [Committed; 1_025]);
    world.submit(ONE, &top_ups);
    world.restart(ONE);
    assert!(world.ledger(ONE).next_due().unwrap() <= world.ledger(ONE).header().time);
    for owed in [1, 0] {
        assert_eq!(world.ledger(ONE).credit_lines().map(|it| it.debt.get()).sum::<u128>(), owed);
        world.tick(ONE);
    }
}

#[test]
fn an_older_hf_chain_grants_a_claim_on_credit_only_the_merchants_money() {
    let mut it = Wallets::new();
    let (ann, shop) = (it.ann, it.shop);
    it.world.upgrade(ONE, 9);
    it.world.fund_merchant(shop, 50);
    let [paid, refused] = [30, 21]
        .map(|minor| it.transact_with(transaction(ann, &[on_credit(shop, ann, minor)]), None));
    assert_eq!((paid.code, said(refused)), (Committed, (FloatTooLow, shop.get())));
    assert_eq!(it.at_rest([ann, shop]), [1_030, 20]);
}

#[test]
fn a_claim_in_three_deliveries_borrows_and_its_unused_loan_is_repaid() {
    for tries_without_credit in [false, true] {
        let (mut it, all @ [ann, dan, ..]) = platform();
        it.allow_credit(dan, 80);
        let payout = [transaction(ann, &[on_credit(dan, ann, 80)])];
        assert_eq!(it.world.transact_all(ONE, &payout), [FloatTooLow]);
        relay_singly(&mut it.world);
        (0..CLAIM_ROUNDS).for_each(|_| it.world.settle());
        assert_eq!(it.owes(dan), 80);
        if tries_without_credit {
            assert_eq!(it.transact(ann, &[leg(dan, ann, 1)]), FloatTooLow);
        }
        assert_eq!((it.at_rest(all), it.owes(dan)), ([1_000, 0, 0, 10_000], 0));
    }
}

#[test]
fn keys_sums_and_lines_move_and_no_held_money_is_collected_on_the_way() {
    let (mut it, [ann, dan, ..]) = platform();
    let bob = debtor(&mut it, 50);
    assert_eq!(it.world.act(ONE, write_off(bob, 50, 0)), Committed);
    assert_eq!(it.world.set_account(ONE, bob, Closed), Committed);
    assert_eq!(it.pay(it.world.issuer(ONE), ann, 100), Committed);
    let top_up = it.world.proved_payment(ONE, 0);
    assert_eq!(it.reverse(ann, &top_up, 60).code, Committed);
    it.ann_holds(400);
    it.allow_credit(ann, 100);
    let ride = transaction(ann, &[on_credit(ann, dan, 740)]);
    assert_eq!(it.transact_with(ride.clone(), keyed("ride")).code, Committed);
    let closed = it.world.ledger(ONE).credit_line(bob).unwrap();

    assert_eq!(it.world.order(moving(slots(0, 0, TWO), u32::MAX)), Committed);
    relay_singly(&mut it.world);
    assert_eq!((it.at_rest([ann]), it.home(ann), it.owes(ann)), ([400], TWO, 100));
    assert_eq!(it.world.ledger(ONE).credit_lines().count(), 0);
    assert_eq!(it.world.ledger(TWO).credit_line(bob), Some(closed));
    let again = it.transact_with(ride, keyed("ride"));
    assert_eq!((again.code, again.replay), (Committed, true));
    assert_eq!(it.pay(it.world.issuer(ONE), ann, 200), Committed);
    assert_eq!(said(it.reverse(ann, &top_up, 41)), (RefundExceedsPayment, 40));
    assert_eq!(it.reverse(ann, &top_up, 40).code, Committed);
    assert_eq!((it.at_rest([ann]), it.owes(ann)), ([460], 0));
}

#[test]
fn a_claim_above_the_limit_stops_no_smaller_one() {
    let (mut it, [ann, dan, ..]) = platform();
    it.allow_credit(dan, 80);
    let codes = [81, 80].map(|minor| it.transact(ann, &[on_credit(dan, ann, minor)]));
    assert_eq!((codes, it.owes(dan)), ([FloatTooLow, Committed], 80));
}

#[test]
fn a_proxy_needs_no_claims_once_its_grant_on_credit_is_spent() {
    let (mut it, [ann, _, _, fund]) = platform();
    assert_eq!(it.transact(ann, &[on_credit(fund, ann, 20)]), Committed);
    it.world.settle();
    let both = [leg(ann, fund, 5), leg(fund, ann, 5)].map(|only| transaction(ann, &[only]));
    assert_eq!(it.world.transact_all(ONE, &both), [Committed; 2]);
}

#[test]
fn other_claims_do_not_starve_an_order_on_credit() {
    for is_plain in [true, false] {
        let (mut it, [ann, dan, ..]) = platform();
        it.allow_credit(dan, 80);
        let order = || transaction(ann, &[on_credit(dan, ann, 80)]);
        assert_eq!(it.world.transact_all(ONE, &[order()]), [FloatTooLow]);
        let is_booked = (0..CLAIM_ROUNDS).any(|_| {
            it.world.settle();
            let rival = if is_plain { leg(dan, ann, 5) } else { on_credit(dan, ann, 200) };
            let both = [transaction(ann, &[rival]), order()];
            let codes = it.world.transact_all(ONE, &both);
            assert_eq!(codes[0], FloatTooLow);
            // With its loan in place, the order passes at once.
            assert_eq!(codes[1] == Committed, it.owes(dan) == 80);
            codes[1] == Committed
        });
        assert!(is_booked);
    }
}

#[test]
fn a_smaller_order_leaves_a_loan_to_its_order_and_claims_right_after_it() {
    let (mut it, [ann, dan, ..]) = platform();
    it.allow_credit(dan, 1000);
    let order = |minor| transaction(ann, &[on_credit(dan, ann, minor)]);
    assert_eq!(it.world.transact_all(ONE, &[order(80)]), [FloatTooLow]);
    let requested = |it: &Wallets| it.world.ledger(ONE).proxy(&dan).unwrap().requested;
    let is_granted = (0..CLAIM_ROUNDS).any(|_| {
        it.world.settle();
        requested(&it).is_none()
    });
    assert!(is_granted);
    let codes = it.world.transact_all(ONE, &[5, 80, 5].map(order));
    assert_eq!(codes, [FloatTooLow, Committed, FloatTooLow]);
    assert_eq!(requested(&it).map(|it| it.get()), Some(5));
    assert_eq!((it.transact(ann, &[on_credit(dan, ann, 5)]), it.owes(dan)), (Committed, 85));
}

#[test]
fn an_order_takes_the_grants_of_two_merchants_by_ascending_id() {
    for is_lower_busy in [true, false] {
        let (mut it, [ann, dan, _, fund]) = platform();
        it.world.fund_merchant(dan, 155);
        let (busy, free) = if is_lower_busy == (dan < fund) { (dan, fund) } else { (fund, dan) };
        let alone = [on_credit(busy, ann, 5)];
        let both = |minor| [on_credit(dan, ann, 10 * minor), on_credit(fund, ann, minor)];
        let first = [transaction(ann, &alone), transaction(ann, &both(8))];
        assert_eq!(it.world.transact_all(ONE, &first), [FloatTooLow; 2]);
        assert_eq!(it.world.ledger(ONE).proxy(&free).unwrap().requested.is_none(), is_lower_busy);
        assert_eq!(it.transact(ann, &alone), Committed);
        assert_eq!([8, 7].map(|minor| it.transact(ann, &both(minor))), [Committed; 2]);
        assert_eq!(it.at_rest([dan, fund]), if busy == dan { [0, 9_985] } else { [5, 9_980] });
    }
}
