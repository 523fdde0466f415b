//! raft-engine's file system, with five additions.
//!
//! - Each sync advances the synced mark (`mark.rs`).
//! - During recovery, raft-engine truncates a file at the first wrong checksum, whatever follows.
//!   This is refused unless the file is the newest of its queue and the checksum is after the mark:
//!   a crash can damage only these bytes.
//! - raft-engine panics when a sync fails. Here the caller gets the fault, and it is permanent:
//!   after a failed sync, the content on disk is unknown, so no later write may be acknowledged.
//! - Space for small writes is filled with zeros, not only reserved. A sync then takes about half
//!   the time, because the file system's journal need not mark the blocks as written.
//! - Writes bypass the page cache if the file system allows it (`direct_io.rs`).

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, ErrorKind, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use raft_engine::env::{DefaultFileSystem, FileSystem, Handle, Permission, WriteExt};
use rustix::fs::{Advice, fadvise};
use tributary_replica::store::StorageFault;

use super::listing::{LogFileName, check_against_mark, list};
use super::mark::{Position, Queue, SyncedMark};
use crate::direct_io::DirectWriter;
use crate::fault::{corrupt, io_fault};

type PlainHandle = <DefaultFileSystem as FileSystem>::Handle;
type PlainReader = <DefaultFileSystem as FileSystem>::Reader;
type PlainWriter = <DefaultFileSystem as FileSystem>::Writer;

/// Size of a log file's header in format version 2: 53 bytes of magic string and two numbers. A
/// file of this size has no entries.
const FILE_HEADER_BYTES: u64 = 53 + 8 + 8;

/// Space is filled with zeros only after writes up to this size. The zeros of one allocation then
/// suffice for more than a hundred writes.
const FILL_WRITE_BYTES_MAX: u64 = 16 << 10;
/// Most zeros that one call writes.
const FILL_BYTES: usize = 256 << 10;

/// The state that all open files of a log share.
pub(super) struct LogFileState {
    mark: Mutex<SyncedMark>,
    /// For each queue, the number of its last file when the log was opened.
    newest: [u64; 2],
    /// Size of the last write.
    write_bytes: AtomicU64,
    faults: Mutex<Faults>,
}

#[derive(Default)]
struct Faults {
    /// The last failed operation. The engine may have recovered from it.
    last: Option<StorageFault>,
    /// Action and reason of a fault after which no write may be acknowledged.
    permanent: Option<(String, String)>,
}

impl LogFileState {
    /// Checks the files of a log against its synced mark, before the engine opens them.
    ///
    /// # Errors
    /// [`StorageFault`] if the mark is unreadable, or if synced bytes are missing.
    pub(super) fn new(mark: &Path, engine: &Path) -> Result<Self, StorageFault> {
        let found = list(engine).map_err(|error| {
            io_fault(format!("list log directory {}", engine.display()), &error)
        })?;
        let mark = SyncedMark::open(mark, found.iter().all(BTreeMap::is_empty))?;
        let mut newest = [0; 2];
        for queue in [Queue::Append, Queue::Rewrite] {
            let files = &found[queue as usize];
            newest[queue as usize] = files.last_key_value().map_or(0, |(sequence, _)| *sequence);
            check_against_mark(engine, files, newest[queue as usize], mark.position(queue))?;
        }
        Ok(Self {
            mark: Mutex::new(mark),
            newest,
            write_bytes: AtomicU64::new(0),
            faults: Mutex::default(),
        })
    }

    /// The fault that explains a failed call of the engine, if a file caused it.
    pub(super) fn take_fault(&self) -> Option<StorageFault> {
        let last = self.lock_faults().last.take();
        self.permanent_fault().or(last)
    }

    /// The fault after which no write may be acknowledged, if there was one.
    pub(super) fn permanent_fault(&self) -> Option<StorageFault> {
        let (action, reason) = self.lock_faults().permanent.clone()?;
        Some(StorageFault::Io { action, reason })
    }

    /// Fails if a sync has failed. Then no file may be deleted, because its replacement may be
    /// lost.
    fn check_synced(&self) -> io::Result<()> {
        self.permanent_fault().map_or(Ok(()), |fault| Err(io::Error::other(fault.to_string())))
    }

    /// Clears the last fault after the engine has recovered from it.
    pub(super) fn clear_fault(&self) {
        self.lock_faults().last = None;
    }

    /// Whether a file was the last one of its queue when the log was opened.
    fn is_newest(&self, path: &Path) -> bool {
        let name = LogFileName::parse(path);
        name.is_some_and(|name| name.sequence == self.newest[name.queue as usize])
    }

    fn set_fault(&self, fault: StorageFault) {
        self.lock_faults().last = Some(fault);
    }

    fn set_permanent_fault(&self, fault: &StorageFault) {
        let (action, reason) = match fault {
            StorageFault::Io { action, reason } => (action.clone(), reason.clone()),
            other => ("sync the log".to_owned(), other.to_string()),
        };
        self.lock_faults().permanent.get_or_insert((action, reason));
    }

    fn lock_mark(&self) -> MutexGuard<'_, SyncedMark> {
        self.mark.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn lock_faults(&self) -> MutexGuard<'_, Faults> {
        self.faults.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Removes a file from the page cache. After a failed sync, the cache has bytes that are not on
/// disk but count as synced.
fn drop_page_cache(path: &Path) -> io::Result<()> {
    let file = fs::File::open(path)?;
    file.sync_data()?;
    Ok(fadvise(&file, 0, None, Advice::DontNeed)?)
}

/// The file system for raft-engine.
pub(super) struct LogFileSystem {
    plain: DefaultFileSystem,
    state: Arc<LogFileState>,
}

impl LogFileSystem {
    pub(super) fn new(state: Arc<LogFileState>) -> Self {
        Self { plain: DefaultFileSystem, state }
    }

    fn handle_of(&self, path: &Path, handle: io::Result<PlainHandle>) -> io::Result<LogFileHandle> {
        let plain = Arc::new(self.record_error(path, "open", handle)?);
        let name = LogFileName::parse(path);
        let state = Arc::clone(&self.state);
        Ok(LogFileHandle { plain, name, path: path.to_owned(), written: AtomicU64::new(0), state })
    }

    fn record_error<T>(&self, path: &Path, verb: &str, result: io::Result<T>) -> io::Result<T> {
        result.inspect_err(|error| self.state.set_fault(file_fault(path, verb, error)))
    }
}

impl FileSystem for LogFileSystem {
    type Handle = LogFileHandle;
    type Reader = PlainReader;
    type Writer = LogFileWriter;

    fn create<P: AsRef<Path>>(&self, path: P) -> io::Result<LogFileHandle> {
        self.handle_of(path.as_ref(), self.plain.create(path.as_ref()))
    }

    fn open<P: AsRef<Path>>(&self, path: P, permission: Permission) -> io::Result<LogFileHandle> {
        let path = path.as_ref();
        if self.state.is_newest(path) {
            self.record_error(path, "sync", drop_page_cache(path))?;
        }
        self.handle_of(path, self.plain.open(path, permission))
    }

    fn delete<P: AsRef<Path>>(&self, path: P) -> io::Result<()> {
        self.state.check_synced()?;
        self.record_error(path.as_ref(), "delete", self.plain.delete(path.as_ref()))
    }

    fn rename<P: AsRef<Path>>(&self, from: P, to: P) -> io::Result<()> {
        self.state.check_synced()?;
        self.record_error(from.as_ref(), "rename", self.plain.rename(from.as_ref(), to.as_ref()))
    }

    fn new_reader(&self, handle: Arc<LogFileHandle>) -> io::Result<PlainReader> {
        self.plain.new_reader(Arc::clone(&handle.plain))
    }

    fn new_writer(&self, handle: Arc<LogFileHandle>) -> io::Result<LogFileWriter> {
        let plain = self.plain.new_writer(Arc::clone(&handle.plain))?;
        let direct_io =
            self.record_error(&handle.path, "open", DirectWriter::open(&handle.path))?;
        Ok(LogFileWriter { plain, direct_io, handle, position: 0 })
    }
}

/// An open log file.
pub(super) struct LogFileHandle {
    plain: Arc<PlainHandle>,
    name: Option<LogFileName>,
    path: PathBuf,
    /// Offset after the last written byte.
    written: AtomicU64,
    state: Arc<LogFileState>,
}

impl Handle for LogFileHandle {
    /// Only recovery calls this, to drop entries that a crash left incomplete.
    fn truncate(&self, offset: usize) -> io::Result<()> {
        if let Some(LogFileName { queue, sequence }) = self.name {
            let cut = Position { sequence, bytes: offset as u64 };
            let synced = self.state.lock_mark().position(queue);
            if sequence != self.state.newest[queue as usize] || cut < synced {
                let what = format!("log file {}", self.path.display());
                let reason = format!("wrong checksum at byte {offset}, in what was synced");
                self.state.set_fault(corrupt(what, reason));
                return Err(io::Error::other("synced log entries would be dropped"));
            }
        }
        self.plain.truncate(offset)
    }

    fn file_size(&self) -> io::Result<usize> {
        self.plain.file_size()
    }

    fn sync(&self) -> io::Result<()> {
        let bytes = self.written.load(Ordering::Acquire);
        match self.plain.sync() {
            // This sync does not bring back what an earlier one has lost.
            Ok(()) if self.state.permanent_fault().is_some() => {}
            Err(error) => self.state.set_permanent_fault(&file_fault(&self.path, "sync", &error)),
            Ok(()) => {
                if let Some(LogFileName { queue, sequence }) = self.name
                    && bytes > FILE_HEADER_BYTES
                {
                    let synced = Position { sequence, bytes };
                    if let Err(fault) = self.state.lock_mark().advance(queue, synced) {
                        self.state.set_permanent_fault(&fault);
                    }
                }
            }
        }
        Ok(())
    }
}

/// Writes one log file.
pub(super) struct LogFileWriter {
    plain: PlainWriter,
    /// Used instead of `plain` if present.
    direct_io: Option<DirectWriter>,
    handle: Arc<LogFileHandle>,
    position: u64,
}

impl LogFileWriter {
    /// Fills a range of the file with zeros. The position stays the same.
    fn fill(&mut self, offset: usize, size: usize) -> io::Result<()> {
        if let Some(direct_io) = &mut self.direct_io {
            return direct_io.fill(offset as u64, (offset + size) as u64);
        }
        self.plain.seek(SeekFrom::Start(offset as u64))?;
        let zeros = vec![0; size.min(FILL_BYTES)];
        let mut left = size;
        let mut filled = Ok(());
        while left > 0 && filled.is_ok() {
            let count = left.min(zeros.len());
            filled = self.plain.write_all(&zeros[..count]);
            left -= count;
        }
        self.plain.seek(SeekFrom::Start(self.position))?;
        filled
    }

    fn set_length(&mut self, length: usize) {
        if let Some(direct_io) = &mut self.direct_io {
            direct_io.set_length(length as u64);
        }
    }

    fn record_error<T>(&self, verb: &str, result: io::Result<T>) -> io::Result<T> {
        let path = &self.handle.path;
        result.inspect_err(|error| self.handle.state.set_fault(file_fault(path, verb, error)))
    }
}

impl Write for LogFileWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let result = match &mut self.direct_io {
            Some(direct_io) => direct_io.write(self.position, bytes).map_err(as_raft_engine_error),
            None => self.plain.write(bytes),
        };
        let count = self.record_error("write", result)?;
        self.handle.state.write_bytes.store(bytes.len() as u64, Ordering::Relaxed);
        self.position += count as u64;
        self.handle.written.store(self.position, Ordering::Release);
        Ok(count)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.plain.flush()
    }
}

impl Seek for LogFileWriter {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        self.position = self.plain.seek(to)?;
        Ok(self.position)
    }
}

impl WriteExt for LogFileWriter {
    fn truncate(&mut self, offset: usize) -> io::Result<()> {
        let result = self.plain.truncate(offset);
        self.record_error("truncate", result)?;
        self.set_length(offset);
        self.position = offset as u64;
        self.handle.written.store(self.position, Ordering::Release);
        Ok(())
    }

    fn allocate(&mut self, offset: usize, size: usize) -> io::Result<()> {
        let small = self.handle.state.write_bytes.load(Ordering::Relaxed) <= FILL_WRITE_BYTES_MAX;
        let result =
            if small { self.fill(offset, size) } else { self.plain.allocate(offset, size) };
        self.record_error("allocate", result)?;
        self.set_length(offset + size);
        Ok(())
    }
}

/// raft-engine 0.4.2 recognises a full disk only by the text of its own file layer. Then it
/// continues in a file that it keeps for reuse, if there is one.
fn as_raft_engine_error(error: io::Error) -> io::Error {
    if error.kind() == ErrorKind::StorageFull {
        io::Error::new(ErrorKind::StorageFull, "nospace")
    } else {
        error
    }
}

/// raft-engine's file layer replaces the system's error text by a short word, so the reason is the
/// kind of the error.
fn file_fault(path: &Path, verb: &str, error: &io::Error) -> StorageFault {
    StorageFault::Io {
        action: format!("{verb} {}", path.display()),
        reason: error.kind().to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn raft_engine_recognises_a_full_disk() {
        let full = as_raft_engine_error(io::Error::from(rustix::io::Errno::NOSPC));
        assert_eq!((full.kind(), full.to_string().as_str()), (ErrorKind::StorageFull, "nospace"));
        let other = as_raft_engine_error(io::Error::from(rustix::io::Errno::IO));
        assert_eq!(other.raw_os_error(), Some(rustix::io::Errno::IO.raw_os_error()));
    }

    #[test]
    fn a_failed_sync_is_a_fault_for_good() {
        let directory = tempfile::tempdir().unwrap();
        let state = LogFileState::new(&directory.path().join("synced"), directory.path()).unwrap();
        let state = Arc::new(state);
        let files = LogFileSystem::new(Arc::clone(&state));
        // A device that cannot be synced.
        let handle = files.open("/dev/null", Permission::ReadWrite).unwrap();
        handle.sync().unwrap();
        state.clear_fault();
        for _ in 0..2 {
            let fault = state.permanent_fault().unwrap().to_string();
            assert_eq!(fault, "sync /dev/null: invalid input parameter");
        }
    }
}
