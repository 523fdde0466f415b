//! Refunds and payouts: at once, waiting, partly granted, refused.

use tributary_chain::channel::OUTBOX_MESSAGES_MAX;
use tributary_chain::operation::{FloatPolicy, OpenMerchant};
use tributary_chain::{AccountStatus, Action};
use tributary_ledger::Parameters;
use tributary_ledger::limits::UNANSWERED_MAX;
use tributary_types::payment::Payment;
use tributary_types::{AccountClass, AccountId, OutcomeCode, PaymentKind};

use crate::harness::{BANK, GBP, HF, Item, ONE, TWO, World, amount, float};

/// A merchant with `available` on the HF chain, and a payer.
fn scene(available: u128) -> (World, AccountId, AccountId) {
    let mut world = World::new(2);
    let shop = world.open_merchant("shop", float(0, 0));
    if available > 0 {
        world.fund_merchant(shop, available);
    }
    let alice = world.open("alice", ONE, 1_000);
    (world, shop, alice)
}

fn refund(world: &mut World, shop: AccountId, to: AccountId, minor: u128) -> Payment {
    let payment = world.payment(PaymentKind::Refund, shop, to, minor);
    world.pay_record(ONE, &payment);
    payment
}

fn code(world: &World, payment: &Payment) -> OutcomeCode {
    world.ledger(ONE).payment(&payment.id).unwrap().code
}

#[test]
fn a_refund_that_the_proxy_can_pay_is_final_at_once() {
    let (mut world, shop, alice) = scene(0);
    world.pay(ONE, PaymentKind::Payment, alice, shop, 100);
    let receipt = world.pay(ONE, PaymentKind::Refund, shop, alice, 30);
    assert_eq!(receipt.code, OutcomeCode::Committed);
    let receipt = world.pay(ONE, PaymentKind::Payout, shop, alice, 70);
    assert_eq!(receipt.code, OutcomeCode::Committed);
    let proxy = world.ledger(ONE).proxy(&shop).unwrap();
    assert_eq!((proxy.counters.refunded, proxy.counters.payments), (amount(100), 3));
    assert_eq!(world.balance(ONE, alice), "1000");
}

#[test]
fn a_refund_waits_for_the_merchants_money_and_then_executes() {
    let (mut world, shop, alice) = scene(500);
    let payment = refund(&mut world, shop, alice, 300);
    assert_eq!(code(&world, &payment), OutcomeCode::AwaitingFunds);
    let proxy = world.ledger(ONE).proxy(&shop).unwrap();
    assert_eq!((proxy.waiting, proxy.waiting_amount), (1, amount(300)));
    assert_eq!(proxy.requested, Some(amount(300)));
    assert_eq!(world.balance(ONE, alice), "1000");
    world.books();
    world.relay();
    assert_eq!(code(&world, &payment), OutcomeCode::Committed);
    assert_eq!(world.balance(ONE, alice), "1300");
    world.settle();
    let merchant = world.ledger(HF).merchant(&shop).unwrap();
    assert_eq!((merchant.available, merchant.refunded), (amount(200), amount(300)));
    assert_eq!(merchant.balance.to_string(), "200");
    world.books();
}

#[test]
fn new_payments_pay_for_waiting_refunds() {
    let (mut world, shop, alice) = scene(0);
    let payment = refund(&mut world, shop, alice, 300);
    world.pay(ONE, PaymentKind::Payment, alice, shop, 200);
    assert_eq!(code(&world, &payment), OutcomeCode::AwaitingFunds);
    world.pay(ONE, PaymentKind::Payment, alice, shop, 100);
    assert_eq!(code(&world, &payment), OutcomeCode::Committed);
    world.settle();
    assert_eq!(world.ledger(HF).merchant(&shop).unwrap().balance.to_string(), "0");
    world.books();
}

#[test]
fn refunds_execute_in_order_of_arrival() {
    let (mut world, shop, alice) = scene(100);
    world.pay(ONE, PaymentKind::Payment, alice, shop, 50);
    let large = refund(&mut world, shop, alice, 120);
    let small = refund(&mut world, shop, alice, 10);
    assert_eq!(code(&world, &small), OutcomeCode::AwaitingFunds, "although the proxy has 50");
    world.relay();
    let large = world.ledger(ONE).payment(&large.id).unwrap();
    let small = world.ledger(ONE).payment(&small.id).unwrap();
    assert_eq!((large.code, small.code), (OutcomeCode::Committed, OutcomeCode::Committed));
    assert!(large.position < small.position);
    world.books();
}

#[test]
fn a_merchant_without_enough_money_pays_the_first_refunds_and_refuses_the_rest() {
    let (mut world, shop, alice) = scene(100);
    let payments: Vec<Payment> =
        [60, 500, 30, 20].map(|minor| refund(&mut world, shop, alice, minor)).into();
    world.relay();
    let codes: Vec<_> = payments.iter().map(|payment| code(&world, payment)).collect();
    assert_eq!(
        codes,
        [
            OutcomeCode::Committed,
            OutcomeCode::InsufficientFunds,
            OutcomeCode::Committed,
            OutcomeCode::InsufficientFunds,
        ]
    );
    let proxy = world.ledger(ONE).proxy(&shop).unwrap();
    assert_eq!((proxy.waiting, proxy.requested), (0, None));
    assert_eq!(proxy.balance, amount(10), "100 granted, 90 refunded");
    world.settle();
    assert_eq!(world.ledger(HF).merchant(&shop).unwrap().available, amount(10));
    world.books();
}

#[test]
fn the_refusal_has_the_available_amount() {
    let (mut world, shop, alice) = scene(70);
    let payment = refund(&mut world, shop, alice, 100);
    world.carry(ONE, HF).unwrap();
    world.carry(HF, ONE).unwrap();
    let late = &world.last[&ONE].outcomes.late;
    assert_eq!(late.len(), 1);
    assert_eq!(late[0].0.parse().unwrap(), payment);
    assert_eq!(late[0].1.code, OutcomeCode::InsufficientFunds);
    assert_eq!(late[0].1.detail, amount(70));
}

#[test]
fn a_reply_decides_only_the_refunds_of_its_request() {
    let (mut world, shop, alice) = scene(100);
    let early = refund(&mut world, shop, alice, 200);
    world.carry(ONE, HF).unwrap();
    // This refund comes after the request was sent. The merchant receives money in between.
    let late = refund(&mut world, shop, alice, 150);
    world.fund_merchant(shop, 1_000);
    world.carry(HF, ONE).unwrap();
    assert_eq!(code(&world, &early), OutcomeCode::InsufficientFunds);
    assert_eq!(code(&world, &late), OutcomeCode::AwaitingFunds, "it needs a request of its own");
    world.relay();
    assert_eq!(code(&world, &late), OutcomeCode::Committed);
    world.settle();
    world.books();
}

#[test]
fn a_frozen_merchant_grants_nothing_and_its_refunds_are_refused() {
    let (mut world, shop, alice) = scene(1_000);
    let payment = refund(&mut world, shop, alice, 100);
    assert_eq!(world.set_merchant(shop, AccountStatus::Frozen), OutcomeCode::Committed);
    world.relay();
    assert_eq!(code(&world, &payment), OutcomeCode::DebitAccountFrozen);
    let receipt = world.pay(ONE, PaymentKind::Refund, shop, alice, 1);
    assert_eq!(receipt.code, OutcomeCode::DebitAccountFrozen);
    let receipt = world.pay(ONE, PaymentKind::Payment, alice, shop, 1);
    assert_eq!(receipt.code, OutcomeCode::CreditAccountFrozen);
    assert_eq!(world.ledger(HF).merchant(&shop).unwrap().available, amount(1_000));
    world.books();
}

#[test]
fn a_closed_merchant_accepts_no_payments_but_pays_refunds() {
    let (mut world, shop, alice) = scene(1_000);
    assert_eq!(world.set_merchant(shop, AccountStatus::Closed), OutcomeCode::Committed);
    world.relay();
    let receipt = world.pay(ONE, PaymentKind::Payment, alice, shop, 1);
    assert_eq!(receipt.code, OutcomeCode::CreditAccountClosed);
    let payment = refund(&mut world, shop, alice, 100);
    world.relay();
    assert_eq!(code(&world, &payment), OutcomeCode::Committed);
    assert_eq!(world.set_merchant(shop, AccountStatus::Open), OutcomeCode::StatusConflict);
    world.settle();
    world.books();
}

#[test]
fn a_refund_to_a_closed_account_is_refused_and_blocks_no_other() {
    let (mut world, shop, alice) = scene(1_000);
    let bob = world.open("bob", ONE, 0);
    let to_bob = refund(&mut world, shop, bob, 100);
    let to_alice = refund(&mut world, shop, alice, 100);
    assert_eq!(world.set_account(ONE, bob, AccountStatus::Closed), OutcomeCode::Committed);
    world.relay();
    assert_eq!(code(&world, &to_bob), OutcomeCode::CreditAccountClosed);
    assert_eq!(code(&world, &to_alice), OutcomeCode::Committed);
    world.settle();
    assert_eq!(world.ledger(HF).merchant(&shop).unwrap().balance.to_string(), "900");
    world.books();
}

#[test]
fn no_money_is_swept_while_refunds_wait() {
    let (mut world, shop, alice) = scene(0);
    refund(&mut world, shop, alice, 300);
    world.pay(ONE, PaymentKind::Payment, alice, shop, 250);
    world.advance(1_000);
    world.tick(ONE);
    assert_eq!(world.ledger(ONE).proxy(&shop).unwrap().balance, amount(250));
    world.pay(ONE, PaymentKind::Payment, alice, shop, 50);
    assert_eq!(world.ledger(ONE).proxy(&shop).unwrap().waiting, 0);
    world.settle();
    world.books();
}

#[test]
fn money_is_swept_after_the_waiting_refund_was_refused() {
    let (mut world, shop, alice) = scene(0);
    world.pay(ONE, PaymentKind::Payment, alice, shop, 40);
    let payment = refund(&mut world, shop, alice, 100);
    world.settle();
    assert_eq!(code(&world, &payment), OutcomeCode::InsufficientFunds);
    world.settle();
    assert_eq!(world.ledger(ONE).proxy(&shop).unwrap().balance, amount(0));
    assert_eq!(world.ledger(HF).merchant(&shop).unwrap().available, amount(40));
}

#[test]
fn sales_on_another_chain_pay_for_a_refund_after_settlement() {
    let (mut world, shop, alice) = scene(0);
    let bob = world.open("bob", TWO, 1_000);
    world.pay(TWO, PaymentKind::Payment, bob, shop, 500);
    world.settle();
    let payment = refund(&mut world, shop, alice, 400);
    world.relay();
    assert_eq!(code(&world, &payment), OutcomeCode::Committed);
    world.settle();
    let merchant = world.ledger(HF).merchant(&shop).unwrap();
    assert_eq!(merchant.balance.to_string(), "100");
    assert_eq!((merchant.received, merchant.refunded), (amount(500), amount(400)));
    world.books();
}

#[test]
fn waiting_refunds_can_be_disabled() {
    let parameters = Parameters { waiting_refunds_max: 0, ..Parameters::default() };
    let mut world = World::with(1, parameters);
    let shop = world.open_merchant("shop", float(0, 0));
    let alice = world.open("alice", ONE, 10);
    let receipt = world.pay(ONE, PaymentKind::Refund, shop, alice, 1);
    assert_eq!(receipt.code, OutcomeCode::TooManyWaiting);
}

#[test]
fn a_waiting_refund_does_not_request_a_float() {
    let mut world = World::new(2);
    let shop = world.open_merchant("shop", float(1_000, 0));
    world.fund_merchant(shop, 100);
    let [alice, bob] = [("alice", ONE), ("bob", TWO)].map(|(name, at)| world.open(name, at, 10));
    world.pay(ONE, PaymentKind::Refund, shop, alice, 1);
    world.relay();
    (0..3).for_each(|_| world.settle());
    let payment = world.payment(PaymentKind::Refund, shop, bob, 50);
    world.pay_record(TWO, &payment);
    world.relay();
    let code = world.ledger(TWO).payment(&payment.id).unwrap().code;
    assert_eq!(code, OutcomeCode::Committed);
    world.books();
}

#[test]
fn waiting_refunds_are_limited_and_leave_capacity_for_other_merchants() {
    let waiting = |rules| {
        let parameters = Parameters { rules, waiting_refunds_max: 8, ..Parameters::default() };
        let mut world = World::with(1, parameters);
        let alice = world.open("alice", ONE, 10);
        let shops = ["first", "second", "third", "fourth"];
        shops.map(|name| world.open_merchant(name, float(0, 0))).map(|shop| {
            let waits = |_: &u32| {
                let receipt = world.pay(ONE, PaymentKind::Refund, shop, alice, 1);
                receipt.code == OutcomeCode::AwaitingFunds
            };
            (0..20).take_while(waits).count()
        })
    };
    assert_eq!(waiting(3), [8, 8, 8, 8]);
    assert_eq!(waiting(4), [4, 2, 1, 1]);
}

/// Opens this many merchants, thousands per block.
fn open_many(world: &mut World, count: usize, float: FloatPolicy) -> Vec<AccountId> {
    let names: Vec<_> = (0..count).map(|number| format!("m{number}")).collect();
    for names in names.chunks(4_000) {
        let open = |name: &String| {
            let (account, name) = (world.merchant(name), name.parse().unwrap());
            let open = OpenMerchant { account, name, asset: GBP, float };
            Item::Do(world.operation(Action::OpenMerchant(open)))
        };
        let items: Vec<_> = names.iter().map(open).collect();
        assert!(world.submit(HF, &items).iter().all(|receipt| receipt.code.is_committed()));
        world.relay();
    }
    names.iter().map(|name| world.merchant(name)).collect()
}

/// A payment of 1 for each pair.
fn each(world: &mut World, parties: impl Iterator<Item = (AccountId, AccountId)>) -> Vec<Item> {
    let pay = |(debit, credit): (AccountId, AccountId)| {
        let kind = match debit.class() {
            AccountClass::Hf => PaymentKind::Refund,
            _ => PaymentKind::Payment,
        };
        Item::Pay((&world.payment(kind, debit, credit, 1)).into())
    };
    parties.map(pay).collect()
}

#[test]
fn a_fund_request_that_cannot_be_sent_is_sent_later() {
    // Transfers and fund requests have separate limits. But an outbox fills if its messages are not
    // received. Then requests are postponed, not lost.
    assert_eq!(UNANSWERED_MAX * 2, OUTBOX_MESSAGES_MAX);
    let mut world = World::new(1);
    let alice = world.open("alice", ONE, 0);
    let opened = open_many(&mut world, UNANSWERED_MAX + 10, float(0, 0));
    for shops in opened.chunks(8_000) {
        let items = each(&mut world, shops.iter().map(|shop| (*shop, alice)));
        let receipts = world.submit(ONE, &items);
        assert!(receipts.iter().all(|receipt| receipt.code == OutcomeCode::AwaitingFunds));
    }
    let last = world.ledger(ONE).proxy(opened.last().unwrap()).unwrap();
    assert_eq!((last.waiting, last.requested), (1, None), "the channel is full");
    world.relay();
    let last = world.ledger(ONE).proxy(opened.last().unwrap()).unwrap();
    assert_eq!((last.waiting, last.requested), (0, None), "requested, replied, refused");
    world.books();
}

#[test]
fn refunds_of_merchants_without_money_do_not_block_the_requests_of_others() {
    let is_asked = |rules| {
        let mut world = World::with(1, Parameters { rules, ..Parameters::default() });
        let alice = world.open("alice", ONE, 0);
        let shops = open_many(&mut world, UNANSWERED_MAX + 1, float(0, 0));
        let (last, poor) = shops.split_last().unwrap();
        let refunds = |world: &mut World, shops: &[AccountId]| {
            let batch = |shops: &[AccountId]| {
                let items = each(world, shops.iter().map(|shop| (*shop, alice)));
                world.batch(ONE, BANK, &items)
            };
            shops.chunks(4_096).map(batch).collect::<Vec<_>>()
        };
        // Each of the others has one refund with a request and one without, and gets another one
        // with each reply. A delivery has 1,024 replies.
        for shops in [poor, poor, &[*last]] {
            let refunds = refunds(&mut world, shops);
            world.block(ONE, refunds, vec![]);
        }
        poor.chunks(1_024).cycle().take(12).any(|answered| {
            while world.received(HF, ONE) < world.ledger(ONE).channel_status()[0].sent {
                world.carry(ONE, HF).unwrap();
            }
            let (answers, refunds) = (world.delivery(HF, ONE), refunds(&mut world, answered));
            world.block(ONE, refunds, vec![answers]);
            world.ledger(ONE).proxy(last).unwrap().requested.is_some()
        })
    };
    assert_eq!([4, 5].map(is_asked), [false, true]);
}

#[test]
fn money_for_refunds_is_requested_before_money_for_floats() {
    let is_asked = |rules| {
        let (statements_unacknowledged_max, other) = (16, Parameters::default());
        let parameters = Parameters { rules, statements_unacknowledged_max, ..other };
        let mut world = World::with(1, parameters);
        let alice = world.open("alice", ONE, 1_000_000);
        let shops = open_many(&mut world, UNANSWERED_MAX + 100, float(10, 10));
        let pay = |world: &mut World, shops: &[AccountId]| {
            let items = each(world, shops.iter().map(|shop| (alice, *shop)));
            world.batch(ONE, BANK, &items)
        };
        for shops in shops.chunks(4_000) {
            let batch = pay(&mut world, shops);
            world.block(ONE, vec![batch], vec![]);
        }
        world.advance(world.genesis.parameters.settlement_interval_ms);
        (0..3).for_each(|_| _ = world.tick(ONE));
        // All requests and one reply have arrived. The other replies are still to come.
        while world.received(HF, ONE) < world.ledger(ONE).channel_status()[0].sent {
            world.carry(ONE, HF).unwrap();
        }
        let one = world.delivery_after(HF, ONE, world.received(ONE, HF), 0);
        world.deliver(ONE, one).unwrap();
        world.tick(ONE);
        let asks = |world: &World, shop: &AccountId| {
            world.ledger(ONE).proxy(shop).unwrap().requested.is_some()
        };
        let last = *shops.iter().rfind(|shop| !asks(&world, shop)).unwrap();
        let receipt = world.pay(ONE, PaymentKind::Refund, last, alice, 5);
        assert_eq!(receipt.code, OutcomeCode::AwaitingFunds);
        assert!(!asks(&world, &last), "the channel is full");
        // A merchant that gets a reply is paid in the same block, and then lacks its float again.
        let (answers, batch) = (world.delivery(HF, ONE), pay(&mut world, &shops[..8_000]));
        world.advance(world.genesis.parameters.settlement_interval_ms);
        world.block(ONE, vec![batch], vec![answers]);
        asks(&world, &last)
    };
    assert_eq!([4, 5].map(is_asked), [false, true]);
}

#[test]
fn a_block_applies_all_its_deliveries_however_many_refunds_wait() {
    for rules in [8, 9] {
        let mut world = World::with(5, Parameters { rules, ..Parameters::default() });
        let (shop, alice) = (world.open_merchant("shop", float(0, 0)), world.open("alice", ONE, 0));
        let mut deliveries = Vec::new();
        for peer in world.chains().into_iter().filter(|it| ![HF, ONE].contains(it)) {
            let bob = world.open("bob", peer, 7 * 1_024);
            let pay = |_| Item::Pay((&world.payment(PaymentKind::Transfer, bob, alice, 1)).into());
            let items: Vec<_> = (0..7 * 1_024).map(pay).collect();
            world.submit(peer, &items);
            let starts = (world.received(ONE, peer)..).step_by(1_024).take(7);
            deliveries.extend(starts.map(|it| world.delivery_after(peer, ONE, it, 1 << 19)));
        }
        for _ in 0..2 {
            let items = each(&mut world, std::iter::repeat_n((shop, alice), 8_192));
            world.submit(ONE, &items);
        }
        assert_eq!(world.block(ONE, Vec::new(), deliveries).outcomes.late.len(), 28 * 1_024);
        world.relay();
        assert_eq!(world.balance(ONE, alice), "28672");
        world.books();
    }
}
