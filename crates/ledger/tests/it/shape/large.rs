//! Slots with more keys, refunded sums and holds than one hand-over carries.

use tributary_chain::set_rules::TermLimits;
use tributary_chain::terms::{Escrow, EscrowHold};
use tributary_ledger::IndexKey;
use tributary_ledger::limits::GROUP_ROWS_MAX;
use tributary_ledger::sealed::LogId;
use tributary_ledger::shape::{StuckCause, StuckSlot, StuckSlots};

use super::*;
use crate::harness::owner_key;

/// More than one hand-over carries.
const MANY: usize = GROUP_ROWS_MAX + 11_000;
/// Not the slot of an issuer's old keys.
const SLOT: u16 = 100;

struct Scene {
    world: World,
    walk_in: AccountId,
    shop: AccountId,
}

fn reference(number: usize) -> Terms {
    let key = Some(CallerKey::new(&format!("row {number}"), 400 * DAY_MS));
    Terms::new(key, Purpose::Plain)
}

fn hold(duration_ms: u64) -> Terms {
    Terms::new(None, Purpose::Hold { duration_ms })
}

impl Scene {
    fn new(version: u64, slot: u16) -> Self {
        let mut world = World::new(2);
        world.chains().into_iter().for_each(|chain| world.upgrade(chain, version));
        let (shop, walk_in) = (world.open_merchant("shop", float(0, 0)), user(0, slot));
        world.open_all(ONE, &[walk_in]);
        world.pay(ONE, PaymentKind::Issue, world.issuer(ONE), walk_in, 1_000_000);
        world.validates_blocks = false;
        Self { world, walk_in, shop }
    }

    fn switch(&mut self, chains: &[ChainId]) {
        chains.iter().for_each(|chain| self.world.upgrade(*chain, 8));
        self.world.add_disk_replicas(IndexKey::FIXED, 20);
    }

    fn set_limits(&mut self, limits: TermLimits) {
        for chain in [ONE, TWO] {
            let set = SetRules { chain, version: 6, limits: Some(limits) };
            assert_eq!(self.world.act(chain, Action::SetRules(set)), Committed);
        }
    }

    /// A penny each, from the customer to the shop.
    fn pay_all(&mut self, chain: ChainId, all: impl Iterator<Item = Terms>) -> Vec<Receipt> {
        self.send_all(chain, (PaymentKind::Payment, self.walk_in, self.shop), all)
    }

    fn send_all(
        &mut self,
        chain: ChainId,
        (kind, debit, credit): (PaymentKind, AccountId, AccountId),
        all: impl Iterator<Item = Terms>,
    ) -> Vec<Receipt> {
        let mut receipts = Vec::new();
        for part in all.collect::<Vec<_>>().chunks(4_096) {
            let mut batch = Batch::empty(chain, BANK);
            for (payment, terms) in (0..).zip(part) {
                batch.payments.push((&self.world.payment(kind, debit, credit, 1)).into());
                batch.terms.push(PaymentTerms { payment, terms: terms.clone() });
            }
            let batch = batch.signed(&self.world.genesis.hash(), &institution_key(BANK));
            receipts.extend(self.world.block(chain, vec![batch], Vec::new()).outcomes.receipts);
        }
        receipts
    }

    fn order(&mut self, to: ChainId) {
        let slot = self.walk_in.slot_field();
        assert_eq!(self.world.order(moving(slots(slot, slot, to), u32::MAX)), Committed);
    }

    /// Carries messages once, and makes the blocks that are due, as an idle cluster does.
    fn round(&mut self) {
        self.world.advance(100);
        for (from, to) in self.world.busy_channels() {
            self.world.carry(from, to).unwrap();
            self.world.carry(to, from).unwrap();
        }
        for chain in self.world.chains() {
            if self.world.ledger(chain).next_due().is_some_and(|due| due <= self.world.now) {
                self.world.tick(chain);
            }
        }
    }

    fn until(&mut self, mut is_reached: impl FnMut(&mut Self) -> bool) {
        for _ in 0..300 {
            if is_reached(self) {
                return;
            }
            self.round();
        }
        panic!("not reached: {:?}", self.world.shape());
    }

    /// Afterwards the ids from before it have left their window.
    fn finish(&mut self) {
        self.until(|scene| scene.world.shape().moves.is_empty());
        self.world.relay();
        self.world.advance(120_000);
        for chain in self.world.chains() {
            while self.world.tick(chain).header.time < self.world.now {}
            self.world.ledger(chain).validate().unwrap();
        }
        self.world.books();
    }

    fn move_to(&mut self, to: ChainId) {
        self.order(to);
        self.finish();
    }

    fn assert_replays(&mut self, chain: ChainId, count: usize) {
        let receipts = self.pay_all(chain, (0..count).map(reference));
        assert_eq!(receipts.iter().filter(|it| it.code == Committed && it.replay).count(), count);
    }

    /// The customer's slot must be the only one that cannot leave chain one.
    fn stuck(&self) -> StuckSlot {
        let StuckSlots { mut slots, next } =
            self.world.ledger(ONE).stuck_slots(slots(0, 8_191, TWO));
        assert_eq!((slots.len(), Some(slots[0].slot), next), (1, self.walk_in.slot(), None));
        slots.remove(0)
    }

    fn obstacle(&self) -> Option<Obstacle> {
        self.world.shape().moves.first().and_then(|order| order.obstacle)
    }
}

#[test]
fn references_from_before_the_switch_move_while_further_ones_come() {
    let mut scene = Scene::new(7, SLOT);
    scene.pay_all(ONE, (0..MANY).map(reference));
    scene.order(TWO);
    scene.until(|scene| scene.obstacle() == Some(Obstacle::SlotTooLarge));
    let stuck = scene.stuck();
    assert_eq!((stuck.cause, stuck.account, stuck.payments.len()), (StuckCause::Rows, None, 5));
    scene.switch(&[HF, ONE, TWO]);
    assert_eq!(scene.world.ledger(ONE).stuck_slots(slots(0, 8_191, TWO)), StuckSlots::default());
    let mut count = MANY;
    scene.until(|scene| {
        let receipts = scene.pay_all(ONE, (count..count + 50).map(reference));
        count += receipts.iter().filter(|it| it.code == Committed).count();
        receipts[0].code == Moved
    });
    scene.finish();
    scene.assert_replays(TWO, count);
    assert_eq!(scene.world.balance(TWO, scene.walk_in), (1_000_000 - count).to_string());
    assert!(count > MANY && scene.world.disks[&ONE].reads > 0);
}

#[test]
fn a_receiver_with_older_rules_gets_no_more_than_it_can_take_and_the_move_is_repeated() {
    let mut scene = Scene::new(7, SLOT);
    scene.switch(&[HF, ONE]);
    scene.set_limits(TermLimits { keys_max: 1 << 19, ..TermLimits::default() });
    scene.pay_all(ONE, (0..MANY).map(reference));
    let paid = refund_of_last(&scene.world, ONE);
    scene.order(TWO);
    scene.until(|scene| scene.obstacle() == Some(Obstacle::Full));
    let copied = scene.world.ledger(TWO).rules().keys;
    assert!((40_000..=GROUP_ROWS_MAX as u64).contains(&copied), "{copied}");
    assert_eq!(scene.world.order(ShapeChange::AbortMove(1)), Committed);

    let refund = (PaymentKind::Refund, scene.shop, scene.walk_in);
    scene.send_all(ONE, refund, paid.clone().into_iter());
    scene.switch(&[TWO]);
    scene.move_to(TWO);
    scene.assert_replays(TWO, MANY);
    assert_eq!(scene.send_all(TWO, refund, paid.into_iter())[0].code, RefundExceedsPayment);
}

#[test]
fn a_slot_that_returns_brings_its_latest_sums_and_no_old_records_again() {
    let mut scene = Scene::new(7, SLOT);
    scene.set_limits(TermLimits { keys_max: 1_000, refunded_max: 1_000, ..TermLimits::default() });
    scene.switch(&[HF, ONE, TWO]);
    scene.world.validates_blocks = true;
    scene.pay_all(ONE, (0..100).map(reference));
    let paid = (0..40).map(|_| {
        scene.world.pay(ONE, PaymentKind::Payment, scene.walk_in, scene.shop, 4);
        refund_of_last(&scene.world, ONE).unwrap()
    });
    let (paid, refund) =
        (paid.collect::<Vec<_>>(), (PaymentKind::Refund, scene.shop, scene.walk_in));
    for (here, there) in [(ONE, TWO), (TWO, ONE), (ONE, TWO), (TWO, ONE)] {
        let receipts = scene.send_all(here, refund, paid.iter().cloned());
        assert!(receipts.iter().all(|it| matches!(it.code, Committed | AwaitingFunds)));
        scene.world.settle();
        let before = scene.world.ledger(there).rules().keys;
        scene.move_to(there);
        assert_eq!(scene.world.ledger(there).rules().keys - before, 100);
        scene.assert_replays(there, 100);
    }
    assert!(scene.world.ledger(ONE).sealed_pages(LogId::Refunded).count() > 20);
    let receipts = scene.send_all(ONE, refund, paid.into_iter());
    assert!(receipts.iter().all(|it| it.code == RefundExceedsPayment), "{receipts:?}");
}

#[test]
fn many_holds_follow_their_payer_and_may_end_on_the_way() {
    let mut scene = Scene::new(7, SLOT);
    scene.pay_all(ONE, (0..MANY).map(|_| hold(DAY_MS)));
    assert_eq!(scene.stuck().account, Some(scene.walk_in));
    scene.switch(&[HF, ONE, TWO]);
    scene.pay_all(ONE, (0..10).map(|_| hold(20_000)));
    scene.order(TWO);
    scene.until(|scene| scene.world.ledger(ONE).account(&scene.walk_in).is_none());
    assert!(scene.world.ledger(ONE).rules().holds > 10);
    scene.world.restart(ONE);
    scene.world.books();
    scene.round();
    assert_eq!(scene.pay_all(TWO, [reference(0)].into_iter())[0].code, Moved);
    scene.world.advance(20_000);
    scene.finish();
    let holds = scene.world.ledger(TWO).holds_of(scene.walk_in, None, 0).unwrap();
    assert_eq!((holds.held, scene.world.ledger(ONE).rules().holds), (amount(MANY as u128), 0));
}

#[test]
fn many_escrows_follow_their_payer_and_keep_their_keys() {
    let mut scene = Scene::new(9, SLOT);
    let escrow = Escrow::new(2, (1..=32).map(|it| owner_key(it).public()).collect(), None);
    // Each weighs as much as 12 rows, and 700 fit a batch.
    for (count, duration_ms) in [(700, DAY_MS); 6].into_iter().chain([(10, 20_000)]) {
        let purpose = Purpose::Escrow(Box::new(EscrowHold { duration_ms, escrow: escrow.clone() }));
        scene.pay_all(ONE, (0..count).map(|_| Terms::new(None, purpose.clone())));
    }
    scene.order(TWO);
    scene.until(|scene| scene.world.ledger(ONE).account(&scene.walk_in).is_none());
    assert!(scene.world.ledger(ONE).rules().holds > 10);
    scene.round();
    scene.world.restart(ONE);
    scene.world.restart(TWO);
    scene.world.advance(20_000);
    scene.finish();
    let receiver = scene.world.ledger(TWO);
    let holds = receiver.holds_of(scene.walk_in, None, usize::MAX).unwrap().holds;
    assert_eq!((holds.len(), scene.world.ledger(ONE).rules().holds), (4_200, 0));
    assert!(holds.iter().all(|it| receiver.escrow(it.payer, it.id).unwrap().1 == escrow));
}

#[test]
fn many_keys_of_an_issuer_from_version_6_follow_each_group() {
    let mut scene = Scene::new(6, SLOT);
    let issue = (PaymentKind::Issue, scene.world.issuer(ONE), scene.walk_in);
    scene.send_all(ONE, issue, (0..MANY).map(reference));
    scene.set_limits(TermLimits { keys_max: 1 << 19, ..TermLimits::default() });
    scene.switch(&[HF, ONE, TWO]);
    scene.move_to(TWO);
    let receipts = scene.send_all(TWO, issue, (0..MANY).map(reference));
    assert!(receipts.iter().all(|it| it.code == Committed && it.replay));
}

#[test]
fn keys_in_the_slot_of_old_issuer_keys_move_too() {
    let mut scene = Scene::new(7, ONE.get());
    scene.pay_all(ONE, (0..MANY).map(reference));
    scene.switch(&[HF, ONE, TWO]);
    scene.order(TWO);
    // Such a key may be an issuer's too, since it ends before the last of those.
    let mut count = 0;
    let day = |number| keyed(&format!("day {number}")).unwrap();
    scene.until(|scene| {
        let code = scene.pay_all(ONE, [day(count)].into_iter())[0].code;
        count += usize::from(code == Committed);
        code == Moved
    });
    scene.finish();
    scene.assert_replays(TWO, MANY);
    assert!(count > 3 && scene.pay_all(TWO, (0..count).map(day)).iter().all(|it| it.replay));
}

#[test]
fn a_slot_with_too_many_accounts_is_declined_and_named() {
    let mut scene = Scene::new(8, SLOT);
    scene.world.open_all(ONE, &Vec::from_iter((1..=GROUP_ROWS_MAX).map(|it| user(it, SLOT))));
    let cause = StuckCause::Accounts(GROUP_ROWS_MAX as u64 + 1);
    assert_eq!(scene.stuck().cause, cause);
    scene.order(TWO);
    scene.until(|scene| scene.obstacle() == Some(Obstacle::SlotTooLarge));
    assert_eq!((scene.stuck().cause, scene.world.ledger(TWO).rules().keys), (cause, 0));
}

#[test]
fn nothing_is_copied_while_a_transfer_of_the_slot_stays_open() {
    let mut scene = Scene::new(7, SLOT);
    scene.set_limits(TermLimits { keys_max: 1_000, ..TermLimits::default() });
    scene.switch(&[HF, ONE, TWO]);
    scene.pay_all(ONE, (0..100).map(reference));
    let payee = scene.world.open("bob", TWO, 0);
    scene.order(TWO);
    scene.world.carry_each(&[(HF, TWO), (TWO, HF)]);
    scene.world.pay(ONE, PaymentKind::Transfer, scene.walk_in, payee, 1);
    let sent = |scene: &Scene| scene.world.ledger(ONE).channel_status()[0].sent;
    let before = sent(&scene);
    scene.world.carry_each(&[(HF, ONE)]);
    for _ in 0..3 {
        scene.world.advance(200);
        scene.world.tick(ONE);
    }
    scene.world.carry_each(&[(ONE, HF)]);
    assert_eq!((scene.obstacle(), sent(&scene)), (Some(Obstacle::PendingPayments), before));
    scene.finish();
    scene.assert_replays(TWO, 100);
}

#[test]
fn a_restore_at_any_step_of_a_copy_loses_no_key_of_the_backup() {
    for rounds in 0..8 {
        let mut scene = Scene::new(8, SLOT);
        for chain in [ONE, TWO] {
            let limits = Some(TermLimits { keys_max: 1_000, ..TermLimits::default() });
            scene.world.act(chain, Action::SetRules(SetRules { chain, version: 8, limits }));
        }
        for first in (0..600).step_by(4) {
            scene.pay_all(ONE, (first..first + 4).map(reference));
        }
        assert!(scene.world.ledger(ONE).sealed_pages(LogId::References).count() > 128);
        scene.order(TWO);
        (0..rounds).for_each(|_| scene.round());
        let backup = scene.world.ledgers.clone();
        scene.finish();
        scene.world.restore_and_begin(&backup, 1);
        scene.finish();
        scene.assert_replays(TWO, 600);
    }
}

#[test]
fn a_malformed_payment_to_the_wrong_chain_hides_no_key_that_moves_there() {
    for version in [7, 8] {
        let mut scene = Scene::new(version, SLOT);
        scene.pay_all(ONE, (0..1).map(reference));
        scene.world.advance(1_000);
        let malformed = (PaymentKind::Redeem, scene.walk_in, scene.shop);
        assert_eq!(scene.send_all(TWO, malformed, (0..1).map(reference))[0].code, KindMismatch);
        assert_eq!(scene.world.ledger(TWO).rules().keys, u64::from(version == 7));
        scene.switch(&[HF, ONE, TWO]);
        scene.move_to(TWO);
        scene.assert_replays(TWO, 1);
    }
}
