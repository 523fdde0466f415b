//! Refunds that need a merchant's money on other chains, and the settlement interval.

use tributary_chain::Action;
use tributary_chain::set_rules::{SetRules, SetSettlement};
use tributary_ledger::Parameters;
use tributary_ledger::limits::RECALL_MS;
use tributary_types::OutcomeCode::{self, *};
use tributary_types::{AccountId, ChainId, PaymentId, PaymentKind};

use crate::harness::{HF, ONE, OTHER, TWO, World, float};

const ALL: &[ChainId] = &[ONE, TWO, HF];

impl World {
    pub fn begin_recalls(&mut self, chains: &[ChainId]) {
        for &chain in chains {
            let set = SetRules { chain, version: 9, limits: None };
            assert_eq!(self.act(chain, Action::SetRules(set)), Committed);
        }
    }

    /// Makes only the blocks that are due. Restarts every chain after each step.
    pub fn run_due_blocks(&mut self, milliseconds: u64) {
        for _ in 0..milliseconds / 200 {
            self.relay();
            self.advance(200);
            for chain in self.chains() {
                if self.ledger(chain).next_due().is_some_and(|due| due <= self.now) {
                    self.tick(chain);
                }
                self.restart(chain);
            }
            self.books();
        }
        self.relay();
    }
}

struct Scene {
    world: World,
    shop: AccountId,
}

impl Scene {
    /// The shop has a float of 100, and 50 on each user chain. Only `upgraded` have rules 9.
    fn new(upgraded: &[ChainId]) -> Self {
        let slow = Parameters { rules: 8, settlement_interval_ms: 20_000, ..Parameters::default() };
        let mut world = World::with(2, slow);
        world.begin_recalls(upgraded);
        let shop = world.open_merchant("shop", float(100, 0));
        let mut it = Self { world, shop };
        for chain in [ONE, TWO] {
            it.world.open("ann", chain, 1_000);
            it.earn(chain, 50);
        }
        it.world.settle();
        it
    }

    fn earn(&mut self, chain: ChainId, minor: u128) {
        let ann = self.world.user("ann", chain);
        let receipt = self.world.pay(chain, PaymentKind::Payment, ann, self.shop, minor);
        assert_eq!(receipt.code, Committed);
    }

    fn refund(&mut self, chain: ChainId, minor: u128) -> (ChainId, PaymentId) {
        let ann = self.world.user("ann", chain);
        let payment = self.world.payment(PaymentKind::Refund, self.shop, ann, minor);
        self.world.pay_record(chain, &payment);
        (chain, payment.id)
    }

    fn code(&self, (chain, id): (ChainId, PaymentId)) -> Option<OutcomeCode> {
        self.world.ledger(chain).payment(&id).map(|it| it.code)
    }

    fn in_floats(&self) -> u128 {
        let proxies = [ONE, TWO].map(|chain| self.world.ledger(chain).proxy(&self.shop));
        proxies.iter().flatten().map(|it| it.balance.get()).sum()
    }

    fn carry(&mut self, channels: &[(ChainId, ChainId)]) {
        for &(from, to) in channels {
            assert!(self.world.carry(from, to).is_ok());
        }
    }
}

#[test]
fn a_refund_uses_other_floats_once_both_ends_have_the_rules() {
    for (upgraded, code, left) in [
        (ALL, Committed, 20),
        (&[][..], InsufficientFunds, 100),
        (&[HF][..], InsufficientFunds, 100),
        (&[ONE, TWO][..], InsufficientFunds, 100),
    ] {
        let mut it = Scene::new(upgraded);
        let refund = it.refund(ONE, 80);
        it.world.run_due_blocks(2_000);
        assert_eq!((it.code(refund), it.in_floats()), (Some(code), left), "{upgraded:?}");
    }
}

#[test]
fn rival_refunds_never_split_the_money() {
    for (amounts, codes) in [
        ([80, 80], [Committed, InsufficientFunds]),
        ([150, 80], [InsufficientFunds, Committed]),
        ([120, 120], [InsufficientFunds; 2]),
    ] {
        let mut it = Scene::new(ALL);
        let refunds = [it.refund(ONE, amounts[0]), it.refund(TWO, amounts[1])];
        it.world.run_due_blocks(2_000);
        assert_eq!(refunds.map(|refund| it.code(refund)), codes.map(Some), "{amounts:?}");
    }
}

#[test]
fn a_statement_from_before_the_recall_hides_no_income() {
    let mut it = Scene::new(ALL);
    it.refund(TWO, 50);
    it.world.advance(20_000);
    it.world.tick(TWO);
    it.earn(TWO, 30);
    let refund = it.refund(ONE, 80);
    it.carry(&[(ONE, HF), (HF, ONE), (ONE, HF), (HF, TWO), (TWO, HF)]);
    it.world.run_due_blocks(2_000);
    assert_eq!(it.code(refund), Some(Committed));
}

#[test]
fn a_silent_chain_delays_a_refusal_only_for_a_while() {
    let mut it = Scene::new(ALL);
    let (refund, until) = (it.refund(ONE, 80), it.world.now.plus_ms(RECALL_MS));
    it.carry(&[(ONE, HF)]);
    for (wait_ms, code) in [(RECALL_MS - 1, AwaitingFunds), (1, InsufficientFunds)] {
        assert!(it.world.ledger(HF).next_due().is_some_and(|due| due <= until));
        assert_eq!(it.world.ledger(HF).floats_due(), Some(until));
        it.world.advance(wait_ms);
        it.world.tick(HF);
        it.carry(&[(HF, ONE), (ONE, HF)]);
        assert_eq!(it.code(refund), Some(code));
    }
    it.world.run_due_blocks(1_000);
    assert_eq!(it.in_floats(), 100);
    assert_eq!(it.world.ledger(HF).floats_due(), None);
}

#[test]
fn a_chain_with_older_rules_does_not_hurry() {
    let mut it = Scene::new(&[ONE, HF]);
    let waiting = it.refund(ONE, 80);
    it.world.run_due_blocks(1_000);
    let covered = it.refund(TWO, 50);
    assert_eq!([it.code(waiting), it.code(covered)], [Some(AwaitingFunds), Some(Committed)]);
}

#[test]
fn the_operator_changes_the_settlement_interval() {
    let mut it = Scene::new(&[ONE]);
    let set = |chain, interval_ms| Action::SetSettlement(SetSettlement { chain, interval_ms });
    assert_eq!(it.world.act_as(ONE, OTHER, set(ONE, 400)), Unauthorized);
    for (chain, interval_ms) in [(ONE, 0), (ONE, 30_001), (TWO, 400)] {
        assert_eq!(it.world.act(chain, set(chain, interval_ms)), Malformed);
    }
    for interval_ms in [400, 1_000] {
        assert_eq!(it.world.act(ONE, set(ONE, interval_ms)), Committed);
        it.earn(ONE, 1);
        for (wait_ms, rows) in [(interval_ms - 200, 1), (200, 0)] {
            it.world.run_due_blocks(wait_ms);
            assert_eq!(it.world.ledger(ONE).settlement_status().unsettled_rows, rows);
        }
    }
}
