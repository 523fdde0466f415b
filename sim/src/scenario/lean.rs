//! A lean run spends its time on the consensus of one chain. The only other chain has a single
//! validator with Raft, and orders and reads are rare.

use std::num::NonZero;

use tributary_types::ChainId;

use super::{Overrides, Scenario};
use crate::runtime::prng::{Chance, Prng};

/// Share of lean runs that test the HF chain instead of the user chain.
const TESTS_HF: Chance = Chance::percent(40);
/// Twice that of production, which halves the heartbeats.
const TICK_MS: u64 = 100;
const ELECTION_TICKS: u32 = 10;
const ORDER_EVERY_MS: u64 = 400;
const CALM: u64 = 30;
/// Over longer runs, honest clocks would drift further apart than BFT tolerates.
const FAULTY_S_MAX: u64 = 450;
/// Readers, and routers that watch the validators, ask this many times less often.
const READS_RARER: u64 = 10;
const SPARSE_CALM_MIN: u64 = 10;

impl Scenario {
    #[must_use]
    pub const fn is_lean(&self) -> bool {
        self.lone_chain.is_some()
    }

    /// Whether the run saves the work that does not fall with the number of orders.
    #[must_use]
    pub fn is_sparse(&self) -> bool {
        let is_calm = self.passes_third_release() && self.calm >= SPARSE_CALM_MIN;
        self.is_lean() || is_calm && self.profile.name != "links"
    }

    /// By how many times the rounds of optional features are rarer. They must still finish their set-up.
    #[must_use]
    pub fn rounds_rarer(&self) -> u64 {
        if self.is_sparse() && !self.is_lean() { self.calm / 2 } else { self.calm }
    }

    /// The size of a chain's first set.
    #[must_use]
    pub fn replicas_of(&self, chain: ChainId) -> u16 {
        if self.lone_chain == Some(chain) { 1 } else { self.replicas }
    }

    /// Whether this chain runs BFT at some time.
    #[must_use]
    pub fn gets_bft(&self, chain: ChainId) -> bool {
        self.has_bft() && self.lone_chain != Some(chain)
    }

    /// By how many times the pauses between reads are longer than usual.
    #[must_use]
    pub fn reads_rarer(&self) -> u64 {
        if self.is_sparse() { READS_RARER } else { 1 }
    }

    pub(super) fn into_lean(self, given: &Overrides) -> Self {
        let mut prng = Prng::new(self.seed).fork("lean");
        let lone_chain = Some(ChainId::new(if prng.happens(TESTS_HF) { 1 } else { 2 }));
        let faulty_ms = prng.between(FAULTY_S_MAX / 2, FAULTY_S_MAX) * 1_000;
        Self {
            lone_chain,
            chains: 2,
            relays: given.relays.map_or(1, |_| self.relays),
            routers: 2,
            clients: 2,
            shared_nodes: false,
            faulty_ms: given.faulty_ms.unwrap_or(faulty_ms),
            tick_ms: TICK_MS,
            election_ticks: ELECTION_TICKS,
            order_every_ms: ORDER_EVERY_MS,
            calm: given.calm.map_or(CALM, NonZero::get),
            ..self
        }
    }
}
