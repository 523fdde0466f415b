//! The seeds of `cargo xtask test --quick`: short runs, which between them use every part of the
//! ledger. Each is a test of its own, so that they run side by side.

use tributary_sim::scenario::Overrides;

use crate::seeds::survives_with;

fn short() -> Overrides {
    Overrides { faulty_ms: Some(10_000), ..Overrides::default() }
}

#[test]
fn plain_payments_under_faults() {
    let given = Overrides { upgrades: Some(false), ..short() };
    (1..=2).for_each(|seed| survives_with(seed, &given));
}

#[test]
fn keys_holds_splits_and_refunds_under_faults() {
    let given = Overrides { upgrades: Some(true), growth: Some(false), ..short() };
    (3..=6).for_each(|seed| survives_with(seed, &given));
}

#[test]
fn moves_of_slots_under_faults() {
    let given = Overrides { growth: Some(true), ..short() };
    (7..=8).for_each(|seed| survives_with(seed, &given));
}
