//! Everything durable of a node, under its data directory.
//!
//! ```text
//! data_dir/log/      the raft log of all chains (raft-engine)
//! data_dir/database/ checkpoints and archive of all chains (RocksDB, files of
//!                    pages, sealed pages and bodies), the marks of histories, and the index of packs
//! ```

pub(crate) mod log;
pub(crate) mod scrub;
pub(crate) mod sealed;
pub(crate) mod snapshots;
mod unsaved;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, PoisonError, RwLock};
use std::time::Duration;

use crossbeam_channel::{Receiver, RecvTimeoutError, Sender, TrySendError};
use tributary_chain::{Certificate, Header};
use tributary_replica::Restored;
use tributary_replica::store::{BlockStore, CheckpointStore as _, StorageFault};
use tributary_service::data_dir;
use tributary_storage::{
    Checkpoints, Database, DatabaseLimits, LogLimits, LogMaintainer, RaftEngineLog,
};
use tributary_types::ChainId;

use crate::error::StartError;
use crate::history::archive::marks::Marks;
use crate::history::packs::{self, Packs};
use crate::node::hosted::HostedChains;
use crate::node::measure;
use crate::storage::log::SharedLog;

/// How often the log's files are purged.
const MAINTENANCE_INTERVAL_MS: u64 = 2_000;

/// The open stores. Each directory is locked until its store is dropped.
pub struct Storage {
    /// For the log's thread and all chains.
    pub log: Arc<SharedLog>,
    /// A purge excludes reads of the log: raft-engine can panic if both happen at once.
    maintainer: RwLock<LogMaintainer>,
    /// For the thread of checkpoints.
    pub checkpoints: Checkpoints,
    /// For the archive's thread and all readers.
    pub blocks: Arc<dyn BlockStore>,
    /// Part of `blocks`, if the node has any.
    pub packs: Option<Arc<Packs>>,
    /// For the thread that makes them, and all readers.
    pub marks: Arc<Marks>,
    /// For the thread that moves old blocks.
    pub database: Database,
    data_dir: PathBuf,
}

impl Storage {
    /// Opens all stores, and creates those that are missing. The log is purged when it takes
    /// more than `log_bytes` and more than the default limit.
    ///
    /// # Errors
    /// [`StorageFault`], also if another process has it open.
    pub fn open(data_dir: &Path, log_bytes: u64) -> Result<Self, StorageFault> {
        let limits = LogLimits::default();
        let limits = LogLimits { purge_bytes: limits.purge_bytes.max(log_bytes), ..limits };
        let log = RaftEngineLog::open(&data_dir.join("log"), limits)?;
        let database = Database::open(&data_dir.join("database"), DatabaseLimits::default())?;
        Ok(Self {
            maintainer: RwLock::new(log.maintainer()),
            log: Arc::new(SharedLog::new(Box::new(log))),
            checkpoints: database.checkpoints(),
            blocks: Arc::new(database.blocks()),
            packs: None,
            marks: Arc::new(Marks::new(database.marks())),
            database,
            data_dir: data_dir.to_owned(),
        })
    }

    /// Lets `blocks` read from these packs too.
    #[must_use]
    pub fn with_packs(self, packs: Option<Arc<Packs>>) -> Self {
        Self { blocks: packs::archive(packs.as_ref(), &self.database), packs, ..self }
    }

    /// What is stored of one chain.
    pub fn restored(&self, chain: ChainId) -> Result<Restored, StartError> {
        Ok(Restored {
            recovering_lost_disk: data_dir::recovering_lost_disk(&self.data_dir, chain)?,
            checkpoint: self.checkpoints.load(chain)?,
            log: {
                let _no_purge = self.maintainer.read().unwrap_or_else(PoisonError::into_inner);
                self.log.load(chain)?
            },
            certified: self.last_certificate(chain)?,
        })
    }

    /// The newest certificate, or `None` if it is damaged. Without it a replica starts as after
    /// a power cut, which may lose it too.
    pub fn last_certificate(
        &self,
        chain: ChainId,
    ) -> Result<Option<(Header, Certificate)>, StorageFault> {
        self.blocks.last_certificate(chain).or_else(|fault| match fault {
            StorageFault::Corrupt { .. } => {
                tracing::error!(%chain, "the newest certificate is damaged: {fault}");
                Ok(None)
            }
            fault => Err(fault),
        })
    }
}

/// Keeps the log small until `ended` is disconnected. Some chains have entries that keep old
/// files in place. They get a signal by `space_wanted`, since only a checkpoint of theirs
/// releases those files.
///
/// # Errors
/// [`StorageFault`]: the process must end.
pub fn maintain(
    storage: &Storage,
    chains: &HostedChains,
    ended: &Receiver<()>,
) -> Result<(), StorageFault> {
    let interval = Duration::from_millis(MAINTENANCE_INTERVAL_MS);
    while let Err(RecvTimeoutError::Timeout) = ended.recv_timeout(interval) {
        let kept_by =
            storage.maintainer.write().unwrap_or_else(PoisonError::into_inner).maintain()?;
        measure::log_kept_by(kept_by.len());
        ask_for_space(&kept_by, &chains.space_wanted());
    }
    Ok(())
}

fn ask_for_space(chains: &[ChainId], space_wanted: &BTreeMap<ChainId, Sender<()>>) {
    for (chain, sender) in chains.iter().filter_map(|chain| space_wanted.get_key_value(chain)) {
        match sender.try_send(()) {
            Ok(()) => tracing::debug!(%chain, "asked to make space in the log"),
            // The chain has a signal already, or it stops.
            Err(TrySendError::Full(()) | TrySendError::Disconnected(())) => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use crossbeam_channel::bounded;

    use super::*;

    #[test]
    fn chains_that_keep_old_files_are_told_once_each() {
        let [one, two] = [1, 2].map(ChainId::new);
        let (to_one, from_one) = bounded(1);
        let (to_two, from_two) = bounded(1);
        let senders = BTreeMap::from([(one, to_one), (two, to_two)]);
        let unknown = ChainId::new(3);
        for _ in 0..3 {
            ask_for_space(&[two, unknown], &senders);
        }
        assert_eq!((from_one.len(), from_two.len()), (0, 1));
        drop(from_two);
        ask_for_space(&[one, two], &senders);
        assert_eq!(from_one.len(), 1);
    }
}
