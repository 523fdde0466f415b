//! Why a node does not start, or ends.

use thiserror::Error;
use tributary_replica::store::StorageFault;
use tributary_service::data_dir::DataDirError;
use tributary_service::observe::ObserveError;
use tributary_service::shutdown::TaskFailure;
use tributary_transport::{BindError, CredentialsError, RevocationFileError};
use tributary_types::{ChainId, Hash};

use crate::history::packs::PacksError;
use crate::node::cluster::ClusterError;

/// Why a node does not start. The message is one sentence. Data on disk are unchanged.
#[derive(Debug, Error)]
pub enum StartError {
    #[error(transparent)]
    Cluster(#[from] ClusterError),
    #[error(transparent)]
    Credentials(#[from] CredentialsError),
    #[error("the certificate belongs to {found}, this is node {expected}")]
    OtherIdentity { expected: String, found: String },
    #[error(
        "the data of chain {chain} are not signed for the genesis of cluster {cluster}: restore \
         the genesis file, or mount the right disk"
    )]
    OtherGenesis { chain: ChainId, cluster: Hash },
    /// The QUIC port.
    #[error(transparent)]
    Bind(#[from] BindError),
    /// The HTTP port.
    #[error(transparent)]
    Observe(#[from] ObserveError),
    #[error(transparent)]
    DataDir(#[from] DataDirError),
    #[error(transparent)]
    Revocations(#[from] RevocationFileError),
    /// Log, checkpoints or archive.
    #[error("data: {0}")]
    Storage(#[from] StorageFault),
    #[error(transparent)]
    Packs(#[from] PacksError),
    /// A replica rejects its stored data.
    #[error("chain {chain}: {error}")]
    Replica { chain: ChainId, error: tributary_replica::StartError },
    /// The operating system refuses a thread or a runtime.
    #[error("the system: {0}")]
    System(#[from] std::io::Error),
    /// The operating system refuses the threads that verify signatures.
    #[error("the system: {0}")]
    Threads(#[from] rayon::ThreadPoolBuildError),
}

impl StartError {
    /// Whether `tributary node rebuild` is the cure. A state with right checksums that the replica rejects
    /// is no damage: it may be that of a later release, or evidence.
    #[must_use]
    pub fn is_damage(&self) -> bool {
        match self {
            Self::Storage(fault) | Self::Packs(PacksError::Storage(fault)) => is_damage(fault),
            Self::Replica { error, .. } => matches!(error, tributary_replica::StartError::Log(_)),
            error => matches!(error, Self::DataDir(DataDirError::Damaged(_))),
        }
    }
}

/// A format that is no number is not that of another release.
pub(crate) fn is_damage(fault: &StorageFault) -> bool {
    match fault {
        StorageFault::OtherFormat { found, .. } => found.parse::<u32>().is_err(),
        fault => matches!(fault, StorageFault::Corrupt { .. }),
    }
}

/// Why a running node ended by itself.
#[derive(Debug, Error)]
pub enum HostError {
    /// A thread or task died.
    #[error(transparent)]
    Died(#[from] TaskFailure),
    #[error("the system: {0}")]
    System(#[from] std::io::Error),
}
