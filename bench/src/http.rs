//! The HTTP API beside the SDK: `wrk` and `loadtest` take turns with the same work on one cluster.
//!
//! Both send payments with ids, which the router signs. `wrk` names accounts, as a shop does.
//! Single payments by HTTP are also sent with idempotency keys.

pub mod h2load;
pub mod index;
pub mod keyed;
mod new_bodies;
pub mod references;
pub mod webhooks;

use std::fs;
use std::io::{BufRead as _, BufReader};
use std::process::{Child, Stdio};

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use xtask::command;

use super::cluster::CANONICAL;
use super::load::{Load, LoadResult, Prepared, Signed, Workbench};
use super::steps::median;

pub const TURNS: usize = 3;
const TURN_SECONDS: u64 = 4;
pub const ACCOUNTS: usize = 100_000;
const WARM_UP_BATCH: usize = 2_000;

/// Unlike HTTP/1.1, the SDK can send many requests at once on one connection, as in row 4.
const FEW_CONNECTIONS: usize = 2;

/// Payments in a request, and connections, each with one request under way.
type Work = (usize, usize);
const BATCHES: Work = (8_192, 4);
const SINGLES: Work = (1, 1_000);
const IDLE: Work = (1, 1);

/// What makes a payment safe to repeat, as `http.lua` is told.
const IDS: &str = "ids";
const KEYS: &str = "keys";
/// Ids, and a long reference for each payment.
const REFERENCES: &str = "references";
/// A key, an order reference and metadata for each single payment.
const TEXTS: &str = "texts";

struct Gateway {
    process: Child,
    url: String,
    key: String,
}

#[derive(Clone, Copy, Default)]
struct Turn {
    rate: f64,
    p50_ms: f64,
    p99_ms: f64,
    max_ms: f64,
    /// Payments that were refused or got no answer.
    failed: f64,
    /// The lags are zero unless they were measured.
    settlement_ms: f64,
    index_ms: f64,
}

impl Turn {
    fn of(load: &LoadResult) -> Self {
        let [p50_ms, p99_ms, max_ms] =
            ["p50", "p99", "max"].map(|it| load.number(&format!("/due_latency_ms/{it}")));
        let failed = load.number("/payments/refused") + load.number("/payments/unanswered");
        let settlement_ms = load.number("/settlement_ms/p99");
        Self { rate: load.rate(), p50_ms, p99_ms, max_ms, failed, settlement_ms, index_ms: 0.0 }
    }
}

pub fn without_wrk(_: &Workbench) -> Option<String> {
    without("wrk")
}

fn without(program: &str) -> Option<String> {
    let is_there = command::program(program).arg("--version").output().is_ok();
    (!is_there).then(|| format!("{program} is not installed"))
}

pub fn measure(bench: &mut Workbench) -> Result<()> {
    let mut prepared = bench.new_cluster(CANONICAL)?;
    let warm_up = load(bench, BATCHES, FEW_CONNECTIONS, "http: first load");
    bench.run_load(&mut prepared, &warm_up)?;
    let gateway = Gateway::start(&prepared)?;
    gateway.learn_names(&warm_up)?;
    for (key, work) in [("http.batch", BATCHES), ("http.single", SINGLES), ("http.idle", IDLE)] {
        let (mut own, mut shared, mut keyed) = (Vec::new(), Vec::new(), Vec::new());
        for turn in 1..=TURNS {
            let title = format!("{key}: the SDK, turn {turn}");
            let same = load(bench, work, work.1, &title);
            let sdk = sdk_turn(bench, &mut prepared, &same)?;
            let http = gateway.load(&prepared, &same, work, IDS)?;
            own.push(compared(work, http, sdk));
            if work == SINGLES {
                keyed.push(compared(work, gateway.load(&prepared, &same, work, KEYS)?, http));
                let few = load(bench, work, FEW_CONNECTIONS, &format!("{title}, few connections"));
                shared.push(compared(work, http, sdk_turn(bench, &mut prepared, &few)?));
            }
        }
        for (key, turns) in [(key, own), ("http.shared", shared), ("http.keyed", keyed)] {
            let (values, notes): (Vec<_>, Vec<_>) = turns.into_iter().unzip();
            if !values.is_empty() {
                bench.figures.set(key, median(values), notes.join("; "));
            }
        }
    }
    Ok(())
}

fn sdk_turn(bench: &mut Workbench, prepared: &mut Prepared, load: &Load) -> Result<Turn> {
    Ok(Turn::of(&bench.run_load(prepared, load)?))
}

fn compared(work: Work, http: Turn, other: Turn) -> (f64, String) {
    if work == IDLE {
        (http.p50_ms - other.p50_ms, format!("{:.2} beside {:.2} ms", http.p50_ms, other.p50_ms))
    } else {
        (100.0 * http.rate / other.rate, format!("{:.0} of {:.0}/s", http.rate, other.rate))
    }
}

fn load(bench: &Workbench, (size, at_once): Work, connections: usize, title: &str) -> Load {
    let [size, in_flight, connections] = [size, at_once, connections].map(|it| it.to_string());
    let arguments =
        ["--max", "--batch", &size, "--in-flight", &in_flight, "--connections", &connections];
    let load = bench.load(title, &arguments);
    Load { signed: Signed::Router, accounts: ACCOUNTS, seconds: TURN_SECONDS, ..load }
}

impl Gateway {
    fn start(prepared: &Prepared) -> Result<Self> {
        Self::with(prepared, "pay", &[])
    }

    fn with(prepared: &Prepared, scopes: &str, options: &[&str]) -> Result<Self> {
        let create = ["api", "keys", "create", "bench", "--scopes", scopes];
        let key = command::read(prepared.cluster.tributary().args(create))?.trim().to_owned();
        let mut serve = prepared.cluster.tributary();
        serve
            .args(["api", "serve", "--listen", "127.0.0.1:0"])
            .args(options)
            .stderr(Stdio::piped());
        let mut gateway = Self { process: serve.spawn()?, url: String::new(), key };
        let log = gateway.process.stderr.take().context("the gateway has no log")?;
        let mut log = BufReader::new(log).lines().map_while(Result::ok);
        let url = log.find_map(|line| Some(line.split_once("listening at ")?.1.to_owned()));
        gateway.url = url.context("the gateway does not start")?;
        std::thread::spawn(|| log.for_each(|line| eprintln!("{line}")));
        Ok(gateway)
    }

    fn ask(&self, path: &str, body: Option<String>) -> Result<Vec<u8>> {
        let agent: ureq::Agent = ureq::Agent::config_builder().proxy(None).build().into();
        let request = ureq::http::Request::builder()
            .method(if body.is_some() { "POST" } else { "GET" })
            .uri(format!("{}{path}", self.url))
            .header("authorization", format!("Bearer {}", self.key))
            .header("content-type", "application/json")
            .body(body.unwrap_or_default())?;
        Ok(agent.run(request)?.body_mut().read_to_vec()?)
    }

    /// Pays once from each account, because the gateway looks up each name once.
    fn learn_names(&self, load: &Load) -> Result<()> {
        let bodies = new_bodies::Bodies::new(load.accounts, load.merchants, WARM_UP_BATCH);
        for _ in 0..load.accounts.div_ceil(WARM_UP_BATCH) {
            self.ask("/v1/payments", Some(bodies.make()))?;
        }
        Ok(())
    }

    /// Fails if a payment does.
    fn load(&self, prepared: &Prepared, load: &Load, work: Work, by: &str) -> Result<Turn> {
        let turn = self.wrk(prepared, load, work, by)?;
        ensure!(turn.failed == 0.0, "{} payments failed", turn.failed);
        Ok(turn)
    }

    /// Fails unless the books show at least the payments that `wrk` got replies for.
    fn wrk(
        &self,
        prepared: &Prepared,
        load: &Load,
        (size, at_once): Work,
        by: &str,
    ) -> Result<Turn> {
        let script = prepared.cluster.directory().join("http.lua");
        fs::write(&script, include_str!("http.lua"))?;
        let before = money_of_users(prepared)?;
        let mut wrk = command::program("wrk");
        wrk.args(["--threads", "1", "--timeout", "20s", "--connections", &at_once.to_string()]);
        wrk.args(["--duration", &load.seconds.to_string(), "--script"]).arg(script);
        wrk.args([&self.url, "--", &self.key]);
        let output = command::read(
            wrk.args([load.accounts, load.merchants, size].map(|it| it.to_string())).arg(by),
        )?;
        let result: Value = serde_json::from_str(output.trim().lines().last().unwrap_or_default())?;
        let number = |name| result[name].as_f64().unwrap_or(f64::NAN);
        let (answered, paid) = (number("paid"), before - money_of_users(prepared)?);
        ensure!(paid >= answered, "{answered} payments were answered, but {paid} were paid");
        let [p50_ms, p99_ms, max_ms, failed] = ["p50_ms", "p99_ms", "max_ms", "failed"].map(number);
        let rate = answered / number("seconds");
        Ok(Turn { rate, p50_ms, p99_ms, max_ms, failed, ..Turn::default() })
    }
}

/// It also checks the books.
fn money_of_users(prepared: &Prepared) -> Result<f64> {
    let books = command::read(prepared.cluster.tributary().args(["books", "--output", "json"]))?;
    let books: Value = serde_json::from_str(&books)?;
    let assets = books["assets"].as_array().context("the books have no assets")?;
    assets.iter().map(|it| Ok(it["users"].as_str().unwrap_or_default().parse::<f64>()?)).sum()
}

impl Drop for Gateway {
    fn drop(&mut self) {
        if let Err(error) = self.process.kill().and_then(|()| self.process.wait()) {
            eprintln!("cannot stop the gateway: {error}");
        }
    }
}
