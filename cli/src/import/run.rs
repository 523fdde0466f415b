//! Runs one import, from the file to the report.

use std::collections::BTreeMap;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use indicatif::{ProgressBar, ProgressStyle};
use serde::Serialize;
use tributary_client::{Client, OutcomeCode};
use tributary_import::items::{self, check_known, digest};
use tributary_import::journal::Journal;
use tributary_import::plan::plan;
use tributary_import::rows::{BadRow, Rows, read};
use tributary_import::setup::{open, openings, replace_wrong_issuers, use_placed_id};
use tributary_import::submit::submit;

use super::no_journal;
use crate::arguments::ImportArguments;
use crate::names::customers;
use crate::output::{Format, print, print_line};

/// How long a request is repeated before the import gives up. Another run then completes it.
const ANSWER_WAIT: Duration = Duration::from_secs(120);
const BAD_ROWS_SHOWN_MAX: usize = 10;

#[derive(Debug, Serialize)]
struct Report {
    /// Valid rows of the file.
    rows: u64,
    /// Rows that were skipped.
    bad: u64,
    /// Rows submitted by this run.
    submitted: u64,
    /// Rows by final outcome, over all runs.
    outcomes: BTreeMap<&'static str, u64>,
    /// Accounts in the file.
    accounts: u64,
    /// Time to open accounts and give them their opening money.
    setup_seconds: f64,
    /// Time to submit the rows, until all outcomes are final.
    seconds: f64,
    /// Submitted rows per second.
    rate: f64,
}

/// Imports a file. The exit code is 1 if a row was refused. After an error, repeat the import to
/// complete it.
pub async fn run(
    client: &Client,
    root: &Path,
    arguments: &ImportArguments,
    format: Format,
) -> Result<ExitCode> {
    let rows = read_checked(arguments)?;
    let openings_wanted = (arguments.opening_customers, arguments.opening_merchants);
    let plan = plan(&rows.rows, openings_wanted.0, openings_wanted.1)?;
    let root = root.canonicalize().with_context(|| format!("cannot find {}", root.display()))?;
    let mut journal = Journal::of_cluster(&root, client.cluster())?;
    let client = client.with_deadline(ANSWER_WAIT);
    // Every currency of the file is that of a merchant.
    if let Some(merchant) = plan.merchants.iter().find(|it| client.asset(it.currency).is_none()) {
        let code = merchant.currency;
        client.assets().await.with_context(|| format!("cannot look up the asset {code}"))?;
    }

    let mut items = items::of_rows(&client, &rows.rows)?;
    let mut funding = openings(&client, &plan, openings_wanted, &digest(&rows.rows))?;
    replace_wrong_issuers(&client, &mut journal, &funding)?;
    check_known(&journal, &rows.rows, &items, &funding)?;
    if journal.is_empty() {
        no_journal::warn(&client, &plan, arguments.yes).await?;
    }
    let stopped = stop_on_interrupt();
    let is_stopped = move || stopped.load(Ordering::Relaxed);

    let start = Instant::now();
    let placed = open(&client, &plan).await.context("opening accounts")?;
    items.iter_mut().chain(&mut funding).for_each(|item| use_placed_id(&client, &placed, item));
    customers::remember(&root, plan.customers.iter().map(|customer| customer.name));
    let hidden = ProgressBar::hidden();
    let funded = submit(&client, &mut journal, &funding, &hidden, &is_stopped).await?;
    if let Some(refused) = refusals(&funded.outcomes) {
        bail!("opening money was refused: {refused}");
    }
    let setup = start.elapsed();

    let start = Instant::now();
    let progress = progress_bar(rows.rows.len() as u64);
    let tally = submit(&client, &mut journal, &items, &progress, &is_stopped).await?;
    progress.finish_and_clear();
    let elapsed = start.elapsed();
    #[expect(clippy::cast_precision_loss, reason = "a rate for people")]
    let rate = tally.submitted as f64 / elapsed.as_secs_f64().max(f64::EPSILON);
    let report = Report {
        rows: rows.rows.len() as u64,
        bad: rows.bad.len() as u64,
        submitted: tally.submitted,
        accounts: (plan.customers.len() + plan.merchants.len()) as u64,
        outcomes: tally.outcomes,
        setup_seconds: setup.as_secs_f64(),
        seconds: elapsed.as_secs_f64(),
        rate,
    };
    show(&report, format)?;
    Ok(match refusals(&report.outcomes) {
        Some(_) => ExitCode::FAILURE,
        None => ExitCode::SUCCESS,
    })
}

fn show(report: &Report, format: Format) -> Result<()> {
    let mut rows = crate::output::Rows::new(&["outcome", "rows"]);
    for (outcome, count) in &report.outcomes {
        rows.push(vec![(*outcome).to_owned(), count.to_string()]);
    }
    print(format, &rows, report)?;
    if format == Format::Table {
        print_line!(
            "\n{} rows, {} submitted in {:.2} s ({:.0} a second); {} accounts set up in {:.2} s",
            report.rows,
            report.submitted,
            report.seconds,
            report.rate,
            report.accounts,
            report.setup_seconds
        )?;
    }
    Ok(())
}

/// The refused outcomes with their numbers, if there are any.
fn refusals(outcomes: &BTreeMap<&'static str, u64>) -> Option<String> {
    let refused: Vec<_> = outcomes
        .iter()
        .filter(|(outcome, _)| **outcome != OutcomeCode::Committed.as_str())
        .map(|(outcome, count)| format!("{count} {outcome}"))
        .collect();
    (!refused.is_empty()).then(|| refused.join(", "))
}

/// Reads the file. Fails if it has bad rows, unless they are to be skipped.
fn read_checked(arguments: &ImportArguments) -> Result<Rows> {
    let rows = read(&arguments.file)?;
    match &arguments.skip_bad {
        Some(path) if is_same_file(path, &arguments.file) => {
            bail!("--skip-bad would overwrite {}: name another file", path.display());
        }
        Some(path) => write_bad(path, &rows)?,
        None if !rows.bad.is_empty() => {
            let shown: Vec<_> =
                rows.bad.iter().take(BAD_ROWS_SHOWN_MAX).map(BadRow::to_string).collect();
            let (all, list) = (rows.bad.len(), shown.join("\n  "));
            bail!("{all} bad rows, nothing was submitted (see --skip-bad):\n  {list}");
        }
        None => {}
    }
    Ok(rows)
}

fn is_same_file(one: &Path, other: &Path) -> bool {
    let identity = |path: &Path| path.metadata().ok().map(|file| (file.dev(), file.ino()));
    identity(one).is_some_and(|one| Some(one) == identity(other))
}

fn write_bad(path: &Path, rows: &Rows) -> Result<()> {
    let context = || format!("cannot write {}", path.display());
    let mut writer =
        csv::WriterBuilder::new().flexible(true).from_path(path).with_context(context)?;
    let extra = ["line".to_owned(), "column".to_owned(), "reason".to_owned()];
    writer.write_record(extra.iter().chain(&rows.header)).with_context(context)?;
    for bad in &rows.bad {
        let extra = [bad.line.to_string(), bad.column.clone(), bad.reason.clone()];
        writer.write_record(extra.iter().chain(&bad.fields)).with_context(context)?;
    }
    writer.flush().with_context(context)
}

fn progress_bar(rows: u64) -> ProgressBar {
    let template = "{bar:40} {pos}/{len} payments, {per_sec}, {eta} left";
    let style =
        ProgressStyle::with_template(template).unwrap_or_else(|_| ProgressStyle::default_bar());
    ProgressBar::new(rows).with_style(style)
}

/// Becomes true on Ctrl-C.
fn stop_on_interrupt() -> Arc<AtomicBool> {
    let stopped = Arc::new(AtomicBool::new(false));
    let flag = Arc::clone(&stopped);
    tokio::spawn(async move {
        if tokio::signal::ctrl_c().await.is_ok() {
            flag.store(true, Ordering::Relaxed);
        }
    });
    stopped
}
