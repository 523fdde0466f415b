//! Draws the flags of one run of a search.

use std::num::NonZero;

use tributary_ledger::rules_version::RULES_MAX;

use super::{Engine, Overrides};
use crate::faults::profile::{PROFILES, Profile};
use crate::runtime::prng::{Chance, Prng};

/// Raft is the default, and its runs are the cheapest.
const ENGINES: [Engine; 4] = [Engine::Raft, Engine::Raft, Engine::Bft, Engine::Switch];
/// How likely each feature is. A run draws one of these, so that some have none and some nearly all.
const FEATURE_PERCENTS: [u64; 4] = [0, 20, 40, 80];
/// The rules of releases 0.1 and 0.2.
const OLD_RULES: [u64; 2] = [5, 7];
const NEWEST_RULES: Chance = Chance::percent(50);
const OFTEN: Chance = Chance::percent(25);
const SOMETIMES: Chance = Chance::percent(12);
const RARELY: Chance = Chance::percent(4);
const CALM_MAX: u64 = 12;

impl Overrides {
    /// A mix that the command line accepts too.
    #[must_use]
    pub fn mixed(seed: u64) -> Self {
        let last_rules =
            Prng::new(seed).fork("mix rules").happens(NEWEST_RULES).then_some(RULES_MAX);
        let mut prng = Prng::new(seed).fork("mix");
        let engine = ENGINES[prng.index(ENGINES.len())];
        if engine != Engine::Raft && prng.happens(SOMETIMES) {
            return Self { engine, last_rules, lean: true, ..Self::default() };
        }
        let feature = Chance::percent(FEATURE_PERCENTS[prng.index(FEATURE_PERCENTS.len())]);
        let (restores, long) = (prng.happens(SOMETIMES), prng.happens(SOMETIMES));
        let combines = !restores || last_rules.is_some();
        let may_be_old = !restores && engine != Engine::Bft;
        let profile = prng.pick(&PROFILES).and_then(|name| Profile::named(name));
        Self {
            engine,
            restores,
            long,
            last_rules,
            profile: profile.filter(|_| prng.happens(OFTEN)),
            first_rules: prng
                .pick(&OLD_RULES)
                .copied()
                .filter(|_| may_be_old && prng.happens(OFTEN)),
            growth: (combines && prng.happens(feature)).then_some(true),
            sealing: (combines && prng.happens(feature)).then_some(true),
            charter: combines && prng.happens(feature),
            clearing: prng.happens(feature),
            policies: prng.happens(feature),
            exchanges: prng.happens(feature),
            wide: prng.happens(OFTEN),
            calm: NonZero::new(prng.between(2, CALM_MAX)).filter(|_| !long && prng.happens(RARELY)),
            ..Self::default()
        }
    }
}
