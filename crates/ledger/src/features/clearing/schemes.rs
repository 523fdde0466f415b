//! The members give an asset its agent or issuer, enter opening positions, and enforce the cover.

use serde::{Deserialize, Serialize};
use tributary_chain::clearing::{Backing, ClearingChange, Opening, OpeningPosition, Schedule};
use tributary_chain::epoch::ShortId;
use tributary_chain::operation::{AssetEntry, RegistryChange};
use tributary_types::OutcomeCode::{
    AmountOverflow, InsufficientFunds, LimitReached, Malformed, RegistryConflict, StatusConflict,
    UnknownAsset,
};
use tributary_types::{Amount, AssetId, BlockHeight, ChainId, TimeMs, canonical};

use super::house::ClearingHouse;
use super::{SchemeNotice, ensure, of_asset, signed};
use crate::collections::keyed::Keyed;
use crate::limits::{CLEARING_MEMBERS_MAX, PAID_TO_OTHERS_MAX};
use crate::refusal::Refusal;
use crate::resharding::ShapeMessage;
use crate::state::Core;

/// How an asset is limited and settled. Everyone may read it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Scheme {
    pub asset: AssetEntry,
    pub backing: Backing,
    /// Otherwise payments are only counted.
    pub is_enforced: bool,
    /// From this time on, every chain enforces it and no share is below zero.
    pub covered_since: Option<TimeMs>,
    /// The last report of each chain, ascending.
    pub chains: Vec<ChainProgress>,
    /// This and the next field are zero under an agent.
    pub issued: Amount,
    pub redeemed: Amount,
    /// The number of the last closed window.
    pub windows: u64,
    pub window_opened: TimeMs,
    pub schedule: Option<Schedule>,
    pub next_closing: Option<TimeMs>,
    /// While this is not the chain's epoch, the agent must enter the wires that a restore has lost.
    pub epoch: Option<ShortId>,
    /// How many it has in the journal.
    pub entries: u64,
}
canonical!(Scheme {
    asset: AssetEntry,
    backing: Backing,
    is_enforced: bool,
    covered_since: Option<TimeMs>,
    chains: Vec<ChainProgress>,
    issued: Amount,
    redeemed: Amount,
    windows: u64,
    window_opened: TimeMs,
    schedule: Option<Schedule>,
    next_closing: Option<TimeMs>,
    epoch: Option<ShortId>,
    entries: u64,
});

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ChainProgress {
    pub chain: ChainId,
    /// The report has all payments up to this block.
    pub height: BlockHeight,
    pub time: TimeMs,
    pub is_enforced: bool,
    /// Whether the asset had payments there before the count.
    pub has_uncounted: bool,
}
canonical!(ChainProgress {
    chain: ChainId,
    height: BlockHeight,
    time: TimeMs,
    is_enforced: bool,
    has_uncounted: bool,
});

impl Keyed for Scheme {
    type Key = AssetId;
    const PER_PAGE: u32 = 16;

    fn keys(&self) -> impl IntoIterator<Item = AssetId> {
        [self.asset.id]
    }
}

impl ClearingHouse {
    /// # Errors
    /// [`Refusal`]. Then no scheme, cover or position is changed.
    pub(crate) fn change(
        &mut self,
        core: &mut Core,
        change: &ClearingChange,
        time: TimeMs,
    ) -> Result<(), Refusal> {
        match change {
            ClearingChange::AddAsset((asset, backing)) => {
                if core.registry.get().check(&RegistryChange::Asset(asset.clone()))? {
                    return self.set_backing(core, asset, *backing, true, time);
                }
                let known = self.schemes.get(&asset.id);
                ensure(
                    known.is_some_and(|it| it.backing == *backing && it.is_enforced),
                    RegistryConflict,
                )
            }
            ClearingChange::SetBacking((asset, backing)) => {
                check_registered(core, asset)?;
                let known = self.schemes.get(&asset.id);
                ensure(
                    known.and_then(|it| it.backing.issuer()) == backing.issuer(),
                    RegistryConflict,
                )?;
                ensure(known.is_some() || !core.has_step(), StatusConflict)?;
                self.set_backing(
                    core,
                    asset,
                    *backing,
                    known.is_some_and(|it| it.is_enforced),
                    time,
                )
            }
            ClearingChange::Enforce(asset) => self.enforce(core, asset, time),
            ClearingChange::EnterOpening(opening) => self.enter_opening(core, opening),
        }
    }

    fn set_backing(
        &mut self,
        core: &mut Core,
        asset: &AssetEntry,
        backing: Backing,
        is_enforced: bool,
        time: TimeMs,
    ) -> Result<(), Refusal> {
        let (Backing::Agent(institution) | Backing::Issuer((institution, _))) = backing;
        ensure(
            core.registry.get().institution(institution).is_some() && !core.has_left(institution),
            Malformed,
        )?;
        ensure(core.registry.get().institutions().len() <= CLEARING_MEMBERS_MAX, LimitReached)?;
        ensure(supply(backing).get() <= PAID_TO_OTHERS_MAX.unsigned_abs(), AmountOverflow)?;
        let more = signed(supply(backing))
            - self.schemes.get(&asset.id).map_or(0, |it| signed(supply(it.backing)));
        if more < 0 {
            self.check_own_share(core, asset.id, None, -more)?;
        }
        core.announce_scheme(asset, backing, is_enforced)?;
        if more != 0 {
            self.change_own_share(core, asset.id, None, more);
        }
        if let Some(known) = self.schemes.find(&asset.id) {
            self.schemes.row_mut(known).backing = backing;
            return Ok(());
        }
        self.schemes.push(Scheme {
            asset: asset.clone(),
            backing,
            is_enforced,
            covered_since: is_enforced.then_some(time),
            chains: Vec::new(),
            issued: Amount::ZERO,
            redeemed: Amount::ZERO,
            windows: 0,
            window_opened: time,
            schedule: None,
            next_closing: None,
            epoch: core.epochs().present(),
            entries: 0,
        });
        Ok(())
    }

    fn enforce(
        &mut self,
        core: &mut Core,
        asset: &AssetEntry,
        time: TimeMs,
    ) -> Result<(), Refusal> {
        check_registered(core, asset)?;
        let number = self.schemes.find(&asset.id).ok_or(RegistryConflict)?;
        let scheme = self.schemes.row(number);
        if scheme.is_enforced {
            return Ok(());
        }
        ensure(
            scheme.holds_for_all(core, |it| !it.has_uncounted || self.is_opened(it.chain)),
            StatusConflict,
        )?;
        ensure(
            self.accounts.range(of_asset(asset.id)).all(|(_, it)| it.headroom(core) >= 0),
            InsufficientFunds,
        )?;
        // Other chains could spend the cover that a silent one still needs for its debt.
        let shares = self.accounts.range(of_asset(asset.id)).flat_map(|(_, it)| &it.chains);
        ensure(
            shares.filter(|it| it.expected() < 0).all(|it| it.answers(core, time)),
            StatusConflict,
        )?;
        core.announce_scheme(asset, scheme.backing, true)?;
        self.schemes.row_mut(number).is_enforced = true;
        Ok(())
    }

    /// A member can still pay beyond its cover while the order to enforce is on its way.
    pub(super) fn complete_enforcement(&mut self, core: &Core, number: u32, time: TimeMs) {
        let scheme = self.schemes.row(number);
        if scheme.covered_since.is_none()
            && scheme.is_enforced
            && scheme.holds_for_all(core, |it| it.is_enforced)
            && self
                .accounts
                .range(of_asset(scheme.asset.id))
                .all(|(_, it)| it.chains.iter().all(|it| it.share >= 0))
        {
            self.schemes.row_mut(number).covered_since = Some(time);
        }
    }

    fn enter_opening(
        &mut self,
        core: &mut Core,
        Opening { chains, assets }: &Opening,
    ) -> Result<(), Refusal> {
        let own = (core.rules.chain, core.tallies.reporting.get().counts_after);
        ensure(
            !chains.is_empty()
                && chains.is_sorted_by(|a, b| a.0 < b.0)
                && chains.iter().all(|it| *it == own || core.rules.user_chains.contains(&it.0))
                && assets.is_sorted_by(|a, b| a.0.id < b.0.id),
            Malformed,
        )?;
        ensure(!chains.iter().any(|(chain, _)| self.is_opened(*chain)), RegistryConflict)?;
        let net = |it: &OpeningPosition| signed(it.received) - signed(it.paid);
        for (asset, positions) in assets {
            check_registered(core, asset)?;
            ensure(self.schemes.get(&asset.id).is_none_or(|it| !it.is_enforced), RegistryConflict)?;
            let is_possible = |it: &OpeningPosition| {
                core.registry.get().institution(it.institution).is_some()
                    && it.paid.max(it.received).get() <= PAID_TO_OTHERS_MAX.unsigned_abs()
            };
            let is_sound = positions.is_sorted_by(|a, b| a.institution < b.institution)
                && positions.iter().all(is_possible);
            ensure(is_sound && positions.iter().map(net).sum::<i128>() == 0, Malformed)?;
        }
        self.chains.change().opened.extend(chains);
        for (asset, positions) in assets {
            for position in positions {
                let account = self.account_mut(asset.id, Some(position.institution));
                account.opening += net(position);
                account.carried += net(position);
                self.change_own_share(core, asset.id, Some(position.institution), net(position));
            }
        }
        Ok(())
    }

    fn is_opened(&self, chain: ChainId) -> bool {
        self.chains.get().opened.iter().any(|it| it.0 == chain)
    }
}

impl Scheme {
    /// Whether the HF chain and every active chain have sent such a report.
    fn holds_for_all(&self, core: &Core, holds: impl Fn(&ChainProgress) -> bool) -> bool {
        let mut all = core.active_chains().into_iter().chain([core.rules.chain]);
        all.all(|chain| self.chains.iter().any(|it| it.chain == chain && holds(it)))
    }
}

impl Core {
    /// All rows of an asset must fit one report.
    pub(crate) fn check_room_for_institution(&self) -> Result<(), Refusal> {
        let has_room = self.registry.get().institutions().len() < CLEARING_MEMBERS_MAX;
        ensure(has_room || self.tallies.reporting.get().schemes.is_empty(), LimitReached)
    }

    fn announce_scheme(
        &mut self,
        asset: &AssetEntry,
        backing: Backing,
        is_enforced: bool,
    ) -> Result<(), Refusal> {
        let notice = SchemeNotice {
            asset: asset.clone(),
            backing,
            is_enforced,
            rules: self.rules.version_in_notices(),
        };
        self.announce(&ShapeMessage::Scheme(notice.clone()).into())?;
        self.follow_scheme(notice);
        Ok(())
    }
}

const fn supply(backing: Backing) -> Amount {
    if let Backing::Issuer((_, supply)) = backing { supply } else { Amount::ZERO }
}

fn check_registered(core: &Core, asset: &AssetEntry) -> Result<(), Refusal> {
    ensure(core.registry.get().asset(asset.id) == Some(asset), UnknownAsset)
}
