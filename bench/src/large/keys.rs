//! Rows `keys`: the rate of keyed batches on one replica that keeps many keys, and whether samples
//! of these keys get their first answer after a restart and after a move.
//! Rows `restart` compare the time of such a restart with an earlier release.

use std::fs;
use std::path::Path;
use std::process::Stdio;
use std::time::Instant;

use anyhow::{Context, Result, ensure};
use xtask::command;

use super::{KeyCount, all_committed, fill, keyed, samples_of};
use crate::baseline::set_ratio;
use crate::cluster::{CANONICAL, Shape};
use crate::load::{Load, LoadResult, Prepared, Signed, Workbench};
use crate::steps::median;

const ONE_REPLICA: Shape = Shape { chains: 1, replicas: 1, ..CANONICAL };
const RESTARTS: usize = 3;
const NODE: &str = "shard-1";
/// Chain 2 is the HF chain.
const ADDED_CHAIN: &str = "3";
/// An eighth of all slots, and so of the samples.
const MOVED_SLOTS: &str = "0-2047";

pub fn measure(bench: &mut Workbench) -> Result<()> {
    bench.close();
    let mut prepared = bench.new_cluster(ONE_REPLICA)?;
    // The first load of a cluster is slower.
    let warm_up = Load { signed: Signed::Router, ..bench.load("keys: first load", &["--max"]) };
    bench.run_load(&mut prepared, &warm_up)?;
    let first = bench.run_load(&mut prepared, &keyed(bench, "keys: none kept", &["--max"]))?;
    let before = all_committed(&first)?;
    let (added, mut samples) =
        fill(bench, &prepared, bench.sizes.kept_keys.saturating_sub(before), all_committed)?;
    let last = bench.run_load(&mut prepared, &keyed(bench, "keys: many kept", &["--max"]))?;
    all_committed(&last)?;
    let memory = last.number(&format!("/processes/{NODE}/resident_bytes")) / f64::from(1 << 30);
    let note = format!(
        "{:.0}/s from {} keys on, {:.0}/s from none to {before}; the node has {memory:.1} GiB, \
         with the ids of ten minutes",
        last.rate(),
        before + added,
        first.rate()
    );
    bench.figures.set("keys", 100.0 * last.rate() / first.rate(), note);

    samples.extend(samples_of(&first).cloned());
    let (file, mut all) = (prepared.cluster.directory().join("keys.json"), first.result);
    all["keys"]["samples"] = samples.into();
    fs::write(&file, all.to_string()).with_context(|| file.display().to_string())?;
    let seconds = prepared.cluster.restart_seconds(NODE)?;
    let note = format!("ready {seconds:.1} s after a kill");
    repeat(bench, &prepared, &file, "keys.restart", &note)?;

    let run = |arguments: &[&str]| {
        command::run(prepared.cluster.tributary().args(arguments).stdout(Stdio::null()))
    };
    run(&["chain", "add", "--id", ADDED_CHAIN])?;
    let begin = Instant::now();
    run(&["chain", "move", "--slots", MOVED_SLOTS, "--to", ADDED_CHAIN])?;
    let note = format!("an eighth of the slots moved in {:.0} s", begin.elapsed().as_secs_f64());
    repeat(bench, &prepared, &file, "keys.move", &note)
}

/// The two programs run one after the other, because each needs gigabytes.
pub fn compare_restarts(bench: &mut Workbench) -> Result<()> {
    bench.close();
    let earlier = bench.baseline.clone().context("--baseline names no program")?;
    let own = restart_cost(bench, &bench.programs.join("tributary"), all_committed)?;
    let earlier = restart_cost(bench, &earlier, some_committed)?;
    set_ratio(bench, "restart", &[(own.0, earlier.0)], " ns a key");
    set_ratio(bench, "restart.memory", &[(own.1, earlier.1)], " B a key");
    Ok(())
}

/// Release 0.3 answers some keyed batches with `overloaded`.
fn some_committed(measured: &LoadResult) -> Result<u64> {
    let committed = measured.result["payments"]["committed"].as_u64().filter(|it| *it > 0);
    committed.with_context(|| format!("no payment was committed{}", measured.others()))
}

/// Returns nanoseconds and resident bytes for each key, because a fill exceeds its goal.
fn restart_cost(bench: &mut Workbench, program: &Path, keys_of: KeyCount) -> Result<(f64, f64)> {
    let mut prepared = bench.cluster_of(program, ONE_REPLICA)?;
    let load = Load { seconds: 1, ..keyed(bench, "after a restart", &["--rate", "100"]) };
    bench.open(&mut prepared, &load)?;
    let keys = fill(bench, &prepared, bench.sizes.kept_keys, keys_of)?.0 as f64;
    let seconds = (0..RESTARTS).map(|_| prepared.cluster.restart_seconds(NODE));
    let seconds = seconds.collect::<Result<Vec<_>>>()?;
    bench.figures.remarks.push(format!("restarts with {keys} keys: {seconds:.1?} s"));
    let bytes =
        bench.run_load(&mut prepared, &load)?.number(&format!("/processes/{NODE}/resident_bytes"));
    Ok((median(seconds) * 1e9 / keys, bytes / keys))
}

/// Repeats the samples in `keys`, and sets the row. Fails unless all of them replay.
fn repeat(
    bench: &mut Workbench,
    prepared: &Prepared,
    keys: &Path,
    row: &'static str,
    note: &str,
) -> Result<()> {
    let keys = keys.to_str().context("the path of the cluster is not UTF-8")?;
    let load = Load { seconds: 1, ..bench.load(row, &["--rate", "100", "--repeat-keys", keys]) };
    let file = prepared.cluster.directory().join("load.json");
    let outcome = command::run(&mut bench.loadtest(prepared, &load, &file));
    let measured = bench.read_json(&load, &file, outcome)?;
    let [repeated, replayed] =
        ["repeated", "replayed"].map(|it| measured.result["keys"][it].as_f64().unwrap_or(0.0));
    ensure!(repeated > 0.0, "no key was repeated");
    bench.figures.set(row, 100.0 * replayed / repeated, format!("{repeated} samples; {note}"));
    Ok(())
}
