//! The rules that an operator can change, and their change at the end of a block.

use tributary_chain::set_rules::{SetRules, TermLimits};
use tributary_types::{BlockHeight, OutcomeCode, TimeMs};

use super::chain::{Chain, Refused};
use super::operations::check_right;
use super::rules::Version;

/// The versions that an operator can set.
const SETTABLE: [u64; 4] = [6, 7, 8, 9];

#[derive(Debug, Clone, Default)]
pub(crate) struct CurrentRules {
    pub(crate) version: u64,
    /// The block that set the version.
    pub(crate) since: BlockHeight,
    /// The last block without clearing.
    pub(crate) counts_after: BlockHeight,
    pub(crate) limits: TermLimits,
    /// The refund cutoff when the operator last set the limits.
    refund_floor: TimeMs,
}

impl CurrentRules {
    pub(crate) fn new(version: u64) -> Self {
        let mut rules = Self { version, ..Self::default() };
        if Version::of(version).has_sealed_pages {
            rules.raise_limits();
        }
        rules
    }

    /// Raises each count that still has the default of version 6.
    fn raise_limits(&mut self) {
        let TermLimits { keys_max, holds_max, refunded_max, .. } = &mut self.limits;
        for (limit, usual, raised) in [
            (keys_max, 10_000_000, 1_000_000_000),
            (holds_max, 1_000_000, 20_000_000),
            (refunded_max, 2_000_000, 4_000_000_000),
        ] {
            if *limit == usual {
                *limit = raised;
            }
        }
    }
}

impl Chain {
    pub(crate) const fn version(&self) -> Version {
        Version::of(self.current.version)
    }

    pub(crate) fn version_after_block(&self) -> u64 {
        self.block.new_rules.iter().map(|it| it.version).fold(self.current.version, u64::max)
    }

    /// Payments up to this time are too old for refunds. They stay so if the period grows.
    pub(super) fn refund_cutoff(&self) -> TimeMs {
        let cutoff = self.block.time.minus_ms(self.current.limits.refund_period_ms);
        cutoff.max(self.current.refund_floor)
    }

    pub(super) fn accept_rules(&mut self, has_right: bool, set: SetRules) -> Result<(), Refused> {
        if !SETTABLE.contains(&set.version) {
            return Err(OutcomeCode::Malformed.into());
        }
        if set.chain != self.id {
            return Err(OutcomeCode::WrongChain.into());
        }
        check_right(has_right)?;
        self.block.new_rules.push(set);
        Ok(())
    }

    pub(super) fn apply_new_rules(&mut self) {
        for set in std::mem::take(&mut self.block.new_rules) {
            let before = self.version();
            if before.has_terms && set.limits.is_some() {
                self.current.refund_floor = self.refund_cutoff();
            }
            let current = &mut self.current;
            if current.version < set.version {
                (current.version, current.since) = (set.version, self.block.height);
            }
            current.limits = set.limits.unwrap_or(current.limits);
            if self.version().has_clearing && !before.has_clearing {
                self.current.counts_after = self.block.height;
            }
            if self.version().cancels_lost_chains && !before.cancels_lost_chains {
                self.find_used_chains();
            }
            if self.version().has_sealed_pages && !before.has_sealed_pages {
                self.current.raise_limits();
                self.terms.issuer_keys_until = self.issuer_keys_until(self.terms.keys.values());
            }
        }
    }
}
