//! The command line of `sim` and `sim-fast`: see `sim --help`.

use std::num::NonZero;
use std::process::ExitCode;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant, UNIX_EPOCH};

use clap::Parser;
use tributary_ledger::rules_version::{RULES_MAX, RULES_OF_THIRD_RELEASE};

use crate::faults::profile::{PROFILES, Profile};
use crate::run::{Report, run};
use crate::scenario::{Attack, Engine, Overrides, PROGRAM, Scenario};
use crate::swarm::{Bounds, Outcome, search, swarm};

const MS_PER_HOUR: u64 = 3_600_000;
const DEFAULT_SEED: u64 = 1;
/// Fresh seeds follow from the clock. Searches begun in different seconds lie this far apart.
const SEEDS_PER_SECOND: u64 = 1_000_000;

/// Simulates a whole cluster in virtual time from one seed.
#[derive(Debug, Parser)]
#[command(version, about)]
struct Args {
    /// The seed of all random choices; the first seed of a swarm or search. It is 1 unless given, and fresh for a search.
    #[arg(long)]
    seed: Option<u64>,
    #[command(flatten)]
    flags: Flags,
    /// Print everything that happens.
    #[arg(long)]
    trace: bool,
    /// Print how often each thing happened.
    #[arg(long)]
    tally: bool,
    /// Run seed after seed until the time is up or a run fails.
    #[arg(long)]
    swarm: bool,
    /// Run a swarm of fresh seeds, each with its own mix of flags, and list all failures by kind.
    #[arg(long, conflicts_with_all = ["Flags", "swarm", "trace"])]
    search: bool,
    /// Wall-clock minutes of a swarm; 10 unless this or `--hours` is given.
    #[arg(long)]
    minutes: Option<u64>,
    /// Virtual hours after which a swarm ends.
    #[arg(long)]
    hours: Option<u64>,
    /// Largest number of seeds in a swarm.
    #[arg(long, default_value_t = u64::MAX)]
    seeds: u64,
    /// Threads of a swarm; one for each core unless given.
    #[arg(long)]
    threads: Option<NonZero<usize>>,
}

#[derive(Debug, clap::Args)]
struct Flags {
    /// Chains, the HF chain included; drawn from the seed unless given.
    #[arg(long)]
    chains: Option<u16>,
    /// Replicas of each chain.
    #[arg(long)]
    replicas: Option<u16>,
    /// The consensus engine. Any other than Raft implies upgrades.
    #[arg(long, value_enum, default_value_t)]
    engine: Engine,
    /// Byzantine validators of each chain; unless given, as many as BFT tolerates in most of its runs.
    #[arg(long)]
    byzantine: Option<u16>,
    /// What Byzantine validators do, such as `twins,censor`; a random mix unless given.
    #[arg(long, value_enum, value_delimiter = ',')]
    attacks: Vec<Attack>,
    /// Relays; each serves all channels.
    #[arg(long)]
    relays: Option<u16>,
    /// The faults to inject; a random mix unless given.
    #[arg(long, value_parser = PROFILES)]
    faults: Option<String>,
    /// Virtual seconds with faults, such as `60s`.
    #[arg(long, value_parser = seconds)]
    virtual_time: Option<u64>,
    /// Draw topologies of all sizes, down to one replica and up to six chains.
    #[arg(long)]
    wide: bool,
    /// Let some runs last many virtual minutes, with pauses of the front-ends in some.
    #[arg(long)]
    long: bool,
    /// Make orders this many times as rare and runs as many times as long. Faults stay as frequent.
    #[arg(long)]
    calm: Option<NonZero<u64>>,
    /// Attack one BFT chain with twins and more, under little load, for many virtual hours in a short time.
    #[arg(long, conflicts_with_all = ["chains", "growth", "sealing", "restores", "wide", "long"])]
    lean: bool,
    /// Whether every chain gets the newest rules; in half of the runs unless given.
    #[arg(long)]
    upgrades: Option<bool>,
    /// The version of the rules in the genesis, such as 7 for release 0.2. It implies upgrades.
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..=RULES_MAX), conflicts_with_all = ["restores", "lean"])]
    first_rules: Option<u64>,
    /// The version to which chains are upgraded; 8 unless given. A higher one implies upgrades, and
    /// nodes that begin with older programs.
    #[arg(long, value_parser = clap::value_parser!(u64).range(RULES_OF_THIRD_RELEASE..=RULES_MAX))]
    last_rules: Option<u64>,
    /// Whether an operator adds chains, moves slots and changes validators; in a quarter of the runs
    /// with upgrades unless given. It implies upgrades.
    #[arg(long)]
    growth: Option<bool>,
    /// Whether keys and refunded sums fill tiny sealed pages; in a tenth of the runs with upgrades
    /// unless given. It implies upgrades.
    #[arg(long)]
    sealing: Option<bool>,
    /// Let the institutions adopt a charter and pass resolutions. It implies upgrades.
    #[arg(long)]
    charter: bool,
    /// Limit what institutions owe each other by cover, and settle it in windows. It implies upgrades.
    #[arg(long)]
    clearing: bool,
    /// Release policies with limits and fees, and let regulators block and seize. It implies upgrades.
    #[arg(long)]
    policies: bool,
    /// Let dealers sign quotes, and pay through them in other currencies. It implies upgrades.
    #[arg(long)]
    exchanges: bool,
    /// Restore all nodes from a backup, and let liars bring the blocks that were lost.
    #[arg(long)]
    restores: bool,
}

impl Flags {
    fn overrides(&self) -> Overrides {
        Overrides {
            chains: self.chains,
            replicas: self.replicas,
            engine: self.engine,
            byzantine: self.byzantine,
            attacks: self.attacks.clone(),
            relays: self.relays,
            profile: self.faults.as_deref().and_then(Profile::named),
            faulty_ms: self.virtual_time.map(|seconds| seconds * 1_000),
            upgrades: self.upgrades,
            first_rules: self.first_rules,
            last_rules: self.last_rules,
            growth: self.growth,
            sealing: self.sealing,
            charter: self.charter,
            clearing: self.clearing,
            policies: self.policies,
            exchanges: self.exchanges,
            restores: self.restores,
            wide: self.wide,
            long: self.long,
            calm: self.calm,
            lean: self.lean,
        }
    }
}

fn seconds(text: &str) -> Result<u64, String> {
    let number = text.strip_suffix('s').unwrap_or(text);
    number.parse().map_err(|_| format!("{text} is not a number of seconds such as 60s"))
}

/// Runs the command that the process was started with.
#[must_use]
pub fn main() -> ExitCode {
    let args = Args::parse();
    PROGRAM.get_or_init(|| std::env::args_os().next().unwrap_or_default().display().to_string());
    let given = args.flags.overrides();
    // The report of the violation says more than the panic message would.
    std::panic::set_hook(Box::new(|_| {}));
    let done = if args.search {
        run_search(&args)
    } else if args.swarm {
        run_swarm(&args, &given)
    } else {
        run_one(&args, &given)
    };
    done.unwrap_or_else(|error| {
        eprintln!("{error}");
        ExitCode::FAILURE
    })
}

fn run_one(args: &Args, given: &Overrides) -> Result<ExitCode, String> {
    let scenario = Scenario::draw(args.seed.unwrap_or(DEFAULT_SEED), given);
    let report = run(&scenario, args.trace)?;
    let Report { digest, blocks, orders, virtual_ms, events, .. } = &report;
    println!("{}", scenario.command(given));
    println!("{virtual_ms} virtual ms, {blocks} blocks, {orders} orders, {events} events");
    if let Some(healing_ms) = report.healing_ms {
        println!("recovered {healing_ms} ms after the last fault");
    }
    if args.tally {
        print!("{}", report.tally);
    }
    println!("digest {digest}");
    Ok(print_failure(&scenario, given, &report))
}

fn bounds(args: &Args, default_seed: u64) -> Bounds {
    let minutes = args.minutes.unwrap_or(if args.hours.is_some() { u64::MAX } else { 10 });
    Bounds {
        first_seed: args.seed.unwrap_or(default_seed),
        seeds_max: args.seeds,
        virtual_ms_max: args.hours.unwrap_or(u64::MAX).saturating_mul(MS_PER_HOUR),
        duration: Duration::from_secs(minutes.saturating_mul(60)),
        threads: args.threads,
    }
}

fn run_search(args: &Args) -> Result<ExitCode, String> {
    let now = UNIX_EPOCH.elapsed().map_err(|_| "the clock is before 1970")?;
    let (begin, bounds) = (Instant::now(), bounds(args, now.as_secs() * SEEDS_PER_SECOND));
    let print = |outcome: &Outcome| print_outcome(outcome, args, bounds, begin.elapsed());
    let printed = AtomicUsize::new(0);
    let outcome = search(bounds, Overrides::mixed, |outcome| {
        print(outcome);
        // An interrupted search must not lose what it has found.
        let count = outcome.failures.count();
        if printed.swap(count, Ordering::Relaxed) < count {
            println!("failed: {}", outcome.failures.last_command());
        }
    })?;
    print(&outcome);
    let count = outcome.failures.count();
    println!("{}{count} of {} seeds failed", outcome.failures, outcome.seeds);
    Ok(if count == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

fn run_swarm(args: &Args, given: &Overrides) -> Result<ExitCode, String> {
    let (begin, bounds) = (Instant::now(), bounds(args, DEFAULT_SEED));
    let print = |outcome: &Outcome| print_outcome(outcome, args, bounds, begin.elapsed());
    // An operator may interrupt a swarm at any time, so progress is printed as it goes.
    let outcome = swarm(bounds, given, print)?;
    print(&outcome);
    println!("recovered within {} ms after the last fault", outcome.healing_ms_max);
    match &outcome.failed {
        Some((scenario, report)) => Ok(print_failure(scenario, given, report)),
        None => Ok(ExitCode::SUCCESS),
    }
}

fn print_outcome(outcome: &Outcome, args: &Args, bounds: Bounds, elapsed: Duration) {
    if args.tally {
        print!("{}", outcome.tally);
    }
    let Outcome { seeds, blocks, orders, .. } = outcome;
    let minutes = elapsed.as_secs_f64() / 60.0;
    let [faulty_hours, upgraded_hours, hours] =
        [outcome.faulty_ms, outcome.upgraded_ms, outcome.virtual_ms].map(hours);
    println!(
        "{seeds} seeds from {} in {minutes:.1} minutes, {:.0} a minute, {blocks} blocks, {orders} orders; \
         {hours:.2} virtual hours, {faulty_hours:.2} with faults, \
         {upgraded_hours:.2} with upgraded rules on all chains, {:.2} a minute",
        bounds.first_seed,
        count(*seeds) / minutes,
        hours / minutes,
    );
}

fn print_failure(scenario: &Scenario, given: &Overrides, report: &Report) -> ExitCode {
    let Some(failure) = &report.failure else { return ExitCode::SUCCESS };
    for note in &failure.last {
        println!("{note}");
    }
    println!("VIOLATION of {}: {}", failure.violation.checker, failure.violation.text);
    println!("replay with: {}", scenario.command(given));
    ExitCode::FAILURE
}

fn hours(ms: u64) -> f64 {
    count(ms) / count(MS_PER_HOUR)
}

#[expect(clippy::cast_precision_loss, reason = "for people")]
const fn count(number: u64) -> f64 {
    number as f64
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_mix_is_valid_and_its_command_replays_it() {
        let mut all = String::new();
        for seed in 0..1_000 {
            let given = Overrides::mixed(seed);
            let scenario = Scenario::draw(seed, &given);
            scenario.check_engine().unwrap();
            let command = scenario.command(&given);
            let args = Args::try_parse_from(command.split(' ')).unwrap();
            assert_eq!(Scenario::draw(args.seed.unwrap(), &args.flags.overrides()), scenario);
            all += &command;
        }
        let flags = "bft switch lean restores long drains links first-rules growth sealing charter \
                     clearing policies exchanges wide calm last-rules";
        assert_eq!(flags.split(' ').find(|flag| !all.contains(flag)), None);
    }

    #[test]
    fn a_search_refuses_flags_that_it_would_ignore() {
        Args::try_parse_from(["sim", "--search", "--minutes", "1"]).unwrap();
        Args::try_parse_from(["sim", "--search", "--charter"]).unwrap_err();
    }
}
