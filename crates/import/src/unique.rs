//! Finds a reference that was paid for another customer. The cluster keeps keys for each customer,
//! so only the merchant's payments show that.

use std::collections::HashMap;

use anyhow::Result;
use tributary_client::{TimeMs, reference_of, wall_clock};

use crate::bookings::{EARLY_MS_MAX, history};
use crate::import::Import;
use crate::source::shown;

impl Import {
    /// For a map with `unique`: makes those unpaid rows bad.
    pub(crate) async fn refuse_references_of_other_customers(&mut self) -> Result<()> {
        let Some(first_day) = self.rows.unique_since else { return Ok(()) };
        let merchants = self.unpaid().map(|(_, row)| &self.accounts[row.merchant as usize]);
        let mut merchants: Vec<_> = merchants.filter(|it| it.exists()).map(|it| it.id).collect();
        merchants.sort_unstable();
        merchants.dedup();
        let seconds = u64::try_from(first_day.midnight().assume_utc().unix_timestamp());
        let start = TimeMs::new(seconds.unwrap_or(0) * 1_000).min(wall_clock());
        let made = history::since(&self.client, &merchants, start.minus_ms(EARLY_MS_MAX)).await?;
        let made: HashMap<_, _> = made.iter().map(|it| ((it.merchant, it.reference), it)).collect();

        let mut taken = Vec::new();
        for (index, row) in self.unpaid() {
            let [customer, merchant] =
                [row.customer, row.merchant].map(|at| self.accounts[at as usize].id);
            let reference = self.rows.reference(row);
            let found = made.get(&(merchant, reference_of(reference)));
            if let Some(other) = found.filter(|it| it.customer != customer) {
                let (reference, id) = (shown(reference), other.id);
                taken.push((index, format!("{reference} was paid for another customer, as {id}")));
            }
        }
        for (index, reason) in taken {
            self.mark_bad(index, self.rows.columns.reference.clone(), reason)?;
        }
        Ok(())
    }
}
