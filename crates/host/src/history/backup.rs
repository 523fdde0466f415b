//! A backup of a whole cluster: the blocks of every chain, up to heights that fit together.
//!
//! | module | |
//! | --- | --- |
//! | [`files`] | the encrypted files, in a directory or a bucket |
//! | [`manifest`] | what a backup contains |
//! | [`blocks`] | finds and reads the files of blocks |
//! | [`merge`] | writes them, joins small ones, and deletes replaced ones |
//! | [`nodes`] | asks the nodes, and believes only what a quorum has signed |
//! | [`take`](mod@take) | adds the new blocks |
//! | [`follow`](mod@follow) | does so every second |
//! | [`salvage`](mod@salvage) | adds the blocks of survivors, without a quorum |
//! | [`source`] | executes or copies the blocks of one chain |
//! | [`checkpoints`] | states from which execution can begin |
//! | [`replay`] | brings all chains to their tips, to verify them or to restore nodes |
//! | [`restore`](mod@restore) | makes the data of a node or an observer |
//! | [`new_data`] | their database, while it is filled |
//! | [`quorum`] | whether the restored chains can start |
//! | [`aside`] | moves a node's old data out of the way |
//! | [`rehearse`](mod@rehearse) | restores into a scratch directory |
//! | [`repack`](mod@repack) | makes the packs that a store of old blocks lacks |
//!
//! The reasons are in docs/internals/design/recovery.md#backup.

mod aside;
mod blocks;
mod checkpoints;
mod files;
mod follow;
mod manifest;
mod merge;
mod new_data;
pub(crate) mod nodes;
mod quorum;
mod rehearse;
mod repack;
mod replay;
mod restore;
mod salvage;
mod source;
mod take;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use thiserror::Error;
use tributary_ledger::{BooksError, Genesis, ShapeProof};
use tributary_objects::{KeyError, ObjectError};
use tributary_replica::store::StorageFault;
use tributary_service::data_dir::DataDirError;
use tributary_types::{BlockHeight, ChainId, Hash};

pub use aside::check_one_disk;
pub use checkpoints::checkpoint;
pub use files::Backup;
pub use follow::{FollowOptions, follow};
pub use manifest::{Manifest, Tip};
pub(crate) use nodes::Nodes;
pub use rehearse::rehearse;
pub use repack::repack;
pub use replay::{verify, verify_from};
pub use restore::{
    OldData, Restoration, Roots, restore, restore_from, restore_observer, restore_over,
};
pub use salvage::{salvage, topology_of_survivors};
pub use take::{forget, newer_topology, take};

use crate::history::packs::PacksError;
pub use crate::history::packs::Repacked;
use crate::history::replay::ReplayError;
use crate::observer::ObserverError;

/// What the fuzz targets use. It may change at any time.
#[doc(hidden)]
pub mod fuzzing {
    pub use super::checkpoints::{decode_sealed, decode_state};
    pub use super::files::decompress;
}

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
    #[error(transparent)]
    Store(#[from] ObjectError),
    #[error(transparent)]
    Packs(#[from] PacksError),
    #[error(transparent)]
    Observer(#[from] ObserverError),
    #[error("{}: No such file in the backup", .0.display())]
    Lacks(PathBuf),
    #[error("the blocks of the backup are valid, but {}", .0.join("; "))]
    DamagedCheckpoints(Vec<String>),
    #[error("{} no longer has the last manifest that was written. Is its disk mounted?", .0.display())]
    WentBack(PathBuf),
    #[error("no node or observer gives any data: {0}")]
    NoSurvivor(String),
    #[error("{0}. Keep all data, and repeat the command with `--without` the wrong one")]
    Disagreement(String),
    /// The topology or a node's settings lack validators that the backup needs.
    #[error("{0}")]
    CannotStart(String),
    #[error("the process stops")]
    Stopped,
    /// A thread of [`follow`](follow()) has ended.
    #[error("{0}")]
    Failed(String),
}

/// Where the execution of each chain begins.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Start {
    Genesis,
    /// At its newest valid checkpoint, if it has one.
    Checkpoint,
}

/// What was executed of a backup.
#[derive(Debug, Clone)]
pub struct Report {
    pub manifest: Manifest,
    pub chains: BTreeMap<ChainId, Replayed>,
    /// One sentence for each thing that needs an operator after a restore.
    pub warnings: Vec<String>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Replayed {
    /// The height of the checkpoint that was loaded, or 0 for the genesis.
    pub began: BlockHeight,
    /// The height of the resulting state.
    pub ended: BlockHeight,
    /// The blocks between the two, and those of format 1 whose outcomes a restored node needs.
    pub executed: u64,
    /// One sentence for each damaged checkpoint that was met.
    pub damaged: Vec<String>,
}

impl BackupError {
    /// Whether a file is missing or wrong. A fault of the store or of this machine is no damage.
    fn is_damage(&self) -> bool {
        matches!(
            self,
            Self::Lacks(_) | Self::Undecryptable(_) | Self::UnknownFormat(_) | Self::Invalid { .. }
        )
    }
}

impl From<KeyError> for BackupError {
    fn from(error: KeyError) -> Self {
        match error {
            KeyError::Io { path, source } => Self::Io { path, source },
            KeyError::NoKey(path) => Self::NoKey(path),
        }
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
