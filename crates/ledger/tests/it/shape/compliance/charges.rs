//! What version 9 changes: the cluster's rules bind fees and issues, and a refusal is free.

use tributary_chain::AccountStatus::Frozen;
use tributary_chain::operation::SetStatus;
use tributary_chain::policy::rule::FeeRate;
use tributary_ledger::limits::UNANSWERED_WITH_FEES_MAX;
use tributary_types::Link;

use super::desk::Desk;
use super::*;

fn fee(merchant: AccountId, fixed: u128) -> Rule {
    let rate = FeeRate { merchant, fixed: amount(fixed), rate: 0, most: None };
    rule(Tested::Payer, pounds(), Consequence::Fee(rate))
}

fn upgrade(it: &mut Wallets, version: u64) {
    it.world.chains().into_iter().for_each(|chain| it.world.upgrade(chain, version));
}

fn wallets(version: u64) -> Wallets {
    let mut it = Wallets::with_version_8(&[]);
    upgrade(&mut it, version);
    it
}

/// The cluster takes 2 for the café, and the bank 5 for the shop.
fn with_fees(mut it: Wallets) -> Wallets {
    it.enact(of_cluster("fees"), vec![fee(it.cafe, 2), daily_limit(100_000)]);
    it.enact(of_bank("fees"), vec![fee(it.shop, 5)]);
    it
}

/// Ann's balance, what is held of it, and what she has paid today.
fn figures(it: &Wallets) -> [u128; 3] {
    let held = it.world.ledger(ONE).holds_of(it.ann, None, 0).expect("Ann is here").held;
    let totals = it.read(Viewer::Auditor, it.ann).and_then(|it| it.totals);
    [it.has(it.ann), held.get(), totals.map_or(0, |it| it.paid_today.get())]
}

#[test]
fn an_embargo_stops_captures_waiting_payouts_fees_and_issues() {
    for (version, code, balances) in [(8, Committed, [947, 40]), (9, PolicyRefused, [999, 0])] {
        let mut it = wallets(version);
        let eve = it.world.user_of(OTHER, "eve", ONE);
        let open = OpenAccount { account: eve, asset: GBP, owner: None };
        assert_eq!(it.world.act_as(ONE, OTHER, Action::OpenAccount(open)), Committed);
        let hold = it.payment(it.ann, it.cafe, 100);
        assert_eq!(it.send(&hold, &holding()).code, Held);
        assert_eq!(it.pay(it.world.issuer(HF), it.shop, 30), Committed);

        let when = Conditions { payee_institutions: vec![OTHER], ..pounds() };
        let kinds = [PaymentKind::Transfer, PaymentKind::Payout].into_iter().collect();
        let of_merchants = refusing(Tested::Merchant, Conditions { kinds, ..when.clone() });
        let rules = vec![refusing(Tested::Payer, when), of_merchants, fee(it.cafe, 2)];
        assert_eq!(it.publish(of_cluster("embargo"), 1, rules), Committed);
        assert_eq!(it.pay(it.shop, eve, 30), AwaitingFunds);
        let release = ComplianceChange::Release(release_of(of_cluster("embargo"), 1));
        assert_eq!(it.world.act(HF, Action::ChangeCompliance(Box::new(release))), Committed);
        // A policy binds from the next block on, so it must arrive before the payout's funds.
        it.world.carry(HF, ONE).unwrap();
        it.enact(of_bank("fees"), vec![fee(it.cafe, 10)]);

        let captured = it.pay_with(it.ann, it.cafe, 40, &terms(Purpose::Capture(hold.id)));
        assert_eq!((captured.code, rule_in(captured)), (code, None));
        assert_eq!(it.pay_with(it.ann, it.cafe, 100, &terms(Purpose::Void(hold.id))).code, Voided);
        assert_eq!(it.ann_pays(1), Committed);
        assert_eq!(it.pay(it.world.issuer(ONE), eve, 10), code);
        assert_eq!(it.pay(it.world.issuer(HF), it.cafe, 10), code);
        assert_eq!(it.pay(it.world.issuer(TWO), it.ben, 10), Committed);
        it.finish();
        assert_eq!([it.has(it.ann), it.has(eve)], balances);
    }
}

#[test]
fn payments_and_own_fees_together_stay_within_a_limit_of_the_cluster() {
    let mut of_transfers = daily_limit(250);
    of_transfers.when.kinds = [PaymentKind::Transfer].into_iter().collect();
    for (limit, accepted) in [(daily_limit(250), Committed), (of_transfers, InTransit)] {
        let mut it = wallets(9);
        it.enact(of_cluster("limit"), vec![limit]);
        it.enact(of_bank("fees"), vec![fee(it.cafe, 100)]);
        let payee = if accepted == InTransit { it.ben } else { it.shop };
        let codes = [1, 1, 1, 48, 47].map(|minor| it.pay(it.ann, payee, minor));
        assert_eq!(codes, [accepted, accepted, accepted, PolicyRefused, accepted]);
        it.finish();
        assert_eq!(figures(&it), [750, 0, 250]);
    }
}

#[test]
fn a_rule_about_amounts_reads_the_payment_with_its_own_fee() {
    for (version, then, expected) in [
        (8, Consequence::Refuse, (Committed, 899)),
        (9, Consequence::Refuse, (Committed, 999)),
        (9, Consequence::Approval(two_of([1, 2, 3])), (ApprovalMissing, 1_000)),
    ] {
        let mut it = wallets(version);
        let large = Conditions { amount_above: some(100), ..pounds() };
        it.enact(of_cluster("large"), vec![rule(Tested::Payer, large, then)]);
        it.enact(of_bank("fees"), vec![fee(it.cafe, 100)]);
        assert_eq!((it.ann_pays(1), it.has(it.ann)), expected);
    }
}

#[test]
fn a_refused_transfer_costs_nothing_and_gives_no_room_to_a_later_day() {
    for (version, days, expected) in
        [(8, 0, [976, 0, 110]), (9, 0, [983, 0, 15]), (9, 1, [983, 0, 15])]
    {
        let mut it = with_fees(wallets(version));
        assert_eq!(it.pay(it.ann, it.world.user("nobody", TWO), 100), InTransit);
        it.pass_days(days);
        assert_eq!(it.ann_pays(10), Committed);
        it.finish();
        assert_eq!(figures(&it), expected);
    }
}

#[test]
fn an_exchange_to_another_chain_pays_its_fees_only_if_it_commits() {
    let mut desk = Desk::new();
    upgrade(&mut desk.it, 9);
    desk.it = with_fees(desk.it);
    let nobody = desk.it.world.user_of(OTHER, "nobody", TWO);
    for (payee, expected) in [(nobody, [1_000, 0, 0]), (desk.ken, [893, 0, 105])] {
        let quotes = desk.for_customer(payee);
        assert_eq!((desk.pay(&quotes), figures(&desk.it)), (InTransit, [900, 7, 105]));
        desk.it.finish();
        assert_eq!(figures(&desk.it), expected);
    }
}

#[test]
fn reserved_fees_outlast_a_restart_a_freeze_and_their_ids_window() {
    let mut it = with_fees(wallets(9));
    let transfer = it.payment(it.ann, it.ben, 100);
    assert_eq!(it.send(&transfer, &None).code, InTransit);
    it.world.restart(ONE);
    assert_eq!((figures(&it), it.ann_pays(887)), ([900, 7, 105], InsufficientFunds));
    let reserved =
        |it: &Wallets, number| it.world.ledger(ONE).reserved_fee(transfer.id.fee(number));
    let first = reserved(&it, 0).unwrap().0;
    assert_eq!(it.send(&first, &None).code, IdReused);
    let frozen = SetStatus { account: it.cafe, status: Frozen };
    assert_eq!(it.world.act_as(HF, OTHER, Action::SetMerchantStatus(frozen)), Committed);
    it.world.carry_each(&[(HF, ONE)]);
    it.pass_days(1);

    let (second, receipt, ..) = reserved(&it, 1).unwrap();
    assert_eq!((receipt.code, receipt.link()), (InTransit, Some(Link::FeeOf(transfer.id))));
    it.world.carry_each(&[(ONE, TWO), (TWO, ONE)]);
    let late = it.world.last[&ONE].outcomes.late.iter().map(|it| it.0.parse().unwrap());
    assert_eq!(Vec::from_iter(late), [transfer, first, second]);
    it.finish();
    assert_eq!((figures(&it), reserved(&it, 0)), ([893, 0, 0], None));
    assert_eq!([it.has(it.cafe), it.has(it.shop)], [2, 5]);
}

#[test]
fn a_silent_chain_does_not_take_all_room_for_reserved_fees() {
    let mut it = with_fees(wallets(9));
    let (rich, carl) = (it.world.open("rich", ONE, 50_000), it.world.open("carl", THREE, 1));
    let transfers =
        (0..UNANSWERED_WITH_FEES_MAX).map(|_| Item::Pay((&it.payment(rich, it.ben, 1)).into()));
    let transfers: Vec<_> = transfers.collect();
    assert!(it.world.submit(ONE, &transfers).iter().all(|it| it.code == InTransit));
    assert_eq!([it.ben, carl].map(|payee| it.pay(rich, payee, 1)), [LimitReached, InTransit]);
    it.finish();
    assert_eq!(it.pay(rich, it.ben, 1), InTransit);
}

#[test]
fn totals_follow_a_slot_that_they_made_too_large() {
    let limit = refusing(Tested::Payee, Conditions { today_above: some(9), ..pounds() });
    let mut it = Wallets::under(vec![limit]);
    it.world.validates_blocks = false;
    let (users, issuer) = (Vec::from_iter((0..17_000).map(|it| user(it, 9))), it.world.issuer(ONE));
    it.world.open_all(ONE, &users);
    for part in users.chunks(4_096) {
        let issues: Vec<_> =
            part.iter().map(|to| Item::Pay((&it.payment(issuer, *to, 7)).into())).collect();
        it.world.submit(ONE, &issues);
    }
    assert_eq!(it.world.ledger(ONE).stuck_slots(slots(9, 9, TWO)).slots.len(), 1);
    upgrade(&mut it, 9);
    assert_eq!(it.world.order(moving(slots(9, 9, TWO), u32::MAX)), Committed);
    for _ in 0..10 {
        it.world.relay();
        it.world.advance(100);
        it.world.chains().into_iter().for_each(|chain| drop(it.world.tick(chain)));
        it.world.ledger(ONE).validate().unwrap();
    }
    it.finish();
    for user in users {
        let totals = it.read(Viewer::Auditor, user).unwrap().totals.unwrap();
        assert_eq!((it.home(user), totals.received_today), (TWO, amount(7)));
    }
}
