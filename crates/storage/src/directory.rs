//! A directory that only one process can use at a time.
//!
//! The lock is the kernel's advisory lock on a file (`flock`), so it always ends with the process.
//! raft-engine and RocksDB lock their own directories too. This lock is taken first, and its error
//! message is clearer.
//!
//! Another file has the format of the directory's content, as a decimal number. It is checked
//! before the engine reads anything.

use std::fs::{self, File, OpenOptions, TryLockError};
use std::io;
use std::path::{Path, PathBuf};

use tributary_files::{PUBLIC_MODE, create_directory};
use tributary_replica::store::StorageFault;

use crate::fault::io_fault;

const LOCK_FILE: &str = "lock";
pub(crate) const FORMAT_FILE: &str = "format";

/// A directory that exists and stays locked until this is dropped.
#[derive(Debug)]
pub struct LockedDirectory {
    path: PathBuf,
    lock: File,
}

impl LockedDirectory {
    /// Creates the directory if it is missing, locks it and checks its format. A directory without
    /// a format file is new and gets this format.
    ///
    /// # Errors
    /// [`StorageFault::InUse`], [`StorageFault::OtherFormat`], or [`StorageFault::Io`] if it cannot
    /// be created.
    pub fn hold(path: &Path, format: u32) -> Result<Self, StorageFault> {
        let failed = |error| io_fault(format!("open directory {}", path.display()), &error);
        create_directory(path).map_err(failed)?;
        let lock = OpenOptions::new()
            .create(true)
            .truncate(false)
            .write(true)
            .open(path.join(LOCK_FILE))
            .map_err(failed)?;
        match lock.try_lock() {
            Ok(()) => {
                check_format(path, format, failed)?;
                Ok(Self { path: path.to_owned(), lock })
            }
            Err(TryLockError::WouldBlock) => Err(StorageFault::InUse(path.display().to_string())),
            Err(TryLockError::Error(error)) => Err(failed(error)),
        }
    }

    pub fn path(&self) -> &Path {
        &self.path
    }
}

impl Drop for LockedDirectory {
    /// Unlocks explicitly. Closing the file is not enough: another thread may have forked a child
    /// that has not executed its program yet and still holds the lock.
    fn drop(&mut self) {
        // If this fails, the lock ends with the process.
        self.lock.unlock().ok();
    }
}

fn check_format(
    directory: &Path,
    format: u32,
    failed: impl Fn(io::Error) -> StorageFault,
) -> Result<(), StorageFault> {
    match fs::read(directory.join(FORMAT_FILE)) {
        Ok(content) if content == format!("{format}\n").into_bytes() => Ok(()),
        Ok(content) => Err(StorageFault::OtherFormat {
            directory: directory.display().to_string(),
            found: String::from_utf8_lossy(&content).trim().to_owned(),
            expected: format,
        }),
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            let path = directory.join(FORMAT_FILE);
            tributary_files::replace(&path, format!("{format}\n"), PUBLIC_MODE).map_err(failed)
        }
        Err(error) => Err(failed(error)),
    }
}
