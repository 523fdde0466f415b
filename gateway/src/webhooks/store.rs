//! The files of webhooks. Each webhook has a directory:
//!
//! | file | |
//! | --- | --- |
//! | `webhook.json` | never changes. The gateway that delivers has a lock on it |
//! | `progress.json` | the cursor after the last delivery, written only by that gateway |
//! | `replay.json` | a progress that a caller has ordered. That gateway renames it |
//! | `replay-keys.json` | the idempotency keys of the latest replays |
//! | `deliveries.jsonl`, `deliveries.old` | the log of attempts |
//!
//! Beside these directories is `change.lock`. A request locks it to look for its idempotency key and
//! make its change. Gateways of other versions share the files, so readers ignore unknown fields.

use std::fs::{self, DirBuilder, File, TryLockError};
use std::io::{self, ErrorKind, Write as _};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::time::Instant;

use anyhow::Context as _;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tributary_client::{EventFilter, TimeMs};
use utoipa::ToSchema;

use super::keys::KeyUse;
use crate::limits::{WEBHOOK_LOCK_INTERVAL, WEBHOOK_LOG_BYTES_MAX};

const WEBHOOK: &str = "webhook.json";
const PROGRESS: &str = "progress.json";
const REPLAY: &str = "replay.json";
const REPLAY_KEYS: &str = "replay-keys.json";
const CHANGE_LOCK: &str = "change.lock";
const DELETED_PREFIX: &str = "deleted_";
const LOG: &str = "deliveries.jsonl";
const OLD_LOG: &str = "deliveries.old";
const ID_PREFIX: &str = "wh_";
const ID_BYTES: usize = 8;
/// The files have the secrets.
const PRIVATE_MODE: u32 = 0o700;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Webhook {
    pub url: String,
    pub secret: String,
    pub filter: EventFilter,
    pub created: TimeMs,
    /// The request that created it, if that had an idempotency key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub request: Option<KeyUse>,
    /// A receiver from release 0.2 knows only the events of payments.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub takes_notices: bool,
    /// It gets the events of clearing, and none of payments.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub clearing: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Progress {
    pub cursor: String,
    /// Failed attempts for the next event.
    pub failures: u32,
    /// The receiver has answered 410.
    pub is_disabled: bool,
    /// By the receiver's `Retry-After`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub paused_until: Option<TimeMs>,
}

/// One attempt.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Delivery {
    #[schema(format = DateTime)]
    pub time: String,
    /// The event's id, which is also the header `webhook-id`.
    pub event: String,
    /// From 1.
    pub attempt: u32,
    /// Of the reply. Only 2xx delivers.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub status: Option<u16>,
    /// Why there was no reply.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    pub milliseconds: u32,
    /// A replay with this as `after` begins with the event.
    pub before: String,
    /// A replay with this as `after` leaves the event out.
    pub cursor: String,
}

pub struct Store(PathBuf);

/// The directory of one webhook. Once that is deleted, its methods fail with `NotFound`.
#[derive(Debug, Clone)]
pub struct Files {
    pub id: String,
    directory: PathBuf,
}

/// While it exists, no other gateway delivers.
pub struct Lock {
    pub files: Files,
    _file: File,
}

/// While it exists, no other request creates a webhook or orders a replay.
pub struct ChangeLock<'a> {
    pub store: &'a Store,
    _file: File,
}

impl Store {
    pub fn open(directory: &Path) -> anyhow::Result<Self> {
        let made = DirBuilder::new().recursive(true).mode(PRIVATE_MODE).create(directory);
        made.with_context(|| format!("cannot create {}", directory.display()))?;
        Ok(Self(directory.to_owned()))
    }

    /// The directory appears with both files, or not at all.
    pub fn create(&self, webhook: &Webhook, progress: &Progress) -> io::Result<Files> {
        let id = format!("{ID_PREFIX}{}", hex::encode(rand::random::<[u8; ID_BYTES]>()));
        let outer = tempfile::tempdir_in(&self.0)?;
        let new = Files { directory: outer.path().join(&id), id };
        DirBuilder::new().mode(PRIVATE_MODE).create(&new.directory)?;
        new.write(WEBHOOK, webhook)?;
        new.write(PROGRESS, progress)?;
        let directory = self.0.join(&new.id);
        tributary_files::rename(&new.directory, &directory)?;
        Ok(Files { directory, ..new })
    }

    pub fn delete(&self, files: &Files) -> io::Result<()> {
        let gone = self.0.join(format!("{DELETED_PREFIX}{}", files.id));
        tributary_files::rename(&files.directory, &gone)?;
        self.remove_deleted();
        Ok(())
    }

    /// On NFS a directory cannot be removed while the gateway that delivers has a file in it open.
    /// A later call removes it.
    pub fn remove_deleted(&self) {
        let entries = fs::read_dir(&self.0).into_iter().flatten().flatten();
        for entry in entries {
            if entry.file_name().as_encoded_bytes().starts_with(DELETED_PREFIX.as_bytes())
                && let Err(error) = if_found(fs::remove_dir_all(entry.path()))
            {
                tracing::warn!("cannot remove {} yet: {error}", entry.path().display());
            }
        }
    }

    /// `None` if another request still has the lock at the deadline.
    pub fn lock_changes(&self, deadline: Instant) -> io::Result<Option<ChangeLock<'_>>> {
        loop {
            match try_lock(&self.0.join(CHANGE_LOCK), true)? {
                None if Instant::now() < deadline => std::thread::sleep(WEBHOOK_LOCK_INTERVAL),
                locked => return Ok(locked.map(|file| ChangeLock { store: self, _file: file })),
            }
        }
    }

    /// `None` if the text is no id.
    pub fn files(&self, id: &str) -> Option<Files> {
        let digits = id.strip_prefix(ID_PREFIX)?;
        let is_id = digits.len() == 2 * ID_BYTES && digits.bytes().all(|it| it.is_ascii_hexdigit());
        is_id.then(|| Files { id: id.to_owned(), directory: self.0.join(id) })
    }

    pub fn all(&self) -> io::Result<Vec<Files>> {
        let mut all = Vec::new();
        for entry in fs::read_dir(&self.0)? {
            all.extend(entry?.file_name().to_str().and_then(|name| self.files(name)));
        }
        Ok(all)
    }

    pub fn lock_free_ones(&self) -> io::Result<Vec<Lock>> {
        let mut locks = Vec::new();
        for files in self.all()? {
            match if_found(try_lock(&files.directory.join(WEBHOOK), false)) {
                Ok(file) => locks.extend(file.flatten().map(|file| Lock { files, _file: file })),
                Err(error) => tracing::error!("webhook {} stands: cannot lock: {error}", files.id),
            }
        }
        Ok(locks)
    }
}

/// `None` if it is locked. NFS gives an exclusive lock only on a file that is open for writing.
fn try_lock(path: &Path, may_create: bool) -> io::Result<Option<File>> {
    let file =
        File::options().read(true).write(true).create(may_create).truncate(false).open(path)?;
    match file.try_lock() {
        Ok(()) => Ok(Some(file)),
        Err(TryLockError::WouldBlock) => Ok(None),
        Err(TryLockError::Error(error)) => Err(error),
    }
}

impl Files {
    pub fn webhook(&self) -> io::Result<Webhook> {
        self.read(WEBHOOK)
    }

    /// That of a replay as soon as it is ordered.
    pub fn progress(&self) -> io::Result<Progress> {
        if_found(self.read(REPLAY))?.map_or_else(|| self.read(PROGRESS), Ok)
    }

    pub fn order_replay(&self, progress: &Progress) -> io::Result<()> {
        self.write(REPLAY, progress)
    }

    /// Newest first.
    pub fn replay_keys(&self) -> io::Result<Vec<KeyUse>> {
        Ok(if_found(self.read(REPLAY_KEYS))?.unwrap_or_default())
    }

    pub fn save_replay_keys(&self, keys: &[KeyUse]) -> io::Result<()> {
        self.write(REPLAY_KEYS, &keys)
    }

    /// Whether the webhook was deleted, or a replay was ordered.
    pub fn has_order(&self) -> bool {
        self.directory.join(REPLAY).exists() || !self.exists()
    }

    pub fn exists(&self) -> bool {
        self.directory.exists()
    }

    /// Newest first. A line that a crash has cut off is left out.
    pub fn deliveries(&self, count: usize) -> io::Result<Vec<Delivery>> {
        let mut found = Vec::new();
        for name in [LOG, OLD_LOG] {
            if found.len() < count {
                let bytes = if_found(fs::read(self.directory.join(name)))?.unwrap_or_default();
                let lines = bytes.rsplit(|byte| *byte == b'\n');
                let read = lines.filter_map(|line| serde_json::from_slice::<Delivery>(line).ok());
                found.extend(read.take(count - found.len()));
            }
        }
        Ok(found)
    }

    fn read<T: DeserializeOwned>(&self, name: &str) -> io::Result<T> {
        Ok(serde_json::from_slice(&fs::read(self.directory.join(name))?)?)
    }

    fn write(&self, name: &str, value: &impl Serialize) -> io::Result<()> {
        let (path, content) = (self.directory.join(name), serde_json::to_vec(value)?);
        tributary_files::replace(&path, content, tributary_files::PRIVATE_MODE)
    }
}

impl Lock {
    /// The progress to go on from, which is that of a replay if one is ordered.
    pub fn take_progress(&self) -> io::Result<Progress> {
        let directory = &self.files.directory;
        if_found(fs::rename(directory.join(REPLAY), directory.join(PROGRESS)))?;
        self.files.read(PROGRESS)
    }

    pub fn save(&self, progress: &Progress) -> io::Result<()> {
        self.files.write(PROGRESS, progress)
    }

    pub fn log(&self, delivery: &Delivery) -> io::Result<()> {
        let path = self.files.directory.join(LOG);
        let mut file = File::options().append(true).create(true).open(&path)?;
        // The line break comes first, in case a crash has cut off the last line.
        file.write_all(format!("\n{}", serde_json::to_string(delivery)?).as_bytes())?;
        if file.metadata()?.len() >= WEBHOOK_LOG_BYTES_MAX {
            fs::rename(path, self.files.directory.join(OLD_LOG))?;
        }
        Ok(())
    }
}

pub fn if_found<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        result => result.map(Some),
    }
}

#[cfg(test)]
mod tests {
    use rustix::fs::{OFlags, fcntl_getfl};

    use super::*;

    #[test]
    fn locks_are_on_files_open_for_writing_and_exclude_those_of_older_gateways() {
        let directory = tempfile::tempdir().unwrap();
        let store = Store::open(directory.path()).unwrap();
        let text = r#"{"url":"u","secret":"s","filter":{"account":null,"chain":null},"created":7}"#;
        let files = store.create(&serde_json::from_str(text).unwrap(), &Progress::default());
        let path = files.unwrap().directory.join(WEBHOOK);
        let older = File::open(&path).unwrap();
        older.try_lock().unwrap();
        assert!(store.lock_free_ones().unwrap().is_empty());
        older.unlock().unwrap();
        let locks = store.lock_free_ones().unwrap();
        assert!(matches!(older.try_lock(), Err(TryLockError::WouldBlock)));
        assert_eq!(fs::read_to_string(path).unwrap(), text);

        let change = store.lock_changes(Instant::now()).unwrap().unwrap();
        assert!(store.lock_changes(Instant::now()).unwrap().is_none());
        for file in [&locks[0]._file, &change._file] {
            assert!(fcntl_getfl(file).unwrap().contains(OFlags::RDWR));
        }
        store.delete(&locks[0].files).unwrap();
        assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 1);
    }
}
