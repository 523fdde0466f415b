//! Injects faults into a cluster of real processes under load. Then checks, from the replies that
//! clients got, that no payment was lost, doubled or reordered.
//!
//! ```text
//! chaos [--minutes M | --seconds S] [--seed N] [--shortcuts] [--operator]
//!
//!  payers and readers ──▶ history ──▶ checker ──▶ violations
//!         │                  ▲
//!     processes ◀── nemesis  └── final state of the cluster
//!         ▲
//!      operator
//! ```
//!
//! The seed chooses the faults and payments, but not their exact timing, so a run cannot be
//! replayed. Use `sim` for that. The rules are in [`checker`], the kinds of faults in [`faults`].

mod checker;
mod history;

mod checkouts;
mod clocks;
mod cluster;
mod cuts;
mod ending;
mod faults;
mod nemesis;
mod operator;
mod packets;
mod system;
mod workload;

use std::fs::File;
use std::io::{BufWriter, Write as _};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, PoisonError};
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use clap::Parser;
use tributary_client::{Client, ClientConfig};

use checker::Violation;
use cluster::Cluster;
use faults::Fault;
use history::{Answer, FaultCount, History};
use nemesis::Nemesis;
use operator::{Operator, Work};
use system::Network;
use workload::{Log, Parties};

/// Number of connections, which the clients share.
const CONNECTIONS: usize = 4;
/// The node whose disk can be full, and the size of that disk.
const CONFINED_NODE: &str = "shard-3";
const CONFINED_MIB: u32 = 1_024;
/// Deadline for the first answer after the faults.
const HEALED_WITHIN: Duration = Duration::from_secs(60);
/// Most violations that are printed. `chaos.txt` in the kept directory has all.
const SHOWN_MAX: usize = 20;

/// Injects faults into a cluster under load and checks the replies to its clients
#[derive(Debug, Parser)]
#[command(name = "chaos")]
struct Arguments {
    /// Minutes of faults
    #[arg(long, default_value_t = 1.0)]
    minutes: f64,
    /// Seconds of faults, instead of minutes
    #[arg(long)]
    seconds: Option<f64>,
    /// Chooses the faults and payments
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Connect processes by UNIX sockets; then no packets can be lost
    #[arg(long)]
    shortcuts: bool,
    /// Add chains, and split, move and drain them during the faults
    #[arg(long)]
    operator: bool,
    /// The folder of the programs [default: that of this program]
    #[arg(long)]
    programs: Option<PathBuf>,
}

fn main() -> ExitCode {
    let arguments = Arguments::parse();
    let network = system::isolate();
    match run(&arguments, network) {
        Ok(0) => ExitCode::SUCCESS,
        Ok(_) => ExitCode::FAILURE,
        Err(error) => {
            eprintln!("error: {error:#}");
            ExitCode::FAILURE
        }
    }
}

/// Returns the number of violations.
fn run(arguments: &Arguments, network: Option<Network>) -> Result<usize> {
    let own = std::env::current_exe()?;
    let beside = own.parent().context("the path of this program has no folder")?.to_owned();
    let programs = arguments.programs.as_ref().unwrap_or(&beside);
    let has_shortcuts = arguments.shortcuts || network.is_none();
    let mut cluster = Cluster::up(programs, has_shortcuts)?;
    if network.is_some() {
        cluster.stop()?;
        if let Err(error) = cluster.confine(CONFINED_NODE, CONFINED_MIB) {
            eprintln!("no full disks: {error:#}");
        }
        cluster.start()?;
    }
    let outcome = disturb(&cluster, arguments, network.filter(|_| !has_shortcuts));
    if !matches!(outcome, Ok(0)) {
        eprintln!(
            "{}\nthe cluster's directory is kept: {}",
            cluster.logs(),
            cluster.keep().display()
        );
    }
    outcome
}

fn disturb(cluster: &Cluster, arguments: &Arguments, network: Option<Network>) -> Result<usize> {
    let seconds = arguments.seconds.unwrap_or(arguments.minutes * 60.0);
    let (length, begin) = (Duration::from_secs_f64(seconds), Instant::now());
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
    let (clients, parties) = runtime.block_on(prepare(cluster))?;
    let log = Arc::new(Log::new());
    let shops = runtime.block_on(checkouts::start(&clients, &log))?;
    let mut tasks = {
        let _inside = runtime.enter();
        workload::start(&clients, &parties, &log, arguments.seed)
    };
    let is_over = AtomicBool::new(false);
    let mut nemesis = Nemesis::new(cluster, arguments.seed, network, &is_over);
    let reader = (clients[0].clone(), runtime.handle().clone());
    let mut operator = Operator::new(cluster, reader, &parties.payers, &log, arguments.seed);
    let (recovered, operated) = std::thread::scope(|scope| {
        let operating = arguments.operator.then(|| scope.spawn(|| operator.run()));
        run_for(length, &mut nemesis, &is_over);
        log.stop.store(true, Ordering::Relaxed);
        (cluster.start(), operating.map(|thread| thread.join().expect("the operator panicked")))
    });
    recovered.context("the cluster does not recover from the faults")?;
    operated.transpose().context("violated")?;
    let mut history = runtime.block_on(async {
        while tasks.join_next().await.is_some() {}
        std::mem::take(&mut *log.history.lock().unwrap_or_else(PoisonError::into_inner))
    });
    let checkouts: Result<u128> = runtime.block_on(shops.join_all()).into_iter().sum();
    let client = clients[0].with_deadline(HEALED_WITHIN);
    let concluded = runtime.block_on(ending::conclude(&client, &parties, &mut history));
    history.faults = nemesis.counts(length);
    history.stays.clone_from(&operator.work.stays);
    report(arguments.seed, &history, &nemesis, begin.elapsed());
    if arguments.operator {
        report_work(&operator.work);
    }
    let violations = match &concluded {
        Ok(()) => checker::check(&history),
        Err(_) => Vec::new(),
    };
    for violation in violations.iter().take(SHOWN_MAX) {
        println!("violated: {violation}");
    }
    if concluded.is_err() || !violations.is_empty() {
        record(&cluster.directory(), &history, &violations)?;
    }
    concluded?;
    println!("checkouts: {}", checkouts.context("violated")?);
    println!("violations: {}", violations.len());
    Ok(violations.len())
}

fn run_for(length: Duration, nemesis: &mut Nemesis<'_>, is_over: &AtomicBool) {
    std::thread::scope(|scope| {
        let working = scope.spawn(|| nemesis.run());
        std::thread::sleep(length);
        is_over.store(true, Ordering::Relaxed);
        working.thread().unpark();
    });
}

/// Writes all violations, submissions and reads to `chaos.txt` in the cluster's directory.
fn record(directory: &Path, history: &History, violations: &[Violation]) -> Result<()> {
    let mut file = BufWriter::new(File::create(directory.join("chaos.txt"))?);
    for violation in violations {
        writeln!(file, "violated: {violation}")?;
    }
    for (payer, stays) in history.stays.iter().enumerate() {
        writeln!(file, "payer {payer}: {stays:?}")?;
    }
    for submission in &history.submissions {
        writeln!(file, "{submission:?}")?;
    }
    for read in &history.reads {
        writeln!(file, "{read:?}")?;
    }
    Ok(file.flush()?)
}

async fn prepare(cluster: &Cluster) -> Result<(Vec<Client>, Parties)> {
    let path = cluster.directory().join("client.toml");
    let mut clients = Vec::new();
    for _ in 0..CONNECTIONS {
        clients.push(Client::connect(ClientConfig::load(&path)?).await?);
    }
    let parties = Parties::open(&clients[0]).await?;
    Ok((clients, parties))
}

fn report(seed: u64, history: &History, nemesis: &Nemesis<'_>, took: Duration) {
    let answered = |wanted: fn(&Answer) -> bool| {
        history.submissions.iter().filter(|one| wanted(&one.answer)).count()
    };
    let committed = history
        .final_outcomes
        .values()
        .filter(|final_outcome| matches!(final_outcome, history::FinalOutcome::Committed(_)))
        .count();
    println!("seed: {seed}");
    println!("seconds: {:.0}", took.as_secs_f64());
    println!("faults: {}", history.faults_struck());
    for FaultCount { kind, struck, .. } in &history.faults {
        println!("  {kind}: {struck}");
    }
    let left_out: Vec<_> = nemesis.left_out().iter().map(Fault::to_string).collect();
    println!("left out: {}", left_out.join(", "));
    println!("submissions: {}", history.submissions.len());
    println!("ids: {}, committed in the end: {committed}", history.final_outcomes.len());
    println!("acknowledged at once: {}", answered(|answer| matches!(answer, Answer::Committed(_))));
    println!("payments acknowledged: {}", history.payments_acknowledged());
    println!("pending at first: {}", answered(|answer| *answer == Answer::Pending));
    println!("refused: {}", answered(|answer| matches!(answer, Answer::Refused(_))));
    println!("without an answer: {}", answered(|answer| matches!(answer, Answer::Unanswered(_))));
    println!("reads: {}", history.reads.len());
}

fn report_work(work: &Work) {
    println!("orders: {}", work.completed.values().sum::<u64>());
    for (order, count) in &work.completed {
        println!("  {}: {count}", format!("{order:?}").to_lowercase());
    }
    println!("moves of payers: {}", work.stays.iter().map(|it| it.len() - 1).sum::<usize>());
}
