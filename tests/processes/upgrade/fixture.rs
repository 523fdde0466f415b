//! A stored cluster with the answers that its writer gave, which today's programs must give again.
//!
//! An archive has the folder `cluster`, the answers in `answers.json`, and whatever else its commands
//! have written. Commands run in the archive's root, so their paths hold wherever it is unpacked.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use serde_json::{Value, json};

use crate::cluster::{Cluster, scratch, shown, text};
use crate::data::tests_folder;
use crate::kept::check_json;
use crate::versions::release::{self, Programs};

/// The options of the smallest cluster.
pub const SINGLE: &str = "--chains 1 --replicas 1 --relays 1";
/// The limit for work that a process does in the background.
pub const WAIT: Duration = Duration::from_secs(300);
/// Longer than any fixture is used.
pub const CENTURY: &str = "36500d";
const CENTURY_MS: u64 = 36_500 * 24 * 3_600_000;
const ANSWERS: &str = "answers.json";
/// The fields that say when an answer was read.
const MOMENTS: [&str; 2] = ["height", "to"];

pub struct Fixture {
    pub cluster: Cluster,
    programs: Programs,
    _lock: Option<File>,
}

impl Fixture {
    /// An empty fixture, which these programs will write.
    pub fn new(programs: Programs) -> Self {
        Self { cluster: Cluster::in_directory(scratch()), programs, _lock: None }
    }

    /// Unpacks a fixture for today's programs. Its cluster is not started.
    pub fn unpack(name: &str) -> Self {
        let cluster = Cluster::in_directory(unpack(name));
        // Copies have the same keys and ports, so their nodes would take each other for their own.
        // The test has its slots by now, so waiting here cannot deadlock.
        let lock = File::open(stored(name, "tar.gz")).expect("a fixture");
        lock.lock().expect("locked");
        Self { cluster, programs: Programs::today(), _lock: Some(lock) }
    }

    /// Starts a new cluster whose genesis has these parameters, which `cluster up` does not offer.
    /// Block time catches up in one block, so that a test does not get slower as its fixture ages.
    pub fn create(&self, options: &str, parameters: &[(&str, u64)]) {
        self.run(&format!("cluster up {options}"));
        let status = self.json("cluster status");
        self.run("cluster down");
        let mut genesis = self.read_json("cluster/genesis.json");
        for (name, value) in parameters.iter().chain(&[("time_step_ms_max", CENTURY_MS)]) {
            genesis["parameters"][name] = json!(value);
        }
        self.write("cluster/genesis.json", &genesis.to_string());
        for process in status["processes"].as_array().expect("a list") {
            let [name, role] = ["name", "role"].map(|it| process[it].as_str().expect("a text"));
            if matches!(role, "shard-node" | "hf-aggregator") {
                fs::remove_dir_all(self.path(&format!("cluster/{name}/data"))).expect("removed");
                self.run(&format!(
                    "run {role} --config cluster/{name}/config.toml --create-data new"
                ));
            }
        }
        self.run("cluster up");
    }

    /// Upgrades the rules, and opens `shop`, `bob`, and `ann` with 100.00. Payments stay refundable.
    pub fn open_accounts(&self) {
        self.run("rules upgrade");
        self.run(&format!("rules set --key-period-max {CENTURY} --refund-period {CENTURY}"));
        for account in ["merchants open shop", "accounts open ann", "accounts open bob"] {
            self.run(&format!("{account} --currency GBP"));
        }
        self.run("pay issuer ann 100.00");
    }

    /// Starts the stored cluster as an operator would, whose certificates have expired.
    pub fn start(&self) {
        self.run_all(&["cluster renew", "cluster up"]);
    }

    /// Stores the answers to these commands.
    pub fn record_answers(&self, lines: &[&str]) {
        let answers: BTreeMap<_, _> = lines.iter().map(|line| (*line, self.json(line))).collect();
        self.write(ANSWERS, &format!("{:#}\n", json!(answers)));
    }

    /// Repeats the recorded commands. Their answers may have new fields.
    pub fn check_answers(&self) {
        for (line, answer) in self.read_json(ANSWERS).as_object().expect("an object") {
            check_json(answer, &self.json(line), &MOMENTS, line);
        }
    }

    /// Checks the settled balance of `shop`, and the books of all chains.
    pub fn check_shop(&self, balance: &str) {
        assert_eq!(self.json("merchants show shop --settled")["merchant"]["balance"], balance);
        self.run("books");
    }

    /// A program with the environment of the cluster, not yet started.
    pub fn command(&self, program: &str, line: &str) -> Command {
        let mut command = Command::new(self.programs.folder().join(program));
        let usual = self.cluster.command(&[]);
        command.envs(usual.get_envs().filter_map(|(name, value)| Some((name, value?))));
        command.args(line.split(' ')).current_dir(self.path("")).stdin(Stdio::null());
        command
    }

    /// Runs a program, checks its exit code, and returns its standard output.
    pub fn output(&self, program: &str, line: &str, code: i32) -> String {
        let output = self.command(program, line).output().expect("the program runs");
        assert_eq!(output.status.code(), Some(code), "{line}: {}", self.programs.failure(&output));
        text(&output.stdout)
    }

    pub fn run(&self, line: &str) -> String {
        self.output("tributary", line, 0)
    }

    pub fn run_all(&self, lines: &[&str]) {
        for line in lines {
            self.run(line);
        }
    }

    pub fn json(&self, line: &str) -> Value {
        serde_json::from_str(&self.run(&format!("--output json {line}"))).expect("JSON")
    }

    pub fn id_of(&self, line: &str) -> String {
        self.json(line)["id"].as_str().expect("an id").to_owned()
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.cluster.path().with_file_name(name)
    }

    pub fn read(&self, name: &str) -> String {
        fs::read_to_string(self.path(name)).expect(name)
    }

    pub fn read_json(&self, name: &str) -> Value {
        serde_json::from_str(&self.read(name)).expect(name)
    }

    pub fn write(&self, name: &str, content: &str) {
        fs::write(self.path(name), content).expect(name);
    }

    /// Adds settings to a process's file. They hold from its next start.
    pub fn configure(&self, process: &str, settings: &str) {
        let file = format!("cluster/{process}/config.toml");
        self.write(&file, &format!("{}\n{settings}\n", self.read(&file)));
    }
}

/// The path of a file in `tests/fixtures`.
pub fn stored(name: &str, extension: &str) -> PathBuf {
    tests_folder().join(format!("fixtures/{name}.{extension}"))
}

pub fn unpack(name: &str) -> tempfile::TempDir {
    let files = scratch();
    release::unpack(&stored(name, "tar.gz"), files.path());
    files
}

/// Writes these entries of a folder into the archive of the fixture `name`.
pub fn pack(name: &str, folder: &Path, entries: &[&str]) {
    let mut tar = Command::new("tar");
    tar.args(["--create", "--use-compress-program=gzip -9", "--file"]).arg(stored(name, "tar.gz"));
    tar.args(["--owner=0", "--group=0", "--numeric-owner", "--sort=name", "--sparse"]);
    tar.args(["logs/*", "run/*", "*.reserved", "LOG*"].map(|it| format!("--exclude={it}")));
    let output = tar.args(["--directory", shown(folder)]).args(entries).output().expect("tar runs");
    assert!(output.status.success(), "{}", text(&output.stderr));
}
