//! Runs with a charter pass every kind of resolution, and refuse what dishonest members and sponsors try.

use tributary_sim::scenario::Overrides;

use crate::coverage::reach;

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
/// These seeds reach all lines. Further ones run only if they no longer do.
const SEEDS: [u64; 4] = [47, 93, 21, 25];

#[test]
fn resolutions_pass_and_dishonest_members_are_refused() {
    let mut all = Vec::new();
    for (topic, lines) in [("charter", CHARTER), ("members", MEMBERS), ("signers", SIGNERS)] {
        all.extend(lines.iter().map(|line| format!("{topic}: {line}")));
    }
    reach(&all, SEEDS.into_iter().chain(20..50), |seed| Overrides {
        charter: true,
        growth: Some(seed % 4 == 0 || seed >= 47),
        sealing: Some(false),
        chains: Some(3),
        replicas: Some(3),
        faulty_ms: Some(24_000),
        ..Overrides::default()
    });
}
