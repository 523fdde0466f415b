//! Runs with a charter pass every kind of resolution, and refuse what dishonest members try.

use tributary_sim::run::run;
use tributary_sim::scenario::{Overrides, Scenario};

/// Lines of the tally, without their `charter:`.
const WANTED: &[&str] = &[
    "adopted",
    "confirmed",
    "upgrades a chain",
    "resolved, asset",
    "resolved, rules",
    "resolved, own batch key",
    "resolved, governing key",
    "resolved, amendment",
    "resolved, recovery",
    "resolved, trust list",
    "resolved, new chain",
    "resolved, slots",
    "resolved, validators",
    "veto",
    "batch with the planted key",
    "approval with a second key",
    "action refused, no proposal",
    "action refused, too few approvals",
    "action refused, too early",
    "action refused, used",
    "ballot repeated",
    "ballot refused, altered",
    "ballot refused, expired",
    "ballot refused, other charter",
    "proposal refused, cannot be met",
];
/// These seeds reach all lines, each with or without growth. Further ones run only if they no longer do.
const SEEDS: [(u64, bool); 4] = [(5, false), (18, false), (1, true), (5, true)];

#[test]
fn resolutions_pass_and_dishonest_members_are_refused() {
    let mut never = WANTED.to_vec();
    for (seed, growth) in SEEDS.into_iter().chain((20..50).map(|seed| (seed, seed % 4 == 0))) {
        let given = Overrides {
            charter: true,
            growth: Some(growth),
            sealing: Some(false),
            chains: Some(3),
            replicas: Some(3),
            faulty_ms: Some(12_000),
            ..Overrides::default()
        };
        let scenario = Scenario::draw(seed, &given);
        let report = run(&scenario, false).unwrap();
        assert_eq!(report.failure, None, "{}", scenario.command(&given));
        never.retain(|what| report.tally.of(&format!("charter: {what}")) == 0);
        if never.is_empty() {
            return;
        }
    }
    panic!("no seed reaches {never:?}");
}
