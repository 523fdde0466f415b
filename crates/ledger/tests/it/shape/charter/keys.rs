//! A member's keys are its own, except for a recovery.

use super::*;

fn recovery(institution: InstitutionId) -> AdminAction {
    let member = Member { governing_key: key(1).public(), ..keys_of(institution).member };
    CharterChange::Recover(MemberKeys {
        member,
        batch_keys: vec![key(2).public()],
        cas: vec![ca(9)],
    })
    .into()
}

fn new_governing_key(institution: InstitutionId, key: PublicKey) -> AdminAction {
    CharterChange::ReplaceKey(InstitutionKey { institution, key }).into()
}

#[test]
fn only_its_governing_key_changes_the_keys_of_a_member() {
    let mut world = World::chartered();
    assert_eq!(
        world.resolve(&add_key(OTHER, governing(OTHER).public()), &[OTHER]),
        RegistryConflict
    );
    let new = key(1).public();
    for action in [add_key(OTHER, new), revoke_key(OTHER, new), new_governing_key(OTHER, new)] {
        assert_eq!([BANK, THIRD].map(|it| world.try_proposing(it, &action)), [Unauthorized; 2]);
        assert_eq!(world.act_as(HF, OTHER, action.clone().into()), Unauthorized);
        assert_eq!(world.resolve(&action, &[OTHER]), Committed);
    }
    assert_eq!(world.try_proposing(OTHER, &asset()), Unauthorized);
}

#[test]
fn no_old_resolution_brings_a_revoked_key_back() {
    let mut world = World::chartered();
    let add = add_key(OTHER, key(1).public());
    let held_back = world.draft(&add);
    let recorded = [(); 2].map(|()| world.propose(&add, &[OTHER]));
    assert_eq!(world.enact(&add), Committed);
    assert_eq!(world.resolve(&revoke_key(OTHER, key(1).public()), &[OTHER]), Committed);
    for resolution in recorded.iter().chain([&held_back]) {
        world.vote(OTHER, resolution, true);
        assert_eq!(world.enact(&add), Unauthorized);
    }
}

#[test]
fn two_keys_of_one_member_count_once() {
    let mut world = World::chartered();
    let resolution = world.propose(&asset(), &[BANK]);
    assert_eq!(world.resolve(&new_governing_key(BANK, key(1).public()), &[BANK]), Committed);
    assert_eq!(world.cast(BANK, world.ballot(&resolution, true, &key(1))), Committed);
    assert_eq!(world.enact(&asset()), Unauthorized);
    world.vote(OTHER, &resolution, true);
    assert_eq!(world.enact(&asset()), Committed);
}

#[test]
fn a_recovery_waits_for_a_veto_and_no_other_member_can_spoil_it() {
    let (mut world, recover) = (World::chartered(), recovery(THIRD));
    let copies = [(); 2].map(|()| world.propose(&recover, &[BANK, OTHER]));
    assert_eq!(world.vote(THIRD, &copies[0], false), Committed);
    world.advance(RECOVERY_MS);
    assert_eq!(world.enact(&recover), Unauthorized);

    assert_eq!(world.resolve(&recover, &[BANK, OTHER]), Unauthorized);
    for squat in [add_key(OTHER, key(1).public()), new_governing_key(OTHER, key(2).public())] {
        assert_eq!(world.try_proposing(OTHER, &squat), RegistryConflict);
    }
    world.advance(RECOVERY_MS);
    assert_eq!(world.enact(&recover), Committed);
    world.relay();
    assert_eq!(world.ledger(ONE).registry().institution(THIRD).unwrap().keys, [key(2).public()]);
}

#[test]
fn an_institution_that_the_adoption_left_out_gets_keys_only_after_the_delay() {
    let mut world = World::consortium();
    world.enact(&revoke_key(THIRD, institution_key(THIRD).public()));
    let mut adoption = world.adoption();
    adoption.members.truncate(2);
    assert_eq!(world.resolve(&CharterChange::Adopt(adoption).into(), &[BANK, OTHER]), Committed);
    assert_eq!(
        world.try_proposing(BANK, &CharterChange::Admit(keys_of(THIRD)).into()),
        RegistryConflict
    );
    assert_eq!(world.resolve(&recovery(THIRD), &[BANK, OTHER]), Unauthorized);
    world.advance(RECOVERY_MS);
    assert_eq!(world.enact(&recovery(THIRD)), Committed);
    assert_eq!(world.ledger(HF).charter().unwrap().members.len(), 3);
}
