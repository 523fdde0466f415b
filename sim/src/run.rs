//! Runs one seed from beginning to end.

use std::panic::{AssertUnwindSafe, catch_unwind};

use crate::check::Violation;
use crate::faults::profile::Profile;
use crate::runtime::tally::Tally;
use crate::scenario::Scenario;
use crate::world::World;

/// The result of a run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Report {
    /// Hash over all events.
    pub digest: String,
    /// Events that happened.
    pub events: u64,
    /// Blocks that were executed, over all chains.
    pub blocks: u64,
    /// Number of orders that front-ends placed.
    pub orders: usize,
    pub virtual_ms: u64,
    pub faulty_ms: u64,
    /// Virtual time in which all chains had the newest rules.
    pub upgraded_ms: u64,
    /// Virtual time from the end of the faults until the cluster had recovered, in ms.
    pub healing_ms: Option<u64>,
    pub tally: Tally,
    pub failure: Option<Failure>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Failure {
    pub violation: Violation,
    /// The last trace notes, oldest first, then the status of every replica.
    pub last: Vec<String>,
}

/// Runs a scenario.
pub fn run(scenario: &Scenario, prints: bool) -> Result<Report, String> {
    let mut world = World::new(scenario.clone(), prints)?;
    let ended = catch_unwind(AssertUnwindSafe(|| world.run()));
    let violation = match ended {
        Ok(result) => result.err(),
        Err(panic) => Some(Violation { checker: "panic", text: text_of(&*panic) }),
    };
    let context = world.context();
    let failure = violation.map(|violation| Failure {
        violation,
        last: context.trace.last().map(ToString::to_string).chain(world.describe()).collect(),
    });
    let mut tally = context.trace.tally().clone();
    tally.add(context.checks.tally());
    let upgraded_at_us = context.archive.upgraded_at_us(&context.cluster.chains);
    Ok(Report {
        digest: context.trace.digest(),
        events: context.trace.events(),
        blocks: context.checks.blocks(),
        orders: context.orders.len(),
        virtual_ms: context.now_us / 1_000,
        faulty_ms: faulty_ms(scenario, context.now_us / 1_000),
        upgraded_ms: upgraded_at_us.map_or(0, |at_us| (context.now_us - at_us) / 1_000),
        healing_ms: world.healing_us().map(|us| us / 1_000),
        tally,
        failure,
    })
}

/// A run without faults has no faulty time, whatever its scenario says.
fn faulty_ms(scenario: &Scenario, now_ms: u64) -> u64 {
    let Scenario { faulty_ms, quiet_ms, profile, .. } = scenario;
    if profile.name == Profile::none().name {
        0
    } else {
        now_ms.min(*faulty_ms).saturating_sub(*quiet_ms)
    }
}

fn text_of(panic: &(dyn std::any::Any + Send)) -> String {
    let text = panic.downcast_ref::<String>().map(String::as_str);
    text.or_else(|| panic.downcast_ref::<&str>().copied()).unwrap_or("no message").to_owned()
}
