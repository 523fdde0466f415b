//! The soak test: a shop's load for a long time, on a cluster with everything that a platform runs.
//!
//! The cluster begins on an earlier release, is upgraded, gains a shard, and has a fault every few
//! minutes. Afterwards every answer is reconciled, the use of resources must have stayed level, and
//! each pause needs a cause. Last, all clocks leap ahead, and expired data must go.

mod levels;
mod pauses;
mod receiver;
mod reconcile;
mod shop;
mod site;
mod timeline;

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use clap::Args;
use tributary_testnet::Engine;

use self::levels::Sample;
use self::pauses::Event;
use self::shop::{Answer, Shop};
use self::site::Site;
use crate::cluster::Cluster;

/// Blocks stay for 22 minutes, and then wait for their pack and a checkpoint.
const REMOVED_AFTER: Duration = Duration::from_mins(60);

#[derive(Debug, Args)]
pub struct Options {
    /// The `tributary` of the release with which the cluster begins
    #[arg(long, value_name = "PROGRAM")]
    from: PathBuf,
    /// Minutes of load
    #[arg(long, default_value_t = 90, value_parser = clap::value_parser!(u32).range(1..=10_000))]
    minutes: u32,
    /// Requests per second
    #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..=20_000))]
    rate: u32,
    /// The folder for the samples, the answers and the logs
    #[arg(long, value_name = "DIR")]
    report: PathBuf,
}

/// What was seen during the load. Times count from its start.
struct Record {
    answers: Vec<Answer>,
    samples: Vec<Sample>,
    events: Vec<Event>,
}

/// Returns the number of violations. `programs` is the folder of today's `tributary`.
pub fn run(options: &Options, programs: &Path) -> Result<usize> {
    fs::create_dir_all(&options.report)?;
    let mut cluster = Cluster::new(&options.from, Engine::Raft)?;
    // A build during the test must not change the program to which it upgrades.
    let newer = cluster.program().with_extension("new");
    fs::copy(programs.join("tributary"), &newer).context("today's tributary is missing")?;
    let outcome = soak(&mut cluster, options, &newer);
    let mut copy = std::process::Command::new("cp");
    copy.arg("-r").arg(cluster.directory().join("logs")).arg(&options.report);
    if !matches!(outcome, Ok(0)) {
        eprintln!("the cluster's directory is kept: {}", cluster.keep().display());
    }
    let copied = crate::cluster::run(&mut copy);
    println!("samples and logs: {}", options.report.display());
    outcome.and_then(|violations| copied.map(|()| violations))
}

fn soak(cluster: &mut Cluster, options: &Options, newer: &Path) -> Result<usize> {
    let length = Duration::from_mins(options.minutes.into());
    let mut site = Site::new(cluster, length.as_secs() * u64::from(options.rate))?;
    let shop = Shop::new(&site);
    let deposits = shop.open(&site.receiver)?;
    let Record { mut answers, samples, events } = record(&site, &shop, options, length, newer)?;
    answers.sort_by_key(|answer| answer.sent);
    let mut violations = pauses::check(&answers, &events);
    violations.extend(levels::check(&samples, &answers, length));
    answers.extend(deposits);
    let ended = Instant::now();
    let mut note = |what: &str, outcome: Result<()>| match outcome {
        Ok(()) => println!("{what}: as expected, after {:.0?}", ended.elapsed()),
        Err(error) => violations.push(format!("{what}: {error:#}")),
    };
    note("balances", reconcile::balances(&site, &shop, &answers));
    note("webhook", reconcile::webhook(&site, &answers));
    note("warehouse", reconcile::warehouse(&site, &answers));
    note("retries", reconcile::retries(&shop, &answers));
    note("old payments", reconcile::old_payments(&shop, &answers));
    if length >= REMOVED_AFTER {
        note("archive", reconcile::archive(&site));
    }
    note("backup", reconcile::backup(&site));
    note("expiry", site.leap().and_then(|()| reconcile::expiry(&site, &shop, &answers)));
    violations.iter().for_each(|violation| println!("violated: {violation}"));
    println!("violations: {}", violations.len());
    Ok(violations.len())
}

/// Runs the load beside the operator and the faults. An error of one part ends all.
fn record(
    site: &Site,
    shop: &Shop,
    options: &Options,
    length: Duration,
    newer: &Path,
) -> Result<Record> {
    let (begin, is_over) = (Instant::now(), AtomicBool::new(false));
    println!("the load begins at {}", time::OffsetDateTime::now_utc());
    let (answers, samples, events, probes) = std::thread::scope(|scope| {
        let end_on_error = |has_failed: bool| is_over.fetch_or(has_failed, Ordering::Relaxed);
        let sampling = scope.spawn(|| levels::watch(site, begin, &is_over));
        let probes = [
            scope.spawn(|| pauses::watch_machine(&site.directory(), begin, &is_over)),
            scope.spawn(|| pauses::watch_cpu(begin, &is_over)),
        ];
        let is_over = &is_over;
        let operating = scope.spawn(move || {
            let events = timeline::run(site, newer, begin, length, is_over);
            end_on_error(events.is_err());
            events
        });
        let answers = shop.load(options.rate, begin, length, is_over);
        is_over.store(true, Ordering::Relaxed);
        (answers, sampling.join(), operating.join(), probes.map(|probe| probe.join()))
    });
    let samples = samples.expect("a sample panicked")?;
    levels::save(&samples, &options.report.join("samples.csv"))?;
    let mut events = events.expect("the operator panicked")?;
    for probe in probes {
        events.extend(probe.expect("a probe of the machine panicked")?);
    }
    let answers = answers?;
    shop::save(&answers, &options.report.join("answers.csv"))?;
    Ok(Record { answers, samples, events })
}

/// Returns false if the test is over before that time.
fn sleep_until(time: Instant, is_over: &AtomicBool) -> bool {
    while !is_over.load(Ordering::Relaxed) {
        match time.checked_duration_since(Instant::now()) {
            Some(rest) => std::thread::sleep(rest.min(Duration::from_secs(1))),
            None => return true,
        }
    }
    false
}
