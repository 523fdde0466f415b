//! The faults of a run and how often each occurs.
//!
//! A [`Chance`] applies per occasion: a message, a sync, an effect. Faults from outside strike at
//! random times and have a mean interval instead.

use tributary_replica::LeadPolicy;

use crate::runtime::prng::{Chance, Prng};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Profile {
    pub name: String,
    pub network: NetworkFaults,
    pub disk: DiskFaults,
    pub clock: ClockFaults,
    /// A process is killed between two effects of one step.
    pub crash_between_effects: Chance,
    /// Faults from outside, each with the mean time between two of them in ms.
    pub faults: Vec<(Fault, u64)>,
    pub liars: Liars,
}

/// How messages travel.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct NetworkFaults {
    pub delay_us_min: u64,
    /// Longest delay of all messages but stragglers.
    pub delay_us_max: u64,
    /// A message is lost.
    pub loss: Chance,
    /// A message arrives twice.
    pub duplicate: Chance,
    /// A message is delayed by up to [`Self::straggler_us_max`], so that many overtake it.
    pub straggler: Chance,
    pub straggler_us_max: u64,
    /// A bit of a peer's message changes. The transport drops the message, or the decoder sees it.
    pub garble: Chance,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DiskFaults {
    pub sync_us_min: u64,
    pub sync_us_max: u64,
    pub checkpoint_us_max: u64,
    /// A sync fails, which ends the process.
    pub sync_fails: Chance,
    /// A checkpoint cannot be saved, which ends the process.
    pub checkpoint_fails: Chance,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ClockFaults {
    /// How much faster or slower than real time a clock may run.
    pub drift_ppm_max: u64,
    /// Largest initial error of a wall clock.
    pub offset_ms_max: u64,
    /// Largest jump of a wall clock. At most one clock of a chain is far off at a time.
    pub jump_ms_max: u64,
    /// How far all clocks of an added chain may be behind together.
    pub lag_ms_max: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fault {
    /// Some endpoints and the others cannot reach each other.
    Partition,
    /// Some endpoints cannot reach the others; the way back works.
    OneWay,
    /// Messages over one link take much longer.
    SlowLink,
    /// Two machines do not reach each other, in one direction or both. The others reach both.
    BrokenLink,
    /// A node process is killed and started again later.
    Crash,
    /// All node processes are killed at once.
    PowerCut,
    /// A node process is asked to stop, and is started again later.
    Stop,
    /// A node process makes no progress for a while.
    Pause,
    /// A wall clock jumps. At most one clock of a chain is far off at a time.
    ClockJump,
    /// A disk accepts no writes for a while.
    DiskFull,
    /// A disk is slow for a while.
    SlowDisk,
    /// A bit of the stored data flips. The node must refuse to start from it.
    BitFlip,
    /// A disk is lost with all its data, and an empty one replaces it.
    DiskLost,
    /// A relay restarts without any state.
    RelayRestart,
    /// A router restarts without any state.
    RouterRestart,
    /// The files of the log take too much space.
    SpaceWanted,
    /// A node is drained, or resumed if it was drained. In such runs, leaders also spread.
    Drain,
}

/// Participants that lie, beside those that only fail.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Liars {
    /// A relay delivers something else than the source sent.
    pub relay: Chance,
    /// One validator of each chain signs headers that it did not execute.
    pub validator: Chance,
    /// All validators but the first sign the same false header at each height. No chain survives
    /// that.
    pub quorum: bool,
    /// The first router uses a route table that is old or made up.
    pub router: bool,
    /// Clients reuse signatures and ids that they have seen.
    pub client: Chance,
}

/// Adds one kind of fault to a profile.
type Addition = fn(Profile) -> Profile;

/// Names that [`Profile::named`] knows.
pub const PROFILES: [&str; 9] =
    ["none", "network", "disk", "crash", "clock", "liars", "all", "drains", "links"];

const HONEST: Liars = Liars {
    relay: Chance::NEVER,
    validator: Chance::NEVER,
    quorum: false,
    router: false,
    client: Chance::NEVER,
};

impl Profile {
    /// Nothing goes wrong, but messages take time.
    #[must_use]
    pub fn none() -> Self {
        Self {
            name: "none".to_owned(),
            network: NetworkFaults {
                delay_us_min: 200,
                delay_us_max: 2_000,
                loss: Chance::NEVER,
                duplicate: Chance::NEVER,
                straggler: Chance::NEVER,
                straggler_us_max: 0,
                garble: Chance::NEVER,
            },
            disk: DiskFaults {
                sync_us_min: 200,
                sync_us_max: 3_000,
                checkpoint_us_max: 20_000,
                sync_fails: Chance::NEVER,
                checkpoint_fails: Chance::NEVER,
            },
            clock: ClockFaults {
                drift_ppm_max: 20,
                offset_ms_max: 5,
                jump_ms_max: 0,
                lag_ms_max: 0,
            },
            crash_between_effects: Chance::NEVER,
            faults: Vec::new(),
            liars: HONEST,
        }
    }

    /// One of [`PROFILES`].
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        let none = Self::none();
        let mut profile = match name {
            "none" => none,
            "network" => none.with_network(),
            "disk" => none.with_disk(),
            "crash" => none.with_crashes(),
            "clock" => none.with_clocks(),
            "liars" => none.with_liars(),
            "all" => none.with_network().with_disk().with_crashes().with_clocks().with_liars(),
            "drains" => Self::named("all")?.with_drains(),
            "links" => Self { faults: vec![(Fault::BrokenLink, 500)], ..none },
            _ => return None,
        };
        name.clone_into(&mut profile.name);
        Some(profile)
    }

    /// A random mix of faults, each kind with its own frequency.
    #[must_use]
    pub fn random(prng: &mut Prng) -> Self {
        let included = Chance::percent(60);
        let mut profile = Self::none();
        let kinds: [(&str, Addition); 5] = [
            ("network", Self::with_network),
            ("disk", Self::with_disk),
            ("crash", Self::with_crashes),
            ("clock", Self::with_clocks),
            ("liars", Self::with_liars),
        ];
        let mut names = Vec::new();
        for (name, add) in kinds {
            if prng.happens(included) {
                profile = add(profile);
                names.push(name);
            }
        }
        for (_, mean_ms) in &mut profile.faults {
            *mean_ms = *mean_ms * prng.between(4, 30) / 10;
        }
        profile.network.delay_us_max *= prng.between(1, 20);
        profile.disk.sync_us_max *= prng.between(1, 10);
        profile.name = if names.is_empty() { "none".to_owned() } else { names.join("+") };
        profile
    }

    fn with_network(mut self) -> Self {
        self.network = NetworkFaults {
            loss: Chance::percent(2),
            duplicate: Chance::percent(2),
            straggler: Chance::percent(2),
            straggler_us_max: 1_500_000,
            delay_us_max: 10_000,
            garble: Chance::millionths(500),
            ..self.network
        };
        self.faults.extend([
            (Fault::Partition, 6_000),
            (Fault::OneWay, 9_000),
            (Fault::SlowLink, 7_000),
        ]);
        self
    }

    fn with_disk(mut self) -> Self {
        self.disk = DiskFaults {
            sync_us_max: 15_000,
            checkpoint_us_max: 300_000,
            sync_fails: Chance::millionths(300),
            checkpoint_fails: Chance::percent(1),
            ..self.disk
        };
        self.faults.extend([
            (Fault::DiskFull, 15_000),
            (Fault::SlowDisk, 8_000),
            (Fault::BitFlip, 45_000),
            (Fault::DiskLost, 15_000),
            (Fault::SpaceWanted, 10_000),
        ]);
        self
    }

    fn with_crashes(mut self) -> Self {
        self.crash_between_effects = Chance::millionths(150);
        self.faults.extend([
            (Fault::Crash, 4_000),
            (Fault::PowerCut, 20_000),
            (Fault::Stop, 12_000),
            (Fault::Pause, 8_000),
            (Fault::RelayRestart, 8_000),
            (Fault::RouterRestart, 12_000),
        ]);
        self
    }

    fn with_drains(mut self) -> Self {
        self.faults.push((Fault::Drain, 700));
        self
    }

    /// Of a node that was never drained.
    #[must_use]
    pub fn lead_policy(&self) -> LeadPolicy {
        let spreads = self.faults.iter().any(|(fault, _)| *fault == Fault::Drain);
        LeadPolicy { is_drained: false, spreads }
    }

    fn with_clocks(mut self) -> Self {
        self.clock = ClockFaults {
            drift_ppm_max: 2_000,
            offset_ms_max: 150,
            jump_ms_max: 3_600_000,
            lag_ms_max: 10_000,
        };
        self.faults.push((Fault::ClockJump, 5_000));
        self
    }

    fn with_liars(mut self) -> Self {
        self.liars = Liars {
            relay: Chance::percent(30),
            validator: Chance::percent(20),
            quorum: false,
            router: true,
            client: Chance::percent(5),
        };
        self
    }
}
