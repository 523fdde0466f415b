//! Lists and ends the webhooks that one API key has created.

use std::path::Path;

use anyhow::Result;
use serde::Serialize;
use tributary_database::Database;

use super::directory::Directory;
use super::model::Stored;
use super::store::Store;
use super::{copies, unavailable};
use crate::api::Api;
use crate::problem::Problem;

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Summary {
    pub id: String,
    pub url: String,
}

/// For a command. It looks in the database, in `directory`, and in those that the database knows.
pub async fn of_key(database: &Database, directory: &Path, key_id: &str) -> Result<Vec<Summary>> {
    let mut copies = copies::all(database).await?;
    copies.retain(copies::has_lost_directory);
    let mut all = copies.iter().map(|it| Stored::from_row(&it.row)).collect::<Result<Vec<_>>>()?;
    for store in stores(database, directory).await? {
        all.extend(store.read(None).await?);
    }
    Ok(made_by(all, key_id))
}

/// Deletes what [`of_key`] finds. Those in `directory` end even if the database fails.
pub async fn end_of_key(
    database: &Database,
    directory: &Path,
    key_id: &str,
) -> Result<Vec<Summary>> {
    let mut found = Vec::new();
    if directory.exists() {
        let store = Store::Directory(Directory::for_move(directory));
        found = made_by(store.read(None).await?, key_id);
        for webhook in &found {
            store.delete(&webhook.id).await?;
        }
    }
    found.extend(of_key(database, directory, key_id).await?);
    let ids: Vec<_> = found.iter().map(|it| it.id.clone()).collect();
    for store in stores(database, directory).await? {
        for id in &ids {
            store.delete(id).await?;
        }
    }
    database.update_webhook_copies(&[], &ids).await?;
    Ok(found)
}

impl Api {
    pub async fn webhooks_of_key(&self, key_id: &str) -> Result<Vec<Summary>, Problem> {
        let found = match &self.webhooks {
            Some(webhooks) => webhooks.store.read(None).await.map(|all| made_by(all, key_id)),
            // Other gateways may deliver.
            None => of_key(&self.database, Path::new(""), key_id).await,
        };
        found.map_err(unavailable)
    }

    pub async fn end_webhooks_of_key(&self, key_id: &str) -> Result<Vec<Summary>, Problem> {
        let Some(webhooks) = &self.webhooks else {
            return end_of_key(&self.database, Path::new(""), key_id).await.map_err(unavailable);
        };
        let found = self.webhooks_of_key(key_id).await?;
        for webhook in &found {
            webhooks.delete(&webhook.id).await?;
        }
        Ok(found)
    }
}

async fn stores(database: &Database, directory: &Path) -> Result<Vec<Store>> {
    let paths = copies::directories(&copies::all(database).await?, directory)?;
    let directories = paths.iter().map(|it| Store::Directory(Directory::for_move(it)));
    Ok(directories
        .chain(database.is_postgres().then(|| Store::Database(database.clone())))
        .collect())
}

fn made_by(all: Vec<Stored>, key_id: &str) -> Vec<Summary> {
    let made = all.into_iter().filter(|it| it.definition.is_made_by(key_id));
    let mut made: Vec<_> = made.map(|it| Summary { id: it.id, url: it.definition.url }).collect();
    made.sort();
    made.dedup();
    made
}
