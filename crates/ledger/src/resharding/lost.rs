//! The cluster gives up an added chain that has lost its quorum before it ever had slots.
//!
//! It becomes cancelled, which every reader knows how to skip. The user chains then stop hearing it,
//! and expect their readers to know one chain less.

use tributary_types::OutcomeCode::{RegistryConflict, StatusConflict};
use tributary_types::{ChainId, canonical};

use super::ShapeMessage;
use crate::hf::HfChain;
use crate::refusal::{Refusal, RuleBroken, ensure};
use crate::rules_version::RULES_WITH_RECOVERY;
use crate::shape::{ChainStatus, Group, Phase};
use crate::state::Core;
use crate::state::parts::Optional;

/// A chain that has had slots and has none now has sent `Ready`, `Taken` and `Given`.
const MESSAGES_OF_DRAINED_MIN: u64 = 3;

#[derive(Debug, Clone, Default)]
pub(crate) struct LostChains {
    pub(crate) given_up: Vec<ChainId>,
    /// On the HF chain: the added chains that may have had slots.
    used: Vec<ChainId>,
    /// On the HF chain: those that were sent the present `given_up`.
    told: Vec<ChainId>,
}
canonical!(LostChains { given_up: Vec<ChainId>, used: Vec<ChainId>, told: Vec<ChainId> });

/// Neither list ever shrinks.
impl Optional for LostChains {
    fn is_absent(&self) -> bool {
        self.given_up.is_empty() && self.used.is_empty()
    }
}

impl HfChain {
    /// It needs room in no outbox, because a second chain may be lost too.
    pub(super) fn give_up(&mut self, core: &mut Core, chain: ChainId) -> Result<(), Refusal> {
        let is_even = (core.registry.get().assets())
            .filter_map(|asset| core.control(chain, asset.id))
            .map(|number| core.accounts.row(number))
            .all(|control| control.debits == control.credits);
        ensure(core.is_unused(chain) && is_even, RegistryConflict)?;
        // A chain that cannot be told, or a group on its way, would keep the old count of chains.
        let can_follow = |it| core.is_unused(it) || core.knows_recovery(it);
        ensure(core.active_chains().into_iter().all(can_follow), StatusConflict)?;
        ensure(core.ordered_group().is_none(), StatusConflict)?;

        let plan = core.shape.plan.change();
        plan.step = None;
        plan.moves.iter_mut().for_each(|order| order.ranges.retain(|it| it.chain != chain));
        plan.outdated.retain(|it| *it != chain);
        core.forget_confirmation(chain);
        core.end_joining(chain, ChainStatus::Cancelled);
        let lost = core.lost.change();
        lost.given_up.push(chain);
        lost.told.clear();
        self.clearing.take_back(core, chain);
        Ok(())
    }
}

impl Core {
    /// Whether the peer takes the notices about lost chains and paused assets.
    pub(crate) fn knows_recovery(&self, peer: ChainId) -> bool {
        u64::from(self.peer_rules(peer)) >= RULES_WITH_RECOVERY
    }

    /// The active chains outside `told` that can be sent such a notice now.
    pub(crate) fn chains_to_tell(&self, told: &[ChainId]) -> Vec<ChainId> {
        let mut chains = self.active_chains();
        chains.retain(|it| {
            !told.contains(it) && self.knows_recovery(*it) && self.channels.can_send_request(*it)
        });
        chains
    }

    pub(super) fn send_given_up(&mut self) {
        if self.lost.get().given_up.is_empty() {
            return;
        }
        for chain in self.chains_to_tell(&self.lost.get().told) {
            let notice = (self.lost.get().given_up.clone(), self.active_count());
            self.channels.send(chain, ShapeMessage::GivenUp(notice).into());
            self.lost.change().told.push(chain);
        }
    }

    pub(super) fn learn_given_up(
        &mut self,
        (chains, active): (Vec<ChainId>, u64),
    ) -> Result<(), RuleBroken> {
        let is_possible = active >= 2
            && chains.starts_with(&self.lost.get().given_up)
            && chains.iter().all(|it| ![self.rules.chain, self.rules.hf_chain].contains(it));
        if !is_possible {
            return Err(RuleBroken("chains that cannot be given up"));
        }
        self.lost.change().given_up = chains;
        let slots = self.shape.slots.change();
        slots.chains_needed = slots.chains_needed.min(active);
        Ok(())
    }

    /// From now on the chain may have accounts, and cannot be given up.
    pub(super) fn note_used(&mut self, chain: ChainId) {
        if self.rules.version.cancels_lost_chains && self.is_unused(chain) {
            self.lost.change().used.push(chain);
        }
    }

    /// Runs at the upgrade. Earlier rules kept no record, so in doubt a chain counts as used.
    pub(crate) fn find_used_chains(&mut self) {
        if self.shape.plan.get().steps_started == 0 {
            return;
        }
        for chain in self.rules.user_chains.clone() {
            let may_be_drained = self.shape.status(chain) == Some(ChainStatus::Active)
                && self.channels.received(chain) >= MESSAGES_OF_DRAINED_MIN;
            if may_be_drained
                || self.rules.routes.user_chains().contains(&chain)
                || self.ordered_group().is_some_and(|group| group.slots.chain == chain)
            {
                self.note_used(chain);
            }
        }
    }

    pub(crate) fn is_unused(&self, chain: ChainId) -> bool {
        self.shape.status(chain).is_some() && !self.lost.get().used.contains(&chain)
    }

    pub(super) fn ordered_group(&self) -> Option<Group> {
        self.shape.plan.get().step.filter(|it| it.phase == Phase::Ordered).map(|it| it.group)
    }
}
