//! A restore loses blocks that a quorum has signed. None of them counts afterwards.

use std::collections::BTreeMap;

use tributary_chain::epoch::{CertifiedBlock, Cut, Epoch, EpochStart, EpochStep, Restore, ShortId};
use tributary_chain::succession::ValidatorStep;
use tributary_chain::{Body, Delivery, Header, InboxError};
use tributary_ledger::epochs::EpochError;
use tributary_ledger::proof::{BlockProof, EpochsProof};
use tributary_ledger::{ProofError, RulesView};
use tributary_types::{Encode as _, Hash};

use super::*;

type Backup = BTreeMap<ChainId, Ledger>;

impl World {
    pub(super) fn restore_from(&mut self, backup: &Backup) {
        self.ledgers = backup.clone();
        let cut = |&Header { chain, height, time, .. }: &Header| Cut { chain, height, time };
        let cuts: Vec<_> = backup.values().map(Ledger::header).map(cut).collect();
        let restore =
            Restore { backup: ShortId(cuts.iter().map(|it| it.height.get()).sum()), cuts };
        for ledger in self.ledgers.values_mut() {
            ledger.execute_restore(&restore).unwrap();
        }
        self.chains().into_iter().for_each(|chain| self.restart_from_all_pages(chain));
    }

    fn begin(&mut self, chain: ChainId, start: &EpochStart) {
        let body = EpochStep::Begin(Box::new(start.clone())).into_body();
        let ledger = self.ledgers.get_mut(&chain).unwrap();
        ledger.execute(&body, Body::root_of_bytes(&body.to_bytes()));
        ledger.validate().unwrap();
    }

    /// Returns the start for user chains.
    fn begin_on_hf_chain(&mut self, nonce: u8) -> EpochStart {
        let known = self.ledger(HF).epochs().clone();
        let (restore, nonce) = (known.awaited.unwrap(), Hash::from_bytes([nonce; 32]));
        let epochs = Epoch::append(&known.begun, restore, nonce, self.now);
        self.begin(HF, &EpochStart { epochs: epochs.clone(), hf_block: None });
        let (header, certificate) = (self.ledger(HF).header().clone(), self.certificate(HF));
        let hf_block = Some(CertifiedBlock { header, descendants: Vec::new(), certificate });
        EpochStart { epochs, hf_block }
    }

    pub(super) fn restore_and_begin(&mut self, backup: &Backup, nonce: u8) -> EpochStart {
        self.restore_from(backup);
        let start = self.begin_on_hf_chain(nonce);
        self.chains().into_iter().filter(|it| *it != HF).for_each(|it| self.begin(it, &start));
        self.chains().into_iter().for_each(|chain| self.restart(chain));
        start
    }

    /// Returns the terms that refund the payment, and the delivery that settles it.
    fn pay_and_keep(&mut self, ann: AccountId, shop: AccountId) -> (Option<Terms>, Delivery) {
        self.advance(1);
        assert_eq!(self.pay(ONE, PaymentKind::Payment, ann, shop, 100).code, Committed);
        let refund = refund_of_last(self, ONE);
        self.advance(200);
        self.tick(ONE);
        (refund, self.delivery(ONE, HF))
    }

    fn refund(&mut self, shop: AccountId, ann: AccountId, terms: &Option<Terms>) -> OutcomeCode {
        let refund = self.payment(PaymentKind::Refund, shop, ann, 1);
        self.send(ONE, &refund, terms).code
    }
}

#[test]
fn deliveries_and_refunds_of_lost_blocks_are_refused_also_after_a_second_restore() {
    let (mut world, ann, shop) = scene();
    let (kept, _) = world.pay_and_keep(ann, shop);
    let backup = world.ledgers.clone();
    let mut lost = vec![world.pay_and_keep(ann, shop)];
    for nonce in [1, 2] {
        world.restore_and_begin(&backup, nonce);
        let new = world.pay_and_keep(ann, shop);
        // Before and after the HF chain has seen a header of that height.
        for _ in 0..2 {
            for (refund, delivery) in &lost {
                let refused = world.deliver(HF, delivery.clone());
                assert!(matches!(refused, Err(InboxError::OtherEpoch { .. })), "{refused:?}");
                assert_eq!(world.refund(shop, ann, refund), ProofInvalid);
            }
            world.relay();
        }
        assert_eq!(world.available(shop), 200);
        for terms in [&kept, &new.0] {
            assert_eq!(world.refund(shop, ann, terms), AwaitingFunds);
        }
        world.settle();
        assert_eq!(world.balance(ONE, ann), "802");
        assert_eq!(world.ledger(HF).epochs_view().heard, [ONE]);
        world.books();
        lost.push(new);
    }
}

#[test]
fn blocks_of_an_abandoned_restore_are_lost_below_the_cut_of_a_later_backup_too() {
    let (mut world, ann, shop) = scene();
    let older = world.ledgers.clone();
    (0..9).for_each(|_| drop(world.tick(ONE)));
    let newer = world.ledgers.clone();
    world.restore_and_begin(&older, 1);
    let (refund, _) = world.pay_and_keep(ann, shop);
    assert!(world.ledger(ONE).header().height < newer[&ONE].header().height);
    world.restore_and_begin(&newer, 2);
    assert_eq!(world.refund(shop, ann, &refund), ProofInvalid);
}

#[test]
fn a_restored_chain_does_nothing_before_the_epoch_that_the_hf_chain_has_certified() {
    let (mut world, shop) = World::settled();
    let (backup, ann) = (world.ledgers.clone(), world.user("alice", ONE));
    world.tick(TWO);
    let of_other_backup = world.restore_and_begin(&world.ledgers.clone(), 1);
    world.restore_from(&backup);
    assert_eq!(world.carry(ONE, HF), Err(InboxError::NoEpochYet));
    let start = world.begin_on_hf_chain(2);
    assert!(matches!(world.carry(ONE, HF), Err(InboxError::OtherEpoch { .. })));

    let (mut other_nonce, mut unsigned) = (start.clone(), start.clone());
    other_nonce.epochs[0].nonce = Hash::ZERO;
    unsigned.hf_block.as_mut().unwrap().certificate.votes.pop();
    let alone = EpochStart { hf_block: None, ..start.clone() };
    for wrong in [&of_other_backup, &other_nonce, &unsigned, &alone] {
        assert!(world.ledger(ONE).admit_epoch(wrong).is_err());
        world.begin(ONE, wrong);
        assert_eq!(world.pay(ONE, PaymentKind::Payment, ann, shop, 5).code, WrongChain);
    }
    world.begin(ONE, &start);
    assert_eq!(world.ledger(ONE).admit_epoch(&start), Err(EpochError::NotAwaited));
    assert_eq!(world.pay(ONE, PaymentKind::Payment, ann, shop, 5).code, Committed);
    world.begin(TWO, &start);
    world.settle();
    assert_eq!(world.available(shop), 305);
    assert!(matches!(world.ledger(ONE).rules(), RulesView { version: 5, .. }));
}

#[test]
fn a_leader_cannot_pretend_a_restore() {
    let (mut world, ann, shop) = scene();
    let Header { chain, height, time, .. } = *world.ledger(ONE).header();
    let restore = Restore { backup: ShortId(1), cuts: vec![Cut { chain, height, time }] };
    let step = EpochStep::Restored(restore);
    let header =
        world.block_with_step(ONE, vec![], vec![], Some(ValidatorStep::Epoch(step.clone()))).header;
    assert_eq!(Ledger::restore_in(&header, &step.into_body()), None);
    assert_eq!(world.pay(ONE, PaymentKind::Payment, ann, shop, 5).code, Committed);
}

#[test]
fn a_chain_learns_the_epoch_if_it_joins_across_a_restore_or_after_it() {
    for is_added_first in [true, false] {
        let (mut world, ann, shop) = scene();
        if is_added_first {
            world.order(adding(NEW));
        }
        world.restore_and_begin(&world.ledgers.clone(), 1);
        if !is_added_first {
            world.order(adding(NEW));
        }
        world.start(NEW);
        assert_eq!(world.ledger(NEW).known_epochs(), None);
        world.relay();
        assert_eq!(world.ledger(NEW).known_epochs(), Some(world.ledger(HF).epochs()));
        world.move_slots(slots(0, 0, NEW));
        let payment = world.payment(PaymentKind::Payment, ann, shop, 5);
        assert_eq!(world.follow(NEW, &payment, &None), (NEW, Committed, false));
        world.settle();
        assert_eq!(world.available(shop), 5);
    }
}

#[test]
fn a_joining_chain_passes_over_the_epochs_that_have_waited_for_it_across_a_restore() {
    let (mut world, _, _) = scene();
    world.restore_and_begin(&world.ledgers.clone(), 1);
    world.order(adding(NEW));
    world.restore_and_begin(&world.ledgers.clone(), 2);
    world.start(NEW);
    world.relay();
    assert_eq!(world.ledger(NEW).epochs().begun.len(), 2);
    assert_eq!(world.shape().added[0].status, ChainStatus::Active);
}

#[test]
fn a_chain_with_a_part_of_its_copy_does_not_say_that_it_was_never_restored() {
    let (mut world, _, _) = scene();
    world.order(adding(NEW));
    world.restore_and_begin(&world.ledgers.clone(), 1);
    world.start(NEW);
    assert_eq!(world.deliver(NEW, world.delivery_after(HF, NEW, 0, 0)), Ok(1));
    assert_eq!(world.ledger(NEW).known_epochs(), None);
}

#[test]
fn a_leader_cannot_have_another_list_of_epochs_certified() {
    let (mut world, _, _) = scene();
    world.restore_and_begin(&world.ledgers.clone(), 1);
    world.restore_from(&world.ledgers.clone());
    let [first, second] = world.begin_on_hf_chain(2).epochs.try_into().unwrap();
    let invented = Epoch { nonce: Hash::ZERO, ..first.clone() };
    for epochs in [vec![second.clone()], vec![first, invented, second]] {
        world.begin(HF, &EpochStart { epochs: epochs.clone(), hf_block: None });
        let (header, certificate) = (world.ledger(HF).header().clone(), world.certificate(HF));
        let hf_block = CertifiedBlock { header, descendants: Vec::new(), certificate };
        let start = EpochStart { epochs: epochs.clone(), hf_block: Some(hf_block.clone()) };
        assert_eq!(world.ledger(ONE).admit_epoch(&start), Err(EpochError::OtherRestore));
        let CertifiedBlock { header, descendants, certificate } = hf_block;
        let block = BlockProof { header, descendants, certificate, shape: None };
        let verified = EpochsProof { epochs, block }.verify(&world.genesis);
        assert!(matches!(verified, Err(ProofError::Epochs)));
    }
}

#[test]
fn the_record_of_the_epochs_refuses_a_lost_proof_offline() {
    let (mut world, _, _) = scene();
    let (kept, backup) = (world.tick(ONE).header, world.ledgers.clone());
    let lost = world.tick(ONE).header;
    let EpochStart { epochs, hf_block } = world.restore_and_begin(&backup, 1);
    let CertifiedBlock { header, descendants, certificate } = hf_block.unwrap();
    let block = BlockProof { header, descendants, certificate, shape: None };
    let text = serde_json::to_string(&EpochsProof { epochs, block }).unwrap();
    let mut record: EpochsProof = serde_json::from_str(&text).unwrap();
    let (epochs, new) = (record.verify(&world.genesis).unwrap(), world.tick(ONE).header);
    assert_eq!([&kept, &lost, &new].map(|it| epochs.check(it).is_ok()), [true, false, true]);
    record.epochs[0].restore.cuts[0].height = lost.height;
    assert!(matches!(record.verify(&world.genesis), Err(ProofError::Epochs)));
}

/// If this hash changes, restored clusters and their backups no longer replay.
#[test]
fn the_headers_after_a_restore_never_change() {
    let (mut world, ann, shop) = scene();
    world.restore_and_begin(&world.ledgers.clone(), 1);
    world.pay_and_keep(ann, shop);
    world.relay();
    assert_eq!(
        world.tick(HF).header.hash(&world.genesis.hash()).to_string(),
        "50b4415f8bd3c5e4fd170ebcb166b96928c7cd8cf692006e438254f3fb6da09c"
    );
}
