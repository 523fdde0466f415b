//! Adds events to the index, and applies them to the pending payments and holds that they name.

use std::collections::BTreeMap;

use tributary_types::{ExchangeStep, OutcomeCode, PaymentKind, TimeMs};

use super::changes::{Changes, inserts};
use super::entry::Identity;
use super::lookup::without_numbers;
use super::waits::{Wait, extend_spans};
use super::{Entry, Progress, SPAN_BITS, WriteError};
use crate::sql::{Sql, sql};
use crate::{Database, Result};

/// A larger batch would keep SQLite's other writers waiting for too long.
pub const APPEND_EVENTS_MAX: usize = 8_192;

#[derive(Debug, Clone, Default)]
pub struct Batch {
    /// Those of each chain are in the order of its blocks.
    pub events: Vec<Entry>,
    /// After these events.
    pub cursor: String,
    /// With them, the index has all events before this time.
    pub until: TimeMs,
    /// Holds that can have no later event, in the order of their ends. Those still open expire.
    pub overdue: Vec<Entry>,
}

impl Database {
    pub async fn append_to_index(
        &self,
        progress: &mut Progress,
        batch: Batch,
    ) -> Result<(), WriteError> {
        let mut changes = self.entries_named_by(&batch).await?;
        let mut new = Progress { cursor: batch.cursor, ..progress.clone() };
        new.coverage.until = new.coverage.since.max(batch.until);
        let mut of_holds = self.events_before_their_holds(&batch.events).await?;
        let mut statements = spans(&mut new, &batch.events);
        let mut waits = Vec::new();
        for mut event in batch.events {
            if let Some((_, hold)) = event.first_leg().and_then(|it| changes.hold_of(it)) {
                event.hold = Some(hold);
            }
            if may_decide(&event)
                && let Some((first, pending)) = changes.pending(&event)
            {
                (pending.outcome, event.is_decision) = (event.outcome, true);
                if pending.receipt.code == OutcomeCode::AwaitingFunds {
                    waits.push(Wait { numbers: first..new.next, decided: event.time });
                }
            }
            of_holds.extend(event.hold.map(|_| event));
            changes.add(new.next, event);
            new.next += 1;
        }
        for event in &of_holds {
            if let Some(hold) = event.changed_hold().and_then(|it| changes.hold(it)) {
                hold.count(event);
            }
        }
        for overdue in &batch.overdue {
            if let Some(hold) = changes.hold(overdue.identity()).filter(|it| it.is_open_hold()) {
                new.last_expiry = hold.expire(new.last_expiry);
            }
        }
        statements.extend(extend_spans(&waits));
        statements.extend(changes.statements());
        self.change_index(progress, new, statements).await
    }

    /// Plain payments name none, and cause no read.
    async fn entries_named_by(&self, batch: &Batch) -> Result<Changes> {
        let first_legs: Vec<_> = batch.events.iter().filter_map(Entry::first_leg).collect();
        let first_legs = self.entries_by_id(&first_legs).await?;
        let mut named: Vec<_> = batch.overdue.iter().map(Entry::identity).collect();
        named.extend(first_legs.iter().filter_map(|(_, it)| it.changed_hold()));
        named.extend(batch.events.iter().filter_map(Entry::changed_hold));
        named.extend(identities(&batch.events, may_decide));
        let mut changes = Changes::default();
        changes.load(first_legs);
        changes.load(self.entries_by_id(&named).await?);
        Ok(changes)
    }

    /// After a move, the events of a payer's new chain can come before those of its old one.
    async fn events_before_their_holds(&self, events: &[Entry]) -> Result<Vec<Entry>> {
        let holds = identities(events, |it| it.outcome == OutcomeCode::Held);
        let mut found = without_numbers(self.entries_by_parent(&holds, u32::MAX).await?.0);
        let captures = identities(&found, |it| it.outcome.is_committed());
        found.extend(without_numbers(self.entries_by_parent(&captures, u32::MAX).await?.0));
        Ok(found)
    }
}

/// A payment to a merchant is pending only as a leg of an exchange. Its refusal then has no link.
fn may_decide(event: &Entry) -> bool {
    let can_have_waited = event.payment.kind != PaymentKind::Payment
        || event.outcome.is_refused()
        || event.receipt.exchange_step() == Some(ExchangeStep::Credited);
    can_have_waited && !event.outcome.is_pending()
}

fn identities(entries: &[Entry], is_wanted: fn(&Entry) -> bool) -> Vec<Identity> {
    entries.iter().filter(|it| is_wanted(it)).map(Entry::identity).collect()
}

/// Chains have different times, so an event can be earlier than those before it. Both columns of
/// `index_spans` still ascend.
fn spans(progress: &mut Progress, events: &[Entry]) -> Vec<Sql> {
    let mut spans = BTreeMap::new();
    for (number, event) in (progress.next..).zip(events) {
        progress.latest = progress.latest.max(event.time);
        let times = spans.entry(number >> SPAN_BITS).or_insert((event.time, event.time));
        *times = (event.time.min(times.0), progress.latest);
    }
    let mut spans: Vec<_> = spans.into_iter().collect();
    let Some(&(_, (mut first, _))) = spans.last() else { return Vec::new() };
    for (_, (earliest, _)) in spans.iter_mut().rev() {
        first = first.min(*earliest);
        *earliest = first;
    }
    let update = sql!("UPDATE index_spans SET earliest = ? WHERE earliest > ?", first, first);
    let head = "INSERT INTO index_spans (span, earliest, latest)";
    let inserts =
        inserts(head, &spans, |(span, (earliest, latest))| sql!("(?,?,?)", span, earliest, latest));
    let tail = "ON CONFLICT (span) DO UPDATE SET latest = excluded.latest";
    [update].into_iter().chain(inserts.into_iter().map(|it| it.and(sql!(tail)))).collect()
}
