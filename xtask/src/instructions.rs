//! `cargo xtask instructions`: counts the instructions of hot functions and compares them with
//! stored figures.
//!
//! The example `execution` of `crates/ledger` and a real gateway do fixed work under callgrind, whose
//! count does not depend on the load of the machine. It does depend on the processor: BLAKE3 chooses
//! its instructions at run time, and valgrind may offer fewer than the processor has. The limit is
//! therefore generous, and finds a lost factor, not a lost percent. The size of the program's code is
//! stored too, because the time of a build follows it.

mod callgrind;
mod gateway;
mod system;
mod unoptimized;

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail};
use clap::Args;
use toml::Table;

use crate::cluster::Cluster;
use crate::command::{Scratch, target_dir};
use crate::{command, needs, scripts};

/// The stored figures, from the root of the checkout.
const STORED: &str = "xtask/instructions.toml";
/// More than this above the stored figure is an error. More than this below it asks for a new
/// figure.
const PERCENT_MAX: f64 = 25.0;
/// The same for the size of the program.
const SIZE_PERCENT_MAX: f64 = 5.0;
/// Callgrind counts only within this function of the example.
const COUNTED: &str = "--toggle-collect=*counted*";

#[derive(Args, Default)]
pub struct Options {
    /// Use the programs of the last build
    #[arg(long)]
    built: bool,
    /// Count the gateway of this `tributary`, such as an earlier one, instead of the built one
    #[arg(long)]
    program: Option<PathBuf>,
    /// Compare with this `tributary` instead: payments in all processes, import, index, warehouse, restart
    #[arg(long, value_name = "PROGRAM")]
    against: Option<PathBuf>,
}

/// Counts every stored case.
///
/// # Errors
/// A case takes many more instructions than stored, or a program fails.
pub fn run(options: &Options) -> Result<()> {
    needs::provide("instructions")?;
    if !options.built {
        scripts::build_programs(&["--example", "execution"])?;
    }
    let Some(other) = &options.against else { return check(options) };
    let tributary = scripts::program_or_last_built(options.program.as_deref())?;
    system::compare(&tributary, &std::path::absolute(other)?, &target_dir()?.join("instructions"))
}

/// Counts with the programs that are already built.
pub fn check(options: &Options) -> Result<()> {
    let text = fs::read_to_string(command::root().join(STORED)).context(STORED)?;
    let stored: Table = text.parse().context(STORED)?;
    let example = target_dir()?.join("release/examples/execution");
    let mut found = count_part(&stored, "ledger", |case| count(&example, case))?;

    let tributary = scripts::program_or_last_built(options.program.as_deref())?;
    let scratch = Scratch::new("instructions")?;
    let mut cluster = Cluster::up(&tributary, &scratch.path().join("cluster"))?;
    let mut gateway = gateway::Counted::start(&mut cluster, scratch.path())?;
    found.extend(count_part(&stored, "gateway", |case| gateway.count(case))?);
    if options.program.is_some() || !cfg!(target_arch = "x86_64") {
        println!("the stored code size is not compared: it is that of this checkout on x86-64");
        return judge(&found, PERCENT_MAX);
    }
    let sizes = count_part(&stored, "bytes", |section| section_size(&tributary, section))?;
    let optimized = unoptimized::check(&target_dir()?.join("release"));
    command::all([judge(&found, PERCENT_MAX), judge(&sizes, SIZE_PERCENT_MAX), optimized])
}

fn section_size(program: &Path, section: &str) -> Result<u64> {
    let table = command::read(command::program("size").arg("-A").arg(program))?;
    let row = table.lines().find_map(|line| line.strip_prefix(&format!(".{section} ")));
    let size = row.and_then(|row| row.split_whitespace().next()?.parse().ok());
    size.with_context(|| format!("{} has no section .{section}", program.display()))
}

/// Each case of one table of the stored figures, with its count and its stored figure.
fn count_part(
    stored: &Table,
    part: &str,
    mut count: impl FnMut(&str) -> Result<u64>,
) -> Result<Vec<(String, u64, u64)>> {
    let cases = stored.get(part).and_then(|cases| cases.as_table());
    let mut found = Vec::new();
    for (case, stored) in cases.with_context(|| format!("{STORED} has no table {part}"))? {
        let name = format!("{part}.{case}");
        let stored = stored.as_integer().and_then(|stored| u64::try_from(stored).ok());
        let stored = stored.with_context(|| format!("{STORED}: {name} is not a number"))?;
        let count = count(case)?;
        println!("{name:<18}{count:>14} {:+6.1} %", more_percent(count, stored));
        found.push((name, count, stored));
    }
    Ok(found)
}

/// Counts the instructions of one case of the example.
fn count(program: &Path, case: &str) -> Result<u64> {
    let mut valgrind = command::program("valgrind");
    valgrind.args(["--tool=callgrind", "--callgrind-out-file=/dev/null", COUNTED]);
    valgrind.arg(program).args(["instructions", case]);
    let output = valgrind.output().context("cannot start valgrind")?;
    let text = String::from_utf8_lossy(&output.stderr);
    match collected(&text) {
        Some(count) if output.status.success() => Ok(count),
        _ => bail!("{case}: callgrind counted nothing:\n{text}"),
    }
}

/// Reads `==42== Collected : 123456`.
fn collected(text: &str) -> Option<u64> {
    let line = text.lines().find_map(|line| line.split_once("Collected : "))?;
    line.1.trim().parse().ok().filter(|count| *count > 0)
}

fn judge(found: &[(String, u64, u64)], percent_max: f64) -> Result<()> {
    let mut grown = Vec::new();
    for (case, count, stored) in found {
        let more = more_percent(*count, *stored);
        if more > percent_max {
            grown.push(format!("{case} takes {count}, stored are {stored}"));
        } else if more < -percent_max {
            println!("{case} has shrunk: store {count} in {STORED}");
        }
    }
    if !grown.is_empty() {
        bail!("more than {percent_max} % above {STORED}: {}", grown.join("; "));
    }
    Ok(())
}

#[expect(clippy::cast_precision_loss, reason = "a tenth of a percent is enough")]
fn more_percent(count: u64, stored: u64) -> f64 {
    100.0 * (count as f64 / stored as f64 - 1.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_total_of_callgrind_is_read() {
        let text = "==7== Events    : Ir\n==7== Collected : 1234\n==7== \n";
        assert_eq!(collected(text), Some(1_234));
        assert_eq!(collected("==7== Collected : 0\n"), None);
    }

    #[test]
    fn only_many_more_instructions_fail() {
        let found = |count| [("a".to_owned(), count, 1_000)];
        assert!(judge(&found(1_240), PERCENT_MAX).is_ok());
        assert!(judge(&found(500), PERCENT_MAX).is_ok());
        let error = judge(&found(1_300), PERCENT_MAX).unwrap_err().to_string();
        assert!(error.contains("a takes 1300, stored are 1000"), "{error}");
    }
}
