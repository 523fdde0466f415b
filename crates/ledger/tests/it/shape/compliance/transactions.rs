//! Legs with their own payers and payees, all or none.

use tributary_chain::AccountStatus;
use tributary_chain::signers::{JointSignature, SignersChange, SignersOrder, joint_message};
use tributary_chain::terms::{TransactionLeg, TransactionTerms};
use tributary_ledger::AdmissionError;
use tributary_ledger::limits::{GRANT_KEPT_MS, PAYMENT_AMOUNT_MAX};
use tributary_types::Link;

use super::fees::fee;
use super::*;
use crate::harness::transactions::{from_hold, leg, on_credit, set_credit, transaction};

/// Enough settlements for a recall, and too few for a grant to expire.
pub(super) const CLAIM_ROUNDS: usize = 8;

/// Ann, the driver Dan, the shop, and a fund with 10,000 for promotions and loans. None has a float.
pub(super) fn platform() -> (Wallets, [AccountId; 4]) {
    let mut it = Wallets::with_court();
    it.world.chains().into_iter().for_each(|chain| it.world.upgrade(chain, 9));
    let [dan, fund] = ["dan", "fund"].map(|name| it.world.open_merchant(name, float(0, 0)));
    it.world.fund_merchant(fund, 10_000);
    let all = [it.ann, dan, it.shop, fund];
    (it, all)
}

pub(super) fn said(receipt: Receipt) -> (OutcomeCode, u128) {
    (receipt.code, receipt.detail.get())
}

impl Wallets {
    /// Repeats under one id while a chain fetches money or asks a former owner, as a client does.
    pub(super) fn transact_with(&mut self, all: TransactionTerms, rest: Option<Terms>) -> Receipt {
        let chain = self.home(all.account);
        let (payment, Terms { purpose, .. }) = self.world.request(all);
        let terms = Some(Terms { purpose, ..rest.unwrap_or_default() });
        for _ in 0..=CLAIM_ROUNDS {
            let receipt = self.world.send(chain, &payment, &terms);
            if !matches!(said(receipt), (FloatTooLow, 0) | (Moved, _)) {
                return receipt;
            }
            self.world.settle();
        }
        panic!("{terms:?} is never answered");
    }

    pub(super) fn transact(&mut self, account: AccountId, legs: &[TransactionLeg]) -> OutcomeCode {
        self.transact_with(transaction(account, legs), None).code
    }

    pub(super) fn allow_credit(&mut self, account: AccountId, limit: u128) {
        let set = set_credit(account, self.world.merchant("fund"), limit);
        assert_eq!(self.world.act(self.home(account), set), Committed);
    }

    pub(super) fn owes(&self, account: AccountId) -> u128 {
        self.world.ledger(self.home(account)).credit_line(account).unwrap().debt.get()
    }

    pub(super) fn ann_holds(&mut self, minor: u128) -> Payment {
        let hold = self.payment(self.ann, self.shop, minor);
        assert_eq!(self.send(&hold, &holding()).code, Held);
        hold
    }

    /// The balances once all grants have ended, and after a restart.
    pub(super) fn at_rest<const N: usize>(&mut self, accounts: [AccountId; N]) -> [u128; N] {
        self.world.advance(GRANT_KEPT_MS);
        self.world.settle();
        self.finish();
        accounts.map(|account| self.has(account))
    }
}

/// The flows that give money back are in [`super::reversals`].
#[test]
fn each_order_of_a_ride_platform_is_one_transaction() {
    let (mut it, all @ [ann, dan, shop, fund]) = platform();
    let (gift, holds) = (it.world.open("gift", ONE, 50), [100; 2].map(|sum| it.ann_holds(sum)));
    it.allow_credit(dan, 40);
    let above = vec![from_hold(&holds[0], dan, 100), leg(ann, dan, 30)];
    let tipped = vec![leg(ann, dan, 50), leg(ann, dan, 5), leg(dan, shop, 10)];
    for (flow, legs, balances) in [
        ("promotion", vec![leg(ann, dan, 80), leg(fund, dan, 20)], [920, 100, 0, 9_980]),
        ("two balances", vec![leg(ann, dan, 10), leg(gift, dan, 50)], [910, 160, 0, 9_980]),
        ("above the hold", above, [780, 290, 0, 9_980]),
        ("tip", tipped, [725, 335, 10, 9_980]),
        ("no commission", vec![from_hold(&holds[1], dan, 60)], [665, 395, 10, 9_980]),
        ("merchant's split", vec![leg(dan, shop, 300), leg(dan, fund, 95)], [665, 0, 310, 10_075]),
        ("cash ride", vec![on_credit(dan, shop, 40)], [665, 0, 350, 10_035]),
    ] {
        assert_eq!(it.transact(legs[0].payer, &legs), Committed, "{flow}");
        assert_eq!(it.at_rest(all), balances, "{flow}");
    }
    assert_eq!((it.has(gift), it.owes(dan)), (0, 40));
    assert_eq!([626, 625].map(|minor| it.ann_pays(minor)), [InsufficientFunds, Committed]);
}

#[test]
fn the_receipt_of_a_leg_tells_whether_it_draws_on_a_hold() {
    let (mut it, [ann, dan, ..]) = platform();
    let hold = it.ann_holds(100);
    let legs = [from_hold(&hold, dan, 60), leg(ann, dan, 5), from_hold(&hold, dan, 10)];
    let (payment, terms) = it.world.request(transaction(ann, &legs));
    assert_eq!(it.send(&payment, &Some(terms)).code, Committed);
    let receipts = [0, 1, 2].map(|index| it.world.proved_payment(ONE, index).receipt);
    assert_eq!(receipts.map(|it| it.link()), [Some(Link::PartOf(payment.id)); 3]);
    assert_eq!(receipts.map(|it| it.is_held_leg()), [true, false, true]);
}

#[test]
fn one_bad_leg_refuses_a_transaction_and_moves_nothing() {
    let (mut it, all @ [ann, dan, shop, _]) = platform();
    let [bob, frozen] = ["bob", "frozen"].map(|name| it.world.open(name, ONE, 9_000));
    let owned = it.world.open_owned("owned", ONE, 5, Some(owner_key(1).public()));
    it.world.set_account(ONE, frozen, AccountStatus::Frozen);
    it.enact(of_cluster("limits"), vec![daily_limit(5_000)]);
    let (hold, unknown) = (it.ann_holds(100), it.payment(ann, shop, 1));
    let good = [from_hold(&hold, dan, 60), leg(ann, dan, 10)];
    for (bad, code) in [
        (leg(ann, dan, 0), Malformed),
        (leg(ann, user(1, 1), 1), Malformed),
        (leg(it.cafe, dan, 1), Malformed),
        (from_hold(&hold, it.cafe, 1), Unauthorized),
        (leg(ann, dan, PAYMENT_AMOUNT_MAX + 1), AmountOverflow),
        (from_hold(&unknown, dan, 1), HoldNotOpen),
        (from_hold(&hold, shop, 41), CaptureExceedsHold),
        (leg(user(1, 0), dan, 1), UnknownDebitAccount),
        (leg(ann, it.world.merchant("none"), 1), UnknownCreditAccount),
        (leg(frozen, dan, 1), DebitAccountFrozen),
        (leg(ann, frozen, 1), CreditAccountFrozen),
        (leg(owned, dan, 1), OwnerSignatureMissing),
        (leg(bob, dan, 5_001), PolicyRefused),
        (leg(ann, dan, 891), InsufficientFunds),
        (on_credit(ann, dan, 891), InsufficientFunds),
        (leg(dan, shop, 71), FloatTooLow),
    ] {
        let refused = it.transact(ann, &[good[0], good[1], bad]);
        assert_eq!((refused, it.has(ann)), (code, 1_000), "{bad:?}");
    }
    let covered_too_late = [leg(ann, dan, 901), leg(bob, ann, 1)];
    assert_eq!(it.transact(ann, &covered_too_late), InsufficientFunds);
    for (sender, chain, minor, code) in
        [(BANK, ONE, 59, Malformed), (BANK, HF, 60, WrongChain), (OTHER, ONE, 60, Unauthorized)]
    {
        let (payment, terms) = it.world.request(transaction(ann, &good));
        let payment = Payment { amount: amount(minor), ..payment };
        assert_eq!(it.world.send_as(sender, chain, &payment, &Some(terms)).code, code);
    }
    assert_eq!(it.at_rest(all), [1_000, 0, 0, 10_000]);
    let whole = [leg(bob, ann, 1), leg(ann, dan, 901), from_hold(&hold, shop, 100)];
    assert_eq!((it.transact(ann, &whole), it.at_rest(all)), (Committed, [0, 901, 100, 10_000]));
}

#[test]
fn the_signers_of_one_payer_do_not_sign_for_another() {
    let (mut it, [ann, dan, ..]) = platform();
    let [joint, free] = ["joint", "free"].map(|name| it.world.open(name, ONE, 5));
    let owned = it.world.open_owned("owned", ONE, 5, Some(owner_key(9).public()));
    for (account, keys) in [(ann, [1, 2, 3]), (joint, [4, 5, 6])] {
        let change = SignersChange::Set(two_of(keys));
        let order = SignersOrder { account, version: 0, change, signatures: Vec::new() };
        assert_eq!(it.world.act(ONE, Action::ChangeSigners(Box::new(order))), Committed);
    }
    let (cluster, expires) = (it.world.genesis.hash(), it.world.now.plus_ms(60_000));
    let version = it.world.ledger(ONE).signers(ann).unwrap().version;
    let codes = [joint, owned, free].map(|second| {
        let both = transaction(ann, &[leg(ann, dan, 5), leg(second, dan, 5)]);
        let (payment, mut terms) = it.world.request(both);
        terms.key = Some(CallerKey::new("ride", DAY_MS));
        let message = joint_message(&cluster, BANK, &(&payment).into(), &terms, (version, expires));
        let signed = JointSignature { expires, signatures: signatures(&[1, 2], &message) };
        terms.joint_signature = Some(Box::new(signed));
        it.send(&payment, &Some(terms)).code
    });
    assert_eq!(codes, [OwnerSignatureMissing, OwnerSignatureMissing, Committed]);
}

#[test]
fn each_payer_pays_its_own_fee_also_on_credit_and_the_maximum_is_for_all() {
    let (mut it, all @ [ann, dan, shop, _]) = platform();
    let bob = it.world.open("bob", ONE, 50);
    it.allow_credit(bob, 154);
    it.enact(of_bank("fees"), vec![fee(shop, 2)]);
    let [refused, paid] = [6, 7].map(|most| {
        let both = transaction(ann, &[leg(ann, dan, 100), on_credit(bob, dan, 200)]);
        it.transact_with(both, Some(Terms { fee_max: some(most), ..Terms::default() }))
    });
    assert_eq!((said(refused), paid.code), ((FeeAboveMaximum, 7), Committed));
    assert_eq!((it.at_rest(all), it.has(bob), it.owes(bob)), ([897, 300, 7, 9_846], 0, 154));
}

#[test]
fn a_loan_counts_as_received() {
    let (mut it, [_, dan, ..]) = platform();
    let bob = it.world.open("bob", ONE, 0);
    it.allow_credit(bob, 500);
    let limit = refusing(Tested::Payee, Conditions { today_above: some(100), ..pounds() });
    it.enact(of_cluster("limits"), vec![limit]);
    let codes = [101, 100, 1].map(|minor| it.transact(bob, &[on_credit(bob, dan, minor)]));
    assert_eq!((codes, it.owes(bob)), ([CreditAccountFrozen, Committed, CreditAccountFrozen], 100));
}

#[test]
fn sixty_four_legs_take_sixty_four_loans_within_one_limit() {
    let (mut it, [_, dan, _, fund]) = platform();
    let bob = it.world.open("bob", ONE, 0);
    for (limit, code) in [(63, InsufficientFunds), (64, Committed)] {
        it.allow_credit(bob, limit);
        assert_eq!(it.transact(bob, &[on_credit(bob, dan, 1); 64]), code);
    }
    let id = it.world.proved_payment(ONE, 0).record.parse().unwrap().id;
    for (link, numbers) in [(Link::PartOf(id), 1..64), (Link::Loan(id), 64..128)] {
        let late = it.world.last[&ONE].outcomes.late.iter().filter(|it| it.1.link() == Some(link));
        assert!(late.map(|it| it.0.parse().unwrap().id).eq(numbers.map(|it| id.leg(it))));
    }
    assert_eq!((it.at_rest([bob, dan, fund]), it.owes(bob)), ([0, 64, 9_936], 64));
}

#[test]
fn a_transaction_is_decided_once_in_any_order_of_its_legs() {
    let (mut it, all @ [ann, dan, shop, _]) = platform();
    let [fare, fee] = [leg(ann, dan, 100), leg(ann, shop, 10)];
    let cancel = |key| Some(Terms { cancellation: Some(0), ..keyed(key).unwrap() });
    for (legs, terms, expected) in [
        ([fare, fee], keyed("a"), (Committed, false)),
        ([fare, fee], keyed("a"), (Committed, true)),
        ([fee, fare], keyed("a"), (KeyReused, false)),
        ([fare, fare], keyed("a"), (KeyReused, false)),
        ([fare, fee], cancel("a"), (Committed, true)),
        ([fare, fee], cancel("b"), (RegistryConflict, false)),
        ([fare, fee], keyed("b"), (RegistryConflict, true)),
    ] {
        let receipt = it.transact_with(transaction(ann, &legs), terms);
        assert_eq!((receipt.code, receipt.replay), expected);
    }
    let (payment, terms) = it.world.request(transaction(ann, &[fare, fee]));
    assert_eq!(it.send(&Payment { id: payment.id.leg(1), ..payment }, &None).code, Committed);
    assert_eq!(it.send(&payment, &Some(terms)).code, IdReused);
    assert_eq!(it.at_rest(all), [790, 200, 10, 10_000]);
}

#[test]
fn older_rules_take_no_transaction_and_no_credit_line() {
    let Wallets { mut world, ann, shop, .. } = Wallets::with_version_8(&[ONE]);
    let all = [transaction(ann, &[leg(ann, shop, 1)])];
    let batch = world.batch_of_transactions(ONE, &all);
    let refusal = AdmissionError::NeedsRules { chain: ONE, needed: 9 };
    assert_eq!(world.ledger(ONE).admit_batch(&batch), Err(refusal));
    assert_eq!(world.transact_all(ONE, &all), [Malformed]);
    assert_eq!(world.act(ONE, set_credit(ann, shop, 1)), Malformed);
}
