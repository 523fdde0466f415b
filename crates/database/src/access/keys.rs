//! API keys. A row never changes its rights and is never deleted, and a revocation is final.

use std::collections::BTreeMap;

use tributary_types::{AccountId, TimeMs};

use crate::sql::{Row, Sql, sql};
use crate::{Database, Result};

const SELECT: &str =
    "SELECT id, content, merchant, created, created_by, has_file, revoked FROM api_keys";

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KeyRow {
    pub id: String,
    /// Name, rights and hash, as in a key's file.
    pub content: String,
    pub merchant: Option<AccountId>,
    pub created: TimeMs,
    /// The key that has created it by HTTP.
    pub created_by: Option<String>,
    pub has_file: bool,
    pub revoked: Option<TimeMs>,
}

/// It changes whenever a key is created or revoked.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct KeysVersion {
    pub created: i64,
    pub revoked: i64,
    newest: Option<TimeMs>,
}

impl Database {
    /// Of a key that is stored already, it can only add the creator and the revocation.
    pub async fn store_key(&self, key: &KeyRow) -> Result<()> {
        let insert = sql!(
            "INSERT INTO api_keys (id, content, merchant, created, created_by, has_file, revoked) \
             VALUES (?, ?, ?, ?, ?, ?, ?) ON CONFLICT (id) DO UPDATE SET \
             created_by = COALESCE(api_keys.created_by, excluded.created_by), \
             revoked = COALESCE(api_keys.revoked, excluded.revoked)",
            key.id,
            key.content,
            key.merchant,
            key.created,
            key.created_by,
            key.has_file,
            key.revoked,
        );
        self.execute(insert).await.map(drop)
    }

    /// `false` if there never was such a key.
    pub async fn revoke_key(&self, id: &str, now: TimeMs) -> Result<bool> {
        let update =
            sql!("UPDATE api_keys SET revoked = COALESCE(revoked, ?) WHERE id = ?", now, id);
        Ok(self.execute(update).await? > 0)
    }

    pub async fn api_key(&self, id: &str) -> Result<Option<KeyRow>> {
        self.row(Sql::new(SELECT).and(sql!("WHERE id = ?", id)))
            .await?
            .as_ref()
            .map(read)
            .transpose()
    }

    /// The valid keys, and the revoked ones of which a file may be left.
    pub async fn all_keys(&self) -> Result<Vec<KeyRow>> {
        let select = Sql::new(SELECT).and(sql!("WHERE revoked IS NULL OR has_file = 1"));
        self.rows(select).await?.iter().map(read).collect()
    }

    /// Valid keys, by id.
    pub async fn keys_after(
        &self,
        merchant: Option<AccountId>,
        after: &str,
        limit: u32,
    ) -> Result<Vec<KeyRow>> {
        let mut select = Sql::new(SELECT).and(sql!("WHERE revoked IS NULL AND id > ?", after));
        if let Some(merchant) = merchant {
            select = select.and(sql!("AND merchant = ?", merchant));
        }
        self.rows(select.and(sql!("ORDER BY id LIMIT ?", limit))).await?.iter().map(read).collect()
    }

    pub async fn keys_version(&self) -> Result<KeysVersion> {
        let select = sql!("SELECT count(*), count(revoked), max(created) FROM api_keys");
        Ok(match self.row(select).await? {
            Some(it) => {
                KeysVersion { created: it.get(0)?, revoked: it.get(1)?, newest: it.optional(2)? }
            }
            None => KeysVersion { created: 0, revoked: 0, newest: None },
        })
    }

    /// The keys whose files were seen in a directory, each with the inode that the directory had.
    pub async fn key_files(&self, directory: &str) -> Result<BTreeMap<String, String>> {
        let select = sql!("SELECT id, inode FROM api_key_files WHERE directory = ?", directory);
        self.rows(select).await?.iter().map(|it| Ok((it.get(0)?, it.get(1)?))).collect()
    }

    pub async fn note_key_file(&self, directory: &str, id: &str, inode: &str) -> Result<()> {
        let insert = sql!(
            "INSERT INTO api_key_files (directory, id, inode) VALUES (?, ?, ?) \
             ON CONFLICT (directory, id) DO UPDATE SET inode = excluded.inode",
            directory,
            id,
            inode,
        );
        self.execute(insert).await.map(drop)
    }

    pub async fn forget_key_file(&self, directory: &str, id: &str) -> Result<()> {
        let delete =
            sql!("DELETE FROM api_key_files WHERE directory = ? AND id = ?", directory, id);
        self.execute(delete).await.map(drop)
    }
}

fn read(row: &Row) -> Result<KeyRow> {
    Ok(KeyRow {
        id: row.get(0)?,
        content: row.get(1)?,
        merchant: row.optional(2)?,
        created: row.get(3)?,
        created_by: row.optional(4)?,
        has_file: row.get(5)?,
        revoked: row.optional(6)?,
    })
}
