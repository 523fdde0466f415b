//! Compares two programs by the instructions that every process takes for the same work: payments,
//! import, index, warehouse and restart.
//!
//! Timers add to each count for as long as the work lasts, so the machine should be idle.

use std::fs;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use serde_json::Value;

use super::callgrind::Callgrind;
use super::gateway::Counted;
use super::more_percent;
use crate::cluster::Cluster;
use crate::command;

const IMPORTED_PAYMENTS: u32 = 50_000;
/// How often each case of the gateway is sent.
const ROUNDS: u32 = 16;
/// Longest time until a process under callgrind has started or caught up.
const WAIT_MAX: Duration = Duration::from_secs(600);
const POLL: Duration = Duration::from_millis(500);
/// The role and name of each process on a payment's path, behind the gateway.
const PROCESSES: [(&str, &str); 4] = [
    ("shard-node", "shard-1"),
    ("hf-aggregator", "hf-1"),
    ("router", "router-1"),
    ("relay", "relay-1"),
];

type Counts = Vec<(String, u64)>;

/// Prints the counts of both programs. Their profiles stay in `folder`, for `callgrind_annotate`.
pub fn compare(tributary: &Path, other: &Path, folder: &Path) -> Result<()> {
    let (own, others) =
        (count(tributary, &folder.join("this"))?, count(other, &folder.join("other"))?);
    println!("{:<28}{:>14}{:>14}", "instructions", "this", "other");
    for ((case, own), (_, other)) in own.into_iter().zip(others) {
        println!("{case:<28}{own:>14}{other:>14} {:+6.1} %", more_percent(own, other));
    }
    println!("the profiles are in {}", folder.display());
    Ok(())
}

fn count(tributary: &Path, folder: &Path) -> Result<Counts> {
    println!("counting {}; this takes some minutes", tributary.display());
    if folder.exists() {
        fs::remove_dir_all(folder)?;
    }
    fs::create_dir_all(folder)?;
    let cluster = Cluster::up_with(tributary, &folder.join("cluster"), "--chains 1 --warehouse")?;
    let mut run = Run { cluster, folder, processes: Vec::new(), counts: Vec::new() };
    run.read("cluster down")?;
    run.start_processes("start")?;
    run.pay()?;
    // A killed node has no recent checkpoint, so it executes its log again.
    run.cluster.kill_services();
    run.start_processes("restart")?;
    // From here on they only serve. Under callgrind they would be too slow for the commands' timeouts.
    run.cluster.kill_services();
    for (role, name) in PROCESSES {
        run.cluster.start_process(&[], role, name)?;
    }
    run.wait_for_books()?;
    run.count_command("index rebuild", None)?;
    run.count_command("books", None)?;
    run.write_warehouse()?;
    run.count_command("warehouse verify", None)?;
    Ok(run.counts)
}

struct Run<'a> {
    cluster: Cluster,
    folder: &'a Path,
    /// The process id and counter of each of [`PROCESSES`].
    processes: Vec<(u32, Callgrind)>,
    counts: Counts,
}

impl Run<'_> {
    fn start_processes(&mut self, case: &str) -> Result<()> {
        self.processes.clear();
        for (role, name) in PROCESSES {
            let callgrind = Callgrind::new(self.folder, &format!("{case}-{role}"));
            let pid = self.cluster.start_process(&callgrind.runner(), role, name)?;
            self.processes.push((pid, callgrind));
        }
        self.wait_for_books()?;
        self.count_processes(case)
    }

    fn wait_for_books(&self) -> Result<()> {
        wait_until("books", || Ok(command::succeeds(&mut self.cluster.command(&[], "books"))))
    }

    fn pay(&mut self) -> Result<()> {
        let file = self.folder.join("payments.csv");
        fs::write(&file, self.read(&format!("sample --payments {IMPORTED_PAYMENTS}"))?)?;
        self.count_command("import", Some(&file))?;
        self.count_processes("import")?;
        let mut gateway = Counted::start(&mut self.cluster, self.folder)?;
        for case in ["single", "batch"] {
            self.take_counts()?;
            self.counts.push((format!("{case}: gateway"), gateway.count_rounds(case, ROUNDS)?));
            self.count_processes(case)?;
        }
        Ok(())
    }

    fn write_warehouse(&mut self) -> Result<()> {
        let goal = first_height(&serde_json::from_str(&self.read("chain list --output json")?)?);
        ensure!(goal.is_some(), "`chain list` names no height of chain 1");
        let mut callgrind = Callgrind::new(self.folder, "observer");
        let pid = self.cluster.start_process(&callgrind.runner(), "observer", "observer")?;
        wait_until("warehouse", || {
            let status: Value =
                serde_json::from_str(&self.read("warehouse status --output json")?)?;
            Ok(first_height(&status["chains"]) >= goal)
        })?;
        self.counts.push(("warehouse: observer".to_owned(), callgrind.take(pid)?));
        Ok(())
    }

    fn count_command(&mut self, words: &str, file: Option<&Path>) -> Result<()> {
        let callgrind = Callgrind::new(self.folder, words);
        command::read(self.cluster.command(&callgrind.runner(), words).args(file))?;
        self.counts.push((format!("{words}: command"), callgrind.finish()?));
        Ok(())
    }

    fn count_processes(&mut self, case: &str) -> Result<()> {
        let (names, counts) =
            (PROCESSES.map(|(role, _)| format!("{case}: {role}")), self.take_counts()?);
        self.counts.extend(names.into_iter().zip(counts));
        Ok(())
    }

    fn take_counts(&mut self) -> Result<Vec<u64>> {
        self.processes.iter_mut().map(|(pid, callgrind)| callgrind.take(*pid)).collect()
    }

    fn read(&self, words: &str) -> Result<String> {
        command::read(&mut self.cluster.command(&[], words))
    }
}

/// The height of chain 1 in a list of chains.
fn first_height(chains: &Value) -> Option<u64> {
    chains.as_array()?.iter().find(|it| it["chain"] == 1)?["height"].as_u64()
}

fn wait_until(what: &str, is_done: impl Fn() -> Result<bool>) -> Result<()> {
    command::poll(POLL, WAIT_MAX, || Ok(is_done()?.then_some(()))).context(what.to_owned())
}
