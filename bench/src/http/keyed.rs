//! Payments with idempotency keys by HTTP/1.1 and HTTP/2, in turns with an earlier release.
//!
//! The earlier release gets its payments by HTTP/1.1.

use std::fs;
use std::time::Duration;

use anyhow::{Context, Result};

use super::{BATCHES, Gateway, KEYS, SINGLES, TURNS, Work, h2load, load, without};
use crate::baseline::ratio;
use crate::cluster::{CANONICAL, wait_until};
use crate::load::{Load, Prepared, Workbench};
use crate::steps::median;

pub const ROWS: &[&str] = &[
    "keyed.h1",
    "keyed.h1.ratio",
    "keyed.h2",
    "keyed.h2.ratio",
    "keyed.batch.h1",
    "keyed.batch.h1.ratio",
    "keyed.batch.h2",
    "keyed.batch.h2.ratio",
];

/// Of one turn of `h2load`. It ends after a count, so that the books can be checked exactly.
const SINGLE_REQUESTS: usize = 150_000;
const BATCH_REQUESTS: usize = 48;
/// The machine is at rest if its cores are idle for this share of this time.
const REST_SHARE: f64 = 0.6;
const REST_TIME: Duration = Duration::from_millis(300);

/// A gateway that knows all names, and its cluster.
struct Served {
    gateway: Gateway,
    prepared: Prepared,
}

pub fn without_clients(_: &Workbench) -> Option<String> {
    without("wrk").or_else(|| without("h2load"))
}

pub fn measure(bench: &mut Workbench) -> Result<()> {
    bench.close();
    let load = load(bench, BATCHES, BATCHES.1, "keyed");
    let (own, earlier) = (bench.new_cluster(CANONICAL)?, bench.baseline_cluster(CANONICAL)?);
    let own = Served::start(bench, own, &load)?;
    let earlier = earlier.map(|it| Served::start(bench, it, &load)).transpose()?;
    let works = [(SINGLES, SINGLE_REQUESTS), (BATCHES, BATCH_REQUESTS)];
    for ((work, requests), rows) in works.into_iter().zip(ROWS.chunks(4)) {
        let (mut http1, mut http2, mut baseline) = (Vec::new(), Vec::new(), Vec::new());
        for _ in 0..TURNS {
            http1.push(own.by_http1(&load, work)?);
            baseline.extend(earlier.as_ref().map(|it| it.by_http1(&load, work)).transpose()?);
            wait_for_rest()?;
            http2.push(h2load::run(&own.gateway, &own.prepared, &load, work, requests)?);
        }
        report(bench, [rows[0], rows[1]], http1, &baseline);
        report(bench, [rows[2], rows[3]], http2, &baseline);
    }
    Ok(())
}

fn report(
    bench: &mut Workbench,
    [row, compared]: [&'static str; 2],
    own: Vec<f64>,
    baseline: &[f64],
) {
    let turns: Vec<_> = own.iter().copied().zip(baseline.iter().copied()).collect();
    if turns.is_empty() {
        bench.figures.skip(&[compared], "it needs --baseline");
    } else {
        let (value, note) = ratio(&turns, "/s");
        bench.figures.set(compared, value, note);
    }
    let notes: Vec<_> = own.iter().map(|rate| format!("{rate:.0}/s")).collect();
    bench.figures.set(row, median(own), notes.join("; "));
}

impl Served {
    fn start(bench: &mut Workbench, mut prepared: Prepared, load: &Load) -> Result<Self> {
        bench.open(&mut prepared, load)?;
        let gateway = Gateway::start(&prepared)?;
        gateway.learn_names(&prepared, load)?;
        Ok(Self { gateway, prepared })
    }

    fn by_http1(&self, load: &Load, work: Work) -> Result<f64> {
        wait_for_rest()?;
        Ok(self.gateway.load(&self.prepared, load, work, KEYS)?.rate)
    }
}

/// Nodes still index their blocks after a load, which would slow the next turn.
fn wait_for_rest() -> Result<()> {
    wait_until("the machine to be idle", Duration::ZERO, || {
        let (idle_before, all_before) = ticks()?;
        std::thread::sleep(REST_TIME);
        let (idle, all) = ticks()?;
        Ok(idle - idle_before >= REST_SHARE * (all - all_before))
    })
}

/// The idle time of all cores, and their whole time.
fn ticks() -> Result<(f64, f64)> {
    let text = fs::read_to_string("/proc/stat").context("/proc/stat")?;
    let ticks: Vec<f64> = text.split_whitespace().skip(1).map_while(|it| it.parse().ok()).collect();
    Ok((*ticks.get(3).context("/proc/stat has no idle time")?, ticks.iter().sum()))
}
