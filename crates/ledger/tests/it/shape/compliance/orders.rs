//! A court, whose orders need two of three keys, supervises the bank. The other institution submits them.

use tributary_chain::AccountStatus;
use tributary_chain::record::DocumentFingerprint;
use tributary_chain::regulator::Measure::{self, Block, BlockAmount, Lift, Seize};
use tributary_chain::regulator::{Order, OrderName, Regulator, SignedOrder};
use tributary_ledger::limits::OUTBOX_REQUESTS_MAX;
use tributary_types::Link;

use super::*;

pub(super) fn name(id: &str) -> OrderName {
    let (regulator, id) = id.split_once('/').unwrap_or(("court", id));
    OrderName { regulator: regulator.parse().unwrap(), id: id.parse().unwrap() }
}

impl Wallets {
    pub(super) fn with_court() -> Self {
        let mut it = Self::new();
        it.appoint("court", &[BANK]);
        it
    }

    fn appoint(&mut self, name: &str, institutions: &[InstitutionId]) {
        let (name, institutions) = (name.parse().unwrap(), institutions.to_vec());
        let regulator = Regulator { name, signers: two_of([1, 2, 3]), institutions };
        assert_eq!(self.change(ComplianceChange::Appoint(regulator)), Committed);
    }

    fn signed(&self, id: &str, account: AccountId, measure: Measure, keys: &[u8]) -> SignedOrder {
        let (document, expires) =
            (DocumentFingerprint::from_bytes([7; 32]), self.world.now.plus_ms(DAY_MS));
        let order = Order { name: name(id), account, measure, document, expires };
        SignedOrder {
            order,
            signatures: signatures(keys, &order.signing_hash(&self.world.genesis.hash())),
        }
    }

    /// Repeats while the chain asks a former owner about the id.
    fn submit(&mut self, signed: &SignedOrder) -> OutcomeCode {
        let (chain, action) =
            (self.home(signed.order.account), Action::Enforce(Box::new(signed.clone())));
        let items = [Item::Do(self.world.operation(action))];
        let first = self.world.submit_as(chain, OTHER, &items)[0].code;
        if first != Moved {
            return first;
        }
        self.world.relay();
        self.world.submit_as(chain, OTHER, &items)[0].code
    }

    pub(super) fn order(&mut self, id: &str, account: AccountId, measure: Measure) -> OutcomeCode {
        self.submit(&self.signed(id, account, measure, &[1, 3]))
    }

    fn seize(&mut self, id: &str, account: AccountId, minor: u128) -> OutcomeCode {
        self.order(id, account, Seize { amount: amount(minor), to: self.world.merchant("seized") })
    }
}

#[test]
fn an_order_needs_its_signers_its_institution_and_its_time() {
    let mut it = Wallets::with_court();
    let ann = it.ann;
    for (keys, code) in [
        (&[1][..], OwnerSignatureMissing),
        (&[1, 1], OwnerSignatureInvalid),
        (&[1, 4], OwnerSignatureInvalid),
    ] {
        assert_eq!(it.submit(&it.signed("1", ann, Block, keys)), code);
    }
    let mut changed = it.signed("1", it.ben, Block, &[1, 2]);
    changed.order.account = ann;
    assert_eq!(it.submit(&changed), OwnerSignatureInvalid);
    assert_eq!(
        [it.order("police/1", ann, Block), it.order("1", it.cafe, Block)],
        [Unauthorized; 2]
    );
    assert_eq!(it.order("1", ann, Seize { amount: amount(1), to: it.cafe }), KindMismatch);
    let late = it.signed("1", ann, Block, &[1, 2]);
    it.pass_days(1);
    assert_eq!((it.submit(&late), it.ann_pays(1)), (OwnerSignatureInvalid, Committed));
}

#[test]
fn a_block_stops_every_way_and_only_a_regulator_lifts_it() {
    let mut it = Wallets::with_court();
    let (ann, ben, hold) = (it.ann, it.ben, it.payment(it.ann, it.shop, 10));
    it.send(&hold, &holding());
    assert_eq!(
        [it.order("1", ann, Block), it.order("1", ann, BlockAmount(amount(1)))],
        [Committed, RegistryConflict]
    );
    assert_eq!(it.world.set_account(ONE, ann, AccountStatus::Open), Committed);
    assert_eq!(it.world.set_account(ONE, ann, AccountStatus::Closed), AccountNotEmpty);
    it.finish();
    it.world.move_slots(slots(0, 0, THREE));
    assert_eq!([it.ann_pays(1), it.pay(ann, ben, 1)], [DebitAccountFrozen; 2]);
    assert_eq!(
        it.pay_with(ann, it.shop, 10, &terms(Purpose::Capture(hold.id))).code,
        DebitAccountFrozen
    );
    assert_eq!([it.pay(it.shop, ann, 1), it.pay(ben, ann, 5)], [CreditAccountFrozen, InTransit]);
    it.world.relay();
    assert_eq!(it.has(ben), 1_000);

    it.appoint("police", &[BANK]);
    assert_eq!(it.order("police/2", ann, Lift(name("1"))), Unauthorized);
    it.appoint("court", &[]);
    assert_eq!(it.order("police/2", ann, Lift(name("1"))), Committed);
    assert_eq!(it.order("police/3", ann, Lift(name("1"))), RegistryConflict);
    assert_eq!(it.ann_pays(1), Committed);
    let count = |viewer| match it
        .world
        .ledger(THREE)
        .read_compliance(viewer, &ComplianceQuery::Orders { from: None })
    {
        ComplianceAnswer::Orders(page) => page.orders.len(),
        other => panic!("{other:?}"),
    };
    assert_eq!([Viewer::Institution(BANK), Viewer::Institution(OTHER)].map(count), [2, 0]);
}

#[test]
fn a_seizure_runs_once_on_any_chain_and_spares_holds_and_the_blocks_of_others() {
    let mut it = Wallets::with_court();
    it.appoint("police", &[BANK]);
    it.enact(of_bank("limits"), vec![daily_limit(500)]);
    let (ann, seized) = (it.ann, it.world.open_merchant("seized", float(0, 0)));
    let hold = it.payment(ann, it.shop, 300);
    it.send(&hold, &holding());
    assert_eq!(it.order("police/1", ann, BlockAmount(amount(100))), Committed);
    assert_eq!(it.order("1", ann, BlockAmount(amount(550))), Committed);
    assert_eq!(it.pay_with(ann, it.shop, 51, &None).detail(), Detail::Available(amount(50)));
    assert_eq!(it.seize("2", ann, 601), InsufficientFunds);
    assert_eq!(it.world.last[&ONE].outcomes.receipts[0].detail, Amount::ZERO);
    assert_eq!(
        [it.order("police/2", ann, Block), it.seize("2", ann, 1)],
        [Committed, InsufficientFunds]
    );
    assert_eq!(it.order("police/3", ann, Lift(name("police/2"))), Committed);
    it.world.set_account(ONE, ann, AccountStatus::Frozen);
    let seizure = it.signed("2", ann, Seize { amount: amount(400), to: seized }, &[2, 3]);
    assert_eq!(it.submit(&seizure), Committed);
    assert!(matches!(it.world.last[&ONE].outcomes.late[0].1.link(), Some(Link::SeizedBy(_))));
    let original = outcome_proof(&it.world, ONE, 1).unwrap().into_payment().unwrap();
    let refund = Purpose::Refund(Box::new(RefundTerms { refunded_before: None, original }));
    it.world.set_account(ONE, ann, AccountStatus::Open);
    assert_eq!(it.pay_with(seized, ann, 1, &terms(refund)).code, NotRefundable);
    assert_eq!(it.submit(&seizure), Committed);
    it.world.move_slots(slots(0, 0, THREE));
    assert_eq!((it.submit(&seizure), it.has(ann)), (Committed, 600));
    assert_eq!(it.pay_with(ann, it.shop, 300, &terms(Purpose::Capture(hold.id))).code, Committed);
    assert_eq!(
        [it.ann_pays(1), it.order("3", ann, Lift(name("1")))],
        [InsufficientFunds, Committed]
    );
    assert_eq!([201, 200].map(|minor| it.ann_pays(minor)), [InsufficientFunds, Committed]);
    it.finish();
    assert_eq!((it.has(ann), it.has(seized)), (100, 400));
}

#[test]
fn a_merchant_is_blocked_everywhere_and_seized_once_after_its_floats_have_come_back() {
    let mut it = Wallets::with_court();
    let (shop, seized) = (it.shop, it.world.open_merchant("seized", float(0, 0)));
    it.world.set_float(shop, float(100, 0));
    it.world.relay();
    assert_eq!([it.ann_pays(150), it.pay(it.ben, shop, 80)], [Committed; 2]);
    it.world.settle();
    assert_eq!(
        [it.seize("2", shop, 200), it.order("1", shop, Block)],
        [InsufficientFunds, Committed]
    );
    it.world.relay();
    it.world.set_merchant(shop, AccountStatus::Frozen);
    it.world.set_merchant(shop, AccountStatus::Open);
    it.world.order(adding(NEW));
    it.world.start(NEW);
    it.finish();
    assert_eq!(it.world.ledger(NEW).proxy(&shop).unwrap().status, AccountStatus::Frozen);
    assert_eq!([it.ann_pays(1), it.pay(it.ben, shop, 1)], [CreditAccountFrozen; 2]);
    assert_eq!([it.pay(shop, it.ann, 1), it.pay(shop, it.cafe, 1)], [DebitAccountFrozen; 2]);
    assert_eq!([(); 2].map(|()| it.seize("2", shop, 200)), [Committed; 2]);
    assert_eq!((it.has(shop), it.has(seized)), (30, 200));

    assert_eq!(
        [it.order("3", shop, BlockAmount(amount(20))), it.order("4", shop, Lift(name("1")))],
        [Committed; 2]
    );
    it.world.relay();
    assert_eq!(
        [it.pay(shop, it.cafe, 11), it.pay(shop, it.ann, 11)],
        [InsufficientFunds, AwaitingFunds]
    );
    it.finish();
    assert_eq!((it.has(it.ann), it.ann_pays(1)), (850, Committed));
}

#[test]
fn a_chain_whose_outbox_is_full_keeps_no_block_from_the_others() {
    let mut it = Wallets::with_court();
    it.world.validates_blocks = false;
    let (account, counts) = (it.shop, 1..=OUTBOX_REQUESTS_MAX as u128);
    let set = |target| {
        Action::SetFloat(tributary_chain::operation::SetFloat { account, float: float(target, 0) })
    };
    let items: Vec<_> = counts.map(|target| Item::Do(it.world.operation(set(target)))).collect();
    let carry_to_one = |world: &mut World| {
        while world.busy_channels().contains(&(HF, ONE)) {
            world.carry_each(&[(HF, ONE), (ONE, HF)]);
        }
    };
    for part in items.chunks(2_048) {
        it.world.submit(HF, part);
        carry_to_one(&mut it.world);
    }
    assert_eq!(it.world.set_merchant(account, AccountStatus::Frozen), LimitReached);
    assert_eq!(it.order("1", account, Block), Committed);
    carry_to_one(&mut it.world);
    assert_eq!([it.ann_pays(1), it.pay(it.ben, account, 1)], [CreditAccountFrozen, Committed]);
    it.world.restart(HF);
    it.world.relay();
    assert_eq!(it.pay(it.ben, account, 1), CreditAccountFrozen);
}

#[test]
fn a_merchant_pays_out_only_the_income_above_a_blocked_amount() {
    for upgraded_first in [&[][..], &[ONE, TWO, THREE, HF][..]] {
        let mut it = Wallets::with_court();
        let (shop, ann) = (it.shop, it.ann);
        it.world.set_float(shop, float(100, 0));
        it.world.begin_recalls(upgraded_first);
        assert_eq!(it.order("1", shop, BlockAmount(amount(100))), Committed);
        it.world.begin_recalls(&[ONE, TWO, THREE, HF]);
        it.world.run_due_blocks(400);
        for (income, payout, left) in [(90, 90, 910), (40, 30, 900)] {
            assert_eq!(it.ann_pays(income), Committed);
            assert_eq!(it.pay(shop, ann, payout), AwaitingFunds);
            it.world.run_due_blocks(1_000);
            assert_eq!(it.has(ann), left);
        }
        assert_eq!((it.has(shop), it.order("2", shop, Lift(name("1")))), (100, Committed));
        it.world.relay();
        assert_eq!(it.pay(shop, ann, 100), Committed, "the float is back");
    }
}

#[test]
fn an_exchange_takes_no_blocked_income() {
    let mut desk = super::desk::Desk::new();
    desk.it.world.begin_recalls(&[ONE, TWO, THREE, HF]);
    desk.it.appoint("court", &[OTHER]);
    assert_eq!(desk.it.order("1", desk.bistro, BlockAmount(amount(200))), Committed);
    desk.it.world.run_due_blocks(400);
    for (euros, code) in [(120, FloatTooLow), (40, Committed)] {
        let income = desk.for_bistro();
        let out = desk.path(desk.bistro, desk.it.ann, &[(euros, super::desk::EUR), (1, GBP)]);
        assert_eq!([desk.pay(&income), desk.pay(&out)], [Committed, FloatTooLow]);
        desk.it.world.run_due_blocks(1_000);
        assert_eq!(desk.pay(&out), code);
        desk.it.world.run_due_blocks(2_000);
    }
    assert_eq!(desk.it.has(desk.bistro), 200);
}
