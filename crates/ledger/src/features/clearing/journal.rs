//! The journal has every wire, window and warning. It only grows, and no entry changes.

use std::ops::RangeInclusive;

use serde::{Deserialize, Serialize};
use tributary_chain::clearing::{Wire, WireKey, WirePurpose};
use tributary_types::{AssetId, InstitutionId, TimeMs, canonical, canonical_enum};

use super::house::ClearingHouse;
use super::{Holder, Window, WindowLine};
use crate::balance::Balance;
use crate::capacity::Fill;
use crate::collections::keyed::Keyed;
use crate::limits::{JOURNAL_ENTRIES_MAX, JOURNAL_ENTRIES_OF_ASSET_MAX, JOURNAL_RESERVE};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ClearingEntry {
    pub asset: AssetId,
    /// `None` if it concerns all members.
    pub member: Option<InstitutionId>,
    pub time: TimeMs,
    pub event: ClearingEvent,
}
canonical!(ClearingEntry {
    asset: AssetId,
    member: Option<InstitutionId>,
    time: TimeMs,
    event: ClearingEvent,
});

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ClearingEvent {
    /// The lines of its members follow.
    WindowClosed(Window),
    WindowLine(WindowLine),
    /// The agent may wire the member what the window with this number owes it.
    Released(u64),
    WireConfirmed(Wire),
    HeadroomLow(HeadroomLevel),
    HeadroomRecovered(HeadroomLevel),
}
canonical_enum!(ClearingEvent, "event of clearing", {
    1 => WindowClosed(Window),
    2 => WindowLine(WindowLine),
    3 => Released(u64),
    4 => WireConfirmed(Wire),
    5 => HeadroomLow(HeadroomLevel),
    6 => HeadroomRecovered(HeadroomLevel),
});

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct HeadroomLevel {
    pub headroom: Balance,
    pub cover: Balance,
}
canonical!(HeadroomLevel { headroom: Balance, cover: Balance });

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum EntryKey {
    Wire(AssetId, WireKey),
    Window(AssetId, u64, Holder, Stage),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Stage {
    Closed,
    Released,
    Settled,
}

impl HeadroomLevel {
    /// Whether less than a third of the cover is left.
    #[must_use]
    pub fn is_low(&self) -> bool {
        [self.headroom; 3].into_iter().sum::<Balance>() < self.cover
    }
}

impl ClearingEvent {
    /// The number of the window that it belongs to.
    #[must_use]
    pub fn window(&self) -> Option<u64> {
        self.stage().map(|(window, _)| window)
    }

    const fn stage(&self) -> Option<(u64, Stage)> {
        Some(match self {
            Self::WindowClosed(window) => (window.number, Stage::Closed),
            Self::WindowLine(line) => (line.window, Stage::Closed),
            Self::Released(window) => (*window, Stage::Released),
            Self::WireConfirmed(Wire {
                purpose: WirePurpose::Settle(window) | WirePurpose::SettleByCover(window),
                ..
            }) => (*window, Stage::Settled),
            Self::WireConfirmed(_) | Self::HeadroomLow(_) | Self::HeadroomRecovered(_) => {
                return None;
            }
        })
    }
}

impl Keyed for ClearingEntry {
    type Key = EntryKey;
    const PER_PAGE: u32 = 256;

    fn keys(&self) -> impl IntoIterator<Item = EntryKey> {
        let of_wire = match &self.event {
            ClearingEvent::WireConfirmed(wire) => {
                Some(EntryKey::Wire(self.asset, wire.key.clone()))
            }
            _ => None,
        };
        let of_window = self
            .event
            .stage()
            .map(|(window, stage)| EntryKey::Window(self.asset, window, self.member, stage));
        of_wire.into_iter().chain(of_window)
    }
}

impl EntryKey {
    pub(super) const fn of_window(asset: AssetId, window: u64) -> RangeInclusive<Self> {
        Self::Window(asset, window, None, Stage::Closed)
            ..=Self::Window(asset, window, Some(InstitutionId::MAX), Stage::Settled)
    }
}

impl ClearingHouse {
    pub(super) fn record(
        &mut self,
        asset: AssetId,
        member: Holder,
        time: TimeMs,
        event: ClearingEvent,
    ) {
        let scheme = self.schemes.find(&asset).expect("only a scheme has entries");
        self.schemes.row_mut(scheme).entries += 1;
        self.journal.push(ClearingEntry { asset, member, time, event });
    }

    /// Windows and warnings stop first, so that all cover can still leave.
    pub(super) fn has_room_beside_wires(&self, asset: AssetId) -> bool {
        self.has_room(asset, 0) && u64::from(self.journal.count()) < JOURNAL_ENTRIES_MAX
    }

    /// No other asset's entries can lock a member's cover in.
    pub(super) fn has_room_for_wire(&self, asset: AssetId) -> bool {
        self.has_room(asset, JOURNAL_RESERVE)
    }

    /// Of the asset with the most entries, or of all together if that is fuller. `None` without a scheme.
    pub(crate) fn journal_fill(&self) -> Option<Fill> {
        let one = Fill {
            used: self.schemes.rows().iter().map(|it| it.entries).max()?,
            max: JOURNAL_ENTRIES_OF_ASSET_MAX,
        };
        let all = Fill { used: self.journal.count().into(), max: JOURNAL_ENTRIES_MAX };
        Some(if one.used * all.max < all.used * one.max { all } else { one })
    }

    fn has_room(&self, asset: AssetId, further: u64) -> bool {
        self.schemes
            .get(&asset)
            .is_some_and(|it| it.entries < JOURNAL_ENTRIES_OF_ASSET_MAX + further)
    }
}
