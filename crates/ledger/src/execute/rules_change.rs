//! A chain changes its rules at the end of a block.
//!
//! Each chain has its own operation and switches at its own height. A new kind of message waits in
//! its channel until the receiver has switched, so chains of different versions work together.

use serde::{Deserialize, Serialize};
use tributary_chain::set_rules::TermLimits;
use tributary_types::BlockHeight;

use crate::execute::block::Block;
use crate::ledger::Ledger;
use crate::sealed::LogId;
use crate::state::Core;
use crate::state::rules::RulesState;

/// The rules of a chain, and how much of its room all institutions together use.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct RulesView {
    pub version: u64,
    /// The last block before this version; 0 if the genesis named it.
    pub since: BlockHeight,
    /// `None` if the version has no payments with terms.
    pub limits: Option<TermLimits>,
    pub keys: u64,
    pub holds: u64,
    /// Payments with refunds.
    pub refunded: u64,
}

impl Ledger {
    /// The rules for the next block.
    #[must_use]
    pub fn rules(&self) -> RulesView {
        let (rules, terms) = (&self.core.rules, &self.core.terms);
        let (state, sealed) = (rules.state.get(), |id| terms.sealed.log(id).records());
        RulesView {
            version: state.version,
            since: state.since,
            limits: rules.version.has_terms.then_some(state.limits),
            keys: terms.keys.len() as u64 + sealed(LogId::Keys) + sealed(LogId::References),
            holds: terms.holds.table.len() as u64,
            refunded: terms.refunded.len() as u64 + sealed(LogId::Refunded),
        }
    }

    /// The version with which another chain has greeted this one, or 0.
    #[must_use]
    pub fn peer_rules(&self, chain: tributary_types::ChainId) -> u32 {
        self.core.peer_rules(chain)
    }

    /// The version of [`Ledger::rules`], without counting anything.
    #[must_use]
    pub const fn rules_version(&self) -> u64 {
        self.core.rules.state.get().version
    }

    /// Whether nodes show an institution only what concerns it.
    #[must_use]
    pub const fn restricts_reads(&self) -> bool {
        self.core.rules.version.restricts_reads
    }
}

impl Core {
    /// Applies the changes that a block has committed. Runs after everything else in it.
    pub(crate) fn change_rules(&mut self, block: &Block) {
        for set in &block.rules_changes {
            let mut state = *self.rules.state.get();
            if let Some(limits) = set.limits {
                // Refunded sums up to the cutoff are gone. A longer period must not reach them.
                if self.rules.version.has_terms {
                    state.refund_floor = state.refund_cutoff(block.time);
                }
                state.limits = limits;
            }
            if set.version > state.version {
                (state.version, state.since) = (set.version, block.height);
            }
            let had_recalls = self.rules.version.has_recalls;
            let had_sealed_pages = self.rules.version.has_sealed_pages;
            let knew_used_chains = self.rules.version.cancels_lost_chains;
            self.rules.set_state(state);
            if self.rules.version.cancels_lost_chains && !knew_used_chains {
                self.find_used_chains();
            }
            if self.rules.version.has_recalls && !had_recalls {
                self.begin_recalls();
            }
            if self.rules.version.has_sealed_pages && !had_sealed_pages {
                self.begin_sealing(block);
            }
        }
    }

    fn begin_sealing(&mut self, block: &Block) {
        let state = *self.rules.state.get();
        self.rules.set_state(RulesState { limits: state.limits.raised(), ..state });
        self.find_issuer_keys();
        self.continue_leaving(block);
    }
}
