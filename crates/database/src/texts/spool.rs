//! Keeps the texts of references in local files until the database has them.
//!
//! A file has one JSON array on each line. Its writer holds a lock on it. Any process may store and
//! delete a file that has no lock, so the next one takes over from a process that was killed.

use std::fs::{self, File, Permissions, TryLockError};
use std::io::{self, ErrorKind, Read as _, Write as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tributary_types::{AccountId, TimeMs};

use super::{ReferenceKey, ReferenceText};
use crate::{Database, Error, Result};

/// Of all files together.
pub const SPOOL_BYTES_MAX: u64 = 1 << 30;
/// A file ends with the write that brings it to this size.
const FILE_BYTES: u64 = 1 << 20;
const EXTENSION: &str = "references";
/// A younger empty file may be one whose writer is about to lock it.
const EMPTY_FILE_AGE_MAX: Duration = Duration::from_secs(3_600);

/// `account`, `other` if it differs, the reference, the time and the text.
type Line<T> = (AccountId, Option<AccountId>, u128, u64, T);

pub struct Spool {
    database: Database,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// With its size.
    open: Option<(File, u64)>,
    bytes: u64,
}

impl Spool {
    pub fn new(database: Database) -> Self {
        Self { database, state: Mutex::default() }
    }

    /// The size of the files that wait.
    pub fn bytes(&self) -> u64 {
        self.state().bytes
    }

    /// After this the texts survive the end of the process. It does not wait for the disk.
    pub fn append(&self, texts: &[ReferenceText]) -> io::Result<()> {
        let mut lines = Vec::new();
        for ReferenceText { key, text, sent } in texts {
            let other = (key.other != key.account).then_some(key.other);
            let line: Line<&str> =
                (key.account, other, u128::from_be_bytes(key.reference), sent.get(), text);
            serde_json::to_writer(&mut lines, &line)?;
            lines.push(b'\n');
        }
        let (mut state, length) = (self.state(), lines.len() as u64);
        if state.bytes + length > SPOOL_BYTES_MAX {
            return Err(io::Error::other(format!("{SPOOL_BYTES_MAX} bytes of texts wait already")));
        }
        // After a failed write the file stays closed, so only its last line can be cut off.
        let (mut file, size) = match state.open.take() {
            Some(open) => open,
            None => (self.create_file()?, 0),
        };
        file.write_all(&lines)?;
        state.bytes += length;
        state.open = (size + length < FILE_BYTES).then_some((file, size + length));
        Ok(())
    }

    /// Stores all that this process has appended, and all that others have left behind.
    pub async fn drain(&self) -> Result<()> {
        let files = Self::on_disk(self.database.folder(), list).await?;
        self.state().bytes = files.iter().map(|it| it.1).sum();
        if files.is_empty() {
            return Ok(());
        }
        // During an outage the open file goes on growing, instead of a new one for each attempt.
        self.database.check().await?;
        self.state().open = None;
        // A file that cannot be read or deleted must not hold up the others.
        let mut result = Ok(());
        for (path, size) in files {
            match Self::on_disk(&path, read).await {
                Ok(Some(texts)) => {
                    self.database.store_references(texts).await?;
                    result = result.and(Self::on_disk(&path, |path| fs::remove_file(path)).await);
                    let mut state = self.state();
                    state.bytes = state.bytes.saturating_sub(size);
                }
                unread => result = result.and(unread.map(drop)),
            }
        }
        result
    }

    fn create_file(&self) -> io::Result<File> {
        self.database.create_folder().map_err(io::Error::other)?;
        let name = format!("{:032x}.{EXTENSION}", rand::random::<u128>());
        let file = File::create_new(self.database.folder().join(name))?;
        // The folder is private. Its owner must be able to read what a command of root has left.
        file.set_permissions(Permissions::from_mode(0o644))?;
        file.lock().map(|()| file)
    }

    /// A missing file gives the default: another process has stored it.
    async fn on_disk<T: Default + Send + 'static>(
        path: &Path,
        work: fn(&Path) -> io::Result<T>,
    ) -> Result<T> {
        let owned = path.to_owned();
        let result = tokio::task::spawn_blocking(move || work(&owned)).await;
        match result.unwrap_or_else(|error| Err(error.into())) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(T::default()),
            result => result.map_err(|error| Error::Failed(format!("{}: {error}", path.display()))),
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Each with its size.
fn list(folder: &Path) -> io::Result<Vec<(PathBuf, u64)>> {
    let mut files = Vec::new();
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        if path.extension().is_none_or(|it| it != EXTENSION) {
            continue;
        }
        let facts = match path.metadata() {
            Err(error) if error.kind() == ErrorKind::NotFound => continue,
            facts => facts?,
        };
        if facts.len() > 0 || facts.modified()?.elapsed().is_ok_and(|it| it > EMPTY_FILE_AGE_MAX) {
            files.push((path, facts.len()));
        }
    }
    Ok(files)
}

/// `None` while its writer has it open.
fn read(path: &Path) -> io::Result<Option<Vec<ReferenceText>>> {
    let (mut file, mut bytes) = (File::open(path)?, Vec::new());
    match file.try_lock_shared() {
        Ok(()) => file.read_to_end(&mut bytes)?,
        Err(TryLockError::WouldBlock) => return Ok(None),
        Err(TryLockError::Error(error)) => return Err(error),
    };
    let mut texts = Vec::new();
    for line in bytes.split_inclusive(|byte| *byte == b'\n') {
        // The parser's message could quote the text, which no log may have.
        let Ok((account, other, reference, sent, text)) =
            serde_json::from_slice::<Line<String>>(line)
        else {
            tracing::warn!("{} has a damaged line, which is left out", path.display());
            continue;
        };
        let key = ReferenceKey {
            account,
            reference: reference.to_be_bytes(),
            other: other.unwrap_or(account),
        };
        texts.push(ReferenceText { key, text, sent: TimeMs::new(sent) });
    }
    Ok(Some(texts))
}
