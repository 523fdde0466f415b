//! Runs random workloads on real ledgers and compares them with the reference model block by block:
//! every receipt, late outcome and cursor, and finally everything that readers see. There is no
//! consensus here, so every difference is one of the rules.

use std::collections::BTreeMap;

use tributary_sim::model::Difference;
use tributary_types::OutcomeCode::{
    self, ApprovalMissing, DealerUnavailable, FeeAboveMaximum, FloatTooLow, NoHeadroom,
    PolicyRefused, QuoteExpired, QuoteInvalid, QuoteUsed,
};

use crate::model_workload::Workload;

const SEEDS: u64 = 60;
const STEPS: usize = 300;

#[test]
fn ledgers_do_what_the_model_says() {
    let mut seen = BTreeMap::new();
    for seed in 1..=SEEDS {
        let mut workload = Workload::new(seed);
        for step in 0..STEPS {
            explain(workload.step(), seed, step);
        }
        explain(workload.finish(), seed, STEPS);
        for (code, count) in workload.codes() {
            *seen.entry(*code).or_insert(0) += count;
        }
    }
    let rare = OutcomeCode::ALL.iter().filter(|code| seen.get(code).is_none_or(|seen| *seen < 5));
    // The whole cluster reaches the outcomes of terms, headroom, policies and exchanges: see `upgrades.rs`,
    // `clearing.rs`, `policies.rs` and `exchanges.rs`.
    let elsewhere = [NoHeadroom, PolicyRefused, ApprovalMissing, FeeAboveMaximum];
    let of_exchanges = [QuoteInvalid, QuoteExpired, QuoteUsed, DealerUnavailable, FloatTooLow];
    let rare = rare.filter(|code| !of_exchanges.contains(code));
    let rare = rare.filter(|code| !code.is_of_terms() && !elsewhere.contains(code));
    // This outcome needs many accounts or messages. The next test reaches it.
    let rare: Vec<_> = rare.filter(|code| **code != OutcomeCode::LimitReached).collect();
    assert!(rare.is_empty(), "the workload hardly ever leads to {rare:?}: {seen:?}");
}

#[test]
fn limits_are_where_the_model_says() {
    let mut workload = Workload::new(0);
    explain(workload.reach_limits(), 0, 0);
    assert!(workload.codes()[&OutcomeCode::LimitReached] > 0);
}

fn explain(outcome: Result<(), Difference>, seed: u64, step: usize) {
    if let Err(difference) = outcome {
        panic!("seed {seed}, step {step}: {difference}");
    }
}
