//! Webhooks, by Standard Webhooks 1.0.
//!
//! All gateways answer requests from one `store`. The gateway that has a webhook's `claim` sends its
//! events in order (`deliver`, `batch`, `attempt`), to addresses that are allowed (`sender`). A webhook with
//! topics answers `messages` instead.
//!
//! With PostgreSQL, the store is the database, and `take_over` brings files into it. Machines cannot
//! share SQLite, and release 0.2 cannot read it. So with SQLite the store is a `directory`, and the
//! database has `copies`.

pub(crate) mod model;
pub(crate) mod secrets;
mod shown;
pub(crate) mod store;

mod copies;
mod directory;
mod makers;
mod take_over;

mod addresses;
pub(crate) mod attempt;
pub(crate) mod batch;
mod claim;
mod deliver;
mod messages;
pub(crate) mod selection;
pub(crate) mod sender;

use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use anyhow::{Context as _, Result};
use tokio::sync::{Notify, Semaphore};
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{sleep, timeout};
use tributary_database::Database;
use tributary_service::runtime::spawn_blocking;

use self::directory::Directory;
pub use self::makers::{Summary, end_of_key, of_key};
use self::model::Stored;
use self::sender::Sender;
pub use self::shown::Webhook;
use self::store::{Change, ChangeLock, Store};
pub use self::take_over::{Moved, move_to};
use crate::api::Api;
use crate::limits::{WEBHOOK_LOOK_INTERVAL, WEBHOOK_TIME_MAX};
use crate::problem::Problem;
use crate::problem::catalogue::Code;
use crate::settings::WebhookSettings;

/// Test events under way. Each takes a thread.
const TESTS_MAX: usize = 16;
/// Messages under way to all webhooks. Each takes a thread.
const MESSAGES_MAX: usize = 128;
/// How often the files are copied or taken over.
const COPY_INTERVAL: Duration = Duration::from_secs(2);
/// After the store or the cluster has failed.
const ERROR_PAUSE: Duration = Duration::from_secs(2);
/// After an outage, other gateways first store the texts of references that they have kept.
const RECOVERY_PAUSE: Duration = Duration::from_secs(3);
/// For the attempts under way, and their records.
const STOP_WAIT_MAX: Duration = WEBHOOK_TIME_MAX.saturating_add(Duration::from_secs(2));

pub(crate) struct Webhooks {
    pub store: Store,
    pub sender: Arc<Sender>,
    pub tests: Arc<Semaphore>,
    messages: Arc<Semaphore>,
    directory: PathBuf,
    /// The name of this process in leases.
    holder: String,
    count: AtomicUsize,
    changed: Notify,
    /// From a failure of the store until [`RECOVERY_PAUSE`] after its end.
    is_recovering: AtomicBool,
}

impl Webhooks {
    pub fn open(settings: &WebhookSettings, database: &Database) -> Result<Arc<Self>> {
        let directory = settings.directory.clone();
        let store = if database.is_postgres() {
            Store::Database(database.clone())
        } else {
            let failed = || format!("cannot create {}", directory.display());
            Store::Directory(Directory::open(&directory).with_context(failed)?)
        };
        Ok(Arc::new(Self {
            store,
            sender: Sender::new(settings.allow.clone()).into(),
            tests: Semaphore::new(TESTS_MAX).into(),
            messages: Semaphore::new(MESSAGES_MAX).into(),
            directory,
            holder: format!("{:032x}", rand::random::<u128>()),
            count: AtomicUsize::new(0),
            changed: Notify::new(),
            is_recovering: AtomicBool::new(false),
        }))
    }

    /// As it was a moment ago.
    pub fn count(&self) -> usize {
        self.count.load(Ordering::Relaxed)
    }

    pub async fn commit(
        &self,
        lock: ChangeLock,
        change: Change,
        to: &Stored,
    ) -> Result<(), Problem> {
        lock.commit(change, to.clone()).await.map_err(unavailable)?;
        self.changed.notify_one();
        Ok(())
    }

    /// `false` if there is none.
    pub async fn delete(&self, id: &str) -> Result<bool, Problem> {
        let existed = self.store.delete(id).await.map_err(unavailable)?;
        self.changed.notify_one();
        Ok(existed)
    }

    /// Copies the files into SQLite, or moves them into PostgreSQL.
    async fn follow_files(&self, database: &Database) {
        let mut last_error = None;
        loop {
            let done = match &self.store {
                Store::Directory(directory) => copies::update(database, directory).await,
                Store::Database(_) => {
                    take_over::take_free_ones(database, &self.directory).await.map(drop)
                }
            };
            let error = done.err().map(|it| format!("{it:#}"));
            if let Some(new) = error.as_ref().filter(|_| error != last_error) {
                tracing::warn!("the files of webhooks do not reach the database: {new}");
            }
            last_error = error;
            tokio::select! { () = sleep(COPY_INTERVAL) => {}, () = self.changed.notified() => {} }
        }
    }
}

/// Delivers for every webhook that no gateway delivers for. When the gateway stops, it records the
/// attempts under way, and ends.
pub(crate) async fn run(api: Arc<Api>) {
    let Some(webhooks) = &api.webhooks else { return };
    let mut tasks = JoinSet::new();
    tokio::select! {
        () = start_deliverers(&api, webhooks, &mut tasks) => {}
        () = webhooks.follow_files(&api.database) => {}
        () = api.stopped() => {}
    }
    if timeout(STOP_WAIT_MAX, async { while tasks.join_next().await.is_some() {} }).await.is_err() {
        tracing::warn!("{} webhooks may repeat their last delivery", tasks.len());
    }
}

async fn start_deliverers(api: &Arc<Api>, webhooks: &Arc<Webhooks>, tasks: &mut JoinSet<()>) {
    let mut running = BTreeMap::<String, AbortHandle>::new();
    loop {
        while tasks.try_join_next().is_some() {}
        running.retain(|_, task| !task.is_finished());
        match webhooks.store.ids().await {
            Ok(_) if webhooks.is_recovering.load(Ordering::Relaxed) => {
                sleep(RECOVERY_PAUSE).await;
                webhooks.is_recovering.store(false, Ordering::Relaxed);
            }
            Ok(ids) => {
                webhooks.count.store(ids.len(), Ordering::Relaxed);
                for id in ids {
                    running.entry(id.clone()).or_insert_with(|| {
                        tasks.spawn(deliver::run(Arc::clone(api), Arc::clone(webhooks), id))
                    });
                }
            }
            Err(error) => {
                tracing::error!("cannot list the webhooks: {error:#}");
                webhooks.is_recovering.store(api.database.is_postgres(), Ordering::Relaxed);
                sleep(ERROR_PAUSE).await;
            }
        }
        sleep(WEBHOOK_LOOK_INTERVAL).await;
    }
}

/// Files and the sender block, so they are used on another thread.
pub(crate) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> Result<T> {
    Ok(spawn_blocking(work).await??)
}

pub(crate) fn unavailable(error: anyhow::Error) -> Problem {
    error.downcast::<tributary_database::Error>().map_or_else(
        |error| {
            tracing::error!("cannot use the stored webhooks: {error:#}");
            Code::Unavailable.because("the gateway cannot use its stored webhooks")
        },
        Problem::from,
    )
}
