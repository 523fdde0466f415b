//! Opens connections and lends them out, in the order of the calls.
//!
//! A connection comes back only after success. sqlx's pool would also take one whose call was
//! cancelled, and wait for its answer without a limit.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use sqlx::any::AnyConnectOptions;
use sqlx::{AnyConnection, Connection as _, Executor as _};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::error::{Result, within};
use crate::location::tunnel;

/// For a free connection, and again for each statement.
pub(crate) const WAIT_MAX: Duration = Duration::from_secs(10);
/// A connection that was idle for longer is tested, because its server may have restarted.
const IDLE_UNTESTED_MAX: Duration = Duration::from_millis(50);
/// After this time, a firewall may have forgotten the connection.
const IDLE_MAX: Duration = Duration::from_secs(60);

pub(crate) const SQLITE_READER: &str =
    "PRAGMA busy_timeout = 8000; PRAGMA temp_store = MEMORY; PRAGMA query_only = ON";
/// The cache has 64 MiB, and the log is folded into the file at about the same size.
pub(crate) const SQLITE_WRITER: &str = "PRAGMA busy_timeout = 8000; PRAGMA temp_store = MEMORY; \
    PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL; PRAGMA secure_delete = ON; \
    PRAGMA cache_size = -65536; PRAGMA wal_autocheckpoint = 16000; \
    PRAGMA journal_size_limit = 67108864";
/// The server frees the locks of a gateway that has vanished.
pub(crate) const POSTGRES: &str = "SET client_min_messages = error; SET statement_timeout = '9s'; \
    SET idle_in_transaction_session_timeout = '30s'; SET jit = off; \
    SET default_transaction_isolation = 'read committed'; \
    SELECT set_config('synchronous_commit', 'on', false) \
    WHERE current_setting('synchronous_commit') = 'off'";
/// For migrations and copies.
pub(crate) const POSTGRES_PATIENT: &str =
    "SET statement_timeout = 0; SET idle_in_transaction_session_timeout = '10min'";

pub(crate) struct Pool {
    places: Arc<Semaphore>,
    idle: Mutex<Vec<(AnyConnection, Instant)>>,
    settings: &'static str,
}

impl Pool {
    pub(crate) fn new(size: usize, settings: &'static str) -> Arc<Self> {
        Arc::new(Self { places: Arc::new(Semaphore::new(size)), idle: Mutex::default(), settings })
    }

    pub(crate) async fn place(&self) -> Result<OwnedSemaphorePermit> {
        let place = within(WAIT_MAX, Arc::clone(&self.places).acquire_owned()).await?;
        Ok(place.expect("the semaphore is never closed"))
    }

    /// An idle connection that works.
    pub(crate) async fn take(&self, is_remote: bool) -> Result<Option<AnyConnection>> {
        let Some((mut connection, since)) = self.idle().pop() else { return Ok(None) };
        let works = !is_remote
            || since.elapsed() < IDLE_UNTESTED_MAX
            || (since.elapsed() < IDLE_MAX && within(WAIT_MAX, connection.ping()).await?.is_ok());
        Ok(works.then_some(connection))
    }

    pub(crate) async fn connect(&self, options: &AnyConnectOptions) -> Result<AnyConnection> {
        connect(options, self.settings).await
    }

    pub(crate) fn put(&self, connection: AnyConnection) {
        self.idle().push((connection, Instant::now()));
    }

    pub(crate) fn clear(&self) {
        self.idle().clear();
    }

    fn idle(&self) -> MutexGuard<'_, Vec<(AnyConnection, Instant)>> {
        self.idle.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

pub(crate) async fn connect(
    options: &AnyConnectOptions,
    settings: &'static str,
) -> Result<AnyConnection> {
    sqlx::any::install_default_drivers();
    let mut connection = within(WAIT_MAX, tunnel::connect(options)).await??;
    within(WAIT_MAX, connection.execute(settings)).await??;
    Ok(connection)
}
