//! Chains that join, and slots that move.

mod cancellations;
mod charter;
mod clearing;
mod compliance;
mod engine;
mod epochs;
mod ids;
mod joining;
mod large;
mod liars;
mod moves;
mod placement;
mod random;
mod signers;
mod topology;
mod upgrades;
mod validators;

use tributary_chain::operation::OpenAccount;
use tributary_chain::set_rules::SetRules;
use tributary_chain::shape::{MoveSlots, NewChain, ShapeChange};
use tributary_chain::terms::{CallerKey, PaymentTerms, Purpose, RefundTerms, Terms};
use tributary_chain::{Action, Batch, Certificate, ValidatorSet};
use tributary_ledger::shape::{ChainStatus, Obstacle, Phase, ShapeView};
use tributary_ledger::{Ledger, Parameters, ShapeProof};
use tributary_types::OutcomeCode::{self, *};
use tributary_types::payment::Payment;
use tributary_types::{
    AccountClass, AccountId, ChainId, Detail, InstitutionId, PaymentKind, Receipt, Slot, SlotRange,
};

use crate::harness::{
    BANK, GBP, HF, Item, ONE, OTHER, TWO, World, amount, float, institution_key, outcome_proof,
    validator_key,
};

const THREE: ChainId = ChainId::new(3);
const NEW: ChainId = ChainId::new(10);
const DAY_MS: u64 = 86_400_000;

/// Three upgraded user chains, a shop, and Ann with 1,000 in slot 0 of chain one.
fn scene() -> (World, AccountId, AccountId) {
    let mut world = World::upgraded(3, Parameters::default());
    let (shop, ann) = (world.open_merchant("shop", float(0, 0)), world.open("ann", ONE, 1_000));
    (world, ann, shop)
}

fn slots(first: u16, last: u16, chain: ChainId) -> SlotRange {
    SlotRange { first: Slot::new(first).unwrap(), last: Slot::new(last).unwrap(), chain }
}

fn moving(range: SlotRange, accounts_per_second: u32) -> ShapeChange {
    ShapeChange::MoveSlots(MoveSlots { ranges: vec![range], accounts_per_second })
}

fn adding(id: ChainId) -> ShapeChange {
    let keys = (0..3).map(|index| validator_key(id, index).public()).collect();
    ShapeChange::AddChain(NewChain { id, validators: ValidatorSet::new(0, keys).unwrap() })
}

fn user(number: usize, slot: u16) -> AccountId {
    let name = format!("u{number}").parse().unwrap();
    AccountId::named(AccountClass::User, BANK, &name, Slot::new(slot).unwrap())
}

fn terms(purpose: Purpose) -> Option<Terms> {
    Some(Terms::new(None, purpose))
}

fn keyed(text: &str) -> Option<Terms> {
    Some(Terms::new(Some(CallerKey::new(text, DAY_MS)), Purpose::Plain))
}

/// For the first payment of the chain's last block.
fn refund_of_last(world: &World, chain: ChainId) -> Option<Terms> {
    let original = outcome_proof(world, chain, 0)?.into_payment()?;
    terms(Purpose::Refund(Box::new(RefundTerms { refunded_before: None, original })))
}

/// The `issue` that returns all of a `redeem`.
fn return_of(world: &mut World, redeem: &Payment) -> Payment {
    world.payment(PaymentKind::Issue, redeem.credit, redeem.debit, redeem.amount.get())
}

fn named(receipt: Receipt) -> Option<ChainId> {
    if let Detail::MovedTo(chain, _) = receipt.detail() { Some(chain) } else { None }
}

impl World {
    fn upgraded(user_chains: u16, parameters: Parameters) -> Self {
        let mut world = Self::with(user_chains, parameters);
        world.chains().into_iter().for_each(|chain| world.upgrade(chain, 7));
        world
    }

    fn upgrade(&mut self, chain: ChainId, version: u64) {
        let set = SetRules { chain, version, limits: None };
        assert_eq!(self.act(chain, Action::SetRules(set)), Committed);
    }

    fn order(&mut self, change: ShapeChange) -> OutcomeCode {
        self.act(HF, Action::ChangeShape(change))
    }

    fn shape(&self) -> ShapeView {
        self.ledger(HF).shape().unwrap()
    }

    fn shape_proof(&self) -> ShapeProof {
        let header = self.ledger(HF).header().clone();
        let successions = self.ledger(HF).validators().successions.clone();
        let certificate = Certificate { successions, ..self.certificate(HF) };
        self.ledger(HF).prove_shape().unwrap().certified(header, Vec::new(), certificate)
    }

    fn start(&mut self, chain: ChainId) {
        self.genesis = self.shape_proof().verify(&self.genesis).unwrap();
        self.ledgers.insert(chain, Ledger::genesis(&self.genesis, chain).unwrap());
    }

    /// Moves the slots. Every chain is restored from its checkpoint afterwards.
    fn move_slots(&mut self, range: SlotRange) {
        assert_eq!(self.order(moving(range, u32::MAX)), Committed);
        self.relay();
        assert_eq!(self.shape().moves, []);
        self.chains().into_iter().for_each(|chain| self.restart(chain));
        self.books();
    }

    /// Goes on until chain one has the order to hand slot 0 over to chain two.
    fn order_hand_over(&mut self) {
        self.order(moving(slots(0, 0, TWO), u32::MAX));
        self.carry_each(&[(HF, TWO), (TWO, HF), (HF, ONE)]);
    }

    fn carry_each(&mut self, channels: &[(ChainId, ChainId)]) {
        for (from, to) in channels {
            self.carry(*from, *to).unwrap();
            self.books();
        }
    }

    fn send(&mut self, chain: ChainId, payment: &Payment, terms: &Option<Terms>) -> Receipt {
        self.send_as(BANK, chain, payment, terms)
    }

    fn send_as(
        &mut self,
        sender: InstitutionId,
        chain: ChainId,
        payment: &Payment,
        terms: &Option<Terms>,
    ) -> Receipt {
        let mut batch = Batch::empty(chain, sender);
        batch.payments.push(payment.into());
        batch.terms.extend(terms.clone().map(|terms| PaymentTerms { payment: 0, terms }));
        let batch = batch.signed(&self.genesis.hash(), &institution_key(sender));
        self.block(chain, vec![batch], Vec::new()).outcomes.receipts[0]
    }

    /// Follows the receipts from chain to chain. Returns the chain that answered.
    fn follow(
        &mut self,
        mut chain: ChainId,
        payment: &Payment,
        terms: &Option<Terms>,
    ) -> (ChainId, OutcomeCode, bool) {
        for _ in 0..6 {
            let receipt = self.send(chain, payment, terms);
            let Some(next) = named(receipt) else { return (chain, receipt.code, receipt.replay) };
            self.relay();
            chain = next;
        }
        panic!("{payment:?} is never answered");
    }

    fn open_all(&mut self, chain: ChainId, accounts: &[AccountId]) {
        let open = |account: &AccountId| {
            let open = OpenAccount { account: *account, asset: GBP, owner: None };
            Item::Do(self.operation(Action::OpenAccount(open)))
        };
        let items: Vec<_> = accounts.iter().map(open).collect();
        for part in items.chunks(4_096) {
            assert!(self.submit(chain, part).iter().all(|receipt| receipt.code == Committed));
        }
    }
}

/// If this hash changes, version 7 of the rules has changed.
#[test]
fn the_headers_after_a_birth_and_a_move_never_change() {
    let (mut world, ann, shop) = scene();
    let [first, second] = [5, 6].map(|minor| world.payment(PaymentKind::Payment, ann, shop, minor));
    world.send(ONE, &first, &keyed("k"));
    world.order(adding(NEW));
    world.start(NEW);
    world.relay();
    world.move_slots(slots(0, 9, NEW));
    assert_eq!(world.follow(ONE, &second, &None), (NEW, Committed, false));
    world.settle();
    assert_eq!(
        world.tick(HF).header.hash(&world.genesis.hash()).to_string(),
        "8036792b9d817db51cdbb547602bf3dfe4125876a5cce18d846aef6c6fa6f0d8"
    );
}
