//! The database of a process: one RocksDB for checkpoints and the archive of all its chains, with
//! one column family per purpose, and files of pages and bodies beside it.
//!
//! **Durability.** Checkpoints, blocks and headers bypass RocksDB's write-ahead log, since it would
//! write them twice. Instead, `CheckpointStore::save` flushes all column families together. RocksDB
//! makes every flush atomic (`atomic_flush`), also those that it starts itself. So after any crash
//! the disk has the whole database as of one moment, and no checkpoint without the blocks that were
//! put before it.
//!
//! Pages of a checkpoint are in files that are synced before the flush (`checkpoints.rs`). Bodies
//! of blocks are in files that are synced only before a checkpoint of their own chain. So when the
//! database is opened, the blocks after that checkpoint are removed. They are executed again.
//!
//! Certificates do use the write-ahead log, without a sync. No execution brings them back, so the
//! end of the process alone must not lose them.
//!
//! **Values** have a CRC-32C over key and value, which every read checks. RocksDB has checksums of
//! its own blocks. This one also covers memory, and values under a wrong key.
//!
//! **Memory** is bounded by [`DatabaseLimits`].

use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

use rocksdb::{
    ColumnFamily, ColumnFamilyDescriptor, DB, DBIterator, FlushOptions, IteratorMode, LogLevel,
    Options, ReadOptions, WriteBatch, WriteOptions,
};
use tributary_replica::store::StorageFault;
use tributary_types::ChainId;

use crate::archive::RocksBlocks;
use crate::body_files::BodyFiles;
use crate::checkpoints::Checkpoints;
use crate::direct_io::supports_direct_io;
use crate::directory::{FORMAT_FILE, LockedDirectory};
use crate::family::{Family, table_cache};
use crate::fault::{corrupt, io_fault, rocksdb_fault, rocksdb_read_fault};
use crate::keys::{chain_end, chain_start};
use crate::marks::MarkStore;
use crate::pack_index::PackIndex;
use crate::page_files::PageFiles;
use crate::sealed::SealedPages;
use crate::{damage, values};

const ENGINE_DIRECTORY: &str = "rocksdb";
const PAGES_DIRECTORY: &str = "pages";
const BODIES_DIRECTORY: &str = "bodies";
const MARKS_DIRECTORY: &str = "marks";
const PACKS_DIRECTORY: &str = "packs";
const SEALED_DIRECTORY: &str = "sealed";
/// RocksDB's pointer to its current manifest. It exists in every complete database.
const CURRENT_FILE: &str = "CURRENT";
/// The format of column families, keys, values and files that this code reads and writes. Formats 1
/// and 2 were never released.
const FORMAT: u32 = 3;
/// The same, once blocks are only in packs. Programs that know no packs refuse it.
const FORMAT_WITH_REMOVED_BLOCKS: u32 = 4;

const BACKGROUND_JOBS_MAX: i32 = 2;
const OPEN_FILES_MAX: i32 = 256;
/// Bounds the write-ahead log, which only certificates use.
const WAL_BYTES_MAX: u64 = 8 << 20;
const INFO_LOG_BYTES_MAX: usize = 1 << 20;
const INFO_LOG_FILES_MAX: usize = 2;
/// Unwritten bytes after which RocksDB starts to write them back, so that syncs of the log do not
/// wait behind a burst.
const WRITE_BACK_BYTES: u64 = 1 << 20;
/// A compaction allocates this for each file that it reads, however small. The default is 2 MiB.
const COMPACTION_READ_BYTES: usize = 256 << 10;

/// Memory that the database may take, sized for several processes per machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DatabaseLimits {
    /// Bytes of RocksDB blocks that are cached for readers, indexes and filters included.
    pub cache_bytes: usize,
    /// Bytes of writes that are not flushed yet, in all column families together.
    pub write_buffer_bytes: usize,
}

impl Default for DatabaseLimits {
    fn default() -> Self {
        Self { cache_bytes: 32 << 20, write_buffer_bytes: 32 << 20 }
    }
}

/// The open database.
#[derive(Clone)]
pub struct Database {
    pub(crate) shared: Arc<Shared>,
}

pub(crate) struct Shared {
    pub(crate) rocksdb: DB,
    path: PathBuf,
    bodies: BodyFiles,
    sealed: SealedPages,
    pub(crate) damage: OnceLock<String>,
    pub(crate) directory: LockedDirectory,
}

impl Database {
    /// Opens the database in a directory of its own, and creates it if it is missing.
    ///
    /// # Errors
    /// [`StorageFault::InUse`] if another process has it open;
    /// [`StorageFault::Corrupt`] if it is damaged;
    /// [`StorageFault::OtherFormat`] if another version wrote it;
    /// [`StorageFault::Io`] if the system refuses.
    pub fn open(directory: &Path, limits: DatabaseLimits) -> Result<Self, StorageFault> {
        let directory = LockedDirectory::hold_any(directory, FORMAT..=FORMAT_WITH_REMOVED_BLOCKS)?;
        let path = directory.path().join(ENGINE_DIRECTORY);
        check_complete(directory.path(), &path)?;
        let cache = table_cache(limits.cache_bytes);
        let mut options = options(limits);
        let is_direct = supports_direct_io(&directory.path().join(FORMAT_FILE));
        options.set_use_direct_io_for_flush_and_compaction(is_direct);
        options.set_use_direct_reads(is_direct);
        let damage = damage::load(directory.path())?;
        let families = Family::ALL.iter().map(|family| {
            let mut options = family.options(&cache)?;
            options.set_disable_auto_compactions(damage.get().is_some());
            Ok(ColumnFamilyDescriptor::new(family.name(), options))
        });
        let rocksdb = families
            .collect::<Result<Vec<_>, _>>()
            .and_then(|families| DB::open_cf_descriptors(&options, &path, families))
            .map_err(|error| {
                rocksdb_read_fault(format!("open database {}", path.display()), &error)
            })?;
        let bodies = BodyFiles::new(directory.path().join(BODIES_DIRECTORY));
        let sealed = SealedPages::new(directory.path().join(SEALED_DIRECTORY));
        let shared = Shared { rocksdb, path, bodies, sealed, damage, directory };
        let database = Self { shared: Arc::new(shared) };
        database.blocks().remove_unsynced(database.checkpoints().synced_bodies()?)?;
        Ok(database)
    }

    /// The checkpoints in it.
    #[must_use]
    pub fn checkpoints(&self) -> Checkpoints {
        let files = PageFiles::new(self.shared.directory.path().join(PAGES_DIRECTORY));
        Checkpoints::new(self.clone(), files)
    }

    /// The archive in it.
    #[must_use]
    pub fn blocks(&self) -> RocksBlocks {
        RocksBlocks::new(self.clone())
    }

    /// The store of marks beside it, closed.
    #[must_use]
    pub fn marks(&self) -> MarkStore {
        MarkStore::new(self.shared.directory.path().join(MARKS_DIRECTORY))
    }

    /// Opens the index of packs beside it, and creates it if it is missing.
    ///
    /// # Errors
    /// [`StorageFault`], also if it is open already.
    pub fn pack_index(&self) -> Result<PackIndex, StorageFault> {
        PackIndex::open(self.shared.directory.path().join(PACKS_DIRECTORY))
    }

    /// Whether some of its blocks may be only in packs.
    #[must_use]
    pub fn lacks_removed_blocks(&self) -> bool {
        self.shared.directory.format() == FORMAT_WITH_REMOVED_BLOCKS
    }

    /// Records durably that some blocks are about to be only in packs.
    ///
    /// # Errors
    /// [`StorageFault::Io`].
    pub fn note_removed_blocks(&self) -> Result<(), StorageFault> {
        self.shared.directory.set_format(FORMAT_WITH_REMOVED_BLOCKS)
    }

    /// The sealed pages in it. Drop them before the database.
    #[must_use]
    pub fn sealed(&self) -> SealedPages {
        self.shared.sealed.clone()
    }

    /// The files with bodies of blocks.
    pub(crate) fn bodies(&self) -> &BodyFiles {
        &self.shared.bodies
    }

    /// Reads a value and checks it. `read` gets it without its checksum.
    pub(crate) fn get<T>(
        &self,
        family: Family,
        key: &[u8],
        read: impl FnOnce(&[u8]) -> Result<T, StorageFault>,
    ) -> Result<Option<T>, StorageFault> {
        let found = self.shared.rocksdb.get_pinned_cf(self.handle(family), key);
        let found = found.map_err(|error| rocksdb_read_fault(family.describe(key), &error));
        let found = found.inspect_err(|fault| self.note_if_in_table(fault))?;
        found.map(|value| read(open_value(family, key, &value)?)).transpose()
    }

    /// Adds a value to a batch; `fill` appends it.
    pub(crate) fn put(
        &self,
        batch: &mut WriteBatch,
        family: Family,
        key: &[u8],
        fill: impl FnOnce(&mut Vec<u8>),
    ) {
        batch.put_cf(self.handle(family), key, values::seal(key, fill));
    }

    /// Adds to a batch the removal of a chain's entries from `start` on.
    pub(crate) fn remove_from(
        &self,
        batch: &mut WriteBatch,
        family: Family,
        chain: ChainId,
        start: &[u8],
    ) {
        batch.delete_range_cf(self.handle(family), start, &chain_end(chain)[..]);
    }

    /// Applies a batch atomically, without a sync.
    pub(crate) fn write(
        &self,
        action: &str,
        batch: WriteBatch,
        ahead: WriteAhead,
    ) -> Result<(), StorageFault> {
        let mut options = WriteOptions::default();
        options.disable_wal(ahead == WriteAhead::No);
        self.shared
            .rocksdb
            .write_opt(batch, &options)
            .map_err(|error| rocksdb_fault(self.describe_action(action), &error))
            .inspect_err(|fault| self.note_if_corrupt(fault))
    }

    /// Makes everything written so far durable, atomically.
    pub(crate) fn flush(&self, action: &str) -> Result<(), StorageFault> {
        let families: Vec<_> = Family::ALL.iter().map(|family| self.handle(*family)).collect();
        let mut options = FlushOptions::default();
        options.set_wait(true);
        self.shared
            .rocksdb
            .flush_cfs_opt(&families, &options)
            .map_err(|error| rocksdb_fault(self.describe_action(action), &error))
            .inspect_err(|fault| self.note_if_corrupt(fault))
    }

    /// Visits a chain's entries from `start` on, in the given direction, until `visit` returns
    /// [`Scan::Stop`].
    pub(crate) fn scan(
        &self,
        family: Family,
        chain: ChainId,
        start: &[u8],
        direction: rocksdb::Direction,
        visit: impl FnMut(&[u8], &[u8]) -> Result<Scan, StorageFault>,
    ) -> Result<(), StorageFault> {
        let mut options = ReadOptions::default();
        options.set_iterate_lower_bound(&chain_start(chain)[..]);
        options.set_iterate_upper_bound(&chain_end(chain)[..]);
        let mode = IteratorMode::From(start, direction);
        let entries = self.shared.rocksdb.iterator_cf_opt(self.handle(family), options, mode);
        visit_each(family, entries, || format!("{} of chain {chain}", family.name()), visit)
            .inspect_err(|fault| self.note_if_in_table(fault))
    }

    /// Visits all entries of a family, of all chains, until `visit` returns [`Scan::Stop`].
    pub(crate) fn scan_all(
        &self,
        family: Family,
        visit: impl FnMut(&[u8], &[u8]) -> Result<Scan, StorageFault>,
    ) -> Result<(), StorageFault> {
        let entries = self.shared.rocksdb.iterator_cf(self.handle(family), IteratorMode::Start);
        visit_each(family, entries, || family.name().to_owned(), visit)
            .inspect_err(|fault| self.note_if_in_table(fault))
    }

    pub(crate) fn compact(&self, family: Family, start: &[u8], end: &[u8]) {
        if self.damage().is_none() {
            self.shared.rocksdb.compact_range_cf(self.handle(family), Some(start), Some(end));
        }
    }

    pub(crate) fn handle(&self, family: Family) -> &ColumnFamily {
        self.shared
            .rocksdb
            .cf_handle(family.name())
            .expect("the database was opened with all column families")
    }

    fn describe_action(&self, action: &str) -> String {
        format!("{action} in database {}", self.shared.path.display())
    }
}

/// Checks and visits entries. `what` describes them in a fault.
fn visit_each(
    family: Family,
    entries: DBIterator<'_>,
    what: impl Fn() -> String,
    mut visit: impl FnMut(&[u8], &[u8]) -> Result<Scan, StorageFault>,
) -> Result<(), StorageFault> {
    for entry in entries {
        let (key, value) = entry.map_err(|error| rocksdb_read_fault(what(), &error))?;
        if visit(&key, open_value(family, &key, &value)?)? == Scan::Stop {
            break;
        }
    }
    Ok(())
}

/// Whether a write goes through the write-ahead log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum WriteAhead {
    /// The write survives the end of the process, but not a power failure.
    Yes,
    /// The write survives only once it is flushed.
    No,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Scan {
    Continue,
    Stop,
}

/// Refuses a directory that has files of pages or bodies but no RocksDB. Otherwise a new RocksDB
/// would be created, and the files would be deleted.
fn check_complete(directory: &Path, engine: &Path) -> Result<(), StorageFault> {
    let failed = |path: &Path, error| io_fault(format!("look into {}", path.display()), &error);
    let current = engine.join(CURRENT_FILE);
    if current.try_exists().map_err(|error| failed(&current, error))? {
        return Ok(());
    }
    for name in [PAGES_DIRECTORY, BODIES_DIRECTORY] {
        let path = directory.join(name);
        match path.read_dir().and_then(|mut files| files.next().transpose()) {
            Ok(None) => {}
            Ok(Some(_)) => {
                let reason = "RocksDB is missing, but files of pages or bodies are there";
                return Err(corrupt(format!("database {}", engine.display()), reason));
            }
            Err(error) if error.kind() == ErrorKind::NotFound => {}
            Err(error) => return Err(failed(&path, error)),
        }
    }
    Ok(())
}

pub(crate) fn options(limits: DatabaseLimits) -> Options {
    let mut options = engine_options();
    options.create_missing_column_families(true);
    options.set_atomic_flush(true);
    options.set_compaction_readahead_size(COMPACTION_READ_BYTES);
    options.set_db_write_buffer_size(limits.write_buffer_bytes);
    options.set_max_total_wal_size(WAL_BYTES_MAX);
    options
}

/// What every RocksDB of a node has in common.
pub(crate) fn engine_options() -> Options {
    let mut options = Options::default();
    options.create_if_missing(true);
    options.set_max_background_jobs(BACKGROUND_JOBS_MAX);
    options.set_max_open_files(OPEN_FILES_MAX);
    options.set_bytes_per_sync(WRITE_BACK_BYTES);
    options.set_log_level(LogLevel::Warn);
    options.set_max_log_file_size(INFO_LOG_BYTES_MAX);
    options.set_keep_log_file_num(INFO_LOG_FILES_MAX);
    options.set_stats_dump_period_sec(0);
    options.set_stats_persist_period_sec(0);
    options
}

fn open_value<'a>(family: Family, key: &[u8], stored: &'a [u8]) -> Result<&'a [u8], StorageFault> {
    values::open(key, stored).map_err(|reason| corrupt(family.describe(key), reason))
}

#[cfg(test)]
mod tests {
    use tributary_types::BlockHeight;

    use super::*;
    use crate::keys::height_key;

    #[test]
    fn a_wrong_value_is_named_by_family_chain_and_height() {
        let key = height_key(ChainId::new(7), BlockHeight::new(9));
        let stored = values::seal(&key, |out| out.extend_from_slice(b"value"));
        assert_eq!(open_value(Family::Blocks, &key, &stored).unwrap(), b"value");
        let other = height_key(ChainId::new(7), BlockHeight::new(10));
        assert_eq!(
            open_value(Family::Blocks, &other, &stored).unwrap_err().to_string(),
            "blocks of chain 7 at 10 is corrupt: checksum does not match"
        );
    }
}
