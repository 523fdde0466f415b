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
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};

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
    format: Mutex<u32>,
}

impl LockedDirectory {
    /// Creates the directory if it is missing, locks it and checks its format. A directory without
    /// a format file is new and gets this format.
    ///
    /// # Errors
    /// [`StorageFault::InUse`], [`StorageFault::OtherFormat`], or [`StorageFault::Io`] if it cannot
    /// be created.
    pub fn hold(path: &Path, format: u32) -> Result<Self, StorageFault> {
        Self::hold_any(path, format..=format)
    }

    /// As [`LockedDirectory::hold`]. A new directory gets the first of the formats.
    pub(crate) fn hold_any(
        path: &Path,
        formats: RangeInclusive<u32>,
    ) -> Result<Self, StorageFault> {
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
                let format = check_format(path, formats, failed)?.into();
                Ok(Self { path: path.to_owned(), lock, format })
            }
            Err(TryLockError::WouldBlock) => Err(StorageFault::InUse(path.display().to_string())),
            Err(TryLockError::Error(error)) => Err(failed(error)),
        }
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    pub(crate) fn format(&self) -> u32 {
        *self.lock_format()
    }

    /// The new format is durable when this returns.
    pub(crate) fn set_format(&self, format: u32) -> Result<(), StorageFault> {
        let mut present = self.lock_format();
        if *present != format {
            let action = || format!("change the format of {}", self.path.display());
            write_format(&self.path, format).map_err(|error| io_fault(action(), &error))?;
            *present = format;
        }
        Ok(())
    }

    fn lock_format(&self) -> MutexGuard<'_, u32> {
        self.format.lock().unwrap_or_else(PoisonError::into_inner)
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
    mut formats: RangeInclusive<u32>,
    failed: impl Fn(io::Error) -> StorageFault,
) -> Result<u32, StorageFault> {
    let first = *formats.start();
    match fs::read(directory.join(FORMAT_FILE)) {
        Ok(content) => {
            let known = formats.find(|format| content == format!("{format}\n").into_bytes());
            known.ok_or_else(|| StorageFault::OtherFormat {
                directory: directory.display().to_string(),
                found: String::from_utf8_lossy(&content).trim().to_owned(),
                expected: first,
            })
        }
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            write_format(directory, first).map(|()| first).map_err(failed)
        }
        Err(error) => Err(failed(error)),
    }
}

fn write_format(directory: &Path, format: u32) -> io::Result<()> {
    tributary_files::replace(&directory.join(FORMAT_FILE), format!("{format}\n"), PUBLIC_MODE)
}
