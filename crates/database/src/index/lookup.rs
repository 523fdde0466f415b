//! Finds entries by their ids, by what they belong to, and holds by their ends.

use std::collections::{BTreeSet, HashMap, HashSet};

use tributary_types::payment::Payment;
use tributary_types::{AccountId, Amount, Link, OutcomeCode, PaymentId, TimeMs};

use super::entry::{Identity, id_key};
use super::{Entry, ExpiryPlace, Progress, one_of};
use crate::sql::{Json, Sql, sql};
use crate::{Database, Result};

const STATEMENT_KEYS_MAX: usize = 1_024;
/// Of all payments of one call.
const RELATED_MAX: u32 = 20_000;
const HOLDS: &str = "SELECT number, (SELECT entry FROM index_payments p WHERE p.number = h.number) \
    FROM index_holds h";

/// What belongs to a payment or hold, oldest first.
#[derive(Debug, Clone, Default)]
pub struct Related {
    /// Committed or pending, and the legs of reversals.
    pub refunds: Vec<Entry>,
    /// All legs of its split or capture, itself included. Empty if it has no others.
    pub legs: Vec<Entry>,
    /// Of a hold: the first leg of each, and the legs of transactions that draw on it.
    pub captures: Vec<Entry>,
    /// There were too many, and some may be missing.
    pub is_cut: bool,
}

impl Related {
    pub fn refunded(&self) -> Amount {
        Amount::new(
            self.refunds
                .iter()
                .fold(0, |sum: u128, it| sum.saturating_add(it.payment.amount.get())),
        )
    }
}

impl Database {
    /// The entries with these payers and ids, oldest first.
    pub async fn indexed(&self, ids: &[(AccountId, PaymentId)]) -> Result<Vec<Entry>> {
        let mut found = self.entries_by_id(ids).await?;
        self.set_decision_times(&mut found).await?;
        Ok(without_numbers(found))
    }

    /// One for each payment. Each comes with the link of its receipt.
    pub async fn related_in_index(
        &self,
        payments: &[(Payment, Option<Link>)],
    ) -> Result<Vec<Related>> {
        let first_legs: Vec<_> = payments.iter().filter_map(first_leg).collect();
        let mut parents = first_legs.clone();
        parents.extend(payments.iter().map(|(it, _)| (it.debit, it.id)));
        let (mut children, is_cut) = self.entries_by_parent(&parents, RELATED_MAX).await?;
        self.set_decision_times(&mut children).await?;
        let mut all = HashMap::<Identity, Related>::new();
        for leg in self.indexed(&first_legs).await? {
            all.entry(leg.identity()).or_default().legs.push(leg);
        }
        for (_, child) in children.into_iter().filter(|it| !it.1.outcome.is_refused()) {
            let Some(parent) = child.parent() else { continue };
            let related = all.entry(parent).or_default();
            match child.receipt.link() {
                Some(Link::RefundOf(_) | Link::ReversalIn(_)) => related.refunds.push(child),
                Some(Link::LegOf(_)) => related.legs.push(child),
                Some(Link::CaptureOf(_) | Link::PartOf(_)) => related.captures.push(child),
                _ => {}
            }
        }
        let related = payments.iter().map(|it| {
            let split = first_leg(it).and_then(|first| all.get(&first));
            let legs = split.map(|it| it.legs.clone()).filter(|legs| legs.len() > 1);
            let own = all.get(&(it.0.debit, it.0.id)).cloned().unwrap_or_default();
            Related { legs: legs.unwrap_or_default(), is_cut, ..own }
        });
        Ok(related.collect())
    }

    /// A hold, and the progress at the same moment.
    pub async fn indexed_hold(&self, hold: &Payment) -> Result<Option<(Entry, Progress)>> {
        let key = id_key((hold.debit, hold.id));
        let both = sql!(
            "SELECT entry, progress FROM index_payments, index_progress WHERE id_key = ?",
            key
        );
        for row in self.rows(both).await? {
            let entry: Entry = row.get(0)?;
            if entry.payment == *hold && entry.outcome == OutcomeCode::Held {
                return Ok(Some((entry, row.get::<Json<Progress>>(1)?.0)));
            }
        }
        Ok(None)
    }

    /// The first open holds that end by this time, in the order of their ends.
    pub async fn due_holds(&self, time: TimeMs, limit: u32) -> Result<Vec<Entry>> {
        let due =
            sql!("WHERE is_open = 1 AND ends <= ? ORDER BY ends, number LIMIT ?", time, limit);
        let mut holds = without_numbers(self.numbered_entries(sql!(HOLDS).and(due)).await?);
        // A rebuild can number the events of two chains in another order.
        holds.sort_by_key(|it| (it.held_until(), it.time, it.chain, it.position));
        Ok(holds)
    }

    /// In the order of their expiries.
    pub async fn expired_holds(&self, after: ExpiryPlace, limit: u32) -> Result<Vec<Entry>> {
        let later = sql!("WHERE expiry > ? ORDER BY expiry LIMIT ?", after.0, limit);
        Ok(without_numbers(self.numbered_entries(sql!(HOLDS).and(later)).await?))
    }

    pub(super) async fn entries_by_id(&self, ids: &[Identity]) -> Result<Vec<(i64, Entry)>> {
        let (mut found, _) = self.entries_by_key("id_key", ids, u32::MAX).await?;
        let wanted: HashSet<_> = ids.iter().collect();
        found.retain(|(_, it)| !it.is_decision && wanted.contains(&it.identity()));
        Ok(found)
    }

    /// Also tells whether the limit was reached.
    pub(super) async fn entries_by_parent(
        &self,
        parents: &[Identity],
        limit: u32,
    ) -> Result<(Vec<(i64, Entry)>, bool)> {
        let column = "parent_key IS NOT NULL AND parent_key";
        let (mut found, is_cut) = self.entries_by_key(column, parents, limit).await?;
        let wanted: HashSet<_> = parents.iter().collect();
        found.retain(|(_, it)| it.parent().is_some_and(|parent| wanted.contains(&parent)));
        Ok((found, is_cut))
    }

    pub(super) async fn entries_by_key(
        &self,
        column: &'static str,
        ids: &[Identity],
        limit: u32,
    ) -> Result<(Vec<(i64, Entry)>, bool)> {
        let keys = Vec::from_iter(ids.iter().copied().map(id_key).collect::<BTreeSet<_>>());
        let (mut found, mut left) = (Vec::new(), limit);
        for some in keys.chunks(STATEMENT_KEYS_MAX) {
            let select = sql!("SELECT number, entry FROM index_payments WHERE").and(sql!(column));
            found.extend(
                self.numbered_entries(select.and(one_of(some)).and(sql!("LIMIT ?", left))).await?,
            );
            left = limit.saturating_sub(u32::try_from(found.len()).unwrap_or(u32::MAX));
        }
        found.sort_unstable_by_key(|it| it.0);
        Ok((found, left == 0))
    }

    pub(super) async fn numbered_entries(&self, select: Sql) -> Result<Vec<(i64, Entry)>> {
        self.rows(select).await?.iter().map(|row| Ok((row.get(0)?, row.get(1)?))).collect()
    }
}

fn first_leg((payment, link): &(Payment, Option<Link>)) -> Option<Identity> {
    match link {
        Some(Link::LegOf(first)) => Some((payment.debit, *first)),
        Some(Link::CaptureOf(_)) => Some((payment.debit, payment.id)),
        _ => None,
    }
}

pub(super) fn without_numbers(entries: Vec<(i64, Entry)>) -> Vec<Entry> {
    entries.into_iter().map(|(_, entry)| entry).collect()
}
