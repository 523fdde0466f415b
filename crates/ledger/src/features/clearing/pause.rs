//! After a restore, members cannot pay each other in an enforced asset that has an agent.
//!
//! The backup may have cover that was wired back since. So the pause lasts until the agent has entered
//! the lost wires, and the HF chain has recalled the shares that these leave without cover.

use tributary_chain::epoch::ShortId;
use tributary_types::{AssetId, ChainId, canonical};

use super::house::ClearingHouse;
use super::{Scheme, Tallies, of_asset};
use crate::ledger::Ledger;
use crate::resharding::ShapeMessage;
use crate::state::Core;
use crate::state::parts::Optional;

#[derive(Debug, Clone, Default)]
pub(crate) struct Pause {
    /// From the start of an epoch until its first list, all such assets are paused.
    pub(super) awaits_list: bool,
    /// That of the list.
    epoch: Option<ShortId>,
    assets: Vec<AssetId>,
    /// On the HF chain: those that were sent the list.
    told: Vec<ChainId>,
}
canonical!(Pause {
    awaits_list: bool,
    epoch: Option<ShortId>,
    assets: Vec<AssetId>,
    told: Vec<ChainId>,
});

impl Optional for Pause {
    fn is_absent(&self) -> bool {
        !self.awaits_list && self.epoch.is_none()
    }
}

impl Ledger {
    /// The assets in which members cannot pay each other, by the HF chain's last list.
    #[must_use]
    pub fn paused_assets(&self) -> &[AssetId] {
        &self.core.tallies.pause.get().assets
    }
}

impl Tallies {
    #[inline(always)]
    pub(super) fn is_paused(&self, asset: AssetId) -> bool {
        let pause = self.pause.get();
        (pause.awaits_list || !pause.assets.is_empty()) && self.is_in_pause(asset)
    }

    #[cold]
    fn is_in_pause(&self, asset: AssetId) -> bool {
        let pause = self.pause.get();
        (pause.awaits_list || pause.assets.contains(&asset))
            && self.scheme(asset).is_some_and(|it| it.is_enforced && it.backing.agent().is_some())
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
    pub(crate) fn learn_pause(&mut self, epoch: ShortId, assets: Vec<AssetId>) {
        if self.epochs().present() == Some(epoch) {
            *self.tallies.pause.change() = Pause { epoch: Some(epoch), assets, ..Pause::default() };
        }
    }
}

impl ClearingHouse {
    pub(super) fn publish_pause(&self, core: &mut Core) {
        let epoch = core.rules.version.pauses_clearing.then(|| core.epochs().present());
        let Some(epoch) = epoch.flatten() else { return };
        let paused = self.schemes.rows().iter().filter(|it| self.needs_pause(core, it));
        let assets: Vec<_> = paused.map(|it| it.asset.id).collect();
        let before = core.tallies.pause.get();
        if before.epoch != Some(epoch) || before.assets != assets {
            core.learn_pause(epoch, assets.clone());
        }
        for chain in core.chains_to_tell(&core.tallies.pause.get().told) {
            core.channels.send(chain, ShapeMessage::Paused((epoch, assets.clone())).into());
            core.tallies.pause.change().told.push(chain);
        }
    }

    fn needs_pause(&self, core: &Core, scheme: &Scheme) -> bool {
        let asset = scheme.asset.id;
        scheme.is_enforced && scheme.backing.agent().is_some() && core.awaits_wires(scheme)
            || core.tallies.is_paused(asset) && self.awaits_recall(core, asset)
    }

    /// Whether a user chain could spend cover that a lost wire has taken from the HF chain's share.
    fn awaits_recall(&self, core: &Core, asset: AssetId) -> bool {
        let accounts = self.accounts.range(of_asset(asset)).map(|(_, account)| account);
        accounts
            .filter(|account| core.own_share(asset, account.holder) < 0)
            .flat_map(|account| &account.chains)
            .any(|it| it.chain != core.rules.chain && core.is_active(it.chain) && it.expected() > 0)
    }
}
