//! The HF chain's books of an asset, and what the members decide about it.

use std::collections::BTreeMap;

use tributary_chain::clearing::{Backing, ClearingChange, Opening, OpeningPosition};
use tributary_chain::operation::{AssetEntry, RegistryChange};
use tributary_types::OutcomeCode::{
    AmountOverflow, InsufficientFunds, Malformed, NoHeadroom, RegistryConflict, StatusConflict,
    UnknownAsset,
};
use tributary_types::{AssetId, ChainId, TimeMs};

use super::agent::AgentBooks;
use super::{Figures, Party, Report, Scheme, require};
use crate::model::chain::{Chain, Refused};
use crate::model::choices::Choices;
use crate::model::difference::Difference;
use crate::model::growth::Note;

/// Largest supply, and largest sum in an opening position.
const SUM_MAX: u128 = 1 << 100;

#[derive(Debug, Clone, Default)]
pub(crate) struct Books {
    /// The last one of each chain. The HF chain's own is as of its last block.
    pub(super) reports: BTreeMap<ChainId, Report>,
    /// What each open order for a share has given.
    pub(super) unanswered: BTreeMap<(Party, ChainId), i128>,
    pub covered_since: Option<TimeMs>,
    pub agent: AgentBooks,
}

impl Books {
    pub fn reported(&self, party: Party) -> impl Iterator<Item = (ChainId, &Figures)> {
        self.reports.iter().filter_map(move |(chain, it)| Some((*chain, it.figures.get(&party)?)))
    }
}

impl Chain {
    pub(super) fn books(&mut self, asset: AssetId) -> &mut Books {
        self.clearing.books.entry(asset).or_default()
    }

    /// As far as the HF chain knows.
    pub(crate) fn headroom(&self, asset: AssetId, party: Party) -> i128 {
        let elsewhere = self.clearing.books.get(&asset).map_or(0, |books| {
            let others = books.reported(party).filter(|(chain, _)| *chain != self.id);
            let given = books.unanswered.iter().filter(|((of, _), _)| *of == party);
            others.map(|(_, it)| it.share).chain(given.map(|(_, amount)| *amount)).sum()
        });
        self.figures(asset, party).share + elsewhere
    }

    /// Headroom can leave the cluster only from the HF chain's own share.
    pub(super) fn check_withdrawal(
        &mut self,
        asset: AssetId,
        party: Party,
        amount: i128,
    ) -> Result<(), Refused> {
        if amount <= 0 {
            return Ok(());
        }
        require(amount <= self.headroom(asset, party), NoHeadroom)?;
        if amount > self.figures(asset, party).share {
            return self.tally(Err((NoHeadroom, "clearing: no headroom, until it is recalled")));
        }
        Ok(())
    }

    pub(crate) fn change_clearing(&mut self, change: &ClearingChange) -> Result<(), Refused> {
        match change {
            ClearingChange::AddAsset((asset, backing)) => {
                if !self.registry.check(&RegistryChange::Asset(asset.clone()))? {
                    let known = self.scheme_of(asset)?.map(|it| (it.backing, it.is_enforced));
                    return require(known == Some((*backing, true)), RegistryConflict);
                }
                self.set_backing(asset, *backing, true)?;
                self.books(asset.id).covered_since = Some(self.block.time);
                Ok(())
            }
            ClearingChange::SetBacking((asset, backing)) => {
                let is_new = self.scheme_of(asset)?.is_none();
                let issuer = if let Backing::Issuer((it, _)) = backing { Some(*it) } else { None };
                require(issuer == self.clearing.issuer(asset.id), RegistryConflict)?;
                require(!(is_new && self.is_refused_for_step(StatusConflict)), StatusConflict)?;
                self.set_backing(asset, *backing, self.clearing.is_enforced(asset.id))
            }
            ClearingChange::Enforce(asset) => self.enforce(asset),
            ClearingChange::EnterOpening(opening) => self.enter_opening(opening),
        }
    }

    fn scheme_of(&self, asset: &AssetEntry) -> Result<Option<&Scheme>, Refused> {
        require(self.registry.assets.get(&asset.id) == Some(asset), UnknownAsset)?;
        Ok(self.clearing.schemes.get(&asset.id))
    }

    fn set_backing(
        &mut self,
        asset: &AssetEntry,
        backing: Backing,
        is_enforced: bool,
    ) -> Result<(), Refused> {
        let parts = |backing| match backing {
            Backing::Agent(agent) => (agent, 0),
            Backing::Issuer((issuer, supply)) => (issuer, supply.get()),
        };
        let (named, supply) = parts(backing);
        let has_left = self.governance.successor_of(named).is_some();
        require(self.registry.institutions.contains_key(&named) && !has_left, Malformed)?;
        require(supply <= SUM_MAX, AmountOverflow)?;
        let before = self.clearing.schemes.get(&asset.id).map_or(0, |it| parts(it.backing).1);
        let less = before.cast_signed() - supply.cast_signed();
        self.check_withdrawal(asset.id, None, less)?;
        self.publish_scheme(asset, backing, is_enforced)?;
        self.clearing.row(asset.id, None).granted -= less;
        self.block.seen.extend((less > 0).then_some("clearing: supply lowered"));
        Ok(())
    }

    fn publish_scheme(
        &mut self,
        asset: &AssetEntry,
        backing: Backing,
        is_enforced: bool,
    ) -> Result<(), Refused> {
        let scheme =
            Scheme { asset: asset.clone(), backing, is_enforced, rules: self.version_in_notices() };
        self.announce(&Note::Scheme(scheme.clone()).into())?;
        self.take_scheme(&scheme);
        Ok(())
    }

    fn enforce(&mut self, asset: &AssetEntry) -> Result<(), Refused> {
        let &Scheme { backing, is_enforced, .. } =
            self.scheme_of(asset)?.ok_or(RegistryConflict)?;
        if is_enforced {
            return Ok(());
        }
        if !self.do_all_report(asset.id, |chain, it| {
            !it.needs_opening || self.clearing.opened.contains(&chain)
        }) {
            return self.tally(Err((StatusConflict, "clearing: not enforced, positions unknown")));
        }
        // The debt of a member's first payments may count only once they are reported.
        let counts = |party| {
            let books = self.clearing.books.get(&asset.id);
            books.is_some_and(|it| it.reported(party).any(|it| *it.1 != Figures::default()))
                || self.block.is_chosen(InsufficientFunds)
        };
        if self
            .parties_of(asset.id)
            .into_iter()
            .any(|it| self.headroom(asset.id, it) < 0 && counts(it))
        {
            return self
                .tally(Err((InsufficientFunds, "clearing: not enforced, too little cover")));
        }
        // The ledger judges whether a chain with a debt has been silent for too long.
        let mut shares = self.books(asset.id).reports.values().flat_map(|it| it.figures.values());
        if shares.any(|it| it.share < 0) && self.block.is_chosen(StatusConflict) {
            return self.tally(Err((StatusConflict, "clearing: not enforced, a chain is silent")));
        }
        self.publish_scheme(asset, backing, true)
    }

    /// Whether the HF chain and all active chains have reported this.
    fn do_all_report(&self, asset: AssetId, holds: impl Fn(ChainId, &Report) -> bool) -> bool {
        let mut active =
            self.channels.keys().chain([&self.id]).filter(|it| self.plan.is_active(**it));
        let last = |chain| self.clearing.books.get(&asset)?.reports.get(chain);
        active.all(|chain| last(chain).is_some_and(|it| holds(*chain, it)))
    }

    fn enter_opening(&mut self, Opening { chains, assets }: &Opening) -> Result<(), Refused> {
        let own = (self.id, self.current.counts_after);
        let are_known = chains.iter().all(|it| self.channels.contains_key(&it.0) || *it == own);
        let ascend = chains.windows(2).all(|it| it[0].0 < it[1].0)
            && assets.windows(2).all(|it| it[0].0.id < it[1].0.id);
        require(are_known && ascend && !chains.is_empty(), Malformed)?;
        require(chains.iter().all(|it| !self.clearing.opened.contains(&it.0)), RegistryConflict)?;
        let mut nets = Vec::new();
        for (asset, positions) in assets {
            require(self.scheme_of(asset)?.is_none_or(|it| !it.is_enforced), RegistryConflict)?;
            require(
                positions.windows(2).all(|it| it[0].institution < it[1].institution),
                Malformed,
            )?;
            for &OpeningPosition { institution, paid, received } in positions {
                require(self.registry.institutions.contains_key(&institution), Malformed)?;
                require(paid.get() <= SUM_MAX && received.get() <= SUM_MAX, Malformed)?;
                nets.push((
                    asset.id,
                    institution,
                    received.get().cast_signed() - paid.get().cast_signed(),
                ));
            }
            require(nets.iter().map(|it| it.2).sum::<i128>() == 0, Malformed)?;
        }
        self.clearing.opened.extend(chains.iter().map(|it| it.0));
        for (asset, member, net) in nets {
            self.books(asset).agent.member(member).carried += net;
            self.clearing.row(asset, Some(member)).granted += net;
            self.block.seen.push("clearing: opening position entered");
        }
        Ok(())
    }

    /// The HF chain's block ends, after its orders for shares.
    pub(crate) fn end_clearing(&mut self, choices: &Choices) -> Result<(), Difference> {
        for asset in self.clearing.schemes.keys().copied().collect::<Vec<_>>() {
            let own = self.report(asset, choices)?;
            self.take_report(self.id, own);
            let is_covered =
                |_, it: &Report| it.is_enforced && it.figures.values().all(|it| it.share >= 0);
            if self.books(asset).covered_since.is_none() && self.do_all_report(asset, is_covered) {
                self.books(asset).covered_since = Some(self.block.time);
                self.block.seen.push("clearing: an existing asset is covered");
            }
            self.close_if_due(asset);
        }
        Ok(())
    }
}
