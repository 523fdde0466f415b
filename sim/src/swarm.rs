//! Runs seed after seed on all cores. A swarm ends at its first failure, and a search goes on.

use std::num::NonZero;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use crate::failures::Failures;
use crate::run::{Report, run};
use crate::runtime::tally::Tally;
use crate::scenario::{Overrides, Scenario};

/// A search ends early after this many failures.
const SEARCH_FAILURES_MAX: usize = 1_000;

#[derive(Debug, Clone, Copy)]
pub struct Bounds {
    pub first_seed: u64,
    pub seeds_max: u64,
    /// No further seed begins after this much virtual time.
    pub virtual_ms_max: u64,
    /// Longest wall-clock time.
    pub duration: Duration,
    /// One for each core unless given.
    pub threads: Option<NonZero<usize>>,
}

/// The combined result of all seeds.
#[derive(Debug, Default)]
pub struct Outcome {
    /// Seeds that were run to the end.
    pub seeds: u64,
    pub faulty_ms: u64,
    pub upgraded_ms: u64,
    pub virtual_ms: u64,
    pub blocks: u64,
    pub orders: usize,
    /// Longest virtual time to recover after the faults, in ms.
    pub healing_ms_max: u64,
    pub tally: Tally,
    /// The lowest seed that failed.
    pub failed: Option<(Scenario, Report)>,
    pub failures: Failures,
}

/// Runs seeds with the same flags until one fails, and reports the progress about once a minute.
pub fn swarm(
    bounds: Bounds,
    given: &Overrides,
    progress: impl Fn(&Outcome) + Sync,
) -> Result<Outcome, String> {
    run_seeds(bounds, &|_| given.clone(), 1, &progress)
}

/// Runs each seed with its own flags. It reports the progress about once a minute, and after a failure.
pub fn search(
    bounds: Bounds,
    flags: impl Fn(u64) -> Overrides + Sync,
    progress: impl Fn(&Outcome) + Sync,
) -> Result<Outcome, String> {
    run_seeds(bounds, &flags, SEARCH_FAILURES_MAX, &progress)
}

fn run_seeds(
    bounds: Bounds,
    flags: &(dyn Fn(u64) -> Overrides + Sync),
    failures_max: usize,
    progress: &(dyn Fn(&Outcome) + Sync),
) -> Result<Outcome, String> {
    let begin = Instant::now();
    let told_minutes = AtomicU64::new(0);
    let next = AtomicU64::new(bounds.first_seed);
    let end = bounds.first_seed.saturating_add(bounds.seeds_max);
    let is_over = AtomicBool::new(false);
    let outcome = Mutex::new(Ok(Outcome::default()));
    let threads = bounds.threads.or_else(|| thread::available_parallelism().ok());
    thread::scope(|scope| {
        for _ in 0..threads.map_or(1, NonZero::get) {
            scope.spawn(|| {
                while !is_over.load(Ordering::Relaxed) && begin.elapsed() < bounds.duration {
                    let seed = next.fetch_add(1, Ordering::Relaxed);
                    if seed >= end {
                        return;
                    }
                    let given = flags(seed);
                    let scenario = Scenario::draw(seed, &given);
                    let report = run(&scenario, false);
                    let mut outcome = outcome.lock().unwrap_or_else(|poison| poison.into_inner());
                    let has_failed = add(&mut outcome, scenario, &given, report);
                    let goes_on = outcome.as_ref().is_ok_and(|sum| {
                        sum.virtual_ms < bounds.virtual_ms_max
                            && sum.failures.count() < failures_max
                    });
                    is_over.fetch_or(!goes_on, Ordering::Relaxed);
                    let minutes = begin.elapsed().as_secs() / 60;
                    if told_minutes.fetch_max(minutes, Ordering::Relaxed) < minutes
                        || has_failed && goes_on
                    {
                        outcome.as_ref().into_iter().for_each(progress);
                    }
                }
            });
        }
    });
    outcome.into_inner().unwrap_or_else(|poison| poison.into_inner())
}

/// Adds a report. Returns whether something has failed.
fn add(
    outcome: &mut Result<Outcome, String>,
    scenario: Scenario,
    given: &Overrides,
    report: Result<Report, String>,
) -> bool {
    let Ok(sum) = outcome else { return true };
    let report = match report {
        Ok(report) => report,
        Err(error) => {
            *outcome = Err(format!("seed {}: {error}", scenario.seed));
            return true;
        }
    };
    sum.seeds += 1;
    sum.faulty_ms += report.faulty_ms;
    sum.virtual_ms += report.virtual_ms;
    sum.upgraded_ms += report.upgraded_ms;
    sum.blocks += report.blocks;
    sum.orders += report.orders;
    sum.healing_ms_max = sum.healing_ms_max.max(report.healing_ms.unwrap_or(0));
    sum.tally.add(&report.tally);
    let is_lowest = sum.failed.as_ref().is_none_or(|(other, _)| other.seed > scenario.seed);
    if let Some(failure) = &report.failure {
        sum.failures.add(&failure.violation, scenario.command(given));
    }
    let fails = report.failure.is_some();
    if fails && is_lowest {
        sum.failed = Some((scenario, report));
    }
    fails
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scenario::{Attack, Engine};

    #[test]
    fn a_search_goes_on_where_a_swarm_ends() {
        // No chain works with so many liars.
        let given = Overrides {
            engine: Engine::Bft,
            chains: Some(2),
            replicas: Some(4),
            byzantine: Some(3),
            attacks: vec![Attack::Receipts, Attack::Deny, Attack::Twins],
            faulty_ms: Some(8_000),
            ..Overrides::default()
        };
        let bounds = Bounds {
            first_seed: 1,
            seeds_max: 3,
            virtual_ms_max: u64::MAX,
            duration: Duration::MAX,
            threads: NonZero::new(1),
        };
        let counts = |outcome: Outcome| (outcome.seeds, outcome.failures.count());
        assert_eq!(swarm(bounds, &given, |_| {}).map(counts), Ok((1, 1)));
        assert_eq!(search(bounds, |_| given.clone(), |_| {}).map(counts), Ok((3, 3)));
    }
}
