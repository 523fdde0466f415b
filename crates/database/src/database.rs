//! The handle of a database, which may be down at any time.
//!
//! A probe connects, migrates and checks the owner: before the first call, and after each loss.
//! There is one probe at a time, so calls do not pile up behind a server that is silent.

use std::fmt;
use std::fs::File;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use sqlx::{AnyConnection, Connection as _, Executor as _};
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout_at};
use tributary_types::{AccountId, Hash, InstitutionId};

use crate::connection::run;
use crate::error::{Error, Result, within};
use crate::location::Location;
use crate::pool::{self, Pool, WAIT_MAX};
use crate::sql::sql;
use crate::{folder, migrations};

const READERS_MAX: usize = 8;
const POSTGRES_WRITERS_MAX: usize = 8;
/// While the database is down, calls wait only for this first part of a probe.
const PROBE_WAIT: Duration = Duration::from_millis(300);
const PROBE_TIME_MAX: Duration = Duration::from_secs(60);
/// Between attempts to take a lock that another connection has.
pub(crate) const LOCK_PAUSE: Duration = Duration::from_millis(10);

/// Clones share their connections.
#[derive(Clone)]
pub struct Database(pub(crate) Arc<Shared>);

/// Whose certificate a process has. Each needs a database of its own.
#[derive(Debug, Clone, Copy)]
pub enum Owner {
    Institution(InstitutionId),
    Merchant(AccountId),
    Auditor,
}

pub(crate) struct Shared {
    location: Location,
    owner: OnceLock<String>,
    pub(crate) readers: Arc<Pool>,
    pub(crate) writers: Arc<Pool>,
    state: watch::Sender<State>,
    pub(crate) use_lock: OnceLock<File>,
    /// Of SQLite's file, when it was first opened.
    inode: OnceLock<u64>,
}

#[derive(Default)]
struct State {
    /// `None` until the first probe has ended.
    known: Option<Result<()>>,
    probe_began: Option<Instant>,
    /// Why this is no longer the database of its directory.
    replaced: Option<Error>,
}

impl Database {
    /// `directory` is that of `client.toml`. This only reads `database.toml`.
    pub fn of_directory(directory: &Path) -> Result<Self> {
        Location::of_directory(directory).map(Self::at)
    }

    #[must_use]
    pub fn at(location: Location) -> Self {
        let (readers, writers) = if location.is_postgres() {
            (
                Pool::new(READERS_MAX, pool::POSTGRES),
                Pool::new(POSTGRES_WRITERS_MAX, pool::POSTGRES),
            )
        } else {
            (Pool::new(READERS_MAX, pool::SQLITE_READER), Pool::new(1, pool::SQLITE_WRITER))
        };
        let (owner, state, use_lock, inode) = Default::default();
        Self(Arc::new(Shared { location, owner, readers, writers, state, use_lock, inode }))
    }

    /// A new handle, which refuses the database of another owner. The first owner is recorded.
    #[must_use]
    pub fn owned_by(&self, owner: Owner, cluster: &Hash) -> Self {
        let database = Self::at(self.0.location.clone());
        database.0.owner.get_or_init(|| match owner {
            Owner::Institution(id) => format!("institution {id} of cluster {cluster}"),
            Owner::Merchant(id) => format!("merchant {id} of cluster {cluster}"),
            Owner::Auditor => format!("an auditor of cluster {cluster}"),
        });
        database
    }

    #[must_use]
    pub fn location(&self) -> &Location {
        &self.0.location
    }

    #[must_use]
    pub fn is_postgres(&self) -> bool {
        self.0.location.is_postgres()
    }

    /// The directory of `client.toml`.
    #[must_use]
    pub fn directory(&self) -> &Path {
        &self.0.location.directory
    }

    /// For files of this machine. It exists after [`Database::create_folder`].
    #[must_use]
    pub fn folder(&self) -> &Path {
        &self.0.location.folder
    }

    pub fn create_folder(&self) -> Result<()> {
        folder::create(&self.0.location)
    }

    /// Whether it is SQLite, and the first call would create its file.
    #[must_use]
    pub fn is_absent(&self) -> bool {
        !self.is_postgres() && matches!(self.0.location.sqlite_file().try_exists(), Ok(false))
    }

    /// As of the last call.
    #[must_use]
    pub fn is_down(&self) -> bool {
        let state = self.0.state.borrow();
        state.replaced.is_some() || matches!(state.known, Some(Err(_)))
    }

    /// Makes all calls fail while commands would reach another database than this handle. A
    /// process that runs for long calls it regularly.
    pub fn refuse_if_replaced(&self) -> Result<()> {
        let named = Location::of_directory(self.directory())?.to_string();
        let reason = if named != self.location().to_string() {
            Some(format!("database.toml now names {named}"))
        } else {
            let first = self.0.inode.get().filter(|it| Some(**it) != self.present_inode());
            first.map(|_| "its file was deleted or replaced".to_owned())
        };
        let replaced = reason.map(|it| Error::Unusable(format!("{it}: restart this process")));
        self.0.state.send_modify(|state| state.replaced = replaced);
        Ok(())
    }

    fn present_inode(&self) -> Option<u64> {
        self.0.location.sqlite_file().metadata().ok().map(|it| it.ino())
    }

    pub(crate) async fn ready(&self) -> Result<()> {
        match &*self.0.state.borrow() {
            State { replaced: Some(error), .. } => return Err(error.clone()),
            State { known: Some(Ok(())), .. } => return Ok(()),
            _ => {}
        }
        let (mut began, mut is_first) = (Instant::now(), false);
        self.0.state.send_if_modified(|state| {
            is_first = state.probe_began.is_none();
            began = *state.probe_began.get_or_insert(began);
            false
        });
        if is_first {
            tokio::spawn(self.clone().probe());
        }
        let deadline = began + if self.is_down() { PROBE_WAIT } else { WAIT_MAX };
        let mut state = self.0.state.subscribe();
        // If the probe is late, the state still has the last error.
        drop(timeout_at(deadline, state.wait_for(|it| it.probe_began != Some(began))).await);
        self.0.state.borrow().known.clone().unwrap_or(Err(Error::Late(WAIT_MAX)))
    }

    pub(crate) fn went_down(&self, error: Error) -> Error {
        self.0.state.send_modify(|state| state.known = Some(Err(error.clone())));
        self.0.readers.clear();
        self.0.writers.clear();
        error
    }

    async fn probe(self) {
        let known = Some(within(PROBE_TIME_MAX, self.prepare()).await.flatten());
        let state = self.0.state.clone();
        // The caller may drop the last handle, and count on the end of its lock.
        drop(self);
        state.send_modify(|it| (it.known, it.probe_began) = (known, None));
    }

    async fn prepare(&self) -> Result<()> {
        let _lock = if self.is_postgres() { None } else { Some(self.prepare_file().await?) };
        let mut connection = self.connect_patiently().await?;
        migrations::run(&mut connection, self.is_postgres()).await?;
        if let Some(owner) = self.0.owner.get() {
            check_owner(&mut connection, owner).await?;
        }
        if self.is_postgres() {
            connection.close().await?;
        } else {
            self.0.writers.put(connection);
        }
        Ok(())
    }

    /// A connection outside of the pools, whose statements may take long.
    pub(crate) async fn connect_patiently(&self) -> Result<AnyConnection> {
        let mut connection = self.0.writers.connect(&self.0.location.options()?).await?;
        if self.is_postgres() {
            within(WAIT_MAX, connection.execute(pool::POSTGRES_PATIENT)).await??;
        }
        Ok(connection)
    }

    /// Returns the lock for the migration.
    async fn prepare_file(&self) -> Result<File> {
        let location = &self.0.location;
        if self.0.use_lock.get().is_none() {
            let lock = folder::lock(location, folder::USE_LOCK, File::try_lock_shared)?;
            let lock = lock.ok_or_else(|| Error::Unusable("it is being moved".to_owned()))?;
            let now = Location::of_directory(&location.directory)?;
            if now.is_postgres() {
                return Err(Error::Unusable(format!(
                    "it has moved to {now}: restart this process"
                )));
            }
            self.0.use_lock.get_or_init(|| lock);
        }
        folder::check_local(&location.folder)?;
        loop {
            if let Some(lock) = folder::lock(location, folder::MIGRATION_LOCK, File::try_lock)? {
                folder::create_file(&location.sqlite_file(), &location.folder)?;
                if let Some(inode) = self.present_inode() {
                    self.0.inode.get_or_init(|| inode);
                }
                return Ok(lock);
            }
            sleep(LOCK_PAUSE).await;
        }
    }
}

impl fmt::Debug for Database {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.0.location, f)
    }
}

/// It reads first, so that a command that only reads does not wait for SQLite's writer.
async fn check_owner(connection: &mut AnyConnection, own: &str) -> Result<()> {
    loop {
        let found = run(connection, sql!("SELECT name FROM database_owner")).await?.rows.pop();
        match found.map(|it| it.get::<String>(0)).transpose()? {
            Some(name) if name == own => return Ok(()),
            Some(name) => {
                return Err(Error::Unusable(format!("it belongs to {name}, not to {own}")));
            }
            None => {}
        }
        run(
            connection,
            sql!("INSERT INTO database_owner VALUES (1, ?) ON CONFLICT DO NOTHING", own),
        )
        .await?;
    }
}
