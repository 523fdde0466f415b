//! The rows of `daily_balances` and `balances`. A day's follow from its movements and the balances before.
//!
//! The sums wrap instead of failing: no true one overflows, and a forged one is found by comparison.

use std::collections::{BTreeMap, HashMap};

use tributary_types::{AccountId, AssetId};

use super::movements::holder;
use crate::batch::{Cell, Row, Sink};
use crate::day::Day;
use crate::table::Table;

/// The movements of one day, by account.
#[derive(Debug, Default)]
pub(crate) struct DayTotals(HashMap<AccountId, Totals>);

#[derive(Debug, Clone, Copy)]
struct Totals {
    asset: AssetId,
    debits: i128,
    credits: i128,
    movements: u64,
}

/// Without those that are zero.
#[derive(Debug, Default)]
pub(crate) struct Balances(BTreeMap<AccountId, (AssetId, i128)>);

impl DayTotals {
    /// The columns of `movements` that [`DayTotals::add`] reads.
    pub(crate) const COLUMNS: &[&str] = &["account", "amount", "asset"];

    pub(crate) fn add(&mut self, movement: Row<'_>) -> Option<()> {
        let [_, _, _, _, account, _, _, amount, asset] = movement.cells();
        let (amount, asset) = (amount.amount()?, AssetId::new(asset.number()?));
        let empty = Totals { asset, debits: 0, credits: 0, movements: 0 };
        let totals = self.0.entry(account.account()?).or_insert(empty);
        totals.debits = totals.debits.wrapping_sub(amount.min(0));
        totals.credits = totals.credits.wrapping_add(amount.max(0));
        totals.movements += 1;
        Some(())
    }
}

impl Balances {
    /// Adds the amount in `column` of a row with an account and an asset.
    pub(crate) fn add_row(&mut self, row: Row<'_>, column: &str) -> Option<()> {
        self.add(account_of(row)?, row.get(column).amount()?);
        Some(())
    }

    /// Takes a row of `daily_balances` back.
    pub(crate) fn undo(&mut self, row: Row<'_>) -> Option<()> {
        let change = row.get("debits").amount()?.wrapping_sub(row.get("credits").amount()?);
        self.add(account_of(row)?, change);
        Some(())
    }

    /// Adds a day, and renders its rows of `daily_balances`.
    pub(crate) fn close(&mut self, day: Day, totals: DayTotals, to: &mut impl Sink) {
        let mut totals = Vec::from_iter(totals.0);
        totals.sort_unstable_by_key(|(account, _)| *account);
        for (account, Totals { asset, debits, credits, movements }) in totals {
            let balance = self.add((account, asset), credits.wrapping_sub(debits));
            let (text, [class, institution]) = (account.to_ascii(), holder(account));
            let cells = [
                Cell::Number(day.number()),
                Cell::Text(&text),
                class,
                institution,
                Cell::unsigned(asset.get()),
                Cell::Amount(debits),
                Cell::Amount(credits),
                Cell::unsigned(movements),
                Cell::Amount(balance),
            ];
            to.push(Table::DailyBalances, &cells);
        }
    }

    pub(crate) fn render(&self, to: &mut impl Sink) {
        for (account, (asset, balance)) in &self.0 {
            let (text, [class, institution]) = (account.to_ascii(), holder(*account));
            let (asset, balance) = (Cell::unsigned(asset.get()), Cell::Amount(*balance));
            to.push(Table::Balances, &[Cell::Text(&text), class, institution, asset, balance]);
        }
    }

    pub(crate) fn into_amounts(self) -> BTreeMap<AccountId, i128> {
        self.0.into_iter().map(|(account, (_, balance))| (account, balance)).collect()
    }

    fn add(&mut self, (account, asset): (AccountId, AssetId), change: i128) -> i128 {
        let (_, balance) = self.0.entry(account).or_insert((asset, 0));
        *balance = balance.wrapping_add(change);
        let balance = *balance;
        if balance == 0 {
            self.0.remove(&account);
        }
        balance
    }
}

fn account_of(row: Row<'_>) -> Option<(AccountId, AssetId)> {
    Some((row.get("account").account()?, AssetId::new(row.get("asset").number()?)))
}
