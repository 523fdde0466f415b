//! A cluster under test, driven through the command line and the SDK.

mod program;
mod wait;
mod watchdog;

use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::Value;
use tributary_client::{Client, ClientConfig, wall_clock};
use tributary_database::Location;
use tributary_service::Topology;
use tributary_testing::needs;
use tributary_testnet::{Postgres, S3Server, faketime_library, shifted_clock};

pub use self::program::program;
use self::wait::retry;
pub use self::wait::{POLL, eventually, wait_until};
use self::watchdog::Watchdog;
use crate::slots;

/// Options of a cluster that starts quickly.
pub const SMALL: &[&str] = &["--chains", "2", "--replicas", "1", "--relays", "1"];
/// How long a cluster may take until it serves.
const READY_WAIT: Duration = Duration::from_secs(60);
/// Shorter timers. The tests of the tutorial, the demo and deployment keep the defaults.
const TIMERS: [(&str, &str); 2] =
    [("TRIBUTARY_GATEWAY_POLL_MS", "500"), ("TRIBUTARY_WEBHOOK_RETRY_MS", "200")];

/// Whether all threads of a process are stopped.
fn stands_still(pid: i32) -> bool {
    let threads = std::fs::read_dir(format!("/proc/{pid}/task")).expect("its threads");
    threads.flatten().all(|thread| {
        std::fs::read_to_string(thread.path().join("stat")).is_ok_and(|stat| stat.contains(") T "))
    })
}

/// A running cluster; stopped when dropped.
pub struct Cluster {
    /// Where the cluster lies; inside `_scratch`.
    path: PathBuf,
    /// For the programs that are started from now on.
    pub environment: Vec<(&'static str, String)>,
    ports: String,
    watchdog: Watchdog,
    _scratch: tempfile::TempDir,
}

impl Cluster {
    /// Creates and starts a cluster; on return it is ready.
    pub fn up(options: &[&str]) -> Self {
        let cluster = Self::in_directory(scratch());
        cluster.start(options);
        cluster
    }

    /// The cluster that lies in `scratch`, which is not started yet.
    pub fn in_directory(scratch: tempfile::TempDir) -> Self {
        let (path, ports) = (scratch.path().join("cluster"), slots::port_range());
        let watchdog = Watchdog::start(&path, scratch.path());
        Self { path, ports, environment: Vec::new(), watchdog, _scratch: scratch }
    }

    /// The clocks of the programs that are started from now on run on from this time, in seconds
    /// since 1970. Without libfaketime it returns `false`, and the test counts as skipped.
    #[must_use]
    #[track_caller]
    pub fn set_clock(&mut self, seconds: u64) -> bool {
        let library = faketime_library();
        let (true, Some(library)) = (needs::has("libfaketime", library.is_some()), library) else {
            return false;
        };
        let offset = i128::from(seconds) - i128::from(wall_clock().get() / 1_000);
        self.environment.extend(shifted_clock(&library, offset));
        true
    }

    /// Gives the cluster an empty PostgreSQL, before any gateway starts.
    #[must_use]
    pub fn use_postgres(&self) -> Option<Postgres> {
        let postgres = postgres()?;
        let location = Location::new(&self.path, Some(&postgres.url()));
        location.and_then(|it| it.save()).expect("database.toml is written");
        Some(postgres)
    }

    /// `cluster up` on this directory.
    pub fn start(&self, options: &[&str]) {
        let mut arguments = vec!["cluster", "up", "--dir", self.dir()];
        arguments.extend_from_slice(options);
        let output = self.run_raw(&arguments);
        assert!(output.status.success(), "cluster up: {}", text(&output.stderr));
    }

    /// `cluster down` on this directory.
    pub fn stop(&self) {
        let output = self.run_raw(&["cluster", "down"]);
        assert!(output.status.success(), "cluster down: {}", text(&output.stderr));
    }

    /// The cluster's directory.
    pub fn dir(&self) -> &str {
        shown(&self.path)
    }

    /// The cluster's directory.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// A command on this cluster, not yet started.
    pub fn command(&self, arguments: &[&str]) -> Command {
        let mut command = self.with_environment(&program());
        command.env("TRIBUTARY_CLUSTER", &self.path).args(arguments);
        command
    }

    /// A `bash` beside the cluster's directory, for the commands of a page.
    pub fn shell(&self) -> Command {
        let mut shell = self.with_environment("bash".as_ref());
        shell.current_dir(self.path.parent().expect("a parent"));
        shell
    }

    fn with_environment(&self, program: &Path) -> Command {
        let mut command = Command::new(program);
        command.env("TRIBUTARY_PORTS", &self.ports).envs(TIMERS).stdin(Stdio::null());
        // Clearing huge pages is a third of the work of a start. Chaos and the demo run with them.
        command.env("GLIBC_TUNABLES", "");
        command.envs(self.environment.iter().cloned());
        command
    }

    /// Runs a command to its end.
    pub fn run_raw(&self, arguments: &[&str]) -> Output {
        self.command(arguments).output().expect("tributary runs")
    }

    /// Runs a command that must succeed; its stdout.
    pub fn run(&self, arguments: &[&str]) -> String {
        let output = self.run_raw(arguments);
        assert!(output.status.success(), "{arguments:?}: {}", self.failure(&output));
        text(&output.stdout)
    }

    /// Runs a command that must fail with exit code 1; its stderr.
    pub fn refused(&self, arguments: &[&str]) -> String {
        let output = self.run_raw(arguments);
        assert_eq!(output.status.code(), Some(1), "{arguments:?}: {}", self.failure(&output));
        text(&output.stderr) + &text(&output.stdout)
    }

    /// Runs a command that must succeed; its stdout as JSON.
    pub fn json(&self, arguments: &[&str]) -> Value {
        let mut with_format = vec!["--output", "json"];
        with_format.extend_from_slice(arguments);
        serde_json::from_str(&self.run(&with_format)).expect("stdout is JSON")
    }

    /// Runs a command, and checks its exit code and parts of its output. Several blanks count as
    /// one.
    #[track_caller]
    pub fn says(&self, line: &str, code: i32, parts: &[&str]) {
        self.says_in_time(line, &[], code, parts);
    }

    /// As [`Cluster::says`], for a command with a short timeout that is safe to repeat. It runs again while it says
    /// one of `too_slow`, which tell that its time was over before it came to the step under test.
    #[track_caller]
    pub fn says_in_time(&self, line: &str, too_slow: &[&str], code: i32, parts: &[&str]) {
        let (said, found) = eventually(line, READY_WAIT, || {
            let output = self.run_raw(&line.split(' ').collect::<Vec<_>>());
            let said = text(&output.stdout) + &text(&output.stderr);
            too_slow.iter().all(|it| !said.contains(it)).then_some((said, output.status.code()))
        });
        assert_eq!(found, Some(code), "{line}:\n{said}");
        assert!(!said.contains('\x1b'), "{line} writes colour codes:\n{said}");
        let words = said.split_whitespace().collect::<Vec<_>>().join(" ");
        for part in parts {
            assert!(words.contains(part), "{line} does not say {part:?}:\n{said}");
        }
    }

    /// Runs a command whose reader has gone, as after `| head`.
    pub fn run_into_closed_pipe(&self, arguments: &[&str]) -> Output {
        let (reader, writer) = std::io::pipe().expect("a pipe");
        drop(reader);
        self.command(arguments).stdout(writer).output().expect("tributary runs")
    }

    pub async fn client(&self) -> Client {
        let config = ClientConfig::load(&self.path.join("client.toml")).expect("client.toml");
        Client::connect(config).await.expect("connected")
    }

    /// Starts a command in the background.
    pub fn spawn(&self, arguments: &[&str]) -> Child {
        self.command(arguments)
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .expect("tributary starts")
    }

    /// `cluster status` as JSON.
    pub fn status(&self) -> Value {
        self.json(&["cluster", "status"])
    }

    /// Names of the processes whose name begins with `prefix`.
    pub fn processes(&self, prefix: &str) -> Vec<String> {
        let status = self.status();
        let processes = status["processes"].as_array().expect("processes");
        let names = processes.iter().filter_map(|process| process["name"].as_str());
        names.filter(|name| name.starts_with(prefix)).map(str::to_owned).collect()
    }

    /// The pid in a process's pid file, if there is one.
    pub fn pid(&self, name: &str) -> Option<i32> {
        let path = self.path.join("run").join(format!("{name}.pid"));
        std::fs::read_to_string(path).ok()?.trim().parse().ok()
    }

    /// Sends a signal to a process of the cluster; one that is being restarted gets it when it
    /// runs. A process goes on for a moment after SIGSTOP, so that waits until it stands still.
    pub fn signal(&self, name: &str, signal: Signal) {
        let pid = eventually(&format!("{name} is signalled"), READY_WAIT, || {
            self.pid(name).filter(|pid| kill(Pid::from_raw(*pid), signal).is_ok())
        });
        if signal == Signal::SIGSTOP {
            wait_until(&format!("{name} stands still"), READY_WAIT, || stands_still(pid));
        }
    }

    /// Waits until every process says that it is ready.
    pub fn wait_ready(&self) {
        retry("every process is ready", READY_WAIT, || {
            let status = self.status();
            let processes = status["processes"].as_array().expect("processes");
            let is_ready = processes.iter().all(|process| process["ready"] == true);
            if is_ready { Ok(()) } else { Err(status.to_string()) }
        });
    }

    /// Waits until every node has marked all blocks that it had at some moment since its start.
    pub fn wait_until_marked(&self) {
        for node in Topology::load(&self.path.join("topology.toml")).expect("a topology").nodes {
            wait_until(&format!("{} has marked its blocks", node.name), READY_WAIT, || {
                let metrics = metrics(node.http);
                let of_chains = metrics
                    .lines()
                    .filter(|it| it.starts_with("tributary_archive_unmarked_blocks{"));
                of_chains.filter(|it| it.ends_with(" 0")).count() == node.replicas.len()
            });
        }
    }

    /// The process that leads a chain now.
    pub fn leader(&self, chain: u64) -> Option<String> {
        let status = self.status();
        let chains = status["chains"].as_array().expect("chains");
        let found = chains.iter().find(|entry| entry["chain"] == chain)?;
        found["leader"].as_str().map(str::to_owned)
    }

    /// The process that leads a chain or proposes for it, once there is one.
    pub fn elected(&self, chain: u64) -> String {
        eventually("the chain has a leader", READY_WAIT, || self.leader(chain))
    }

    /// Kills the process that leads a chain at this moment. An election can come at any time, so a
    /// test must not keep a leader's name for a later step.
    pub fn kill_leader(&self, chain: u64) {
        self.signal(&self.elected(chain), Signal::SIGKILL);
    }

    fn failure(&self, output: &Output) -> String {
        let logs = self.path.join("logs");
        let mut message = format!("{}\n{}", text(&output.stdout), text(&output.stderr));
        for entry in std::fs::read_dir(logs).into_iter().flatten().flatten() {
            let content = std::fs::read_to_string(entry.path()).unwrap_or_default();
            let tail: Vec<_> = content.lines().rev().take(8).collect();
            message += &format!("\n--- {}\n", entry.path().display());
            for line in tail.iter().rev() {
                message += &format!("{line}\n");
            }
        }
        message
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        let stopped = self.run_raw(&["cluster", "down"]).status.success();
        if stopped {
            return;
        }
        for entry in std::fs::read_dir(self.path.join("run")).into_iter().flatten().flatten() {
            let name = entry.path().file_stem().map(|stem| stem.to_string_lossy().into_owned());
            if let Some(pid) = name.and_then(|name| self.pid(&name)) {
                // It may have ended in this moment; then there is nothing to kill.
                kill(Pid::from_raw(pid), Signal::SIGKILL).ok();
            }
        }
    }
}

/// Where PostgreSQL is not installed, the test counts as skipped.
pub fn postgres() -> Option<Postgres> {
    slots::acquire();
    let postgres = Postgres::for_test();
    needs::has("PostgreSQL", postgres.is_some()).then_some(postgres)?
}

/// Bytes as text.
pub fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

/// A directory for files of a test, outside the cluster's.
pub fn scratch() -> tempfile::TempDir {
    slots::acquire();
    tempfile::tempdir().expect("temporary directory")
}

/// Path as text.
pub fn shown(path: &Path) -> &str {
    path.to_str().expect("temporary paths are UTF-8")
}

/// What a process measures, as text.
pub fn metrics(http: SocketAddr) -> String {
    let mut said = String::new();
    let asked = TcpStream::connect(http).and_then(|mut stream| {
        stream.write_all(b"GET /metrics HTTP/1.0\r\n\r\n")?;
        stream.read_to_string(&mut said)
    });
    asked.expect("a ready process tells its metrics");
    said
}

/// A private object store. Without SeaweedFS the test counts as skipped.
#[track_caller]
pub fn s3_server() -> Option<S3Server> {
    slots::acquire();
    needs::has_program(S3Server::PROGRAM)
        .then(|| S3Server::create(&std::env::temp_dir()).expect("SeaweedFS starts"))
}
