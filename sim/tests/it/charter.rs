//! Runs with a charter pass every kind of resolution, and refuse what dishonest members and sponsors try.

use tributary_sim::run::run;
use tributary_sim::scenario::{Overrides, Scenario};

/// Lines of the tally, without their `charter:`.
const CHARTER: &[&str] = &[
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
    "resolved, suspension",
    "resolved, reinstatement",
    "resolved, removal",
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
    "action refused, without the successor",
    "ballot repeated",
    "ballot refused, altered",
    "ballot refused, expired",
    "ballot refused, other charter",
    "ballot refused, suspended",
    "proposal refused, cannot be met",
];
/// The same for `members:`.
const MEMBERS: &[&str] = &[
    "successor acts",
    "money may go back",
    "refused, suspended",
    "refused, payee suspended",
    "refused, payee has left",
    "refused, no successor",
    "refused, successor issues",
    "refused, successor opens or holds",
];
/// The same for `signers:`.
const SIGNERS: &[&str] = &[
    "paid",
    "changed",
    "moved",
    "a chain with older rules is asked for room",
    "a replay pays nothing",
    "objection through another institution",
    "reset completed",
    "reset refused, not allowed",
    "reset refused, too early",
    "order refused, held back",
    "refused, too few",
    "refused, repeated",
    "refused, foreign",
    "refused, altered",
    "refused, expired",
    "refused, key kept too briefly",
];
/// These seeds reach all lines, each with or without growth. Further ones run only if they no longer do.
const SEEDS: [(u64, bool); 4] = [(22, false), (47, true), (93, true), (110, true)];

#[test]
fn resolutions_pass_and_dishonest_members_are_refused() {
    let mut never = Vec::new();
    for (topic, lines) in [("charter", CHARTER), ("members", MEMBERS), ("signers", SIGNERS)] {
        never.extend(lines.iter().map(|line| format!("{topic}: {line}")));
    }
    for (seed, growth) in SEEDS.into_iter().chain((20..50).map(|seed| (seed, seed % 4 == 0))) {
        let given = Overrides {
            charter: true,
            growth: Some(growth),
            sealing: Some(false),
            chains: Some(3),
            replicas: Some(3),
            faulty_ms: Some(24_000),
            ..Overrides::default()
        };
        let scenario = Scenario::draw(seed, &given);
        let report = run(&scenario, false).unwrap();
        assert_eq!(report.failure, None, "{}", scenario.command(&given));
        never.retain(|line| report.tally.of(line) == 0);
        if never.is_empty() {
            return;
        }
    }
    panic!("no seed reaches {never:?}");
}
