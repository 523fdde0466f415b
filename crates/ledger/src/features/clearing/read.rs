//! Reads of clearing. A member sees its own figures; an asset's agent and auditors see all.

use serde::{Deserialize, Serialize};
use tributary_chain::clearing::WireKey;
use tributary_types::{AccountId, Amount, AssetId, BlockHeight, ChainId, InstitutionId, PaymentId};

use super::house::{ClearingAccount, ClearingHouse};
use super::journal::EntryKey;
use super::{
    ClearingEntry, HeadroomLevel, HeadroomSample, Holder, Scheme, Turnover, WindowReport, of_asset,
};
use crate::balance::Balance;
use crate::ledger::{ChainState, Ledger};

/// One page of the journal looks at so many entries.
const SCANNED_MAX: usize = 65_536;
/// A page has at most so many entries or windows.
const LISTED_MAX: u32 = 256;
/// A list of windows ends once it has so many lines.
const LISTED_LINES_MAX: usize = 8_192;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Viewer {
    Auditor,
    Institution(InstitutionId),
    /// It sees only the schemes.
    Public,
}

/// Every chain answers `Positions`, the payer's chain `IsHoldPaused`, and only the HF chain the others.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ClearingQuery {
    Positions(AssetId),
    Schemes,
    /// The named member comes alone, and with its shares and samples.
    Headroom {
        asset: AssetId,
        member: Option<InstitutionId>,
    },
    /// Those with a lower number, newest first.
    Windows {
        asset: AssetId,
        before: u64,
        limit: u32,
    },
    /// The entries from this number on, or backwards those before it.
    Journal {
        asset: Option<AssetId>,
        from: u32,
        is_backwards: bool,
        limit: u32,
    },
    Wire(AssetId, WireKey),
    /// By payer and id. Both members of the hold see it. Release 0.3 refuses the request.
    IsHoldPaused(AccountId, PaymentId),
}

impl ClearingQuery {
    /// The account whose chain must answer, if any.
    pub fn home(&self) -> Option<AccountId> {
        if let Self::IsHoldPaused(payer, _) = self { Some(*payer) } else { None }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ClearingAnswer {
    Positions(ChainPositions),
    Schemes(Vec<Scheme>),
    Headroom(Vec<MemberHeadroom>),
    Windows(Vec<WindowReport>),
    Journal(JournalPage),
    Wire(Option<ClearingEntry>),
    IsHoldPaused(bool),
}

/// One asset on one chain.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ChainPositions {
    /// The last block that was not counted. `None` while the chain does not count.
    pub counts_after: Option<BlockHeight>,
    /// Whether institutions may have paid each other up to that block.
    pub has_uncounted: bool,
    /// On the HF chain: the chains whose earlier blocks have been entered.
    pub opened: Vec<(ChainId, BlockHeight)>,
    /// A report of this block or a later one has all payments so far.
    pub complete_report: BlockHeight,
    /// How much more the only issuer can issue here.
    pub supply_share: Balance,
    /// Ascending by institution.
    pub positions: Vec<ChainPosition>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ChainPosition {
    pub institution: InstitutionId,
    /// This and the next field go back to the genesis.
    pub issued: Balance,
    pub redeemed: Balance,
    pub turnover: Turnover,
    /// For its open holds, waiting refunds and unanswered transfers to others.
    pub reserved: Balance,
    /// It has a meaning only under an agent.
    pub share: Balance,
    /// This and the next two fields are zero on a user chain.
    pub cover: Balance,
    pub opening: Balance,
    /// What it has paid the agent for windows, less what was released to it.
    pub settled: Balance,
}

/// A member by the chains' last reports.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct MemberHeadroom {
    pub member: InstitutionId,
    pub level: HeadroomLevel,
    pub position: Balance,
    pub reserved: Balance,
    pub open_window: Turnover,
    pub shares: Vec<(ChainId, Balance)>,
    /// Oldest first.
    pub samples: Vec<HeadroomSample>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct JournalPage {
    /// Each with its number.
    pub entries: Vec<(u32, ClearingEntry)>,
    /// `from` for the next page. A page can be empty and have a next one.
    pub next: u32,
    /// The number that the journal's next entry will get.
    pub count: u32,
}

impl ChainPosition {
    /// What the others owe it and have not settled. A debt is negative.
    #[must_use]
    pub fn position(&self) -> Balance {
        Balance::of(self.turnover.received, self.turnover.paid)
            .plus(self.opening)
            .plus(self.settled)
    }
}

impl Ledger {
    /// Whether any asset has one. Only the HF chain knows.
    #[must_use]
    pub fn has_settlement_agent(&self) -> bool {
        let house = self.clearing_house();
        house
            .is_some_and(|house| house.schemes.rows().iter().any(|it| it.backing.agent().is_some()))
    }

    /// `None` if only the HF chain can answer.
    #[must_use]
    pub fn read_clearing(&self, viewer: Viewer, query: &ClearingQuery) -> Option<ClearingAnswer> {
        let house = self.clearing_house();
        Some(match *query {
            ClearingQuery::Positions(asset) => {
                ClearingAnswer::Positions(self.positions(viewer, asset))
            }
            ClearingQuery::Schemes => ClearingAnswer::Schemes(house?.schemes.rows().to_vec()),
            ClearingQuery::Headroom { asset, member } => {
                let all = house?.accounts.range(of_asset(asset)).map(|(_, account)| account);
                let wanted = all.filter(|it| {
                    (member.is_none() || it.holder == member)
                        && self.shows(viewer, asset, it.holder)
                });
                ClearingAnswer::Headroom(
                    wanted.filter_map(|it| self.headroom_of(it, member.is_some())).collect(),
                )
            }
            ClearingQuery::Windows { asset, before, limit } => {
                let end = before.min(house?.schemes.get(&asset).map_or(0, |it| it.windows + 1));
                let count = (LISTED_LINES_MAX / self.registry().institutions().len().max(1))
                    .min(limit.min(LISTED_MAX) as usize);
                let report = |window| {
                    WindowReport::of(self.entries_of_window(viewer, asset, window).map(|it| it.1))
                };
                ClearingAnswer::Windows((1..end).rev().take(count).filter_map(report).collect())
            }
            ClearingQuery::Journal { asset, from, is_backwards, limit } => {
                let is_wanted = |it: &ClearingEntry| {
                    asset.is_none_or(|asset| asset == it.asset)
                        && self.shows(viewer, it.asset, it.member)
                };
                ClearingAnswer::Journal(house?.page(
                    from,
                    is_backwards,
                    limit.min(LISTED_MAX) as usize,
                    is_wanted,
                ))
            }
            ClearingQuery::IsHoldPaused(payer, id) => {
                ClearingAnswer::IsHoldPaused(self.hold(payer, id).is_some_and(|hold| {
                    let members = [payer.institution(), hold.merchant.institution()];
                    members[0] != members[1]
                        && members.iter().any(|it| self.shows(viewer, hold.asset, Some(*it)))
                        && self.is_payer_paused(hold.asset, members[0])
                }))
            }
            ClearingQuery::Wire(asset, ref key) => {
                let entry = house?.journal.get(&EntryKey::Wire(asset, key.clone()));
                ClearingAnswer::Wire(
                    entry.filter(|it| self.shows(viewer, asset, it.member)).cloned(),
                )
            }
        })
    }

    #[must_use]
    pub fn positions(&self, viewer: Viewer, asset: AssetId) -> ChainPositions {
        let (reporting, counts) =
            (self.core.tallies.reporting.get(), self.core.rules.version.has_clearing);
        // A user keeps its issuer's account when it moves.
        let mut homes = self.core.rules.genesis_routes.user_chains();
        homes.retain(|it| *it != self.chain() && self.core.shape.has_moves());
        homes.push(self.chain());
        let scheme = reporting.place_of(asset).ok().map(|place| &reporting.schemes[place]);
        let shown =
            self.registry().institutions().filter(|it| self.shows(viewer, asset, Some(it.id)));
        ChainPositions {
            counts_after: counts.then_some(reporting.counts_after),
            has_uncounted: reporting.uncounted.contains(&asset)
                || !counts && self.registry().institutions().len() > 1,
            opened: self
                .clearing_house()
                .map(|it| it.chains.get().opened.clone())
                .unwrap_or_default(),
            complete_report: scheme
                .filter(|it| it.due.is_none())
                .map_or(self.header.height, |it| it.reported_height),
            supply_share: Balance::from_signed(self.core.own_share(asset, None)),
            positions: shown.map(|it| self.position_of(asset, it.id, &homes)).collect(),
        }
    }

    fn position_of(
        &self,
        asset: AssetId,
        institution: InstitutionId,
        homes: &[ChainId],
    ) -> ChainPosition {
        let issuers = homes.iter().filter_map(|home| {
            self.core.accounts.get(AccountId::issuer(institution, asset, *home))
        });
        let (issued, redeemed): (Vec<_>, Vec<_>) =
            issuers.map(|it| (it.debits, it.credits)).unzip();
        let sum = |amounts: Vec<Amount>| amounts.into_iter().map(Balance::from).sum();
        let tally =
            self.core.tallies.rows.get(&(asset, Some(institution))).copied().unwrap_or_default();
        let account =
            self.clearing_house().and_then(|it| it.accounts.get(&(asset, Some(institution))));
        let [cover, opening, settled] = account
            .map_or([0; 3], |it| [it.cover, it.opening, it.settled])
            .map(Balance::from_signed);
        let [reserved, share] = [tally.reserved, tally.share].map(Balance::from_signed);
        ChainPosition {
            institution,
            issued: sum(issued),
            redeemed: sum(redeemed),
            turnover: tally.turnover,
            reserved,
            share,
            cover,
            opening,
            settled,
        }
    }

    fn headroom_of(&self, account: &ClearingAccount, has_details: bool) -> Option<MemberHeadroom> {
        let (turnover, balance) = (account.turnover(), Balance::from_signed);
        let shares = account.chains.iter().map(|it| (it.chain, balance(it.expected())));
        Some(MemberHeadroom {
            member: account.holder?,
            level: HeadroomLevel {
                headroom: balance(account.headroom(&self.core)),
                cover: balance(account.cover),
            },
            position: balance(turnover.net() + account.opening + account.settled),
            reserved: balance(account.chains.iter().map(|it| it.reserved).sum()),
            open_window: turnover.since(account.closed)?,
            shares: shares.filter(|_| has_details).collect(),
            samples: if has_details { account.samples.clone() } else { Vec::new() },
        })
    }

    /// With their numbers.
    pub(crate) fn entries_of_window(
        &self,
        viewer: Viewer,
        asset: AssetId,
        window: u64,
    ) -> impl Iterator<Item = (u32, &ClearingEntry)> {
        let all = self
            .clearing_house()
            .into_iter()
            .flat_map(move |it| it.journal.range(EntryKey::of_window(asset, window)));
        all.filter(move |(_, entry)| self.shows(viewer, asset, entry.member))
    }

    pub(crate) fn clearing_house(&self) -> Option<&ClearingHouse> {
        if let ChainState::Hf(hf) = &self.chain_state { Some(&hf.clearing) } else { None }
    }

    /// A successor sees what the leaver saw.
    fn shows(&self, viewer: Viewer, asset: AssetId, member: Holder) -> bool {
        let Viewer::Institution(own) = viewer else { return viewer == Viewer::Auditor };
        let successor = |member| Some(self.charter()?.departure(member)?.successor);
        member.is_none_or(|it| it == own || successor(it) == Some(own))
            || self.core.tallies.scheme(asset).is_some_and(|it| it.backing.agent() == Some(own))
    }
}

impl ClearingHouse {
    fn page(
        &self,
        from: u32,
        is_backwards: bool,
        limit: usize,
        is_wanted: impl Fn(&ClearingEntry) -> bool,
    ) -> JournalPage {
        let (count, from) = (self.journal.count(), from.min(self.journal.count()));
        let numbers: &mut dyn Iterator<Item = u32> =
            if is_backwards { &mut (0..from).rev() } else { &mut (from..count) };
        let mut page = JournalPage { entries: Vec::new(), next: from, count };
        for number in numbers.take(SCANNED_MAX) {
            if page.entries.len() == limit {
                break;
            }
            let entry = self.journal.row(number);
            page.entries.extend(is_wanted(entry).then(|| (number, entry.clone())));
            page.next = number + u32::from(!is_backwards);
        }
        page
    }
}
