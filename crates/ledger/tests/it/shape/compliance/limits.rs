//! Limits hold on every way that money can take.

use tributary_chain::terms::Leg;

use super::*;

#[test]
fn a_day_and_a_month_have_their_limits_by_level() {
    let level = |least, most| Conditions { level_min: least, level_max: Some(most), ..pounds() };
    let mut it = Wallets::under(vec![
        refusing(Tested::Payer, Conditions { today_above: some(100), ..level(0, 1) }),
        refusing(Tested::Payer, Conditions { today_above: some(200), ..level(2, 2) }),
        refusing(Tested::Payer, Conditions { month_above: some(350), ..pounds() }),
    ]);
    assert_eq!(
        [60, 41, 40, 1].map(|minor| it.ann_pays(minor)),
        [Committed, PolicyRefused].repeat(2)[..]
    );
    assert_eq!(it.set_profile(it.ann, Some(2), &[]), Committed);
    assert_eq!([101, 100].map(|minor| it.ann_pays(minor)), [PolicyRefused, Committed]);
    it.finish();
    it.pass_days(1);
    let refused = it.pay_with(it.ann, it.shop, 151, &None);
    let policy = of_cluster("limits").number();
    assert_eq!(rule_in(refused), Some(RuleId { policy, version: 1, rule: 2 }));
    assert_eq!(it.ann_pays(150), Committed);
    let totals = it.read(Viewer::Institution(BANK), it.ann).unwrap().totals.unwrap();
    assert_eq!((totals.paid_today, totals.paid_this_month), (amount(150), amount(350)));
    assert_eq!(it.read(Viewer::Institution(OTHER), it.ann), None);
    // The cluster was created on 9 October.
    it.pass_days(21);
    assert_eq!(it.ann_pays(1), PolicyRefused);
    it.pass_days(1);
    assert_eq!(it.ann_pays(200), Committed);
}

#[test]
fn a_repetition_gets_its_first_outcome_and_not_the_present_policy() {
    let mut it = Wallets::under(vec![daily_limit(10)]);
    let key = keyed("order 1");
    assert_eq!(it.pay_with(it.ann, it.shop, 11, &key).code, PolicyRefused);
    assert_eq!(it.release(Release::withdrawal(of_cluster("limits"))), Committed);
    let again = it.pay_with(it.ann, it.shop, 11, &key);
    assert_eq!((again.code, again.replay, it.ann_pays(11)), (PolicyRefused, true, Committed));
}

#[test]
fn a_hold_counts_once_and_its_capture_is_never_tested() {
    let mut it = Wallets::under(vec![daily_limit(100)]);
    let (hold, voided) = (it.payment(it.ann, it.shop, 60), it.payment(it.ann, it.shop, 10));
    assert_eq!([it.send(&hold, &holding()).code, it.send(&voided, &holding()).code], [Held; 2]);
    assert_eq!(it.pay_with(it.ann, it.shop, 31, &holding()).code, PolicyRefused);
    let capture = terms(Purpose::Capture(hold.id));
    assert_eq!(it.pay_with(it.ann, it.shop, 20, &capture).code, Committed);
    assert_eq!(it.pay_with(it.ann, it.shop, 10, &terms(Purpose::Void(voided.id))).code, Voided);
    assert_eq!([31, 30].map(|minor| it.ann_pays(minor)), [PolicyRefused, Committed]);
    it.pass_days(1);
    assert_eq!(it.ann_pays(99), Committed);
    assert_eq!(it.pay_with(it.ann, it.shop, 40, &capture).code, Committed);
    assert_eq!([2, 1].map(|minor| it.ann_pays(minor)), [PolicyRefused, Committed]);
}

#[test]
fn a_split_counts_as_its_sum_and_each_leg_names_its_institution() {
    let mut it = Wallets::under(vec![
        refusing(Tested::Payer, Conditions { amount_above: some(50), ..pounds() }),
        refusing(
            Tested::Payer,
            Conditions {
                payee_institutions: vec![OTHER],
                tags: vec!["minor".parse().unwrap()],
                ..pounds()
            },
        ),
    ]);
    let cafe = it.cafe;
    let split = |minor| terms(Purpose::Split(vec![Leg { merchant: cafe, amount: amount(minor) }]));
    assert_eq!(it.pay_with(it.ann, it.shop, 30, &split(21)).code, PolicyRefused);
    assert_eq!(it.pay_with(it.ann, it.shop, 30, &split(20)).code, Committed);
    assert_eq!(it.set_profile(it.ann, None, &["minor"]), Committed);
    assert_eq!(it.pay_with(it.ann, it.shop, 1, &split(1)).code, PolicyRefused);
    assert_eq!((it.ann_pays(1), it.has(it.ann)), (Committed, 949));
}

#[test]
fn the_lowest_balance_is_without_held_money() {
    let floor = Conditions { balance_below: some(900), ..pounds() };
    let mut it = Wallets::under(vec![refusing(Tested::Payer, floor)]);
    assert_eq!(it.pay_with(it.ann, it.shop, 70, &holding()).code, Held);
    assert_eq!([31, 30].map(|minor| it.ann_pays(minor)), [PolicyRefused, Committed]);
}

#[test]
fn the_highest_balance_holds_for_issues_arrivals_and_money_that_may_come_back() {
    let cap = Conditions { balance_above: some(1_100), ..pounds() };
    let mut it = Wallets::under(vec![refusing(Tested::Payee, cap)]);
    let (ann, ben, issuer) = (it.ann, it.ben, it.world.issuer(ONE));
    assert!(rule_in(it.pay_with(issuer, ann, 101, &None)).is_some());
    assert_eq!(it.pay(ann, ben, 101), InTransit);
    assert_eq!(
        [101, 100].map(|minor| it.pay(issuer, ann, minor)),
        [CreditAccountFrozen, Committed]
    );
    it.world.carry(ONE, TWO).unwrap();
    assert!(
        rule_in(it.world.last[&TWO].outcomes.late[0].1).is_some(),
        "Ben's chain names the rule"
    );
    it.world.carry(TWO, ONE).unwrap();
    let returned = it.world.last[&ONE].outcomes.late[0].1;
    assert_eq!((returned.code, rule_in(returned)), (CreditAccountFrozen, None));
    assert_eq!((it.has(ann), it.has(ben)), (1_100, 1_000));
    it.enact(
        of_bank("income"),
        vec![refusing(Tested::Payee, Conditions { today_above: some(30), ..pounds() })],
    );
    assert_eq!(
        [it.ann_pays(500), it.pay(issuer, ann, 10), it.pay(ann, ben, 200)],
        [Committed, Committed, InTransit]
    );
    it.world.relay();
    assert_eq!([21, 20].map(|minor| it.pay(issuer, ann, minor)), [CreditAccountFrozen, Committed]);
    it.finish();
}

#[test]
fn a_waiting_refund_is_tested_again_and_its_merchant_does_not_learn_the_rule() {
    let received = Conditions { today_above: some(100), ..pounds() };
    let mut it = Wallets::under(vec![refusing(Tested::Payee, received)]);
    let refused = it.pay_with(it.cafe, it.ann, 101, &None);
    assert_eq!((refused.code, rule_in(refused)), (CreditAccountFrozen, None));
    it.world.fund_merchant(it.shop, 500);
    assert_eq!([60, 60].map(|minor| it.pay(it.shop, it.ann, minor)), [AwaitingFunds; 2]);
    it.finish();
    it.world.settle();
    assert_eq!((it.has(it.ann), it.has(it.shop)), (1_060, 440));
}

#[test]
fn totals_levels_and_policies_follow_a_move_to_a_new_chain() {
    let basic = Conditions { level_min: 1, today_above: some(100), ..pounds() };
    let mut it = Wallets::under(vec![refusing(Tested::Payer, basic)]);
    assert_eq!((it.set_profile(it.ann, Some(1), &[]), it.ann_pays(70)), (Committed, Committed));
    it.world.order(adding(NEW));
    it.world.start(NEW);
    it.world.relay();
    it.world.move_slots(slots(0, 0, NEW));
    assert_eq!(it.home(it.ann), NEW);
    assert_eq!([31, 30].map(|minor| it.ann_pays(minor)), [PolicyRefused, Committed]);
    it.world.move_slots(slots(0, 0, ONE));
    assert_eq!(it.ann_pays(1), PolicyRefused);
}

#[test]
fn a_merchant_is_limited_on_both_kinds_of_chain() {
    let large = Conditions { amount_above: some(50), ..pounds() };
    let mut it = Wallets::under(vec![refusing(Tested::Merchant, large)]);
    it.world.fund_merchant(it.shop, 500);
    for payee in [it.ann, it.cafe, it.world.issuer(HF)] {
        assert_eq!(it.pay(it.shop, payee, 51), PolicyRefused);
        assert!(!it.pay(it.shop, payee, 50).is_refused());
    }
    assert_eq!(it.ann_pays(51), Committed);
}

#[test]
fn only_the_sponsor_sets_a_level_and_tags_have_a_limit() {
    let mut it = Wallets::under(vec![daily_limit(1)]);
    let (account, none) = (it.ann, Vec::new());
    let change = ProfileChange {
        account,
        level: Some(3),
        add_tags: none.clone(),
        remove_tags: none,
        evidence: None,
    };
    assert_eq!(it.world.act_as(ONE, OTHER, Action::ChangeProfile(Box::new(change))), Unauthorized);
    assert_eq!(
        it.set_profile(account, Some(2), &["h", "g", "f", "e", "d", "c", "b", "a"]),
        Committed
    );
    assert_eq!(it.set_profile(account, None, &["a"]), Committed);
    assert_eq!(it.set_profile(account, Some(3), &["i"]), Malformed);
    let profile = it.read(Viewer::Auditor, account).unwrap().profile;
    assert_eq!((profile.level, profile.tags.len()), (2, 8));
}

#[test]
fn a_refund_that_proves_no_payment_is_tested_as_a_payout() {
    let payouts = Conditions { kinds: [PaymentKind::Payout].into_iter().collect(), ..pounds() };
    for (tested, code) in [(Tested::Merchant, PolicyRefused), (Tested::Payee, CreditAccountFrozen)]
    {
        let mut it = Wallets::under(vec![refusing(tested, payouts.clone())]);
        assert_eq!(it.ann_pays(100), Committed);
        let proved = refund_of_last(&it.world, ONE);
        it.world.settle();
        assert_eq!(it.pay(it.shop, it.ann, 30), code);
        assert_eq!(it.pay_with(it.shop, it.ann, 30, &proved).code, AwaitingFunds);
        it.finish();
        assert_eq!(it.has(it.ann), 930);
    }
}
