//! Rows `lost`: a follower returns with an empty disk, under load, to a chain with a large state.
//!
//! It loses its disk before the keys are made. That saves a third of the time and of the disk, and
//! leaves it as much to fetch.

use std::fs;
use std::process::Stdio;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use xtask::command;

use super::{CHAIN, all_committed, elections_since, fill, keyed, terms};
use crate::cluster::{CANONICAL, Process, Shape, kill, wait_at_most};
use crate::load::{Load, Prepared, Workbench};

/// The bytes of a key in the state.
const KEY_BYTES: f64 = 70.0;
/// Loads of this length follow each other until the follower is ready.
const LOAD_SECONDS: u64 = 30;
const RETURN_WAIT: Duration = Duration::from_secs(3_600);
const READY_POLL: Duration = Duration::from_millis(250);

pub fn measure(bench: &mut Workbench) -> Result<()> {
    bench.close();
    let mut prepared = bench.new_cluster(Shape { chains: 1, ..CANONICAL })?;
    let rate = bench.sizes.steady_rate.to_string();
    let load = Load { seconds: LOAD_SECONDS, ..keyed(bench, "lost", &["--rate", &rate]) };
    bench.open(&mut prepared, &load)?;
    let mut others = prepared.cluster.processes()?;
    super::wait_for_preferred_leaders(&others)?;
    let follower = others.remove(find_follower(&others)?);
    let folder = prepared.cluster.directory().join(&follower.name);
    // Without its directory, the node refuses to start.
    fs::rename(folder.join("data"), folder.join("lost")).context("taking the disk away")?;
    kill(follower.pid.context("the follower does not run")?)?;
    let (keys, _) = fill(bench, &prepared, bench.sizes.lost_keys, all_committed)?;

    let before = terms(&others)?;
    let mut replace = prepared.cluster.tributary();
    replace.args(["run", "shard-node", "--create-data", "replacement", "--config"]);
    command::run(replace.arg(folder.join("config.toml")).stdout(Stdio::null()))?;
    let (seconds, p99) = pay_until_ready(bench, &prepared, &load, &follower)?;
    let note = format!(
        "{keys} keys, {:.2} GiB; {rate}/s with keys, p99 {p99:.0} ms in the worst {LOAD_SECONDS} s; \
         including the supervisor's delay of up to 10 s",
        keys as f64 * KEY_BYTES / f64::from(1 << 30)
    );
    bench.figures.set("lost", seconds, note);
    let elections = elections_since(before, &others, &prepared, "lost")?;
    bench.figures.set("lost.elections", elections as f64, "of both chains");
    Ok(())
}

/// A replica that is not meant to lead, and so asks for no election when it is back.
fn find_follower(processes: &[Process]) -> Result<usize> {
    for (index, process) in processes.iter().enumerate() {
        if process.status()?["node"]["replicas"][CHAIN]["should_lead"] == false {
            return Ok(index);
        }
    }
    bail!("chain {CHAIN} has no follower")
}

/// Returns the seconds until the follower was ready, and the highest p99 of the loads meanwhile.
fn pay_until_ready(
    bench: &mut Workbench,
    prepared: &Prepared,
    load: &Load,
    follower: &Process,
) -> Result<(f64, f64)> {
    let (begin, file) = (Instant::now(), prepared.cluster.directory().join("load.json"));
    let follower = follower.clone();
    let ready = std::thread::spawn(move || {
        wait_at_most(RETURN_WAIT, "the follower", READY_POLL, || Ok(follower.is_ready()))?;
        anyhow::Ok(begin.elapsed().as_secs_f64())
    });
    let mut p99: f64 = 0.0;
    loop {
        let outcome = command::run(&mut bench.loadtest(prepared, load, &file));
        let measured = bench.read_json(load, &file, outcome)?;
        all_committed(&measured)?;
        p99 = p99.max(measured.number("/due_latency_ms/p99"));
        if ready.is_finished() {
            let seconds = ready.join().ok().context("the wait for the follower panicked")??;
            return Ok((seconds, p99));
        }
    }
}
