//! A withdrawal is returned or rebooked once, whatever limits and freezes say.

use tributary_chain::AccountStatus::{Closed, Frozen};
use tributary_chain::regulator::Measure::Block;
use tributary_chain::set_rules::TermLimits;
use tributary_ledger::sealed::LogId;
use tributary_types::Link;

use super::*;

/// A committed `redeem`, and the terms that prove it.
type Withdrawn = (Payment, Option<Terms>);

impl Wallets {
    fn allow_corrections(&mut self) {
        self.world.chains().into_iter().for_each(|chain| self.world.upgrade(chain, 9));
        self.world.relay();
    }

    fn withdraw_proved(&mut self, account: AccountId, minor: u128) -> Withdrawn {
        let chain = self.home(account);
        let redeem = self.payment(account, self.world.issuer(chain), minor);
        assert_eq!(self.send(&redeem, &None).code, Committed);
        (redeem, refund_of_last(&self.world, chain))
    }

    fn bounce(&mut self, (redeem, proof): &Withdrawn) -> Receipt {
        let issue = return_of(&mut self.world, redeem);
        self.send(&issue, proof)
    }

    fn rebook(&mut self, (redeem, proof): &Withdrawn) -> OutcomeCode {
        self.pay_with(redeem.debit, redeem.credit, redeem.amount.get(), proof).code
    }
}

#[test]
fn a_return_passes_policies_freezes_blocks_and_closings_once() {
    let mut it = Wallets::with_court();
    let (ann, ben, shop) = (it.ann, it.ben, it.shop);
    it.world.fund_merchant(shop, 50);
    let all = [(ann, 100), (ann, 200), (ben, 1_000), (shop, 50)]
        .map(|(account, minor)| it.withdraw_proved(account, minor));
    it.enact(of_cluster("limits"), vec![refusing(Tested::Payee, pounds())]);
    assert_eq!(it.bounce(&all[0]).code, KindMismatch);
    it.allow_corrections();
    assert_eq!(it.bounce(&(all[0].0, None)).code, CreditAccountFrozen);
    assert_eq!(it.bounce(&(all[0].0, all[2].1.clone())).code, NotRefundable);
    assert_eq!(it.bounce(&all[0]).link(), Some(Link::CorrectionOf(all[0].0.id)));

    assert_eq!(it.world.set_account(ONE, ann, Frozen), Committed);
    assert_eq!(it.order("1", ann, Block), Committed);
    assert_eq!(it.world.set_account(TWO, ben, Closed), Committed);
    assert_eq!(it.world.set_merchant(shop, Closed), Committed);
    it.world.move_slots(slots(0, 0, THREE));
    all[1..].iter().for_each(|one| assert_eq!(it.bounce(one).code, Committed));
    it.finish();
    all.iter().for_each(|one| assert_eq!(it.bounce(one).code, RefundExceedsPayment));
    assert_eq!([ann, ben, shop].map(|account| it.has(account)), [1_000, 1_000, 50]);
    assert_eq!([ann, ben].map(|account| it.pay(account, it.cafe, 1)), [DebitAccountFrozen; 2]);
    it.withdraw_proved(shop, 50);
}

#[test]
fn a_correction_counts_once_for_400_days_whatever_the_refund_period_is() {
    let set_period = |it: &mut Wallets, refund_period_ms| {
        let limits = Some(TermLimits { refund_period_ms, ..TermLimits::default() });
        let rules = Action::SetRules(SetRules { chain: ONE, version: 9, limits });
        assert_eq!(it.world.act(ONE, rules), Committed);
    };
    let mut it = Wallets::with_court();
    it.allow_corrections();
    set_period(&mut it, 1);
    let kept = [1, 2].map(|minor| it.withdraw_proved(it.ann, minor));
    let backup = it.world.ledgers.clone();
    let lost = [4, 8].map(|minor| it.withdraw_proved(it.ann, minor));
    it.world.restore_and_begin(&backup, 1);
    let both = |it: &mut Wallets, at: usize| [it.bounce(&kept[at]).code, it.rebook(&lost[at])];
    assert_eq!(both(&mut it, 0), [Committed; 2]);
    it.pass_days(399);
    assert_eq!(both(&mut it, 0), [RefundExceedsPayment; 2]);
    assert_eq!(both(&mut it, 1), [Committed; 2]);
    it.finish();
    it.pass_days(2);
    set_period(&mut it, u64::MAX);
    assert_eq!(both(&mut it, 1), [RefundPeriodOver; 2]);
}

#[test]
fn corrections_are_sealed_only_when_they_crowd_the_table() {
    let mut it = Wallets::with_court();
    it.allow_corrections();
    let limits = Some(TermLimits { refunded_max: 100, ..TermLimits::default() });
    let rules = Action::SetRules(SetRules { chain: ONE, version: 9, limits });
    assert_eq!(it.world.act(ONE, rules), Committed);
    let all: Vec<_> = (0..40).map(|_| it.withdraw_proved(it.ann, 1)).collect();
    for (half, has_pages) in all.chunks(20).zip([false, true]) {
        half.iter().for_each(|one| assert_eq!(it.bounce(one).code, Committed));
        assert_eq!(it.world.ledger(ONE).sealed_pages(LogId::Refunded).next().is_some(), has_pages);
    }
    all.iter().for_each(|one| assert_eq!(it.bounce(one).code, RefundExceedsPayment));
}

#[test]
fn a_lost_redeem_is_rebooked_once_and_can_then_be_returned() {
    let mut it = Wallets::with_court();
    it.allow_corrections();
    let (ann, ben) = (it.ann, it.ben);
    let kept = it.withdraw_proved(ann, 100);
    let backup = it.world.ledgers.clone();
    assert_eq!(it.pay(it.world.issuer(ONE), ann, 500), Committed);
    let [lost, uncovered, blocked] = [(ann, 200), (ann, 1_200), (ben, 1)]
        .map(|(account, minor)| it.withdraw_proved(account, minor));
    it.world.restore_and_begin(&backup, 1);
    it.enact(of_cluster("limits"), vec![daily_limit(10)]);
    assert_eq!(it.order("1", ben, Block), Committed);
    let part = (Payment { amount: amount(199), ..lost.0 }, lost.1.clone());
    assert_eq!(
        [(lost.0, None), kept, part, uncovered, blocked].map(|one| it.rebook(&one)),
        [PolicyRefused, NotRefundable, NotRefundable, InsufficientFunds, DebitAccountFrozen]
    );
    assert_eq!(it.bounce(&lost).code, NotRefundable);

    assert_eq!(it.world.set_account(ONE, ann, Frozen), Committed);
    assert_eq!(it.send(&lost.0, &lost.1).link(), Some(Link::CorrectionOf(lost.0.id)));
    let rebooked = (lost.0, refund_of_last(&it.world, ONE));
    assert_eq!((it.rebook(&lost), it.has(ann)), (RefundExceedsPayment, 700));
    assert_eq!((it.bounce(&rebooked).code, it.has(ann)), (Committed, 900));
    it.finish();

    it.world.restore_and_begin(&backup, 2);
    assert_eq!([it.rebook(&rebooked), it.rebook(&lost)], [NotRefundable, Committed]);
    it.finish();
}

#[test]
fn a_refused_rebooking_recalls_the_floats_of_its_merchant() {
    let mut it = Wallets::with_court();
    it.allow_corrections();
    let (shop, backup) = (it.shop, it.world.ledgers.clone());
    it.world.fund_merchant(shop, 90);
    let lost = it.withdraw_proved(shop, 90);
    it.world.restore_and_begin(&backup, 1);
    assert_eq!(it.world.set_float(shop, float(100, 0)), Committed);
    it.world.relay();
    assert_eq!(it.ann_pays(90), Committed);
    for expected in [InsufficientFunds, Committed] {
        it.world.relay();
        it.world.settle();
        assert_eq!(it.rebook(&lost), expected);
    }
    it.finish();
}
