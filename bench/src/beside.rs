//! Full batches beside TigerBeetle and an earlier release, in turns.
//!
//! Each turn of each system has a new cluster, so none works in the background of another.

use std::path::Path;

use anyhow::Result;

use super::cluster::CANONICAL;
use super::load::{Load, Workbench};
use super::steps::LATENCY_BATCH;
use super::{baseline, tigerbeetle};

const TURNS: usize = 3;
/// The first load of a cluster allocates its memory.
const WARM_UP_SECONDS: u64 = 2;

pub fn without_tigerbeetle(bench: &Workbench) -> Option<String> {
    bench.tigerbeetle.is_none().then(|| "--tigerbeetle names no program".to_owned())
}

pub fn without_baseline(bench: &Workbench) -> Option<String> {
    bench.baseline.is_none().then(|| "--baseline names no program".to_owned())
}

/// TigerBeetle gets as many transfers as this build has committed in the same turn. Neither warms up.
pub fn tigerbeetle(bench: &mut Workbench) -> Result<()> {
    let Some(program) = bench.tigerbeetle.clone() else { return Ok(()) };
    let (mut by_sockets, mut by_quic) = (Vec::new(), Vec::new());
    let load = bench.load("beside TigerBeetle", &["--max"]);
    for _ in 0..TURNS {
        let (rate, count) = first_load(bench, &load, true)?;
        let theirs = tigerbeetle::rate(&program, bench.scratch(), &load, count)?;
        by_sockets.push((rate, theirs));
        by_quic.push((first_load(bench, &load, false)?.0, theirs));
    }
    set_ratio(bench, "tigerbeetle", &by_sockets, "/s");
    set_ratio(bench, "tigerbeetle.quic", &by_quic, "/s");
    Ok(())
}

pub fn baseline(bench: &mut Workbench) -> Result<()> {
    let Some(earlier) = bench.baseline.clone() else { return Ok(()) };
    let (own, mut rates, mut latencies) = (bench.programs.join("tributary"), vec![], vec![]);
    for _ in 0..TURNS {
        let ours = rate_and_p99(bench, &own, "this build")?;
        let theirs = rate_and_p99(bench, &earlier, "the baseline")?;
        rates.push((ours.0, theirs.0));
        latencies.push((ours.1, theirs.1));
    }
    set_ratio(bench, "baseline", &rates, "/s");
    set_ratio(bench, "baseline.p99", &latencies, " ms");
    Ok(())
}

/// The rate, and the number of committed payments.
fn first_load(bench: &mut Workbench, load: &Load, has_shortcuts: bool) -> Result<(f64, u64)> {
    let chosen = std::mem::replace(&mut bench.has_shortcuts, has_shortcuts);
    let prepared = bench.new_cluster(CANONICAL);
    bench.has_shortcuts = chosen;
    let measured = bench.run_load(&mut prepared?, load)?;
    Ok((measured.rate(), format!("{:.0}", measured.committed()).parse()?))
}

/// The loads of rows 1 and 6.
fn rate_and_p99(bench: &mut Workbench, program: &Path, name: &str) -> Result<(f64, f64)> {
    let mut prepared = bench.cluster_of(program, CANONICAL)?;
    let warm_up = bench.load(&format!("{name}: warm-up"), &["--max"]);
    bench.run_load(&mut prepared, &Load { seconds: WARM_UP_SECONDS, ..warm_up })?;
    let full = bench.load(&format!("{name}: full batches"), &["--max"]);
    let rate = bench.run_load(&mut prepared, &full)?.rate();
    let half = ["--rate", &format!("{:.0}", rate / 2.0), "--batch", LATENCY_BATCH];
    let half = bench.load(&format!("{name}: half its rate"), &half);
    Ok((rate, bench.run_load(&mut prepared, &half)?.number("/latency_ms/p99")))
}

fn set_ratio(bench: &mut Workbench, row: &'static str, turns: &[(f64, f64)], unit: &str) {
    let (ratio, note) = baseline::ratio(turns, unit);
    bench.figures.set(row, ratio, note);
}
