//! Keeps the texts of references in local files until the database has them.
//!
//! A file has one JSON array on each line. Its writer holds a lock on it. Any process may store and
//! delete a file that has no lock, so the next one takes over from a process that was killed.
//!
//! A file's name begins with the time of its first text. So the folder tells from when on texts may be
//! missing in the database. With PostgreSQL, gateways report that time for those on other machines.

use std::fs::{self, File, Permissions, TryLockError};
use std::io::{self, ErrorKind, Read as _, Write as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::OnceCell;
use tributary_types::{AccountId, TimeMs};

use super::{ReferenceKey, ReferenceText};
use crate::sql::sql;
use crate::{Database, Error, Result};

/// Of all files together.
pub const SPOOL_BYTES_MAX: u64 = 1 << 30;
/// A file ends with the write that brings it to this size.
const FILE_BYTES: u64 = 1 << 20;
/// So many files are sorted together, so that more of their texts share a page of the table.
const GROUP_FILES_MAX: usize = 8;
const EXTENSION: &str = "references";
/// A younger empty file may be one whose writer is about to lock it.
const EMPTY_FILE_AGE_MAX: Duration = Duration::from_secs(3_600);
const ID_FILE: &str = "spool-id";
/// A folder whose gateways have been silent for so long counts as lost.
const SILENCE_MS_MAX: u32 = 24 * 3_600 * 1_000;

/// `account`, `other` if it differs, the reference, the time and the text.
type Line<T> = (AccountId, Option<AccountId>, u128, u64, T);

pub struct Spool {
    database: Database,
    state: Mutex<State>,
    id: OnceCell<String>,
}

#[derive(Default)]
struct State {
    /// With its size.
    open: Option<(File, u64)>,
    bytes: u64,
}

impl Spool {
    pub fn new(database: Database) -> Self {
        Self { database, state: Mutex::default(), id: OnceCell::new() }
    }

    /// The size of the files that wait.
    pub fn bytes(&self) -> u64 {
        self.state().bytes
    }

    /// After this the texts survive the end of the process. It does not wait for the disk.
    pub fn append(&self, texts: &[ReferenceText]) -> io::Result<()> {
        let Some(first) = texts.first() else { return Ok(()) };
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
            None => (self.create_file(first.sent)?, 0),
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
        for group in files.chunks(GROUP_FILES_MAX) {
            let (mut texts, mut taken) = (Vec::new(), Vec::new());
            for (path, size) in group {
                match Self::on_disk(path, read).await {
                    Ok(Some(more)) => {
                        texts.extend(more);
                        taken.push((path, *size));
                    }
                    unread => result = result.and(unread.map(drop)),
                }
            }
            self.database.store_references(texts).await?;
            for (path, size) in taken {
                result = result.and(Self::on_disk(path, |path| fs::remove_file(path)).await);
                let mut state = self.state();
                state.bytes = state.bytes.saturating_sub(size);
            }
        }
        result
    }

    /// The time from which on texts may still wait, in this folder or another. `None` if none can.
    pub async fn waiting_since(&self) -> Result<Option<TimeMs>> {
        let here = self.oldest_file().await?;
        if !self.database.is_postgres() {
            return Ok(here);
        }
        let id = self.id().await?;
        let query = sql!("SELECT stored_until FROM spools WHERE id <> ? ORDER BY 1 LIMIT 1", id);
        let row = self.database.row(query).await?;
        let elsewhere = row.map(|row| row.get::<TimeMs>(0)).transpose()?;
        Ok(here.into_iter().chain(elsewhere).min())
    }

    /// Tells gateways with other folders how far the texts of this one are stored.
    pub async fn report(&self, now: TimeMs) -> Result<()> {
        let database = &self.database;
        if !database.is_postgres() {
            return Ok(());
        }
        let (id, until) = (self.id().await?, self.oldest_file().await?.unwrap_or(now));
        let report =
            sql!("INSERT INTO spools VALUES (?, ?,", id, until).and(database.clock()).and(sql!(
                ") ON CONFLICT (id) DO UPDATE \
             SET stored_until = excluded.stored_until, reported = excluded.reported"
            ));
        database.execute(report).await?;
        let forget = sql!("DELETE FROM spools WHERE reported + ? <", SILENCE_MS_MAX);
        database.execute(forget.and(database.clock())).await.map(drop)
    }

    async fn oldest_file(&self) -> Result<Option<TimeMs>> {
        let files = Self::on_disk(self.database.folder(), list).await?;
        Ok(files.iter().map(|it| time_in_name(&it.0).unwrap_or_default()).min())
    }

    async fn id(&self) -> Result<&String> {
        let read = || async {
            let (folder, path) = (self.database.folder(), self.database.folder().join(ID_FILE));
            self.database.create_folder()?;
            crate::folder::create_file(&path, folder)?;
            Self::on_disk(&path, read_or_create_id).await
        };
        self.id.get_or_try_init(read).await
    }

    fn create_file(&self, time: TimeMs) -> io::Result<File> {
        self.database.create_folder().map_err(io::Error::other)?;
        let name = format!("{:015}-{:032x}.{EXTENSION}", time.get(), rand::random::<u128>());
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

fn read_or_create_id(path: &Path) -> io::Result<String> {
    let mut file = File::options().read(true).append(true).open(path)?;
    file.lock()?;
    let mut id = io::read_to_string(&file)?;
    if id.is_empty() {
        id = format!("{:032x}", rand::random::<u128>());
        file.write_all(id.as_bytes())?;
    }
    Ok(id)
}

fn time_in_name(path: &Path) -> Option<TimeMs> {
    path.file_name()?.to_str()?.split_once('-')?.0.parse().ok().map(TimeMs::new)
}

/// Each with its size, oldest first.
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
    files.sort_unstable();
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
