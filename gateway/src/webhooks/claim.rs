//! The right to deliver for one webhook: the lock on its file, or a lease in the database.
//!
//! An attempt begins only while the lease lasts longer than the attempt can. So the attempts of two
//! gateways do not overlap, even if one of them has lost the database.

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use serde_json::{from_str, to_string};
use tributary_database::Database;
use tributary_files::if_found;

use super::blocking;
use super::directory::Lock;
use super::model::{Definition, Delivery, Progress};
use super::store::Store;
use crate::limits::WEBHOOK_TIME_MAX;

const RENEWAL_INTERVAL: Duration = Duration::from_secs(2);
/// No attempt begins later after a renewal.
const LEASE_AGE_MAX: Duration = Duration::from_secs(4);
const LEASE_MARGIN: Duration = Duration::from_secs(1);
const LEASE_TIME: Duration =
    LEASE_AGE_MAX.saturating_add(WEBHOOK_TIME_MAX).saturating_add(LEASE_MARGIN);

pub enum Claim {
    Lock(Arc<Lock>),
    Lease(Lease),
}

pub struct Lease {
    database: Database,
    /// The webhook's id.
    id: String,
    name: String,
    holder: String,
    /// When the last renewal was asked for.
    renewed: Option<Instant>,
}

impl Claim {
    /// `None` if another gateway has it, or the webhook is deleted.
    pub async fn new(store: &Store, id: &str, gateway: &str) -> Result<Option<Self>> {
        match store {
            Store::Directory(directory) => {
                let files = directory.files(id);
                Ok(blocking(move || files.lock()).await?.map(|it| Self::Lock(it.into())))
            }
            Store::Database(database) => {
                let Some(webhook) = store.read(Some(id)).await?.pop() else { return Ok(None) };
                // Release 0.3 takes the lease that is named by the id, also if it cannot deliver.
                let name = if webhook.definition.has_withdrawals() {
                    database.block_lease(id).await?;
                    format!("withdrawals {id}")
                } else {
                    id.to_owned()
                };
                let (id, holder) = (id.to_owned(), gateway.to_owned());
                let mut lease =
                    Lease { database: database.clone(), id, name, holder, renewed: None };
                if lease.renew().await? {
                    return Ok(Some(Self::Lease(lease)));
                }
                // Each try is a write.
                tokio::time::sleep(RENEWAL_INTERVAL).await;
                Ok(None)
            }
        }
    }

    /// The progress to go on from. `None` if the webhook is deleted, or the lease is lost.
    pub async fn take_progress(&mut self) -> Result<Option<Progress>> {
        match self {
            Self::Lock(lock) => {
                let lock = Arc::clone(lock);
                let take = move || match lock.take_progress() {
                    Err(_) if !lock.files.exists() => Ok(None),
                    taken => taken.map(Some),
                };
                blocking(take).await
            }
            Self::Lease(lease) => {
                if !lease.renew().await? {
                    return Ok(None);
                }
                let text = lease.database.take_webhook(&lease.id, &lease.holder).await?;
                Ok(text.as_deref().map(from_str).transpose()?)
            }
        }
    }

    /// The definition for an attempt that begins now. With `None`, take the progress again.
    pub async fn confirm(&mut self) -> Result<Option<Definition>> {
        match self {
            Self::Lock(lock) => {
                let files = lock.files.clone();
                let read = move || match files.definition() {
                    Err(_) if !files.exists() => Ok(None),
                    read => Ok((!files.has_replay()?).then_some(read?)),
                };
                blocking(read).await
            }
            Self::Lease(lease) => {
                if !lease.renew().await? {
                    return Ok(None);
                }
                let text = lease.database.webhook_to_deliver(&lease.id, &lease.holder).await?;
                ensure!(lease.is_younger_than(LEASE_AGE_MAX), "the database answers too slowly");
                Ok(text.as_deref().map(from_str).transpose()?)
            }
        }
    }

    /// It does nothing if the webhook is deleted, or another gateway has taken it.
    pub async fn save(&self, progress: Progress, delivery: Option<Delivery>) -> Result<()> {
        match self {
            Self::Lock(lock) => {
                let lock = Arc::clone(lock);
                let save = move || {
                    if_found(lock.save(&progress))?;
                    if let Some(Err(error)) = delivery.map(|it| if_found(lock.log(&it))) {
                        tracing::error!("cannot write the log of a webhook: {error}");
                    }
                    Ok(())
                };
                blocking(save).await
            }
            Self::Lease(Lease { database, id, holder, .. }) => {
                let progress = to_string(&progress)?;
                let delivery = delivery.as_ref().map(to_string).transpose()?;
                Ok(database
                    .save_webhook_progress(id, holder, &progress, delivery.as_deref())
                    .await?)
            }
        }
    }

    /// Lets another gateway take over at once.
    pub async fn end(self) -> Result<()> {
        if let Self::Lease(lease) = self {
            lease.database.end_lease(&lease.name, &lease.holder).await?;
        }
        Ok(())
    }
}

impl Lease {
    /// `false` if another gateway has it.
    async fn renew(&mut self) -> Result<bool> {
        if !self.is_younger_than(RENEWAL_INTERVAL) {
            let asked = Instant::now();
            let is_held = self.database.lease(&self.name, &self.holder, LEASE_TIME).await?;
            self.renewed = is_held.then_some(asked);
        }
        Ok(self.renewed.is_some())
    }

    fn is_younger_than(&self, age: Duration) -> bool {
        self.renewed.is_some_and(|it| it.elapsed() < age)
    }
}
