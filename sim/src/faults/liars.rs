//! Participants that lie: relays, one validator of each chain, a router, and clients.
//!
//! Each does only what its role allows. A relay delivers anything. A validator signs anything with
//! its own key. A router sends batches to any chain. A client reuses signatures. No liar has
//! another participant's key. These liars leave consensus alone, so Raft survives them too. Those of
//! `byzantine` do not. A lie is counted only if it differs from the truth.

pub mod clients;
mod messages;
pub mod relays;
pub mod routers;
pub mod validators;

use std::sync::Arc;

use tributary_chain::Delivery;

use crate::context::Context;
use crate::restore::SentVotes;

pub use validators::{has_lying_validators, lying_validator};

/// Most deliveries, batches and so on that liars keep for reuse, of each kind.
const KEPT_MAX: usize = 24;
/// The part of a message that counts as its beginning.
const NEAR_BYTES: usize = 400;

/// What liars have seen and may reuse.
#[derive(Debug, Default)]
pub struct Memory {
    deliveries: Vec<Arc<Delivery>>,
    seen: clients::Seen,
    pub(crate) votes: SentVotes,
}

impl Memory {
    /// The last true deliveries that relays have carried.
    pub fn take_deliveries(&mut self) -> Vec<Arc<Delivery>> {
        std::mem::take(&mut self.deliveries)
    }
}

/// Sometimes flips a bit of what a relay or client sends. Returns whether it did.
pub fn garble(bytes: &mut [u8], context: &mut Context) -> bool {
    let chance = context.scenario.profile.liars.client;
    let garbles = !context.healing && context.liar_prng.happens(chance);
    if garbles {
        let prng = &mut context.liar_prng;
        // Most lengths and tags are at the beginning.
        let reach = if prng.below(2) == 0 { bytes.len().min(NEAR_BYTES) } else { bytes.len() };
        let place = prng.index(reach);
        if let Some(byte) = bytes.get_mut(place) {
            *byte ^= 1 << prng.below(8);
        }
    }
    garbles
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::faults::profile::Profile;
    use crate::run::run;
    use crate::runtime::tally::Tally;
    use crate::scenario::{Overrides, Scenario};

    /// Number of seeds within which every lie must have reached its check.
    const SEEDS: u64 = 20;

    #[test]
    fn every_lie_reaches_the_check_that_is_there_for_it() {
        let given = Overrides { profile: Profile::named("liars"), ..Overrides::default() };
        let refused = clients::LIES.iter().map(|lie| lie.refused).chain([
            "routes refused: not proved",
            "moved: by a later table",
            "certificate refused: no quorum",
            "certificate refused: not ascending",
            "certificate refused: signature",
            "vote refused",
        ]);
        let (mut never, mut tally): (Vec<_>, _) = (refused.collect(), Tally::default());
        for seed in 1..=SEEDS {
            let report = run(&Scenario::draw(seed, &given), false).unwrap();
            assert_eq!(report.failure, None, "seed {seed}");
            tally.add(&report.tally);
            never.retain(|what| tally.of(what) == 0);
            if never.is_empty() {
                return;
            }
        }
        panic!("{never:?} in {SEEDS} seeds:\n{tally}");
    }
}
