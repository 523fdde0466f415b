//! The HF chain's books of clearing, and how it takes the reports of all chains, its own too.

use std::collections::BTreeSet;

use tributary_types::{AssetId, BlockHeight, ChainId, Hash, TimeMs, canonical};

use super::reporting::PositionReport;
use super::shares::{Demand, HeadroomSample};
use super::tally::{Tally, Turnover};
use super::{ClearingEntry, Holder, Scheme, of_asset};
use crate::collections::hashed::Hashed;
use crate::collections::keyed::{Keyed, KeyedList};
use crate::execute::block::Block;
use crate::limits::CLEARING_TOTAL_MAX;
use crate::refusal::RuleBroken;
use crate::state::Core;

/// Most payments that one chain can report for one institution: 28,000 years at 10,000 a second.
const PAYMENTS_MAX: u64 = 1 << 53;

#[derive(Debug, Clone)]
pub(crate) struct ClearingHouse {
    pub(crate) schemes: KeyedList<Scheme>,
    pub(crate) accounts: KeyedList<ClearingAccount>,
    pub(crate) journal: KeyedList<ClearingEntry>,
    pub(crate) chains: Hashed<ClearingChains>,
    /// Each [`ClearingAccount::due`] with its row number.
    pub(crate) due: BTreeSet<(TimeMs, u32)>,
    /// The schemes whose window closes at the end of the current block.
    pub(crate) closing: BTreeSet<u32>,
    /// As of the last commit: the hash of the last statements, which a proof needs.
    pub(crate) statements: Hash,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct ClearingChains {
    /// Those that need shares, because they have slots or are about to get some.
    pub(super) serving: Vec<ChainId>,
    /// Those whose blocks before the count have been entered.
    pub(super) opened: Vec<(ChainId, BlockHeight)>,
}
canonical!(ClearingChains { serving: Vec<ChainId>, opened: Vec<(ChainId, BlockHeight)> });

/// One holder of one asset, on all chains together.
#[derive(Debug, Clone, Default)]
pub(crate) struct ClearingAccount {
    pub(super) asset: AssetId,
    pub(super) holder: Holder,
    pub(super) cover: i128,
    /// The position from before the count.
    pub(super) opening: i128,
    /// What it has paid the agent for windows, less what was released to it.
    pub(super) settled: i128,
    /// What the next window adds to its payments.
    pub(super) carried: i128,
    /// Its turnover in all closed windows.
    pub(super) closed: Turnover,
    /// Ascending by chain.
    pub(super) chains: Vec<ChainShare>,
    /// The block time from which its shares must be looked at again.
    pub(super) due: Option<TimeMs>,
    /// When the journal last said that its headroom is low, unless that is taken back.
    pub(super) warned: Option<TimeMs>,
    pub(super) samples: Vec<HeadroomSample>,
}
canonical!(ClearingAccount {
    asset: AssetId,
    holder: Holder,
    cover: i128,
    opening: i128,
    settled: i128,
    carried: i128,
    closed: Turnover,
    chains: Vec<ChainShare>,
    due: Option<TimeMs>,
    warned: Option<TimeMs>,
    samples: Vec<HeadroomSample>,
});

/// As the chain has last reported it.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct ChainShare {
    pub(super) chain: ChainId,
    pub(super) turnover: Turnover,
    pub(super) reserved: i128,
    pub(super) share: i128,
    /// When the unanswered order was sent, and what it adds.
    pub(super) order: Option<(TimeMs, i128)>,
    pub(super) recent_use: i128,
    pub(super) demand: Option<Demand>,
}
canonical!(ChainShare {
    chain: ChainId,
    turnover: Turnover,
    reserved: i128,
    share: i128,
    order: Option<(TimeMs, i128)>,
    recent_use: i128,
    demand: Option<Demand>,
});

impl Keyed for ClearingAccount {
    type Key = (AssetId, Holder);
    const PER_PAGE: u32 = 16;

    fn keys(&self) -> impl IntoIterator<Item = Self::Key> {
        [(self.asset, self.holder)]
    }
}

impl Default for ClearingHouse {
    fn default() -> Self {
        let (schemes, accounts, journal, due, closing, statements) = Default::default();
        Self {
            schemes,
            accounts,
            journal,
            chains: Hashed::new(ClearingChains::default()),
            due,
            closing,
            statements,
        }
    }
}

impl ClearingHouse {
    pub(super) fn end_block(&mut self, core: &mut Core, block: &Block) {
        self.publish_pause(core);
        if self.schemes.count() == 0 {
            return;
        }
        for place in 0..core.tallies.reporting.get().schemes.len() {
            if core.tallies.reporting.get().schemes[place].due.is_some() {
                let own = core.take_report(place, block);
                self.apply_report(core, own, block.time);
            }
        }
        let serving = core.serving_chains();
        if serving != self.chains.get().serving {
            self.chains.change().serving = serving;
            (0..self.accounts.count()).for_each(|number| self.set_due(number, Some(block.time)));
        }
        self.spread_headroom(core, block.time);
        for scheme in 0..self.schemes.count() {
            self.complete_enforcement(core, scheme, block.time);
            self.close_if_due(core, scheme, block.time);
        }
    }

    /// The block time from which an empty block has an effect.
    pub(crate) fn next_due(&self, core: &Core) -> Option<TimeMs> {
        if core.tallies.pause.get().awaits_list {
            return Some(TimeMs::default());
        }
        let closings = self.schemes.rows().iter().filter_map(|it| it.next_closing);
        closings.chain(self.due.first().map(|(time, _)| *time)).min()
    }

    pub(crate) fn derive_due(&mut self) {
        self.due = self
            .accounts
            .rows()
            .iter()
            .zip(0..)
            .filter_map(|(it, number)| Some((it.due?, number)))
            .collect();
    }

    /// # Errors
    /// [`RuleBroken`]. Then nothing is changed.
    pub(crate) fn receive_report(
        &mut self,
        core: &mut Core,
        source: ChainId,
        report: PositionReport,
        time: TimeMs,
    ) -> Result<(), RuleBroken> {
        let PositionReport { asset, progress, rows } = &report;
        let scheme =
            core.tallies.scheme(*asset).ok_or(RuleBroken("malformed message about the shape"))?;
        let is_known = |row: &Tally| {
            row.asset == *asset
                && scheme.limits(row.holder)
                && core.is_active(source)
                && row.holder.is_none_or(|it| core.registry.get().institution(it).is_some())
        };
        if progress.chain != source
            || !rows.is_sorted_by(|a, b| a.holder < b.holder)
            || !rows.iter().all(is_known)
        {
            return Err(RuleBroken("report about shares that the chain cannot have"));
        }
        let growth = rows
            .iter()
            .try_fold(Turnover::default(), |sum, row| sum.plus(self.growth(core, source, row)?));
        let growth = growth.ok_or(RuleBroken("report with an impossible total"))?;
        if scheme.backing.agent().is_some()
            && (growth.net() != 0 || growth.payments_made != growth.payments_received)
        {
            return Err(RuleBroken("report whose positions do not sum to zero"));
        }
        self.apply_report(core, report, time);
        Ok(())
    }

    /// `None` if the row cannot follow the last one.
    fn growth(&self, core: &Core, source: ChainId, row: &Tally) -> Option<Turnover> {
        let account = self.accounts.get(&(row.asset, row.holder));
        let last = account
            .and_then(|it| it.chains.iter().find(|it| it.chain == source))
            .copied()
            .unwrap_or_default();
        let Turnover { paid, received, payments_made, payments_received } = row.turnover;
        let wanted = row.wanted.into_iter().flat_map(|it| [it.smallest, it.largest, it.sum]);
        let sizes =
            [paid.get(), received.get(), row.share.unsigned_abs(), row.reserved.unsigned_abs()];
        let fits = |returned| {
            returned == 0 || core.own_share(row.asset, row.holder) <= CLEARING_TOTAL_MAX << 10
        };
        let is_possible = sizes.iter().all(|it| *it <= CLEARING_TOTAL_MAX.unsigned_abs())
            && wanted.chain(row.returned).all(|it| (0..=CLEARING_TOTAL_MAX).contains(&it))
            && payments_made.max(payments_received) <= PAYMENTS_MAX
            && row.returned.is_none_or(|returned| {
                last.order.is_some_and(|(_, added)| added == 0 || returned == 0) && fits(returned)
            });
        row.turnover.since(last.turnover).filter(|_| is_possible)
    }

    fn apply_report(&mut self, core: &mut Core, report: PositionReport, time: TimeMs) {
        let PositionReport { asset, progress, rows } = report;
        let scheme = self.schemes.find(&asset).expect("the HF chain follows only its own schemes");
        for row in rows {
            let number = self.number_of(asset, row.holder);
            let account = self.accounts.row_mut(number);
            account.note_use(progress.chain, &row);
            let known = account.chain_mut(progress.chain);
            (known.turnover, known.reserved, known.share) = (row.turnover, row.reserved, row.share);
            if let Some(returned) = row.returned {
                known.order = None;
                core.tallies.change(asset, row.holder).share += returned;
            }
            if let Some(wanted) = row.wanted {
                account.note_refusals(core, progress.chain, wanted, time);
            }
            if row.holder.is_none() {
                let (scheme, all) = (self.schemes.row_mut(scheme), account.turnover());
                (scheme.issued, scheme.redeemed) = (all.paid, all.received);
            }
            self.set_due(number, Some(time));
        }
        let chains = &mut self.schemes.row_mut(scheme).chains;
        match chains.binary_search_by_key(&progress.chain, |it| it.chain) {
            Ok(place) => chains[place] = progress,
            Err(place) => {
                chains.insert(place, progress);
                let all: Vec<_> =
                    self.accounts.range(of_asset(asset)).map(|(number, _)| number).collect();
                all.into_iter().for_each(|number| self.set_due(number, Some(time)));
            }
        }
    }

    /// A missing account is added.
    pub(super) fn number_of(&mut self, asset: AssetId, holder: Holder) -> u32 {
        let known = self.accounts.find(&(asset, holder));
        known.unwrap_or_else(|| {
            self.accounts.push(ClearingAccount { asset, holder, ..ClearingAccount::default() })
        })
    }

    pub(super) fn account_mut(&mut self, asset: AssetId, holder: Holder) -> &mut ClearingAccount {
        let number = self.number_of(asset, holder);
        self.accounts.row_mut(number)
    }

    pub(super) fn set_due(&mut self, number: u32, due: Option<TimeMs>) {
        if let Some(before) = std::mem::replace(&mut self.accounts.row_mut(number).due, due) {
            self.due.remove(&(before, number));
        }
        self.due.extend(due.map(|time| (time, number)));
    }
}

impl ClearingAccount {
    pub(super) fn turnover(&self) -> Turnover {
        let sum = self.chains.iter().try_fold(Turnover::default(), |sum, it| sum.plus(it.turnover));
        sum.expect("the totals of a report are limited")
    }

    /// By the last reports.
    pub(super) fn headroom(&self, core: &Core) -> i128 {
        let others = self.chains.iter().filter(|it| it.chain != core.rules.chain);
        core.own_share(self.asset, self.holder) + others.map(ChainShare::expected).sum::<i128>()
    }

    pub(super) fn chain_mut(&mut self, chain: ChainId) -> &mut ChainShare {
        let place =
            self.chains.binary_search_by_key(&chain, |it| it.chain).unwrap_or_else(|place| {
                self.chains.insert(place, ChainShare { chain, ..ChainShare::default() });
                place
            });
        &mut self.chains[place]
    }
}

impl ChainShare {
    /// With what is on its way there.
    pub(super) fn expected(&self) -> i128 {
        self.share + self.order.map_or(0, |(_, added)| added)
    }
}

impl Core {
    pub(super) fn own_share(&self, asset: AssetId, holder: Holder) -> i128 {
        self.tallies.rows.get(&(asset, holder)).map_or(0, |row| row.share)
    }
}
