//! Layer 7: the load generator. It sends payments to a running cluster through the client crate
//! and judges what it measured.
//!
//! 1. `arguments` describes the load, `limits` checks it.
//! 2. `runner` makes a `measurement`. `setup` opens the accounts. `drive` gives the payments that
//!    `workload` draws to a `sender`, and `stats` counts them. `mixed` adds keys, holds, refunds
//!    of payments and the gateway. Meanwhile `lag` measures settlement, `probe` sends single
//!    payments, `usage` reads processor time and memory, and `outlook` follows what fills up.
//!    Afterwards `pending` follows the payments that were not final when answered.
//! 3. `search` repeats this at different rates. `merge` joins the measurements of several machines.
//! 4. `result` is the summary with the `verdict`. It is written as JSON, `text` and `report`.
//!
//! Results go to stdout, progress to stderr. Exit code 0: the load was measured, the books balance,
//! and the verdict, if any, is PASS. 1: FAIL, or something failed. 2: wrong arguments.

mod arguments;
mod chart;
mod compare;
mod drive;
mod files;
mod lag;
mod latency;
mod limits;
mod measurement;
mod merge;
mod mixed;
mod names;
mod outlook;
mod part;
mod pending;
mod probe;
mod report;
mod result;
mod roles;
mod runner;
#[cfg(test)]
mod samples;
mod schedule;
mod search;
mod sender;
mod setup;
mod stats;
mod text;
mod units;
mod usage;
mod verdict;
mod workload;

use std::io::{self, IsTerminal as _, Write as _};
use std::path::Path;
use std::process::ExitCode;

use anyhow::{Context, Result, ensure};
use tracing_subscriber::EnvFilter;
use tributary_client::{AskError, ClientConfig, ConnectError};
use tributary_service::runtime;
use tributary_service::with_causes;

pub use arguments::{Arguments, Load};
pub use files::read_result;
pub use names::is_loadtest_name;
pub use result::LoadResult;
pub use roles::Role;
pub use units::{count as parse_count, duration as parse_duration};

use arguments::{RunOptions, Setup};
use compare::Comparison;
use runner::Runner;

const EXIT_USAGE: u8 = 2;

/// Runs the load and prints the results.
#[must_use]
#[inline]
pub fn main_of(arguments: &Arguments) -> ExitCode {
    main_with(arguments, None)
}

/// As [`main_of`]. `advice` says what to do if no router answers.
#[must_use]
#[inline]
pub fn main_with(arguments: &Arguments, advice: Option<&str>) -> ExitCode {
    let filter = EnvFilter::try_from_default_env().unwrap_or_else(|_| EnvFilter::new("warn"));
    tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_writer(io::stderr)
        .with_ansi(io::stderr().is_terminal())
        .log_internal_errors(false)
        .init();
    let fail = |error: anyhow::Error, code| {
        progress(&format!("error: {}", with_causes(error.as_ref())));
        if let Some(ConnectError::Ask(AskError::Unreachable { .. })) = error.downcast_ref() {
            let advice = advice.unwrap_or("`tributary status` shows what runs");
            progress(&format!("The cluster is down or out of reach: {advice}."));
        }
        code
    };
    match arguments.check() {
        Ok(()) => run(arguments).unwrap_or_else(|error| fail(error, ExitCode::FAILURE)),
        Err(error) => fail(error, ExitCode::from(EXIT_USAGE)),
    }
}

/// Writes a line to stderr. Unlike `eprintln!` it does not panic if stderr is closed.
fn progress(line: &str) {
    writeln!(io::stderr(), "{line}").ok();
}

#[inline]
fn run(Arguments { cluster, load }: &Arguments) -> Result<ExitCode> {
    let options = &load.run;
    options.json.iter().chain(&options.report).try_for_each(|path| files::check_writable(path))?;
    let earlier = options.compare.as_deref().map(files::read_result).transpose()?;
    let result = match cluster {
        Some(cluster) if options.merge.is_empty() => {
            let runtime = runtime::builder().build().context("starting threads")?;
            runtime.block_on(measure(cluster, load))?
        }
        _ => Some(merge_parts(options)?),
    };
    let Some(result) = result else { return Ok(ExitCode::SUCCESS) };
    let name = options.compare.as_deref().and_then(Path::file_name).unwrap_or_default();
    let comparison = earlier.map(|run| Comparison::of(name.display().to_string(), run, &result));
    publish(&result, comparison.as_ref(), options)
}

/// Runs the load or the search. `None` with `--setup only`.
async fn measure(cluster: &Path, load: &Load) -> Result<Option<LoadResult>> {
    let config = ClientConfig::load(&cluster.join("client.toml"))?;
    let load = &load.for_client(&config);
    let runner = Runner::prepare(cluster, &config, load).await?;
    if load.setup == Setup::Only {
        return Ok(None);
    }
    if load.run.find_max {
        progress(&format!("trying each rate for {} s", load.duration_seconds));
        let start = load.rate.unwrap_or(search::START_RATE);
        let ceiling = load.run.up_to.unwrap_or(limits::RATE_MAX);
        let trial = async |rate| runner.measure(&Load { rate: Some(rate), ..load.clone() }).await;
        return search::find_max(start, ceiling, trial, progress).await.map(Some);
    }
    let measurement = runner.measure(load).await?;
    let result = LoadResult::of(&measurement);
    Ok(Some(LoadResult { measurement: load.run.part.map(|_| measurement), ..result }))
}

#[inline]
fn merge_parts(options: &RunOptions) -> Result<LoadResult> {
    let parts = options.merge.iter().map(|path| files::read_part(path));
    let mut whole = merge::merge(parts.collect::<Result<_>>()?)?;
    if let Some(limit) = options.p99_below_ms {
        ensure!(whole.goal.rate.is_some(), "--p99-below needs parts that ran with --rate");
        whole.goal.p99_below_ms = Some(limit);
        whole.config.insert("p99_below_ms".to_owned(), limit.into());
    }
    Ok(LoadResult::of(&whole))
}

/// Prints the result and writes its files. If one of these fails, the others are still done.
#[inline]
fn publish(
    result: &LoadResult,
    comparison: Option<&Comparison>,
    options: &RunOptions,
) -> Result<ExitCode> {
    let mut failed = Vec::new();
    match io::stdout().write_all(text::render(result, comparison).as_bytes()) {
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => {}
        written => failed.extend(written.context("cannot write to stdout").err()),
    }
    if let Some(path) = &options.json {
        failed.extend(files::write(path, &(serde_json::to_string_pretty(result)? + "\n")).err());
    }
    if let Some(path) = &options.report {
        failed.extend(files::write(path, &report::render(result, comparison)).err());
    }
    result.errors.iter().for_each(|error| progress(&format!("error: {error}")));
    failed.iter().for_each(|error| progress(&format!("error: {}", with_causes(error.as_ref()))));
    Ok(if result.is_success() && failed.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}
