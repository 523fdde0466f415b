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
