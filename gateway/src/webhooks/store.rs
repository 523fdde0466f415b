//! Reads and changes webhooks for requests, wherever the gateways share them.

use std::fs::File;

use anyhow::Result;
use tokio::time::Instant;
use tributary_database::Database;
use tributary_database::webhooks::WebhookChange;
use tributary_files::if_found;

use super::directory::Directory;
use super::model::{Delivery, Stored, is_id};
use super::{blocking, unavailable};
use crate::problem::Problem;
use crate::problem::catalogue::Code;

#[derive(Clone)]
pub enum Store {
    Directory(Directory),
    Database(Database),
}

/// While it exists, no other request looks for its idempotency key or makes a [`Change`].
pub enum ChangeLock {
    Directory(Directory, File),
    Database(Box<WebhookChange>),
}

pub enum Change {
    Create,
    Redefine,
    /// Of the progress and the keys of replays.
    Replay,
}

impl Store {
    pub async fn ids(&self) -> Result<Vec<String>> {
        match self.clone() {
            Self::Directory(directory) => {
                let list = move || {
                    directory.remove_deleted();
                    directory.ids().map(Vec::from_iter)
                };
                blocking(list).await
            }
            Self::Database(database) => Ok(database.webhook_ids().await?),
        }
    }

    /// All, or the one with this id.
    pub async fn read(&self, id: Option<&str>) -> Result<Vec<Stored>> {
        match self.clone() {
            _ if id.is_some_and(|it| !is_id(it)) => Ok(Vec::new()),
            Self::Directory(directory) => {
                let id = id.map(str::to_owned);
                blocking(move || directory.read(id)).await
            }
            Self::Database(database) => {
                database.webhooks(id).await?.iter().map(Stored::from_row).collect()
            }
        }
    }

    pub async fn get(&self, id: &str) -> Result<Stored, Problem> {
        self.read(Some(id)).await.map_err(unavailable)?.pop().ok_or_else(no_such_webhook)
    }

    /// Newest first.
    pub async fn deliveries(&self, webhook: &Stored, count: usize) -> Result<Vec<Delivery>> {
        match self {
            Self::Directory(directory) => {
                let files = directory.files(&webhook.id);
                blocking(move || files.deliveries(count)).await
            }
            Self::Database(database) => {
                let texts = database.webhook_deliveries(&webhook.id, count.try_into()?).await?;
                texts.iter().map(|it| Ok(serde_json::from_str(it)?)).collect()
            }
        }
    }

    /// `false` if there is none.
    pub async fn delete(&self, id: &str) -> Result<bool> {
        match self {
            _ if !is_id(id) => Ok(false),
            Self::Directory(directory) => {
                let files = directory.files(id);
                Ok(blocking(move || if_found(files.delete())).await?.is_some())
            }
            Self::Database(database) => Ok(database.delete_webhook(id).await?),
        }
    }

    /// Also reads all webhooks, or the one with this id.
    pub async fn lock(
        &self,
        id: Option<&str>,
        deadline: Instant,
    ) -> Result<(ChangeLock, Vec<Stored>), Problem> {
        match self {
            _ if id.is_some_and(|it| !is_id(it)) => Err(no_such_webhook()),
            Self::Directory(directory) => {
                let own = directory.clone();
                let file = blocking(move || own.lock_changes(deadline.into_std())).await;
                let busy =
                    || Code::StillRunning.because("another request is changing the webhooks");
                let file = file.map_err(unavailable)?.ok_or_else(busy)?;
                let found = self.read(id).await.map_err(unavailable)?;
                Ok((ChangeLock::Directory(directory.clone(), file), found))
            }
            Self::Database(database) => {
                let mut change = Box::new(database.change_webhooks().await?);
                let found: Result<_> =
                    change.webhooks(id).await?.iter().map(Stored::from_row).collect();
                Ok((ChangeLock::Database(change), found.map_err(unavailable)?))
            }
        }
    }

    pub async fn lock_one(
        &self,
        id: &str,
        deadline: Instant,
    ) -> Result<(ChangeLock, Stored), Problem> {
        let (lock, mut found) = self.lock(Some(id), deadline).await?;
        Ok((lock, found.pop().ok_or_else(no_such_webhook)?))
    }
}

impl ChangeLock {
    pub async fn commit(self, change: Change, webhook: Stored) -> Result<()> {
        match self {
            Self::Directory(directory, file) => {
                let write = move || {
                    // The thread keeps the lock, also if the request is cancelled.
                    let _lock = file;
                    match change {
                        Change::Create => directory.create(&webhook),
                        Change::Redefine => directory.redefine(&webhook),
                        Change::Replay => directory.order_replay(&webhook),
                    }
                };
                blocking(write).await
            }
            Self::Database(transaction) => {
                let row = webhook.to_row()?;
                Ok(match change {
                    Change::Create => transaction.create(&row, &[]).await,
                    Change::Redefine => transaction.redefine(&row).await,
                    Change::Replay => transaction.order_replay(&row).await,
                }?)
            }
        }
    }
}

pub fn no_such_webhook() -> Problem {
    Code::NotFound.because("there is no such webhook")
}
