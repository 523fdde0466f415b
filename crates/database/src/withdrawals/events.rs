//! The events of withdrawals. Readers derive them from the rows, so no writer can forget one, be it
//! an older program or one that crashes.

use tributary_types::TimeMs;

use super::{COLUMNS, SELECT, WithdrawalRow, read};
use crate::sql::{Sql, sql};
use crate::{Database, Error, Result};

/// The rows that have a step without an event. An index has exactly this condition.
const UNPUBLISHED: &str = ", published, COALESCE(postponed, requested) FROM withdrawals WHERE \
    published < CASE WHEN first_payment IS NULL THEN 0 WHEN return_payment IS NOT NULL THEN 4 \
    WHEN refused IS NOT NULL THEN 3 WHEN sent IS NOT NULL THEN 2 ELSE 1 END";
const PUBLISHED_ROWS_MAX: u32 = 200;
const KEPT_MS: u64 = 400 * 24 * 3_600 * 1_000;
const PRUNED_ROWS_MAX: u32 = 2_000;
const PLACES_PER_MS: u64 = 1_000;

/// A withdrawal can skip steps, but never goes back. The numbers are stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WithdrawalStep {
    Requested = 1,
    Sent = 2,
    Owed = 3,
    Returned = 4,
}

/// Places ascend, and follow the events' times. So a cursor outlasts a restore of the database.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct EventPlace(pub i64);

#[derive(Debug, Clone)]
pub struct WithdrawalEvent {
    pub step: WithdrawalStep,
    pub place: EventPlace,
    pub time: TimeMs,
    pub withdrawal: WithdrawalRow,
}

impl WithdrawalStep {
    const ALL: [Self; 4] = [Self::Requested, Self::Sent, Self::Owed, Self::Returned];
}

impl EventPlace {
    /// Before all events from this time on.
    pub fn before(time: TimeMs) -> Self {
        Self(time.get().saturating_mul(PLACES_PER_MS).try_into().unwrap_or(i64::MAX))
    }
}

impl Database {
    /// Gives new steps their events, oldest first. Returns whether more of them may wait.
    pub async fn publish_withdrawal_events(&self) -> Result<bool> {
        if self.row(unpublished(1)).await?.is_none() {
            return Ok(false);
        }
        let mut transaction = self.begin().await?;
        // Places must become visible in their order.
        transaction.lock("withdrawal events").await?;
        let (rows, mut events) =
            (transaction.rows(unpublished(PUBLISHED_ROWS_MAX)).await?, Vec::new());
        // The rows that were not read can have steps from this time on, so later steps must wait.
        let last_of_full = rows.get(PUBLISHED_ROWS_MAX as usize - 1);
        let until = last_of_full.map(|it| it.get::<TimeMs>(COLUMNS + 1)).transpose()?;
        for stored in &rows {
            let (row, mut published) = (read(stored)?, stored.get::<i64>(COLUMNS)?);
            let times = [
                Some(row.requested),
                row.sent,
                row.refused,
                row.return_payment.map(|id| id.time()),
            ];
            let (mut latest, mut postponed) = (row.requested, None);
            for (step, time) in WithdrawalStep::ALL.into_iter().zip(times) {
                // The times come from different clocks.
                latest = latest.max(time.unwrap_or_default());
                if time.is_some() && step as i64 > published {
                    if until.is_some_and(|it| latest > it) {
                        postponed = Some(latest);
                        break;
                    }
                    published = step as i64;
                    events.push((latest, published, row.id.clone()));
                }
            }
            let mark = "UPDATE withdrawals SET published = ?, postponed = ? WHERE id = ?";
            transaction.execute(sql!(mark, published, postponed, row.id)).await?;
        }
        events.sort();
        let last =
            transaction.row(sql!("SELECT COALESCE(max(place), 0) FROM withdrawal_events")).await?;
        let mut place: i64 = last.map_or(Ok(0), |it| it.get(0))?;
        for (time, step, id) in events {
            place = place.max(EventPlace::before(time).0).saturating_add(1);
            let insert = "INSERT INTO withdrawal_events VALUES (?, ?, ?, ?) ON CONFLICT DO NOTHING";
            transaction.execute(sql!(insert, id, step, place, time)).await?;
        }
        transaction.commit().await?;
        Ok(until.is_some())
    }

    /// Deletes old events, and the proofs of their withdrawals. The steps stay marked, so none is published again.
    pub async fn prune_withdrawal_events(&self, now: TimeMs) -> Result<()> {
        let before = EventPlace::before(now.minus_ms(KEPT_MS));
        let delete = "DELETE FROM withdrawal_events WHERE place IN \
                      (SELECT place FROM withdrawal_events WHERE place < ? ORDER BY place LIMIT ?)";
        let proofs = "DELETE FROM withdrawal_proofs WHERE id IN \
                      (SELECT withdrawal FROM withdrawal_events WHERE place < ? ORDER BY place LIMIT ?)";
        loop {
            self.execute(sql!(proofs, before.0, PRUNED_ROWS_MAX)).await?;
            if self.execute(sql!(delete, before.0, PRUNED_ROWS_MAX)).await? == 0 {
                return Ok(());
            }
        }
    }

    pub async fn withdrawal_events(
        &self,
        after: EventPlace,
        limit: u32,
    ) -> Result<Vec<WithdrawalEvent>> {
        let query = sql!(SELECT).and(sql!(
            ", step, place, happened FROM withdrawal_events JOIN withdrawals ON id = withdrawal \
             WHERE place > ? ORDER BY place LIMIT ?",
            after.0,
            limit,
        ));
        let mut events = Vec::new();
        for row in self.rows(query).await? {
            let number: i64 = row.get(COLUMNS)?;
            let step = WithdrawalStep::ALL.into_iter().find(|it| *it as i64 == number);
            events.push(WithdrawalEvent {
                step: step
                    .ok_or_else(|| Error::Damaged(format!("a withdrawal has no step {number}")))?,
                place: EventPlace(row.get(COLUMNS + 1)?),
                time: row.get(COLUMNS + 2)?,
                withdrawal: read(&row)?,
            });
        }
        Ok(events)
    }
}

fn unpublished(limit: u32) -> Sql {
    sql!(SELECT)
        .and(sql!(UNPUBLISHED))
        .and(sql!("ORDER BY COALESCE(postponed, requested) LIMIT ?", limit))
}
