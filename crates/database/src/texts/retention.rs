//! Deletes old texts, except those of withdrawals. Erased rows stay, because they keep their texts out.

use tokio::time::{Instant, sleep};
use tributary_types::{PaymentId, TimeMs};

use super::LOCK;
use crate::sql::{FromColumn, Sql, ToValue, sql};
use crate::{Database, Result};

/// A transaction takes so many rows, and those that have the same time or id as the last.
const STEP_ROWS: u32 = 2_000;

impl Database {
    /// Deletes the descriptions, metadata and remittances of payments before this time, and the
    /// references that no payment has brought since.
    pub async fn prune_texts(&self, before: TimeMs) -> Result<()> {
        let times = [TimeMs::default(), before];
        self.prune("reference_texts WHERE is_erased = 0", "stored_at", times, delete_references)
            .await?;
        self.prune("remittances WHERE content IS NOT NULL", "received", times, delete_remittances)
            .await?;
        let ids = times.map(|time| PaymentId::of_bits(time, 0));
        self.prune("payment_texts WHERE is_erased = 0", "id", ids, delete_attached).await
    }

    /// Walks along an indexed column, so that it meets the rows that stay only once.
    async fn prune<T: ToValue + FromColumn + Copy + Ord>(
        &self,
        unerased_rows: &'static str,
        column: &'static str,
        [mut after, end]: [T; 2],
        delete: fn(T, T) -> Vec<Sql>,
    ) -> Result<()> {
        while after < end {
            let query = Sql::of_schema(format!(
                "SELECT {column} FROM {unerased_rows} AND {column} > ? \
                 ORDER BY {column} LIMIT 1 OFFSET {STEP_ROWS}"
            ));
            let last = match self.row(query.with(&after)).await? {
                Some(row) => end.min(row.get(0)?),
                None => end,
            };
            let mut transaction = self.begin().await?;
            transaction.lock(LOCK).await?;
            let began = Instant::now();
            for statement in delete(after, last) {
                transaction.execute(statement).await?;
            }
            transaction.commit().await?;
            // Other writers get at least half of the time.
            sleep(began.elapsed()).await;
            after = last;
        }
        Ok(())
    }
}

fn delete_references(after: TimeMs, last: TimeMs) -> Vec<Sql> {
    vec![sql!(
        "DELETE FROM reference_texts AS aged WHERE is_erased = 0 AND stored_at > ? \
         AND stored_at <= ? AND NOT EXISTS (SELECT 1 FROM withdrawals \
         WHERE account = aged.account AND reference = aged.reference)",
        after,
        last
    )]
}

fn delete_remittances(after: TimeMs, last: TimeMs) -> Vec<Sql> {
    let delete =
        "DELETE FROM remittances WHERE content IS NOT NULL AND received > ? AND received <= ?";
    vec![sql!(delete, after, last)]
}

fn delete_attached(after: PaymentId, last: PaymentId) -> Vec<Sql> {
    let delete = |start: &'static str| {
        sql!(start).and(sql!(
            "WHERE submission IN (SELECT submission FROM payment_texts AS aged \
             WHERE is_erased = 0 AND id > ? AND id <= ? AND NOT EXISTS (SELECT 1 FROM withdrawals \
             WHERE account = aged.account AND reference = aged.reference \
             AND aged.id IN (first_payment, payment, return_payment)))",
            after,
            last
        ))
    };
    vec![delete("DELETE FROM payment_metadata"), delete("DELETE FROM payment_texts")]
}
