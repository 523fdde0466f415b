//! Runs with tiny sealed pages reach what they are there for.

use std::ops::RangeInclusive;

use tributary_sim::run::run;
use tributary_sim::scenario::{Overrides, Scenario};

/// Runs these seeds until each line of the tally has been counted.
fn reach(mut never: Vec<&str>, growth: bool, seeds: RangeInclusive<u64>) {
    let given = Overrides { growth: Some(growth), sealing: Some(true), ..Overrides::default() };
    for seed in seeds {
        let report = run(&Scenario::draw(seed, &given), false).unwrap();
        assert_eq!(report.failure, None, "seed {seed}");
        never.retain(|what| report.tally.of(what) == 0);
        if never.is_empty() {
            return;
        }
    }
    panic!("no seed reaches {never:?}");
}

#[test]
fn pages_answer_and_take_room_until_they_are_dropped() {
    let wanted = vec![
        "sealed: page of keys",
        "sealed: page of references",
        "sealed: page of refunded sums",
        "sealed: page dropped",
        "sealed: a key answers",
        "sealed: a reference answers",
        "sealed: a key is new although a page has it",
        "sealed: a refunded sum counts",
        "sealed: the newest of several sums counts",
        "sealed: no room until a page is dropped",
        "sealed: room only because references are apart",
    ];
    reach(wanted, false, 1..=30);
}

#[test]
fn slots_with_pages_leave_and_return_and_their_moves_are_repeated() {
    let wanted = vec![
        "sealed: keys are copied for a move",
        "sealed: refunded sums are copied for a move",
        "sealed: a key answers after a move",
        "sealed: a slot returned to its old pages",
        "sealed: a group stays after its copy",
        "sealed: a copied sum replaces an older one",
        "sealed: a key of older rules answers",
        "growth: order aborted",
    ];
    reach(wanted, true, 1..=30);
}
