//! Runs with a restore reach what they are there for.

use tributary_sim::run::run;
use tributary_sim::scenario::{Overrides, Scenario};

#[test]
fn nothing_comes_of_the_blocks_that_a_restore_has_lost() {
    let given = Overrides { restores: true, upgrades: Some(true), ..Overrides::default() };
    let given = Overrides { faulty_ms: Some(12_000), ..given };
    let mut never = vec![
        "restore: all nodes",
        "restore: forged epoch refused",
        "restore: lost header sent",
        "restore: refund of a lost payment",
        "refused: no epoch yet",
        "refused: other epoch",
    ];
    for seed in 1..=40 {
        let report = run(&Scenario::draw(seed, &given), false).unwrap();
        assert_eq!(report.failure, None, "seed {seed}");
        never.retain(|what| report.tally.of(what) == 0);
        if never.is_empty() {
            return;
        }
    }
    panic!("no seed reaches {never:?}");
}
