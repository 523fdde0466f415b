//! The checkpoints that a chain keeps as snapshots, and the reads of other nodes from them.
//! [`fetch`] is the other end.

pub mod fetch;

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use tributary_replica::store::StorageFault;
use tributary_storage::KeptCheckpoint;
use tributary_wire::node::{SNAPSHOT_PART_BYTES_MAX, SnapshotPart};

/// A checkpoint is given up when it was not read for this long. A follower gives up sooner.
const UNREAD_MAX: Duration = Duration::from_secs(60);
/// Most kept checkpoints of one chain. Beyond that, the one that was not read longest is given up.
const KEPT_MAX: usize = 8;

/// By raft index, each with the time of its last read.
type Kept = BTreeMap<u64, (Arc<KeptCheckpoint>, Instant)>;

/// The kept checkpoints of one chain.
#[derive(Debug, Default)]
pub struct KeptSnapshots {
    kept: Mutex<Kept>,
    is_damaged: AtomicBool,
}

impl KeptSnapshots {
    pub fn insert(&self, index: u64, checkpoint: Arc<KeptCheckpoint>) {
        let mut kept = self.lock();
        kept.insert(index, (checkpoint, Instant::now()));
        let oldest = kept.iter().min_by_key(|(_, (_, read_at))| *read_at).map(|(index, _)| *index);
        if let Some(oldest) = oldest.filter(|_| kept.len() > KEPT_MAX) {
            kept.remove(&oldest);
        }
    }

    /// Gives up the checkpoints that are no longer read.
    pub fn expire(&self, now: Instant) {
        self.lock().retain(|_, (_, read_at)| now.duration_since(*read_at) < UNREAD_MAX);
    }

    /// Reads from the disk. `None` if this checkpoint is not kept. A damaged one is given up.
    pub fn read(&self, index: u64, offset: u64) -> Result<Option<SnapshotPart>, StorageFault> {
        let found = self.lock().get_mut(&index).map(|(checkpoint, read_at)| {
            *read_at = Instant::now();
            Arc::clone(checkpoint)
        });
        let Some(checkpoint) = found else { return Ok(None) };
        let bytes = checkpoint.read(offset, SNAPSHOT_PART_BYTES_MAX).inspect_err(|fault| {
            if let StorageFault::Corrupt { .. } = fault {
                self.note_damage();
                self.lock().remove(&index);
            }
        })?;
        Ok(Some(SnapshotPart { total_bytes: checkpoint.bytes(), bytes }))
    }

    /// Has the chain save its whole state anew.
    pub fn note_damage(&self) {
        self.is_damaged.store(true, Ordering::Relaxed);
    }

    /// Whether a read has found a damaged page since the last call.
    pub fn take_damaged(&self) -> bool {
        self.is_damaged.swap(false, Ordering::Relaxed)
    }

    /// No panic leaves the map half changed, so poisoning is ignored.
    fn lock(&self) -> MutexGuard<'_, Kept> {
        self.kept.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
