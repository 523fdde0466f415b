//! Rows with a large state: many keys, many accounts, and a replica that must fetch gigabytes.
//!
//! Each has a cluster with one user chain. Its state comes from real loads, so the blocks of these
//! loads are on the disk too. Only the large index needs no cluster.

pub mod accounts;
pub mod index;
pub mod keys;
pub mod lost_disk;

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use clap::{Args, value_parser};
use serde_json::Value;
use xtask::command;

use super::cluster::{Process, wait_at_most};
use super::load::{Load, LoadResult, Prepared, Signed, Workbench};

/// The user chain of a cluster that was made with one.
const CHAIN: &str = "1";
/// The durations of the loads that fill a chain with keys. Each is judged before the next begins.
const FILL_SECONDS_MIN: u64 = 1;
const FILL_SECONDS_MAX: u64 = 60;
const HAND_OVER_WAIT: Duration = Duration::from_secs(180);
const HAND_OVER_POLL: Duration = Duration::from_millis(250);

#[derive(Debug, Clone, Copy, Default, Args)]
#[command(next_help_heading = "Sizes of the rows keys, accounts, lost, index and level")]
pub struct Sizes {
    /// Keys that the chain keeps in rows keys and restart
    #[arg(long, default_value_t = 100_000_000, value_name = "COUNT")]
    #[arg(value_parser = value_parser!(u64).range(1..))]
    kept_keys: u64,
    /// Accounts in row accounts
    #[arg(long, default_value_t = 20_000_000, value_name = "COUNT")]
    #[arg(value_parser = value_parser!(u32).range(200..=100_000_000))]
    many_accounts: u32,
    /// Duration of each load of row accounts
    #[arg(long, default_value_t = 600, value_name = "SECONDS")]
    #[arg(value_parser = value_parser!(u64).range(1..))]
    steady_seconds: u64,
    /// Payments per second in rows accounts, lost and index.lag
    #[arg(long, default_value_t = 20_000, value_name = "RATE")]
    #[arg(value_parser = value_parser!(u64).range(1..))]
    pub steady_rate: u64,
    /// Keys in the state of row lost. Each has 70 bytes, so the default is above 4 GiB
    #[arg(long, default_value_t = 62_000_000, value_name = "COUNT")]
    #[arg(value_parser = value_parser!(u64).range(1..))]
    lost_keys: u64,
    /// Duration of the steady load of row index.lag. The burst has a twentieth of it
    #[arg(long, default_value_t = 60, value_name = "SECONDS")]
    #[arg(value_parser = value_parser!(u64).range(1..))]
    pub index_seconds: u64,
    /// Payments in row index.large
    #[arg(long, default_value_t = 50_000_000, value_name = "COUNT")]
    #[arg(value_parser = value_parser!(u64).range(10_000..=100_000_000))]
    indexed_payments: u64,
    /// Duration of the load of row level
    #[arg(long, default_value_t = 3_600, value_name = "SECONDS")]
    #[arg(value_parser = value_parser!(u64).range(60..))]
    pub level_seconds: u64,
}

/// A load in which every payment has a key.
fn keyed(bench: &Workbench, title: &str, arguments: &[&str]) -> Load {
    Load { signed: Signed::Router, ..bench.load(title, &[&["--keys"], arguments].concat()) }
}

type KeyCount = fn(&LoadResult) -> Result<u64>;

/// Makes at least `count` keys, and returns how many, with the samples of all loads. `keys_of`
/// checks one load and counts its keys.
fn fill(
    bench: &mut Workbench,
    prepared: &Prepared,
    count: u64,
    keys_of: KeyCount,
) -> Result<(u64, Vec<Value>)> {
    let file = prepared.cluster.directory().join("load.json");
    let (mut made, mut samples, mut seconds) = (0, Vec::new(), FILL_SECONDS_MIN);
    while made < count {
        let load = Load { seconds, ..keyed(bench, "filling with keys", &["--max"]) };
        let outcome = command::run(&mut bench.loadtest(prepared, &load, &file));
        let measured = bench.read_json(&load, &file, outcome)?;
        let added = keys_of(&measured)?;
        made += added;
        eprintln!("{made} of {count} keys, at {:.0}/s", measured.rate());
        samples.extend(samples_of(&measured).cloned());
        seconds = (count.saturating_sub(made) * seconds).div_ceil(added);
        seconds = seconds.clamp(FILL_SECONDS_MIN, FILL_SECONDS_MAX);
    }
    Ok((made, samples))
}

fn samples_of(measured: &LoadResult) -> impl Iterator<Item = &Value> {
    measured.result["keys"]["samples"].as_array().into_iter().flatten()
}

/// The number of payments of a load, which is above zero. Fails unless all were committed.
pub fn all_committed(measured: &LoadResult) -> Result<u64> {
    let count = |name| measured.result["payments"][name].as_u64().unwrap_or(0);
    let (due, committed) = (count("due"), count("committed"));
    let others = measured.others();
    ensure!(due > 0 && committed == due, "{committed} of {due} payments were committed{others}");
    Ok(committed)
}

/// The elections since the sum of the terms was `before`. If there were any, it keeps the logs.
fn elections_since(
    before: u64,
    processes: &[Process],
    prepared: &Prepared,
    row: &str,
) -> Result<u64> {
    let elections = terms(processes)?.saturating_sub(before);
    if elections > 0 {
        let folder = command::target_dir()?.join(format!("bench/row-{row}-logs"));
        prepared.cluster.keep_logs(&folder)?;
        eprintln!("{elections} elections: the logs are in {}", folder.display());
    }
    Ok(elections)
}

/// A new cluster hands each chain over to its preferred leader after a minute. That raises the term too.
fn wait_for_preferred_leaders(processes: &[Process]) -> Result<()> {
    wait_at_most(HAND_OVER_WAIT, "the preferred leaders", HAND_OVER_POLL, || {
        let statuses = processes.iter().map(Process::status).collect::<Result<Vec<_>>>()?;
        Ok(!statuses.iter().any(waits_to_lead))
    })
}

/// In a cluster of three validators that never changed, chain N prefers validator N modulo 3.
pub fn waits_to_lead(status: &Value) -> bool {
    let mut replicas = status["node"]["replicas"].as_object().into_iter().flatten();
    replicas.any(|(chain, it)| it["leader"].as_u64() != chain.parse().ok().map(|it: u64| it % 3))
}

/// The sum of the Raft terms of all chains, as these processes know them. An election raises it.
pub fn terms(processes: &[Process]) -> Result<u64> {
    let mut highest = BTreeMap::<String, u64>::new();
    for process in processes {
        let status = process.status()?;
        for (chain, replica) in status["node"]["replicas"].as_object().into_iter().flatten() {
            let term = replica["term"].as_u64().context("a replica tells no term")?;
            highest.entry(chain.clone()).and_modify(|it| *it = term.max(*it)).or_insert(term);
        }
    }
    ensure!(!highest.is_empty(), "no process tells of a replica");
    Ok(highest.values().sum())
}
