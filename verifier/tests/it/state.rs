//! What `--state` stops, and what it does not.

use tributary_chain::Header;
use tributary_ledger::proof::BlockProof;
use tributary_verifier::Proof;

use crate::world::{ADDED, HF, USER, World, header, time_of};

const REPLACED: &str = "signed by replaced validators of chain";
const WARNING: &str = "Its validators were replaced later";

/// Each of these proofs has valid signatures, so it holds without the state.
#[track_caller]
fn check(world: &World, proof: &Proof, code: i32, part: &str) -> String {
    world.write("proof", proof);
    world.says("genesis proof", 0, "verified");
    let before = std::fs::read(world.path("state")).ok();
    let said = world.says("genesis proof --state state", code, part);
    assert!(code == 0 || std::fs::read(world.path("state")).ok() == before, "it has learnt");
    said
}

#[test]
fn replaced_keys_sign_nothing_from_the_earliest_known_block_of_their_successors_on() {
    let world = World::new();
    let old = |header| world.block(header, &[0, 1]);
    assert!(!check(&world, &old(header(USER, 500)), 0, "").contains(WARNING));
    check(&world, &world.block(header(USER, 100), &[0, 1, 2, 3]), 0, "");
    check(&world, &old(header(USER, 100)), 1, REPLACED);
    check(&world, &old(Header { time: time_of(101), ..header(USER, 50) }), 1, REPLACED);
    check(&world, &old(Header { time: time_of(50), ..header(USER, 101) }), 1, REPLACED);
    check(&world, &old(header(USER, 99)), 0, WARNING);
    check(&world, &world.block(header(HF, 500), &[0]), 0, "");

    check(&world, &world.block(header(USER, 900), &[0, 1, 2, 3]), 0, "");
    check(&world, &old(header(USER, 100)), 1, REPLACED);
    check(&world, &world.block(header(USER, 80), &[0, 1, 2, 3]), 0, "");
    check(&world, &old(header(USER, 99)), 1, "block 80");

    check(&world, &world.block(header(USER, 1), &[0, 1, 2]), 0, WARNING);
    check(&world, &old(header(USER, 79)), 0, WARNING);
}

#[test]
fn replaced_keys_name_no_other_successors_and_unverified_successions_teach_nothing() {
    let world = World::new();
    let mut padded = world.certify(header(USER, 5), 0, &[0]);
    padded.certificate.successions =
        world.certify(header(HF, 5), 0, &[0, 9]).certificate.successions;
    check(&world, &Proof::Block(Box::new(padded)), 0, "");
    check(&world, &world.block(header(USER, 100), &[0, 1]), 0, "");
    for seeds in [&[0, 9][..], &[0, 9, 10, 11]] {
        check(&world, &world.block(header(USER, 200), seeds), 1, "set 1 of chain 1 is not the one");
    }
}

#[test]
fn replaced_keys_of_the_hf_chain_invent_no_chain_with_new_blocks() {
    let world = World::new();
    let on_added = |height, hf_seeds: &[u8], first| {
        let shape = Some(Box::new(world.shape(10, hf_seeds, first)));
        let block = world.certify(header(ADDED, height), 0, &[first]);
        Proof::Block(Box::new(BlockProof { shape, ..block }))
    };
    check(&world, &world.block(header(HF, 100), &[0, 1]), 0, "");
    check(&world, &on_added(200, &[0], 30), 1, "vouch for chain 3");
    check(&world, &on_added(50, &[0], 30), 0, WARNING);
    check(&world, &on_added(200, &[0, 1], 20), 0, "");
    check(&world, &on_added(5, &[0], 30), 1, "set 0 of chain 3 is not the one");
    assert!(!check(&world, &on_added(300, &[0], 20), 0, "").contains(WARNING));
}

#[test]
fn a_restore_is_remembered_and_undoes_the_changes_that_it_has_lost() {
    let world = World::new();
    check(&world, &world.block(header(USER, 30), &[0, 1]), 0, "");
    let lost = world.block(header(USER, 100), &[0, 1, 2]);
    check(&world, &lost, 0, "");
    let (first, body_root) = world.restore(50, 200, &[0]);
    world.write("first", &first);
    let restored = world.block(Header { body_root, ..header(USER, 120) }, &[0, 1]);
    check(&world, &restored, 1, "give --epochs");
    world.says("genesis proof --state state --epochs first", 0, "verified");
    check(&world, &lost, 1, "was lost when the cluster");
    check(&world, &world.block(header(USER, 40), &[0]), 1, REPLACED);

    let (second, body_root) = world.restore(50, 300, &[0]);
    world.write("second", &second);
    world.write("proof", &world.block(Header { body_root, ..header(USER, 60) }, &[0, 1, 7]));
    world.says("genesis proof --state state --epochs second", 0, "verified");
    world.write("proof", &restored);
    world.says("genesis proof --state state --epochs first", 1, "was lost when the cluster");
}

#[test]
fn replaced_keys_invent_no_restore() {
    let world = World::new();
    let (real, body_root) = world.restore(50, 60, &[0]);
    world.write("real", &real);
    world.write("invented", &world.restore(50, 999, &[0]).0);
    check(&world, &world.block(Header { body_root, ..header(HF, 100) }, &[0, 1]), 0, "");
    for (record, code) in [("invented", 1), ("real", 0), ("invented", 1)] {
        let part = if code == 0 { "verified" } else { "have not signed in its epoch" };
        world.says(&format!("genesis proof --state state --epochs {record}"), code, part);
    }
}

#[test]
fn a_state_that_cannot_be_used_stops_the_program() {
    let mut world = World::new();
    check(&world, &world.block(header(USER, 1), &[0]), 0, "");
    world.says("genesis proof --state missing/state", 3, "cannot lock");
    world.genesis.cluster = "other".to_owned();
    world.write("other", &world.genesis);
    world.says("other proof --state state", 3, "the state is of the cluster");
    std::fs::write(world.path("state"), "").unwrap();
    world.says("genesis proof --state state", 3, "holds no state of a verifier");
}
