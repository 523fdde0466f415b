//! Authentication: finds a request's `caller` in the gateway's copy of the API keys and sessions.
//!
//! Requests read only the copy. One with an unknown key or session waits for the next `refresh`,
//! which all such requests share. So a new key works at once, and wrong keys cannot flood the database.

pub mod api_keys;
pub(crate) mod caller;
mod keys;
pub mod people;
mod refresh;
pub mod sessions;
mod snapshot;

use std::sync::{Arc, RwLock};
use std::time::Duration;

use tributary_client::wall_clock;
use tributary_database::Database;

use self::refresh::Refresh;
use self::snapshot::Snapshot;
use crate::access::api_keys::KeyStore;
use crate::access::people::{ATTEMPT_PAUSE_MS, SignInQueue};
use crate::api::Api;
use crate::limits::SESSION_AGE_MAX;
use crate::settings::GatewaySettings;

const GRACE_SECONDS_DEFAULT: u32 = 3_600;
const ACTS_DAYS_DEFAULT: u32 = 400;
const PRUNE_INTERVAL: Duration = Duration::from_secs(600);

pub struct Access {
    pub store: KeyStore,
    pub keys: Refresh,
    pub sessions: Refresh,
    pub sign_ins: SignInQueue,
    snapshot: RwLock<Snapshot>,
    /// How long keys and sessions hold after the database's last answer.
    grace_ms: u64,
    acts_kept_ms: u64,
}

impl Access {
    pub fn new(database: &Database, settings: &GatewaySettings) -> Self {
        let grace = settings.api_key_grace_seconds.unwrap_or(GRACE_SECONDS_DEFAULT);
        let days = settings.acts_retention_days.unwrap_or(ACTS_DAYS_DEFAULT);
        Self {
            store: KeyStore::new(database, &settings.api_keys),
            keys: Refresh::new("API keys"),
            sessions: Refresh::new("people's sessions"),
            sign_ins: SignInQueue::default(),
            snapshot: RwLock::new(Snapshot::saved(database)),
            grace_ms: u64::from(grace) * 1_000,
            acts_kept_ms: u64::from(days.max(1)) * 86_400_000,
        }
    }
}

pub async fn run(api: Arc<Api>) {
    tokio::join!(
        keys::follow_database(&api),
        follow_files(&api),
        follow_sessions(&api),
        prune(&api)
    );
}

async fn follow_files(api: &Api) {
    let (store, refresh, mut taken_over) =
        (&api.access.store, Refresh::new("the files of API keys"), None);
    loop {
        let round = async {
            let listing = store.listing().await?;
            if listing != taken_over {
                store.take_over().await?;
                taken_over = listing;
            }
            Ok(())
        };
        refresh.run_and_pause(round).await;
    }
}

async fn follow_sessions(api: &Api) {
    loop {
        let round = api.sessions.people.refresh(&api.database, api.access.grace_ms);
        api.access.sessions.run_and_pause(round).await;
    }
}

async fn prune(api: &Api) {
    loop {
        let (database, now) = (&api.database, wall_clock());
        let pruned = async {
            database.prune_sign_ins(now.minus_ms(ATTEMPT_PAUSE_MS)).await?;
            database.prune_sessions(now.minus_ms(SESSION_AGE_MAX.as_secs() * 1_000)).await?;
            // One wrong clock must not empty the log.
            let now = now.min(database.now().await?);
            database.prune_withdrawal_events(now).await?;
            database.prune_acts(now.minus_ms(api.access.acts_kept_ms)).await
        };
        if let Err(error) = pruned.await {
            tracing::warn!("old sessions, acts and withdrawal events stay for now: {error}");
        }
        tokio::time::sleep(PRUNE_INTERVAL).await;
    }
}
