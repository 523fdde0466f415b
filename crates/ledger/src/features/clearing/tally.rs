//! What every chain keeps for each asset and institution.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use tributary_types::{AccountId, Amount, AssetId, canonical};

use super::pause::Pause;
use super::reporting::{Reporting, SchemeNotice};
use super::{Holder, signed};
use crate::collections::hashed::Hashed;
use crate::collections::keyed::{Keyed, KeyedList};
use crate::limits::CLEARING_TOTAL_MAX;

const HINTS: usize = 256;

#[derive(Debug, Clone)]
pub(crate) struct Tallies {
    pub(crate) rows: KeyedList<Tally>,
    pub(crate) reporting: Hashed<Reporting>,
    pub(crate) pause: Hashed<Pause>,
    /// Probable row numbers. They only save time.
    pub(crate) hints: [u32; HINTS],
    /// The accounts with a payment in the current batch that waits for headroom.
    pub(crate) postponed: BTreeSet<AccountId>,
}

/// The committed payments of one institution to and from all others. Each leg of a split counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Turnover {
    pub paid: Amount,
    pub received: Amount,
    pub payments_made: u64,
    pub payments_received: u64,
}
canonical!(Turnover { paid: Amount, received: Amount, payments_made: u64, payments_received: u64 });

#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Tally {
    pub(super) asset: AssetId,
    pub(super) holder: Holder,
    /// Of a supply: what was issued and redeemed.
    pub(super) turnover: Turnover,
    /// For open holds, waiting refunds and unanswered transfers.
    pub(super) reserved: i128,
    /// What the holder can still pay here. It falls below zero only while it is not enforced.
    pub(super) share: i128,
    pub(super) is_enforced: bool,
    /// Whether a change needs no further mark: the row waits for its report, or is never reported.
    pub(super) is_quiet: bool,
    /// A share below this is reported at once.
    pub(super) low_mark: i128,
    /// This and the next field wait for the next report. It answers an order of the HF chain.
    pub(super) returned: Option<i128>,
    pub(super) wanted: Option<Wanted>,
}
canonical!(Tally {
    asset: AssetId,
    holder: Holder,
    turnover: Turnover,
    reserved: i128,
    share: i128,
    is_enforced: bool,
    is_quiet: bool,
    low_mark: i128,
    returned: Option<i128>,
    wanted: Option<Wanted>,
});

/// The amounts that were refused for headroom.
#[derive(Debug, Clone, Copy)]
pub(super) struct Wanted {
    pub(super) smallest: i128,
    pub(super) largest: i128,
    pub(super) sum: i128,
}
canonical!(Wanted { smallest: i128, largest: i128, sum: i128 });

impl Keyed for Tally {
    type Key = (AssetId, Holder);
    const PER_PAGE: u32 = 256;

    fn keys(&self) -> impl IntoIterator<Item = Self::Key> {
        [(self.asset, self.holder)]
    }
}

impl Default for Tallies {
    fn default() -> Self {
        let (rows, postponed) = Default::default();
        Self {
            rows,
            reporting: Hashed::new(Reporting::default()),
            pause: Hashed::new(Pause::default()),
            hints: [0; HINTS],
            postponed,
        }
    }
}

impl Tallies {
    pub(super) fn scheme(&self, asset: AssetId) -> Option<&SchemeNotice> {
        let reporting = self.reporting.get();
        reporting.place_of(asset).ok().map(|place| &reporting.schemes[place].notice)
    }

    /// A row, for changes that the HF chain must learn of. A missing one is added.
    #[inline(always)]
    pub(super) fn change(&mut self, asset: AssetId, holder: Holder) -> &mut Tally {
        let mixed =
            asset.get().wrapping_mul(37).wrapping_add(holder.map_or(u32::MAX, |it| it.get()));
        let place = mixed as usize % HINTS;
        let hinted = self.rows.rows().get(self.hints[place] as usize);
        if !hinted.is_some_and(|row| row.asset == asset && row.holder == holder && row.is_quiet) {
            self.hints[place] = self.mark_for_report(asset, holder);
        }
        self.rows.row_mut(self.hints[place])
    }

    #[inline(never)]
    fn mark_for_report(&mut self, asset: AssetId, holder: Holder) -> u32 {
        let number = self.number_of(asset, holder);
        if !std::mem::replace(&mut self.rows.row_mut(number).is_quiet, true)
            && let Ok(place) = self.reporting.get().place_of(asset)
            && self.reporting.get().schemes[place].notice.limits(holder)
        {
            self.reporting.change().schemes[place].unreported.push(number);
        }
        number
    }

    /// A missing row is added.
    pub(super) fn number_of(&mut self, asset: AssetId, holder: Holder) -> u32 {
        self.rows.find(&(asset, holder)).unwrap_or_else(|| {
            let is_enforced =
                self.scheme(asset).is_some_and(|it| it.is_enforced && it.limits(holder));
            self.rows.push(Tally { asset, holder, is_enforced, ..Tally::default() })
        })
    }
}

impl Tally {
    #[inline(always)]
    pub(super) const fn pay(&mut self, amount: i128) {
        self.share -= amount;
        self.turnover.paid = Amount::new(self.turnover.paid.get() + amount.cast_unsigned());
        self.turnover.payments_made += 1;
    }

    #[inline(always)]
    pub(super) const fn receive(&mut self, amount: i128) {
        self.share += amount;
        self.turnover.received = Amount::new(self.turnover.received.get() + amount.cast_unsigned());
        self.turnover.payments_received += 1;
    }

    /// A negative amount ends a reservation.
    pub(super) const fn reserve(&mut self, amount: i128) {
        self.share -= amount;
        self.reserved += amount;
    }

    pub(super) fn want(&mut self, amount: i128) {
        let known = self.wanted.unwrap_or(Wanted { smallest: amount, largest: 0, sum: 0 });
        self.wanted = Some(Wanted { smallest: known.smallest.min(amount), ..known });
        self.want_later(amount);
    }

    /// For a payment behind a refused one. Its amount alone would be of no use.
    pub(super) fn want_later(&mut self, amount: i128) {
        if let Some(wanted) = &mut self.wanted {
            wanted.largest = wanted.largest.max(amount);
            wanted.sum = (wanted.sum + amount).min(CLEARING_TOTAL_MAX);
        }
    }

    /// All that payments have taken from the share.
    #[inline(always)]
    pub(super) const fn taken(&self) -> i128 {
        signed(self.turnover.paid) + self.reserved
    }
}

impl Turnover {
    /// `None` if a total overflows.
    #[must_use]
    pub fn plus(self, other: Self) -> Option<Self> {
        Some(Self {
            paid: self.paid.checked_add(other.paid)?,
            received: self.received.checked_add(other.received)?,
            payments_made: self.payments_made.checked_add(other.payments_made)?,
            payments_received: self.payments_received.checked_add(other.payments_received)?,
        })
    }

    /// `None` if a total has shrunk.
    pub(super) fn since(self, earlier: Self) -> Option<Self> {
        Some(Self {
            paid: self.paid.checked_sub(earlier.paid)?,
            received: self.received.checked_sub(earlier.received)?,
            payments_made: self.payments_made.checked_sub(earlier.payments_made)?,
            payments_received: self.payments_received.checked_sub(earlier.payments_received)?,
        })
    }

    pub(super) const fn net(self) -> i128 {
        signed(self.received) - signed(self.paid)
    }
}
