//! Chain one has more validators than chain two. The other institution runs the first two of them.

use tributary_chain::EngineKind;
use tributary_chain::engine::ProposerTerm;
use tributary_chain::succession::{ValidatorOrder, ValidatorStep};
use tributary_chain::topology::{ProcessKind, TopologyChange};

use super::*;
use crate::shape::topology::{process, shard};

fn with_validators(count: u16, upgraded: &[ChainId]) -> World {
    let mut world = World::chartered();
    (3..count).for_each(|number| reconfigure(&mut world, change(ONE, Some(number), None)));
    resolve_version_9(&mut world, upgraded);
    world
}

fn reconfigure(world: &mut World, order: ValidatorOrder) {
    let action = AdminAction::ChangeValidators(ChangeValidators { chain: ONE, order });
    assert_eq!(world.resolve(&action, &[BANK, THIRD]), Committed);
    world.carry_out_change(ONE);
    world.relay();
}

fn threshold(world: &World, action: &AdminAction) -> u16 {
    world.ledger(HF).needed(action).unwrap().requirement.threshold
}

fn state(world: &mut World, member: InstitutionId, node: &str) {
    let nodes = [0, 1].map(|it| (validator_key(ONE, it).public(), node.parse().unwrap()));
    assert_eq!(world.act_as(HF, member, Action::StateNodes(nodes.into())), Committed);
}

#[test]
fn a_move_to_fewer_validators_needs_the_threshold_and_the_way_back_does_not() {
    let mut world = with_validators(5, &[]);
    assert_eq!(threshold(&world, &slot_to(TWO)), 1);
    resolve_version_9(&mut world, &[ONE, TWO, HF]);
    let reversed = AdminAction::ChangeShape(moving(slots(9, 0, TWO), 1));
    assert_eq!(world.resolve(&reversed, &[BANK]), Malformed);
    assert_eq!(world.resolve(&slot_to(TWO), &[BANK]), Unauthorized);
    assert_eq!(world.resolve(&slot_to(TWO), &[BANK, THIRD]), Committed);
    let orders = [ShapeChange::PauseMove(1), ShapeChange::ResumeMove(1)];
    assert_eq!(orders.map(|it| threshold(&world, &AdminAction::ChangeShape(it))), [1, 2]);
    world.relay();
    assert_eq!(world.resolve(&slot_to(ONE), &[BANK]), Committed);
    world.carry(HF, ONE).unwrap();
    world.carry(ONE, HF).unwrap();
    let abort = AdminAction::ChangeShape(ShapeChange::AbortMove(2));
    assert_eq!(world.resolve(&abort, &[BANK]), Committed);
    assert_eq!([ONE, TWO].map(|it| threshold(&world, &slot_to(it))), [1, 2], "it still lands");
}

#[test]
fn one_vote_for_a_move_does_not_outlast_the_givers_switch_to_bft() {
    let mut world = with_validators(4, &[TWO, HF]);
    assert_eq!(threshold(&world, &slot_to(TWO)), 2, "the giver has not reported its engine");
    resolve_version_9(&mut world, &[ONE]);
    assert_eq!(threshold(&world, &slot_to(TWO)), 1);
    world.propose(&slot_to(TWO), &[BANK]);
    reconfigure(&mut world, ValidatorOrder::Engine(EngineKind::Bft));
    assert_eq!(world.enact(&slot_to(TWO)), Unauthorized);
    world.step(ONE, ValidatorStep::StartBft(ProposerTerm { proposer: 3, term: 5 }));
    world.relay();
    assert_eq!(world.enact(&slot_to(TWO)), Unauthorized);
}

#[test]
fn only_the_successors_statement_holds_a_removal_up() {
    for (count, member, expected) in [
        (4, None, Committed),
        (4, Some(OTHER), Committed),
        (4, Some(THIRD), Committed),
        (4, Some(BANK), RegistryConflict),
        (5, Some(BANK), Committed),
    ] {
        let mut world = with_validators(count, &[HF]);
        if let Some(member) = member {
            state(&mut world, member, "other-a");
        }
        let outcome = world.resolve(&removal(OTHER, BANK), &[BANK, OTHER]);
        assert_eq!(outcome, expected, "{count} validators, stated by {member:?}");
        world.restart(HF);
    }
}

#[test]
fn a_removal_waits_until_every_chain_keeps_its_quorum_also_if_the_leaver_unlists_itself() {
    let (mut world, remove) = (with_validators(4, &[ONE, TWO, HF]), removal(OTHER, BANK));
    let nodes = [
        shard("other-a", &[(ONE, 0)]),
        shard("other-b", &[(ONE, 1)]),
        shard("bank-a", &[(ONE, 2), (TWO, 0)]),
        process("bank-hf", ProcessKind::HfAggregator, &[(HF, 0)]),
    ];
    assert_eq!(world.resolve(&world.putting(&nodes, &[]).into(), &[BANK, THIRD]), Committed);
    assert_eq!(world.resolve(&remove, &[BANK, OTHER]), RegistryConflict);
    state(&mut world, BANK, "bank-a");
    assert_eq!(world.enact(&remove), RegistryConflict, "the topology comes first");
    state(&mut world, BANK, "other-a");
    let unlist = TopologyChange { member: Some(OTHER), ..world.putting(&[], &["other-a"]) };
    assert_eq!(world.resolve(&unlist.into(), &[OTHER]), Committed);
    assert_eq!(world.enact(&remove), RegistryConflict);
    reconfigure(&mut world, change(ONE, Some(4), Some(0)));
    assert_eq!(world.enact(&remove), Committed);
}
