//! The cluster under test: real processes in a temporary directory. They run from a copy of the
//! program, so a build does not affect them.

use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, bail, ensure};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use tributary_service::{Topology, data_dir};
use tributary_testnet::{Engine, faketime_library};

use crate::history::Validator;
use crate::{clocks, disk};

/// Last lines of each log that are printed when a run fails.
const LOG_LINES_SHOWN: usize = 5;

/// A running cluster. It is stopped when dropped.
pub struct Cluster {
    /// Contains the programs and the cluster. Removed at the end unless it is kept.
    scratch: tempfile::TempDir,
    /// The data folder of the node that has a file system of its own.
    pub confined: Option<PathBuf>,
    pub engine: Engine,
    is_kept: bool,
    /// Whether the clocks of nodes can be changed.
    pub has_clocks: bool,
    /// Variables for every command, and for the processes that it starts.
    pub environment: Vec<(&'static str, String)>,
}

impl Cluster {
    /// Copies the program. The cluster's directory does not exist yet.
    pub fn new(program: &Path, engine: Engine) -> Result<Self> {
        let (scratch, environment) = (tempfile::tempdir()?, Vec::new());
        std::fs::copy(program, scratch.path().join("tributary"))
            .with_context(|| format!("{} is missing", program.display()))?;
        Ok(Self { scratch, confined: None, engine, is_kept: false, has_clocks: false, environment })
    }

    /// Gives each node that starts from now on a clock that can be changed, if the machine can.
    pub fn fake_clocks(&mut self) -> Result<()> {
        let library = faketime_library();
        match &library {
            Some(library) => clocks::wrap(self.scratch.path(), library)?,
            None => eprintln!("no clock offsets: libfaketime is not installed"),
        }
        self.has_clocks = library.is_some();
        Ok(())
    }

    /// Creates a new cluster, and starts it.
    pub fn create(&self, chains: u16, has_shortcuts: bool, has_old_rules: bool) -> Result<()> {
        let options = [(!has_shortcuts, "--no-shortcuts"), (has_old_rules, "--old-rules")];
        let options = options.into_iter().filter_map(|(is_set, option)| is_set.then_some(option));
        self.tributary(
            &["up", "--chains", &chains.to_string()]
                .into_iter()
                .chain(options)
                .chain(self.engine.option())
                .collect::<Vec<_>>(),
        )
    }

    /// Fails if the clock of a running node could not be changed, although it should.
    pub fn check_clocks(&self) -> Result<()> {
        for node in self.topology().nodes.iter().filter(|_| self.has_clocks) {
            clocks::check(self.pid(&node.name).context("a node does not run")?)?;
        }
        Ok(())
    }

    /// The file with the settings of a process.
    pub fn config(&self, name: &str) -> PathBuf {
        self.directory().join(name).join("config.toml")
    }

    /// The names and addresses of the processes now. Empty if the cluster was not created.
    pub fn topology(&self) -> Topology {
        let loaded = Topology::load(&self.directory().join("topology.toml"));
        loaded.inspect_err(|error| eprintln!("{error}")).unwrap_or_default()
    }

    pub fn program(&self) -> PathBuf {
        self.scratch.path().join("tributary")
    }

    /// Nodes with the same number together have one validator of every chain.
    pub fn node_numbers(&self) -> RangeInclusive<u32> {
        1..=u32::from(self.engine.validators())
    }

    /// A call of `tributary` on this cluster. Relative paths begin at its directory, once that exists.
    pub fn command(&self) -> Command {
        let mut command = Command::new(self.program());
        command.env("TRIBUTARY_CLUSTER", self.directory());
        command.envs(self.environment.iter().cloned());
        command.env("PATH", clocks::search_path(self.scratch.path()));
        if self.directory().is_dir() {
            command.current_dir(self.directory());
        }
        command
    }

    /// Runs a command, which must succeed. Returns its output.
    pub fn run(&self, line: &str) -> Result<String> {
        let output = self.command().args(line.split(' ')).output();
        let output = output.context("tributary does not start")?;
        ensure!(output.status.success(), "{line}: {}", String::from_utf8_lossy(&output.stderr));
        Ok(String::from_utf8(output.stdout)?)
    }

    /// The same, for output in JSON.
    pub fn json(&self, line: &str) -> Result<serde_json::Value> {
        Ok(serde_json::from_str(&self.run(&format!("--output json {line}"))?)?)
    }

    /// Starts the processes that do not run, and waits until all are ready.
    pub fn start(&self) -> Result<()> {
        self.tributary(&["up"])
    }

    /// Stops all processes in an orderly way.
    pub fn stop(&self) -> Result<()> {
        self.tributary(&["down"])
    }

    /// Gives a running process a new certificate and key.
    pub fn renew(&self, name: &str) -> Result<()> {
        self.tributary(&["renew", name])
    }

    /// Drains a node or resumes it, without the checks of `tributary node`.
    pub fn switch_drain(&self, node: &str) -> Result<()> {
        let data = self.directory().join(node).join("data");
        Ok(data_dir::set_drained(&data, !data_dir::is_drained(&data)?)?)
    }

    /// Sets the clock offset of a node.
    pub fn set_clock(&self, node: &str, offset_ms: i64) -> Result<()> {
        clocks::set(&self.directory().join(node), offset_ms)
    }

    fn tributary(&self, arguments: &[&str]) -> Result<()> {
        self.run(&format!("cluster {}", arguments.join(" "))).map(drop)
    }

    /// The cluster's directory.
    pub fn directory(&self) -> PathBuf {
        self.scratch.path().join("cluster")
    }

    /// Names of all processes.
    pub fn processes(&self) -> Vec<String> {
        self.topology().names().map(|(_, name)| name.to_owned()).collect()
    }

    /// The validators on these processes. Routers and relays have none.
    pub fn validators(&self, names: &[String]) -> Vec<Validator> {
        let mut validators = Vec::new();
        for node in self.topology().nodes.iter().filter(|node| names.contains(&node.name)) {
            let chains = node.replicas.iter().map(|replica| replica.chain.get());
            validators.extend(chains.map(|chain| Validator { chain, node: node.name.clone() }));
        }
        validators
    }

    /// The process id that the supervisor recorded. The process may have ended.
    pub fn pid(&self, name: &str) -> Option<i32> {
        let path = self.directory().join("run").join(format!("{name}.pid"));
        std::fs::read_to_string(path).ok().and_then(|text| text.trim().parse().ok())
    }

    /// Sends a signal. Returns whether the process exists.
    pub fn signal(&self, name: &str, signal: Signal) -> bool {
        self.pid(name).is_some_and(|pid| kill(Pid::from_raw(pid), signal).is_ok())
    }

    /// The last lines of every log.
    pub fn logs(&self) -> String {
        let mut shown = String::new();
        for name in self.processes() {
            let path = self.directory().join("logs").join(format!("{name}.log"));
            let text = std::fs::read_to_string(path).unwrap_or_default();
            let lines: Vec<_> = text.lines().rev().take(LOG_LINES_SHOWN).collect();
            shown += &format!("--- {name}\n");
            lines.iter().rev().for_each(|line| shown += &format!("{line}\n"));
        }
        shown
    }

    /// Keeps data, keys and logs after the cluster is stopped. Returns their directory.
    pub fn keep(&mut self) -> PathBuf {
        self.scratch.disable_cleanup(true);
        self.is_kept = true;
        self.directory()
    }

    /// Unmounts the separate file system. If the directory is kept, copies the data out first.
    fn release(&self, data: &Path) -> Result<()> {
        let kept = data.with_file_name("data-kept");
        if self.is_kept {
            run(Command::new("cp").arg("-a").arg(data).arg(&kept))?;
        }
        run(Command::new("umount").arg(data))?;
        if self.is_kept {
            std::fs::remove_dir(data)?;
            std::fs::rename(kept, data)?;
        }
        Ok(())
    }

    /// Moves a node's data into a file system of its own. The cluster must be stopped.
    pub fn confine(&mut self, node: &str) -> Result<()> {
        let data = self.directory().join(node).join("data");
        let outside = self.directory().join(node).join("data-before");
        std::fs::rename(&data, &outside)?;
        std::fs::create_dir(&data)?;
        disk::mount(&data)?;
        self.confined = Some(data.clone());
        run(Command::new("cp").arg("-a").arg(outside.join(".")).arg(&data))
    }
}

/// Runs a command. Fails if the command does.
pub fn run(command: &mut Command) -> Result<()> {
    let output = command.output().with_context(|| format!("{command:?} does not start"))?;
    if !output.status.success() {
        bail!("{command:?}: {}", String::from_utf8_lossy(&output.stderr).trim());
    }
    Ok(())
}

impl Drop for Cluster {
    fn drop(&mut self) {
        if let Err(error) = self.stop() {
            eprintln!("{error:#}; killing what is left");
            for name in self.processes() {
                self.signal(&name, Signal::SIGKILL);
            }
        }
        if let Some(data) = &self.confined
            && let Err(error) = self.release(data)
        {
            eprintln!("{error:#}");
        }
    }
}
