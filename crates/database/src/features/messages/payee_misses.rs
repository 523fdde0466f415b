//! Counts each institution's checks of payees that have found no match, for all gateways together.

use tributary_types::{InstitutionId, TimeMs};

use crate::sql::sql;
use crate::{Database, Result};

const HOUR_MS: u64 = 3_600_000;

impl Database {
    /// In the hour of `now`.
    pub async fn payee_misses(&self, of: InstitutionId, now: TimeMs) -> Result<u32> {
        let query = "SELECT misses FROM payee_misses WHERE institution = ? AND hour >= ?";
        self.row(sql!(query, of.get(), hour(now))).await?.map_or(Ok(0), |row| row.get(0))
    }

    pub async fn count_payee_miss(&self, of: InstitutionId, now: TimeMs) -> Result<()> {
        let counted = sql!(
            "INSERT INTO payee_misses AS kept VALUES (?, ?, 1) ON CONFLICT (institution) DO UPDATE SET \
             misses = CASE WHEN kept.hour < excluded.hour THEN 1 ELSE kept.misses + 1 END, \
             hour = CASE WHEN kept.hour < excluded.hour THEN excluded.hour ELSE kept.hour END",
            of.get(),
            hour(now),
        );
        self.execute(counted).await.map(drop)
    }
}

const fn hour(time: TimeMs) -> TimeMs {
    TimeMs::new(time.get() - time.get() % HOUR_MS)
}
