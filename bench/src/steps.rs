//! How each row is measured. Rows that share a load share a function.
//!
//! Rows 1 to 8, `overload`, 14 and 15 share one cluster and run in this order, so its history grows
//! from row to row. All others have a cluster of their own.

use std::process::Stdio;
use std::time::{Duration, Instant};

use anyhow::{Result, bail};

use super::capacity::scaling;
use super::cluster::{BFT, CANONICAL, Shape, wait_until};
use super::goals::GOALS;
use super::load::{Load, LoadResult, Signed, Workbench};
use super::{
    baseline, capacity, chains, engines, failover, growth, history, http, large, machine, micro,
    moves, network, tigerbeetle,
};
use xtask::command;

/// Measures one or more rows.
pub struct Step {
    /// Keys of the goals.
    pub rows: &'static [&'static str],
    pub runs: Runs,
    /// The reason why it cannot be measured here, if there is one.
    pub skipped: fn(&Workbench) -> Option<String>,
    pub run: fn(&mut Workbench) -> Result<()>,
}

/// The runs that have a step without naming it in `--rows`.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Runs {
    All,
    Full,
    /// It needs no yardstick, and may take many minutes and tens of gigabytes.
    None,
}

const STEPS: &[Step] = &[
    step(&["1", "3"], full_batches),
    step(&["2"], one_merchant),
    step(&["4"], single_payments),
    step(&["5"], owner_signed),
    step(&["6", "6.p99"], half_rate),
    step(&["7"], idle),
    step(&["8"], lag),
    step(&["overload", "overload.p99"], overload),
    step(&["14"], disk),
    step(&["15"], restart),
    step(&["16"], |bench| failover::measure(bench, "16", CANONICAL)),
    Step { skipped: without_retail_file, ..step(&["17"], import) },
    step(&["9"], micro::execution),
    step(&["10"], micro::audit),
    step(&["12"], micro::credits),
    step(&["13", "13.id"], micro::memory),
    Step {
        skipped: tigerbeetle::missing,
        ..long(&["tigerbeetle"], |bench| tigerbeetle::measure(bench, "tigerbeetle"))
    },
    Step {
        skipped: tigerbeetle::missing,
        ..long(&["tigerbeetle.quic"], |bench| tigerbeetle::measure(bench, "tigerbeetle.quic"))
    },
    Step {
        skipped: tigerbeetle::missing,
        ..named(&["tigerbeetle.keyed"], |bench| tigerbeetle::measure(bench, "tigerbeetle.keyed"))
    },
    long(&["11"], growth::measure),
    Step { skipped: few_cores, ..long(&["18"], more_chains) },
    long(&["move.p50", "move.p99", "move.max", "move.rate"], moves::measure),
    Step { skipped: capacity::without_limits, ..long(&["add"], capacity::add_chain) },
    Step {
        skipped: http::without_wrk,
        ..long(
            &["http.batch", "http.single", "http.shared", "http.keyed", "http.idle"],
            http::measure,
        )
    },
    Step {
        skipped: http::h2load::missing,
        ..long(&["h2.single", "h2.batch"], http::h2load::measure)
    },
    Step { skipped: http::without_wrk, ..named(http::keyed::ROWS, http::keyed::measure) },
    Step {
        skipped: baseline::missing,
        ..named(&["restart", "restart.memory"], large::keys::compare_restarts)
    },
    Step { skipped: capacity::without_limits, ..named(scaling::ROWS, scaling::measure) },
    named(&["scaling.hf"], scaling::hf_chain),
    named(&["chains.1"], |bench| chains::full_batches(bench, "chains.1", 1)),
    named(&["chains.2"], |bench| chains::full_batches(bench, "chains.2", 2)),
    named(&["chains.4"], |bench| chains::full_batches(bench, "chains.4", 4)),
    named(&["chains.8"], |bench| chains::full_batches(bench, "chains.8", 8)),
    named(&["chains.16"], |bench| chains::full_batches(bench, "chains.16", 16)),
    named(&["chains.users"], chains::users),
    Step { skipped: baseline::missing, ..named(&["chains.idle"], chains::idle) },
    Step {
        skipped: |bench| baseline::missing(bench).or_else(|| http::without_wrk(bench)),
        ..named(&["chains.http"], chains::single_payments)
    },
    Step {
        skipped: baseline::missing,
        ..named(&["chains.transfers", "chains.transfers.failed"], chains::transfers)
    },
    long(&["past"], micro::past_reads),
    named(&["keys", "keys.restart", "keys.move"], large::keys::measure),
    named(&["accounts.p99", "accounts.small", "accounts.elections"], large::accounts::measure),
    named(&["lost", "lost.elections"], large::lost_disk::measure),
    named(&["link", "link.settle"], network::link::measure),
    named(&["delay.idle", "delay.single", "delay.busy"], network::delay::measure),
    named(&["loss.refill", "loss.share"], network::loss::measure_refill),
    named(&["loss.rate"], network::loss::measure_rate),
    named(&["bft.batches"], engines::full_batches),
    named(&["bft.single"], engines::single_payments),
    named(&["bft.idle"], engines::idle),
    named(&["bft.kill"], |bench| failover::measure(bench, "bft.kill", BFT)),
    named(&["bft.censor"], engines::censor),
    named(network::delay::BFT_ROWS, network::delay::compare_engines),
    named(&["webhooks"], http::webhooks::measure),
    Step { skipped: http::without_wrk, ..named(&["references"], http::references::measure) },
    named(&["index.lag", "index.burst", "index.catchup"], http::index::measure),
    named(&["index.large", "index.large.fill"], large::index::measure),
    named(history::level::ROWS, history::level::measure),
    named(history::observer::ROWS, history::observer::measure),
];

/// The loads of rows 4 and 7.
pub const SINGLE: &[&str] = &["--max", "--batch", "1", "--in-flight", "1000"];
pub const ALONE: &[&str] = &["--max", "--batch", "1", "--in-flight", "1", "--connections", "1"];
/// Payments per request when latency is measured.
const LATENCY_BATCH: &str = "2048";
/// How often overload is measured, each time beside a normal load.
const OVERLOAD_TURNS: u64 = 3;
/// Shortest duration of these loads.
const TURN_SECONDS_MIN: u64 = 3;
/// Row 18 needs this many cores.
const CORES_MIN: usize = 16;
/// The input of row 17, from the root of the checkout.
const RETAIL_FILE: &str = "../shared/data/retail/payments.csv.gz";
/// Number of replicas that store each payment.
const REPLICAS: f64 = 3.0;
/// Compaction is over when the data has not changed its size for this long.
const REST: Duration = Duration::from_secs(5);
/// How often the size is checked.
const DISK_POLL: Duration = Duration::from_millis(250);

const fn step(rows: &'static [&'static str], run: fn(&mut Workbench) -> Result<()>) -> Step {
    Step { rows, runs: Runs::All, skipped: |_| None, run }
}

/// A step that a quick run leaves out.
const fn long(rows: &'static [&'static str], run: fn(&mut Workbench) -> Result<()>) -> Step {
    Step { runs: Runs::Full, ..step(rows, run) }
}

/// A step that runs only if `--rows` names it.
const fn named(rows: &'static [&'static str], run: fn(&mut Workbench) -> Result<()>) -> Step {
    Step { runs: Runs::None, ..step(rows, run) }
}

/// `chains` also names `chains.idle`.
fn names(key: &str, row: &str) -> bool {
    row.strip_prefix(key).is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
}

/// The steps of the wanted rows, or all steps of this kind of run. Fails if a row is unknown.
pub fn chosen(wanted: &[String], is_quick: bool) -> Result<Vec<&'static Step>> {
    for key in wanted {
        if !GOALS.iter().any(|goal| names(key, goal.key)) {
            let keys: Vec<_> = GOALS.iter().map(|goal| goal.key).collect();
            bail!("there is no row {key}; there are {}", keys.join(", "));
        }
    }
    let is_wanted = |step: &&Step| match wanted {
        [] => step.runs == Runs::All || step.runs == Runs::Full && !is_quick,
        wanted => step.rows.iter().any(|row| wanted.iter().any(|key| names(key, row))),
    };
    Ok(STEPS.iter().filter(is_wanted).collect())
}

fn full_batches(bench: &mut Workbench) -> Result<()> {
    // The first load of a cluster is slower: it allocates memory and writes the first checkpoints.
    let load = bench.load("row 1: cut, joined and signed by the router", &["--max"]);
    let joined = bench.run_shared_load(&Load { signed: Signed::Router, ..load })?;
    let load = bench.load("row 1: full batches, uniform", &["--max"]);
    let measured = bench.run_shared_load(&load)?;
    let memory = measured.resident_bytes() / f64::from(1 << 30);
    let p99 = measured.number("/latency_ms/p99");
    let note = format!(
        "{} accounts, {} merchants; p99 {p99:.0} ms; {memory:.1} GiB in all processes{}; the \
         load before it, of all chains at once, which the router cuts, joins and signs: {:.0}/s, \
         CPU {:.2} µs",
        load.accounts,
        load.merchants,
        measured.others(),
        joined.rate(),
        joined.cpu_microseconds_per_payment()
    );
    bench.figures.set("1", measured.rate(), note);
    bench.figures.set("3", measured.cpu_microseconds_per_payment(), "in the run of row 1");
    Ok(())
}

/// The value of row 1, which is measured now if it is missing.
fn best_rate(bench: &mut Workbench) -> Result<f64> {
    if bench.figures.value("1").is_none() {
        full_batches(bench)?;
    }
    Ok(bench.figures.value("1").unwrap_or(f64::NAN))
}

fn one_merchant(bench: &mut Workbench) -> Result<()> {
    let best = best_rate(bench)?;
    let hot = ["--max", "--hot-percent", "100", "--hot-count", "1"];
    let measured = bench.run_shared_load(&bench.load("row 2: all to one merchant", &hot))?;
    let (rate, cpu) = (measured.rate(), measured.cpu_microseconds_per_payment());
    let note = format!("{rate:.0}/s, CPU {cpu:.2} µs{}", measured.others());
    bench.figures.set("2", 100.0 * rate / best, note);
    Ok(())
}

fn single_payments(bench: &mut Workbench) -> Result<()> {
    let load = bench.load("row 4: one payment a request", SINGLE);
    let measured = bench.run_shared_load(&Load { signed: Signed::Router, ..load })?;
    let note = format!(
        "p50 {:.1} ms, p99 {:.1} ms, CPU {:.1} µs",
        measured.number("/latency_ms/p50"),
        measured.number("/latency_ms/p99"),
        measured.cpu_microseconds_per_payment()
    );
    bench.figures.set("4", measured.rate(), note);
    Ok(())
}

/// Payments are signed in advance: as many as all cores could verify during the load if they did
/// nothing else.
fn owner_signed(bench: &mut Workbench) -> Result<()> {
    let name = "ed25519_all_cores_per_second";
    let Some(most) = bench.figures.yardstick(name) else { bail!("there is no yardstick {name}") };
    let seconds = u32::try_from(bench.scale.seconds)?;
    let count = format!("{:.0}", most * f64::from(seconds));
    let mut load =
        bench.load("row 5: owner-signed", &["--max", "--in-flight", "2", "--ready-made", &count]);
    (load.signed, load.accounts) = (Signed::Owner, bench.scale.owners);
    let measured = bench.run_shared_load(&load)?;
    let (rate, accounts) = (measured.rate(), load.accounts);
    let note = format!("{rate:.0}/s, {accounts} owners, signed before the clock starts");
    bench.figures.set("5", 100.0 * rate / most, note);
    Ok(())
}

/// The load of rows 6 and 8.
fn run_half_load(bench: &mut Workbench, title: &str, lag_probes: &str) -> Result<LoadResult> {
    let half = format!("{:.0}", best_rate(bench)? / 2.0);
    let arguments = ["--rate", &half, "--batch", LATENCY_BATCH, "--lag-probes", lag_probes];
    bench.run_shared_load(&bench.load(title, &arguments))
}

fn half_rate(bench: &mut Workbench) -> Result<()> {
    let measured = run_half_load(bench, "row 6: half of row 1's rate", "0")?;
    let note = format!(
        "{:.0}/s, {LATENCY_BATCH} a request; generator at most {:.1} ms late",
        measured.rate(),
        measured.number("/generator_late_ms_max")
    );
    bench.figures.set("6", measured.number("/latency_ms/p50"), note.clone());
    bench.figures.set("6.p99", measured.number("/latency_ms/p99"), note);
    Ok(())
}

fn idle(bench: &mut Workbench) -> Result<()> {
    let load = bench.load("row 7: idle cluster", ALONE);
    let measured = bench.run_shared_load(&Load { signed: Signed::Router, ..load })?;
    let p99 = measured.number("/latency_ms/p99");
    let note = format!("{:.0} samples, p99 {p99:.2} ms", measured.committed());
    bench.figures.set("7", measured.number("/latency_ms/p50"), note);
    Ok(())
}

fn lag(bench: &mut Workbench) -> Result<()> {
    if bench.figures.value("6.p99").is_none() {
        half_rate(bench)?;
    }
    let measured = run_half_load(bench, "row 8: settlement lag", "4")?;
    let (p50, samples) =
        (measured.number("/settlement_ms/p50"), measured.number("/settlement_ms/samples"));
    let note = format!("{samples} samples, p50 {p50:.0} ms");
    bench.figures.set("8", measured.number("/settlement_ms/p99"), note);
    Ok(())
}

/// Alternates between a normal load and twice its rate. The speed of the machine may have changed
/// by a third since row 1, so that value cannot be used.
fn overload(bench: &mut Workbench) -> Result<()> {
    let (mut shares, mut latencies, mut remarks) = (Vec::new(), Vec::new(), Vec::new());
    for turn in 1..=OVERLOAD_TURNS {
        let best =
            run_load_turn(bench, &format!("overload: its own rate, turn {turn}"), &["--max"])?;
        let twice = format!("{:.0}", best.rate() * 2.0);
        let title = format!("overload: twice the rate, turn {turn}");
        let measured = run_load_turn(bench, &title, &["--rate", &twice, "--once"])?;
        shares.push(100.0 * measured.rate() / best.rate());
        latencies.push(measured.number("/latency_ms/p99"));
        remarks.push(format!(
            "{:.0} of {:.0}/s, refusals after p99 {:.1} ms, {:.1} GiB, generator at most \
             {:.0} ms late{}",
            measured.rate(),
            best.rate(),
            measured.number("/refusal_ms/p99"),
            measured.resident_bytes() / f64::from(1 << 30),
            measured.number("/generator_late_ms_max"),
            measured.others()
        ));
    }
    bench.figures.set("overload", median(shares), remarks.join("; then "));
    bench.figures.set("overload.p99", median(latencies), "from the intended time");
    Ok(())
}

fn run_load_turn(bench: &mut Workbench, title: &str, arguments: &[&str]) -> Result<LoadResult> {
    let seconds = (bench.scale.seconds / OVERLOAD_TURNS).max(TURN_SECONDS_MIN);
    let load = Load { seconds, ..bench.load(title, arguments) };
    bench.run_shared_load(&load)
}

/// The median; NaN if there are no values.
pub fn median(mut values: Vec<f64>) -> f64 {
    values.sort_by(f64::total_cmp);
    values.get(values.len() / 2).copied().unwrap_or(f64::NAN)
}

/// Disk space that all loads so far have used, after compaction.
fn disk(bench: &mut Workbench) -> Result<()> {
    best_rate(bench)?;
    let Some(prepared) = bench.shared() else { bail!("no cluster is running") };
    let (mut last, mut since) = (0, Instant::now());
    wait_until("compaction to end", DISK_POLL, || {
        let now = prepared.cluster.disk_bytes()?;
        if now != last {
            (last, since) = (now, Instant::now());
        }
        Ok(since.elapsed() >= REST)
    })?;
    let grown = last.saturating_sub(prepared.disk_bytes_opened) as f64;
    let payments = prepared.payments;
    let note = format!("{payments:.0} payments; including reused log files");
    bench.figures.set("14", grown / payments / REPLICAS, note);
    Ok(())
}

fn restart(bench: &mut Workbench) -> Result<()> {
    best_rate(bench)?;
    let accounts = bench.scale.accounts;
    let Some(prepared) = bench.shared() else { bail!("no cluster is running") };
    let seconds = prepared.cluster.restart_seconds("shard-1")?;
    let payments = prepared.payments;
    let note = format!(
        "{accounts} accounts, {payments:.0} payments; from the kill, including the supervisor's delay"
    );
    bench.figures.set("15", seconds, note);
    bench.close();
    Ok(())
}

fn without_retail_file(_: &Workbench) -> Option<String> {
    let is_there = command::root().join(RETAIL_FILE).is_file();
    (!is_there).then(|| format!("{RETAIL_FILE} does not exist"))
}

fn import(bench: &mut Workbench) -> Result<()> {
    let prepared = bench.new_cluster(CANONICAL)?;
    let mut import = prepared.cluster.tributary();
    import.arg("import").arg(command::root().join(RETAIL_FILE));
    let begin = Instant::now();
    command::run(import.stdout(Stdio::null()))?;
    let seconds = begin.elapsed().as_secs_f64();
    let mut books = prepared.cluster.tributary();
    if let Err(error) = command::run(books.arg("books").stdout(Stdio::null())) {
        bench.figures.mark_unbalanced();
        return Err(error);
    }
    bench.figures.set("17", seconds, "accounts, funding and payments; fresh cluster");
    Ok(())
}

fn few_cores(_: &Workbench) -> Option<String> {
    let cores = machine::cores();
    (cores < CORES_MIN).then(|| format!("needs {CORES_MIN} cores, this machine has {cores}"))
}

fn more_chains(bench: &mut Workbench) -> Result<()> {
    let mut rates = Vec::new();
    for chains in [1, 2, 4, 8] {
        let mut prepared = bench.new_cluster(Shape { chains, ..CANONICAL })?;
        let title = format!("row 18: {chains} chains");
        let in_flight = (chains + 1).to_string();
        let most = ["--max", "--in-flight", &in_flight, "--connections", "8"];
        let load = bench.load(&title, &most);
        rates.push((chains, bench.run_load(&mut prepared, &load)?.rate()));
    }
    let told: Vec<_> =
        rates.iter().map(|(chains, rate)| format!("{chains}: {rate:.0}/s")).collect();
    let (first, last) = (rates[0].1, rates[rates.len() - 1].1);
    bench.figures.set("18", last / first, told.join(", "));
    Ok(())
}

/// CPU per payment in row 1, which is measured now if it is missing.
pub fn cpu_per_payment(bench: &mut Workbench) -> Result<f64> {
    best_rate(bench)?;
    Ok(bench.figures.value("3").unwrap_or(f64::NAN))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_goal_is_measured_by_one_step() {
        for goal in GOALS {
            let steps = STEPS.iter().filter(|step| step.rows.contains(&goal.key));
            assert_eq!(steps.count(), 1, "{}", goal.key);
        }
    }

    #[test]
    fn only_wanted_rows_are_measured_and_unknown_ones_refused() {
        let rows = |wanted: &[&str], is_quick| {
            let wanted: Vec<String> = wanted.iter().map(|key| (*key).to_owned()).collect();
            chosen(&wanted, is_quick).map(|steps| steps.len())
        };
        assert_eq!(rows(&["3", "11"], true).unwrap(), 2);
        assert_eq!(rows(&["keys", "accounts", "lost"], true).unwrap(), 3);
        assert_eq!(rows(&["chains.1", "chains.16"], true).unwrap(), 2);
        let only_named = STEPS.iter().filter(|step| step.runs == Runs::None).count();
        assert_eq!(rows(&[], false).unwrap(), STEPS.len() - only_named);
        assert!(rows(&[], true).unwrap() < STEPS.len() - only_named);
        assert!(rows(&["99"], true).is_err());
    }
}
