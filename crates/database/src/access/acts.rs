//! The log of acts. An entry is written before its act, so it says what was ordered, not what came of it.

use serde::Serialize;
use tributary_types::TimeMs;

use crate::sql::{Row, sql};
use crate::{Database, Result};

const TEXT_CHARACTERS_MAX: usize = 500;
const PRUNED_AT_ONCE_MAX: u32 = 10_000;
const ERASED: &str = "(erased)";

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Act {
    pub id: String,
    pub time: TimeMs,
    pub actor: String,
    pub action: String,
    pub subject: String,
}

impl Database {
    pub async fn log_act(
        &self,
        now: TimeMs,
        actor: &str,
        action: &str,
        subject: &str,
    ) -> Result<()> {
        let id = format!("{}{:016x}", id_prefix(now), rand::random::<u64>());
        let insert = sql!(
            "INSERT INTO acts (id, logged, actor, action, subject) VALUES (?, ?, ?, ?, ?)",
            id,
            now,
            plain(actor),
            plain(action),
            plain(subject),
        );
        self.execute(insert).await.map(drop)
    }

    /// Newest first. `before` is the id of an act.
    pub async fn acts(
        &self,
        actor: Option<&str>,
        before: Option<&str>,
        limit: u32,
    ) -> Result<Vec<Act>> {
        let mut select = sql!("SELECT id, logged, actor, action, subject FROM acts WHERE 1 = 1");
        if let Some(actor) = actor {
            select = select.and(sql!("AND actor = ?", plain(actor)));
        }
        if let Some(before) = before {
            select = select.and(sql!("AND id < ?", plain(before)));
        }
        self.rows(select.and(sql!("ORDER BY id DESC LIMIT ?", limit)))
            .await?
            .iter()
            .map(read)
            .collect()
    }

    /// The acts stay, without this name. Returns how often it occurred.
    pub async fn erase_from_acts(&self, name: &str) -> Result<u64> {
        let by =
            self.execute(sql!("UPDATE acts SET actor = ? WHERE actor = ?", ERASED, name)).await?;
        let about = self
            .execute(sql!("UPDATE acts SET subject = ? WHERE subject = ?", ERASED, name))
            .await?;
        let erase =
            sql!("UPDATE screening_hits SET decided_by = ? WHERE decided_by = ?", ERASED, name);
        let mut decided = self.execute(erase).await?;
        decided += self
            .execute(sql!("UPDATE alerts SET decided_by = ? WHERE decided_by = ?", ERASED, name))
            .await?;
        self.scrub().await?;
        Ok(by + about + decided)
    }

    pub async fn prune_acts(&self, before: TimeMs) -> Result<()> {
        let delete = sql!(
            "DELETE FROM acts WHERE id IN (SELECT id FROM acts WHERE id < ? ORDER BY id LIMIT ?)",
            id_prefix(before),
            PRUNED_AT_ONCE_MAX,
        );
        self.execute(delete).await.map(drop)
    }
}

fn id_prefix(time: TimeMs) -> String {
    format!("{:012x}", time.get())
}

fn plain(text: &str) -> String {
    text.chars()
        .take(TEXT_CHARACTERS_MAX)
        .map(|it| if it.is_control() { ' ' } else { it })
        .collect()
}

fn read(row: &Row) -> Result<Act> {
    Ok(Act {
        id: row.get(0)?,
        time: row.get(1)?,
        actor: row.get(2)?,
        action: row.get(3)?,
        subject: row.get(4)?,
    })
}
