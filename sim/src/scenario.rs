//! The scenario of one run: topology, rules, load and faults. Everything is drawn from the seed
//! unless the command line gives it.

mod engines;
mod lean;
mod mix;

use std::num::NonZero;
use std::sync::OnceLock;

use tributary_ledger::Parameters;
use tributary_ledger::rules_version::RULES_OF_THIRD_RELEASE;
use tributary_replica::Limits;
use tributary_types::{ChainId, TimeMs};

pub use self::engines::{Attack, Engine};
use crate::faults::profile::Profile;
use crate::restore::RESTORE_MS;
use crate::runtime::clock::START;
use crate::runtime::prng::{Chance, Prng};

/// Share of long runs, if long runs are allowed.
const LONG: Chance = Chance::percent(10);
/// A long run has this many times the faulty time of a normal one.
const LONG_TIMES: u64 = 15;
/// Share of runs in which front-ends pause: of the long runs, and of the others.
const PAUSES: [Chance; 2] = [Chance::percent(90), Chance::percent(30)];
/// Share of runs in which all chains get the newest rules.
const UPGRADES: Chance = Chance::percent(50);
/// Share of these whose genesis has them already.
const NEWEST_GENESIS: Chance = Chance::percent(15);
/// Share of runs with upgrades in which chains are added and slots move.
const GROWTH: Chance = Chance::percent(25);
/// Share of these whose genesis has the newest rules.
const GROWS_AT_ONCE: Chance = Chance::percent(70);
/// Share of runs with exchanges whose genesis has the newest rules in any case.
const EXCHANGES_AT_ONCE: Chance = Chance::percent(60);
/// Share of the geneses of version 8 that get the run's last version instead.
const LAST_RULES_AT_ONCE: Chance = Chance::percent(33);
/// Share of runs with upgrades that fill sealed pages.
const SEALING: Chance = Chance::percent(10);
/// Longest mean time between two orders of a front-end in such a run.
const SEALING_ORDER_MS_MAX: u64 = 70;
/// Longest id window of a run with growth, so that ids expire during moves. With sealing too,
/// because a key outlasts the window.
const GROWTH_WINDOW_S_MAX: u64 = 20;
/// Ticks are most of the work in a calm run, so they are as rare as in production.
const CALM_TICK_MS: u64 = 50;
/// A backup comes this much later, and may wait this long, if it is to have moves, pages or a charter.
const LATE_BACKUP_MS: u64 = 8_000;
/// The beginnings of 16 January and of 1 February 2027.
const MIDNIGHTS: [TimeMs; 2] = [TimeMs::new(1_800_057_600_000), TimeMs::new(1_801_440_000_000)];
/// The last version of the rules without terms.
const OLD_RULES_MAX: u64 = 5;

/// The program that replay commands name. A seed gives different runs in `sim` and `sim-fast`.
pub(crate) static PROGRAM: OnceLock<String> = OnceLock::new();

/// Together with the commit, fixes every event of a run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Scenario {
    pub seed: u64,
    /// Chains, the HF chain included; at least two.
    pub chains: u16,
    pub replicas: u16,
    /// In a lean run, the chain that has one validator and stays with Raft.
    pub lone_chain: Option<ChainId>,
    pub engine: Engine,
    /// So many validators of each chain are Byzantine. A chain that switches has at most one.
    pub byzantine: u16,
    pub attacks: Vec<Attack>,
    /// Each relay serves all channels.
    pub relays: u16,
    /// The first router may lie.
    pub routers: u16,
    pub clients: u16,
    /// Whether one node hosts a replica of every chain, instead of exactly one replica.
    pub shared_nodes: bool,
    pub profile: Profile,
    /// Virtual time before the first fault.
    pub quiet_ms: u64,
    /// Virtual time until the faults end. The time to recover comes on top.
    pub faulty_ms: u64,
    pub parameters: Parameters,
    /// Whether every chain gets the newest rules, and front-ends use terms.
    pub upgrades: bool,
    /// The version that counts as the newest in this run.
    pub last_rules: u64,
    /// Whether an operator adds chains and moves slots. Only with `upgrades`.
    pub growth: bool,
    /// Whether sealed pages are tiny, and most orders fill or read them. Only with `upgrades`.
    pub sealing: bool,
    /// Whether the institutions adopt a charter. Only with `upgrades`.
    pub charter: bool,
    /// Whether assets get an agent or one issuer. Only with `upgrades`.
    pub clearing: bool,
    /// Whether there are policies and regulators. Only with `upgrades`.
    pub policies: bool,
    /// Whether there are dealers, and two more assets. Only with `upgrades`.
    pub exchanges: bool,
    /// The true time at which the run begins.
    pub start: TimeMs,
    /// When a backup is taken from which all nodes are restored, if they are.
    pub backup_at_ms: Option<u64>,
    pub limits: Limits,
    pub tick_ms: u64,
    /// Shortest election timeout, in ticks.
    pub election_ticks: u32,
    /// User accounts opened at the start on each user chain. Every fourth one has an owner key.
    pub users: u64,
    /// Merchants opened at the start.
    pub merchants: u64,
    /// Mean time between two orders of one front-end.
    pub order_every_ms: u64,
    /// Front-ends and the operator give orders this many times less often.
    pub calm: u64,
    /// When front-ends place no new orders, if ever.
    pub sleep: Option<Sleep>,
}

/// Front-ends place orders for a while, then none. The chains become idle, and ids expire.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Sleep {
    /// How long they place orders.
    pub awake_ms: u64,
    /// How long they place none.
    pub asleep_ms: u64,
}

impl Sleep {
    #[must_use]
    pub const fn lasts_at(&self, now_ms: u64) -> bool {
        now_ms % (self.awake_ms + self.asleep_ms) >= self.awake_ms
    }
}

/// Values that the command line fixes. The rest is drawn from the seed.
#[derive(Debug, Clone, Default)]
pub struct Overrides {
    /// Chains, the HF chain included.
    pub chains: Option<u16>,
    pub replicas: Option<u16>,
    /// Any other than Raft implies upgrades.
    pub engine: Engine,
    pub byzantine: Option<u16>,
    /// A random mix if there is none.
    pub attacks: Vec<Attack>,
    pub relays: Option<u16>,
    pub profile: Option<Profile>,
    pub faulty_ms: Option<u64>,
    pub upgrades: Option<bool>,
    /// The version of the rules in the genesis. It implies upgrades.
    pub first_rules: Option<u64>,
    /// The version to which chains are upgraded; 8 unless given. A higher one implies upgrades.
    pub last_rules: Option<u64>,
    pub growth: Option<bool>,
    pub sealing: Option<bool>,
    /// Adopt a charter. It implies upgrades.
    pub charter: bool,
    /// Give assets an agent or one issuer. It implies upgrades.
    pub clearing: bool,
    /// Release policies, and appoint regulators. It implies upgrades.
    pub policies: bool,
    /// Pay through dealers. It implies upgrades.
    pub exchanges: bool,
    /// Restore the cluster from a backup. Then growth and sealing are off unless given.
    pub restores: bool,
    /// Draw topologies of all sizes. Otherwise there are at least three chains of three replicas.
    pub wide: bool,
    /// Let some runs last many virtual minutes, most of them with pauses. Id windows pass, logs are
    /// cut many times, and chains become idle.
    pub long: bool,
    /// Make orders this many times as rare and runs as many times as long. Faults stay as frequent.
    pub calm: Option<NonZero<u64>>,
    /// Attack one chain with little load. It excludes growth, sealing and a restore.
    pub lean: bool,
}

impl Overrides {
    fn newest_rules(&self) -> u64 {
        self.last_rules.max(self.first_rules).unwrap_or_default().max(RULES_OF_THIRD_RELEASE)
    }

    fn needs_upgrades(&self) -> bool {
        self.charter
            || self.clearing
            || self.policies
            || self.exchanges
            || self.first_rules.is_some()
            || self.newest_rules() > RULES_OF_THIRD_RELEASE
            || self.engine != Engine::Raft
    }
}

impl Scenario {
    #[must_use]
    pub fn draw(seed: u64, given: &Overrides) -> Self {
        let root = Prng::new(seed);
        let mut shape = root.fork("shape");
        let (chains, replicas) = sizes(&mut shape, given);
        let relays = number(&mut shape, 1, 3);
        let shared_nodes = shape.happens(Chance::percent(60));
        let mut load = root.fork("load");
        let is_long = given.long && root.fork("length").happens(LONG);
        let calm = given.calm.map_or(1, NonZero::get);
        let times = calm * if is_long { LONG_TIMES } else { 1 };
        let mut sleep = root.fork("sleep");
        let sleeps = given.long && sleep.happens(PAUSES[usize::from(!is_long)]);
        let mut rules = root.fork("rules");
        let upgrades = given.upgrades.unwrap_or(rules.happens(UPGRADES)) || given.needs_upgrades();
        let may_vary = upgrades && !given.restores && !given.lean;
        let mut grows = root.fork("growth");
        let growth = given.growth.unwrap_or(grows.happens(GROWTH) && may_vary);
        let sealing = given.sealing.unwrap_or(root.fork("sealing").happens(SEALING) && may_vary);
        let upgrades = upgrades || growth || sealing;
        let mut parameters = parameters(&mut root.fork("parameters"));
        if upgrades && rules.happens(NEWEST_GENESIS) || growth && grows.happens(GROWS_AT_ONCE) {
            parameters.rules = RULES_OF_THIRD_RELEASE;
        }
        if growth || sealing {
            parameters.id_window_back_ms = grows.between(5, GROWTH_WINDOW_S_MAX) * 1_000;
        }
        let scenario = Self {
            seed,
            chains: chains.max(2),
            replicas: given.replicas.unwrap_or(replicas).max(1),
            lone_chain: None,
            engine: given.engine,
            byzantine: 0,
            attacks: Vec::new(),
            relays: given.relays.unwrap_or(relays).max(1),
            routers: number(&mut shape, 2, 3),
            clients: number(&mut shape, 2, 4),
            shared_nodes,
            profile: given.profile.clone().unwrap_or(Profile::random(&mut root.fork("faults"))),
            faulty_ms: given.faulty_ms.unwrap_or_else(|| load.between(10, 40) * 1_000 * times),
            quiet_ms: if load.happens(Chance::percent(30)) { 0 } else { 3_000 },
            parameters,
            upgrades,
            last_rules: given.newest_rules(),
            growth,
            sealing,
            charter: given.charter,
            clearing: given.clearing,
            policies: given.policies,
            exchanges: given.exchanges,
            start: START,
            backup_at_ms: None,
            limits: limits(&mut root.fork("limits")),
            tick_ms: (shape.between(2, 5) * 10).max(if calm > 1 { CALM_TICK_MS } else { 0 }),
            election_ticks: u32::try_from(shape.between(10, 20)).unwrap_or(20),
            users: load.between(4, 8),
            // Splits need several merchants.
            merchants: load.between(1, 4) + if upgrades { 2 } else { 0 },
            order_every_ms: load.between(40, if sealing { SEALING_ORDER_MS_MAX } else { 400 }),
            calm,
            sleep: sleeps.then(|| Sleep {
                awake_ms: sleep.between(2, 20) * 1_000,
                asleep_ms: sleep.between(5, 90) * 1_000,
            }),
        };
        let scenario = if given.lean { scenario.into_lean(given) } else { scenario };
        let scenario = if given.restores { scenario.with_restore() } else { scenario };
        scenario.with_engine(given).near_midnight().with_early_dealers().with_first_rules(given)
    }

    fn with_first_rules(mut self, given: &Overrides) -> Self {
        if self.parameters.rules == RULES_OF_THIRD_RELEASE
            && Prng::new(self.seed).fork("last rules").happens(LAST_RULES_AT_ONCE)
        {
            self.parameters.rules = self.last_rules;
        }
        self.parameters.rules = given.first_rules.unwrap_or(self.parameters.rules);
        self
    }

    /// The backup is early, because two branches of the run repeat all that comes before it.
    fn with_restore(self) -> Self {
        let late_ms = if self.growth || self.sealing || self.charter { LATE_BACKUP_MS } else { 0 };
        let at_ms =
            self.quiet_ms + late_ms + Prng::new(self.seed).fork("backup").between(2_000, 7_000);
        let faulty_ms = self.faulty_ms.max(at_ms + late_ms) + RESTORE_MS;
        // These features must begin before the backup.
        let rules = if self.clearing || late_ms > 0 {
            RULES_OF_THIRD_RELEASE
        } else {
            self.parameters.rules
        };
        let parameters = Parameters { rules, ..self.parameters };
        Self { backup_at_ms: Some(at_ms), faulty_ms, parameters, ..self }
    }

    /// In two of three runs with policies, a day or a month ends in the second half of the faults.
    fn near_midnight(self) -> Self {
        let mut prng = Prng::new(self.seed).fork("midnight");
        let Some(midnight) = MIDNIGHTS.get(prng.index(3)).filter(|_| self.policies) else {
            return self;
        };
        let start = midnight.minus_ms(prng.between(self.faulty_ms / 2, self.faulty_ms * 7 / 8));
        Self { start, ..self }
    }

    /// Dealers need the newest rules, and then some seconds for their accounts and floats.
    fn with_early_dealers(mut self) -> Self {
        if self.exchanges && Prng::new(self.seed).fork("exchanges").happens(EXCHANGES_AT_ONCE) {
            self.parameters.rules = RULES_OF_THIRD_RELEASE;
        }
        self
    }

    #[must_use]
    pub const fn user_chains(&self) -> u16 {
        self.chains - 1
    }

    /// Whether the chains get rules that release 0.3 does not know.
    #[must_use]
    pub const fn passes_third_release(&self) -> bool {
        self.last_rules > RULES_OF_THIRD_RELEASE
    }

    /// The command that repeats this run.
    #[must_use]
    pub fn command(&self, given: &Overrides) -> String {
        let program = PROGRAM.get().map_or("sim", String::as_str);
        let mut command = format!("{program} --seed {}{}", self.seed, given.engine_options());
        let numbers =
            [("chains", given.chains), ("replicas", given.replicas), ("relays", given.relays)];
        for (name, number) in numbers {
            if let Some(number) = number {
                command.push_str(&format!(" --{name} {number}"));
            }
        }
        if let Some(profile) = &given.profile {
            command.push_str(&format!(" --faults {}", profile.name));
        }
        let kinds =
            [("upgrades", given.upgrades), ("growth", given.growth), ("sealing", given.sealing)];
        for (name, is_on) in kinds {
            if let Some(is_on) = is_on {
                command.push_str(&format!(" --{name} {is_on}"));
            }
        }
        if let Some(version) = given.first_rules {
            command.push_str(&format!(" --first-rules {version}"));
        }
        if self.passes_third_release() {
            command.push_str(&format!(" --last-rules {}", self.last_rules));
        }
        if let Some(calm) = given.calm {
            command.push_str(&format!(" --calm {calm}"));
        }
        let flags = [
            (" --charter", given.charter),
            (" --clearing", given.clearing),
            (" --policies", given.policies),
            (" --exchanges", given.exchanges),
            (" --restores", given.restores),
            (" --wide", given.wide),
            (" --long", given.long),
            (" --lean", given.lean),
        ];
        command.extend(flags.iter().filter(|it| it.1).map(|it| it.0));
        if let Some(faulty_ms) = given.faulty_ms {
            command.push_str(&format!(" --virtual-time {}s", faulty_ms / 1_000));
        }
        command
    }
}

/// The numbers of chains and of replicas.
fn sizes(shape: &mut Prng, given: &Overrides) -> (u16, u16) {
    let (fewest, most) = if given.wide { (2, 6) } else { (3, 4) };
    let chains = given.chains.unwrap_or_else(|| number(shape, fewest, most));
    let mut replicas = if shape.happens(Chance::percent(10)) { 5 } else { 3 };
    if given.wide && shape.happens(Chance::percent(20)) {
        replicas = number(shape, 1, 4);
    }
    (chains, replicas)
}

fn number(prng: &mut Prng, low: u64, high: u64) -> u16 {
    u16::try_from(prng.between(low, high)).unwrap_or(u16::MAX)
}

fn parameters(prng: &mut Prng) -> Parameters {
    Parameters {
        settlement_interval_ms: prng.between(2, 20) * 100,
        id_window_back_ms: prng.between(5, 60) * 1_000,
        id_window_ahead_ms: prng.between(2, 20) * 1_000,
        time_step_ms_max: if prng.happens(Chance::percent(50)) {
            3_600_000
        } else {
            prng.between(2, 60) * 1_000
        },
        statements_unacknowledged_max: prng.between(1, 4),
        waiting_refunds_max: prng.between(1, 20),
        rules: prng.between(1, OLD_RULES_MAX),
    }
}

/// Keeps logs short and checkpoints frequent, so that replicas need snapshots.
fn limits(prng: &mut Prng) -> Limits {
    let limits = Limits {
        in_flight_blocks_max: usize::try_from(prng.between(1, 8)).unwrap_or(8),
        pending_requests_max: usize::try_from(prng.between(2, 64)).unwrap_or(64),
        pending_reads_max: usize::try_from(prng.between(1, 64)).unwrap_or(64),
        pending_bytes_max: usize::try_from(prng.between(64, 512) << 10).unwrap_or(64 << 10),
        checkpoint_after_blocks: prng.between(3, 120),
        work_bytes_max: prng.between(0, 4_000),
        unexecuted_bytes_max: usize::try_from(prng.between(0, 20_000)).unwrap_or(0),
        log_tail_bytes: usize::try_from(prng.between(0, 20_000)).unwrap_or(0),
        snapshot_install_ticks_max: u32::try_from(prng.between(20, 100)).unwrap_or(100),
        ..Limits::default()
    };
    Limits {
        log_lag_bytes: 2 * limits.log_tail_bytes,
        log_snapshot_bytes: 20_000,
        waiting_log_bytes_max: 16_000,
        large_table_rows: usize::try_from(prng.between(0, 40)).unwrap_or(0),
        ..limits
    }
}
