//! Nothing that the operator has prepared outlasts the adoption.

use tributary_chain::InboxError;
use tributary_ledger::AdmissionError;

use super::*;

#[test]
fn every_member_signs_through_its_own_batches_and_a_planted_key_lapses() {
    let mut world = World::consortium();
    let adopt = CharterChange::Adopt(world.adoption()).into();
    assert_eq!(world.try_proposing(OTHER, &adopt), Unauthorized);
    let resolution = world.propose(&adopt, &[BANK, OTHER]);
    assert_eq!(world.cast(BANK, world.ballot(&resolution, true, &governing(THIRD))), Unauthorized);
    assert_eq!(world.enact(&adopt), Unauthorized);
    assert_eq!(world.vote(THIRD, &resolution, true), Committed);
    assert_eq!(world.enact(&add_key(OTHER, key(1).public())), Committed);
    assert_eq!(world.enact(&adopt), Committed);
    world.relay();
    for chain in world.chains() {
        let entries: Vec<_> = world.ledger(chain).registry().institutions().cloned().collect();
        assert_eq!(entries, ALL.map(|it| keys_of(it).entry()));
    }
    assert_eq!(world.ledger(HF).governance(None).unapproved, []);
    assert_eq!(world.enact(&adopt), Unauthorized);
}

#[test]
fn a_charter_that_cannot_work_or_does_not_fit_the_cluster_is_refused() {
    let mut world = World::consortium();
    let mut outcome = |change: fn(&mut Adoption)| {
        let mut adoption = world.adoption();
        change(&mut adoption);
        world.try_proposing(BANK, &CharterChange::Adopt(adoption).into())
    };
    assert_eq!(outcome(|it| it.requirements = Requirements::usual(4, 3)), Malformed);
    assert_eq!(outcome(|it| it.requirements = requirements(ActionClass::Assets, 0, 0)), Malformed);
    assert_eq!(outcome(|it| it.requirements = requirements(ActionClass::Rules, 3, 0)), Malformed);
    assert_eq!(
        outcome(|it| it.requirements = requirements(ActionClass::Recovery, 2, 0)),
        Malformed
    );
    assert_eq!(
        outcome(|it| it.members[1].member.governing_key = governing(BANK).public()),
        Malformed
    );
    let second_key = |it: &mut Adoption| {
        it.members.push(keys_of(BANK));
        it.members[3].member.governing_key = key(1).public();
    };
    assert_eq!(outcome(second_key), Malformed);
    assert_eq!(
        outcome(|it| it.members[1].member.governing_key = it.members[1].batch_keys[0]),
        RegistryConflict
    );
    assert_eq!(outcome(|it| it.members[1].batch_keys.push(key(1).public())), RegistryConflict);
    assert_eq!(outcome(|it| it.members.truncate(2)), RegistryConflict);
    assert_eq!(outcome(|it| it.validators[0].1 = it.validators[1].1), RegistryConflict);
    assert_eq!(outcome(|_| {}), Committed);
}

#[test]
fn an_order_of_the_operator_after_the_signatures_stops_the_adoption() {
    for order in [replacement(HF), slot_to(TWO), AdminAction::ChangeShape(adding(NEW))] {
        let mut world = World::consortium();
        let adopt = CharterChange::Adopt(world.adoption()).into();
        world.propose(&adopt, &ALL);
        assert_eq!([&order, &adopt].map(|it| world.enact(it)), [Committed, RegistryConflict]);
    }
}

#[test]
fn a_chain_whose_validators_change_while_the_charter_is_on_its_way_is_not_approved() {
    let steps: [fn(&mut World, ChainId); 3] = [|_, _| {}, World::decide, World::carry_out_change];
    let results = [
        (vec![0, 1, 2], Committed),
        (vec![0, 1, 2, 3], Unauthorized),
        (vec![1, 2, 3], Unauthorized),
    ];
    for (step, expected) in steps.into_iter().zip(results) {
        let mut world = World::consortium();
        assert_eq!(world.resolve(&CharterChange::Adopt(world.adoption()).into(), &ALL), Committed);
        assert_eq!(world.enact(&replacement(TWO)), Committed);
        step(&mut world, TWO);
        world.relay();
        assert!(world.ledger(TWO).charter().is_some());
        world.carry_out_change(TWO);
        let numbers = world.ledger(TWO).validators().numbers.clone();
        assert_eq!((numbers, world.resolve(&slot_to(TWO), &[BANK])), expected);
    }
}

#[test]
fn a_new_chain_gets_the_charter_and_the_rules_and_never_obeys_the_first_operator() {
    for has_lying_leader in [false, true] {
        let mut world = World::chartered();
        assert_eq!(
            world.resolve(&AdminAction::ChangeShape(adding(NEW)), &[BANK, OTHER]),
            Committed
        );
        world.start(NEW);
        let order = Item::Do(world.operation(replacement(NEW).into()));
        let admitted = world.ledger(NEW).admit_batch(&world.batch(NEW, BANK, &[order]));
        assert_eq!(admitted, Err(AdmissionError::NoRegistry));
        if has_lying_leader {
            assert_eq!(world.order_validators(NEW, change(NEW, Some(3), Some(0))), Committed);
            world.carry_out_change(NEW);
        }
        world.relay();
        assert_eq!(world.ledger(NEW).rules().version, 8);
        assert_eq!(world.order_validators(NEW, change(NEW, None, Some(1))), Unauthorized);
        assert_eq!(world.shape().added[0].status == ChainStatus::Active, !has_lying_leader);
        assert_eq!(world.resolve(&slot_to(NEW), &[THIRD]) == Committed, !has_lying_leader);
    }
}

#[test]
fn no_chain_hears_a_cancelled_one() {
    for is_planted in [true, false] {
        let mut world = if is_planted { World::consortium() } else { World::chartered() };
        let signers: &[_] = if is_planted { &[] } else { &[BANK, OTHER] };
        assert_eq!(world.resolve(&AdminAction::ChangeShape(adding(NEW)), signers), Committed);
        world.start(NEW);
        world.carry(HF, NEW).unwrap();
        world.carry(HF, ONE).unwrap();
        let deliveries = [HF, ONE].map(|chain| (chain, world.delivery(NEW, chain)));
        world.ledgers.remove(&NEW);
        let cancel = AdminAction::ChangeShape(ShapeChange::CancelChain(NEW));
        assert_eq!(world.resolve(&cancel, signers), Committed);
        world.relay();
        if is_planted {
            assert!(deliveries.iter().all(|(to, it)| world.ledger(*to).admit_delivery(it).is_ok()));
            world.adopt();
        }
        for (chain, delivery) in deliveries {
            let refused = world.block(chain, Vec::new(), vec![delivery]).deliveries;
            assert_eq!(refused, [Err(InboxError::UnknownSource(NEW))]);
        }
    }
}

#[test]
fn the_epochs_alone_do_not_open_a_new_chain_to_the_first_operator() {
    let mut world = World::chartered();
    world.restore_and_begin(&world.ledgers.clone(), 1);
    assert_eq!(world.resolve(&AdminAction::ChangeShape(adding(NEW)), &[BANK, OTHER]), Committed);
    world.start(NEW);
    let mut first = world.delivery(HF, NEW);
    first.tail =
        first.messages.split_off(1).iter().map(tributary_chain::channel::message_hash).collect();
    assert_eq!(world.deliver(NEW, first), Ok(1));
    let order = Item::Do(world.operation(replacement(NEW).into()));
    let admitted = world.ledger(NEW).admit_batch(&world.batch(NEW, BANK, &[order]));
    assert_eq!(admitted, Err(AdmissionError::NoRegistry));
}

#[test]
fn the_former_operator_thaws_a_chain_that_froze_on_the_charter() {
    let mut world = World::upgraded(2, Parameters::default());
    world.upgrade(HF, 9);
    world.act(HF, Action::Register(RegistryChange::Institution(keys_of(THIRD).entry())));
    assert_eq!(world.resolve(&CharterChange::Adopt(world.adoption()).into(), &ALL), Committed);
    world.freeze_as_second_release(HF, ONE);
    world.upgrade(ONE, 9);
    world.relay();
    assert_eq!(world.ledger(ONE).charter(), world.ledger(HF).charter());
    assert_eq!(world.ledger(TWO).rules_version(), 8);
}

#[test]
fn one_member_raises_a_new_chain_but_brings_no_account_under_later_rules() {
    let raise = |chain| SetRules { chain, version: 9, limits: None };
    for is_expecting in [false, true] {
        let mut world = World::chartered();
        let ann = world.open("ann", ONE, 5);
        assert_eq!(world.resolve(&AdminAction::ChangeShape(adding(NEW)), &ALL), Committed);
        world.start(NEW);
        world.relay();
        assert_eq!(world.resolve(&slot_to(NEW), &ALL), Committed);
        assert_eq!(world.act_as(ONE, OTHER, Action::SetRules(raise(ONE))), Unauthorized);
        if is_expecting {
            world.carry(HF, NEW).unwrap();
        }
        let code = world.act_as(NEW, OTHER, Action::SetRules(raise(NEW)));
        assert_eq!(code, if is_expecting { Unauthorized } else { Committed });
        world.relay();
        assert_eq!(world.ledger(NEW).account(&ann).is_some(), is_expecting);
        assert_eq!(world.resolve(&AdminAction::SetRules(raise(HF)), &ALL), Committed);
        for _ in 0..20 {
            world.advance(1_000);
            world.settle();
        }
        assert!(world.ledger(NEW).account(&ann).is_some());
        // Of these, the adoption came with version 8.
        let (all, older) = (world.ledger(HF).acts(0), world.ledger(HF).acts_for(7, 1));
        assert_eq!(older, all[2..]);
    }
}
