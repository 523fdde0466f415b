//! Leases, by which gateways share work. They run by the database's clock.

use std::time::Duration;

use tributary_types::TimeMs;

use crate::database::Database;
use crate::error::{Error, Result};
use crate::sql::{Sql, sql};

impl Database {
    /// Takes or renews a lease. Returns `false` while another holder has it.
    pub async fn lease(&self, name: &str, holder: &str, time: Duration) -> Result<bool> {
        let time_ms = u32::try_from(time.as_millis()).unwrap_or(u32::MAX);
        let take = sql!("INSERT INTO leases VALUES (?, ?, ? +", name, holder, time_ms)
            .and(self.clock())
            .and(sql!(
                ") ON CONFLICT (name) DO UPDATE SET holder = excluded.holder, ends = excluded.ends \
                 WHERE leases.holder = excluded.holder OR leases.ends <="
            ))
            .and(self.clock());
        Ok(self.execute(take).await? == 1)
    }

    /// Takes a lease from its holder, and keeps all others from it permanently.
    pub async fn block_lease(&self, name: &str) -> Result<()> {
        let block = "INSERT INTO leases VALUES (?, 'blocked', ?) ON CONFLICT (name) DO UPDATE \
            SET holder = excluded.holder, ends = excluded.ends WHERE leases.holder <> excluded.holder";
        self.execute(sql!(block, name, i64::MAX)).await.map(drop)
    }

    pub async fn end_lease(&self, name: &str, holder: &str) -> Result<()> {
        self.execute(sql!("DELETE FROM leases WHERE name = ? AND holder = ?", name, holder))
            .await?;
        Ok(())
    }

    /// It writes, so it also fails on a standby server.
    pub async fn check(&self) -> Result<()> {
        self.lease("check", "", Duration::ZERO).await.map(drop)
    }

    pub async fn now(&self) -> Result<TimeMs> {
        let row = self.row(sql!("SELECT").and(self.clock())).await?;
        row.ok_or_else(|| Error::Failed("it tells no time".to_owned()))?.get(0)
    }

    /// An expression for the Unix time in milliseconds.
    pub(crate) fn clock(&self) -> Sql {
        sql!(if self.is_postgres() {
            "CAST(extract(epoch FROM clock_timestamp()) * 1000 AS BIGINT)"
        } else {
            "CAST(unixepoch('subsec') * 1000 AS BIGINT)"
        })
    }
}
