//! Runs what happens to operators on a local cluster under a steady load, and prints the table of
//! docs/performance/benchmarks.md. The arguments choose events by a part of their names.

use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};
use std::{fs, thread};

use anyhow::{Context as _, Result, ensure};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::Value;

const RATE: &str = "2000";
const ACCOUNTS: [&str; 4] = ["--accounts", "1000", "--merchants", "10"];
/// The load runs alone for this long.
const LEAD_IN: Duration = Duration::from_secs(2);
const HANG: Duration = Duration::from_secs(4);
const RESTART_WAIT: Duration = Duration::from_secs(30);
const POLL: Duration = Duration::from_millis(20);

/// A name, the seconds of load, and what happens.
type Event = (&'static str, u32, fn(&Cluster) -> Result<()>);

const EVENTS: [Event; 7] = [
    ("nothing", 8, |_| Ok(())),
    ("each machine's nodes drained, restarted and resumed", 20, |cluster| {
        (1..=3).try_for_each(|machine| {
            nodes(machine).iter().try_for_each(|node| cluster.run(&["node", "drain", node]))?;
            cluster.restart(&nodes(machine), Signal::SIGTERM)?;
            nodes(machine).iter().try_for_each(|node| cluster.run(&["node", "resume", node]))
        })
    }),
    ("one machine's nodes killed", 10, |cluster| cluster.restart(&nodes(1), Signal::SIGKILL)),
    ("one machine's nodes hang for 4 s", 12, |cluster| {
        cluster.signal(&nodes(2), Signal::SIGSTOP)?;
        thread::sleep(HANG);
        cluster.signal(&nodes(2), Signal::SIGCONT)
    }),
    ("a shard node's disk lost and rebuilt", 12, |cluster| cluster.lose_disk("shard-3")),
    ("the only router restarted", 8, |cluster| {
        cluster.restart(&["router-1".into()], Signal::SIGTERM)
    }),
    ("a first backup", 12, Cluster::back_up),
];

fn nodes(machine: u8) -> [String; 2] {
    [format!("shard-{machine}"), format!("hf-{machine}")]
}

struct Cluster {
    program: PathBuf,
    folder: tempfile::TempDir,
}

fn main() -> Result<()> {
    let program =
        std::env::current_exe()?.ancestors().nth(2).context("a folder")?.join("tributary");
    let cluster = Cluster { program, folder: tempfile::tempdir()? };
    cluster.run(&["cluster", "up", "--no-shortcuts"])?;
    cluster.run(&[&["loadtest", "--setup", "only"], &ACCOUNTS[..]].concat())?;
    println!("| event | load | committed | longest wait of a payment |\n| --- | --- | --- | --- |");
    let wanted: Vec<_> = std::env::args().skip(1).collect();
    let is_wanted = |name: &str| wanted.is_empty() || wanted.iter().any(|it| name.contains(it));
    for event in EVENTS.iter().filter(|event| is_wanted(event.0)) {
        println!("{}", cluster.measure(event).context(event.0)?);
    }
    Ok(())
}

impl Cluster {
    fn measure(&self, (name, seconds, event): &Event) -> Result<String> {
        let (file, duration) = (self.folder.path().join("result.json"), seconds.to_string());
        let mut load = self.command(&["loadtest", "--setup", "done", "--rate", RATE]);
        load.args(["--duration", &duration]).args(ACCOUNTS).arg("--json").arg(&file);
        let mut load = load.stdout(Stdio::null()).stderr(Stdio::null()).spawn()?;
        let began = Instant::now();
        thread::sleep(LEAD_IN);
        let happened = event(self).and_then(|()| self.run(&["status", "--wait", "60"]));
        let took = began.elapsed();
        load.wait()?;
        happened?;
        ensure!(took.as_secs() < u64::from(*seconds), "it took {took:?}, longer than the load");
        self.run(&["books"])?;
        let result: Value = serde_json::from_slice(&fs::read(&file)?)?;
        fs::remove_file(file)?;
        let (committed, due) = (&result["payments"]["committed"], &result["payments"]["due"]);
        let longest = result["due_latency_ms"]["max"].as_f64().context("no latency")?;
        Ok(format!(
            "| {name} | {RATE}/s for {seconds} s | {committed} of {due} | {longest:.0} ms |"
        ))
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join("cluster").join(name)
    }

    fn command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(&self.program);
        command.current_dir(self.folder.path()).env("TRIBUTARY_CLUSTER", "cluster").args(arguments);
        command
    }

    fn run(&self, arguments: &[&str]) -> Result<()> {
        let output = self.command(arguments).output();
        let output = output.with_context(|| format!("cannot run {}", self.program.display()))?;
        let said = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        ensure!(output.status.success(), "{arguments:?}: {said}");
        Ok(())
    }

    fn pid(&self, name: &str) -> Result<Pid> {
        Ok(Pid::from_raw(fs::read_to_string(self.path(&format!("run/{name}.pid")))?.parse()?))
    }

    fn signal(&self, names: &[String], signal: Signal) -> Result<()> {
        names.iter().try_for_each(|name| Ok(kill(self.pid(name)?, signal)?))
    }

    /// The supervisor starts them again.
    fn restart(&self, names: &[String], signal: Signal) -> Result<()> {
        let before = names.iter().map(|name| self.pid(name)).collect::<Result<Vec<_>>>()?;
        self.signal(names, signal)?;
        let is_new = |(name, before): (&String, &Pid)| self.pid(name).is_ok_and(|it| it != *before);
        wait_until(|| names.iter().zip(&before).all(is_new))
    }

    fn lose_disk(&self, node: &str) -> Result<()> {
        let (supervisor, pid) = (["supervisor".to_owned()], self.pid(node)?);
        self.signal(&supervisor, Signal::SIGSTOP)?;
        let replace = || {
            kill(pid, Signal::SIGKILL)?;
            wait_until(|| tributary_testnet::has_ended(pid.as_raw()))?;
            fs::remove_dir_all(self.path(node).join("data"))?;
            let config = format!("cluster/{node}/config.toml");
            self.run(&["run", "shard-node", "--config", &config, "--create-data", "replacement"])
        };
        let replaced = replace();
        self.signal(&supervisor, Signal::SIGCONT).and(replaced)
    }

    fn back_up(&self) -> Result<()> {
        self.run(&["certificates", "issue", "auditor", "backup", "--out", "auditor"])?;
        self.run(&["backup", "new-key", "key"])?;
        self.run(&["--cluster", "auditor", "backup", "create", "backup", "--key", "key"])
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        if let Err(error) = self.run(&["cluster", "down"]) {
            eprintln!("{error:#}");
        }
    }
}

fn wait_until(condition: impl Fn() -> bool) -> Result<()> {
    let deadline = Instant::now() + RESTART_WAIT;
    while !condition() {
        ensure!(Instant::now() < deadline, "a process has not ended or started in time");
        thread::sleep(POLL);
    }
    Ok(())
}
