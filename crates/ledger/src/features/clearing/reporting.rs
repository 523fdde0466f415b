//! A chain follows the HF chain's schemes and orders, and reports its counts.
//!
//! A report has all changed rows of one asset as of the end of a block, so its positions sum to zero. It
//! goes at once if a share runs low or an order needs its answer, and otherwise once in a settlement interval.

use tributary_chain::Outbox;
use tributary_chain::clearing::Backing;
use tributary_chain::operation::{AssetEntry, RegistryChange};
use tributary_chain::set_rules::SetRules;
use tributary_chain::shape::SHAPE_MESSAGE_BYTES_MAX;
use tributary_types::{AssetId, BlockHeight, ChainId, TimeMs, canonical, canonical_enum};

use super::tally::Tally;
use super::{ChainProgress, Holder, of_asset};
use crate::execute::block::Block;
use crate::limits::{CLEARING_MEMBERS_MAX, CLEARING_TOTAL_MAX};
use crate::refusal::RuleBroken;
use crate::resharding::ShapeMessage;
use crate::rules_version::{RULES_OF_THIRD_RELEASE, RULES_WITH_CLEARING};
use crate::state::Core;

/// With so many unacknowledged reports, or rows in them, a chain sends no further one.
const REPORTS_MAX: usize = 256;
const REPORTED_ROWS_MAX: u64 = 4_096;
const _: () = assert!((CLEARING_MEMBERS_MAX + 1) * size_of::<Tally>() < SHAPE_MESSAGE_BYTES_MAX);

/// What all chains know of a scheme. It also registers the asset, so no chain has one without the other.
#[derive(Debug, Clone)]
pub(crate) struct SchemeNotice {
    pub(super) asset: AssetEntry,
    pub(super) backing: Backing,
    pub(super) is_enforced: bool,
    /// The HF chain's version of the rules, for a chain that does not count yet.
    pub(super) rules: u64,
}
canonical!(SchemeNotice { asset: AssetEntry, backing: Backing, is_enforced: bool, rules: u64 });

#[derive(Debug, Clone)]
pub(crate) struct PositionReport {
    pub(super) asset: AssetId,
    pub(super) progress: ChainProgress,
    /// Ascending by holder.
    pub(super) rows: Vec<Tally>,
}
canonical!(PositionReport { asset: AssetId, progress: ChainProgress, rows: Vec<Tally> });

/// A chain has at most one unanswered order for each share.
#[derive(Debug, Clone)]
pub(crate) struct ShareOrders {
    pub(super) asset: AssetId,
    pub(super) orders: Vec<(Holder, ShareOrder)>,
}
canonical!(ShareOrders { asset: AssetId, orders: Vec<(Holder, ShareOrder)> });

#[derive(Debug, Clone, Copy)]
pub(super) enum ShareOrder {
    Add(i128),
    /// The chain returns all above this amount.
    Keep(i128),
}
canonical_enum!(ShareOrder, "order for a share", {
    1 => Add(i128),
    2 => Keep(i128),
});

#[derive(Debug, Clone, Default)]
pub(crate) struct Reporting {
    /// The last block that was not counted.
    pub(super) counts_after: BlockHeight,
    /// The assets that institutions may have paid each other until then.
    pub(super) uncounted: Vec<AssetId>,
    /// Ascending by asset.
    pub(super) schemes: Vec<FollowedScheme>,
    /// For each report: the number of its message, and how many rows it has.
    pub(super) unacknowledged: Vec<(u64, u64)>,
}
canonical!(Reporting {
    counts_after: BlockHeight,
    uncounted: Vec<AssetId>,
    schemes: Vec<FollowedScheme>,
    unacknowledged: Vec<(u64, u64)>,
});

#[derive(Debug, Clone)]
pub(super) struct FollowedScheme {
    pub(super) notice: SchemeNotice,
    /// Row numbers.
    pub(super) unreported: Vec<u32>,
    pub(super) reported: TimeMs,
    pub(super) reported_height: BlockHeight,
    /// The block time from which the next report is due.
    pub(super) due: Option<TimeMs>,
}
canonical!(FollowedScheme {
    notice: SchemeNotice,
    unreported: Vec<u32>,
    reported: TimeMs,
    reported_height: BlockHeight,
    due: Option<TimeMs>,
});

impl SchemeNotice {
    /// An agent's scheme limits the institutions, and an issuer's scheme limits the supply.
    pub(super) const fn limits(&self, holder: Holder) -> bool {
        self.backing.agent().is_some() == holder.is_some()
    }
}

impl Reporting {
    pub(crate) const fn has_schemes(&self) -> bool {
        !self.schemes.is_empty()
    }

    pub(super) fn place_of(&self, asset: AssetId) -> Result<usize, usize> {
        self.schemes.binary_search_by_key(&asset, |it| it.notice.asset.id)
    }
}

impl Core {
    pub(crate) fn learn_scheme(
        &mut self,
        notice: SchemeNotice,
        block: &mut Block,
    ) -> Result<(), RuleBroken> {
        if !self.rules.version.has_clearing {
            if !(RULES_WITH_CLEARING..=RULES_OF_THIRD_RELEASE).contains(&notice.rules) {
                return Err(RuleBroken("scheme under unknown rules"));
            }
            block.rules_changes.push(SetRules {
                chain: self.rules.chain,
                version: notice.rules,
                limits: None,
            });
        }
        self.follow_scheme(notice);
        Ok(())
    }

    /// The next report confirms it, with all rows.
    pub(super) fn follow_scheme(&mut self, notice: SchemeNotice) {
        self.change_registry(&RegistryChange::Asset(notice.asset.clone()));
        let (rows, reporting) = (&mut self.tallies.rows, self.tallies.reporting.change());
        let limited =
            rows.range(of_asset(notice.asset.id)).filter(|(_, row)| notice.limits(row.holder));
        let unreported: Vec<_> = limited.map(|(number, _)| number).collect();
        for number in &unreported {
            let row = rows.row_mut(*number);
            (row.is_enforced, row.is_quiet) = (notice.is_enforced, true);
        }
        let (place, reported) = (reporting.place_of(notice.asset.id), TimeMs::default());
        let scheme = FollowedScheme {
            notice,
            unreported,
            reported,
            reported_height: BlockHeight::default(),
            due: Some(reported),
        };
        match place {
            Ok(place) => reporting.schemes[place] = scheme,
            Err(place) => reporting.schemes.insert(place, scheme),
        }
    }

    /// A joining chain gets the schemes before the other assets.
    pub(crate) fn send_schemes(&mut self, chain: ChainId) {
        for scheme in &self.tallies.reporting.get().schemes {
            self.channels.send(chain, ShapeMessage::Scheme(scheme.notice.clone()).into());
        }
    }

    pub(crate) fn change_shares(
        &mut self,
        ShareOrders { asset, orders }: ShareOrders,
    ) -> Result<(), RuleBroken> {
        let is_possible =
            |&(holder, ShareOrder::Add(amount) | ShareOrder::Keep(amount)): &(Holder, _)| {
                let row = self.tallies.rows.get(&(asset, holder));
                self.tallies.scheme(asset).is_some_and(|it| it.limits(holder))
                    && (0..=2 * CLEARING_TOTAL_MAX).contains(&amount)
                    && row.is_none_or(|it| {
                        it.returned.is_none() && it.share <= 2 * CLEARING_TOTAL_MAX
                    })
            };
        if !orders.is_sorted_by(|a, b| a.0 < b.0) || !orders.iter().all(is_possible) {
            return Err(RuleBroken("impossible order for a share"));
        }
        for (holder, order) in orders {
            let row = self.tallies.change(asset, holder);
            let after = match order {
                ShareOrder::Add(amount) => row.share + amount,
                ShareOrder::Keep(amount) => row.share.min(amount),
            };
            (row.returned, row.share) = (Some((row.share - after).max(0)), after);
        }
        Ok(())
    }

    pub(super) fn schedule_reports(&mut self) {
        let is_urgent = |number: &u32| {
            let row = self.tallies.rows.row(*number);
            row.wanted.is_some()
                || row.returned.is_some()
                || row.is_enforced && row.share < row.low_mark
        };
        for place in 0..self.tallies.reporting.get().schemes.len() {
            let FollowedScheme { unreported, reported, due, .. } =
                &self.tallies.reporting.get().schemes[place];
            let wait_ms =
                if unreported.iter().any(is_urgent) { 0 } else { self.settlement_interval_ms() };
            let time = reported.plus_ms(wait_ms);
            if !unreported.is_empty() && due.is_none_or(|due| time < due) {
                self.tallies.reporting.change().schemes[place].due = Some(time);
            }
        }
    }

    /// When the next report is due, and the place of its scheme. `None` while there is no room for it.
    pub(crate) fn next_report(&self) -> Option<(TimeMs, usize)> {
        let Reporting { schemes, unacknowledged, .. } = self.tallies.reporting.get();
        let next =
            schemes.iter().zip(0..).filter_map(|(it, place)| Some((it.due?, place))).min()?;
        let has_room = unacknowledged.len() < REPORTS_MAX
            && unacknowledged.iter().map(|(_, rows)| rows).sum::<u64>() < REPORTED_ROWS_MAX
            && self.channels.can_send_request(self.rules.hf_chain);
        has_room.then_some(next)
    }

    pub(super) fn send_reports(&mut self, block: &Block) {
        let hf_chain = self.rules.hf_chain;
        let acknowledged = self.channels.outbox(hf_chain).map_or(0, Outbox::acknowledged_sequence);
        if self
            .tallies
            .reporting
            .get()
            .unacknowledged
            .first()
            .is_some_and(|it| it.0 <= acknowledged)
        {
            self.tallies.reporting.change().unacknowledged.retain(|it| it.0 > acknowledged);
        }
        while let Some((_, place)) = self.next_report().filter(|(due, _)| *due <= block.time) {
            let report = self.take_report(place, block);
            let rows = report.rows.len() as u64;
            self.channels.send(hf_chain, ShapeMessage::Positions(report).into());
            let sequence = self.channels.outbox(hf_chain).map_or(0, Outbox::sent_sequence);
            self.tallies.reporting.change().unacknowledged.push((sequence, rows));
        }
    }

    pub(super) fn take_report(&mut self, place: usize, block: &Block) -> PositionReport {
        let Reporting { schemes, uncounted, .. } = self.tallies.reporting.change();
        let scheme = &mut schemes[place];
        (scheme.due, scheme.reported, scheme.reported_height) = (None, block.time, block.height);
        let take = |number| {
            let row = self.tallies.rows.row_mut(number);
            let low_mark = row.share - row.share.max(0) / 4;
            std::mem::replace(
                row,
                Tally { is_quiet: false, low_mark, returned: None, wanted: None, ..*row },
            )
        };
        let mut rows: Vec<_> = scheme.unreported.drain(..).map(take).collect();
        rows.sort_unstable_by_key(|row| row.holder);
        let (asset, is_enforced) = (scheme.notice.asset.id, scheme.notice.is_enforced);
        let progress = ChainProgress {
            chain: self.rules.chain,
            height: block.height,
            time: block.time,
            is_enforced,
            has_uncounted: uncounted.contains(&asset),
        };
        PositionReport { asset, progress, rows }
    }
}
