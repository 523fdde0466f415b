//! The HF chain copies registry, chains and merchants to a joining chain, and announces changes.
//!
//! Nothing waits for a joining chain. If its outbox has no room for an announcement, its copy starts
//! again once the outbox is empty. Every message of a copy replaces what the chain had before.

use tributary_chain::operation::RegistryChange;
use tributary_chain::{Message, Outbox};
use tributary_routing::placement::PLACEMENT_RULES_MAX;
use tributary_types::{ChainId, OutcomeCode};

use super::ShapeMessage;
use crate::hf::HfChain;
use crate::limits::{
    ASSETS_MAX, CHAINS_MAX, INSTITUTIONS_MAX, OUTBOX_REQUESTS_MAX, RELEASED_MAX,
    RELEASED_OF_OWNER_MAX,
};
use crate::refusal::Refusal;
use crate::shape::{ChainStatus, Joining};
use crate::state::Core;

/// Merchants fill an outbox only this far, which leaves room for announcements.
const COPY_MESSAGES_MAX: usize = OUTBOX_REQUESTS_MAX / 4;
const _: () = assert!(
    6 + CHAINS_MAX
        + 2 * ASSETS_MAX
        + INSTITUTIONS_MAX
        + PLACEMENT_RULES_MAX
        + RELEASED_MAX
        + RELEASED_OF_OWNER_MAX
        < OUTBOX_REQUESTS_MAX
);

impl Core {
    /// Sends a message to every user chain. Sends nothing if the outbox of an active one is full.
    pub(crate) fn announce(&mut self, message: &Message) -> Result<(), Refusal> {
        let chains = self.active_chains();
        if !chains.iter().all(|chain| self.channels.can_send_request(*chain))
            || self.is_early_notice(message)
        {
            return Err(OutcomeCode::LimitReached.into());
        }
        self.announce_to(chains, message);
        Ok(())
    }

    /// Sends a message to these active chains, which have room for it, and to the joining ones.
    pub(crate) fn announce_to(&mut self, mut chains: Vec<ChainId>, message: &Message) {
        for place in 0..self.shape.plan.get().joining.len() {
            let Joining { chain, copied, .. } = self.shape.plan.get().joining[place];
            if copied.is_some() && self.channels.can_send_request(chain) {
                chains.push(chain);
            } else {
                let again = Joining { chain, copied: None, last_message: None };
                self.shape.plan.change().joining[place] = again;
            }
        }
        for chain in chains {
            self.channels.send(chain, message.clone());
        }
    }

    /// Whether this chain is joining, and may still get a charter as its next message. Until then it has
    /// the operator of the genesis. A relay can deliver the epochs alone, which come first.
    pub(crate) fn awaits_registry(&self) -> bool {
        !self.shape.keeps_floats()
            && self.channels.received(self.rules.hf_chain) <= u64::from(!self.epochs().is_empty())
    }

    pub(crate) fn joining_chains(&self) -> Vec<ChainId> {
        self.shape.plan.get().joining.iter().map(|joining| joining.chain).collect()
    }

    /// The user chains that may own slots.
    pub(crate) fn active_chains(&self) -> Vec<ChainId> {
        self.rules.user_chains.iter().copied().filter(|chain| self.is_active(*chain)).collect()
    }

    pub(crate) fn is_active(&self, chain: ChainId) -> bool {
        !self.is_given_up(chain)
            && self.shape.status(chain).is_none_or(|status| status == ChainStatus::Active)
    }

    pub(super) fn end_joining(&mut self, chain: ChainId, status: ChainStatus) {
        self.shape.plan.change().joining.retain(|joining| joining.chain != chain);
        for added in self.shape.added.change().iter_mut().filter(|added| added.id == chain) {
            added.status = status;
        }
    }

    fn copy_registry(&mut self, chain: ChainId) {
        self.send_epochs(chain);
        self.send_charter(chain);
        self.send_schemes(chain);
        let registry = self.registry.get();
        let chains = self.shape.added.get().iter().cloned().map(ShapeMessage::Chain);
        let placement = self.shape.placement.get().iter().cloned().map(ShapeMessage::Placement);
        let assets = registry.assets().cloned().map(RegistryChange::Asset);
        let institutions = registry.institutions().cloned().map(RegistryChange::Institution);
        let entries = assets.chain(institutions).map(Message::Registry);
        for message in chains.chain(placement).map(Message::from).chain(entries) {
            self.channels.send(chain, message);
        }
        self.send_compliance(chain);
    }
}

impl HfChain {
    pub(super) fn inform_joining_chains(&self, core: &mut Core) {
        for place in (0..core.shape.plan.get().joining.len()).rev() {
            let before = core.shape.plan.get().joining[place];
            let after @ Joining { chain, last_message, .. } = self.copy(core, before);
            let received = core.channels.outbox(chain).map_or(0, Outbox::acknowledged_sequence);
            if last_message.is_some_and(|last| last <= received)
                && core.channels.can_send_request(chain)
                && !core.governance.get().unapproved().contains(&chain)
            {
                // From here on the operator sets the limits on the chain itself.
                core.channels.send(chain, ShapeMessage::Limits(*core.rules.limits()).into());
                core.end_joining(chain, ChainStatus::Active);
                core.shape.plan.change().outdated.push(chain);
            } else if after != before {
                core.shape.plan.change().joining[place] = after;
            }
        }
    }

    /// Sends as much as the outbox has room for.
    fn copy(&self, core: &mut Core, mut joining: Joining) -> Joining {
        let chain = joining.chain;
        let waiting = |core: &Core| core.channels.outbox(chain).map_or(0, Outbox::len);
        if joining.copied.is_none() && waiting(core) == 0 {
            core.copy_registry(chain);
            joining.copied = Some(0);
        }
        let (Some(copied), None) = (&mut joining.copied, joining.last_message) else {
            return joining;
        };
        let (merchants, room) =
            (self.merchants.rows(), COPY_MESSAGES_MAX.saturating_sub(waiting(core)));
        for merchant in merchants.iter().skip(*copied as usize).take(room) {
            let notice = core.notice_of(merchant);
            core.channels.send(chain, Message::Merchant(notice));
            *copied += 1;
        }
        if *copied as usize == merchants.len() {
            joining.last_message = core.channels.outbox(chain).map(Outbox::sent_sequence);
        }
        joining
    }
}
