//! Fees and approvals.

use tributary_chain::AccountStatus;
use tributary_chain::batch::OwnerSignature;
use tributary_chain::clearing::{Backing, ClearingChange};
use tributary_chain::policy::rule::FeeRate;
use tributary_chain::signers::JointSignature;
use tributary_chain::terms::{Leg, approval_message, owner_message};
use tributary_types::Link;

use super::*;

/// `fixed`, and one percent.
pub(super) fn fee(merchant: AccountId, fixed: u128) -> Rule {
    let rate = FeeRate { merchant, fixed: amount(fixed), rate: 10_000, most: None };
    rule(Tested::Payer, pounds(), Consequence::Fee(rate))
}

fn at_most(minor: u128) -> Option<Terms> {
    Some(Terms { fee_max: some(minor), ..Terms::default() })
}

#[test]
fn the_cluster_and_the_bank_each_take_their_first_fee_and_no_limit_counts_it() {
    let mut it = Wallets::new();
    it.enact(of_cluster("fees"), vec![fee(it.cafe, 2), fee(it.cafe, 50), daily_limit(199)]);
    it.enact(of_bank("fees"), vec![fee(it.shop, 4)]);
    let payment = it.payment(it.ann, it.shop, 150);
    assert_eq!(it.send(&payment, &None).code, Committed);
    let late = it.world.last[&ONE].outcomes.late.clone();
    let fees = late.iter().map(|(record, receipt)| (record.parse().unwrap(), receipt.link()));
    let fees: Vec<_> = fees.map(|(it, link)| (it.id, it.credit, it.amount.get(), link)).collect();
    let link = Some(Link::FeeOf(payment.id));
    assert_eq!(
        fees,
        [(payment.id.fee(0), it.cafe, 3, link), (payment.id.fee(1), it.shop, 5, link)]
    );
    assert!(it.send(&payment, &None).replay && it.world.last[&ONE].outcomes.late.is_empty());
    let under_its_id = late[0].0.parse().unwrap();
    assert_eq!(it.send(&under_its_id, &None).code, IdReused);
    assert_eq!([50, 49].map(|minor| it.ann_pays(minor)), [PolicyRefused, Committed]);
    it.finish();
    assert_eq!([it.ann, it.shop, it.cafe].map(|account| it.has(account)), [787, 208, 5]);
}

#[test]
fn a_payment_and_its_fee_are_paid_together_or_not_at_all() {
    let mut it = Wallets::with_version_8(&[ONE, TWO, THREE, HF]);
    it.enact(of_cluster("fees"), vec![fee(it.cafe, 2)]);
    assert_eq!(it.ann_pays(990), InsufficientFunds);
    let floor = refusing(Tested::Payer, Conditions { balance_below: some(900), ..pounds() });
    it.enact(of_bank("floor"), vec![floor]);
    assert_eq!(it.ann_pays(99), PolicyRefused);
    let pounds = tributary_testing::asset(GBP, "GBP");
    for change in [
        ClearingChange::SetBacking((pounds.clone(), Backing::Agent(OTHER))),
        ClearingChange::Enforce(pounds),
    ] {
        assert_eq!(it.world.act(HF, Action::ChangeClearing(Box::new(change))), Committed);
        it.world.settle();
    }
    assert_eq!((it.ann_pays(10), it.has(it.ann)), (NoHeadroom, 1_000));
    // The fee of a frozen merchant is waived.
    let frozen =
        tributary_chain::operation::SetStatus { account: it.cafe, status: AccountStatus::Frozen };
    it.world.act_as(HF, OTHER, Action::SetMerchantStatus(frozen));
    it.world.relay();
    assert_eq!((it.ann_pays(10), it.has(it.ann)), (Committed, 990));
}

/// Each row also has a fault that release 0.3 finds later.
#[test]
fn a_split_with_several_faults_gets_the_refusal_of_release_0_3() {
    for version in [8, 9] {
        let mut it = Wallets::with_version_8(&[ONE, TWO, THREE, HF]);
        if version == 9 {
            it.world.upgrade_running_chains(9);
        }
        let (ann, shop, cafe, none) = (it.ann, it.shop, it.cafe, it.world.merchant("none"));
        let [eve, frozen] = ["eve", "frozen"]
            .map(|name| it.world.open_owned(name, ONE, 5, Some(owner_key(1).public())));
        let (bob, shut) =
            (it.world.open("bob", ONE, 50), it.world.open_merchant("shut", float(0, 0)));
        it.world.set_account(ONE, frozen, AccountStatus::Frozen);
        it.world.set_merchant(shut, AccountStatus::Frozen);
        let large = Conditions { amount_above: some(100), ..pounds() };
        let approval = rule(Tested::Payer, large, Consequence::Approval(two_of([1, 2, 3])));
        it.enact(of_cluster("all"), vec![daily_limit(500), approval, fee(shop, 2)]);
        let pounds = tributary_testing::asset(GBP, "GBP");
        let backing = ClearingChange::SetBacking((pounds.clone(), Backing::Agent(OTHER)));
        for change in [backing, ClearingChange::Enforce(pounds)] {
            assert_eq!(it.world.act(HF, Action::ChangeClearing(Box::new(change))), Committed);
            it.world.settle();
        }
        for (payer, first, (merchant, minor), fee_max, code) in [
            (frozen, shop, (ann, 0), 0, AmountZero),
            (frozen, shop, (ann, u128::MAX), 0, AmountOverflow),
            (frozen, shop, (ann, 1), 0, KindMismatch),
            (user(1, 0), none, (none, 1), 0, SameAccount),
            (user(1, 0), none, (shut, 1), 0, UnknownDebitAccount),
            (frozen, none, (shut, 1), 0, UnknownCreditAccount),
            (frozen, shut, (none, 1), 0, DebitAccountFrozen),
            (eve, shut, (none, 1), 0, CreditAccountFrozen),
            (eve, shop, (none, 1), 0, UnknownCreditAccount),
            (eve, shop, (cafe, 991), 0, OwnerSignatureMissing),
            (ann, shop, (cafe, 991), 0, InsufficientFunds),
            (ann, shop, (cafe, 990), 0, PolicyRefused),
            (ann, shop, (cafe, 91), 0, ApprovalMissing),
            (bob, shop, (cafe, 40), 0, FeeAboveMaximum),
            (bob, shop, (cafe, 40), 9, InsufficientFunds),
            (bob, shop, (cafe, 30), 9, NoHeadroom),
        ] {
            let purpose = Purpose::Split(vec![Leg { merchant, amount: amount(minor) }]);
            let terms = at_most(fee_max).map(|rest| Terms { purpose, ..rest });
            let payment = it.payment(payer, first, 10);
            let receipt = it.world.send(ONE, &payment, &terms);
            assert_eq!(receipt.code, code, "version {version}: {terms:?}");
            if code == InsufficientFunds {
                assert_eq!(receipt.detail.get(), it.has(payer), "the money before the first leg");
            }
        }
        assert_eq!([ann, bob].map(|payer| it.has(payer)), [1_000, 50]);
    }
}

#[test]
fn a_hold_and_a_transfer_pay_their_fee_when_they_are_accepted() {
    let mut it = Wallets::new();
    it.enact(of_cluster("fees"), vec![fee(it.cafe, 2)]);
    let hold = it.payment(it.ann, it.shop, 100);
    assert_eq!((it.send(&hold, &holding()).code, it.has(it.ann)), (Held, 997));
    assert_eq!(
        it.pay_with(it.ann, it.shop, 100, &terms(Purpose::Capture(hold.id))).code,
        Committed
    );
    assert_eq!((it.pay(it.ann, it.ben, 200), it.has(it.ann)), (InTransit, 693));
    it.finish();
    assert_eq!((it.has(it.ben), it.has(it.cafe)), (1_200, 7));
}

#[test]
fn an_owner_pays_no_more_than_the_maximum_that_it_has_signed() {
    let mut it = Wallets::new();
    it.enact(of_bank("fees"), vec![fee(it.shop, 4)]);
    let refused = it.pay_with(it.ann, it.shop, 100, &at_most(4));
    assert_eq!((refused.code, refused.detail()), (FeeAboveMaximum, Detail::Fee(amount(5))));
    let eve = it.world.open_owned("eve", ONE, 1_000, Some(owner_key(1).public()));
    let mut pay = |signed: Option<Terms>, sent: Option<Terms>| {
        let (record, cluster) = ((&it.payment(eve, it.cafe, 100)).into(), it.world.genesis.hash());
        let signature = owner_key(1).sign(&owner_message(&cluster, &record, signed.as_ref()));
        let mut batch = Batch::empty(ONE, BANK);
        batch.payments.push(record);
        batch.owner_signatures.push(OwnerSignature { payment: 0, signature });
        batch.terms.extend(sent.map(|terms| PaymentTerms { payment: 0, terms }));
        let batch = batch.signed(&cluster, &institution_key(BANK));
        it.world.block(ONE, vec![batch], Vec::new()).outcomes.receipts[0].code
    };
    assert_eq!(pay(None, None), FeeAboveMaximum);
    assert_eq!(pay(None, at_most(5)), OwnerSignatureInvalid);
    assert_eq!(pay(at_most(4), at_most(5)), OwnerSignatureInvalid);
    assert_eq!(pay(at_most(5), at_most(5)), Committed);
    assert_eq!(it.has(eve), 895);
}

#[test]
fn an_approval_needs_enough_signers_of_every_rule_and_pays_once() {
    let large = Conditions { amount_above: some(100), ..pounds() };
    let needing = |keys| rule(Tested::Payer, large.clone(), Consequence::Approval(two_of(keys)));
    let mut it = Wallets::under(vec![needing([1, 2, 3]), needing([3, 4, 5])]);
    let (payment, expires) = (it.payment(it.ann, it.shop, 101), it.world.now.plus_ms(60_000));
    let cluster = it.world.genesis.hash();
    let approved = |terms: Option<Terms>, keys: &[u8]| {
        let terms = terms.unwrap_or_default();
        let message = approval_message(&cluster, BANK, &(&payment).into(), &terms, expires);
        let approval = JointSignature { expires, signatures: signatures(keys, &message) };
        Some(Terms { approval: Some(Box::new(approval)), ..terms })
    };
    assert_eq!([100, 101].map(|minor| it.ann_pays(minor)), [Committed, ApprovalMissing]);
    for (terms, keys, unmet) in
        [(keyed("a"), &[1, 1, 4, 5][..], 0), (keyed("a"), &[1, 2, 4], 1), (None, &[1, 3, 4], 0)]
    {
        let receipt = it.send(&payment, &approved(terms, keys));
        assert_eq!(
            (receipt.code, rule_in(receipt).map(|it| it.rule)),
            (ApprovalMissing, Some(unmet))
        );
    }
    let valid = approved(keyed("a"), &[1, 3, 4]);
    assert_eq!(it.pay_with(it.ann, it.shop, 102, &valid).code, ApprovalMissing);
    assert_eq!(it.send(&payment, &valid).code, Committed);
    assert!(it.pay_with(it.ann, it.shop, 101, &valid).replay);
    it.pass_days(2);
    assert_eq!(
        (it.pay_with(it.ann, it.shop, 101, &valid).code, it.has(it.ann)),
        (ApprovalMissing, 799)
    );
}

#[test]
fn a_small_leg_does_not_choose_the_fee_of_a_split() {
    let mut it = Wallets::new();
    let within = Conditions { between_institutions: Some(false), ..pounds() };
    it.enact(of_cluster("fees"), vec![Rule { when: within, ..fee(it.shop, 1) }, fee(it.shop, 20)]);
    let leg = tributary_chain::terms::Leg { merchant: it.cafe, amount: amount(499) };
    assert_eq!(it.pay_with(it.ann, it.shop, 1, &terms(Purpose::Split(vec![leg]))).code, Committed);
    assert_eq!((it.has(it.ann), it.ann_pays(100), it.has(it.ann)), (475, Committed, 373));
}

#[test]
fn a_small_leg_whose_fee_is_waived_does_not_waive_that_of_its_split() {
    let mut it = Wallets::new();
    let within = Conditions { between_institutions: Some(false), ..pounds() };
    let unknown = it.world.merchant("unknown");
    it.enact(of_cluster("fees"), vec![Rule { when: within, ..fee(it.shop, 1) }, fee(unknown, 20)]);
    let leg = tributary_chain::terms::Leg { merchant: it.cafe, amount: amount(1) };
    assert_eq!(
        it.pay_with(it.ann, it.shop, 499, &terms(Purpose::Split(vec![leg]))).code,
        Committed
    );
    assert_eq!(it.has(it.ann), 494);
}
