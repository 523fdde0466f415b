//! `cargo xtask sabotage`: tests whether the simulator finds bugs.
//!
//! Each bug of the table in `sim/sabotage/` is put into a copy of the pure crates, which is then
//! simulated seed by seed until one fails. If no seed finds a bug, a checker or a workload is
//! missing. If the seed also fails without the bug, it proves nothing, which is an error. The
//! checkout is not changed.

mod bugs;
mod hunt;
mod tree;

use std::time::Instant;

use anyhow::{Result, bail};

use bugs::Bug;
use hunt::{Found, Hunter};

#[derive(clap::Args)]
pub struct Options {
    /// Try only the bugs whose names begin with this
    #[arg(long)]
    only: Option<String>,
    /// Number of seeds after which a bug counts as not found
    #[arg(long, default_value_t = 100)]
    seeds: u64,
}

/// Tries one bug after the other and prints which seed found it.
///
/// # Errors
/// A bug was not found, does not apply or does not build, or a seed fails without any bug.
pub fn run(options: &Options) -> Result<()> {
    let mut bugs = bugs::read()?;
    if let Some(only) = &options.only {
        bugs.retain(|bug| bug.name.starts_with(only));
        if bugs.is_empty() {
            bail!("no bug's name begins with {only:?}");
        }
    }
    println!("building the code without a bug");
    let hunter = Hunter::prepare(options.seeds)?;
    let mut survivors = Vec::new();
    println!("| bug | file | found by | seeds | seconds |\n| --- | --- | --- | --- | --- |");
    for bug in &bugs {
        let start = Instant::now();
        let (found_by, seeds) = match hunter.hunt(bug)? {
            Some(Found { checker, seeds }) => (checker, seeds.to_string()),
            None => {
                survivors.push(bug.name.as_str());
                ("**not found**".to_owned(), format!("> {}", options.seeds))
            }
        };
        let seconds = start.elapsed().as_secs();
        let Bug { name, file, .. } = bug;
        println!("| {name} | `{file}` | {found_by} | {seeds} | {seconds} |");
    }
    if survivors.is_empty() {
        return Ok(());
    }
    bail!("{} of {} bugs were not found: {}", survivors.len(), bugs.len(), survivors.join(", "))
}
