//! Creates, lists and revokes API keys, and keeps the database in step with the directory.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::{Context as _, Result, ensure};
use tributary_client::wall_clock;
use tributary_database::Database;
use tributary_database::access::KeyRow;
use tributary_service::runtime::spawn_blocking;

use super::files::{KeyFiles, Listing};
use super::{ApiKey, id_of};

/// With SQLite, its calls work on the files alone while the database fails.
#[derive(Clone)]
pub struct KeyStore {
    database: Database,
    files: KeyFiles,
}

impl KeyStore {
    #[must_use]
    pub fn new(database: &Database, directory: &Path) -> Self {
        Self { database: database.clone(), files: KeyFiles { directory: directory.to_owned() } }
    }

    /// `created_by` is the key of an HTTP request. A gateway often cannot write to the directory,
    /// so such a key may get no file.
    pub async fn add(&self, key: &ApiKey, created_by: Option<&str>) -> Result<()> {
        let (copy, mut row) = (key.clone(), key.to_row(false)?);
        row.created_by = created_by.map(str::to_owned);
        if !self.database.is_postgres() {
            match self.on_files(move |files| files.write(&copy)).await {
                Ok(()) => row.has_file = true,
                Err(error) if created_by.is_none() => return Err(error),
                Err(error) => tracing::info!(key = key.id, "it is only in the database: {error:#}"),
            }
        }
        let stored = self.database.store_key(&row).await.map_err(anyhow::Error::from);
        match stored {
            Ok(()) if row.has_file => self.unless_files_suffice(self.take_over().await),
            Err(_) if row.has_file => self.unless_files_suffice(stored),
            _ => stored,
        }
    }

    /// Also finds a revoked key. `key` is the id, or the whole key.
    pub async fn find(&self, key: &str) -> Result<Option<ApiKey>> {
        let id = id_of(key)?;
        if let Some(key) = self.read_file(id).await? {
            return Ok(Some(key));
        }
        self.database.api_key(id).await?.as_ref().map(ApiKey::of_row).transpose()
    }

    /// It can be repeated. Returns a warning if the key's file is left.
    pub async fn revoke(&self, key: &str) -> Result<Option<String>> {
        let id = id_of(key)?.to_owned();
        // A damaged file needs no row, and must still be deleted.
        let (filed, copy) = (self.read_file(&id).await.ok().flatten(), id.clone());
        let deleted = self.on_files(move |files| files.delete(&copy)).await;
        let had_row = async {
            let Some(key) = filed else {
                return Ok(self.database.revoke_key(&id, wall_clock()).await?);
            };
            self.database
                .store_key(&KeyRow { revoked: Some(wall_clock()), ..key.to_row(true)? })
                .await?;
            anyhow::Ok(true)
        };
        let had_row = had_row
            .await
            .with_context(|| format!("the database does not have the revocation of key {id}"));
        match deleted {
            Ok(true) => self.unless_files_suffice(had_row)?,
            Ok(false) => had_row?
                .then_some(true)
                .with_context(|| format!("the institution has no key {id}"))?,
            Err(error) if !had_row? => return Err(error),
            Err(error) => {
                tracing::warn!("{error:#}");
                return Ok(Some(format!(
                    "the key's file cannot be deleted, so gateways that do not use this database \
                     still accept it: run `tributary api-keys revoke {id}` as the directory's owner"
                )));
            }
        };
        Ok(None)
    }

    /// The valid keys, oldest first.
    pub async fn list(&self) -> Result<Vec<ApiKey>> {
        let filed = self.on_files(KeyFiles::read_all).await?;
        if self.database.is_absent() {
            return Ok(filed);
        }
        let rows = async {
            self.take_over().await?;
            Ok(self.database.all_keys().await?)
        };
        let mut keys: BTreeMap<_, _> = filed.into_iter().map(|it| (it.id.clone(), it)).collect();
        for row in self.unless_files_suffice(rows.await)? {
            match row.revoked {
                Some(_) => keys.remove(&row.id),
                None => keys.insert(row.id.clone(), ApiKey::of_row(&row)?),
            };
        }
        let mut keys = Vec::from_iter(keys.into_values());
        keys.sort_by_key(|key| key.created);
        Ok(keys)
    }

    /// Stores the keys of new files, and revokes those whose file was deleted from this directory.
    pub async fn take_over(&self) -> Result<()> {
        let directory = self.on_files(|files| Ok(files.full_name())).await?;
        // In this order, a key that is created meanwhile does not look deleted.
        let seen = self.database.key_files(&directory).await?;
        let Some(Listing { ids, inode, .. }) = self.listing().await? else { return Ok(()) };
        // A copy that has replaced the directory has some of its files. A mount point has none.
        let is_copy_of = |old: &String| ids.iter().any(|id| seen.get(id) == Some(old));
        for (id, old) in &seen {
            if !ids.contains(id) && (*old == inode || is_copy_of(old)) {
                self.database.revoke_key(id, wall_clock()).await?;
                self.database.forget_key_file(&directory, id).await?;
            }
        }
        let mut outcome = Ok(());
        for id in ids.iter().filter(|id| seen.get(*id) != Some(&inode)) {
            match self.read_file(id).await {
                Ok(Some(key)) => {
                    self.database.store_key(&key.to_row(true)?).await?;
                    self.database.note_key_file(&directory, id, &inode).await?;
                }
                Ok(None) => {}
                Err(error) => outcome = Err(error),
            }
        }
        outcome
    }

    /// With PostgreSQL a key needs no file. So this fails if a move would make a key valid again.
    pub async fn before_move(&self) -> Result<()> {
        self.take_over().await?;
        if self.database.is_postgres() {
            return Ok(());
        }
        let rows = self.database.all_keys().await?;
        let ids = self.listing().await?.map(|it| it.ids).unwrap_or_default();
        let missing = rows
            .into_iter()
            .filter(|it| it.has_file && it.revoked.is_none() && !ids.contains(&it.id));
        let missing = missing.map(|it| it.id).collect::<Vec<_>>().join(", ");
        ensure!(
            missing.is_empty(),
            "{} lacks the files of the API keys {missing}: put them there, or end each with \
             `tributary api-keys revoke ID`",
            self.files.directory.display()
        );
        Ok(())
    }

    pub(crate) async fn listing(&self) -> Result<Option<Listing>> {
        self.on_files(KeyFiles::list).await
    }

    async fn read_file(&self, id: &str) -> Result<Option<ApiKey>> {
        let id = id.to_owned();
        Ok(self.on_files(move |files| files.read(&id)).await?.map(|it| it.0))
    }

    async fn on_files<T: Send + 'static>(
        &self,
        work: impl FnOnce(&KeyFiles) -> Result<T> + Send + 'static,
    ) -> Result<T> {
        let files = self.files.clone();
        spawn_blocking(move || work(&files)).await?
    }

    fn unless_files_suffice<T: Default>(&self, result: Result<T>) -> Result<T> {
        match result {
            Err(error) if !self.database.is_postgres() => {
                tracing::warn!("only the files of the API keys are used: {error:#}");
                Ok(T::default())
            }
            other => other,
        }
    }
}

impl ApiKey {
    pub(crate) fn of_row(row: &KeyRow) -> Result<Self> {
        serde_json::from_str(&row.content)
            .with_context(|| format!("cannot read API key {}", row.id))
    }

    fn to_row(&self, has_file: bool) -> Result<KeyRow> {
        Ok(KeyRow {
            id: self.id.clone(),
            content: serde_json::to_string(self)?,
            merchant: self.rights.merchant(),
            created: self.created,
            created_by: None,
            has_file,
            revoked: None,
        })
    }
}
