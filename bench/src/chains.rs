//! Rows `chains`: several chains on the same nodes, without CPU quotas.
//!
//! `idle`, `http` and `transfers` take turns with an earlier release, each time on a new cluster.

use std::fs;
use std::path::Path;
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use xtask::command;

use crate::baseline::set_ratio;
use crate::cluster::{CANONICAL, Cluster, Shape};
use crate::http::{self, ACCOUNTS, TURNS};
use crate::large::all_committed;
use crate::load::{Load, LoadResult, Prepared, Signed, Workbench};

/// The example of the white paper, section 3.3.3.
const USERS: usize = 5_000_000;
const USERS_CHAINS: u16 = 5;
const IDLE_CHAINS: u16 = 40;
/// The start of a cluster costs CPU for a while after it is ready.
const IDLE_WARM_UP: Duration = Duration::from_secs(5);
const IDLE_TIME: Duration = Duration::from_secs(15);
const HTTP_CHAINS: u16 = 16;
const HTTP_CONNECTIONS: usize = 64;
const LOAD_SECONDS: u64 = 10;
/// The search for the best rate of transfers raises the offered rate step by step, until less than
/// `SUSTAINED_SHARE` of it is committed.
const FIRST_RATE: f64 = 12_000.0;
const RATE_STEP: f64 = 1.25;
const SUSTAINED_SHARE: f64 = 0.8;
const STEP_SECONDS: u64 = 5;

pub fn full_batches(bench: &mut Workbench, row: &'static str, chains: u16) -> Result<()> {
    bench.close();
    let mut prepared = bench.new_cluster(Shape { chains, ..CANONICAL })?;
    let in_flight = (chains + 1).max(4).to_string();
    let load = bench.load(&format!("{chains} chains"), &["--max", "--in-flight", &in_flight]);
    // The first load of a cluster is slower.
    bench.run_load(&mut prepared, &load)?;
    let measured = bench.run_load(&mut prepared, &load)?;
    let (cpu, others) = (measured.cpu_microseconds_per_payment(), measured.others());
    bench.figures.set(row, measured.rate(), format!("CPU {cpu:.2} µs a payment{others}"));
    Ok(())
}

pub fn users(bench: &mut Workbench) -> Result<()> {
    bench.close();
    let mut prepared = bench.new_cluster(Shape { chains: USERS_CHAINS, ..CANONICAL })?;
    let line = "--keys --hot-percent 50 --in-flight-per-chain 1 --lag-probes 4";
    let load = bench.load("chains.users", &line.split(' ').collect::<Vec<_>>());
    let (load, begin) = (Load { accounts: USERS, ..load }, Instant::now());
    bench.open(&mut prepared, &load)?;
    let opening = begin.elapsed().as_secs();
    let warm_up = Load { title: "chains.users.warm-up".to_owned(), ..load.clone() };
    bench.run_and_keep(&mut prepared, &warm_up)?;
    let measured = bench.run_and_keep(&mut prepared, &load)?;
    all_committed(&measured)?;
    let note = format!(
        "opened in {opening} s; p99 {:.0} ms, of settlement {:.0} ms; {:.1} GiB in all processes",
        measured.number("/latency_ms/p99"),
        measured.number("/settlement_ms/p99"),
        measured.resident_bytes() / f64::from(1 << 30)
    );
    bench.figures.set("chains.users", measured.rate(), note);
    Ok(())
}

pub fn idle(bench: &mut Workbench) -> Result<()> {
    in_turns(bench, "chains.idle", " % of a core", |bench, program, is_baseline, title| {
        let shape = Shape { chains: IDLE_CHAINS, ..CANONICAL };
        let (cluster, ready) =
            Cluster::start(program, bench.scratch(), shape, bench.has_shortcuts)?;
        match ready {
            // At this size release 0.3 may report a working relay as not ready.
            Err(error) if is_baseline => bench.figures.remarks.push(format!("baseline: {error:#}")),
            ready => ready?,
        }
        // This shows that every chain answers.
        command::read(cluster.tributary().arg("books"))?;
        sleep(IDLE_WARM_UP);
        let (before, sent) = (cluster.cpu_seconds()?, loopback_bytes()?);
        sleep(IDLE_TIME);
        let after = cluster.cpu_seconds()?;
        let traffic = (loopback_bytes()? - sent) / IDLE_TIME.as_secs_f64();
        // Shortcuts bypass the device.
        if !bench.has_shortcuts {
            bench.figures.remarks.push(format!("{title}: {traffic:.0} bytes/s over loopback"));
        }
        ensure!(before.keys().eq(after.keys()), "a process has restarted");
        let used = after.values().sum::<f64>() - before.values().sum::<f64>();
        Ok(100.0 * used / IDLE_TIME.as_secs_f64())
    })
}

pub fn single_payments(bench: &mut Workbench) -> Result<()> {
    in_turns(bench, "chains.http", "/s", |bench, program, _, title| {
        let mut prepared = bench.cluster_of(program, Shape { chains: HTTP_CHAINS, ..CANONICAL })?;
        let load = Load { accounts: ACCOUNTS, seconds: LOAD_SECONDS, ..bench.load(title, &[]) };
        bench.open(&mut prepared, &load)?;
        http::keyed::single_rate(&prepared, &load, HTTP_CONNECTIONS)
    })
}

/// This build at twice its best rate, beside the best rate of the baseline.
pub fn transfers(bench: &mut Workbench) -> Result<()> {
    let mut failed = 0.0;
    in_turns(bench, "chains.transfers", "/s", |bench, program, is_baseline, title| {
        let mut prepared = bench.cluster_of(program, CANONICAL)?;
        // The first load of a cluster is slower, and would end the search early.
        offer(bench, &mut prepared, &format!("{title}.warm-up"), FIRST_RATE, STEP_SECONDS)?;
        let (mut offered, mut best) = (FIRST_RATE, 0.0_f64);
        loop {
            let rate = offer(bench, &mut prepared, title, offered, STEP_SECONDS)?.final_rate();
            best = best.max(rate);
            if rate < SUSTAINED_SHARE * offered {
                break;
            }
            offered *= RATE_STEP;
        }
        if is_baseline {
            return Ok(best);
        }
        let title = format!("{title}.overload");
        let measured = offer(bench, &mut prepared, &title, 2.0 * best, LOAD_SECONDS)?;
        let counts = ["/payments/refused", "/payments/unanswered", "/pending/refused"];
        failed += counts.iter().map(|it| measured.number(it)).sum::<f64>();
        bench.figures.remarks.push(format!("{title}: twice {best:.0}/s{}", measured.others()));
        Ok(measured.final_rate())
    })?;
    bench.figures.set("chains.transfers.failed", failed, "in all turns");
    Ok(())
}

/// No metric counts a cluster's traffic. This counter also includes the machine's other programs.
fn loopback_bytes() -> Result<f64> {
    let path = "/sys/class/net/lo/statistics/tx_bytes";
    Ok(fs::read_to_string(path).context(path)?.trim().parse()?)
}

fn offer(
    bench: &mut Workbench,
    prepared: &mut Prepared,
    title: &str,
    rate: f64,
    seconds: u64,
) -> Result<LoadResult> {
    let rate = format!("{rate:.0}");
    let load =
        bench.load(&format!("{title}.{rate}"), &["--cross-chain-percent", "100", "--rate", &rate]);
    bench.run_and_keep(
        prepared,
        &Load { accounts: ACCOUNTS, signed: Signed::Router, seconds, ..load },
    )
}

/// Sets the row to the ratio of this build's figure to the baseline's. `measure` gets the program,
/// whether it is the baseline, and a title for the turn.
fn in_turns(
    bench: &mut Workbench,
    row: &'static str,
    unit: &str,
    mut measure: impl FnMut(&mut Workbench, &Path, bool, &str) -> Result<f64>,
) -> Result<()> {
    bench.close();
    let baseline = bench.baseline.clone().context("it needs --baseline")?;
    let (program, mut turns) = (bench.programs.join("tributary"), Vec::new());
    let count = if bench.scale.is_quick { 1 } else { TURNS };
    for turn in 1..=count {
        let own = measure(bench, &program, false, &format!("{row}.{turn}"))?;
        let earlier = measure(bench, &baseline, true, &format!("{row}.{turn}.baseline"))?;
        eprintln!("{row}: {own:.0} beside {earlier:.0}{unit}");
        turns.push((own, earlier));
    }
    set_ratio(bench, row, &turns, unit);
    Ok(())
}
