//! Short runs under BFT and across the switch, with faults and Byzantine validators.

use clap::ValueEnum;
use tributary_sim::profile::Profile;
use tributary_sim::run::run;
use tributary_sim::scenario::{Attack, Engine, Overrides, Scenario};

use crate::coverage::reach;

const SEEDS_MAX: u64 = 12;

fn short(engine: Engine, replicas: u16) -> Overrides {
    Overrides {
        engine,
        replicas: Some(replicas),
        chains: Some(2),
        faulty_ms: Some(12_000),
        growth: Some(false),
        sealing: Some(false),
        ..Overrides::default()
    }
}

/// Runs seeds without a violation until all these lines of the tally have occurred.
#[track_caller]
fn reaches(given: &Overrides, lines: &[&str]) {
    reach(lines, 1..=SEEDS_MAX, |_| given.clone());
}

#[test]
fn four_validators_survive_every_attack_among_other_faults() {
    let attacks = Attack::value_variants().to_vec();
    let lines = [
        "byzantine: twin starts",
        "byzantine: second proposal",
        "byzantine: message withheld",
        "byzantine: false decision",
        "byzantine: votes reused",
        "byzantine: spoiled copy submitted",
        "byzantine: false receipts",
        "byzantine: false read",
        "bft: message refused",
        "bft: read confirmed",
        "router: a reply is not believed",
    ];
    reaches(&Overrides { attacks, ..short(Engine::Bft, 4) }, &lines);
}

#[test]
fn seven_validators_survive_two_twins_and_crashes() {
    let (attacks, profile) = (vec![Attack::Twins], Profile::named("crash"));
    reaches(&Overrides { attacks, profile, ..short(Engine::Bft, 7) }, &["byzantine: twin starts"]);
}

#[test]
fn a_lost_disk_is_recovered_from_a_snapshot() {
    let given =
        Overrides { byzantine: Some(0), profile: Profile::named("disk"), ..short(Engine::Bft, 4) };
    reaches(&given, &["disk recovered", "streamed snapshot: fetched"]);
}

#[test]
fn chains_of_three_grow_and_switch_under_a_charter() {
    let given = Overrides { charter: true, ..short(Engine::Switch, 3) };
    reaches(&given, &["validators: addition completed", "bft: block"]);
}

#[test]
fn a_member_from_the_time_of_raft_lies_from_the_switch_on() {
    let attacks = vec![Attack::Twins, Attack::Equivocate];
    let given =
        Overrides { attacks, lean: true, faulty_ms: Some(40_000), ..short(Engine::Switch, 4) };
    let lines = [
        "byzantine: twin starts",
        "byzantine: second vote",
        "bft: failed round",
        "bft: fault during a vote",
    ];
    reaches(&given, &lines);
}

#[test]
fn slots_move_and_validators_change() {
    let given = Overrides { growth: Some(true), ..short(Engine::Bft, 4) };
    reaches(&given, &["growth: group moved", "validators: change completed"]);
}

#[test]
fn nothing_comes_of_the_votes_that_a_restore_has_lost() {
    let given = Overrides { restores: true, byzantine: Some(1), ..short(Engine::Bft, 4) };
    reaches(&given, &["restore: lost vote sent"]);
}

#[test]
fn a_seed_with_attacks_gives_the_same_run_twice() {
    let given = Overrides { byzantine: Some(1), faulty_ms: Some(6_000), ..short(Engine::Bft, 4) };
    let scenario = Scenario::draw(1, &given);
    assert_eq!(run(&scenario, false).unwrap(), run(&scenario, false).unwrap());
}
