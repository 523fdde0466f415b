//! The rules of one chain: what the genesis fixes, and what operators have changed since.

use std::collections::BTreeSet;

use tributary_chain::ValidatorSet;
use tributary_chain::set_rules::TermLimits;
use tributary_routing::RouteTable;
use tributary_types::{BlockHeight, ChainId, Hash, SlotRange, TimeMs, canonical};

use crate::collections::hashed::Hashed;
use crate::genesis::{ChainKind, Genesis, GenesisError, Parameters};
use crate::rules_version::{RULES_OF_ADDED_CHAIN, RULES_OF_THIRD_RELEASE, RulesVersion};

#[derive(Debug, Clone)]
pub(crate) struct Rules {
    pub(crate) cluster: Hash,
    pub(crate) chain: ChainId,
    pub(crate) kind: ChainKind,
    pub(crate) hf_chain: ChainId,
    /// All user chains, ascending.
    pub(crate) user_chains: Vec<ChainId>,
    /// The validators with which the chain began.
    pub(crate) first_validators: ValidatorSet,
    pub(crate) routes: RouteTable,
    /// A user keeps the issuer of the chain that this table gives it.
    pub(crate) genesis_routes: RouteTable,
    /// The hash of `routes`.
    pub(crate) routes_hash: Hash,
    pub(crate) parameters: Parameters,
    pub(crate) state: Hashed<RulesState>,
    /// What the version in `state` stands for.
    pub(crate) version: RulesVersion,
}

/// The rules that can change. Before version 6 they follow from the genesis, and no root or page
/// contains them.
#[derive(Debug, Clone, Copy)]
pub(crate) struct RulesState {
    pub(crate) version: u64,
    /// The block that switched to the version.
    pub(crate) since: BlockHeight,
    pub(crate) limits: TermLimits,
    /// The refund cutoff at the last change of the limits.
    pub(crate) refund_floor: TimeMs,
}

canonical!(RulesState {
    version: u64,
    since: BlockHeight,
    limits: TermLimits,
    refund_floor: TimeMs
});

impl RulesState {
    /// Payments up to this time cannot be refunded at block time `time`. It never goes back.
    pub(crate) fn refund_cutoff(&self, time: TimeMs) -> TimeMs {
        time.minus_ms(self.limits.refund_period_ms).max(self.refund_floor)
    }
}

impl Rules {
    /// The version to which a notice raises its receiver, whose nodes may know no later one.
    pub(crate) fn version_in_notices(&self) -> u64 {
        self.state.get().version.min(RULES_OF_THIRD_RELEASE)
    }

    /// The rules of one chain. The genesis must be valid.
    pub(crate) fn of(genesis: &Genesis, chain: ChainId) -> Result<Self, GenesisError> {
        genesis.validate()?;
        let added = genesis.added_chain(chain).map(|added| added.id);
        let users = genesis.chains.iter().filter(|other| other.kind == ChainKind::User);
        let version = added.map_or(genesis.parameters.rules, |_| RULES_OF_ADDED_CHAIN);
        let (since, usual, refund_floor): (_, TermLimits, _) = Default::default();
        let properties = RulesVersion::of(version, genesis.parameters.rules);
        let limits = if properties.has_sealed_pages { usual.raised() } else { usual };
        Ok(Self {
            cluster: genesis.hash(),
            chain,
            kind: genesis.chain(chain).map_or(ChainKind::User, |spec| spec.kind),
            hf_chain: genesis.hf_chain(),
            user_chains: users.map(|user| user.id).chain(added).collect(),
            first_validators: genesis
                .validator_set(chain)
                .ok_or(GenesisError::UnknownChain(chain))?,
            routes: genesis.routes.clone(),
            genesis_routes: genesis.routes.clone(),
            routes_hash: genesis.routes.hash(),
            parameters: genesis.parameters,
            state: Hashed::new(RulesState { version, since, limits, refund_floor }),
            version: properties,
        })
    }

    /// The slot fields in the ids of these slots' issuers. Version 6 filed their keys there.
    pub(crate) fn issuer_fields(&self, slots: SlotRange) -> BTreeSet<u16> {
        let ranges = self.genesis_routes.user_ranges().iter().filter_map(|it| it.within(slots));
        ranges.map(|range| range.chain.get()).collect()
    }

    pub(crate) const fn limits(&self) -> &TermLimits {
        &self.state.get().limits
    }

    pub(crate) const fn set_state(&mut self, state: RulesState) {
        *self.state.change() = state;
        self.version = RulesVersion::of(state.version, self.parameters.rules);
    }
}
