//! The debits and credits of a table's rows, summed by asset and holder.

use std::collections::BTreeMap;

use tributary_types::{Amount, AssetId};

use crate::balance::Balance;
use crate::collections::row::Row;

/// A row that stands in the books.
pub(crate) trait Booked: Row + PartialEq {
    /// Calls `add` with each pair of debits and credits of the row.
    fn book(&self, add: impl FnMut((AssetId, Holder), Amount, Amount));
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Holder {
    Users,
    Proxies,
    Merchants,
    Issuers,
    Control,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Totals {
    pub(crate) debits: Balance,
    pub(crate) credits: Balance,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct Sums(BTreeMap<(AssetId, Holder), Totals>);

impl Sums {
    pub(crate) fn of(rows: &[impl Booked]) -> Self {
        let mut sums = Self::default();
        rows.iter().for_each(|row| sums.add(row));
        sums
    }

    pub(crate) fn add(&mut self, row: &impl Booked) {
        self.apply(row, Balance::plus);
    }

    pub(crate) fn subtract(&mut self, row: &impl Booked) {
        self.apply(row, Balance::minus);
    }

    /// All totals that are not zero.
    pub(crate) fn into_totals(self) -> impl Iterator<Item = ((AssetId, Holder), Totals)> {
        self.0.into_iter().filter(|(_, totals)| *totals != Totals::default())
    }

    fn apply(&mut self, row: &impl Booked, operation: impl Fn(Balance, Balance) -> Balance) {
        row.book(|key, debits, credits| {
            let totals = self.0.entry(key).or_default();
            totals.debits = operation(totals.debits, debits.into());
            totals.credits = operation(totals.credits, credits.into());
        });
    }
}
