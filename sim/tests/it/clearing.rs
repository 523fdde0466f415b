//! Runs with clearing reach every kind of refusal, wire and window, also with growth, a charter or a restore.

use tributary_sim::scenario::Overrides;

use crate::coverage::reach;

/// Lines of the tally.
const LINES: &[&str] = &[
    "charter: resolved, clearing",
    "clearing: a cover is used up exactly",
    "clearing: a drained chain has no share",
    "clearing: a reservation moves",
    "clearing: an existing asset is covered",
    "clearing: claim released",
    "clearing: cover added",
    "clearing: cover removed",
    "clearing: creditor paid",
    "clearing: debtor has paid",
    "clearing: headroom recalled",
    "clearing: lost wire entered",
    "clearing: no headroom, HF chain",
    "clearing: no headroom, behind another",
    "clearing: no headroom, hold",
    "clearing: no headroom, payment",
    "clearing: no headroom, split",
    "clearing: no headroom, supply",
    "clearing: no headroom, transfer",
    "clearing: no headroom, until it is recalled",
    "clearing: no headroom, waiting refund",
    "clearing: not enforced, positions unknown",
    "clearing: not enforced, too little cover",
    "clearing: opening position entered",
    "clearing: refused, key of another wire",
    "clearing: refused, not the agent",
    "clearing: refused, not the issuer",
    "clearing: released claim added to the cover",
    "clearing: resumed after a restore",
    "clearing: settled by cover",
    "clearing: supply lowered",
    "clearing: upgrades a chain",
    "clearing: window closed by order",
    "clearing: window closed by the clock",
    "clearing: wire repeated",
    "clearing: within the share",
];
/// These seeds reach all lines. Further ones run only if they no longer do.
const SEEDS: [u64; 3] = [118, 100, 115];

#[test]
fn no_debt_exceeds_its_cover_and_every_window_is_exact() {
    reach(LINES, SEEDS.into_iter().chain(100..140), |seed| Overrides {
        clearing: true,
        growth: matches!(seed % 4, 1 | 2).then_some(true),
        charter: seed % 4 == 2,
        restores: seed % 4 == 3,
        chains: Some(3),
        replicas: Some(3),
        faulty_ms: Some(16_000),
        ..Overrides::default()
    });
}
