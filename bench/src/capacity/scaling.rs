//! Rows `scaling`: the throughput of 1, 2, 4 and 8 shards with equal CPU quotas.
//!
//! Each size has a new cluster. At every size a shard has the same number of accounts, a connection
//! of its own, and the same requests in flight. Router, relays and the HF chain have no quota.

use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::time::{Duration, Instant};
use std::{fs, thread};

use anyhow::{Context, Result, anyhow, ensure};
use serde_json::Value;
use xtask::command;

use super::{CHAINS, Quota, add, describe};
use crate::chart::{self, Scale};
use crate::cluster::{CANONICAL, Process, Shape, get};
use crate::figures::Figures;
use crate::large::{all_committed, terms, waits_to_lead};
use crate::load::{Load, LoadResult, Prepared, Workbench, kept_file};

pub const ROWS: &[&str] = &[
    "scaling.1",
    "scaling.2",
    "scaling.4",
    "scaling.8",
    "scaling.gain",
    "scaling.ordinary.1",
    "scaling.ordinary.2",
    "scaling.ordinary.4",
    "scaling.ordinary.8",
    "scaling.elections",
    "scaling.size",
];
/// Each number of shards, with its rows for the merchant and for the ordinary account.
const SIZES: [(usize, [&str; 2]); 4] = [
    (1, ["scaling.1", "scaling.ordinary.1"]),
    (2, ["scaling.2", "scaling.ordinary.2"]),
    (4, ["scaling.4", "scaling.ordinary.4"]),
    (8, ["scaling.8", "scaling.ordinary.8"]),
];

/// Linux hands out quota in slices of 5 ms, so a shorter period could starve the threads of one
/// core. A longer one would delay heartbeats.
const QUOTA: Quota = Quota { run_us: 10_000, period_us: 100_000 };
/// A batch should take about one period's quota, far less than an election timeout.
const BATCHES: &str = "--keys --batch 512 --in-flight-per-chain 3";
const ACCOUNTS_PER_SHARD: usize = 10_000;
const MERCHANTS: usize = 100;
const WARM_UP_SECONDS: u64 = 4;
const MERCHANT_SECONDS: u64 = 20;
/// This load goes on until its pending transfers are final.
const ORDINARY_SECONDS: u64 = 12;

/// With this many proxies, most payments need a settlement row of their own.
const HF_MERCHANTS: u32 = 100_000;
const HF_SHARDS: u16 = 4;
/// A shard sends four statements per round trip to the HF chain. Small batches keep that trip short.
const HF_LOAD: &[&str] = &["--batch", "1024", "--in-flight-per-chain", "1", "--lag-probes", "2"];
const ROWS_METRIC: &str = "tributary_settlement_rows_total{";
const ROWS_POLL: Duration = Duration::from_millis(250);

pub fn measure(bench: &mut Workbench) -> Result<()> {
    bench.close();
    let mut elections = 0;
    for (shards, rows) in SIZES {
        elections += measure_size(bench, &CHAINS[..shards], rows)?;
    }
    let figures = &mut bench.figures;
    let [one, eight] = ["scaling.1", "scaling.8"].map(|it| figures.value(it).unwrap_or(f64::NAN));
    figures.set("scaling.gain", eight / one, format!("{} cores a shard", QUOTA.cores()));
    figures.set("scaling.elections", elections as f64, "during the loads to the merchant");
    let file = kept_file("scaling", "svg")?;
    fs::write(&file, picture(figures)).with_context(|| file.display().to_string())?;
    println!("{}", file.display());
    let predicted = predicted_rate(bench)?;
    let note = format!("predicted {predicted:.0}/s, measured {eight:.0}/s");
    bench.figures.set("scaling.size", 100.0 * (predicted / eight - 1.0).abs(), note);
    Ok(())
}

/// Returns the number of elections during the load to the merchant.
fn measure_size(
    bench: &mut Workbench,
    chains: &[u16],
    [row, ordinary_row]: [&'static str; 2],
) -> Result<u64> {
    // Declared before the cluster, so dropped after it.
    let limits = QUOTA.limits(chains)?;
    let mut prepared = bench.new_cluster(Shape { chains: 1, ..CANONICAL })?;
    chains[1..].iter().try_for_each(|chain| add(&prepared.cluster, *chain, &["--take-share"]))?;
    let load = |title: &str, payee: &str, seconds: u64| {
        let line = format!("{BATCHES} {payee} 50 --connections {}", chains.len());
        let load = bench.load(title, &line.split(' ').collect::<Vec<_>>());
        Load { accounts: ACCOUNTS_PER_SHARD * chains.len(), merchants: MERCHANTS, seconds, ..load }
    };
    let warm_up = load(&format!("{row}.warm-up"), "--hot-percent", WARM_UP_SECONDS);
    let merchant = load(row, "--hot-percent", MERCHANT_SECONDS);
    let ordinary = load(ordinary_row, "--hot-user-percent", ORDINARY_SECONDS);
    bench.open(&mut prepared, &merchant)?;
    let processes = prepared.cluster.processes()?;
    for (limit, chain) in limits.iter().zip(chains) {
        limit.apply(&prepared.cluster, *chain)?;
    }
    bench.run_and_keep(&mut prepared, &warm_up)?;
    let (measured, elections) = run_watched(bench, &mut prepared, &merchant, &processes)?;
    all_committed(&measured)?;
    bench.figures.set(row, measured.final_rate(), note(&measured, chains, elections));
    // This load overloads one shard. If it fails, the curve of the merchant is still of use.
    match run_watched(bench, &mut prepared, &ordinary, &processes) {
        Ok((measured, elections)) => {
            let note = note(&measured, chains, elections);
            bench.figures.set(ordinary_row, measured.final_rate(), note);
        }
        Err(error) => bench.figures.fail(&[ordinary_row], &format!("{error:#}")),
    }
    Ok(elections)
}

/// Runs a load, and counts the elections meanwhile.
fn run_watched(
    bench: &mut Workbench,
    prepared: &mut Prepared,
    load: &Load,
    processes: &[Process],
) -> Result<(LoadResult, u64)> {
    // A new chain hands over to its preferred leader after a minute. That term counts in advance.
    let count = || {
        let statuses = processes.iter().map(Process::status).collect::<Result<Vec<_>>>()?;
        let waiting = statuses.iter().filter(|it| waits_to_lead(it)).count() as u64;
        anyhow::Ok(terms(processes)? + waiting / u64::from(CANONICAL.replicas))
    };
    let before = count()?;
    let measured = bench.run_and_keep(prepared, load)?;
    Ok((measured, count()?.saturating_sub(before)))
}

fn note(measured: &LoadResult, chains: &[u16], elections: u64) -> String {
    let accepted = measured.number("/accepted_per_second");
    let [router, relays, hf] =
        ["router", "relay", "hf"].map(|role| measured.cores(role) * 1e6 / accepted);
    format!(
        "{}; µs a payment: router {router:.2}, relays {relays:.2}, HF chain {hf:.2}; {:.2} cores \
         in all; {elections} elections",
        describe(measured, chains),
        measured.cores("")
    )
}

/// What `cluster size` predicts for eight shards from the results of one and two.
fn predicted_rate(bench: &Workbench) -> Result<f64> {
    let mut size = command::program(bench.programs.join("tributary"));
    size.args(["cluster", "size", "--json", "--shards", &CHAINS.len().to_string()]);
    size.args(["--accounts", &(ACCOUNTS_PER_SHARD * CHAINS.len()).to_string()]);
    size.args(["--shard-cores", &(QUOTA.cores() / f64::from(CANONICAL.replicas)).to_string()]);
    for row in ["scaling.1", "scaling.2"] {
        size.arg("--result").arg(kept_file(row, "json")?);
    }
    let answer: Value = serde_json::from_str(&command::read(&mut size)?)?;
    answer["payments_per_second"].as_f64().context("cluster size predicts no rate")
}

/// The chart as an SVG file.
fn picture(figures: &Figures) -> String {
    let mut bars = Vec::new();
    for (index, payee) in ["Merchant with proxies", "Ordinary account"].into_iter().enumerate() {
        for (shards, rows) in SIZES {
            let name = format!("{payee}, {shards} shard{}", if shards == 1 { "" } else { "s" });
            bars.extend(figures.value(rows[index]).map(|rate| (name, rate)));
        }
    }
    let title = format!(
        "Half of all payments to one payee (emulated machines, {} cores per shard)",
        QUOTA.cores()
    );
    let end = format!(
        "<style>{}svg{{background:#fff}}svg rect:nth-of-type(n+{}){{fill:#b3bcc7}}</style></svg>\n",
        chart::STYLE,
        SIZES.len() + 1
    );
    let svg = chart::bars(&title, "TPS", Scale::Linear, &bars);
    svg.replace("<svg ", "<svg xmlns=\"http://www.w3.org/2000/svg\" ").replace("</svg>", &end)
}

/// A lower bound of the settlement rows that the HF chain credits through consensus. Nothing has a
/// quota here, and the HF chain shares the machine with the shards and the generator.
pub fn hf_chain(bench: &mut Workbench) -> Result<()> {
    bench.close();
    let mut prepared = bench.new_cluster(Shape { chains: HF_SHARDS, ..CANONICAL })?;
    let load = bench.load("scaling.hf", HF_LOAD);
    let accounts = ACCOUNTS_PER_SHARD * usize::from(HF_SHARDS);
    let load = Load { accounts, merchants: HF_MERCHANTS.try_into()?, ..load };
    bench.open(&mut prepared, &load)?;
    let node = prepared.cluster.process("hf-1")?;
    let (running, ended) = mpsc::channel();
    let sampler = thread::spawn(move || sample_rows(&node, &ended));
    let measured = bench.run_and_keep(&mut prepared, &load)?;
    drop(running);
    let samples = sampler.join().map_err(|_| anyhow!("counting the rows panicked"))??;
    let (rows, seconds) = growth(&samples).context("the HF chain credited no rows")?;
    ensure!(measured.number("/settlement_ms/samples") > 0.0, "no settlement lag was measured");
    let (rate, lag) = (measured.rate(), measured.number("/settlement_ms/max") / 1e3);
    let proxies = f64::from(HF_MERCHANTS) * f64::from(HF_SHARDS);
    let note = format!(
        "{rows:.0} rows in {seconds:.1} s, from {rate:.0} payments/s to {proxies} proxies, settled \
         within {lag:.1} s; the HF chain's replicas used {:.2} of {:.2} busy cores",
        measured.cores("hf"),
        measured.cores("")
    );
    bench.figures.set("scaling.hf", rows / seconds, note);
    Ok(())
}

/// Reads a node's count of credited rows, each with its time in seconds, until the sender is dropped.
fn sample_rows(node: &Process, ended: &Receiver<()>) -> Result<Vec<(f64, f64)>> {
    let (begin, mut samples) = (Instant::now(), Vec::new());
    loop {
        let (_, text) = get(&node.http, "/metrics")?;
        let found = text.lines().find_map(|line| line.strip_prefix(ROWS_METRIC)?.rsplit_once(' '));
        let (_, rows) = found.context("the node does not count settlement rows")?;
        samples.push((rows.parse::<f64>()?, begin.elapsed().as_secs_f64()));
        if ended.recv_timeout(ROWS_POLL) != Err(RecvTimeoutError::Timeout) {
            return Ok(samples);
        }
    }
}

/// By how much a count grew and in how many seconds, without the idle time before and after.
fn growth(samples: &[(f64, f64)]) -> Option<(f64, f64)> {
    let growing = || samples.windows(2).filter(|pair| pair[1].0 > pair[0].0);
    let (first, last) = (growing().next()?[0], growing().next_back()?[1]);
    Some((last.0 - first.0, last.1 - first.1))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stall_counts_but_idle_time_around_the_load_does_not() {
        let rows = [5.0, 5.0, 25.0, 25.0, 65.0, 65.0];
        let samples: Vec<_> = rows.into_iter().zip((0..6_u8).map(f64::from)).collect();
        assert_eq!(growth(&samples), Some((60.0, 3.0)));
        assert_eq!(growth(&samples[..2]), None);
    }

    #[test]
    fn the_chart_is_labelled_and_shows_only_measured_rows() {
        let mut figures = Figures::default();
        figures.set("scaling.8", 8_000.0, "");
        let svg = picture(&figures);
        assert!(svg.starts_with("<svg xmlns=") && svg.contains("emulated machines"), "{svg}");
        assert!(svg.contains("8,000 TPS") && !svg.contains("Ordinary"), "{svg}");
    }
}
