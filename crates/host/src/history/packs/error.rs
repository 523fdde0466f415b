//! Why packs cannot be made or read.

use thiserror::Error;
use tributary_objects::{KeyError, ObjectError};
use tributary_replica::store::StorageFault;
use tributary_types::{BlockHeight, ChainId};

#[derive(Debug, Error)]
pub enum PacksError {
    #[error(
        "old blocks have left this disk for a store, but the configuration has no section [packs]: \
         put it back"
    )]
    NoStore,
    #[error("the key of the packs: {0}")]
    Key(#[from] KeyError),
    #[error("the store of old blocks fails: {0}")]
    Store(#[from] ObjectError),
    #[error("{0} is missing: is this the store that has the packs, and is its disk mounted?")]
    OtherStore(String),
    #[error("{0} was written with another key: all users of a store need the same packs.key")]
    OtherKey(String),
    #[error("the pack {0} is missing")]
    Missing(String),
    #[error("the pack {place} is refused: {reason}")]
    Damaged { place: String, reason: String },
    #[error("block {height} of chain {chain} is not on this disk")]
    LacksBlock { chain: ChainId, height: BlockHeight },
    #[error(
        "blocks of chain {chain} have waited {hours} hours for a backup by the auditor {auditor:?}"
    )]
    NoBackup { chain: ChainId, hours: u64, auditor: String },
    /// See [`super::Downloads::Never`].
    #[error("the block must be downloaded")]
    NotDownloaded,
    #[error("the node is stopping")]
    Stopping,
    #[error(transparent)]
    Storage(#[from] StorageFault),
}

impl From<PacksError> for StorageFault {
    fn from(error: PacksError) -> Self {
        match error {
            PacksError::Storage(fault) => fault,
            error => Self::Unavailable(error.to_string()),
        }
    }
}
