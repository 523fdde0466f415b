//! Builds a copy with bugs, and simulates each until a seed fails.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};

use super::bugs::Bug;
use super::switches;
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
    /// The simulator with the switches.
    switched: PathBuf,
    /// The names of the bugs that have a switch.
    switches: BTreeSet<String>,
    /// The files with switches, without them.
    originals: BTreeMap<String, String>,
    seeds: u64,
}

pub struct Found {
    /// The checker that reported the bug.
    pub checker: String,
    /// Number of seeds until then.
    pub seeds: u64,
}

impl Hunter {
    /// Copies the checkout, and builds it with a switch for each bug that can have one.
    pub fn prepare(bugs: &[Bug], seeds: u64) -> Result<Self> {
        let folder = target_dir()?.join("sabotage");
        let tree = Tree::copy(folder.join("tree"))?;
        let (mut switches, mut originals) = (BTreeSet::new(), BTreeMap::new());
        for file in BTreeSet::from_iter(bugs.iter().map(|bug| &bug.file)) {
            let here = Vec::from_iter(bugs.iter().filter(|bug| bug.file == *file));
            let original = tree.read(file)?;
            let (text, names) = switches::put_into(&original, &here).context(file.clone())?;
            tree.write(file, &text)?;
            switches.extend(names.into_iter().map(str::to_owned));
            originals.insert(file.clone(), original);
        }
        let (build, switched) = (folder.join("build"), folder.join("sim-switched"));
        let hunter = Self { tree, build, switched, switches, originals, seeds };
        let built = hunter.build().context("the code with switches")?;
        fs::copy(built, &hunter.switched).context("keeping the simulator with switches")?;
        Ok(hunter)
    }

    /// Any other bug needs a build of its own, so only one of those can be hunted at a time.
    pub fn has_switch(&self, bug: &Bug) -> bool {
        self.switches.contains(&bug.name)
    }

    /// # Errors
    /// The bug does not build, or the seed that finds it also fails without it.
    pub fn hunt(&self, bug: &Bug) -> Result<Option<Found>> {
        let simulator = match self.has_switch(bug) {
            true => self.switched.clone(),
            false => self.build_with(bug).with_context(|| bug.name.clone())?,
        };
        for seed in 1..=self.seeds {
            let mut with_bug = Command::new(&simulator);
            with_bug.env(switches::VARIABLE, &bug.name);
            let Some(checker) = failure(with_bug, seed, bug)? else { continue };
            let mut without = Command::new(&self.switched);
            without.env_remove(switches::VARIABLE);
            if let Some(checker) = failure(without, seed, bug)? {
                bail!("{}: {checker} also fails at seed {seed} without the bug", bug.name);
            }
            return Ok(Some(Found { checker, seeds: seed }));
        }
        Ok(None)
    }

    fn build_with(&self, bug: &Bug) -> Result<PathBuf> {
        let switched = self.tree.read(&bug.file)?;
        self.tree.write(&bug.file, &bug.put_into(&self.originals[&bug.file])?)?;
        let built = self.build();
        self.tree.write(&bug.file, &switched).and(built)
    }

    fn build(&self) -> Result<PathBuf> {
        let build = ["build", "--quiet", "--profile=quick", "--offline", "--package=tributary-sim"];
        let mut cargo = command::cargo(build);
        cargo.current_dir(&self.tree.root).env("CARGO_TARGET_DIR", &self.build);
        // A bug may leave code unused, and warnings about that do not matter.
        command::run(cargo.env("RUSTFLAGS", "-Awarnings"))?;
        Ok(self.build.join("quick").join("sim"))
    }
}

/// The checker that fails at a seed; `None` if none does.
fn failure(mut simulator: Command, seed: u64, bug: &Bug) -> Result<Option<String>> {
    let kinds =
        [format!("--growth={}", bug.needs_growth), format!("--sealing={}", bug.needs_sealing)];
    let mut child = simulator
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
        .context("starting the simulator")?;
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
