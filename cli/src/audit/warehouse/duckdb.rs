//! Runs the user's DuckDB over a snapshot of the warehouse.

use std::fs::{self, File};
use std::io::{self, ErrorKind, IsTerminal as _, Seek as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;
use std::process::Stdio;

use anyhow::{Context as _, Result, bail, ensure};
use tempfile::TempDir;
use tokio::process::Command;
use tokio::signal::unix::{SignalKind, signal};

use super::snapshot::{ATTEMPTS_MAX, Snapshot, Source};
use super::views;
use crate::exit::tell;
use crate::output::Format;
use crate::signals::stop_signal;

pub const PROGRAM: &str = "duckdb";
/// It names another program.
pub const VARIABLE: &str = "TRIBUTARY_DUCKDB";
pub const HOW_TO_INSTALL: &str =
    "`pipx install duckdb-cli` installs it, and https://duckdb.org/install has other ways";
/// A query downloads no code unless it says `INSTALL`.
const SETTINGS: &str = "SET autoinstall_known_extensions = false;\n";

pub struct DuckDb(PathBuf);

impl DuckDb {
    /// Fails if the program cannot be started.
    pub fn find(program: PathBuf) -> Result<Self> {
        let mut version = std::process::Command::new(&program);
        match version.arg("-version").stdin(Stdio::null()).output() {
            Ok(_) => Ok(Self(program)),
            Err(error) if error.kind() == ErrorKind::NotFound => bail!(
                "DuckDB is missing: there is no program {program:?}. {HOW_TO_INSTALL}. If it is not on \
                 the path, give --duckdb"
            ),
            Err(error) => Err(error).context(format!("cannot run {}", program.display())),
        }
    }

    /// Returns the result in a file without a name. If a merge has taken a file away, the query begins
    /// again, so nothing of it may be printed before.
    pub async fn query(&self, source: &Source, query: &str, format: Format) -> Result<File> {
        let (mut stop, mut missed) = (None, None);
        for _ in 0..ATTEMPTS_MAX {
            let mut snapshot = source.snapshot().await?;
            // Until here a signal ends the program at once, also in a long download.
            let stop = match &mut stop {
                Some(stop) => stop,
                none => none.insert(Box::pin(stop_signal()?)),
            };
            let (_folder, script) = prepare(&mut snapshot, &format!("{query}\n;"))?;
            let mut result = tempfile::tempfile().context("cannot create a temporary file")?;
            let mut command = self.command(format);
            command
                .args(["-batch", "-bail"])
                .stdin(File::open(script)?)
                .stdout(result.try_clone()?);
            let child = command.stderr(Stdio::piped()).spawn().context("cannot run DuckDB")?;
            let output = tokio::select! {
                output = child.wait_with_output() => output?,
                () = stop => bail!("interrupted"),
            };
            let said = String::from_utf8_lossy(&output.stderr);
            if output.status.success() {
                said.lines().for_each(tell);
                result.rewind()?;
                return Ok(result);
            }
            match snapshot.missing() {
                Some(path) if missed.as_deref() == Some(path) => {
                    bail!("{path} is missing. `tributary warehouse verify` finds all damage")
                }
                Some(path) => missed = Some(path.to_owned()),
                None if said.trim().is_empty() => bail!("DuckDB has failed ({})", output.status),
                None => bail!("DuckDB: {}", said.trim_end()),
            }
        }
        bail!(
            "merges have replaced files of the query {ATTEMPTS_MAX} times: choose closed days by --to"
        )
    }

    /// It reads the statements from stdin, so it also runs a script.
    pub async fn shell(&self, source: &Source, format: Format) -> Result<()> {
        let mut snapshot = source.snapshot().await?;
        // Ctrl-C is for DuckDB, which ends only its query.
        let _interrupted = signal(SignalKind::interrupt())?;
        let mut terminated = signal(SignalKind::terminate())?;
        let mut hung_up = signal(SignalKind::hangup())?;
        let (_folder, script) = prepare(&mut snapshot, "")?;
        let mut command = self.command(format);
        if io::stdin().is_terminal() {
            tell("`.tables` lists the views. They do not see what arrives from now on.");
        } else {
            command.arg("-bail");
        }
        let status = tokio::select! {
            status = command.arg("-init").arg(script).status() => status.context("cannot run DuckDB")?,
            _ = terminated.recv() => bail!("interrupted"),
            _ = hung_up.recv() => bail!("interrupted"),
        };
        ensure!(status.success(), "DuckDB has failed ({status})");
        Ok(())
    }

    fn command(&self, format: Format) -> Command {
        let mut command = Command::new(&self.0);
        command.kill_on_drop(true).args(["-nullvalue", ""]).args(match format {
            Format::Json => &["-json"][..],
            Format::Csv => &["-csv", "-header"],
            _ => &["-box"],
        });
        command
    }
}

/// Returns a private folder, and in it the script that makes the views and then runs `statements`.
fn prepare(snapshot: &mut Snapshot, statements: &str) -> Result<(TempDir, PathBuf)> {
    let mut builder = tempfile::Builder::new();
    builder.prefix("tributary-sql-").permissions(fs::Permissions::from_mode(0o700));
    let folder = builder.tempdir().context("cannot create a temporary folder")?;
    snapshot.pin_in(folder.path())?;
    let script = folder.path().join("views.sql");
    fs::write(&script, [SETTINGS, &views::script(snapshot), statements, "\n"].concat())
        .with_context(|| format!("cannot write {}", script.display()))?;
    Ok((folder, script))
}
