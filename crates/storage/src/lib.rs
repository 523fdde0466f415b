//! Layer 4: the log, checkpoints and archive of one node process, on disk and in memory. No other
//! crate uses raft-engine or RocksDB.
//!
//! | trait of `replica` | on disk | in memory | durable |
//! | --- | --- | --- | --- |
//! | `LogStore` | [`RaftEngineLog`] | [`memory::MemoryLog`] | when `write` returns |
//! | `CheckpointStore` | [`Checkpoints`] | [`memory::MemoryCheckpoints`] | when `save` returns |
//! | `BlockStore` | [`RocksBlocks`] | [`memory::MemoryBlocks`] | at the next `save` |
//!
//! [`SealedPages`] has the keys and refunded sums that have left the ledgers' memory. [`PackIndex`] lists
//! the packs of old blocks in an object store, after which [`Database::remove_blocks`] frees the disk.
//!
//! Guarantees after any crash:
//! - Every acknowledged log write is there.
//! - The last saved checkpoint is there, complete, with every block that was put before it was
//!   saved. One atomic flush makes both durable, after the pages and bodies that they refer to. So
//!   the log may be cut up to a checkpoint without a gap in the archive.
//! - Blocks that were put after the last checkpoint may be lost. The replica executes them again
//!   from checkpoint and log, and puts them again.
//!
//! Bytes with a wrong checksum are never returned, and a log is never cut below what is known to
//! have been synced (see [`log`]). Both are reported as a
//! [`StorageFault`](tributary_replica::store::StorageFault). This crate repairs nothing, since a
//! repair needs data from peers.
//!
//! All chains of a process share one log and one database. Every directory is locked while it is
//! open.

// Direct IO needs `statx`.
#[cfg(not(target_os = "linux"))]
compile_error!("Tributary needs Linux. Use a Linux container, a virtual machine or WSL 2.");

pub mod log;

mod archive;
mod body_files;
mod checkpoints;
mod damage;
pub mod database;
mod direct_io;
mod directory;
mod family;
mod fault;
mod kept_checkpoint;
mod keys;
mod marks;
pub mod memory;
mod new_file;
mod old_bodies;
mod pack_index;
mod page_files;
mod page_table;
mod removal;
mod sealed;
mod search;
mod values;

/// What the fuzz targets use. It may change at any time.
#[doc(hidden)]
pub mod fuzzing {
    pub use crate::directory::LockedDirectory;
    pub use crate::keys::{HEIGHT_KEY_BYTES, height_key, height_of, page_key};
    pub use crate::log::mark::{Position, Queue, SyncedMark};
    pub use crate::log::record::LogRecord;
    pub use crate::page_table::{PagePlace, PageTable};
    pub use crate::sealed::SlotHeader;
    pub use crate::values::{
        CheckpointRecord, open as open_value, parts, put_parts, seal as seal_value,
    };
}

pub use archive::RocksBlocks;
pub use checkpoints::Checkpoints;
pub use database::{Database, DatabaseLimits};
pub use kept_checkpoint::KeptCheckpoint;
pub use log::{LogLimits, LogMaintainer, RaftEngineLog};
pub use marks::{BlockSpan, MarkStore, StoredMark, Thinning};
pub use pack_index::{PackId, PackIndex};
pub use page_table::PagePlace;
pub use sealed::{SealedFault, SealedPages};
