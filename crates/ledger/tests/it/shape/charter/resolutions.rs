//! A resolution allows exactly its action, once, and only while it is valid.

use tributary_types::Hash;

use super::*;

#[test]
fn no_member_acts_alone_and_two_act_once() {
    let mut world = World::chartered();
    let actions = [
        asset(),
        AdminAction::SetRules(SetRules { chain: TWO, version: 8, limits: None }),
        replacement(ONE),
        replacement(HF),
        AdminAction::ChangeShape(adding(NEW)),
        AdminAction::ChangeShape(ShapeChange::CancelChain(NEW)),
        CharterChange::Amend(requirements(ActionClass::Slots, 2, 0)).into(),
        CharterChange::Admit(keys_of(InstitutionId::new(10))).into(),
    ];
    for action in &actions {
        assert_eq!(world.enact(action), Unauthorized, "{action:?}");
        let resolution = world.propose(action, &[BANK, BANK]);
        assert_eq!(world.enact(action), Unauthorized, "{action:?}");
        assert_eq!(world.vote(THIRD, &resolution, true), Committed);
        assert_eq!(world.enact(action), Committed, "{action:?}");
        ALL.into_iter().for_each(|member| _ = world.vote(member, &resolution, true));
        assert_eq!(world.enact(action), Unauthorized, "{action:?}");
        let act = world.ledger(action.chain(HF)).acts(0).pop().unwrap();
        assert_eq!((&act.action, act.signers), (action, vec![BANK, THIRD]));
    }
    assert_eq!(world.try_proposing(InstitutionId::new(10), &slot_to(TWO)), Committed);
}

#[test]
fn altered_foreign_and_expired_ballots_are_refused() {
    let mut world = World::chartered();
    let resolution = world.propose(&asset(), &[BANK]);
    let real = world.ballot(&resolution, true, &governing(OTHER));
    let with = |resolution| Ballot { resolution, ..real.clone() };
    for forged in [
        with(Resolution { actions: vec![replacement(HF)], ..resolution.clone() }),
        with(Resolution { expires: resolution.expires.plus_ms(1), ..resolution.clone() }),
        Ballot { approves: false, ..real.clone() },
        Ballot { governing_key: governing(THIRD).public(), ..real.clone() },
        Ballot::sign(&Hash::ZERO, HF, resolution.clone(), true, &governing(OTHER)),
        world.ballot(&resolution, true, &institution_key(OTHER)),
    ] {
        assert_eq!(world.cast(OTHER, forged), Unauthorized);
    }
    assert_eq!(world.cast(OTHER, Ballot { chain: ONE, ..real.clone() }), Malformed);
    let twice = Resolution { actions: vec![asset(), replacement(HF)], ..resolution.clone() };
    assert_eq!(world.vote(OTHER, &twice, true), Malformed);
    assert_eq!(world.cast(BANK, real.clone()), Committed);
    assert_eq!(world.enact(&replacement(HF)), Unauthorized);
    world.advance(10 * RECOVERY_MS);
    assert_eq!([world.enact(&asset()), world.cast(OTHER, real)], [Unauthorized; 2]);
}

#[test]
fn a_delay_begins_with_the_deciding_approval_and_cannot_be_amended_away() {
    let mut world = World::chartered();
    let amend =
        |delay_ms| CharterChange::Amend(requirements(ActionClass::Assets, 2, delay_ms)).into();
    assert_eq!(world.resolve(&amend(5_000), &[BANK, OTHER]), Committed);
    let resolution = world.propose(&asset(), &[BANK]);
    world.advance(9_000);
    world.propose(&amend(0), &[BANK, OTHER]);
    world.vote(OTHER, &resolution, true);
    world.advance(4_999);
    assert_eq!([asset(), amend(0)].map(|it| world.enact(&it)), [Unauthorized; 2]);
    world.advance(1);
    assert_eq!([asset(), amend(0)].map(|it| world.enact(&it)), [Committed; 2]);
}

#[test]
fn an_objection_is_final() {
    let mut world = World::chartered();
    let resolution = world.propose(&asset(), &[BANK, OTHER]);
    assert_eq!(world.vote(OTHER, &resolution, false), Committed);
    assert_eq!(world.vote(OTHER, &resolution, true), RegistryConflict);
    assert_eq!(world.enact(&asset()), Unauthorized);
    world.vote(THIRD, &resolution, true);
    assert_eq!(world.enact(&asset()), Committed);
}

#[test]
fn an_amendment_and_a_restore_end_open_resolutions() {
    let mut world = World::chartered();
    world.propose(&asset(), &ALL);
    let amend = CharterChange::Amend(requirements(ActionClass::Slots, 2, 0)).into();
    assert_eq!([world.resolve(&amend, &ALL), world.enact(&asset())], [Committed, Unauthorized]);
    let resolution = world.propose(&asset(), &[BANK, OTHER]);
    world.restore_and_begin(&world.ledgers.clone(), 1);
    assert_eq!([world.vote(THIRD, &resolution, true), world.enact(&asset())], [Unauthorized; 2]);
    assert_eq!(world.resolve(&asset(), &ALL), Committed);
}

#[test]
fn a_member_fills_only_its_own_room_and_can_still_change_its_keys() {
    let mut world = World::chartered();
    let order = slot_to(ONE);
    let mut acts = 1;
    while world.try_proposing(BANK, &order) == Committed {
        assert_eq!(world.enact(&order), Committed);
        acts += 1;
    }
    assert_eq!(world.try_proposing(BANK, &order), LimitReached);
    assert!((160..170).contains(&acts), "{acts}");
    assert_eq!(world.resolve(&order, &[OTHER]), Committed);
    assert_eq!(world.resolve(&add_key(BANK, key(1).public()), &[BANK]), Committed);
    world.restart_from_all_pages(HF);
    assert_eq!(world.ledger(HF).acts(2).len(), acts);
    world.advance(DAY_MS);
    while world.tick(HF).header.time < world.now {}
    assert_eq!(world.resolve(&order, &[BANK]), Committed);
}
