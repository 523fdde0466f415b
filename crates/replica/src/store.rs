//! The storage interface of a replica: traits and their records. Layer 4 implements the traits
//! twice, on disk and in memory.
//!
//! Durability differs by kind of data:
//! - The log is durable when [`LogStore::write`] returns, because acknowledgements depend on it.
//! - A checkpoint is durable when [`CheckpointStore::save`] returns, because the log before it is
//!   deleted.
//! - Blocks are written without sync. Blocks that a crash loses are executed again from checkpoint
//!   and log.

use std::ops::{Range, RangeInclusive};

use bytes::Bytes;
use thiserror::Error;
use tributary_chain::{Certificate, Header};
use tributary_ledger::Page;
use tributary_types::{BlockHeight, ChainId, TimeMs};

/// Storage failed or contains wrong data. Except for [`StorageFault::Unavailable`] there is no retry: the
/// process ends with this message.
#[derive(Debug, Error)]
pub enum StorageFault {
    /// The operating system or the storage engine reported an error.
    #[error("{action}: {reason}")]
    Io {
        /// The failed action, with the path.
        action: String,
        reason: String,
    },
    /// Stored bytes have a wrong checksum, order or encoding.
    #[error("{what} is corrupt: {reason}")]
    Corrupt {
        /// The record.
        what: String,
        reason: String,
    },
    /// Another process uses the directory.
    #[error("{0} is in use by another process")]
    InUse(String),
    /// Another version of the program wrote the directory.
    #[error("{directory} is of format {found:?}, this version reads format {expected}")]
    OtherFormat {
        directory: String,
        /// The format that the directory names.
        found: String,
        expected: u32,
    },
    /// An old block is in a store outside of the node, and cannot be read from there now.
    #[error("{0}")]
    Unavailable(String),
}

/// One entry of a chain's raft log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LogEntry {
    pub index: u64,
    pub term: u64,
    /// Raft entry type: 0 normal, 2 for a block that switches the validators.
    pub kind: u8,
    /// Canonical bytes of a body; empty for the first entry of a term.
    pub data: Bytes,
}

/// The values that raft must not lose.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct HardState {
    pub term: u64,
    /// Raft id of the candidate that got this replica's vote in `term`; 0 for none.
    pub vote: u64,
    /// Highest index known to be committed.
    pub commit: u64,
}

/// A change of one chain's log. `entries` replace everything from the index of the first one on.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct LogWrite {
    pub chain: ChainId,
    /// Consecutive entries.
    pub entries: Vec<LogEntry>,
    /// The new hard state, if it changed.
    pub hard_state: Option<HardState>,
    /// Drop the entries up to and including this index, because a checkpoint covers them.
    pub compact_to: Option<u64>,
}

/// A chain's log at the start of the process.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct LoadedLog {
    pub hard_state: HardState,
    /// Consecutive entries. The first may have an index above 1.
    pub entries: Vec<LogEntry>,
}

/// The log of all chains of one process.
pub trait LogStore: Send + Sync {
    /// Applies all writes in order, with one sync. They are durable when this returns.
    ///
    /// # Errors
    /// [`StorageFault`]. Some of the writes may be durable then, and the process must end.
    fn write(&mut self, writes: Vec<LogWrite>) -> Result<(), StorageFault>;

    /// Reads one chain's log; empty for a new chain.
    ///
    /// # Errors
    /// [`StorageFault`], also for gaps between entries.
    fn load(&self, chain: ChainId) -> Result<LoadedLog, StorageFault>;

    /// The size of the log on disk.
    fn bytes_on_disk(&self) -> u64;
}

/// A saved state from which execution can continue.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Checkpoint {
    /// Raft index of the last executed entry.
    pub index: u64,
    /// Term of that entry.
    pub term: u64,
    /// Header of the last executed block.
    pub header: Header,
    /// Pages of the state; see [`CheckpointStore::save`].
    pub pages: Vec<Page>,
}

/// Checkpoints of all chains of one process.
pub trait CheckpointStore: Send + Sync {
    /// Replaces the chain's checkpoint in one durable step. With `complete`, the pages are the
    /// whole state, and all older pages are deleted. Otherwise they are the pages that changed, and
    /// an empty page deletes its key.
    ///
    /// # Errors
    /// [`StorageFault`]. Then storage holds either the previous checkpoint or this one.
    fn save(
        &mut self,
        chain: ChainId,
        checkpoint: &Checkpoint,
        complete: bool,
    ) -> Result<(), StorageFault>;

    /// The last saved checkpoint with all its pages in ascending order.
    ///
    /// # Errors
    /// [`StorageFault`], also for a page whose checksum is wrong.
    fn load(&self, chain: ChainId) -> Result<Option<Checkpoint>, StorageFault>;
}

/// A block in the archive. Readers decode the canonical bytes themselves.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredBlock {
    pub header: Header,
    /// Canonical bytes of the body.
    pub body: Bytes,
    /// Canonical bytes of the block's outcomes.
    pub outcomes: Bytes,
}

/// The archive: blocks and certificates of all chains of one process.
pub trait BlockStore: Send + Sync {
    /// Stores blocks. The same block may be stored again.
    ///
    /// # Errors
    /// [`StorageFault`].
    fn put_blocks(&self, blocks: &[StoredBlock]) -> Result<(), StorageFault>;

    /// Stores a certificate with its header.
    ///
    /// # Errors
    /// [`StorageFault`].
    fn put_certificate(
        &self,
        header: &Header,
        certificate: &Certificate,
    ) -> Result<(), StorageFault>;

    /// The block at a height, if the archive has it.
    ///
    /// # Errors
    /// [`StorageFault`], also for wrong checksums.
    fn block(
        &self,
        chain: ChainId,
        height: BlockHeight,
    ) -> Result<Option<StoredBlock>, StorageFault>;

    /// The header at a height, if the archive has it.
    ///
    /// # Errors
    /// [`StorageFault`].
    fn header(&self, chain: ChainId, height: BlockHeight) -> Result<Option<Header>, StorageFault>;

    /// The lowest certified header in the archive at `height` or above.
    ///
    /// # Errors
    /// [`StorageFault`].
    fn certificate_from(
        &self,
        chain: ChainId,
        height: BlockHeight,
    ) -> Result<Option<(Header, Certificate)>, StorageFault>;

    /// The highest certified header in the archive.
    ///
    /// # Errors
    /// [`StorageFault`].
    fn last_certificate(
        &self,
        chain: ChainId,
    ) -> Result<Option<(Header, Certificate)>, StorageFault>;

    /// The lowest height whose block time is at least `time`. Runs a binary search over the headers
    /// up to `last`.
    ///
    /// # Errors
    /// [`StorageFault`].
    fn first_height_from(
        &self,
        chain: ChainId,
        time: TimeMs,
        last: BlockHeight,
    ) -> Result<Option<BlockHeight>, StorageFault>;

    /// The first consecutive heights within `within` for which the archive has no block. Reads one
    /// key for each block before them.
    ///
    /// # Errors
    /// [`StorageFault`].
    fn first_gap(
        &self,
        chain: ChainId,
        within: RangeInclusive<BlockHeight>,
    ) -> Result<Option<RangeInclusive<BlockHeight>>, StorageFault>;

    /// Ascending runs of blocks, at about these heights, that are known to have no id of this time. It
    /// reads no block, and need not know of any.
    ///
    /// # Errors
    /// [`StorageFault`].
    fn runs_without_id(
        &self,
        _chain: ChainId,
        _within: Range<BlockHeight>,
        _time: TimeMs,
    ) -> Result<Vec<RangeInclusive<BlockHeight>>, StorageFault> {
        Ok(Vec::new())
    }
}
