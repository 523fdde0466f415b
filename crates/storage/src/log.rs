//! The raft log of all chains of a process, on raft-engine.
//!
//! All chains share one engine. Each [`LogStore::write`] takes one sync, for any number of chains.
//! The number of a chain's raft group in the engine is the chain's id.
//!
//! - Recovery drops only bytes that a crash can damage: the unsynced end of the newest file. A
//!   wrong checksum anywhere else is [`StorageFault::Corrupt`]. The synced mark (`mark.rs`)
//!   distinguishes the two.
//! - The caller must call [`LogMaintainer::maintain`] regularly. It deletes old files, so that the
//!   log stays within its [`LogLimits`].
//! - Entries are protobuf records in raft-engine's batches, which have checksums. So protobuf
//!   decodes only bytes that this process wrote, and none from the network.

mod files;
mod leftover;
mod listing;
pub(crate) mod mark;
pub(crate) mod record;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use raft::eraftpb::{Entry, EntryType};
use raft_engine::{Command, Config, Engine, LogBatch, MessageExt, ReadableSize, RecoveryMode};
use tributary_files::sync_directory;
use tributary_replica::store::{LoadedLog, LogEntry, LogStore, LogWrite, StorageFault};
use tributary_types::ChainId;
use tributary_types::codec::{Encode, decode_exact};

use self::files::{LogFileState, LogFileSystem};
use self::listing::bytes_on_disk;
use crate::directory::LockedDirectory;
use crate::fault::{corrupt, io_fault, raft_engine_fault, undecodable};

pub(crate) use self::record::LogRecord;

const ENGINE_DIRECTORY: &str = "engine";
const MARK_FILE: &str = "synced";
/// The format of records and entries that this code reads and writes.
const FORMAT: u32 = 1;
/// Key of a chain's [`LogRecord`] in its raft group.
const RECORD_KEY: &[u8] = b"record";

/// How large the log may grow.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LogLimits {
    /// Size at which a new file begins, in bytes.
    pub file_bytes: u64,
    /// Size above which [`LogMaintainer::maintain`] deletes or rewrites old files, in bytes. At
    /// least `file_bytes`. Files that are kept for reuse may take half as much in addition.
    pub purge_bytes: u64,
    /// Size of the files that [`RaftEngineLog::open`] fills with zeros for later use, in bytes.
    /// None if less than `file_bytes`. A sync into blocks that were written before takes about half
    /// the time of one into new blocks.
    pub prefill_bytes: u64,
}

impl Default for LogLimits {
    fn default() -> Self {
        Self { file_bytes: 32 << 20, purge_bytes: 384 << 20, prefill_bytes: 32 << 20 }
    }
}

/// The log on disk.
pub struct RaftEngineLog {
    engine: Arc<OpenEngine>,
    records: BTreeMap<ChainId, LogRecord>,
    /// Empty between writes, which reuse its memory. The engine keeps at most 8 MiB of it.
    batch: Option<LogBatch>,
}

impl RaftEngineLog {
    /// Opens the log in a directory of its own, and creates it if it is missing.
    ///
    /// # Errors
    /// [`StorageFault::InUse`] if another process has it open;
    /// [`StorageFault::Corrupt`] if synced bytes are missing or damaged;
    /// [`StorageFault::OtherFormat`] if another version wrote it;
    /// [`StorageFault::Io`] if the system refuses.
    pub fn open(directory: &Path, limits: LogLimits) -> Result<Self, StorageFault> {
        let engine = Arc::new(OpenEngine::open(directory, limits)?);
        let records = engine.recover_records()?;
        leftover::delete(&engine.path)?;
        Ok(Self { engine, records, batch: None })
    }

    /// Keeps the log small. It may be used on another thread.
    #[must_use]
    pub fn maintainer(&self) -> LogMaintainer {
        LogMaintainer { engine: Arc::clone(&self.engine) }
    }
}

impl LogStore for RaftEngineLog {
    fn write(&mut self, writes: Vec<LogWrite>) -> Result<(), StorageFault> {
        // If the write fails, the batch is dropped, so the next write starts with an empty one.
        let mut batch = self.batch.take().unwrap_or_default();
        let mut changed: BTreeMap<ChainId, LogRecord> = BTreeMap::new();
        for write in writes {
            let chain = write.chain;
            let known = changed.get(&chain).or_else(|| self.records.get(&chain));
            let known = known.copied().unwrap_or_default();
            let step = known.step(write)?;
            if let Some(index) = step.drop_below {
                batch.add_command(group(chain), Command::Compact { index });
            }
            if !step.entries.is_empty() {
                let entries: Vec<Entry> = step.entries.into_iter().map(to_protobuf).collect();
                batch
                    .add_entries::<LogEntries>(group(chain), &entries)
                    .map_err(|error| raft_engine_fault("write the log", &error))?;
            }
            if step.record != known {
                put_record(&mut batch, chain, &step.record)?;
            }
            changed.insert(chain, step.record);
        }
        self.engine.write(&mut batch)?;
        self.batch = Some(batch);
        self.records.extend(changed);
        Ok(())
    }

    fn load(&self, chain: ChainId) -> Result<LoadedLog, StorageFault> {
        match self.records.get(&chain) {
            None => Ok(LoadedLog::default()),
            Some(record) => Ok(LoadedLog {
                hard_state: record.hard_state,
                entries: self.engine.read_entries(chain, record)?,
            }),
        }
    }

    fn bytes_on_disk(&self) -> u64 {
        // If the directory cannot be listed, use the engine's estimate: the full size of its files.
        bytes_on_disk(&self.engine.path).unwrap_or(self.engine.engine.get_used_size() as u64)
    }
}

/// Keeps the log within its [`LogLimits`].
#[derive(Clone)]
pub struct LogMaintainer {
    engine: Arc<OpenEngine>,
}

impl LogMaintainer {
    /// Deletes files that no chain needs. If an old file has only a few live entries, moves them so
    /// that the file can be deleted too. This is cheap if there is nothing to do. Otherwise it reads
    /// and writes at most what the limits allow, while writes to the log continue. Call it every few
    /// seconds and after compactions.
    ///
    /// Returns the chains whose entries prevent the deletion of old files. A checkpoint and a
    /// compaction of these chains free the space.
    ///
    /// No thread may read entries ([`LogStore::load`]) meanwhile: raft-engine 0.4.2 looks up their
    /// places under a lock, but reads the files after it, when they may be deleted already.
    ///
    /// # Errors
    /// [`StorageFault`]; the process must end.
    pub fn maintain(&self) -> Result<Vec<ChainId>, StorageFault> {
        let engine = &self.engine;
        let groups = on_own_thread("purge the log", &engine.path, || {
            engine.engine.purge_expired_files().map_err(|error| engine.explain("purge", &error))
        })?;
        if let Some(fault) = engine.file_state.permanent_fault() {
            return Err(fault);
        }
        engine.file_state.clear_fault();
        let mut chains = groups.into_iter().map(chain_of).collect::<Result<Vec<_>, _>>()?;
        chains.sort_unstable();
        Ok(chains)
    }
}

/// The engine and the state of its files. Dropping it closes the log.
struct OpenEngine {
    engine: Engine<LogFileSystem>,
    file_state: Arc<LogFileState>,
    path: PathBuf,
    _directory: LockedDirectory,
}

impl OpenEngine {
    fn open(directory: &Path, limits: LogLimits) -> Result<Self, StorageFault> {
        let locked = LockedDirectory::hold(directory, FORMAT)?;
        let path = locked.path().join(ENGINE_DIRECTORY);
        let file_state = Arc::new(LogFileState::new(&locked.path().join(MARK_FILE), &path)?);
        let config = configuration(&path, limits)?;
        let files = Arc::new(LogFileSystem::new(Arc::clone(&file_state)));
        let engine = on_own_thread("open the log", &path, || {
            Engine::open_with_file_system(config, files).map_err(|error| {
                let what = format!("log in {}", path.display());
                file_state.take_fault().unwrap_or_else(|| raft_engine_fault(what, &error))
            })
        })?;
        if let Some(fault) = file_state.permanent_fault() {
            return Err(fault);
        }
        // raft-engine creates its first files without making their names durable.
        sync_directory(&path)
            .and_then(|()| sync_directory(locked.path()))
            .map_err(|error| io_fault(format!("sync directory {}", path.display()), &error))?;
        Ok(Self { engine, file_state, path, _directory: locked })
    }

    /// Reads every chain's record and compares it with the entries found. Drops entries that were
    /// compacted before but came back (see `record.rs`).
    fn recover_records(&self) -> Result<BTreeMap<ChainId, LogRecord>, StorageFault> {
        let mut records = BTreeMap::new();
        let mut batch = LogBatch::default();
        let mut groups = self.engine.raft_groups();
        groups.sort_unstable();
        for chain in groups.into_iter().map(chain_of) {
            let chain = chain?;
            let what = || log_of(chain, &self.path);
            let bytes = self.engine.get(group(chain), RECORD_KEY);
            let bytes = bytes.ok_or_else(|| corrupt(what(), "its record is missing"))?;
            let record: LogRecord =
                decode_exact(&bytes).map_err(|error| undecodable(what(), &error))?;
            let last = self.engine.last_index(group(chain)).unwrap_or(0);
            if last.max(record.compacted_to) != record.last_index {
                let reason = format!("entries end at {last}, {} were written", record.last_index);
                return Err(corrupt(what(), reason));
            }
            let first = self.engine.first_index(group(chain));
            if let Some(first) = first.filter(|first| *first > record.compacted_to + 1) {
                let reason = format!("entries begin at {first}, not {}", record.compacted_to + 1);
                return Err(corrupt(what(), reason));
            }
            if first.is_some_and(|first| first <= record.compacted_to) {
                let index = record.compacted_to + 1;
                batch.add_command(group(chain), Command::Compact { index });
            }
            records.insert(chain, record);
        }
        self.write(&mut batch)?;
        Ok(records)
    }

    fn write(&self, batch: &mut LogBatch) -> Result<(), StorageFault> {
        self.engine.write(batch, true).map_err(|error| self.explain("write", &error))?;
        if let Some(fault) = self.file_state.permanent_fault() {
            return Err(fault);
        }
        self.file_state.clear_fault();
        Ok(())
    }

    fn read_entries(
        &self,
        chain: ChainId,
        record: &LogRecord,
    ) -> Result<Vec<LogEntry>, StorageFault> {
        let (begin, end) = (record.compacted_to + 1, record.last_index + 1);
        let found = on_own_thread("read the log", &self.path, || {
            let mut found = Vec::new();
            self.engine
                .fetch_entries_to::<LogEntries>(group(chain), begin, end, None, &mut found)
                .map_err(|error| raft_engine_fault(log_of(chain, &self.path), &error))?;
            Ok(found)
        })?;
        let mut entries = Vec::with_capacity(found.len());
        for (index, entry) in (begin..end).zip(found) {
            if entry.index != index {
                let reason = format!("entry {} stands in place of {index}", entry.index);
                return Err(corrupt(log_of(chain, &self.path), reason));
            }
            entries.push(from_protobuf(entry));
        }
        if entries.len() as u64 == end - begin {
            Ok(entries)
        } else {
            let reason = format!("{} entries of {} are left", entries.len(), end - begin);
            Err(corrupt(log_of(chain, &self.path), reason))
        }
    }

    /// The fault for a failed call: that of a file operation, if one caused it.
    fn explain(&self, verb: &str, error: &raft_engine::Error) -> StorageFault {
        let action = format!("{verb} the log in {}", self.path.display());
        self.file_state.take_fault().unwrap_or_else(|| raft_engine_fault(action, error))
    }
}

fn configuration(path: &Path, limits: LogLimits) -> Result<Config, StorageFault> {
    let dir = path.to_str().ok_or_else(|| StorageFault::Io {
        action: format!("open the log in {}", path.display()),
        reason: "the path is not UTF-8".to_owned(),
    })?;
    Ok(Config {
        dir: dir.to_owned(),
        // `LogFileHandle::truncate` refuses to drop synced entries.
        recovery_mode: RecoveryMode::TolerateTailCorruption,
        // The log is small, and one thread reads it in order, so nothing must be merged.
        recovery_threads: 1,
        // Signatures and hashes do not compress, and the log is short-lived.
        batch_compression_threshold: ReadableSize(0),
        target_file_size: ReadableSize(limits.file_bytes),
        purge_threshold: ReadableSize(limits.purge_bytes),
        // Writes into existing files need no new extents of the file system.
        enable_log_recycle: true,
        prefill_for_recycle: limits.prefill_bytes >= limits.file_bytes,
        prefill_limit: Some(ReadableSize(limits.prefill_bytes)),
        ..Config::default()
    })
}

/// Runs a call that reads entries on a thread of its own, for two reasons. The engine caches the
/// last block per thread, under a key that another engine in this process may use too. And it
/// panics on some damaged files, which must become a fault.
fn on_own_thread<T: Send>(
    doing: &str,
    path: &Path,
    call: impl FnOnce() -> Result<T, StorageFault> + Send,
) -> Result<T, StorageFault> {
    std::thread::scope(|scope| scope.spawn(call).join()).unwrap_or_else(|panic| {
        let reason = panic
            .downcast_ref::<String>()
            .map(String::as_str)
            .or_else(|| panic.downcast_ref::<&str>().copied())
            .unwrap_or("raft-engine panicked");
        Err(corrupt(format!("log in {} ({doing})", path.display()), reason))
    })
}

fn put_record(
    batch: &mut LogBatch,
    chain: ChainId,
    record: &LogRecord,
) -> Result<(), StorageFault> {
    batch
        .put(group(chain), RECORD_KEY.to_vec(), record.to_bytes())
        .map_err(|error| raft_engine_fault("write the log", &error))
}

fn log_of(chain: ChainId, path: &Path) -> String {
    format!("log of chain {chain} in {}", path.display())
}

fn group(chain: ChainId) -> u64 {
    u64::from(chain.get())
}

fn chain_of(group: u64) -> Result<ChainId, StorageFault> {
    u16::try_from(group)
        .map(ChainId::new)
        .map_err(|_| corrupt("log", format!("raft group {group} is no chain")))
}

/// Tells raft-engine the index of an entry.
struct LogEntries;

impl MessageExt for LogEntries {
    type Entry = Entry;

    fn index(entry: &Entry) -> u64 {
        entry.index
    }
}

fn to_protobuf(entry: LogEntry) -> Entry {
    let entry_type = match entry.kind {
        0 => EntryType::EntryNormal,
        1 => EntryType::EntryConfChange,
        _ => EntryType::EntryConfChangeV2,
    };
    Entry { entry_type, index: entry.index, term: entry.term, data: entry.data, ..Entry::default() }
}

fn from_protobuf(entry: Entry) -> LogEntry {
    let kind = match entry.entry_type {
        EntryType::EntryNormal => 0,
        EntryType::EntryConfChange => 1,
        EntryType::EntryConfChangeV2 => 2,
    };
    LogEntry { index: entry.index, term: entry.term, kind, data: entry.data }
}
