//! Runs loads on clusters. Most rows share one cluster.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, bail, ensure};
use serde_json::Value;

use super::cluster::{CANONICAL, Cluster, Shape};
use super::figures::{Figures, Run};
use super::large::Sizes;
use super::stages;
use xtask::command;

/// Programs, settings and results of a run.
pub struct Workbench {
    /// The folder of the programs.
    pub programs: PathBuf,
    /// The `tributary` of an earlier release.
    pub baseline: Option<PathBuf>,
    pub tigerbeetle: Option<PathBuf>,
    pub scale: Scale,
    pub sizes: Sizes,
    /// The results so far.
    pub figures: Figures,
    /// Whether processes of a cluster may connect by UNIX sockets.
    pub has_shortcuts: bool,
    scratch: PathBuf,
    shared: Option<Prepared>,
}

/// The size and duration of loads.
#[derive(Debug, Clone, Copy)]
pub struct Scale {
    /// Whether this is a quick run.
    pub is_quick: bool,
    pub accounts: usize,
    pub merchants: usize,
    /// Accounts with an owner key. There are fewer, because making keys and signatures takes long.
    pub owners: usize,
    /// Duration of one load.
    pub seconds: u64,
    /// How often a leader is killed.
    pub kills: usize,
}

const QUICK: Scale = Scale {
    is_quick: true,
    accounts: 100_000,
    merchants: 1_000,
    owners: 20_000,
    seconds: 5,
    kills: 5,
};
const FULL: Scale = Scale {
    is_quick: false,
    accounts: 1_000_000,
    merchants: 1_000,
    owners: 100_000,
    seconds: 15,
    kills: 50,
};

/// A cluster whose accounts are opened when a load needs them.
pub struct Prepared {
    pub cluster: Cluster,
    /// Payments that loads have committed so far.
    pub payments: f64,
    /// Disk space that the loads did not use: that of the new cluster, and that of opening
    /// accounts.
    pub disk_bytes_opened: u64,
    /// The kinds of setup that were done: accounts, merchants, and whether accounts have owners.
    opened: BTreeSet<(usize, usize, bool)>,
}

#[derive(Debug, Clone)]
pub struct Load {
    pub title: String,
    pub accounts: usize,
    pub merchants: usize,
    pub signed: Signed,
    pub seconds: u64,
    /// Further arguments of `loadtest`.
    pub arguments: Vec<String>,
}

/// The signer of the payments: the value of `loadtest --signed`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Signed {
    /// The load test chooses, as it does by default.
    Auto,
    /// The front-end signs each of its batches.
    FrontEnd,
    /// The router signs the batches, which it joins from several front-ends.
    Router,
    /// The owner of each payer's account signs, and so does the router.
    Owner,
}

impl Signed {
    const fn name(self) -> &'static str {
        match self {
            Self::Auto => "auto",
            Self::FrontEnd => "front-end",
            Self::Router => "institution",
            Self::Owner => "owner",
        }
    }
}

/// The result of a load.
pub struct LoadResult {
    /// The output of `loadtest --json`.
    pub result: Value,
}

impl Workbench {
    pub fn new(programs: PathBuf, scratch: PathBuf, is_quick: bool) -> Self {
        let scale = if is_quick { QUICK } else { FULL };
        let figures = Figures::default();
        let sizes = Sizes::default();
        Self {
            programs,
            baseline: None,
            tigerbeetle: None,
            scale,
            sizes,
            figures,
            has_shortcuts: true,
            scratch,
            shared: None,
        }
    }

    /// Starts a new cluster.
    pub fn new_cluster(&self, shape: Shape) -> Result<Prepared> {
        self.cluster_of(&self.programs.join("tributary"), shape)
    }

    /// Starts a new cluster with this `tributary`. Its loads come from this build's `loadtest`.
    pub fn cluster_of(&self, program: &Path, shape: Shape) -> Result<Prepared> {
        let (cluster, ready) = Cluster::start(program, &self.scratch, shape, self.has_shortcuts)?;
        ready?;
        Ok(Prepared { cluster, payments: 0.0, disk_bytes_opened: 0, opened: BTreeSet::new() })
    }

    /// The parent folder of all temporary directories.
    pub fn scratch(&self) -> &Path {
        &self.scratch
    }

    /// The load that most rows start from.
    pub fn load(&self, title: &str, arguments: &[&str]) -> Load {
        let Scale { accounts, merchants, seconds, .. } = self.scale;
        Load {
            title: title.to_owned(),
            accounts,
            merchants,
            signed: Signed::FrontEnd,
            seconds,
            arguments: arguments.iter().map(|word| (*word).to_owned()).collect(),
        }
    }

    /// Runs a load on the shared cluster, which is started when first needed.
    pub fn run_shared_load(&mut self, load: &Load) -> Result<LoadResult> {
        let mut prepared = match self.shared.take() {
            Some(prepared) => prepared,
            None => self.new_cluster(CANONICAL)?,
        };
        let measured = self.run_load(&mut prepared, load);
        self.shared = Some(prepared);
        measured
    }

    /// The shared cluster, if it runs.
    pub fn shared(&self) -> Option<&Prepared> {
        self.shared.as_ref()
    }

    /// Stops the shared cluster.
    pub fn close(&mut self) {
        self.shared = None;
    }

    /// Opens the accounts that the load needs, runs it, and checks the books.
    pub fn run_load(&mut self, prepared: &mut Prepared, load: &Load) -> Result<LoadResult> {
        self.open(prepared, load)?;
        let before = prepared.cluster.metrics()?;
        let file = prepared.cluster.directory().join("load.json");
        let outcome = command::run(&mut self.loadtest(prepared, load, &file));
        self.read_result(prepared, load, &file, &before, outcome)
    }

    /// Runs a load without reading metrics. Its result, even a failed one, stays in the
    /// [`kept_file`] of its title. Fails unless the final outcomes of its payments are known.
    pub fn run_and_keep(&mut self, prepared: &mut Prepared, load: &Load) -> Result<LoadResult> {
        self.open(prepared, load)?;
        let (file, title) = (prepared.cluster.directory().join("load.json"), load.title.clone());
        let outcome = command::run(&mut self.loadtest(prepared, load, &file));
        if file.exists() {
            fs::copy(&file, kept_file(&title, "json")?)?;
        }
        let measured = self.read_json(load, &file, outcome)?;
        ensure!(measured.final_rate().is_finite(), "{title}: payments stayed pending");
        eprintln!("{title}: {:.0}/s{}", measured.final_rate(), measured.others());
        self.figures.runs.push(Run { title, result: measured.result.clone(), stages: Vec::new() });
        Ok(measured)
    }

    /// Opens accounts and merchants, once for each kind.
    pub fn open(&mut self, prepared: &mut Prepared, load: &Load) -> Result<()> {
        if prepared.opened.insert((load.accounts, load.merchants, load.signed == Signed::Owner)) {
            let is_first = prepared.opened.len() == 1;
            let before = if is_first { 0 } else { prepared.cluster.disk_bytes()? };
            let mut setup = self.call(&prepared.cluster.directory(), load);
            command::run(setup.args(["--setup", "only", "--connections", "4"]))?;
            prepared.disk_bytes_opened += prepared.cluster.disk_bytes()?.saturating_sub(before);
        }
        Ok(())
    }

    /// The call of `loadtest` that runs a load and writes its result to `file`.
    pub fn loadtest(&self, prepared: &Prepared, load: &Load, file: &Path) -> Command {
        self.loadtest_at(&prepared.cluster.directory(), load, file)
    }

    /// The same for the cluster that a directory's `client.toml` names.
    pub fn loadtest_at(&self, cluster: &Path, load: &Load, file: &Path) -> Command {
        let mut call = self.call(cluster, load);
        call.args(["--setup", "done", "--duration", &load.seconds.to_string()]);
        if !load.arguments.iter().any(|word| word == "--lag-probes") {
            call.args(["--lag-probes", "0"]);
        }
        call.args(&load.arguments).arg("--json").arg(file);
        call.stdout(std::process::Stdio::null());
        call
    }

    /// Reads the result of a load from `file`. Fails if `outcome` is an error, or if the books do
    /// not balance.
    pub fn read_result(
        &mut self,
        prepared: &mut Prepared,
        load: &Load,
        file: &Path,
        metrics_before: &str,
        outcome: Result<()>,
    ) -> Result<LoadResult> {
        let measured = self.read_json(load, file, outcome)?;
        let stages = stages::between(metrics_before, &prepared.cluster.metrics()?);
        prepared.payments += measured.committed();
        let (title, result) = (load.title.clone(), measured.result.clone());
        self.figures.runs.push(Run { title, result, stages });
        Ok(measured)
    }

    /// The same for a load that the report leaves out. It asks no process.
    pub fn read_json(
        &mut self,
        load: &Load,
        file: &Path,
        outcome: Result<()>,
    ) -> Result<LoadResult> {
        let text = match fs::read_to_string(file) {
            Ok(text) => text,
            Err(error) => {
                outcome?;
                bail!("cannot read {}: {error}", file.display());
            }
        };
        fs::remove_file(file)?;
        let result: Value = serde_json::from_str(&text).context("loadtest wrote no JSON")?;
        if result["books"] == "do not balance" {
            self.figures.mark_unbalanced();
            bail!("{}: the books do not balance", load.title);
        }
        outcome?;
        Ok(LoadResult { result })
    }

    /// A call of `loadtest` with the accounts of a load.
    pub fn call(&self, cluster: &Path, load: &Load) -> Command {
        let mut call = command::program(self.programs.join("loadtest"));
        call.arg("--cluster").arg(cluster);
        call.args(["--accounts", &load.accounts.to_string()]);
        call.args(["--merchants", &load.merchants.to_string()]);
        call.args(["--signed", load.signed.name()]);
        call
    }
}

impl LoadResult {
    /// A number in the result; NaN if it is missing.
    pub fn number(&self, pointer: &str) -> f64 {
        self.result.pointer(pointer).and_then(Value::as_f64).unwrap_or(f64::NAN)
    }

    pub fn rate(&self) -> f64 {
        self.number("/payments_per_second")
    }

    /// Payments that were committed in the end, per second until the last one was final.
    pub fn final_rate(&self) -> f64 {
        self.number("/finally_committed_per_second")
    }

    /// The cores used by the processes whose names begin with `prefix`.
    pub fn cores(&self, prefix: &str) -> f64 {
        let chosen = self.processes().filter(|(name, _)| name.starts_with(prefix));
        chosen.map(|(_, one)| number(one, "cpu_seconds")).sum::<f64>() / self.number("/seconds")
    }

    pub fn committed(&self) -> f64 {
        self.result["outcomes"]["committed"].as_f64().unwrap_or(0.0)
    }

    /// The number of payments with each other outcome, for a note. Empty if all were committed.
    pub fn others(&self) -> String {
        let outcomes = self.result["outcomes"].as_object().into_iter().flatten();
        let others = outcomes.filter(|(name, _)| *name != "committed");
        others.map(|(name, count)| format!("; {count} {name}")).collect()
    }

    /// CPU of all processes per committed payment.
    pub fn cpu_microseconds_per_payment(&self) -> f64 {
        let seconds: f64 = self.processes().map(|(_, one)| number(one, "cpu_seconds")).sum();
        seconds * 1e6 / self.committed()
    }

    /// Memory of all processes at the end.
    pub fn resident_bytes(&self) -> f64 {
        self.processes().map(|(_, one)| number(one, "resident_bytes")).sum()
    }

    fn processes(&self) -> impl Iterator<Item = (&String, &Value)> {
        self.result["processes"].as_object().into_iter().flatten()
    }
}

/// The path of a file that outlasts the run, in Cargo's target directory.
pub fn kept_file(name: &str, extension: &str) -> Result<PathBuf> {
    let folder = command::target_dir()?.join("bench");
    fs::create_dir_all(&folder).with_context(|| folder.display().to_string())?;
    Ok(folder.join(format!("{name}.{extension}")))
}

fn number(value: &Value, name: &str) -> f64 {
    value[name].as_f64().unwrap_or(0.0)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_cost_of_a_payment_is_that_of_all_processes() {
        let result = json!({"outcomes": {"committed": 1_000_000}, "processes": {
            "shard-1": {"cpu_seconds": 2.5}, "loadtest": {"cpu_seconds": 0.5}}});
        let measured = LoadResult { result };
        assert!((measured.cpu_microseconds_per_payment() - 3.0).abs() < 1e-9);
        assert!(measured.rate().is_nan());
    }
}
