//! After a restore, members cannot pay each other in an enforced asset that has an agent.
//!
//! The backup may have cover that was wired back since. So the pause lasts until the agent has entered
//! the lost wires. These are taken from the HF chain's own share. A member stays paused while that is
//! negative, because its shares and holds on the other chains then exceed its cover.

use tributary_chain::epoch::ShortId;
use tributary_types::payment::Payment;
use tributary_types::{AssetId, ChainId, InstitutionId, canonical};

use super::house::ClearingHouse;
use super::{Tallies, of_asset};
use crate::ledger::Ledger;
use crate::limits::CLEARING_MEMBERS_MAX;
use crate::resharding::ShapeMessage;
use crate::state::Core;
use crate::state::parts::Optional;

/// An asset, and the member that cannot pay others in it. `None` stands for all members.
type Payer = (AssetId, Option<InstitutionId>);

#[derive(Debug, Clone, Default)]
pub(crate) struct Pause {
    /// From the start of an epoch until its first list, all such assets are paused.
    pub(super) awaits_list: bool,
    /// That of the list.
    epoch: Option<ShortId>,
    payers: Vec<Payer>,
    /// On the HF chain: those that were sent the list.
    told: Vec<ChainId>,
}
canonical!(Pause {
    awaits_list: bool,
    epoch: Option<ShortId>,
    payers: Vec<Payer>,
    told: Vec<ChainId>,
});

impl Optional for Pause {
    fn is_absent(&self) -> bool {
        !self.awaits_list && self.epoch.is_none()
    }
}

impl Ledger {
    /// Who cannot pay other members in which asset, by the HF chain's last list. `None` means all.
    #[must_use]
    pub fn paused_payers(&self) -> &[(AssetId, Option<InstitutionId>)] {
        &self.core.tallies.pause.get().payers
    }

    /// Whether a restore keeps this member from paying others on this chain.
    #[must_use]
    pub fn is_payer_paused(&self, asset: AssetId, member: InstitutionId) -> bool {
        self.core.tallies.is_in_pause((asset, Some(member)))
    }
}

impl Tallies {
    #[inline(always)]
    pub(super) fn is_paused(&self, payment: &Payment) -> bool {
        self.has_pause() && self.is_in_pause((payment.asset, Some(payment.debit.institution())))
    }

    #[inline(always)]
    fn has_pause(&self) -> bool {
        let pause = self.pause.get();
        pause.awaits_list || !pause.payers.is_empty()
    }

    #[cold]
    fn is_in_pause(&self, (asset, member): Payer) -> bool {
        let Pause { awaits_list, payers, .. } = self.pause.get();
        (*awaits_list || payers.contains(&(asset, None)) || payers.contains(&(asset, member)))
            && self.can_pause(asset)
    }

    fn can_pause(&self, asset: AssetId) -> bool {
        self.scheme(asset).is_some_and(|it| it.is_enforced && it.backing.agent().is_some())
    }
}

impl Core {
    /// An epoch begins. An HF chain with older rules would never send the list.
    pub(crate) fn pause_clearing(&mut self) {
        let hf_chain = self.rules.hf_chain;
        if self.rules.version.pauses_clearing
            && (self.rules.chain == hf_chain || self.knows_recovery(hf_chain))
        {
            self.tallies.pause.change().awaits_list = true;
        }
    }

    /// A list of another epoch has waited in its channel across a restore.
    pub(crate) fn learn_pause(&mut self, epoch: ShortId, payers: Vec<Payer>) {
        if self.epochs().present() == Some(epoch) {
            *self.tallies.pause.change() = Pause { epoch: Some(epoch), payers, ..Pause::default() };
        }
    }
}

impl ClearingHouse {
    pub(super) fn publish_pause(&self, core: &mut Core) {
        let epoch = core.rules.version.pauses_clearing.then(|| core.epochs().present());
        let Some(epoch) = epoch.flatten() else { return };
        let (before, payers) = (core.tallies.pause.get(), self.payers_to_pause(core));
        if before.epoch != Some(epoch) || before.payers != payers {
            core.learn_pause(epoch, payers.clone());
        }
        for chain in core.chains_to_tell(&core.tallies.pause.get().told) {
            core.channels.send(chain, ShapeMessage::Paused((epoch, payers.clone())).into());
            core.tallies.pause.change().told.push(chain);
        }
    }

    fn payers_to_pause(&self, core: &Core) -> Vec<Payer> {
        let mut payers = Vec::new();
        for scheme in self.schemes.rows() {
            let asset = scheme.asset.id;
            if core.tallies.can_pause(asset) && core.awaits_wires(scheme) {
                payers.push((asset, None));
            } else if core.tallies.has_pause() {
                let short: Vec<_> = (self.accounts.range(of_asset(asset)))
                    .map(|(_, account)| (asset, account.holder))
                    .filter(|it| core.own_share(asset, it.1) < 0 && core.tallies.is_in_pause(*it))
                    .collect();
                // The list must fit one message.
                let fits = short.is_empty() || payers.len() < CLEARING_MEMBERS_MAX;
                payers.extend(if fits { short } else { vec![(asset, None)] });
            }
        }
        payers
    }
}
