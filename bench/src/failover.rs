//! Rows 16 and `bft.kill`: the time to the next commit after a leader was killed under load. The next kill waits
//! until every process is ready, so only one replica of a chain is ever missing.
//!
//! Beside the load, `loadtest` sends a probe payment to every chain every few milliseconds. The
//! next commit is the first answered probe that was sent after the kill. If the process led several
//! chains, the slowest one counts. Slow recoveries are printed with their time, and the cluster's
//! logs are kept.

use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use anyhow::{Context, Result, bail};
use serde_json::Value;
use tributary_testnet::Engine;

use super::cluster::{Cluster, Shape, kill};
use super::goals::FAILOVER_SECONDS_MAX;
use super::load::{Signed, Workbench};
use xtask::command;
use xtask::command::target_dir;

/// Shortest time between two kills.
const PERIOD: Duration = Duration::from_secs(6);
/// Time for each kill, in seconds. A node with more to read, above all recent ids, restarts later.
const KILL_SECONDS: u64 = 16;
const KILL_SECONDS_QUICK: u64 = 7;
/// Time before the first kill and after the last one.
const MARGIN: Duration = Duration::from_secs(4);
/// Payments per second beside the probes. The machine should be busy, but not at its limit.
const RATE: &str = "50000";
/// A payment takes about twice the CPU under BFT.
const BFT_RATE: &str = "25000";
const BATCH: &str = "256";
/// Milliseconds between two probes of a chain. The result may be too large by this much.
const PROBE_INTERVAL_MS: &str = "10";

/// A kill, with the chains that the process led.
#[derive(Debug, Clone, PartialEq)]
struct Kill {
    unix_ms: f64,
    process: String,
    chains: Vec<u64>,
}

/// Kills leaders and measures the time to the next commit.
pub fn measure(bench: &mut Workbench, row: &'static str, shape: Shape) -> Result<()> {
    let kills = bench.scale.kills;
    let mut prepared = bench.new_cluster(shape)?;
    let rate = if matches!(shape.engine, Engine::Bft) { BFT_RATE } else { RATE };
    let arguments = ["--rate", rate, "--batch", BATCH, "--probe-interval-ms", PROBE_INTERVAL_MS];
    let mut load = bench.load(&format!("row {row}: leaders killed"), &arguments);
    let kill_seconds = if bench.scale.is_quick { KILL_SECONDS_QUICK } else { KILL_SECONDS };
    load.signed = Signed::Router;
    load.seconds = kills as u64 * kill_seconds + 2 * MARGIN.as_secs();
    bench.open(&mut prepared, &load)?;
    let before = prepared.cluster.metrics()?;
    let file = prepared.cluster.directory().join("load.json");
    let mut call = bench.loadtest(&prepared, &load, &file);
    let mut child =
        call.spawn().with_context(|| format!("cannot start {}", command::line(&call)))?;
    let end = Instant::now() + Duration::from_secs(load.seconds) - MARGIN;
    std::thread::sleep(MARGIN);
    let mut done = Vec::new();
    while done.len() < kills && Instant::now() < end {
        match kill_leader(&prepared.cluster, done.len()) {
            Ok(kill) => done.push(kill),
            Err(error) => eprintln!("cannot kill a leader now: {error:#}"),
        }
        std::thread::sleep(PERIOD);
    }
    let status = child.wait().context("waiting for loadtest")?;
    let outcome = match status.success() {
        true => Ok(()),
        false => Err(anyhow::anyhow!("loadtest ended with {status}")),
    };
    // The node that was killed last may still be starting. It tells no metrics until then.
    prepared.cluster.wait_ready()?;
    let measured = bench.read_result(&mut prepared, &load, &file, &before, outcome)?;
    let recoveries = recoveries(&done, &measured.result["probes"]);
    if recoveries.is_empty() {
        bail!("no kill was followed by a commit");
    }
    report_slow_recoveries(row, &recoveries, &prepared.cluster)?;
    let mut seconds: Vec<f64> = recoveries.iter().map(|(_, seconds)| *seconds).collect();
    seconds.sort_by(f64::total_cmp);
    let at = |percent: usize| seconds[(seconds.len() * percent).div_ceil(100).max(1) - 1];
    let note =
        format!("{} kills, {rate}/s; p50 {:.2} s, longest {:.2} s", seconds.len(), at(50), at(100));
    bench.figures.set(row, at(99), note);
    Ok(())
}

/// Waits until all processes are ready, then kills the leader of a user chain. `number` selects the
/// chain in turn.
fn kill_leader(cluster: &Cluster, number: usize) -> Result<Kill> {
    cluster.wait_ready()?;
    let status = cluster.status()?;
    let chains = status["chains"].as_array().context("no chains")?;
    let users: Vec<_> = chains.iter().filter(|chain| chain["kind"] == "user").collect();
    let chain = users.get(number % users.len().max(1)).context("no user chain")?;
    let leader = chain["leader"].as_str().context("the chain has no leader")?;
    let led = users.iter().filter(|chain| chain["leader"] == leader);
    let chains = led.filter_map(|chain| chain["chain"].as_u64()).collect();
    let processes = status["processes"].as_array().context("no processes")?;
    let process = processes.iter().find(|process| process["name"] == leader);
    kill(process.and_then(|process| process["pid"].as_u64()).context("the leader has no pid")?)?;
    let since = SystemTime::now().duration_since(UNIX_EPOCH)?;
    Ok(Kill { unix_ms: since.as_secs_f64() * 1_000.0, process: leader.to_owned(), chains })
}

/// Prints slow recoveries and keeps the logs.
fn report_slow_recoveries(row: &str, recoveries: &[(&Kill, f64)], cluster: &Cluster) -> Result<()> {
    let long = recoveries.iter().filter(|(_, seconds)| *seconds >= FAILOVER_SECONDS_MAX);
    let lines: Vec<_> = long.map(|(kill, seconds)| describe(kill, *seconds)).collect();
    if !lines.is_empty() {
        let kept = target_dir()?.join(format!("bench/row-{row}-logs"));
        cluster.keep_logs(&kept)?;
        eprintln!("{}\nlogs: {}", lines.join("\n"), kept.display());
    }
    Ok(())
}

/// Describes a kill, with the time of day in the format of the logs.
fn describe(kill: &Kill, seconds: f64) -> String {
    let of_day = kill.unix_ms / 1_000.0 % 86_400.0;
    let (hours, minutes) = ((of_day / 3_600.0).floor(), (of_day / 60.0).floor() % 60.0);
    let Kill { process, chains, .. } = kill;
    format!(
        "{hours:02}:{minutes:02}:{:06.3} {process} killed, leader of {chains:?}: {seconds:.2} s",
        of_day % 60.0
    )
}

/// Seconds from each kill to the next commit on the slowest of its chains. Kills after which a
/// chain never answered are left out. The check of the books fails in that case anyway.
fn recoveries<'a>(kills: &'a [Kill], probes: &Value) -> Vec<(&'a Kill, f64)> {
    let probes = probes.as_array().map_or(&[][..], Vec::as_slice);
    let number = |probe: &Value, name: &str| probe[name].as_f64().unwrap_or(f64::NAN);
    let next = |kill: &Kill, chain: u64| {
        let later = probes.iter().filter(|probe| {
            probe["chain"] == chain && number(probe, "sent_unix_ms") >= kill.unix_ms
        });
        later.map(|probe| number(probe, "answered_unix_ms")).min_by(f64::total_cmp)
    };
    let slowest = kills.iter().filter_map(|kill| {
        let answered = kill.chains.iter().map(|chain| next(kill, *chain));
        let answered: Option<Vec<f64>> = answered.collect();
        let last = answered?.into_iter().max_by(f64::total_cmp)?;
        Some((kill, (last - kill.unix_ms) / 1_000.0))
    });
    slowest.collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn probe(chain: u16, sent: f64, answered: f64) -> Value {
        json!({"chain": chain, "sent_unix_ms": sent, "answered_unix_ms": answered})
    }

    fn kill(chains: Vec<u64>) -> Kill {
        Kill { unix_ms: 1_000.0, process: "shard-1".to_owned(), chains }
    }

    #[test]
    fn a_kill_is_described_with_the_time_of_day() {
        let kill = Kill { unix_ms: (86_400.0 + 3_723.5) * 1_000.0, ..kill(vec![2]) };
        assert_eq!(describe(&kill, 2.0), "01:02:03.500 shard-1 killed, leader of [2]: 2.00 s");
    }

    #[test]
    fn the_slowest_chain_counts_and_what_was_sent_before_the_kill_does_not() {
        let probes = json!([
            probe(1, 990.0, 1_005.0),
            probe(1, 1_010.0, 1_400.0),
            probe(1, 1_020.0, 1_390.0),
            probe(2, 1_000.0, 1_250.0),
            probe(3, 1_000.0, 1_001.0),
        ]);
        let kills = [kill(vec![1, 2])];
        assert_eq!(recoveries(&kills, &probes), [(&kills[0], 0.39)]);
    }

    #[test]
    fn a_chain_that_never_answers_is_no_recovery() {
        let kills = [kill(vec![1])];
        assert!(recoveries(&kills, &json!([probe(1, 900.0, 950.0)])).is_empty());
    }
}
