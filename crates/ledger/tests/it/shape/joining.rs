//! A chain joins, takes money only with slots, and gives all back without them.

use tributary_chain::InboxError;
use tributary_chain::operation::OpenMerchant;
use tributary_ledger::{ProofError, StateProof};

use super::*;
use crate::harness::certify;

#[test]
fn a_chain_that_is_down_blocks_no_merchant_and_gets_all_when_it_comes() {
    let mut world = World::upgraded(1, Parameters::default());
    world.order(adding(NEW));
    for part in 0..3 {
        let open = |number| {
            let name = format!("m{part}-{number}");
            let (account, name) = (world.merchant(&name), name.parse().unwrap());
            let open = OpenMerchant { account, name, asset: GBP, float: float(0, 0) };
            Item::Do(world.operation(Action::OpenMerchant(open)))
        };
        let items: Vec<_> = (0..2_800).map(open).collect();
        assert!(world.submit(HF, &items).iter().all(|receipt| receipt.code == Committed));
        world.relay();
    }
    assert_eq!(world.shape().joining[0].copied, None);
    world.start(NEW);
    world.relay();
    assert_eq!(world.shape().added[0].status, ChainStatus::Active);
    assert!(world.ledger(HF).merchants().all(|it| world.ledger(NEW).proxy(&it.account).is_some()));
    assert_eq!(world.order(ShapeChange::CancelChain(NEW)), RegistryConflict);
}

#[test]
fn a_chain_keeps_floats_only_while_it_has_slots() {
    let (mut world, _, shop) = scene();
    world.fund_merchant(shop, 1_000);
    world.set_float(shop, float(100, 50));
    world.order(adding(NEW));
    world.start(NEW);
    world.relay();
    for (owner, expected) in [(ONE, 0), (NEW, 100), (TWO, 0)] {
        world.move_slots(slots(0, 5, owner));
        world.settle();
        assert_eq!(world.ledger(NEW).proxy(&shop).unwrap().balance.get(), expected);
        assert_eq!(world.available(shop), 700 - expected);
    }
}

#[test]
fn a_balance_on_an_added_chain_is_proved_from_the_genesis_alone() {
    let (mut world, ann, _) = scene();
    let genesis = world.genesis.clone();
    world.order(adding(NEW));
    world.start(NEW);
    world.relay();
    world.move_slots(slots(0, 0, NEW));
    let header = world.tick(NEW).header;
    let (parts, certificate) = (world.ledger(NEW).prove_account(&ann), certify(&genesis, &header));
    let bare = parts.unwrap().certified(header, Vec::new(), certificate);
    assert!(matches!(bare.verify(&genesis), Err(ProofError::UnknownChain(NEW))));

    let mut proof = StateProof { shape: Some(Box::new(world.shape_proof())), ..bare.clone() };
    StateProof::from_json(&proof.to_json().unwrap()).unwrap().verify(&genesis).unwrap();
    assert_eq!(postcard::to_stdvec(&proof), postcard::to_stdvec(&bare));
    proof.shape.as_mut().unwrap().added[0].validators = genesis.validator_set(ONE).unwrap();
    assert!(matches!(proof.verify(&genesis), Err(ProofError::AddedChains)));
}

#[test]
fn a_chain_with_older_rules_takes_the_news_after_its_upgrade() {
    let mut world = World::new(1);
    assert_eq!(world.order(adding(NEW)), Malformed);
    world.upgrade(HF, 7);
    world.upgrade(ONE, 6);
    world.order(adding(NEW));
    assert_eq!(world.carry(HF, ONE), Err(InboxError::OldRules));
    world.upgrade(ONE, 7);
    assert_eq!(world.carry(HF, ONE), Ok(1));
    world.restart(ONE);
}

impl World {
    pub(super) fn upgrade_running_chains(&mut self, version: u64) {
        self.chains().into_iter().for_each(|chain| self.upgrade(chain, version));
        self.relay();
    }

    pub(super) fn add_empty_chain(&mut self, chain: ChainId) {
        assert_eq!(self.order(adding(chain)), Committed);
        self.start(chain);
        self.relay();
    }
}

#[test]
fn lost_chains_without_accounts_are_given_up_and_then_block_nothing() {
    let ((mut world, ..), lost) = (scene(), [NEW, ChainId::new(11)]);
    lost.into_iter().for_each(|chain| world.add_empty_chain(chain));
    world.move_slots(slots(0, 0, TWO));
    let late = [HF, ONE].map(|to| (to, world.delivery(NEW, to)));
    world.ledgers.retain(|chain, _| !lost.contains(chain));
    let open = |world: &mut World, numbers: std::ops::Range<u32>| {
        let item = |number| {
            let name = format!("m{number}");
            let (account, name) = (world.merchant(&name), name.parse().unwrap());
            let open = OpenMerchant { account, name, asset: GBP, float: float(0, 0) };
            Item::Do(world.operation(Action::OpenMerchant(open)))
        };
        let items: Vec<_> = numbers.map(item).collect();
        let code = world.submit(HF, &items).last().unwrap().code;
        world.relay();
        code
    };
    let codes = [0..2_800, 2_800..5_600, 5_600..8_400].map(|it| open(&mut world, it));
    assert_eq!((codes[2], world.ledger(ONE).chains_needed()), (LimitReached, 6));
    for (version, code) in [(8, RegistryConflict), (9, StatusConflict)] {
        world.upgrade(HF, version);
        assert_eq!(world.order(ShapeChange::CancelChain(NEW)), code);
    }
    world.upgrade_running_chains(9);
    for chain in [lost[0], lost[1], lost[0]] {
        assert_eq!(world.order(ShapeChange::CancelChain(chain)), Committed);
    }
    assert_eq!(open(&mut world, 9_000..9_001), Committed);
    world.chains().into_iter().for_each(|chain| world.restart(chain));
    assert_eq!([ONE, TWO].map(|chain| world.ledger(chain).chains_needed()), [4, 4]);
    for (to, delivery) in late {
        assert_eq!(world.deliver(to, delivery), Err(InboxError::UnknownSource(NEW)));
    }
}

#[test]
fn no_chain_is_given_up_after_it_had_slots_or_during_a_hand_over() {
    for version in [8, 9] {
        let ((mut world, ..), empty) = (scene(), ChainId::new(11));
        [NEW, empty].into_iter().for_each(|chain| world.add_empty_chain(chain));
        world.upgrade_running_chains(version);
        [NEW, ONE].into_iter().for_each(|owner| world.move_slots(slots(0, 0, owner)));
        world.upgrade_running_chains(9);
        world.order_hand_over();
        let codes = [THREE, NEW, empty].map(|it| world.order(ShapeChange::CancelChain(it)));
        assert_eq!(codes, [RegistryConflict, RegistryConflict, StatusConflict]);
    }
}

#[test]
fn a_recall_awaits_and_lists_a_chain_only_once_it_has_slots() {
    for (gets_slots, code, count) in [(false, InsufficientFunds, 3), (true, Committed, 4)] {
        let (mut world, ann, shop) = scene();
        let bob = world.open("bob", TWO, 1);
        world.add_empty_chain(NEW);
        world.upgrade_running_chains(9);
        if gets_slots {
            let slot = ann.slot().unwrap().get();
            world.move_slots(slots(slot, slot, NEW));
            let income = world.payment(PaymentKind::Payment, ann, shop, 1);
            assert_eq!(world.follow(NEW, &income, &None), (NEW, Committed, false));
        }
        let payout = world.payment(PaymentKind::Payout, shop, bob, 1);
        world.pay_record(TWO, &payout);
        world.run_due_blocks(1_000);
        assert_eq!(world.ledger(TWO).payment(&payout.id).unwrap().code, code);
        let listed = world.ledger(HF).merchant(&shop).unwrap().chains;
        let listed: Vec<_> = listed.iter().map(|it| it.chain).collect();
        assert_eq!(listed, [ONE, TWO, THREE, NEW][..count]);
    }
}
