//! The rules that an operator can change, and their change at the end of a block.

use tributary_chain::set_rules::{SetRules, TermLimits};
use tributary_types::{BlockHeight, InstitutionId, OutcomeCode, TimeMs};

use super::chain::{Chain, Refused};
use super::rules::Version;

/// The versions that an operator can set.
const SETTABLE: [u64; 3] = [6, 7, 8];

#[derive(Debug, Clone, Default)]
pub(super) struct CurrentRules {
    pub(super) version: u64,
    /// The block that set the version.
    pub(super) since: BlockHeight,
    pub(super) limits: TermLimits,
    /// Payments up to this time are too old for refunds.
    pub(super) refund_cutoff: TimeMs,
}

impl CurrentRules {
    /// A payment that was too old once stays so, also if the period grows.
    pub(super) fn advance_refund_cutoff(&mut self, time: TimeMs) {
        if Version::of(self.version).has_terms {
            let cutoff = time.minus_ms(self.limits.refund_period_ms);
            self.refund_cutoff = self.refund_cutoff.max(cutoff);
        }
    }
}

impl Chain {
    pub(super) const fn version(&self) -> Version {
        Version::of(self.current.version)
    }

    pub(super) fn accept_rules(&mut self, by: InstitutionId, set: SetRules) -> Result<(), Refused> {
        if !SETTABLE.contains(&set.version) {
            return Err(OutcomeCode::Malformed.into());
        }
        if set.chain != self.id {
            return Err(OutcomeCode::WrongChain.into());
        }
        if !self.registry.is_operator(by) {
            return Err(OutcomeCode::Unauthorized.into());
        }
        self.block.new_rules.push(set);
        Ok(())
    }

    pub(super) fn apply_new_rules(&mut self) {
        let current = &mut self.current;
        for set in &self.block.new_rules {
            if current.version < set.version {
                (current.version, current.since) = (set.version, self.block.height);
            }
            current.limits = set.limits.unwrap_or(current.limits);
            current.advance_refund_cutoff(self.block.time);
        }
    }
}
