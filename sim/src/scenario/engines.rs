//! The engine of a run, and its Byzantine validators.

use clap::ValueEnum;
use tributary_ledger::rules_version::RULES_WITH_BFT;

use super::{Overrides, Scenario};
use crate::runtime::prng::{Chance, Prng};

/// Share of BFT runs with seven validators, and of switching runs that begin with three.
const OTHER_SIZE: Chance = Chance::percent(30);
/// Share of runs with BFT that have Byzantine validators.
const BYZANTINE: Chance = Chance::percent(70);
/// Share of these that have a given attack.
const HAS_ATTACK: Chance = Chance::percent(50);

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, ValueEnum)]
pub enum Engine {
    #[default]
    Raft,
    /// The chains of the genesis begin with BFT, and added chains switch to it.
    Bft,
    /// Every chain begins with Raft, and switches during the faults.
    Switch,
}

/// What a Byzantine validator does.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Attack {
    /// It runs twice with one key, and each process talks to another part of the chain.
    Twins,
    /// It signs other proposals and votes for some of its peers.
    Equivocate,
    /// It keeps bodies or whole proposals from its peers.
    Withhold,
    /// It sends false decisions, reports, forwarded batches and votes of others.
    Forge,
    /// It offers a false state, and confirms every state.
    Snapshots,
    /// It proposes a false time.
    Clock,
    /// It drops one institution's batches, or all deliveries.
    Censor,
    /// It answers that a batch was not executed, and executes it later.
    Deny,
    /// It sends false receipts, or true ones of a spoiled copy.
    Receipts,
    /// It gives false answers to reads.
    Reads,
}

impl Scenario {
    /// Whether any chain runs BFT at some time.
    #[must_use]
    pub fn has_bft(&self) -> bool {
        self.engine != Engine::Raft
    }

    pub(super) fn with_engine(mut self, given: &Overrides) -> Self {
        let mut prng = Prng::new(self.seed).fork("engine");
        let usual = match (self.engine, prng.happens(OTHER_SIZE)) {
            (Engine::Raft, _) => self.replicas,
            (Engine::Bft, true) => 7,
            (Engine::Switch, true) if !given.restores => 3,
            _ => 4,
        };
        self.replicas = given.replicas.map_or(usual, |_| self.replicas);
        if self.engine == Engine::Bft {
            self.parameters.rules = RULES_WITH_BFT;
        }
        let is_calm =
            given.profile.as_ref().is_some_and(|it| matches!(&*it.name, "none" | "links"));
        let has_some = (prng.happens(BYZANTINE) || given.lean) && self.has_bft() && !is_calm;
        let most = if self.engine == Engine::Bft { (self.replicas - 1) / 3 } else { 1 };
        let usual = if has_some || !given.attacks.is_empty() { most } else { 0 };
        self.byzantine = given.byzantine.unwrap_or(usual);
        let all = Attack::value_variants().iter().copied();
        self.attacks = match given.attacks.as_slice() {
            _ if self.byzantine == 0 => Vec::new(),
            [] => all
                .filter(|it| prng.happens(HAS_ATTACK) || given.lean && *it == Attack::Twins)
                .collect(),
            given => given.to_vec(),
        };
        self
    }

    /// Refuses what the simulator cannot set up.
    pub fn check_engine(&self) -> Result<(), String> {
        let Self { byzantine, replicas, .. } = *self;
        if byzantine >= replicas {
            return Err(format!(
                "{byzantine} Byzantine validators of {replicas} leave no honest one"
            ));
        }
        if self.engine == Engine::Switch && self.backup_at_ms.is_some() && replicas != 4 {
            return Err(format!(
                "a run with a switch and a restore needs 4 replicas, not {replicas}"
            ));
        }
        if self.engine == Engine::Bft && self.parameters.rules < RULES_WITH_BFT {
            return Err("a chain with older rules gets BFT only by `--engine switch`".to_owned());
        }
        if self.is_lean() && (!self.has_bft() || self.profile.name == "links") {
            return Err(
                "a lean run needs the engine bft or switch, and other faults than links".to_owned()
            );
        }
        Ok(())
    }
}

impl Overrides {
    pub(super) fn engine_options(&self) -> String {
        let engine =
            (self.engine != Engine::Raft).then(|| format!(" --engine {}", name(&self.engine)));
        let count = self.byzantine.map(|count| format!(" --byzantine {count}"));
        let attacks: Vec<_> = self.attacks.iter().map(name).collect();
        let attacks = (!attacks.is_empty()).then(|| format!(" --attacks {}", attacks.join(",")));
        [engine, count, attacks].into_iter().flatten().collect()
    }
}

fn name(value: &impl ValueEnum) -> String {
    value.to_possible_value().map(|it| it.get_name().to_owned()).unwrap_or_default()
}
