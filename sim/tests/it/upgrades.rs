//! Runs with upgrades reach what they are there for.

use std::num::NonZero;
use std::time::Duration;

use tributary_sim::scenario::{Engine, Overrides};
use tributary_sim::swarm::{Bounds, swarm};
use tributary_types::OutcomeCode;

use crate::coverage::reach;

const VIRTUAL_MS: u64 = 360_000;

#[test]
fn a_swarm_with_upgrades_uses_every_feature_and_ends_after_its_virtual_time() {
    let bounds = Bounds {
        first_seed: 191,
        seeds_max: 100,
        virtual_ms_max: VIRTUAL_MS,
        duration: Duration::MAX,
        threads: NonZero::new(1),
    };
    let given = Overrides { upgrades: Some(true), growth: Some(false), ..Overrides::default() };
    let outcome = swarm(bounds, &given, |_| {}).unwrap();
    assert_eq!(outcome.failed, None);
    assert!(outcome.virtual_ms >= VIRTUAL_MS && outcome.seeds < bounds.seeds_max);
    let codes = OutcomeCode::ALL.iter().filter(|code| code.is_of_terms());
    let wanted = codes.map(|code| code.as_str()).chain([
        "rules: id repeated across the upgrade",
        "rules: limits changed",
        "rules: upgraded from 7",
        "key: repeated, new id",
        "key: repeated by its alias",
        "document: carried by a payment",
        "refund: a further part",
        "refund: failed after waiting",
        "refund: of a capture",
        "refund: of a leg",
        "return: paid at once",
        "return: has arrived",
        "return: refused, too much",
        "hold: captured in part",
        "hold: expired on an idle chain",
        "hold: its payer lacks money",
        "split: paid",
        "split: refused",
        "lie: terms changed after the owner signed",
    ]);
    let never: Vec<_> = wanted.filter(|what| outcome.tally.of(what) == 0).collect();
    if !never.is_empty() {
        let first = bounds.first_seed;
        let later = first + outcome.seeds..first + bounds.seeds_max;
        reach(&never, [214].into_iter().chain(later), |_| given.clone());
    }
}

#[test]
fn version_9_has_racing_cancellations_transactions_credit_and_escrows() {
    let lines = [
        "cancel: stored",
        "cancel: too late",
        "cancel: stops a copy",
        "transaction: beside a customer",
        "transaction: between merchants",
        "transaction: leg on a hold",
        "transaction: refused",
        "transaction: reversal",
        "credit: loan for a leg",
        "credit: repaid",
        "credit: written off",
        "escrow: approval missing",
        "escrow: captured",
        "escrow: voided",
    ];
    let seeds = [11, 14, 17].into_iter().chain(1..40);
    reach(&lines, seeds, |_| Overrides { last_rules: Some(9), ..Overrides::default() });
}

#[test]
fn old_programs_delay_version_9_until_they_are_upgraded() {
    let raft = Overrides { growth: Some(true), charter: true, ..Overrides::default() };
    let bft = Overrides { engine: Engine::Bft, chains: Some(2), ..Overrides::default() };
    for given in [raft, bft] {
        let given = Overrides { first_rules: Some(8), last_rules: Some(9), ..given };
        reach(&["program upgraded", "old validator refuses"], 1..40, |_| given.clone());
    }
}
