//! Child processes and their folders.
//!
//! All child processes are started here. They run in the root of the workspace, without input, and
//! without the variables that `cargo run` sets. Some build scripts depend on these variables and
//! would rebuild half of the tree.

use std::ffi::OsStr;
use std::io::{BufRead, BufReader, Read};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};
use std::{env, fs, thread};

use anyhow::{Context, Result, bail, ensure};
use serde_json::Value;

/// Prefixes of the variables that `cargo run` sets for a program.
const CARGO_RUN_PREFIXES: [&str; 3] = ["CARGO_PKG_", "CARGO_MANIFEST_", "CARGO_BIN_"];

/// A longer command line is cut off in messages.
const LINE_BYTES_MAX: usize = 240;

/// The root folder of this checkout.
#[must_use]
pub fn root() -> PathBuf {
    let own = env::var_os("CARGO_MANIFEST_DIR")
        .map_or_else(|| PathBuf::from(env!("CARGO_MANIFEST_DIR")), PathBuf::from);
    own.parent().map_or_else(|| own.clone(), Path::to_path_buf)
}

/// The folder of installed tools. All checkouts share it.
pub fn tools_dir() -> Result<PathBuf> {
    let cache = match env::var_os("XDG_CACHE_HOME").filter(|value| !value.is_empty()) {
        Some(cache) => PathBuf::from(cache),
        None => PathBuf::from(env::var_os("HOME").context("HOME is not set")?).join(".cache"),
    };
    Ok(cache.join("tributary").join("tools"))
}

/// Where programs that Debian lacks are installed.
pub fn programs_dir() -> Result<PathBuf> {
    Ok(tools_dir()?.join("bin"))
}

/// Some people set `CI` to say that this is none.
#[must_use]
pub fn is_ci() -> bool {
    env::var("CI").is_ok_and(|it| !["", "0", "false"].contains(&it.as_str()))
}

/// The cargo that started this process.
#[must_use]
pub fn cargo_path() -> PathBuf {
    env::var_os("CARGO").map_or_else(|| PathBuf::from("cargo"), PathBuf::from)
}

#[must_use]
pub fn cargo<I, S>(arguments: I) -> Command
where
    I: IntoIterator<Item = S>,
    S: AsRef<OsStr>,
{
    let mut command = program(cargo_path());
    command.args(arguments);
    command
}

/// A call of a program that gets only the time that other processes leave.
#[must_use]
pub fn niced(name: impl AsRef<OsStr>) -> Command {
    let mut nice = program("nice");
    nice.args(["-n", "19"]).arg(name);
    nice
}

#[must_use]
pub fn cores() -> usize {
    thread::available_parallelism().map_or(1, usize::from)
}

/// A temporary folder that is removed when dropped.
pub struct Scratch(PathBuf);

impl Scratch {
    pub fn new(purpose: &str) -> Result<Self> {
        Self::within(&env::temp_dir(), purpose)
    }

    pub fn within(parent: &Path, purpose: &str) -> Result<Self> {
        let path = parent.join(format!("tributary-{purpose}-{}", std::process::id()));
        fs::create_dir(&path).with_context(|| format!("creating {}", path.display()))?;
        Ok(Self(path))
    }

    #[must_use]
    pub fn path(&self) -> &Path {
        &self.0
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        if let Err(error) = fs::remove_dir_all(&self.0) {
            eprintln!("cannot remove {}: {error}", self.0.display());
        }
    }
}

/// A call of a program in the root folder, without input.
#[must_use]
pub fn program(name: impl AsRef<OsStr>) -> Command {
    let mut command = Command::new(name);
    command.current_dir(root()).stdin(Stdio::null());
    // Without a cache there are no installed programs.
    if let (Some(mut path), Ok(installed)) = (env::var_os("PATH"), programs_dir()) {
        path.extend([":".as_ref(), installed.as_os_str()]);
        command.env("PATH", path);
    }
    // Tests only ask whether it is set.
    if !is_ci() {
        command.env_remove("CI");
    }
    for (name, _) in env::vars_os() {
        let text = name.to_string_lossy();
        if CARGO_RUN_PREFIXES.iter().any(|prefix| text.starts_with(prefix)) {
            command.env_remove(&name);
        }
    }
    command
}

/// Calls `ask` until it returns a value. Fails after `limit`.
pub fn poll<T>(
    pause: Duration,
    limit: Duration,
    mut ask: impl FnMut() -> Result<Option<T>>,
) -> Result<T> {
    let deadline = Instant::now() + limit;
    loop {
        if let Some(value) = ask()? {
            return Ok(value);
        }
        ensure!(Instant::now() < deadline, "it took longer than {limit:?}");
        thread::park_timeout(pause);
    }
}

/// Runs a command and waits for it. Fails unless its exit code is 0.
pub fn run(command: &mut Command) -> Result<()> {
    let status = command.status().with_context(|| format!("cannot start `{}`", line(command)))?;
    if !status.success() {
        bail!("`{}` ended with {status}", line(command));
    }
    Ok(())
}

/// Like [`run`], but returns the standard output.
pub fn read(command: &mut Command) -> Result<String> {
    let output = command
        .stderr(Stdio::inherit())
        .output()
        .with_context(|| format!("cannot start `{}`", line(command)))?;
    if !output.status.success() {
        bail!("`{}` ended with {}", line(command), output.status);
    }
    String::from_utf8(output.stdout).with_context(|| format!("output of `{}`", line(command)))
}

/// Cargo's metadata of the workspace, without dependencies.
pub fn metadata() -> Result<Value> {
    metadata_of(&root())
}

fn metadata_of(workspace: &Path) -> Result<Value> {
    let mut cargo = cargo(["metadata", "--no-deps", "--format-version", "1"]);
    serde_json::from_str(&read(cargo.current_dir(workspace))?).context("cargo metadata")
}

/// A library, program, test or example of a package.
pub struct Target {
    pub package: String,
    pub manifest: String,
    /// Cargo's word, such as `lib`, `bin` or `test`.
    pub kind: String,
    pub name: String,
    pub is_tested: bool,
}

/// The targets of all packages of a workspace.
pub fn targets(workspace: &Path) -> Result<Vec<Target>> {
    let text = |value: &Value| value.as_str().map(str::to_owned).context("cargo metadata: no text");
    let (metadata, mut targets) = (metadata_of(workspace)?, Vec::new());
    for package in metadata["packages"].as_array().context("cargo metadata: no packages")? {
        for target in package["targets"].as_array().context("cargo metadata: no targets")? {
            targets.push(Target {
                package: text(&package["name"])?,
                manifest: text(&package["manifest_path"])?,
                kind: text(&target["kind"][0])?,
                name: text(&target["name"])?,
                is_tested: target["test"] == true,
            });
        }
    }
    Ok(targets)
}

/// Cargo's target directory.
pub fn target_dir() -> Result<PathBuf> {
    let metadata = metadata()?;
    let folder = metadata["target_directory"].as_str().context("cargo metadata: no target")?;
    Ok(PathBuf::from(folder))
}

/// Runs a command without output. Returns whether its exit code is 0.
#[must_use]
pub fn succeeds(command: &mut Command) -> bool {
    let quiet = command.stdout(Stdio::null()).stderr(Stdio::null());
    quiet.status().is_ok_and(|status| status.success())
}

/// Which output of a child [`watch`] reads.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Stream {
    Stdout,
    Stderr,
}

/// Like [`run`], but also passes each line of one output stream to `see`.
pub fn watch(command: &mut Command, stream: Stream, mut see: impl FnMut(&str)) -> Result<()> {
    match stream {
        Stream::Stdout => command.stdout(Stdio::piped()),
        Stream::Stderr => command.stderr(Stdio::piped()),
    };
    let mut child = command.spawn().with_context(|| format!("cannot start `{}`", line(command)))?;
    let pipe: Option<Box<dyn Read>> = match stream {
        Stream::Stdout => child.stdout.take().map(|pipe| Box::new(pipe) as Box<dyn Read>),
        Stream::Stderr => child.stderr.take().map(|pipe| Box::new(pipe) as Box<dyn Read>),
    };
    if let Some(pipe) = pipe {
        for text in BufReader::new(pipe).split(b'\n') {
            let text = text.context("reading a child's output")?;
            let text = String::from_utf8_lossy(&text);
            match stream {
                Stream::Stdout => println!("{text}"),
                Stream::Stderr => eprintln!("{text}"),
            }
            see(&text);
        }
    }
    let status = child.wait().with_context(|| format!("waiting for `{}`", line(command)))?;
    if !status.success() {
        bail!("`{}` ended with {status}", line(command));
    }
    Ok(())
}

/// Fails with the errors of all steps that failed.
pub fn all(outcomes: impl IntoIterator<Item = Result<()>>) -> Result<()> {
    let errors = outcomes.into_iter().filter_map(Result::err);
    let errors: Vec<_> = errors.map(|error| format!("{error:#}")).collect();
    if !errors.is_empty() {
        bail!("{}", errors.join("; "));
    }
    Ok(())
}

/// The command line, without the folder of the program.
#[must_use]
pub fn line(command: &Command) -> String {
    let name = Path::new(command.get_program()).file_name().unwrap_or(command.get_program());
    let words = std::iter::once(name).chain(command.get_args());
    let mut line = words.map(OsStr::to_string_lossy).collect::<Vec<_>>().join(" ");
    if line.len() > LINE_BYTES_MAX {
        line.replace_range(line.floor_char_boundary(LINE_BYTES_MAX).., "…");
    }
    line
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failed_command_is_named_as_it_would_be_typed() {
        let mut command = Command::new("/bin/sh");
        let error = run(command.args(["-c", "exit 3"])).unwrap_err();
        assert_eq!(error.to_string(), "`sh -c exit 3` ended with exit status: 3");
    }

    #[test]
    fn every_line_of_the_watched_stream_is_seen() {
        let mut seen = Vec::new();
        let mut command = Command::new("sh");
        command.args(["-c", "printf 'a\\nb'"]);
        watch(&mut command, Stream::Stdout, |text| seen.push(text.to_owned())).unwrap();
        assert_eq!(seen, ["a", "b"]);
    }
}
