//! Runs with policies reach every kind of refusal, fee and order, also with growth, a charter, clearing and BFT.

use tributary_sim::scenario::{Engine, Overrides};

use crate::coverage::reach;

/// Lines of the tally.
const LINES: &[&str] = &[
    "charter: resolved, compliance",
    "orders: a blocked account cannot pay",
    "orders: a blocked account is not paid",
    "orders: a blocked account stays open",
    "orders: blocked money funds no proxy",
    "orders: customer blocked",
    "orders: customer's amount blocked",
    "orders: customer's block lifted",
    "orders: merchant blocked",
    "orders: merchant's amount blocked",
    "orders: merchant's block lifted",
    "orders: moved",
    "orders: refused, another institution",
    "orders: refused, another regulator's block",
    "orders: refused, expired",
    "orders: refused, held money",
    "orders: refused, impossible amount",
    "orders: refused, name taken",
    "orders: refused, no regulator",
    "orders: refused, nothing to lift",
    "orders: refused, signatures",
    "orders: regulator appointed",
    "orders: regulator dismissed",
    "orders: repeated without effect",
    "orders: seized from a customer",
    "orders: seized from a merchant",
    "policies: a day turns",
    "policies: a month turns",
    "policies: approval missing",
    "policies: approved",
    "policies: arriving transfer refused",
    "policies: change refused, not the owner",
    "policies: fee above the maximum",
    "policies: fee paid",
    "policies: fee waived",
    "policies: fee without the owner's consent",
    "policies: fees of cluster and institution",
    "policies: hold refused",
    "policies: level or tags changed",
    "policies: payee refused",
    "policies: payee's rule kept from the sender",
    "policies: payment refused",
    "policies: published",
    "policies: reach a joining chain",
    "policies: refused by a canary",
    "policies: refused, a merchant's rule",
    "policies: refused, limit of one payment",
    "policies: refused, limit of the day",
    "policies: refused, limit of the month",
    "policies: refused, lowest balance",
    "policies: refused, tag",
    "policies: released",
    "policies: released by an institution",
    "policies: released with a canary",
    "policies: split refused",
    "policies: totals moved",
    "policies: upgrade a chain",
    "policies: version refused, malformed",
    "policies: version refused, not the next",
    "policies: waiting refund refused",
    "policies: withdrawn",
    "refund: of a fee",
    "rights: payee's rule hidden",
    "rights: payer's rule hidden",
];
/// These seeds reach all lines. Further ones run only if they no longer do.
const SEEDS: [u64; 2] = [7, 2];

#[test]
fn limits_fees_and_orders_hold_through_faults_and_moves() {
    reach(LINES, SEEDS.into_iter().chain(1..60), |seed| Overrides {
        policies: true,
        growth: Some(seed % 4 != 0),
        sealing: Some(false),
        charter: seed % 4 == 2,
        clearing: seed % 4 == 2,
        engine: if seed % 4 == 0 { Engine::Bft } else { Engine::Raft },
        chains: Some(3),
        replicas: Some(if seed % 4 == 0 { 4 } else { 3 }),
        faulty_ms: Some(24_000),
        ..Overrides::default()
    });
}
