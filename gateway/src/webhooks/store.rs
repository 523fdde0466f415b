//! The files of webhooks. Each webhook has a directory:
//!
//! | file | |
//! | --- | --- |
//! | `webhook.json` | never changes. The gateway that delivers has a lock on it |
//! | `progress.json` | the cursor after the last delivery, written only by that gateway |
//! | `replay.json` | a progress that a caller has ordered. That gateway renames it |
//! | `deliveries.jsonl`, `deliveries.old` | the log of attempts |

use std::fs::{self, DirBuilder, File, TryLockError};
use std::io::{self, ErrorKind, Write as _};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tributary_client::{EventFilter, TimeMs};
use utoipa::ToSchema;

use crate::limits::WEBHOOK_LOG_BYTES_MAX;

const WEBHOOK: &str = "webhook.json";
const PROGRESS: &str = "progress.json";
const REPLAY: &str = "replay.json";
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
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Progress {
    pub cursor: String,
    /// Failed attempts for the next event.
    pub failures: u32,
    /// The receiver has answered 410.
    pub is_disabled: bool,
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
        let gone = tempfile::tempdir_in(&self.0)?;
        tributary_files::rename(&files.directory, &gone.path().join(&files.id))?;
        gone.close()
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
            let Some(file) = if_found(File::open(files.directory.join(WEBHOOK)))? else { continue };
            match file.try_lock() {
                Ok(()) => locks.push(Lock { files, _file: file }),
                Err(TryLockError::WouldBlock) => {}
                Err(TryLockError::Error(error)) => return Err(error),
            }
        }
        Ok(locks)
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
