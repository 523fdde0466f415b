//! Runs seeds until they have reached given lines of the tally.

use tributary_sim::run::run;
use tributary_sim::scenario::{Overrides, Scenario};

/// Fails at a violation, or if the seeds end first. Prints few seeds that reach all lines. A change
/// of timing shifts all runs, so put those first when a test becomes slow.
#[track_caller]
pub fn reach(
    lines: &[impl AsRef<str>],
    seeds: impl Iterator<Item = u64>,
    options: impl Fn(u64) -> Overrides,
) {
    assert!(!lines.is_empty(), "no seed would run");
    let lines = Vec::from_iter(lines.iter().map(AsRef::as_ref));
    let (mut never, mut runs) = (lines.clone(), Vec::<(u64, Vec<&str>)>::new());
    for seed in seeds {
        if never.is_empty() || runs.iter().any(|it| it.0 == seed) {
            continue;
        }
        let given = options(seed);
        let scenario = Scenario::draw(seed, &given);
        let report = run(&scenario, false).unwrap();
        assert_eq!(report.failure, None, "{}", scenario.command(&given));
        never.retain(|line| report.tally.of(line) == 0);
        runs.push((seed, lines.iter().copied().filter(|it| report.tally.of(it) > 0).collect()));
    }
    assert!(never.is_empty(), "no seed reaches {never:?}");
    let count = runs.len();
    while let Some(spare) = runs.iter().position(|(seed, reached)| {
        reached.iter().all(|line| runs.iter().any(|it| it.0 != *seed && it.1.contains(line)))
    }) {
        runs.remove(spare);
    }
    println!("of {count} seeds, these suffice: {:?}", Vec::from_iter(runs.iter().map(|it| it.0)));
}
