//! Runs with a restore reach what they are there for.

use tributary_sim::scenario::Overrides;

use crate::coverage::reach;

#[test]
fn nothing_comes_of_the_blocks_that_a_restore_has_lost() {
    let given = Overrides { restores: true, upgrades: Some(true), ..Overrides::default() };
    let given = Overrides { faulty_ms: Some(12_000), ..given };
    let lines = [
        "restore: all nodes",
        "restore: forged epoch refused",
        "restore: lost header sent",
        "restore: refund of a lost payment",
        "refused: no epoch yet",
        "refused: other epoch",
    ];
    reach(&lines, 1..=40, |_| given.clone());
}

#[test]
fn a_restore_meets_moves_sealed_pages_and_a_charter() {
    let given = Overrides {
        restores: true,
        last_rules: Some(9),
        growth: Some(true),
        sealing: Some(true),
        charter: true,
        chains: Some(3),
        faulty_ms: Some(12_000),
        ..Overrides::default()
    };
    let lines = ["restore: during a move", "restore: sealed pages", "restore: under a charter"];
    reach(&lines, 1..=40, |_| given.clone());
}
