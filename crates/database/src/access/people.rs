//! People. One statement decides each invitation, code and attempt, so several gateways agree on it.

use tributary_types::TimeMs;

use crate::sql::{Row, Sql, sql};
use crate::{Database, Result};

const SELECT: &str = "SELECT id, name, rights, version, invited_until, signed_in, password_hash, \
                      code_secret FROM people WHERE removed IS NULL";

#[derive(Clone)]
pub struct PersonRow {
    pub id: String,
    pub name: String,
    /// As JSON.
    pub rights: String,
    pub version: i64,
    pub invited_until: Option<TimeMs>,
    pub signed_in: Option<TimeMs>,
    pub credentials: Option<Credentials>,
}

#[derive(Clone)]
pub struct Credentials {
    pub password_hash: String,
    pub code_secret: Vec<u8>,
}

pub struct Invitation {
    pub hash: String,
    pub until: TimeMs,
}

impl Database {
    /// `false` if the person exists.
    pub async fn add_person(
        &self,
        id: &str,
        name: &str,
        rights: &str,
        invitation: &Invitation,
    ) -> Result<bool> {
        let insert = sql!(
            "INSERT INTO people (id, name, rights, version, invitation, invited_until, code_step) \
             VALUES (?, ?, ?, ?, ?, ?, 0) ON CONFLICT (id) DO UPDATE SET name = excluded.name, \
             rights = excluded.rights, version = excluded.version, invitation = excluded.invitation, \
             invited_until = excluded.invited_until, removed = NULL WHERE people.removed IS NOT NULL",
            id,
            name,
            rights,
            rand::random::<i64>(),
            invitation.hash,
            invitation.until,
        );
        Ok(self.execute(insert).await? > 0)
    }

    pub async fn people(&self) -> Result<Vec<PersonRow>> {
        self.people_where(sql!("ORDER BY name")).await
    }

    pub async fn person(&self, id: &str) -> Result<Option<PersonRow>> {
        Ok(self.people_where(sql!("AND id = ?", id)).await?.pop())
    }

    pub async fn invited_person(&self, hash: &str, now: TimeMs) -> Result<Option<PersonRow>> {
        Ok(self
            .people_where(sql!("AND invitation = ? AND invited_until > ?", hash, now))
            .await?
            .pop())
    }

    pub async fn set_person_rights(&self, id: &str, rights: &str) -> Result<()> {
        self.change_person(id, sql!("rights = ?", rights)).await
    }

    /// Replaces password and codes by a new invitation.
    pub async fn reset_person(&self, id: &str, invitation: &Invitation) -> Result<()> {
        let change = sql!(
            "password_hash = NULL, code_secret = NULL, invitation = ?, invited_until = ?",
            invitation.hash,
            invitation.until,
        );
        self.change_person(id, change).await
    }

    pub async fn remove_person(&self, id: &str, now: TimeMs) -> Result<()> {
        let change = sql!(
            "name = '', rights = '', password_hash = NULL, code_secret = NULL, invitation = NULL, \
             invited_until = NULL, signed_in = NULL, removed = ?",
            now,
        );
        self.change_person(id, change).await
    }

    /// Leaves not even the id, by which a guessed name could be checked. `false` if it was unknown.
    pub async fn erase_person(&self, id: &str) -> Result<bool> {
        let deleted = self.execute(sql!("DELETE FROM people WHERE id = ?", id)).await?;
        self.execute(sql!("DELETE FROM sessions WHERE person = ?", id)).await?;
        self.forget_sign_ins(id).await?;
        Ok(deleted > 0)
    }

    /// Uses up the invitation with this hash, and the code of `step`. `false` if it is used already.
    pub async fn enrol_person(
        &self,
        hash: &str,
        credentials: &Credentials,
        step: i64,
    ) -> Result<bool> {
        let update = sql!(
            "UPDATE people SET password_hash = ?, code_secret = ?, code_step = ?, invitation = NULL, \
             invited_until = NULL WHERE invitation = ?",
            credentials.password_hash,
            credentials.code_secret,
            step,
            hash,
        );
        Ok(self.execute(update).await? > 0)
    }

    /// `false` if this code or a later one is used already, or the person has changed.
    pub async fn use_code(&self, person: &PersonRow, step: i64) -> Result<bool> {
        let update = sql!(
            "UPDATE people SET code_step = ? WHERE id = ? AND version = ? AND code_step < ?",
            step,
            person.id,
            person.version,
            step,
        );
        Ok(self.execute(update).await? > 0)
    }

    /// `false` if `max` are counted already. The count begins anew if the last was before `since`.
    pub async fn count_sign_in(
        &self,
        id: &str,
        max: u32,
        since: TimeMs,
        now: TimeMs,
    ) -> Result<bool> {
        let count = sql!(
            "INSERT INTO sign_in_attempts AS a (person, attempts, latest) VALUES (?, 1, ?) \
             ON CONFLICT (person) DO UPDATE SET latest = excluded.latest, \
             attempts = CASE WHEN a.latest < ? THEN 1 ELSE a.attempts + 1 END \
             WHERE a.latest < ? OR a.attempts < ?",
            id,
            now,
            since,
            since,
            max,
        );
        Ok(self.execute(count).await? > 0)
    }

    pub async fn forget_sign_ins(&self, id: &str) -> Result<()> {
        self.execute(sql!("DELETE FROM sign_in_attempts WHERE person = ?", id)).await.map(drop)
    }

    pub async fn prune_sign_ins(&self, before: TimeMs) -> Result<()> {
        self.execute(sql!("DELETE FROM sign_in_attempts WHERE latest < ?", before)).await.map(drop)
    }

    async fn people_where(&self, rest: Sql) -> Result<Vec<PersonRow>> {
        self.rows(Sql::new(SELECT).and(rest)).await?.iter().map(read).collect()
    }

    /// The new version ends the person's sessions.
    async fn change_person(&self, id: &str, change: Sql) -> Result<()> {
        let update = sql!("UPDATE people SET version = ?,", rand::random::<i64>()).and(change);
        self.execute(update.and(sql!("WHERE id = ? AND removed IS NULL", id))).await.map(drop)
    }
}

fn read(row: &Row) -> Result<PersonRow> {
    let credentials = row.optional(6)?.zip(row.optional(7)?);
    Ok(PersonRow {
        id: row.get(0)?,
        name: row.get(1)?,
        rights: row.get(2)?,
        version: row.get(3)?,
        invited_until: row.optional(4)?,
        signed_in: row.optional(5)?,
        credentials: credentials
            .map(|(password_hash, code_secret)| Credentials { password_hash, code_secret }),
    })
}
