//! Runs one import, from the file to the report.

use std::fs::File;
use std::io::{self, IsTerminal as _};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, anyhow, bail, ensure};
use indicatif::{ProgressBar, ProgressStyle};
use tokio::signal::unix::{SignalKind, signal};
use tributary_client::{AskError, Client};
use tributary_database::names::NewName;
use tributary_import::source::Form;
use tributary_import::{Import, Opening, Settings, journal, map, rows};

use super::arguments::{ImportArguments, default_opening, is_from_before_keys};
use super::report::{Report, Times};
use crate::accounts::names::customers;
use crate::connect::connect;
use crate::exit::tell;
use crate::output::{self, Format};

/// How long a request is repeated before the import gives up. Another run then completes it.
const ANSWER_WAIT: Duration = Duration::from_secs(120);
/// In the error. The report has all.
const BAD_ROWS_SHOWN_MAX: usize = 10;
/// So many texts are in memory, and sorted, before they are stored.
const REFERENCES_AT_ONCE: usize = 200_000;

/// What is known before the cluster is asked.
struct Input<'a> {
    arguments: &'a ImportArguments,
    file: File,
    form: Form,
    /// Whether anything may have been submitted.
    has_begun: Arc<AtomicBool>,
}

/// The command. Ctrl-C ends it at once, which is as safe as a crash.
pub async fn command(
    root: impl FnOnce() -> PathBuf,
    arguments: &ImportArguments,
    format: Format,
) -> Result<ExitCode> {
    if let Some(text) = arguments.print_map.as_deref().and_then(map::built_in) {
        return output::write(text).map(|()| ExitCode::SUCCESS);
    }
    let (root, has_begun) = (root(), Arc::default());
    exit_on_signal(Arc::clone(&has_begun))?;
    let input = Input::open(arguments, has_begun)?;
    input.import(&connect(&root).await?, &root, format).await
}

/// Imports a file. The exit code is 0 if every row is paid, or left out as the arguments ask. After
/// an error, repeat the import to complete it.
pub async fn run(
    client: &Client,
    root: &Path,
    arguments: &ImportArguments,
    format: Format,
) -> Result<ExitCode> {
    Input::open(arguments, Arc::default())?.import(client, root, format).await
}

impl<'a> Input<'a> {
    fn open(arguments: &'a ImportArguments, has_begun: Arc<AtomicBool>) -> Result<Self> {
        arguments.check_skip_bad()?;
        let (form, path) = (arguments.form()?, arguments.file.as_ref().context("which file?")?);
        Ok(Self {
            arguments,
            file: rows::open(path, arguments.skip_bad.is_some())?,
            form,
            has_begun,
        })
    }

    async fn import(mut self, client: &Client, root: &Path, format: Format) -> Result<ExitCode> {
        let (arguments, client) = (self.arguments, &client.with_deadline(ANSWER_WAIT));
        check_clock(client).await?;
        let mut import = self.prepare(client, root).await?;
        let is_stopped = !import.bad_rows().is_empty() && arguments.skip_bad.is_none();
        warn_of_unknown_rows(
            client,
            &mut import,
            arguments.yes || arguments.dry_run || is_stopped,
        )?;
        let mut times = Times::default();
        let result = match (arguments.dry_run, is_stopped) {
            (true, _) => import.forecast().await,
            (false, true) => Ok(()),
            (false, false) => {
                if let Some(path) = &arguments.skip_bad {
                    rows::write_bad(path, &mut self.file, &self.form, import.bad_rows())?;
                }
                self.has_begun.store(true, Ordering::Relaxed);
                execute(client, &mut import, root, &mut times).await
            }
        };
        let report = Report::new(client, &import, arguments, times);
        // For people, the error says all if it has every bad row.
        let is_in_error = is_stopped && import.bad_rows().len() <= BAD_ROWS_SHOWN_MAX;
        if format != Format::Table || arguments.dry_run || !is_in_error {
            report.show(format)?;
        }
        result?;
        if is_stopped {
            let bad = import.bad_rows();
            let lines = bad.iter().take(BAD_ROWS_SHOWN_MAX).map(|row| format!("\n  {row}"));
            let rows = if bad.len() == 1 { "row" } else { "rows" };
            let lines: String = lines.collect();
            bail!("{} bad {rows}, nothing was submitted (see --skip-bad):{lines}", bad.len());
        }
        Ok(if report.is_all_paid() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
    }

    async fn prepare(&mut self, client: &Client, root: &Path) -> Result<Import> {
        let assets = match client.assets().await {
            // Programs of release 0.1 refuse this read.
            Err(AskError::Refused(_)) => client.genesis().assets.clone(),
            assets => assets.context("cannot look up the currencies")?,
        };
        let rows = rows::read(&mut self.file, &self.form, &assets);
        let rows = rows.map_err(|error| anyhow!("{error}. Nothing was submitted."))?;
        let root =
            root.canonicalize().with_context(|| format!("cannot find {}", root.display()))?;
        let opening = |given: Option<Opening>| given.unwrap_or(default_opening(client.genesis()));
        let settings = Settings {
            journal: journal::path_in(&root, client.cluster())?,
            opening_customers: opening(self.arguments.opening_customers),
            opening_merchants: opening(self.arguments.opening_merchants),
            keep_references: self.arguments.keep_references,
            is_dry_run: self.arguments.dry_run,
        };
        Import::prepare(client.clone(), rows, settings).await
    }
}

async fn execute(
    client: &Client,
    import: &mut Import,
    root: &Path,
    times: &mut Times,
) -> Result<()> {
    let start = Instant::now();
    let names = import.parties().map(|it| NewName {
        is_merchant: it.is_merchant,
        name: it.name,
        display_name: it.display_name.as_deref().map(str::to_owned),
    });
    customers::remember(client, root, names.collect()).await;
    import.set_up().await?;
    if let Err(error) = store_references(import, root).await {
        tell(&format!(
            "warning: statements will show long references as hashes: {error:#}. To add their \
             texts, repeat the import when the database is back."
        ));
    }
    times.setup = start.elapsed();

    let template = "{bar:40} {pos}/{len} payments, {per_sec}, {eta} left";
    let progress = ProgressBar::no_length().with_style(ProgressStyle::with_template(template)?);
    let start = Instant::now();
    let paid = import.pay(&progress).await;
    times.rows = start.elapsed();
    progress.finish_and_clear();
    paid
}

async fn store_references(import: &Import, root: &Path) -> Result<()> {
    let mut texts = import.long_references().peekable();
    if texts.peek().is_some() {
        let database = crate::database::open(root)?;
        while texts.peek().is_some() {
            database.store_references(texts.by_ref().take(REFERENCES_AT_ONCE).collect()).await?;
        }
    }
    Ok(())
}

/// With a wrong clock, the chains would refuse every payment.
async fn check_clock(client: &Client) -> Result<()> {
    let offset = match client.admin().clock_offset().await {
        // Routers of release 0.1 refuse this request.
        Err(AskError::Refused(_)) => return Ok(()),
        offset => offset?,
    };
    let parameters = &client.genesis().parameters;
    let window_ms =
        if offset.is_ahead { parameters.id_window_ahead_ms } else { parameters.id_window_back_ms };
    ensure!(
        offset.distance < Duration::from_millis(window_ms),
        "this machine's clock is {offset} the router's, so nothing was submitted"
    );
    Ok(())
}

/// Warns if an import that left no keys may have paid rows. A person at a terminal is asked, unless
/// `is_confirmed`.
fn warn_of_unknown_rows(client: &Client, import: &mut Import, is_confirmed: bool) -> Result<()> {
    let has_all = import.has_keys() && !is_from_before_keys(client.genesis());
    let Some(row) = import.doubtful_row().filter(|_| !has_all) else { return Ok(()) };
    tell(&format!(
        "warning: no import journal is here, but the accounts of line {} exist. Rows that were \
         imported before the cluster kept references would be paid again. If there are any, copy \
         the *.import-journal of that import into the cluster's directory first.",
        row.line
    ));
    if !is_confirmed && io::stdin().is_terminal() && io::stderr().is_terminal() {
        tell("Import all the same? [y/N]");
        let mut answer = String::new();
        io::stdin().read_line(&mut answer)?;
        let is_yes = matches!(answer.trim().to_lowercase().as_str(), "y" | "yes");
        ensure!(is_yes, "nothing was submitted");
    }
    Ok(())
}

/// A task on another thread, so that it also ends a step that reads or waits without yielding.
fn exit_on_signal(has_begun: Arc<AtomicBool>) -> io::Result<()> {
    let mut interrupted = signal(SignalKind::interrupt())?;
    let mut terminated = signal(SignalKind::terminate())?;
    tokio::spawn(async move {
        tokio::select! {
            _ = interrupted.recv() => {}
            _ = terminated.recv() => {}
        }
        tell(match has_begun.load(Ordering::Relaxed) {
            true => "\nerror: interrupted; repeat the import to complete it",
            false => "\nerror: interrupted; nothing was submitted",
        });
        std::process::exit(1);
    });
    Ok(())
}
