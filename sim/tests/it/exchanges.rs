//! Runs with exchanges reach every kind of path, end and refusal, also with growth, policies, clearing and BFT.

use tributary_sim::scenario::{Engine, Overrides};

use crate::coverage::reach;

/// Lines of the tally.
const LINES: &[&str] = &[
    "dealers: allowed by the operator",
    "dealers: key refused, not own merchants",
    "dealers: key revoked",
    "dealers: key set",
    "dealers: reach a joining chain",
    "exchange: a float is requested",
    "exchange: a return has come back",
    "exchange: follows its payee",
    "exchange: has a fee",
    "exchange: has arrived",
    "exchange: has come back",
    "exchange: its payee has come",
    "exchange: no headroom, dealer",
    "exchange: no headroom, payer",
    "exchange: one quote",
    "exchange: payout",
    "exchange: refund",
    "exchange: refused, a dealer's rule",
    "exchange: refused, another institution",
    "exchange: refused, dealer unavailable",
    "exchange: refused, dealer without a key",
    "exchange: refused, float too low",
    "exchange: refused, invalid proof",
    "exchange: refused, key of other quotes",
    "exchange: refused, no path for the record",
    "exchange: refused, not refundable",
    "exchange: refused, payee frozen",
    "exchange: refused, plain refund of a leg",
    "exchange: refused, quote expired",
    "exchange: refused, quote too long",
    "exchange: refused, quote used",
    "exchange: refused, quote used and sealed",
    "exchange: refused, quote used before a move",
    "exchange: refused, refund above the rest",
    "exchange: refused, refunds wait for the float",
    "exchange: refused, the payee's rule",
    "exchange: refused, the payer's rule",
    "exchange: refused, too little money",
    "exchange: refused, wrong signature",
    "exchange: return",
    "exchange: three quotes",
    "exchange: to a customer",
    "exchange: to a merchant",
    "exchange: two quotes",
];
/// These seeds reach all lines. Further ones run only if they no longer do.
const SEEDS: [u64; 3] = [2, 5, 29];

#[test]
fn a_quote_pays_once_and_all_legs_end_alike_through_faults_and_moves() {
    reach(LINES, SEEDS.into_iter().chain(1..90), |seed| Overrides {
        exchanges: true,
        growth: Some(seed % 3 != 0),
        sealing: Some(seed % 3 == 1),
        policies: seed % 3 == 2,
        clearing: seed % 3 == 2,
        engine: if seed % 3 == 0 { Engine::Bft } else { Engine::Raft },
        chains: Some(3),
        replicas: Some(if seed % 3 == 0 { 4 } else { 3 }),
        faulty_ms: Some(if seed % 3 == 0 { 10_000 } else { 16_000 }),
        ..Overrides::default()
    });
}
