//! A cluster begins under the rules of release 0.2, is upgraded during the faults, and then has all
//! features at once.

use tributary_sim::run::run;
use tributary_sim::scenario::{Engine, Overrides, Scenario};

/// A line of the tally for each feature.
const LINES: [&str; 9] = [
    "rules: upgraded from 7",
    "charter: adopted",
    "clearing: within the share",
    "exchange: one quote",
    "orders: customer blocked",
    "growth: account moved",
    "sealed: a key answers",
    "purposes: exits",
    "purposes: backups",
];

const SEEDS_MAX: u64 = 20;

/// One run must reach all lines. Later seeds run only if `first_seed` does not.
fn check(engine: Engine, first_seed: u64, further_lines: &[&str]) {
    let given = Overrides {
        engine,
        first_rules: Some(7),
        last_rules: Some(9),
        growth: Some(true),
        sealing: Some(true),
        charter: true,
        clearing: true,
        policies: true,
        exchanges: true,
        chains: Some(3),
        faulty_ms: Some(30_000),
        ..Overrides::default()
    };
    for seed in first_seed..first_seed + SEEDS_MAX {
        let scenario = Scenario::draw(seed, &given);
        let (report, command) = (run(&scenario, false).unwrap(), scenario.command(&given));
        assert_eq!(report.failure, None, "{command}");
        let never: Vec<_> =
            LINES.iter().chain(further_lines).filter(|line| report.tally.of(line) == 0).collect();
        if never.is_empty() {
            return;
        }
        println!("{command} never reaches {never:?}");
    }
    panic!("no run has all features");
}

#[test]
fn under_raft() {
    check(Engine::Raft, 1, &[]);
}

#[test]
fn with_a_switch_to_bft() {
    check(Engine::Switch, 2, &["bft: block"]);
}
