//! The observer: executes the certified blocks of all chains again, and never votes.
//!
//! ```text
//! nodes ──▶ fetcher ── verified blocks ──▶ executor ──▶ archive, checkpoints
//!   │        (two threads for each chain)     ▲
//!   └──▶ restores                         Observed ◀── server ◀── front-ends
//! ```
//!
//! | module | |
//! | --- | --- |
//! | [`nodes`] | asks one node |
//! | [`fetcher`] | chooses the node, and how many blocks to take from it |
//! | [`window`] | believes blocks only under a certificate |
//! | [`executor`] | executes them, and answers reads of the state in between |
//! | [`state`] | the ledger and its checkpoints |
//! | [`followed`] | what the other threads know of a chain |
//! | [`alarm`] | the evidence that stops a chain |
//! | [`restores`] | notices that the cluster was restored from a backup |
//! | [`from_backup`] | data that spare it the execution from the genesis |
//! | [`history`] | the data and threads of one epoch |
//! | [`observed`] | the handle of readers |
//! | [`server`] | answers front-ends in the protocol of routers |
//!
//! The reasons are in docs/internals/design/observer.md#full-observer.

mod alarm;
mod executor;
mod fetcher;
mod followed;
pub(crate) mod from_backup;
mod history;
pub(crate) mod nodes;
mod observed;
mod restores;
mod server;
mod state;
mod window;

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::JoinHandle;

use thiserror::Error;
use tokio::runtime::Handle;
use tributary_ledger::Genesis;
use tributary_replica::store::StorageFault;
use tributary_service::args::quoted_path;
use tributary_service::data_dir::{self, DataDirError};
use tributary_service::runtime::spawn_blocking;
use tributary_service::topology_file::TopologyFile;
use tributary_service::{Supervisor, Topology};
use tributary_transport::{
    BindError, Credentials, Endpoint, Listener, Renewal, RevocationFile, RevocationFileError,
    UnixSockets,
};
use tributary_types::{ChainId, Hash};

pub use self::followed::Head;
pub use self::observed::{Observed, ObservedBlock, Unavailable};

use self::history::History;
use self::nodes::Nodes;
use self::restores::Restores;
use self::server::Server;
use crate::error::is_damage;
use crate::history::archive::search::IdWindow;
use crate::history::packs::{PackSettings, PacksError};
use crate::node::config::Limits;
use crate::node::stop::Stop;
use crate::server::archive_reads::ArchiveReads;
use crate::server::query::Queries;
use crate::server::receipts::ReceiptProofs;
use crate::signatures::SignaturePool;

/// What an observer needs to start.
#[derive(Debug)]
pub struct Setup {
    pub genesis: Genesis,
    pub topology: Topology,
    /// Where later topologies come from.
    pub topology_file: PathBuf,
    /// An auditor's.
    pub credentials: Credentials,
    /// It is created if it is missing.
    pub data_dir: PathBuf,
    /// For front-ends.
    pub listen: SocketAddr,
    pub shortcuts: UnixSockets,
    /// Where old blocks go.
    pub packs: Option<PackSettings>,
}

/// Why an observer does not start, or ends.
#[derive(Debug, Error)]
pub enum ObserverError {
    #[error(transparent)]
    Bind(#[from] BindError),
    #[error(transparent)]
    DataDir(#[from] DataDirError),
    #[error(transparent)]
    Revocations(#[from] RevocationFileError),
    #[error("{}: {reason}", path.display())]
    File { path: PathBuf, reason: String },
    #[error(transparent)]
    Packs(#[from] PacksError),
    #[error("data: {0}")]
    Storage(#[from] StorageFault),
    #[error("data: {0}")]
    Damaged(String),
    #[error("the saved state of chain {chain} cannot be used ({reason})")]
    State { chain: ChainId, reason: String },
    #[error("the system: {0}")]
    System(#[from] std::io::Error),
    #[error("the system: {0}")]
    Threads(#[from] rayon::ThreadPoolBuildError),
}

impl ObserverError {
    /// The message, with the cure if the database is damaged.
    fn with_cure(&self, data_dir: &Path) -> String {
        match self {
            Self::Storage(fault) | Self::Packs(PacksError::Storage(fault)) if is_damage(fault) => {}
            Self::Damaged(_) | Self::State { .. } => {}
            _ => return self.to_string(),
        }
        let command = set_aside_command(data_dir);
        format!("{self}. Run `{command}`, and the observer executes all blocks again")
    }
}

/// The shell line that takes a damaged database out of an observer's way. Earlier ones are kept too.
#[must_use]
pub fn set_aside_command(data_dir: &Path) -> String {
    let blocks = format!("{}/{}", quoted_path(data_dir), history::FOLDER);
    format!("mv -T --backup=numbered {blocks} {blocks}.damaged")
}

/// A running observer.
pub struct Running {
    shared: Arc<Shared>,
    endpoint: Endpoint,
    listener: Listener,
    histories: JoinHandle<()>,
}

/// What outlasts an epoch.
struct Shared {
    /// Without added chains.
    genesis: Arc<Genesis>,
    cluster: Hash,
    data_dir: PathBuf,
    limits: Limits,
    packs: Option<PackSettings>,
    nodes: Nodes,
    restores: Restores,
    /// `None` while its data are opened or closed.
    history: Mutex<Option<Arc<History>>>,
    queries: Queries,
    signatures: SignaturePool,
    runtime: Handle,
    supervisor: Supervisor,
    stop: Stop,
}

impl Shared {
    fn thread(
        &self,
        name: &str,
        body: impl FnOnce() -> Result<(), ObserverError> + Send + 'static,
    ) -> std::io::Result<JoinHandle<()>> {
        let data_dir = self.data_dir.clone();
        self.supervisor.thread(name, move || body().map_err(|error| error.with_cure(&data_dir)))
    }
}

impl Running {
    /// Starts all threads and tasks under `supervisor`. Needs a runtime with worker threads.
    ///
    /// # Errors
    /// [`ObserverError`].
    pub fn start(setup: Setup, supervisor: &Supervisor) -> Result<Self, ObserverError> {
        let Setup { genesis, topology, credentials, data_dir, .. } = setup;
        let (cluster, limits, parameters) = (genesis.hash(), Limits::default(), genesis.parameters);
        tributary_files::create_directory(&data_dir).map_err(at(&data_dir))?;
        if !data_dir::check_cluster(&data_dir, &cluster)? {
            data_dir::record_cluster(&data_dir, &cluster)?;
        }
        credentials.trust().follow(&genesis);
        let revoked = RevocationFile::open(data_dir::revocations(&data_dir), credentials.trust())?;
        let endpoint = Endpoint::client(&credentials)?.with_typed_errors();
        let shared = Arc::new(Shared {
            restores: Restores::load(&data_dir, &genesis)?,
            genesis: Arc::new(genesis),
            cluster,
            data_dir,
            nodes: Nodes::new(endpoint.clone(), topology),
            history: Mutex::default(),
            queries: Queries {
                archive: ArchiveReads::new(limits.archive_reads_max, limits.archive_read_threads),
                receipts: ReceiptProofs::new(limits.archive_reads_max),
                window: IdWindow {
                    back_ms: parameters.id_window_back_ms,
                    ahead_ms: parameters.id_window_ahead_ms,
                },
            },
            signatures: SignaturePool::new(limits.signature_threads, 0)?,
            limits,
            packs: setup.packs,
            runtime: Handle::current(),
            supervisor: supervisor.clone(),
            stop: Stop::default(),
        });
        let server = Server::new(Observed(Arc::clone(&shared)), credentials.trust().clone());
        let listener =
            Listener::bind(setup.listen, &credentials, setup.shortcuts, Arc::new(server))?;
        let own = Arc::clone(&shared);
        let histories = shared.thread("histories", move || history::run(&own))?;
        let (own, file) = (Arc::clone(&shared), TopologyFile::new(setup.topology_file));
        supervisor.task("topology", async move {
            Err::<(), _>(own.nodes.follow(file, &own.genesis).await)
        });
        supervisor.task("restores", restores::watch(Arc::clone(&shared)));
        supervisor.task("revocations", async { Err::<(), _>(revoked.run().await) });
        supervisor.task("certificates", Renewal::new(&endpoint, Some(&listener)).run());
        Ok(Self { shared, endpoint, listener, histories })
    }

    #[must_use]
    pub fn observed(&self) -> Observed {
        Observed(Arc::clone(&self.shared))
    }

    /// It dials the nodes.
    #[must_use]
    pub const fn endpoint(&self) -> &Endpoint {
        &self.endpoint
    }

    /// Answers what is under way, and saves a checkpoint of every chain.
    pub async fn stop(self) {
        let Self { shared, endpoint, listener, histories } = self;
        listener.shutdown().await;
        shared.stop.stop();
        if !matches!(spawn_blocking(|| histories.join()).await, Ok(Ok(()))) {
            tracing::error!("a thread panicked outside of its supervision");
        }
        endpoint.close().await;
    }
}

fn at<E: ToString>(path: &Path) -> impl Fn(E) -> ObserverError {
    |error| ObserverError::File { path: path.to_owned(), reason: error.to_string() }
}

/// `None` if there is no such file.
fn read_if_present(path: &Path) -> Result<Option<String>, ObserverError> {
    match std::fs::read(path) {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(None),
        read => read.map(|it| Some(String::from_utf8_lossy(&it).into_owned())).map_err(at(path)),
    }
}

/// A thread that panics ends the process, so the others need not fail as well.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
