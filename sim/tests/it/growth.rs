//! Runs with growth reach what they are there for.

use std::num::NonZero;
use std::time::Duration;

use tributary_sim::scenario::Overrides;
use tributary_sim::swarm::{Bounds, swarm};

#[test]
fn the_operator_completes_every_kind_of_order() {
    let bounds = Bounds {
        first_seed: 201,
        seeds_max: 10,
        virtual_ms_max: u64::MAX,
        duration: Duration::MAX,
        threads: NonZero::new(1),
    };
    let given = Overrides { growth: Some(true), ..Overrides::default() };
    let outcome = swarm(bounds, &given, |_| {}).unwrap();
    assert_eq!(outcome.failed, None);
    let wanted = [
        "growth: birth completed",
        "growth: chain added that never comes up",
        "growth: move completed",
        "growth: split completed",
        "growth: drain completed",
        "growth: order paused",
        "growth: order aborted",
        "growth: account moved",
        "growth: delivery in parts",
        "growth: hold moved",
        "growth: key moved",
        "moved: sent on",
    ];
    let never: Vec<_> = wanted.iter().filter(|what| outcome.tally.of(what) == 0).collect();
    assert!(never.is_empty(), "{never:?} in:\n{}", outcome.tally);
}
