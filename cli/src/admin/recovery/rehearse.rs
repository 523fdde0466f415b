//! `backup rehearse`: tries a restore in a scratch directory, and tells what a real one would take.

use std::path::{Path, PathBuf};
use std::time::Instant;

use anyhow::{Context as _, Result};
use clap::Args;
use tributary_client::wall_clock;
use tributary_database::{Database, Location};
use tributary_host::backup::{self, Report, Restoration};
use tributary_ledger::Genesis;

use super::machine::{self, block_on};
use super::tasks;
use crate::admin::backup::place::{Place, open};
use crate::exit::tell;

#[derive(Debug, Args)]
pub struct RehearseArguments {
    #[command(flatten)]
    place: Place,
    /// A new or empty directory, with room for all chains.
    #[arg(long, value_name = "DIR")]
    into: PathBuf,
    /// Also try this file of `database backup`.
    #[arg(long, value_name = "FILE")]
    database: Option<PathBuf>,
}

pub fn run(arguments: &RehearseArguments, genesis: &Genesis) -> Result<Report> {
    let (RehearseArguments { place, into, database }, began) = (arguments, Instant::now());
    let Restoration { mut report, roots, .. } = backup::rehearse(&open(place)?, genesis, into)?;
    if let Some(file) = database {
        let copy = Database::at(Location::new(into, None)?);
        copy.install(file)?;
        // This migrates it, and reads every row.
        block_on(copy.compact()).with_context(|| format!("{} is not usable", file.display()))?;
        tell("The database's backup is readable.");
    }
    let (seconds, megabytes) = (began.elapsed().as_secs_f64(), size(into)?.div_ceil(1_000_000));
    tell(&format!(
        "It took {seconds:.1} s and {megabytes} MB. Not tried: keys, certificates, archive."
    ));
    if let Some(newest) = report.manifest.tips.values().map(|it| it.header.time.get()).max() {
        let minutes = wall_clock().get().saturating_sub(newest) / 60_000;
        tell(&format!("The backup's newest block is {minutes} min old."));
    }
    tell("A real restore would leave these tasks:");
    tasks::tell_all(&tasks::of_roles(&roots, true, true));
    report.warnings.push(format!("{} is not encrypted: delete it", into.display()));
    Ok(report)
}

fn size(path: &Path) -> Result<u64> {
    let below = machine::entries(path)?.iter().map(|it| size(it)).sum::<Result<u64>>()?;
    // SQLite removes its log when the last connection has closed.
    Ok(below + path.metadata().map_or(0, |it| it.len()))
}
