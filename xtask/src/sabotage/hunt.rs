//! Builds a copy with a bug and simulates it until a seed fails.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};

use super::bugs::Bug;
use super::tree::Tree;
use crate::command;
use crate::command::target_dir;

/// After this time, the simulation of a seed counts as endless.
const SEED_SECONDS_MAX: u64 = 180;
const POLL_INTERVAL_MS: u64 = 20;
/// The simulator prints a violation after these words.
const VIOLATION: &str = "VIOLATION of ";

/// Tries bugs in a copy of the checkout.
pub struct Hunter {
    tree: Tree,
    build: PathBuf,
    /// The simulator without any bug.
    untouched: PathBuf,
    seeds: u64,
}

pub struct Found {
    /// The checker that reported the bug.
    pub checker: String,
    /// Number of seeds until then.
    pub seeds: u64,
}

impl Hunter {
    /// Copies the checkout and builds it without a bug.
    pub fn prepare(seeds: u64) -> Result<Self> {
        let folder = target_dir()?.join("sabotage");
        let tree = Tree::copy(folder.join("tree"))?;
        let (build, untouched) = (folder.join("build"), folder.join("sim-untouched"));
        let hunter = Self { tree, build, untouched, seeds };
        let built = hunter.build().context("the code without a bug")?;
        fs::copy(built, &hunter.untouched).context("keeping the untouched simulator")?;
        Ok(hunter)
    }

    /// Puts a bug into the copy, searches for it, and restores the copy.
    ///
    /// # Errors
    /// The bug does not apply or does not build, or the seed that finds it also fails without it.
    pub fn hunt(&self, bug: &Bug) -> Result<Option<Found>> {
        let text = self.tree.read(&bug.file)?;
        self.tree.write(&bug.file, &bug.put_into(&text)?)?;
        let found = self.build().and_then(|built| self.first_failure(&built, bug));
        self.tree.write(&bug.file, &text)?;
        let found = found.with_context(|| bug.name.clone())?;
        if let Some(found) = &found
            && let Some(checker) = failure(&self.untouched, found.seeds, bug)?
        {
            let seed = found.seeds;
            bail!("{}: {checker} also fails at seed {seed} without the bug", bug.name);
        }
        Ok(found)
    }

    fn first_failure(&self, simulator: &Path, bug: &Bug) -> Result<Option<Found>> {
        for seed in 1..=self.seeds {
            if let Some(checker) = failure(simulator, seed, bug)? {
                return Ok(Some(Found { checker, seeds: seed }));
            }
        }
        Ok(None)
    }

    fn build(&self) -> Result<PathBuf> {
        let build = ["build", "--quiet", "--release", "--offline", "--package", "tributary-sim"];
        let mut cargo = command::cargo(build);
        cargo.current_dir(&self.tree.root).env("CARGO_TARGET_DIR", &self.build);
        // A bug may leave code unused, and warnings about that do not matter.
        command::run(cargo.env("RUSTFLAGS", "-Awarnings"))?;
        Ok(self.build.join("release").join("sim"))
    }
}

/// The checker that fails at a seed; `None` if none does.
fn failure(simulator: &Path, seed: u64, bug: &Bug) -> Result<Option<String>> {
    let kinds =
        [format!("--growth={}", bug.needs_growth), format!("--sealing={}", bug.needs_sealing)];
    let mut child = Command::new(simulator)
        .args(["--seed", &seed.to_string()])
        .args(bug.needs_links.then_some("--faults=links"))
        .args(if bug.needs_restore { vec!["--restores".to_owned()] } else { kinds.into() })
        .args(bug.needs_charter.then_some("--charter"))
        .args(bug.needs_clearing.then_some("--clearing"))
        .args(bug.options.split_whitespace())
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()
        .with_context(|| format!("starting {}", simulator.display()))?;
    let output =
        child.stdout.take().map(|stdout| thread::spawn(|| std::io::read_to_string(stdout)));
    let Some(succeeded) = wait(&mut child)? else {
        return Ok(Some("timeout".to_owned()));
    };
    let output =
        output.and_then(|output| output.join().ok()).context("reading the simulator's output")?;
    let output = output.context("reading the simulator's output")?;
    let violation = output.lines().find_map(|line| line.strip_prefix(VIOLATION));
    let checker = violation.and_then(|text| text.split(':').next());
    Ok((!succeeded).then(|| checker.unwrap_or("exit status").to_owned()))
}

/// Whether a simulation succeeded; `None` if it took too long and was killed.
fn wait(child: &mut Child) -> Result<Option<bool>> {
    let start = Instant::now();
    loop {
        if let Some(status) = child.try_wait().context("waiting for a simulation")? {
            return Ok(Some(status.success()));
        }
        if start.elapsed() > Duration::from_secs(SEED_SECONDS_MAX) {
            child.kill().context("ending a simulation")?;
            child.wait().context("waiting for a simulation")?;
            return Ok(None);
        }
        thread::sleep(Duration::from_millis(POLL_INTERVAL_MS));
    }
}
