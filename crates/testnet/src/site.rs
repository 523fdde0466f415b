//! A cluster of several machines on a [`Network`], set up by `tributary deploy`. Each machine is an
//! institution with a shard node, an HF aggregator, a router and a relay. The first is the operator.
//!
//! A machine's topology names proxies for the processes of the other machines. So a machine's own
//! processes use UNIX sockets, and all others QUIC through the network.

use std::collections::BTreeMap;
use std::fs;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use anyhow::{Context, Result, ensure};
use toml::{Table, Value};

use crate::ports::{HTTP_OFFSETS, reserve_machine_ports};
use crate::{Conditions, Network};

/// The machines' names, by their numbers.
const MACHINES: [&str; 4] = ["alpha", "bravo", "charlie", "delta"];
pub const ROLES: [&str; 4] = ["shard-node", "hf-aggregator", "router", "relay"];

const READY_WAIT_SECONDS: u64 = 120;
const SEED: u64 = 1;

/// What orders the blocks of a new cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Engine {
    Raft,
    Bft,
}

impl Engine {
    /// The fewest validators that bear one fault.
    #[must_use]
    pub const fn validators(self) -> u16 {
        match self {
            Self::Raft => 3,
            Self::Bft => 4,
        }
    }

    /// For the command that creates the cluster. Earlier releases have no such option.
    #[must_use]
    pub const fn option(self) -> Option<&'static str> {
        match self {
            Self::Raft => None,
            Self::Bft => Some("--engine=bft"),
        }
    }
}

/// Its processes are killed when it is dropped. The caller removes its folder.
pub struct Site {
    pub network: Network,
    program: PathBuf,
    folder: PathBuf,
    machines: &'static [&'static str],
    first_ports: Vec<u16>,
    running: BTreeMap<(usize, &'static str), Child>,
}

impl Site {
    /// Sets up three machines with the currency GBP and the newest rules of `program`, a `tributary`.
    /// Both paths must be absolute. On return all processes are ready, and the links are perfect.
    pub fn up(program: &Path, folder: &Path, user_chains: u16) -> Result<Self> {
        Self::up_with(program, folder, user_chains, Conditions::default(), Engine::Raft)
    }

    /// The same with these links from the start, so that no process remembers a faster network.
    /// Under BFT there are four machines.
    pub fn up_with(
        program: &Path,
        folder: &Path,
        user_chains: u16,
        conditions: Conditions,
        engine: Engine,
    ) -> Result<Self> {
        let machines = &MACHINES[..usize::from(engine.validators())];
        let mut site = Self {
            network: Network::new(machines.len(), SEED)?,
            machines,
            program: program.to_owned(),
            folder: folder.to_owned(),
            first_ports: machines.iter().map(|_| reserve_machine_ports()).collect::<Result<_>>()?,
            running: BTreeMap::new(),
        };
        site.network.set(conditions);
        fs::create_dir_all(folder.join("logs")).with_context(|| folder.display().to_string())?;
        for (machine, (name, port)) in machines.iter().zip(&site.first_ports).enumerate() {
            let options = format!("--address 127.0.0.1 --port {port} --chains {user_chains}");
            site.run(machine, &format!("deploy init {name} {options}"))?;
        }
        let (files, engine) = (machines.join(".json "), engine.option().unwrap_or_default());
        site.run(0, &format!("deploy create {files}.json --currency GBP:2 {engine}"))?;
        site.join_all()?;
        for machine in 0..machines.len() {
            ROLES.iter().try_for_each(|role| site.start(machine, role))?;
        }
        site.wait_ready()?;
        site.run(0, "rules upgrade")?;
        Ok(site)
    }

    /// A machine's configuration, for `--cluster`.
    #[must_use]
    pub fn directory(&self, machine: usize) -> PathBuf {
        self.folder.join(MACHINES[machine])
    }

    /// The data of a node.
    #[must_use]
    pub fn data(&self, machine: usize, role: &str) -> PathBuf {
        self.directory(machine).join("data").join(role)
    }

    /// The address of a process's probes and metrics.
    pub fn http(&self, machine: usize, role: &str) -> Result<SocketAddr> {
        let index = ROLES.iter().position(|it| *it == role).context("there is no such role")?;
        Ok((Ipv4Addr::LOCALHOST, self.first_ports[machine] + HTTP_OFFSETS[index]).into())
    }

    /// A call of `tributary` on a machine, with the words of `line`.
    #[must_use]
    pub fn command(&self, machine: usize, line: &str) -> Command {
        let mut command = Command::new(&self.program);
        command.current_dir(&self.folder).env("TRIBUTARY_CLUSTER", self.directory(machine));
        command.args(line.split_whitespace()).stdin(Stdio::null());
        command
    }

    /// Runs a command that must succeed, and returns its standard output.
    pub fn run(&self, machine: usize, line: &str) -> Result<String> {
        let what = format!("`tributary {line}` on {}", MACHINES[machine]);
        let output = self.command(machine, line).output().context(what.clone())?;
        let [out, errors] = [&output.stdout, &output.stderr].map(|it| String::from_utf8_lossy(it));
        ensure!(output.status.success(), "{what} ended with {}:\n{out}{errors}", output.status);
        Ok(out.into_owned())
    }

    pub fn wait_ready(&self) -> Result<()> {
        self.run(0, &format!("deploy check --wait {READY_WAIT_SECONDS}")).map(drop)
    }

    /// Lets machine N lead chain N, in a circle. A new cluster does that by itself after a minute.
    pub fn move_leaders_to_preferred(&self) -> Result<()> {
        for (machine, name) in self.machines.iter().enumerate() {
            self.run(machine, &format!("node drain {name}"))?;
            self.run(machine, &format!("node resume {name}"))?;
        }
        Ok(())
    }

    /// Starts a process, or restarts it. It logs to `logs/MACHINE-ROLE.log`.
    pub fn start(&mut self, machine: usize, role: &'static str) -> Result<()> {
        self.kill(machine, role)?;
        let name = MACHINES[machine];
        let log = self.folder.join(format!("logs/{name}-{role}.log"));
        let log = fs::File::options().create(true).append(true).open(log)?;
        let mut command = self.command(machine, &format!("run {role} --config {name}/{role}.toml"));
        let child = command.stdout(Stdio::null()).stderr(log).spawn();
        self.running.insert((machine, role), child.with_context(|| format!("{role} on {name}"))?);
        Ok(())
    }

    /// Sends SIGKILL, if the process runs.
    pub fn kill(&mut self, machine: usize, role: &'static str) -> Result<()> {
        if let Some(mut child) = self.running.remove(&(machine, role)) {
            child.kill().and_then(|()| child.wait())?;
        }
        Ok(())
    }

    /// All at once, because each machine waits two seconds for peers that do not run yet.
    fn join_all(&self) -> Result<()> {
        std::thread::scope(|scope| {
            let spawn = |machine| scope.spawn(move || self.join(machine));
            let threads: Vec<_> = (0..self.machines.len()).map(spawn).collect();
            threads.into_iter().try_for_each(|it| it.join().ok().context("a join panicked")?)
        })
    }

    fn join(&self, machine: usize) -> Result<()> {
        fs::create_dir(self.directory(machine).join("data"))?;
        self.run(machine, &format!("deploy join bundle.json --data {}/data", MACHINES[machine]))?;
        let path = self.directory(machine).join("topology.toml");
        let mut topology: Table = fs::read_to_string(&path)?.parse()?;
        for process in topology.iter_mut().filter_map(|(_, list)| list.as_array_mut()).flatten() {
            let name = process.get("name").and_then(Value::as_str).unwrap_or_default();
            let host = MACHINES.iter().position(|it| name.starts_with(it));
            let host = host.with_context(|| format!("process {name:?} is on no machine"))?;
            if let Some(Value::String(address)) = process.get_mut("address")
                && host != machine
            {
                *address = self.network.proxy(machine, host, address.parse()?)?.to_string();
            }
        }
        Ok(fs::write(path, topology.to_string())?)
    }
}

impl Drop for Site {
    fn drop(&mut self) {
        while let Some(&(machine, role)) = self.running.keys().next() {
            if let Err(error) = self.kill(machine, role) {
                eprintln!("cannot stop {role} on {}: {error:#}", MACHINES[machine]);
            }
        }
    }
}
