//! A window has all payments that the chains have reported since the last one.
//!
//! Each report sums to zero, so closing needs no common moment and waits for no chain. It changes no
//! position: only the [wires](super::wires) do.

use serde::{Deserialize, Serialize};
use tributary_chain::clearing::Wire;
use tributary_types::{AssetId, BlockHeight, ChainId, InstitutionId, TimeMs, canonical};

use super::house::ClearingHouse;
use super::journal::{EntryKey, Stage};
use super::{ClearingEntry, ClearingEvent, Turnover, of_asset};
use crate::balance::Balance;
use crate::state::Core;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Window {
    /// From 1, for each asset.
    pub number: u64,
    pub opened: TimeMs,
    pub agent: InstitutionId,
    /// For each chain, the last block in this window or an earlier one.
    pub heights: Vec<(ChainId, BlockHeight)>,
    /// How many lines it has.
    pub members: u64,
}
canonical!(Window {
    number: u64,
    opened: TimeMs,
    agent: InstitutionId,
    heights: Vec<(ChainId, BlockHeight)>,
    members: u64,
});

/// One member's part of a window.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct WindowLine {
    pub window: u64,
    pub turnover: Turnover,
    /// Its opening position, and wires for windows that a restore has lost.
    pub carried: Balance,
}
canonical!(WindowLine { window: u64, turnover: Turnover, carried: Balance });

/// A window, with the lines that the reader may see.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct WindowReport {
    pub asset: AssetId,
    pub window: Window,
    pub closed: TimeMs,
    /// Ascending by member.
    pub transfers: Vec<WindowTransfer>,
}

/// A member's line, and how far its transfer has come.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct WindowTransfer {
    pub member: InstitutionId,
    pub line: WindowLine,
    pub released: Option<TimeMs>,
    pub settled: Option<(TimeMs, Wire)>,
}

impl WindowLine {
    /// What the agent owes the member for this window. A member with a negative amount pays.
    #[must_use]
    pub fn net(&self) -> Balance {
        Balance::of(self.turnover.received, self.turnover.paid).plus(self.carried)
    }
}

impl WindowTransfer {
    /// Whether its wire is still to come.
    #[must_use]
    pub fn is_open(&self) -> bool {
        self.settled.is_none() && !self.line.net().is_zero()
    }

    /// Whether the agent must not wire it yet: the member could still spend this money.
    #[must_use]
    pub fn awaits_release(&self) -> bool {
        self.is_open() && self.released.is_none() && !self.line.net().is_negative()
    }
}

impl WindowReport {
    /// `None` unless these are entries of one window, in the order of their keys.
    pub(crate) fn of<'a>(mut entries: impl Iterator<Item = &'a ClearingEntry>) -> Option<Self> {
        let &ClearingEntry {
            asset,
            time: closed,
            event: ClearingEvent::WindowClosed(ref window),
            ..
        } = entries.next()?
        else {
            return None;
        };
        let mut transfers = Vec::<WindowTransfer>::new();
        for entry in entries {
            let member = entry
                .member
                .filter(|_| entry.asset == asset && entry.event.window() == Some(window.number))?;
            match (&entry.event, transfers.last_mut().filter(|last| last.member >= member)) {
                (ClearingEvent::WindowLine(line), None) => transfers.push(WindowTransfer {
                    member,
                    line: *line,
                    released: None,
                    settled: None,
                }),
                (ClearingEvent::Released(_), Some(own)) if own.member == member => {
                    own.released = Some(entry.time)
                }
                (ClearingEvent::WireConfirmed(wire), Some(own)) if own.member == member => {
                    own.settled = Some((entry.time, wire.clone()))
                }
                _ => return None,
            }
        }
        Some(Self { asset, window: window.clone(), closed, transfers })
    }
}

impl ClearingHouse {
    /// The clock closes no window in which nothing has happened.
    pub(super) fn close_if_due(&mut self, core: &Core, number: u32, time: TimeMs) {
        let mut closes = self.closing.remove(&number);
        if self.schemes.row(number).next_closing.is_some_and(|due| due <= time) {
            let scheme = self.schemes.row_mut(number);
            scheme.next_closing = scheme.schedule.and_then(|it| it.next_after(time));
            let asset = scheme.asset.id;
            closes |= !core.awaits_wires(scheme)
                && self.has_room_beside_wires(asset)
                && self
                    .accounts
                    .range(of_asset(asset))
                    .any(|(_, it)| it.turnover() != it.closed || it.carried != 0);
        }
        if closes {
            self.close(core, number, time);
        }
    }

    /// Uses up the numbers up to `last` by empty windows. The next window has their payments.
    /// Each has a zero line for the agent, since a warehouse stores a window only by its lines.
    pub(super) fn close_lost(
        &mut self,
        scheme: u32,
        agent: InstitutionId,
        last: u64,
        time: TimeMs,
    ) {
        let scheme = self.schemes.row_mut(scheme);
        let (asset, opened) = (scheme.asset.id, scheme.window_opened);
        let kept = std::mem::replace(&mut scheme.windows, last);
        let entry = self.journal.get(&EntryKey::Window(asset, kept, None, Stage::Closed));
        let heights = match entry.map(|it| &it.event) {
            Some(ClearingEvent::WindowClosed(window)) => window.heights.clone(),
            _ => Vec::new(),
        };
        for number in kept + 1..=last {
            let head = Window { number, opened, agent, heights: heights.clone(), members: 1 };
            self.record(asset, None, time, ClearingEvent::WindowClosed(head));
            let line = WindowLine {
                window: number,
                turnover: Turnover::default(),
                carried: Balance::ZERO,
            };
            self.record(asset, Some(agent), time, ClearingEvent::WindowLine(line));
        }
    }

    fn close(&mut self, core: &Core, number: u32, time: TimeMs) {
        let scheme = self.schemes.row_mut(number);
        scheme.windows += 1;
        let (asset, agent) =
            (scheme.asset.id, scheme.backing.agent().expect("only an agent closes windows"));
        let (window, opened) = (scheme.windows, std::mem::replace(&mut scheme.window_opened, time));
        let heights = scheme.chains.iter().map(|it| (it.chain, it.height)).collect();
        let mut lines = Vec::new();
        for member in core.registry.get().institutions().map(|it| it.id) {
            let account = self.account_mut(asset, Some(member));
            let all = account.turnover();
            let turnover = all
                .since(std::mem::replace(&mut account.closed, all))
                .expect("no report lets a total shrink");
            let carried = Balance::from_signed(std::mem::take(&mut account.carried));
            if !(core.has_left(member) && turnover == Turnover::default() && carried.is_zero()) {
                lines.push((member, WindowLine { window, turnover, carried }));
            }
        }
        let head = Window { number: window, opened, agent, heights, members: lines.len() as u64 };
        self.record(asset, None, time, ClearingEvent::WindowClosed(head));
        for (member, line) in lines {
            self.record(asset, Some(member), time, ClearingEvent::WindowLine(line));
        }
    }
}
