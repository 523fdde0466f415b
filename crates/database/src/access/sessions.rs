//! People's sessions, which hold at every gateway. A row has the hash of the cookie.

use tributary_types::TimeMs;

use super::PersonRow;
use crate::sql::{Row, sql};
use crate::{Database, Result};

pub struct SessionRow {
    pub hash: String,
    pub form_token: String,
    pub started: TimeMs,
    pub seen: TimeMs,
    pub person: String,
    pub name: String,
    pub rights: String,
}

impl Database {
    /// Beyond `max` sessions of the person, it ends the idlest.
    pub async fn open_session(
        &self,
        person: &PersonRow,
        hash: &str,
        form_token: &str,
        now: TimeMs,
        max: u32,
    ) -> Result<()> {
        let mut transaction = self.begin().await?;
        for statement in [
            sql!(
                "UPDATE people SET signed_in = ? WHERE id = ? AND removed IS NULL",
                now,
                person.id
            ),
            sql!(
                "INSERT INTO sessions (hash, person, version, form_token, started, seen) \
                 VALUES (?, ?, ?, ?, ?, ?)",
                hash,
                person.id,
                person.version,
                form_token,
                now,
                now,
            ),
            sql!(
                "DELETE FROM sessions WHERE person = ? AND hash NOT IN \
                 (SELECT hash FROM sessions WHERE person = ? ORDER BY seen DESC LIMIT ?)",
                person.id,
                person.id,
                max,
            ),
        ] {
            transaction.execute(statement).await?;
        }
        transaction.commit().await
    }

    /// Those that were used after this time, and whose person has not changed.
    pub async fn sessions(&self, seen_after: TimeMs) -> Result<Vec<SessionRow>> {
        let select = sql!(
            "SELECT s.hash, s.form_token, s.started, s.seen, p.id, p.name, p.rights FROM sessions s \
             JOIN people p ON p.id = s.person AND p.version = s.version WHERE s.seen > ?",
            seen_after,
        );
        self.rows(select).await?.iter().map(read).collect()
    }

    pub async fn touch_session(&self, hash: &str, seen: TimeMs) -> Result<()> {
        let update =
            sql!("UPDATE sessions SET seen = ? WHERE hash = ? AND seen < ?", seen, hash, seen);
        self.execute(update).await.map(drop)
    }

    pub async fn end_session(&self, hash: &str) -> Result<()> {
        self.execute(sql!("DELETE FROM sessions WHERE hash = ?", hash)).await.map(drop)
    }

    pub async fn prune_sessions(&self, started_before: TimeMs) -> Result<()> {
        self.execute(sql!("DELETE FROM sessions WHERE started < ?", started_before)).await.map(drop)
    }
}

fn read(row: &Row) -> Result<SessionRow> {
    Ok(SessionRow {
        hash: row.get(0)?,
        form_token: row.get(1)?,
        started: row.get(2)?,
        seen: row.get(3)?,
        person: row.get(4)?,
        name: row.get(5)?,
        rights: row.get(6)?,
    })
}
