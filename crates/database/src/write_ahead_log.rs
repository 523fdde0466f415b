//! Checkpoints of SQLite's write-ahead log.
//!
//! The writer makes one when the log is full, and every payment with metadata waits meanwhile. So
//! another connection copies most pages shortly before that.

use std::ops::Range;
use std::time::Duration;

use tokio::time::{Instant, sleep};

use crate::database::{Database, LOCK_PAUSE};
use crate::error::{Error, Result};
use crate::pool::WAIT_MAX;
use crate::sql::sql;

/// Earlier checkpoints would copy the same pages again and again. The end is `wal_autocheckpoint`:
/// from there the writer must get the checkpoint's lock, or the log might never start over.
const NEARLY_FULL_PAGES: Range<i64> = 12_000..16_000;
/// How often the log's size is read while it changes, and otherwise.
const BUSY_INTERVAL: Duration = Duration::from_millis(100);
const IDLE_INTERVAL: Duration = Duration::from_secs(1);

impl Database {
    /// Runs until a statement fails. PostgreSQL needs no such help.
    pub async fn checkpoint_in_background(&self) -> Error {
        if self.is_postgres() {
            return std::future::pending().await;
        }
        let mut before = 0;
        loop {
            let pages = match self.checkpoint_within(NEARLY_FULL_PAGES).await {
                Ok(pages) => pages,
                Err(error) => return error,
            };
            sleep(if pages == before { IDLE_INTERVAL } else { BUSY_INTERVAL }).await;
            before = pages;
        }
    }

    /// Copies pages while the log has such a size, and no reader holds them back. Returns that size.
    async fn checkpoint_within(&self, sizes: Range<i64>) -> Result<i64> {
        let mut copied_before = None;
        loop {
            let (pages, copied) = self.log_pages().await?;
            if !sizes.contains(&pages) || copied == pages || copied_before == Some(copied) {
                return Ok(pages);
            }
            copied_before = Some(copied);
            self.rows(sql!("PRAGMA wal_checkpoint(PASSIVE)")).await?;
        }
    }

    /// All pages in the log, and those that the database's file has too.
    async fn log_pages(&self) -> Result<(i64, i64)> {
        let row = self.row(sql!("PRAGMA wal_checkpoint(NOOP)")).await?;
        row.map_or(Ok((0, 0)), |it| Ok((it.get(1)?, it.get(2)?)))
    }

    /// Empties SQLite's log, which still has the texts that were erased.
    pub async fn scrub(&self) -> Result<()> {
        let deadline = Instant::now() + WAIT_MAX;
        while !self.is_postgres() && self.log_is_busy().await? {
            if Instant::now() > deadline {
                let reason = "a long read, such as a backup, keeps erased texts in its log";
                return Err(Error::Failed(reason.to_owned()));
            }
            sleep(LOCK_PAUSE).await;
        }
        Ok(())
    }

    /// The wait for readers is short, because all writers wait meanwhile.
    async fn log_is_busy(&self) -> Result<bool> {
        let empty = sql!(
            "PRAGMA busy_timeout = 200; PRAGMA wal_checkpoint(TRUNCATE); PRAGMA busy_timeout = 8000"
        );
        self.run_alone(&self.0.writers, empty).await?.rows.get(1).map_or(Ok(true), |it| it.get(0))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_nearly_full_log_is_copied_while_the_writer_has_its_lock() {
        let directory = tempfile::tempdir().unwrap();
        let database = Database::of_directory(directory.path()).unwrap();
        database.execute(sql!("CREATE TABLE filler AS SELECT zeroblob(400000)")).await.unwrap();
        let limit = database.run_alone(&database.0.writers, sql!("PRAGMA wal_autocheckpoint"));
        assert_eq!(limit.await.unwrap().rows[0].get::<i64>(0).unwrap(), NEARLY_FULL_PAGES.end);

        let (pages, copied) = database.log_pages().await.unwrap();
        assert!(pages > copied + 90, "{pages}, {copied}");
        let _writing = database.begin().await.unwrap();
        for (sizes, expected) in
            [(0..pages, copied), (pages + 1..pages + 2, copied), (pages..pages + 1, pages)]
        {
            assert_eq!(database.checkpoint_within(sizes).await.unwrap(), pages);
            assert_eq!(database.log_pages().await.unwrap(), (pages, expected));
        }
    }
}
