//! A backup of a whole cluster: the blocks of every chain, up to heights that fit together.
//!
//! | module | |
//! | --- | --- |
//! | [`files`] | the encrypted files |
//! | [`nodes`] | asks the nodes, and believes only what a quorum has signed |
//! | [`take`](mod@take) | adds the new blocks |
//! | [`replay`] | executes all blocks again, to verify them or to restore nodes |
//! | [`restore`](mod@restore) | makes a node's data |
//!
//! The reasons are in docs/adr/25-backup.md.

mod files;
pub(crate) mod nodes;
mod replay;
mod restore;
mod take;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use thiserror::Error;
use tributary_chain::epoch::{Cut, Restore, ShortId};
use tributary_chain::{Certificate, Header};
use tributary_ledger::{BooksError, Genesis, ShapeProof};
use tributary_replica::store::StorageFault;
use tributary_service::data_dir::DataDirError;
use tributary_types::{ChainId, Encode as _, Hash};

pub use files::Backup;
pub(crate) use nodes::Nodes;
pub use replay::verify;
pub use restore::restore;
pub use take::take;

use crate::replay::ReplayError;

#[derive(Debug, Error)]
pub enum BackupError {
    #[error("{}: {source}", path.display())]
    Io { path: PathBuf, source: std::io::Error },
    #[error("{} does not hold a key of 64 hexadecimal digits", .0.display())]
    NoKey(PathBuf),
    #[error("{} cannot be decrypted: the key is another one, or the file is damaged", .0.display())]
    Undecryptable(PathBuf),
    #[error("{} is no file of a backup that this program knows", .0.display())]
    UnknownFormat(PathBuf),
    #[error("{} holds no backup", .0.display())]
    Missing(PathBuf),
    #[error("another backup is being written to {}", .0.display())]
    InUse(PathBuf),
    #[error("the backup is of cluster {found}, the genesis of cluster {expected}")]
    OtherCluster { expected: Hash, found: Hash },
    #[error(
        "the backup's id is {found}, not {expected}: every node must be restored from the same one"
    )]
    OtherId { expected: String, found: String },
    #[error(
        "chain {0} does not continue the backup: if the cluster was restored from an older one, use a \
         new directory"
    )]
    OtherHistory(ChainId),
    /// The cluster does not give what a backup needs.
    #[error("chain {chain}: {reason}")]
    Unavailable { chain: ChainId, reason: String },
    #[error("the backup of chain {chain} is not valid: {reason}")]
    Invalid { chain: ChainId, reason: String },
    #[error("the books of the backup do not balance: {0}")]
    Books(#[from] BooksError),
    #[error("cannot start threads or open a port: {0}")]
    System(String),
    #[error(transparent)]
    DataDir(#[from] DataDirError),
    #[error(transparent)]
    Storage(#[from] StorageFault),
}

/// What a backup contains. It is written last, so a run that is interrupted changes nothing.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Manifest {
    pub cluster: Hash,
    /// A chain without blocks has none.
    pub tips: BTreeMap<ChainId, Tip>,
    /// Proves the added chains.
    shape: Option<ShapeProof>,
    /// The content of a node's file of revoked certificates.
    revocations: Vec<u8>,
}

/// The last block of a chain in a backup.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Tip {
    pub header: Header,
    certificate: Certificate,
}

impl Manifest {
    /// Equal ids mean equal blocks.
    #[must_use]
    pub fn id(&self) -> String {
        self.short_id().to_string()
    }

    fn short_id(&self) -> ShortId {
        let mut hasher = blake3::Hasher::new();
        hasher.update(self.cluster.as_bytes());
        for tip in self.tips.values() {
            hasher.update(&tip.header.to_bytes());
        }
        ShortId::of(&Hash::from_bytes(hasher.finalize().into()))
    }

    fn restore(&self) -> Restore {
        let cut =
            |&Tip { header: Header { chain, height, time, .. }, .. }| Cut { chain, height, time };
        Restore { backup: self.short_id(), cuts: self.tips.values().map(cut).collect() }
    }

    fn check_cluster(&self, genesis: &Genesis) -> Result<(), BackupError> {
        let (expected, found) = (genesis.hash(), self.cluster);
        if expected == found { Ok(()) } else { Err(BackupError::OtherCluster { expected, found }) }
    }
}

/// The genesis with the added chains.
fn with_added(genesis: &Genesis, shape: Option<&ShapeProof>) -> Result<Genesis, BackupError> {
    let proved = shape.map(|shape| shape.verify(genesis)).transpose();
    Ok(proved.map_err(invalid(genesis.hf_chain()))?.unwrap_or_else(|| genesis.clone()))
}

fn all_chains(genesis: &Genesis) -> impl Iterator<Item = ChainId> {
    genesis.chains.iter().map(|it| it.id).chain(genesis.added.iter().map(|it| it.id))
}

fn invalid<E: ToString>(chain: ChainId) -> impl Fn(E) -> BackupError {
    move |reason| BackupError::Invalid { chain, reason: reason.to_string() }
}

fn of(chain: ChainId) -> impl Fn(ReplayError) -> BackupError {
    move |error| match error {
        ReplayError::Io { path, source } => BackupError::Io { path, source },
        ReplayError::Storage(fault) => fault.into(),
        ReplayError::Invalid(_) | ReplayError::OtherHeader(_) => invalid(chain)(error),
    }
}

fn at(path: &Path) -> impl Fn(std::io::Error) -> BackupError {
    |source| BackupError::Io { path: path.to_owned(), source }
}

fn system(error: impl ToString) -> BackupError {
    BackupError::System(error.to_string())
}
