//! Injects faults into a cluster of real processes under load. Then checks, from the replies that
//! clients got, that no payment was lost, doubled or reordered.
//!
//! ```text
//! chaos [--minutes M | --seconds S] [--seed N] [--chains N] [--calm N] [--shortcuts] [--operator]
//!       [--features] [--upgrade | --engine bft] [--stored DIR] [--lasting N]
//! chaos soak --from PROGRAM --report DIR [--minutes M] [--rate N]
//!
//!  payers and readers ──▶ history ──▶ checker ──▶ violations
//!         │                  ▲
//!     processes ◀── nemesis  └── final state of the cluster
//!         ▲
//!  operator, upgrade, revocations, features
//! ```
//!
//! The seed chooses the faults and payments, but not their exact timing, so a run cannot be
//! replayed. Use `sim` for that. The rules are in [`checker`], the kinds of faults in [`faults`].

mod block_time;
mod checker;
mod history;

mod background;
mod checkouts;
mod clocks;
mod cluster;
mod commands;
mod cuts;
mod diagnosis;
mod disk;
mod ending;
mod faults;
mod features;
mod holders;
mod nemesis;
mod operator;
mod packets;
mod revocations;
mod rights;
mod soak;
mod stored;
mod system;
mod twin;
mod upgrade;
mod workload;

use std::fs::File;
use std::io::{BufWriter, Write as _};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use clap::{Parser, Subcommand};
use rand::SeedableRng as _;
use rand::rngs::SmallRng;
use tokio::runtime::Handle;
use tributary_client::{Client, ClientConfig, EngineKind};
use tributary_testnet::Engine;

use checker::Violation;
use cluster::Cluster;
use commands::Commands;
use diagnosis::Diagnosis;
use faults::Fault;
use features::Features;
use history::{Answer, FaultCount, History, Right};
use nemesis::Nemesis;
use operator::{Operator, Work};
use revocations::Revocations;
use rights::Rights;
use stored::StoredMerchants;
use system::Network;
use workload::{Log, Parties};

/// Number of connections, which the clients share.
const CONNECTIONS: usize = 4;
/// The node whose disk can be full.
const CONFINED_NODE: &str = "shard-3";
/// Deadline for the first answer after the faults.
const HEALED_WITHIN: Duration = Duration::from_secs(60);
/// Most violations that are printed. `chaos.txt` in the kept directory has all.
const SHOWN_MAX: usize = 20;

/// Injects faults into a cluster under load and checks the replies to its clients
#[derive(Debug, Parser)]
#[command(name = "chaos", args_conflicts_with_subcommands = true)]
struct Arguments {
    #[command(subcommand)]
    other: Option<OtherTest>,
    /// Minutes of faults
    #[arg(long, default_value_t = 1.0)]
    minutes: f64,
    /// Seconds of faults, instead of minutes
    #[arg(long)]
    seconds: Option<f64>,
    /// Chooses the faults and payments
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Number of user chains at the beginning
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u16).range(2..))]
    chains: u16,
    /// Make the pauses of the clients so many times as long, for a small or busy machine
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=100))]
    calm: u32,
    /// Connect processes by UNIX sockets; then no packets can be lost
    #[arg(long)]
    shortcuts: bool,
    /// Add chains, and split, move and drain them during the faults
    #[arg(long)]
    operator: bool,
    /// Begin with the rules of the first release, and upgrade them during the faults
    #[arg(long)]
    upgrade: bool,
    /// raft, or bft: four validators, of which one runs twice
    #[arg(long, default_value_t, conflicts_with = "upgrade")]
    engine: EngineKind,
    /// Also use a charter, clearing, policies, exchanges, an observer, a backup, a gateway and more
    #[arg(long, conflicts_with = "upgrade")]
    features: bool,
    /// Begin with a copy of this stopped local cluster, such as one of an earlier release
    #[arg(long, value_name = "DIR", conflicts_with_all = ["upgrade", "chains"])]
    stored: Option<PathBuf>,
    /// Then inject at most so many faults that last, and cure each as `tributary status` says
    #[arg(long, value_name = "N", default_value_t = 0, conflicts_with_all = ["operator", "features"])]
    lasting: usize,
    /// The folder of the programs [default: that of this program]
    #[arg(long)]
    programs: Option<PathBuf>,
}

#[derive(Debug, Subcommand)]
enum OtherTest {
    /// Run a shop's load for a long time, through an upgrade, growth and faults
    Soak(soak::Options),
}

fn main() -> ExitCode {
    match run(&Arguments::parse()) {
        Ok(0) => ExitCode::SUCCESS,
        Ok(_) => ExitCode::FAILURE,
        Err(error) => {
            eprintln!("error: {error:#}");
            ExitCode::FAILURE
        }
    }
}

/// Returns the number of violations.
fn run(arguments: &Arguments) -> Result<usize> {
    let network = system::isolate();
    let own = std::env::current_exe()?;
    let beside = own.parent().context("the path of this program has no folder")?.to_owned();
    let programs = arguments.programs.as_ref().unwrap_or(&beside);
    if let Some(OtherTest::Soak(options)) = &arguments.other {
        return soak::run(options, programs);
    }
    let has_shortcuts = arguments.shortcuts || network.is_none();
    let engine = if arguments.engine.is_raft() { Engine::Raft } else { Engine::Bft };
    let mut cluster = Cluster::new(&programs.join("tributary"), engine)?;
    cluster.fake_clocks()?;
    let outcome = set_up(&mut cluster, arguments, network, has_shortcuts).and_then(|stored| {
        let violations = disturb(&cluster, arguments, network.filter(|_| !has_shortcuts))?;
        if let Some(stored) = stored {
            println!("stored merchants: {}", stored.check(&cluster).context("violated")?);
        }
        Ok(violations)
    });
    if !matches!(outcome, Ok(0)) {
        eprintln!(
            "{}\nthe cluster's directory is kept: {}",
            cluster.logs(),
            cluster.keep().display()
        );
    }
    outcome
}

/// Starts the cluster. Returns its merchants, if it is a stored one.
fn set_up(
    cluster: &mut Cluster,
    arguments: &Arguments,
    network: Option<Network>,
    has_shortcuts: bool,
) -> Result<Option<StoredMerchants>> {
    let stored = match &arguments.stored {
        Some(directory) => Some(stored::open(cluster, directory, has_shortcuts)?),
        None => {
            cluster.create(arguments.chains, has_shortcuts, arguments.upgrade).map(|()| None)?
        }
    };
    cluster.check_clocks()?;
    if network.is_none() && !arguments.features {
        return Ok(stored);
    }
    cluster.stop()?;
    if network.is_some()
        && let Err(error) = cluster.confine(CONFINED_NODE)
    {
        eprintln!("no full disks: {error:#}");
    }
    if arguments.features { features::start_cluster(cluster) } else { cluster.start() }?;
    Ok(stored)
}

impl Arguments {
    /// How long the faults last.
    fn length(&self) -> Duration {
        Duration::from_secs_f64(self.seconds.unwrap_or(self.minutes * 60.0))
    }
}

fn disturb(cluster: &Cluster, arguments: &Arguments, network: Option<Network>) -> Result<usize> {
    let twin = (cluster.engine == Engine::Bft).then(|| twin::start(cluster)).transpose()?;
    let (seed, begin) = (arguments.seed, Instant::now());
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
    let (clients, parties) = runtime.block_on(prepare(cluster))?;
    let log = Arc::new(Log::new(arguments.calm));
    if !arguments.upgrade {
        log.set_upgraded(0);
    }
    let shops = runtime.block_on(checkouts::start(&clients, &log))?;
    let mut rights = runtime.block_on(Rights::start(cluster, &clients[0], &parties, &log, seed))?;
    let features = arguments.features.then(|| Features::start(cluster, &clients[0]));
    let features = features.transpose().context("the features cannot be turned on")?;
    let mut tasks = {
        let _inside = runtime.enter();
        workload::start(&clients, &parties, &log, seed)
    };
    let is_over = AtomicBool::new(false);
    let mut nemesis = Nemesis::new(cluster, &log, seed, network, &is_over);
    let faults = || {
        run_for(arguments.length(), &mut nemesis, &is_over);
        Diagnosis { cluster, log: &log }.cure_lasting(&nemesis, arguments.lasting)
    };
    let (client, all) = ((&clients[0], runtime.handle()), (&parties, features.as_ref()));
    let work = operate(cluster, arguments, client, all, &log, faults)?;
    runtime.block_on(async { while tasks.join_next().await.is_some() {} });
    runtime.block_on(rights.finish(HEALED_WITHIN))?;
    let checkouts: Result<u128> = runtime.block_on(shops.join_all()).into_iter().sum();
    let mut history = std::mem::take(&mut *log.history());
    let client = clients[0].with_deadline(HEALED_WITHIN);
    let concluded = runtime.block_on(ending::conclude(&client, &parties, &mut history));
    history.faults = nemesis.counts(arguments.length());
    history.stays.clone_from(&work.stays);
    report(seed, &history, &nemesis, begin.elapsed());
    report_work(&work, arguments, &log);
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
    if let Some(features) = features {
        println!("kills beside the cluster: {}", features.check(work.rounds).context("violated")?);
        println!("rounds of features: {}", work.rounds);
    }
    if twin.is_some() {
        let chains: Vec<_> =
            client.genesis().routes.user_chains().iter().map(|it| it.get()).collect();
        println!(
            "double signatures: {}",
            twin::check_evidence(cluster, &chains).context("violated")?
        );
    }
    println!("violations: {}", violations.len());
    Ok(violations.len())
}

/// Gives the operators' commands while `faults` runs. Then stops the clients, and heals the cluster.
fn operate(
    cluster: &Cluster,
    arguments: &Arguments,
    (client, runtime): (&Client, &Handle),
    (parties, features): (&Parties, Option<&Features<'_>>),
    log: &Log,
    faults: impl FnOnce() -> Result<()>,
) -> Result<Work> {
    let (length, mut random) = (arguments.length(), SmallRng::seed_from_u64(!arguments.seed));
    let [ordering, upgrading, commands, using] =
        [(); 4].map(|()| Commands { cluster, log, random: SmallRng::from_rng(&mut random) });
    let mut operator = Operator::new(ordering, (client.clone(), runtime.clone()), &parties.payers);
    let merchant = parties.merchants[0];
    let revocations = Revocations { commands, runtime: runtime.clone(), merchant, length };
    let (cured, recovered, watched, operated, revoked, rounds) = std::thread::scope(|scope| {
        let operating = scope.spawn(|| {
            if arguments.upgrade {
                operator.work.upgrade_commands = upgrade::run(upgrading, length)?;
            }
            if arguments.operator { operator.run() } else { Ok(()) }
        });
        let revoking = scope.spawn(|| revocations.run());
        let using = scope.spawn(|| features.map_or(Ok(0), |it| it.run(using, length)));
        let watching = scope.spawn(|| Diagnosis { cluster, log }.watch());
        let cured = faults();
        log.stop.store(true, Ordering::Relaxed);
        (cured, cluster.start(), watching.join(), operating.join(), revoking.join(), using.join())
    });
    cured.context("violated")?;
    recovered.context("the cluster does not recover from the faults")?;
    watched.expect("a look at the status panicked").context("violated")?;
    operated.expect("the operator panicked").context("violated")?;
    let revoked = revoked.expect("a revocation panicked").context("violated")?;
    let rounds = rounds.expect("a round of features panicked").context("violated")?;
    Ok(Work { revoked, rounds, ..operator.work })
}

fn run_for(length: Duration, nemesis: &mut Nemesis<'_>, is_over: &AtomicBool) {
    std::thread::scope(|scope| {
        let working = scope.spawn(|| nemesis.run());
        std::thread::sleep(length);
        is_over.store(true, Ordering::Relaxed);
        working.thread().unpark();
    });
}

/// Writes all violations, faults, submissions, reads and probes to `chaos.txt` in the cluster's directory.
fn record(directory: &Path, history: &History, violations: &[Violation]) -> Result<()> {
    let mut file = BufWriter::new(File::create(directory.join("chaos.txt"))?);
    for violation in violations {
        writeln!(file, "violated: {violation}")?;
    }
    for (payer, stays) in history.stays.iter().enumerate() {
        writeln!(file, "payer {payer}: {stays:?}")?;
    }
    for change in &history.clock_changes {
        writeln!(file, "{change:?}")?;
    }
    for absence in &history.absences {
        writeln!(file, "{absence:?}")?;
    }
    for look in &history.looks {
        writeln!(file, "{look:?}")?;
    }
    for submission in &history.submissions {
        writeln!(file, "{submission:?}")?;
    }
    for read in &history.reads {
        writeln!(file, "{read:?}")?;
    }
    for probe in &history.probes {
        writeln!(file, "{probe:?}")?;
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
    println!("longest wait of a payer: {:.1} s", history.longest_wait().as_secs_f64());
    println!("pending at first: {}", answered(|answer| *answer == Answer::Pending));
    println!("refused: {}", answered(|answer| matches!(answer, Answer::Refused(_))));
    println!("from the future: {}", answered(|answer| matches!(answer, Answer::FromFuture(_))));
    println!("without an answer: {}", answered(|answer| matches!(answer, Answer::Unanswered(_))));
    println!("looks: {}", history.looks.len());
    println!("looks during outages: {}", history.looks_in_outages().count());
    println!("reads: {}", history.reads.len());
    for (right, name) in Right::ALL {
        let [answered, denied, unanswered] = history.replies(right);
        println!("{name}: {answered} answered, {denied} denied, {unanswered} without an answer");
    }
}

fn report_work(work: &Work, arguments: &Arguments, log: &Log) {
    println!("revoked certificates: {}", work.revoked);
    if let Some(at) = log.upgraded().filter(|_| arguments.upgrade) {
        let (seconds, commands) = (Duration::from_micros(at).as_secs_f64(), work.upgrade_commands);
        println!("upgrade: after {seconds:.1} s, by command {commands}");
    }
    if !arguments.operator {
        return;
    }
    println!("orders: {}", work.completed.values().sum::<u64>());
    for (order, count) in &work.completed {
        println!("  {}: {count}", format!("{order:?}").to_lowercase());
    }
    println!("moves of payers: {}", work.stays.iter().map(|it| it.len() - 1).sum::<usize>());
}
