//! Rows `keyed`: what front-ends send, in turns with an earlier release and with PostgreSQL.
//!
//! Each turn of each system has a new cluster, so none works in the background of another. Both
//! releases get their loads from `wrk` and this build's `loadtest`, while a gateway writes the index.

use std::collections::BTreeMap;
use std::path::Path;
use std::thread::{scope, sleep};
use std::time::{Duration, SystemTime};

use anyhow::{Context, Result, anyhow, ensure};
use serde_json::Value;
use xtask::command;

use super::{ACCOUNTS, BATCHES, Gateway, IDLE, KEYS, TEXTS, TURNS, Turn, Work};
use crate::baseline::set_ratio;
use crate::cluster::{CANONICAL, Cluster, wait_until};
use crate::load::{Load, Prepared, Signed, Workbench};
use crate::postgres::Replicated;
use crate::steps::median;

pub const ROWS: &[&str] = &[
    "keyed.plain",
    "keyed.empty",
    "keyed.sdk",
    "keyed.http",
    "keyed.mix",
    "keyed.8",
    "keyed.64",
    "keyed.hot",
    "keyed.texts",
    "keyed.slowest",
    "keyed.failed",
    "keyed.idle",
    "keyed.p99",
    "keyed.settlement",
    "keyed.index",
    "keyed.postgres.8",
    "keyed.postgres.64",
    "keyed.postgres.hot",
];

/// Lags are compared at a rate that both releases sustain.
const STEADY: &str = "keyed.p99";
/// The key tables of a new cluster are nearly empty, and nothing is sealed. Keys last for a day, so
/// the tables are always full from ten payments a second on. They are filled after this row.
const EMPTY: &str = "keyed.empty";
/// The tables of three chains hold 786,432.
const FILL_KEYS: f64 = 1e6;
const HOT: &str = "keyed.hot";
/// Each load with its row and its seconds. The index catches up before each of these.
const LIGHT: [(&str, u64, Generator); 6] = [
    ("keyed.idle", 2, Generator::Wrk(IDLE, KEYS)),
    ("keyed.8", 4, Generator::Wrk((1, 8), KEYS)),
    ("keyed.64", 4, Generator::Wrk((1, 64), KEYS)),
    (HOT, 3, Generator::Wrk((1, 64), KEYS)),
    ("keyed.texts", 4, Generator::Wrk((1, 64), TEXTS)),
    (STEADY, 5, Generator::Sdk("--keys --rate 5k --lag-probes 4")),
];
/// These outrun the index, so it is busy throughout. HTTP lasts long enough for a request to be
/// given up as `overloaded`, which takes ten seconds.
const HEAVY: [(&str, u64, Generator); 5] = [
    (EMPTY, 5, Generator::Sdk("--keys")),
    ("keyed.http", 12, Generator::Wrk(BATCHES, KEYS)),
    ("keyed.sdk", 8, Generator::Sdk("--keys")),
    ("keyed.mix", 6, Generator::Sdk("--keys --hold-percent 10 --payment-refund-percent 2")),
    ("keyed.plain", 5, Generator::Sdk("--max")),
];
/// Each row with the load that it is compared with, and its connections.
const POSTGRES: [(&str, &str, usize); 3] = [
    ("keyed.postgres.8", "keyed.8", 8),
    ("keyed.postgres.64", "keyed.64", 64),
    ("keyed.postgres.hot", HOT, 64),
];
/// This time includes connecting, which the rate leaves out.
const POSTGRES_SECONDS: u64 = 6;
const INDEX_POLL: Duration = Duration::from_millis(250);

#[derive(Clone, Copy)]
enum Generator {
    Wrk(Work, &'static str),
    /// The arguments of `loadtest`.
    Sdk(&'static str),
}

/// The turns of one system, by row.
type Turns<T = Turn> = BTreeMap<&'static str, Vec<T>>;

pub fn measure(bench: &mut Workbench) -> Result<()> {
    bench.close();
    let (mut own, mut earlier, mut postgres) = (Turns::new(), Turns::new(), Turns::new());
    let mut postgres_outcome = Ok(());
    for _ in 0..if bench.scale.is_quick { 1 } else { TURNS } {
        postgres_outcome = postgres_outcome.and_then(|()| postgres_turn(bench, &mut postgres));
        turn(bench, &bench.programs.join("tributary"), "this build", &mut own)?;
        if let Some(program) = bench.baseline.clone() {
            turn(bench, &program, "the baseline", &mut earlier)?;
        }
    }
    report(bench, &own, &earlier);
    postgres_outcome?;
    for (row, load, _) in POSTGRES {
        let turns = own[load].iter().zip(&postgres[row]).map(|(own, other)| (own.rate, *other));
        set_ratio(bench, row, &turns.collect::<Vec<_>>(), "/s");
    }
    Ok(())
}

/// Single keyed payments per second through a new gateway, once its index has caught up.
pub fn single_rate(prepared: &Prepared, load: &Load, connections: usize) -> Result<f64> {
    let gateway = Gateway::start(prepared)?;
    gateway.learn_names(load)?;
    wait_for_index(&prepared.cluster)?;
    Ok(gateway.load(prepared, load, (1, connections), KEYS)?.rate)
}

fn postgres_turn(bench: &Workbench, turns: &mut Turns<f64>) -> Result<()> {
    let merchants = bench.scale.merchants;
    let postgres = Replicated::start(bench.scratch(), ACCOUNTS, merchants)?;
    for (row, load, connections) in POSTGRES {
        let merchants = if load == HOT { 1 } else { merchants };
        let rate = postgres.rate(connections, merchants, POSTGRES_SECONDS)?;
        eprintln!("{row}: {rate:.0}/s");
        turns.entry(row).or_default().push(rate);
    }
    Ok(())
}

fn turn(bench: &mut Workbench, program: &Path, name: &str, turns: &mut Turns) -> Result<()> {
    let mut prepared = bench.cluster_of(program, CANONICAL)?;
    let base = Load { accounts: ACCOUNTS, signed: Signed::Auto, ..bench.load(name, &[]) };
    bench.open(&mut prepared, &base)?;
    let (gateway, cluster) = (Gateway::start(&prepared)?, &prepared.cluster);
    gateway.learn_names(&base)?;
    for (number, (row, seconds, generator)) in LIGHT.into_iter().chain(HEAVY).enumerate() {
        if number <= LIGHT.len() {
            wait_for_index(cluster)?;
        }
        let merchants = if row == HOT { 1 } else { base.merchants };
        let load = Load { seconds, merchants, ..base.clone() };
        if let Generator::Sdk(arguments) = generator
            && arguments.contains("refund")
        {
            // With refunds, the setup also lets merchants keep money on the user chains.
            let mut setup = bench.call(&cluster.directory(), &load);
            command::run(setup.args(arguments.split(' ')).args(["--setup", "only"]))?;
        }
        let measured = scope(|scope| {
            // A reading costs CPU, so a load at full speed has only one, at its end.
            let lag = scope
                .spawn(|| index_lag_ms(cluster, seconds, if row == STEADY { seconds } else { 1 }));
            let turn = match generator {
                Generator::Wrk(work, by) => gateway.wrk(&prepared, &load, work, by)?,
                Generator::Sdk(arguments) => by_sdk(bench, &prepared, load, arguments)?,
            };
            let index_ms = lag.join().map_err(|_| anyhow!("reading the index has panicked"))??;
            anyhow::Ok(Turn { index_ms, ..turn })
        });
        let measured = measured.with_context(|| format!("{row}, {name}"))?;
        eprintln!("{row}, {name}: {}", summary(&[measured]));
        turns.entry(row).or_default().push(measured);
        let mut keys = measured.rate * seconds as f64;
        while row == EMPTY && keys < FILL_KEYS {
            let rate = by_sdk(bench, &prepared, Load { seconds, ..base.clone() }, "--keys")?.rate;
            ensure!(rate > 0.0, "{name} takes no more keys");
            keys += rate * seconds as f64;
        }
    }
    Ok(())
}

fn by_sdk(bench: &mut Workbench, prepared: &Prepared, load: Load, arguments: &str) -> Result<Turn> {
    let load = Load { arguments: arguments.split(' ').map(str::to_owned).collect(), ..load };
    let file = prepared.cluster.directory().join("load.json");
    let outcome = command::run(&mut bench.loadtest(prepared, &load, &file));
    Ok(Turn::of(&bench.read_json(&load, &file, outcome)?))
}

fn wait_for_index(cluster: &Cluster) -> Result<()> {
    let now = SystemTime::now();
    wait_until("the index", INDEX_POLL, || Ok(indexed_until(cluster)? >= now))
}

/// The median of readings that are spread over the next `seconds`.
fn index_lag_ms(cluster: &Cluster, seconds: u64, readings: u64) -> Result<f64> {
    let lags = (0..readings).map(|_| {
        sleep(Duration::from_secs(seconds / readings).saturating_sub(INDEX_POLL));
        Ok(indexed_until(cluster)?.elapsed().unwrap_or_default().as_secs_f64() * 1e3)
    });
    lags.collect::<Result<_>>().map(median)
}

/// Asks the cluster's own program, because opening the database here would migrate it.
fn indexed_until(cluster: &Cluster) -> Result<SystemTime> {
    let status = command::read(cluster.tributary().args(["index", "status", "--output", "json"]))?;
    let status: Value = serde_json::from_str(&status)?;
    Ok(status["until"].as_str().map_or(Ok(SystemTime::UNIX_EPOCH), humantime::parse_rfc3339)?)
}

fn report(bench: &mut Workbench, own: &Turns, earlier: &Turns) {
    let mut compare = |row, load: &str, unit, figure: fn(&Turn) -> f64| {
        let turns = own[load].iter().zip(earlier.get(load).into_iter().flatten());
        let turns: Vec<_> = turns.map(|(own, other)| (figure(own), figure(other))).collect();
        set_ratio(bench, row, &turns, unit);
    };
    for &row in own.keys() {
        match row {
            "keyed.idle" => compare(row, row, " µs", |it| it.p50_ms * 1e3),
            STEADY => compare(row, row, " ms", |it| it.p99_ms),
            _ => compare(row, row, "/s", |it| it.rate),
        }
    }
    compare("keyed.settlement", STEADY, " ms", |it| it.settlement_ms);
    compare("keyed.index", STEADY, " ms", |it| it.index_ms);
    let batches = own["keyed.sdk"].iter().chain(&own["keyed.http"]);
    let slowest = batches.map(|it| it.max_ms / it.p50_ms).fold(0.0, f64::max);
    bench.figures.set("keyed.slowest", slowest, "of all turns");
    bench.figures.set(
        "keyed.failed",
        own.values().flatten().map(|it| it.failed).sum(),
        "in all loads",
    );
    for (row, turns) in own {
        bench.figures.remarks.push(format!("{row}: {}", summary(turns)));
        bench
            .figures
            .remarks
            .extend(earlier.get(row).map(|it| format!("{row}, the baseline: {}", summary(it))));
    }
}

/// The medians of these turns, their slowest request, and all their failures.
fn summary(turns: &[Turn]) -> String {
    let middle = |figure: fn(&Turn) -> f64| median(turns.iter().map(figure).collect());
    format!(
        "{:.0}/s, p50 {:.2} ms, p99 {:.1}, slowest {:.0}; {} failed; index {:.0} ms behind",
        middle(|it| it.rate),
        middle(|it| it.p50_ms),
        middle(|it| it.p99_ms),
        turns.iter().map(|it| it.max_ms).fold(0.0, f64::max),
        turns.iter().map(|it| it.failed).sum::<f64>(),
        middle(|it| it.index_ms)
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_row_compares_its_own_figure() {
        let turns = |rate, p50_ms| {
            let turn = Turn { rate, p50_ms, max_ms: 12.0, failed: 1.0, ..Turn::default() };
            LIGHT.iter().chain(&HEAVY).map(|it| (it.0, vec![turn])).collect()
        };
        let mut bench = Workbench::new("".into(), "".into(), true);
        report(&mut bench, &turns(30.0, 2.0), &turns(10.0, 4.0));
        let values = ["mix", "idle", "slowest", "failed"]
            .map(|it| bench.figures.value(&format!("keyed.{it}")));
        assert_eq!(values, [3.0, 0.5, 6.0, 11.0].map(Some));
        assert!(
            ROWS.iter().all(|row| bench.figures.rows.contains_key(row) != row.contains("postgres"))
        );
    }
}
