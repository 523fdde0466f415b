//! Checks refunds against their payments before anything moves. The chain checks them again.

use std::collections::{BTreeSet, HashMap};

use anyhow::Result;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use tributary_client::{Amount, LookupError, reference_of};

use crate::import::{Import, READS_MAX, State};
use crate::items::{Item, Original};
use crate::keys::Kept;
use crate::rows::{Row, RowKind, unpadded};
use crate::source::shown;

/// A payment that a refund names, and what is left of it; or why there is none.
type Named = Result<(Original, Amount), String>;

impl Import {
    /// A refund that names a payment is bad unless that payment has enough left.
    pub(crate) async fn check_named_refunds(&mut self) -> Result<()> {
        let refunds = self.unpaid().filter(|(_, row)| row.kind == RowKind::Refund);
        let named = |(index, row): (usize, &Row)| {
            Some((index, self.rows.refunded.get(&row.record)?.clone()))
        };
        let refunds: Vec<_> = refunds.filter_map(named).collect();
        let reads =
            stream::iter(&refunds).map(|(index, reference)| self.original(*index, reference));
        let originals: Vec<Named> = reads.buffered(READS_MAX).try_collect().await?;
        let mut rests = HashMap::new();
        for ((index, reference), original) in refunds.iter().zip(originals) {
            let row = self.rows.rows[*index];
            let checked = original.and_then(|(original, rest)| {
                let rest = rests.entry((reference, row.customer)).or_insert(rest);
                let money = self.client.money(*rest, self.accounts[row.payer()].asset);
                let exceeds = || format!("has only {money} left to refund");
                *rest = rest.checked_sub(row.amount).ok_or_else(exceeds)?;
                Ok(original)
            });
            match checked {
                Ok(original) => {
                    if let Original::Index(at) = original {
                        self.named.insert(at);
                    }
                    self.originals.insert(*index, original);
                }
                Err(why) => {
                    let column = self.rows.columns.refund_of.clone();
                    self.mark_bad(*index, column, format!("{} {why}", shown(reference)))?;
                }
            }
        }
        Ok(())
    }

    async fn original(&self, index: usize, reference: &str) -> Result<Named> {
        let refund = &self.rows.rows[index];
        let other =
            || Ok(Err("is no imported payment of this customer to this merchant".to_owned()));
        if !self.keys.exist() {
            return Ok(Err("can be named only under newer rules: see `rules upgrade`".to_owned()));
        }
        if let Some(at) = self.rows.find(reference).filter(|at| self.states[*at] == State::Unpaid) {
            let row = &self.rows.rows[at];
            return match (row.payer(), row.payee()) == (refund.payee(), refund.payer()) {
                false => other(),
                true if at > index => {
                    Ok(Err(format!("is paid after its refund, on line {}", row.line)))
                }
                true => Ok(Ok((Original::Index(at), row.amount))),
            };
        }
        // Only the reference and the accounts select the key.
        let mut payment = *refund;
        payment.kind = RowKind::Payment;
        let [customer, merchant] = [refund.payee(), refund.payer()].map(|at| self.accounts[at].id);
        let mut id = None;
        // A released program read a workbook's numbers without their zeros.
        for text in [Some(reference), unpadded(reference).as_deref()].into_iter().flatten() {
            let item = Item::of_row(index, &payment, (text, reference_of(text)), &self.accounts);
            id = match self.keys.look_up(&self.client, &[item]).await?[0] {
                Kept::Paid(id) | Kept::Other(id) => Some(id),
                Kept::Free(_) => self.earlier.originals.get(text).copied().flatten(),
            };
            if id.is_some() {
                break;
            }
        }
        let Some(id) = id else { return other() };
        match self.client.refundable(id, Some(customer)).await {
            Ok(found) if found.payment.credit == merchant => {
                Ok(Ok((Original::Paid(id), found.rest())))
            }
            Err(LookupError::Ask(error)) => Err(error.into()),
            _ => other(),
        }
    }

    /// A note on the refunds that name no payment, and give a customer more than the file has it
    /// pay that merchant. They may be for payments before the file.
    pub(crate) fn note_on_large_refunds(&self) -> Option<String> {
        let is_unnamed = |row: &Row| {
            row.kind == RowKind::Refund && !self.rows.refunded.contains_key(&row.record)
        };
        let refunds = || self.unpaid().map(|(_, row)| row).filter(|row| is_unnamed(row));
        let mut net: HashMap<_, _> =
            refunds().map(|row| ((row.customer, row.merchant), 0)).collect();
        let mut lines = BTreeSet::new();
        for (row, state) in self.rows.rows.iter().zip(&self.states).filter(|it| *it.1 != State::Bad)
        {
            let Some(net) = net.get_mut(&(row.customer, row.merchant)) else { continue };
            let amount = row.amount.get().cast_signed();
            *net += if row.kind == RowKind::Payment { amount } else { -amount };
            if *net < 0 && *state == State::Unpaid && is_unnamed(row) {
                lines.insert((row.line, row.record));
            }
        }
        Some(format!(
            "Refunds above what the file has the customer pay: {}, the first on line {}. Only a refund \
             that names its payment is limited by it: see the column refund_of.",
            lines.len(),
            lines.first()?.0
        ))
    }
}
