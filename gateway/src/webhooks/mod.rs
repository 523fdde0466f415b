//! Webhooks, by Standard Webhooks 1.0.
//!
//! A webhook is a directory of files ([`store`]). The gateway that holds its lock sends its events,
//! one after the other (`deliver`), to addresses that are allowed (`addresses`, [`sender`]). Several
//! gateways can share the directory: any of them answers requests, and one takes over from another.
//! A request that is repeated with its idempotency key changes nothing ([`keys`]).

mod addresses;
mod deliver;
pub mod keys;
pub mod sender;
pub mod store;

use std::io;
use std::sync::Arc;

use tokio::task::{JoinSet, spawn_blocking};

use self::sender::Sender;
use self::store::Store;
use crate::api::Api;
use crate::limits::WEBHOOK_LOOK_INTERVAL;
use crate::settings::WebhookSettings;

pub struct Webhooks {
    pub store: Store,
    pub sender: Sender,
}

impl Webhooks {
    pub fn open(settings: &WebhookSettings) -> anyhow::Result<Arc<Self>> {
        let store = Store::open(&settings.directory)?;
        Ok(Arc::new(Self { store, sender: Sender::new(settings.allow.clone()) }))
    }

    /// Files and the sender block, so they are used on another thread.
    pub async fn with<T: Send + 'static>(
        self: &Arc<Self>,
        work: impl FnOnce(&Self) -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        let webhooks = Arc::clone(self);
        spawn_blocking(move || work(&webhooks)).await?
    }
}

/// Delivers for every webhook that no gateway delivers for. It ends only when it is dropped.
pub async fn run(api: Arc<Api>, webhooks: Arc<Webhooks>) {
    let mut running = JoinSet::new();
    loop {
        while running.try_join_next().is_some() {}
        let look = |it: &Webhooks| {
            it.store.remove_deleted();
            it.store.lock_free_ones()
        };
        match webhooks.with(look).await {
            Ok(locked) => {
                for lock in locked {
                    running.spawn(deliver::run(Arc::clone(&api), Arc::clone(&webhooks), lock));
                }
            }
            Err(error) => tracing::error!("cannot read the directory of webhooks: {error}"),
        }
        tokio::time::sleep(WEBHOOK_LOOK_INTERVAL).await;
    }
}
