//! Rows `bft`: four validators under BFT beside three under Raft, and a proposer that censors.
//!
//! The engines take turns, each on a new cluster, and every turn gives a ratio of its own.

use std::thread;
use std::time::Duration;

use anyhow::{Result, ensure};
use tributary_liar::Liar;
use xtask::command;

use crate::cluster::{BFT, CANONICAL, Shape, wait_until};
use crate::large::all_committed;
use crate::load::{Load, LoadResult, Signed, Workbench};
use crate::steps::{ALONE, SINGLE, median};

const TURNS: usize = 3;
/// The first load of a cluster allocates its memory.
const WARM_UP_SECONDS: u64 = 2;
/// The node that proposes for chain 1 unless it is drained or has failed.
const CENSOR: &str = "shard-2";
/// How long the censor is honest under load, and how long that load is.
const HONEST: Duration = Duration::from_secs(2);
const CENSORED_LOAD_SECONDS: u64 = 6;
const POLL: Duration = Duration::from_millis(100);

/// A value of one load, and how a note tells it.
pub type Sample = (f64, String);

pub fn full_batches(bench: &mut Workbench) -> Result<()> {
    compare(bench, "bft.batches", &bench.load("full batches", &["--max"]), rate)
}

pub fn single_payments(bench: &mut Workbench) -> Result<()> {
    let load = Load { signed: Signed::Router, ..bench.load("single payments", SINGLE) };
    compare(bench, "bft.single", &load, rate)
}

pub fn idle(bench: &mut Workbench) -> Result<()> {
    let load = Load { signed: Signed::Router, ..bench.load("idle cluster", ALONE) };
    compare(bench, "bft.idle", &load, |measured| {
        let p50 = measured.number("/latency_ms/p50");
        (p50, format!("{p50:.2} ms"))
    })
}

fn rate(measured: &LoadResult) -> Sample {
    let (rate, cpu) = (measured.rate(), measured.cpu_microseconds_per_payment());
    (rate, format!("{rate:.0}/s (CPU {cpu:.1} µs{})", measured.others()))
}

fn compare(
    bench: &mut Workbench,
    row: &'static str,
    load: &Load,
    sample: fn(&LoadResult) -> Sample,
) -> Result<()> {
    in_turns(bench, &[row], |bench, shape| {
        let (mut prepared, title) =
            (bench.new_cluster(shape)?, format!("{:?}: {}", shape.engine, load.title));
        let warm_up =
            Load { title: format!("{title}, warm-up"), seconds: WARM_UP_SECONDS, ..load.clone() };
        bench.run_load(&mut prepared, &warm_up)?;
        Ok(vec![sample(&bench.run_load(&mut prepared, &Load { title, ..load.clone() })?)])
    })
}

/// Sets each row to the median ratio of BFT's sample to Raft's. `measure` gives a sample for each row.
pub fn in_turns(
    bench: &mut Workbench,
    rows: &[&'static str],
    measure: impl Fn(&mut Workbench, Shape) -> Result<Vec<Sample>>,
) -> Result<()> {
    bench.close();
    let mut samples = Vec::new();
    for _ in 0..turns(bench) {
        samples.push((measure(bench, BFT)?, measure(bench, CANONICAL)?));
    }
    for (index, row) in rows.iter().enumerate() {
        let pairs = samples.iter().map(|(bft, raft)| (&bft[index], &raft[index]));
        let (ratios, notes): (Vec<_>, Vec<_>) = pairs
            .map(|(bft, raft)| (bft.0 / raft.0, format!("{} beside {}", bft.1, raft.1)))
            .unzip();
        bench.figures.set(row, median(ratios), notes.join("; "));
    }
    Ok(())
}

const fn turns(bench: &Workbench) -> usize {
    if bench.scale.is_quick { 1 } else { TURNS }
}

/// A proposer begins to ignore all batches, and goes on voting. Under Raft they would wait for ever.
pub fn censor(bench: &mut Workbench) -> Result<()> {
    bench.close();
    let seconds = (0..turns(bench)).map(|_| slowest_censored(bench)).collect::<Result<Vec<_>>>()?;
    let longest = seconds.iter().copied().fold(f64::NAN, f64::max);
    bench.figures.set("bft.censor", longest, format!("in each turn: {seconds:.2?}"));
    Ok(())
}

/// The seconds of the slowest payment.
fn slowest_censored(bench: &mut Workbench) -> Result<f64> {
    let mut prepared = bench.new_cluster(Shape { chains: 1, ..BFT })?;
    let load = bench.load("a censor", &["--rate", "200", "--batch", "1"]);
    let load =
        Load { signed: Signed::Router, accounts: 1_000, seconds: CENSORED_LOAD_SECONDS, ..load };
    bench.open(&mut prepared, &load)?;
    let cluster = &prepared.cluster;
    let proposes = || Ok(cluster.status()?["chains"][0]["leader"] == CENSOR);
    // Drained, it does not count as failed when it restarts.
    command::read(cluster.tributary().args(["node", "drain", CENSOR]))?;
    let liar = Liar::new(&cluster.directory(), CENSOR)?;
    cluster.wait_ready()?;
    command::read(cluster.tributary().args(["node", "resume", CENSOR]))?;
    wait_until("the censor to propose", POLL, proposes)?;

    let file = cluster.directory().join("load.json");
    let mut loadtest = bench.loadtest(&prepared, &load, &file);
    let (outcome, has_proposed) = thread::scope(|scope| {
        let loading = scope.spawn(|| command::run(&mut loadtest));
        thread::sleep(HONEST);
        let has_proposed = proposes();
        liar.censor();
        (loading.join().expect("running a command does not panic"), has_proposed)
    });
    let measured = bench.read_json(&load, &file, outcome)?;
    all_committed(&measured)?;
    ensure!(has_proposed?, "{CENSOR} was replaced before it censored");
    ensure!(!proposes()?, "{CENSOR} censors, and still proposes");
    Ok(measured.number("/due_latency_ms/max") / 1_000.0)
}
