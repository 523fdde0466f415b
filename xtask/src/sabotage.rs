//! `cargo xtask sabotage`: tests whether the simulator finds bugs.
//!
//! The bugs of the table in `sim/sabotage/` are put into a copy of the pure crates, and each is then
//! simulated seed by seed until one fails. If no seed finds a bug, a checker or a workload is
//! missing. If the seed also fails without the bug, it proves nothing, which is an error. The
//! checkout is not changed.

mod bugs;
mod hunt;
mod switches;
mod tree;

use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Instant;
use std::{iter, thread};

use anyhow::{Result, ensure};

use crate::command;
use bugs::Bug;
use hunt::{Found, Hunter};

#[derive(clap::Args)]
pub struct Options {
    /// Try only the bugs whose names begin with one of these
    #[arg(long, value_name = "NAMES", value_delimiter = ',')]
    only: Vec<String>,
    /// Number of seeds after which a bug counts as not found
    #[arg(long, default_value_t = 100)]
    seeds: u64,
}

/// Tries the bugs, and prints which seed found each.
///
/// # Errors
/// A bug was not found, does not apply or does not build, or a seed fails without any bug.
pub fn run(options: &Options) -> Result<()> {
    let (mut bugs, only) = (bugs::read()?, &options.only);
    for start in only {
        let is_used = bugs.iter().any(|bug| bug.name.starts_with(start));
        ensure!(is_used, "no bug's name begins with {start:?}");
    }
    bugs.retain(|bug| only.is_empty() || only.iter().any(|start| bug.name.starts_with(start)));
    println!("building the code with switches");
    let hunter = Hunter::prepare(&bugs, options.seeds)?;
    let (switched, others): (Vec<_>, Vec<_>) = bugs.iter().partition(|bug| hunter.has_switch(bug));
    println!("bugs with a switch: {}, with a build of their own: {}", switched.len(), others.len());
    println!("| bug | file | found by | seeds | seconds |\n| --- | --- | --- | --- | --- |");
    let next = AtomicUsize::new(0);
    let take_turns = || {
        let taken = iter::from_fn(|| switched.get(next.fetch_add(1, Ordering::Relaxed)));
        Vec::from_iter(taken.filter_map(|bug| try_bug(&hunter, bug).err()))
    };
    let mut problems = thread::scope(|scope| {
        let threads = Vec::from_iter((0..command::cores()).map(|_| scope.spawn(take_turns)));
        Vec::from_iter(threads.into_iter().flat_map(|it| it.join().expect("a hunt panicked")))
    });
    problems.extend(others.iter().filter_map(|bug| try_bug(&hunter, bug).err()));
    let lines: String = problems.iter().flat_map(|it| ["\n".into(), format!("{it:#}")]).collect();
    ensure!(
        problems.is_empty(),
        "{} of {} bugs have a problem:{lines}",
        problems.len(),
        bugs.len()
    );
    Ok(())
}

/// Prints the bug's row. Fails unless a seed finds it.
fn try_bug(hunter: &Hunter, bug: &Bug) -> Result<()> {
    let (start, Bug { name, file, .. }) = (Instant::now(), bug);
    let found = hunter.hunt(bug)?;
    let cells = found.as_ref().map(|Found { checker, seeds }| format!("{checker} | {seeds}"));
    let cells = cells.unwrap_or_else(|| "**not found** |".to_owned());
    println!("| {name} | `{file}` | {cells} | {} |", start.elapsed().as_secs());
    ensure!(found.is_some(), "{name}: no seed finds it");
    Ok(())
}
