//! Rows `move`: what payers notice of slots that move, at half of the highest rate.
//!
//! *The pause.* One payer sends a payment every few milliseconds. A group of slots around it moves
//! to another chain and back, again and again. The pause of one move is the longest time that one
//! of these payments took, commit included. A payer on a third chain is measured for comparison.
//!
//! *The rate.* Many groups move at the default speed, while the load has a fixed rate.

use std::ops::{Range, RangeInclusive};
use std::process::Stdio;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use anyhow::{Context, Result, anyhow, ensure};
use serde_json::Value;

use super::cluster::CANONICAL;
use super::load::{Load, LoadResult, Prepared, Signed, Workbench};
use xtask::command;

const SLOTS: usize = 16_384;
/// A little less than a group has, so that these accounts move at once.
const GROUP_ACCOUNTS: usize = 1_800;
/// The default speed of a move.
const ACCOUNTS_PER_SECOND: usize = 5_000;
/// A move of many groups takes this share of a load's time, and at most this many slots.
const MOVES_PER_LOAD: usize = 4;
const MOVED_SLOTS_MAX: usize = 2_700;
/// The duration of the loads with moves, in usual loads.
const PAUSE_LOADS: u64 = 8;
const RATE_LOADS: u64 = 3;
/// A pause may be too small by this much.
const PROBE_INTERVAL_MS: &str = "5";
const BATCH: &str = "512";
/// Time without moves at the start of a load, and between two moves.
const MARGIN: Duration = Duration::from_secs(2);
const GAP: Duration = Duration::from_millis(200);
/// The slots move between the first two chains. The third keeps its own.
const CHAINS: [u64; 3] = [1, 2, 3];
const PERIOD_MS: f64 = 100.0;

pub fn measure(bench: &mut Workbench) -> Result<()> {
    bench.close();
    let mut prepared = bench.new_cluster(CANONICAL)?;
    let load = |bench: &Workbench, title, arguments: &[&str], loads: u64| {
        let load = bench.load(title, &[arguments, &["--batch", BATCH]].concat());
        Load { signed: Signed::Router, seconds: load.seconds * loads, ..load }
    };
    let highest = ["--max", "--in-flight", "32", "--probe-interval-ms", "100"];
    let highest = load(bench, "move: the highest rate", &highest, 1);
    // The first load of a cluster is slower.
    bench.run_load(&mut prepared, &highest)?;
    let highest = bench.run_load(&mut prepared, &highest)?;
    let rate = (highest.rate() / 2.0).round();
    let (half, accounts) = (rate.to_string(), bench.scale.accounts);

    let probed = ["--rate", &half, "--probe-interval-ms", PROBE_INTERVAL_MS];
    let probed = load(bench, "move: one group, there and back", &probed, PAUSE_LOADS);
    let slot = probes_of(&highest.result, CHAINS[0]).find_map(|probe| probe["slot"].as_u64());
    let slot = usize::try_from(slot.context("no probe of the first chain was answered")?)?;
    let count = (SLOTS * GROUP_ACCOUNTS / accounts).max(1);
    let first = slot.saturating_sub(count - 1);
    let (measured, moves) = run(bench, &mut prepared, &probed, first..=first + count - 1)?;
    let [moved, unmoved] = [0, 2].map(|it| pauses(&measured.result, CHAINS[it], &moves));
    let note = format!(
        "{} moves of about {GROUP_ACCOUNTS} accounts at {half}/s; a payer that stays: p50 {:.0} ms, \
         p99 {:.0} ms{}",
        moved.len(),
        percentile(&unmoved, 50),
        percentile(&unmoved, 99),
        measured.others()
    );
    bench.figures.set("move.p50", percentile(&moved, 50), note);
    bench.figures.set("move.p99", percentile(&moved, 99), "");
    bench.figures.set("move.max", percentile(&moved, 100), "");

    let calm = load(bench, "move: none", &["--rate", &half], 1);
    let calm = bench.run_load(&mut prepared, &calm)?;
    let steady = load(bench, "move: many groups", &["--rate", &half], RATE_LOADS);
    let moving = ACCOUNTS_PER_SECOND * usize::try_from(steady.seconds)? / MOVES_PER_LOAD;
    let count = (SLOTS * moving / accounts).clamp(1, MOVED_SLOTS_MAX);
    let (measured, moves) = run(bench, &mut prepared, &steady, 0..=count - 1)?;
    let seconds: f64 = moves.iter().map(|it| it.end - it.start).sum::<f64>() / 1_000.0;
    let note = format!(
        "of {half}/s; about {} accounts moved in {seconds:.1} s; latency {}; without moves {}",
        moves.len() * count * accounts / SLOTS,
        latency(&measured),
        latency(&calm)
    );
    bench.figures.set("move.rate", 100.0 * rate_during(&measured.result, &moves) / rate, note);
    Ok(())
}

/// Moves slots there and back while a load runs. Returns the times of the moves that ended before
/// the load did, in ms since 1970.
fn run(
    bench: &mut Workbench,
    prepared: &mut Prepared,
    load: &Load,
    slots: RangeInclusive<usize>,
) -> Result<(LoadResult, Vec<Range<f64>>)> {
    let (before, file) =
        (prepared.cluster.metrics()?, prepared.cluster.directory().join("load.json"));
    let mut child = bench.loadtest(prepared, load, &file).spawn().context("starting loadtest")?;
    let end = Instant::now() + Duration::from_secs(load.seconds);
    let slots = format!("{}-{}", slots.start(), slots.end());
    let move_to = |chain: u64| {
        let (mut call, begin) = (prepared.cluster.tributary(), unix_ms()?);
        call.args(["chain", "move", "--slots", &slots, "--to", &chain.to_string()]);
        command::run(call.stdout(Stdio::null()))?;
        anyhow::Ok(begin..unix_ms()?)
    };
    std::thread::sleep(MARGIN);
    let mut moves = Vec::new();
    while moves.len() % 2 == 1 || Instant::now() + MARGIN < end {
        match move_to(CHAINS[(moves.len() + 1) % 2]) {
            Ok(times) => moves.push(times),
            Err(error) => {
                child.kill().and_then(|()| child.wait())?;
                return Err(error);
            }
        }
        std::thread::sleep(GAP);
    }
    let status = child.wait().context("waiting for loadtest")?;
    let outcome = status.success().then_some(()).ok_or(anyhow!("loadtest ended with {status}"));
    let measured = bench.read_result(prepared, load, &file, &before, outcome)?;
    let started = measured.number("/started_unix_ms");
    moves.retain(|it| it.start >= started && it.end <= started + load.seconds as f64 * 1_000.0);
    ensure!(!moves.is_empty(), "no move began and ended within the load");
    Ok((measured, moves))
}

/// The probes of the payer that was on this chain at the start.
fn probes_of(result: &Value, chain: u64) -> impl Iterator<Item = &Value> {
    result["probes"].as_array().into_iter().flatten().filter(move |probe| probe["chain"] == chain)
}

/// For each move, the longest time of a probe that was under way during it. Ascending.
fn pauses(result: &Value, chain: u64, moves: &[Range<f64>]) -> Vec<f64> {
    let times = |it: &Value| Some(it["sent_unix_ms"].as_f64()?..it["answered_unix_ms"].as_f64()?);
    let probes: Vec<_> = probes_of(result, chain).filter_map(times).collect();
    let longest = |during: &Range<f64>| {
        let met = probes.iter().filter(|it| it.start <= during.end && it.end >= during.start);
        met.map(|it| it.end - it.start).max_by(f64::total_cmp).unwrap_or(f64::INFINITY)
    };
    let mut pauses: Vec<_> = moves.iter().map(longest).collect();
    pauses.sort_by(f64::total_cmp);
    pauses
}

/// Committed payments per second in the periods that began during a move.
fn rate_during(result: &Value, moves: &[Range<f64>]) -> f64 {
    let started = result["started_unix_ms"].as_f64().unwrap_or(f64::NAN);
    let periods = result["committed_per_100_ms"].as_array().into_iter().flatten().enumerate();
    let is_moving = |index: usize| {
        moves.iter().any(|during| during.contains(&(started + index as f64 * PERIOD_MS)))
    };
    let counts: Vec<_> =
        periods.filter(|it| is_moving(it.0)).flat_map(|it| it.1.as_f64()).collect();
    counts.iter().sum::<f64>() / counts.len() as f64 * 1_000.0 / PERIOD_MS
}

fn latency(measured: &LoadResult) -> String {
    let [p50, p99] = ["p50", "p99"].map(|it| measured.number(&format!("/latency_ms/{it}")));
    format!("p50 {p50:.0} ms, p99 {p99:.0} ms{}", measured.others())
}

fn percentile(sorted: &[f64], percent: usize) -> f64 {
    sorted[(sorted.len() * percent).div_ceil(100).max(1) - 1]
}

fn unix_ms() -> Result<f64> {
    Ok(SystemTime::now().duration_since(UNIX_EPOCH)?.as_secs_f64() * 1_000.0)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_pause_of_a_move_is_its_slowest_probe() {
        let probe = |chain, sent, answered| json!({"chain": chain, "sent_unix_ms": sent, "answered_unix_ms": answered});
        let probes = [probe(1, 0, 99), probe(1, 150, 230), probe(3, 110, 900), probe(1, 310, 330)];
        let moves = [100.0..200.0, 300.0..400.0, 500.0..600.0];
        assert_eq!(pauses(&json!({ "probes": probes }), 1, &moves), [20.0, 80.0, f64::INFINITY]);
    }

    #[test]
    fn only_periods_of_moves_count_for_the_rate() {
        let result = json!({"started_unix_ms": 1_000, "committed_per_100_ms": [9, 1, 0, 9, 5]});
        assert!((rate_during(&result, &[1_050.0..1_250.0, 1_400.0..1_450.0]) - 20.0).abs() < 1e-9);
    }
}
