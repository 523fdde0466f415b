//! Payments with terms. The chain is restored from its checkpoint after each of them.

mod aliases;
mod capacity;
mod closing;
mod documents;
mod holds;
mod keys;
mod refunds;
mod retired;
mod returns;
mod sealed;
mod splits;
mod upgrade;

use tributary_chain::set_rules::{SetRules, TermLimits};
use tributary_chain::terms::{
    CallerKey, Leg, PaymentTerms, ProvedPayment, Purpose, RefundTerms, Terms,
};
use tributary_chain::{AccountStatus, Action, Batch};
use tributary_types::OutcomeCode::{self, *};
use tributary_types::payment::Payment;
use tributary_types::{AccountId, Detail, InstitutionId, Link, PaymentKind, Receipt};

use crate::harness::{
    BANK, HF, ONE, OTHER, TWO, World, amount, float, institution_key, outcome_proof,
};

const HOUR_MS: u64 = 3_600_000;

/// Chain one is upgraded. Ann has 1,000 there.
struct Scene {
    world: World,
    ann: AccountId,
    shop: AccountId,
}

fn set_rules(limits: Option<TermLimits>) -> Action {
    Action::SetRules(SetRules { chain: ONE, version: 6, limits })
}

fn terms(purpose: Purpose) -> Terms {
    Terms::new(None, purpose)
}

fn keyed(text: &str, purpose: Purpose) -> Terms {
    Terms::new(Some(CallerKey::new(text, 24 * HOUR_MS)), purpose)
}

fn refund_of(original: &ProvedPayment, before: Option<u128>) -> Purpose {
    let (original, refunded_before) = (original.clone(), before.map(amount));
    Purpose::Refund(Box::new(RefundTerms { refunded_before, original }))
}

fn said(receipt: Receipt) -> (OutcomeCode, u128) {
    (receipt.code, receipt.detail.get())
}

impl Scene {
    fn new() -> Self {
        let mut scene = Self::before_upgrade(World::new(2));
        scene.limit(|_| {});
        scene
    }

    fn before_upgrade(mut world: World) -> Self {
        let shop = world.open_merchant("shop", float(0, 0));
        Self { ann: world.open("ann", ONE, 1_000), shop, world }
    }

    fn limit(&mut self, change: impl FnOnce(&mut TermLimits)) {
        let mut limits = TermLimits::default();
        change(&mut limits);
        assert_eq!(self.world.act(ONE, set_rules(Some(limits))), Committed);
    }

    fn upgrade_to(&mut self, version: u64) {
        let set = SetRules { chain: ONE, version, limits: None };
        assert_eq!(self.world.act(ONE, Action::SetRules(set)), Committed);
    }

    fn payment(&mut self, minor: u128) -> Payment {
        self.world.payment(PaymentKind::Payment, self.ann, self.shop, minor)
    }

    fn batch(&self, by: InstitutionId, items: &[(Payment, Terms)]) -> Batch {
        let mut batch = Batch::empty(ONE, by);
        for (index, (payment, terms)) in (0..).zip(items) {
            batch.payments.push(payment.into());
            batch.terms.push(PaymentTerms { payment: index, terms: terms.clone() });
        }
        batch.signed(&self.world.genesis.hash(), &institution_key(by))
    }

    fn submit_as(&mut self, by: InstitutionId, payment: Payment, terms: Terms) -> Receipt {
        let batch = self.batch(by, &[(payment, terms)]);
        let receipt = self.world.block(ONE, vec![batch], Vec::new()).outcomes.receipts[0];
        self.world.restart(ONE);
        receipt
    }

    fn submit(&mut self, payment: Payment, terms: Terms) -> Receipt {
        self.submit_as(BANK, payment, terms)
    }

    /// From Ann to the shop.
    fn pay(&mut self, minor: u128, terms: Terms) -> Receipt {
        let payment = self.payment(minor);
        self.submit(payment, terms)
    }

    /// From the shop to Ann.
    fn give_back(&mut self, minor: u128, terms: Terms) -> Receipt {
        let refund = self.world.payment(PaymentKind::Refund, self.shop, self.ann, minor);
        self.submit(refund, terms)
    }

    /// A payment without terms, and its proof.
    fn paid(&mut self, minor: u128) -> ProvedPayment {
        self.world.pay(ONE, PaymentKind::Payment, self.ann, self.shop, minor);
        self.proof(0)
    }

    /// Of an outcome of the last block.
    fn proof(&self, index: u32) -> ProvedPayment {
        outcome_proof(&self.world, ONE, index).unwrap().into_payment().unwrap()
    }

    fn pass(&mut self, ms: u64) {
        self.world.advance(ms);
        while self.world.tick(ONE).header.time < self.world.now {}
    }

    /// Ann's balance. The books must balance.
    fn balance(&self) -> String {
        self.world.books();
        self.world.balance(ONE, self.ann)
    }
}

/// If this hash changes, version 6 of the rules has changed.
#[test]
fn the_header_after_every_kind_of_terms_never_changes() {
    let mut scene = Scene::before_upgrade(World::new(2));
    scene.world.act(ONE, set_rules(None));
    let (merchant, hold) = (scene.world.open_merchant("fee", float(0, 0)), scene.payment(100));
    scene.submit(hold, keyed("hold", Purpose::Hold { duration_ms: HOUR_MS }));
    scene.pay(30, terms(Purpose::Capture(hold.id)));
    scene.pay(100, terms(Purpose::Void(hold.id)));
    scene.pay(50, terms(Purpose::Hold { duration_ms: HOUR_MS }));
    scene.pay(90, terms(Purpose::Split(vec![Leg { merchant, amount: amount(10) }])));
    let paid = scene.proof(0);
    scene.world.settle();
    assert_eq!(scene.give_back(5, keyed("back", refund_of(&paid, Some(0)))).code, AwaitingFunds);
    let hash = scene.world.tick(ONE).header.hash(&scene.world.genesis.hash());
    assert_eq!(
        hash.to_string(),
        "5271fa78db6200c7276b7cf7e9653023c2f3a48b2555626dd5ae609e8647d6c8"
    );
}
