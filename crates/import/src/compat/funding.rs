//! Opening money that a released program created for rows which it did not get to pay. Its digest
//! is of the rows as that program read them.

use std::collections::HashMap;

use anyhow::Result;
use tributary_client::Amount;

use crate::import::{Import, State};
use crate::items::{Item, content_of_row};
use crate::keys::{CHUNK_ITEMS, Kept};
use crate::rows::Origin;

/// A row as a released program may have paid it.
struct Spent {
    record: u32,
    payer: usize,
    content: u128,
    /// What the payer has yet to spend for it.
    unpaid: u128,
    is_ignored: bool,
}

/// The digest of a payer's rows so far, and what the unpaid ones spend.
#[derive(Default, Clone, Copy)]
struct Sum {
    digest: u128,
    needed: u128,
}

impl Import {
    pub(crate) async fn count_former_readings(&mut self) -> Result<()> {
        let spent = self.spent_as_released();
        // It is not known whether that program's map ignored the rows that this one ignores.
        let has_ignored = spent.iter().any(|it| it.is_ignored);
        for with_ignored in [Some(false), has_ignored.then_some(true)].into_iter().flatten() {
            let (mut sums, mut asked) = (HashMap::<_, Sum>::new(), Vec::new());
            for row in spent.iter().filter(|it| with_ignored || !it.is_ignored) {
                let sum = sums.entry(row.payer).or_default();
                sum.digest = sum.digest.wrapping_add(row.content);
                sum.needed += row.unpaid;
                if sum.needed > 0 {
                    asked.push(self.opening_for(
                        row.payer,
                        Some(sum.digest),
                        Amount::new(sum.needed),
                    ));
                }
                if asked.len() == CHUNK_ITEMS {
                    self.count_created(&std::mem::take(&mut asked)).await?;
                }
            }
            self.count_created(&asked).await?;
        }
        Ok(())
    }

    /// In the order of payment, and only of payers that have a former reading and would get money.
    fn spent_as_released(&self) -> Vec<Spent> {
        let (rows, formers) = (&self.rows, &self.rows.formers);
        let mut counts = vec![false; self.funding.len()];
        let (indexes, mut spent) = (self.rows_of_formers(), Vec::new());
        for (at, former) in formers.all().iter().enumerate() {
            let (payer, record) = (former.row.payer(), former.row.record);
            let funding = &self.funding[payer];
            let gets_money = funding.digest.is_some() && !funding.amount().is_zero();
            if former.origin == Origin::Unpadded || !gets_money || !self.accounts[payer].exists() {
                continue;
            }
            counts[payer] = true;
            let own = indexes.get(&record).filter(|at| self.states[**at] == State::Unpaid);
            let own = own.map(|at| &rows.rows[*at]).filter(|row| row.payer() == payer);
            let unpaid = own.map_or(0, |row| row.amount.min(former.row.amount).get());
            let content = Item::of_former(at, former, rows, &self.accounts).content.short();
            let is_ignored = former.origin == Origin::Ignored;
            spent.push(Spent { record, payer, content, unpaid, is_ignored });
        }
        let is_released = |record: u32| {
            let first = formers.all().partition_point(|it| it.row.record < record);
            let first = formers.all().get(first);
            first.is_some_and(|it| it.row.record == record && it.origin == Origin::Released)
        };
        for (row, state) in rows.rows.iter().zip(&self.states).filter(|it| counts[it.0.payer()]) {
            if *state != State::Bad && rows.identity(row).is_none() && !is_released(row.record) {
                let content = content_of_row(row, rows.payment_reference(row), &self.accounts);
                let unpaid = if *state == State::Unpaid { row.amount.get() } else { 0 };
                let (record, payer, content) = (row.record, row.payer(), content.short());
                spent.push(Spent { record, payer, content, unpaid, is_ignored: false });
            }
        }
        spent.sort_by_key(|it| it.record);
        if rows.rows.first().map(|row| row.record) > rows.rows.last().map(|row| row.record) {
            spent.reverse();
        }
        spent
    }

    async fn count_created(&mut self, asked: &[Item]) -> Result<()> {
        for (item, kept) in asked.iter().zip(self.keys.look_up(&self.client, asked).await?) {
            let entry = self.earlier.openings.get(&item.reference);
            if entry.is_some_and(|it| it.outcome.is_some()) || !matches!(kept, Kept::Free(_)) {
                let funding = &mut self.funding[item.index];
                funding.covered =
                    funding.covered.max(item.payment.amount.get()).min(funding.needed);
            }
        }
        Ok(())
    }
}
