//! The directory through which gateways on SQLite share webhooks. Each webhook has a folder:
//!
//! | file | |
//! | --- | --- |
//! | `webhook.json` | the first definition. The gateway that delivers has a lock on it |
//! | `changed.json` | a later definition. To replace the first would end that lock |
//! | `progress.json` | the cursor after the last delivery, written only by that gateway |
//! | `replay.json` | a progress that a caller has ordered. That gateway renames it |
//! | `replay-keys.json` | the idempotency keys of the latest replays |
//! | `deliveries.jsonl`, `deliveries.old` | the log of attempts |
//!
//! A folder's name is the webhook's id. A gateway of release 0.2 sees no folder with a prefix before
//! the id, and stops delivering when a folder gets one.

use std::collections::BTreeSet;
use std::fs::{self, DirBuilder, File, TryLockError};
use std::io::{self, ErrorKind, Write as _};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::time::Instant;

use serde::Serialize;
use serde::de::DeserializeOwned;
use tributary_files::if_found;

use super::model::{Definition, Delivery, Progress, Stored, is_id};
use crate::limits::{WEBHOOK_LOCK_INTERVAL, WEBHOOK_LOG_BYTES_MAX};

const WEBHOOK: &str = "webhook.json";
const CHANGED: &str = "changed.json";
const PROGRESS: &str = "progress.json";
const REPLAY: &str = "replay.json";
const REPLAY_KEYS: &str = "replay-keys.json";
const LOG: &str = "deliveries.jsonl";
const OLD_LOG: &str = "deliveries.old";
const CHANGE_LOCK: &str = "change.lock";
/// The webhook has options that release 0.2 does not know.
const EXTENDED: &str = "extended_";
/// The webhook has types that release 0.3 does not know. That release sees no such folder.
const WITHDRAWALS: &str = "withdrawals_";
/// The webhook is on its way into PostgreSQL.
const MOVING: &str = "moving_";
const DELETED: &str = "deleted_";
/// The files have the secrets.
const PRIVATE_MODE: u32 = 0o700;

#[derive(Debug, Clone)]
pub struct Directory {
    pub path: PathBuf,
    /// Those of the folders that count. A folder is renamed only to a later one.
    prefixes: &'static [&'static str],
}

/// The folder of one webhook. Once that is deleted, its methods fail with `NotFound`.
#[derive(Debug, Clone)]
pub struct Files {
    id: String,
    directory: Directory,
}

/// While it exists, no other gateway delivers.
pub struct Lock {
    pub files: Files,
    _file: File,
}

impl Directory {
    pub fn at(path: &Path) -> Self {
        Self { path: path.to_owned(), prefixes: &["", EXTENDED, WITHDRAWALS] }
    }

    /// With the webhooks whose move was begun.
    pub fn for_move(path: &Path) -> Self {
        Self { path: path.to_owned(), prefixes: &["", EXTENDED, WITHDRAWALS, MOVING] }
    }

    pub fn open(path: &Path) -> io::Result<Self> {
        DirBuilder::new().recursive(true).mode(PRIVATE_MODE).create(path)?;
        Ok(Self::at(&path.canonicalize()?))
    }

    /// The id must have passed [`is_id`].
    pub fn files(&self, id: &str) -> Files {
        Files { id: id.to_owned(), directory: self.clone() }
    }

    pub fn ids(&self) -> io::Result<BTreeSet<String>> {
        let mut ids = BTreeSet::new();
        for entry in fs::read_dir(&self.path)? {
            let name = entry?.file_name();
            let rests = self.prefixes.iter().filter_map(|it| name.to_str()?.strip_prefix(it));
            ids.extend(rests.filter(|it| is_id(it)).map(str::to_owned));
        }
        Ok(ids)
    }

    /// All, or the one with this id.
    pub fn read(&self, id: Option<String>) -> io::Result<Vec<Stored>> {
        let ids = id.map_or_else(|| self.ids(), |id| Ok([id].into()))?;
        ids.iter().filter_map(|id| if_found(self.files(id).stored()).transpose()).collect()
    }

    /// The folder appears with all files, or not at all.
    pub fn create(&self, webhook: &Stored) -> io::Result<()> {
        let outer = tempfile::tempdir_in(&self.path)?;
        let (draft, folder) =
            (Self::at(outer.path()).files(&webhook.id), outer.path().join(&webhook.id));
        DirBuilder::new().mode(PRIVATE_MODE).create(&folder)?;
        draft.write(WEBHOOK, &webhook.definition)?;
        draft.write(PROGRESS, &webhook.progress)?;
        draft.write(REPLAY_KEYS, &webhook.replay_keys)?;
        let prefix = if webhook.definition.is_extended() { extended_prefix(webhook) } else { "" };
        tributary_files::rename(&folder, &self.files(&webhook.id).folder(prefix))
    }

    pub fn redefine(&self, webhook: &Stored) -> io::Result<()> {
        let files = self.files(&webhook.id);
        files.rename(extended_prefix(webhook))?;
        files.write(CHANGED, &webhook.definition)
    }

    pub fn order_replay(&self, webhook: &Stored) -> io::Result<()> {
        let files = self.files(&webhook.id);
        files.write(REPLAY, &webhook.progress)?;
        files.write(REPLAY_KEYS, &webhook.replay_keys)
    }

    /// On NFS a directory cannot be removed while the gateway that delivers has a file in it open.
    /// A later call removes it.
    pub fn remove_deleted(&self) {
        let entries = fs::read_dir(&self.path).into_iter().flatten().flatten();
        for entry in entries {
            if entry.file_name().as_encoded_bytes().starts_with(DELETED.as_bytes())
                && let Err(error) = if_found(fs::remove_dir_all(entry.path()))
            {
                tracing::warn!("cannot remove {} yet: {error}", entry.path().display());
            }
        }
    }

    /// While the file is open, no other request changes a webhook. `None` after the deadline.
    pub fn lock_changes(&self, deadline: Instant) -> io::Result<Option<File>> {
        loop {
            match try_lock(&self.path.join(CHANGE_LOCK), true)? {
                None if Instant::now() < deadline => std::thread::sleep(WEBHOOK_LOCK_INTERVAL),
                locked => return Ok(locked),
            }
        }
    }
}

fn extended_prefix(webhook: &Stored) -> &'static str {
    if webhook.definition.has_withdrawals() { WITHDRAWALS } else { EXTENDED }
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
    pub fn stored(&self) -> io::Result<Stored> {
        Ok(Stored {
            id: self.id.clone(),
            definition: self.definition()?,
            progress: if_found(self.read(REPLAY))?.map_or_else(|| self.read(PROGRESS), Ok)?,
            replay_keys: if_found(self.read(REPLAY_KEYS))?.unwrap_or_default(),
        })
    }

    pub fn definition(&self) -> io::Result<Definition> {
        if_found(self.read(CHANGED))?.map_or_else(|| self.read(WEBHOOK), Ok)
    }

    pub fn has_replay(&self) -> io::Result<bool> {
        Ok(if_found(self.within(|it| fs::metadata(it.join(REPLAY))))?.is_some())
    }

    pub fn exists(&self) -> bool {
        self.within(|it| fs::metadata(it)).is_ok()
    }

    /// `None` if it is locked or deleted.
    pub fn lock(self) -> io::Result<Option<Lock>> {
        let file = if_found(self.within(|it| try_lock(&it.join(WEBHOOK), false)))?;
        Ok(file.flatten().map(|file| Lock { files: self, _file: file }))
    }

    pub fn delete(&self) -> io::Result<()> {
        self.rename(DELETED)?;
        self.directory.remove_deleted();
        Ok(())
    }

    /// Newest first. A line that a crash has cut off is left out.
    pub fn deliveries(&self, count: usize) -> io::Result<Vec<Delivery>> {
        let mut found = Vec::new();
        for name in [LOG, OLD_LOG] {
            if found.len() < count {
                let bytes = if_found(self.bytes(name))?.unwrap_or_default();
                let lines = bytes.rsplit(|byte| *byte == b'\n');
                let read = lines.filter_map(|line| serde_json::from_slice::<Delivery>(line).ok());
                found.extend(read.take(count - found.len()));
            }
        }
        Ok(found)
    }

    fn read<T: DeserializeOwned>(&self, name: &str) -> io::Result<T> {
        Ok(serde_json::from_slice(&self.bytes(name)?)?)
    }

    fn bytes(&self, name: &str) -> io::Result<Vec<u8>> {
        self.within(|it| fs::read(it.join(name)))
    }

    fn write(&self, name: &str, value: &impl Serialize) -> io::Result<()> {
        let (content, mode) = (serde_json::to_vec(value)?, tributary_files::PRIVATE_MODE);
        self.within(|it| tributary_files::replace(&it.join(name), &content, mode))
    }

    fn rename(&self, prefix: &str) -> io::Result<()> {
        self.within(|it| tributary_files::rename(it, &self.folder(prefix)))
    }

    /// Tries the folder's names in order, so it also finds a folder that is renamed meanwhile.
    fn within<T>(&self, work: impl Fn(&Path) -> io::Result<T>) -> io::Result<T> {
        let mut prefixes = self.directory.prefixes.iter();
        let found = prefixes.find_map(|it| if_found(work(&self.folder(it))).transpose());
        found.unwrap_or_else(|| Err(ErrorKind::NotFound.into()))
    }

    fn folder(&self, prefix: &str) -> PathBuf {
        self.directory.path.join(format!("{prefix}{}", self.id))
    }
}

impl Lock {
    /// The progress to go on from, which is that of a replay if one is ordered.
    pub fn take_progress(&self) -> io::Result<Progress> {
        if_found(self.files.within(|it| fs::rename(it.join(REPLAY), it.join(PROGRESS))))?;
        self.files.read(PROGRESS)
    }

    pub fn save(&self, progress: &Progress) -> io::Result<()> {
        self.files.write(PROGRESS, progress)
    }

    pub fn log(&self, delivery: &Delivery) -> io::Result<()> {
        let open = |folder: &Path| File::options().append(true).create(true).open(folder.join(LOG));
        let mut file = self.files.within(open)?;
        // The line break comes first, in case a crash has cut off the last line.
        file.write_all(format!("\n{}", serde_json::to_string(delivery)?).as_bytes())?;
        if file.metadata()?.len() >= WEBHOOK_LOG_BYTES_MAX {
            self.files.within(|it| fs::rename(it.join(LOG), it.join(OLD_LOG)))?;
        }
        Ok(())
    }

    /// From now on, no gateway delivers from these files or changes them.
    pub fn begin_move(&self) -> io::Result<()> {
        self.files.rename(MOVING)
    }
}

#[cfg(test)]
mod tests {
    use rustix::fs::{OFlags, fcntl_getfl};

    use super::*;

    #[test]
    fn release_0_3_sees_no_webhook_for_withdrawals() {
        let scratch = tempfile::tempdir().unwrap();
        let directory = Directory::open(scratch.path()).unwrap();
        let older = Directory { prefixes: &["", EXTENDED, MOVING], ..directory.clone() };
        let text = r#"{"url":"u","secret":"s","filter":{"account":null,"chain":null},"created":7,
            "types":["withdrawal.sent"]}"#;
        let (id, definition) = (super::super::model::new_id(), serde_json::from_str(text).unwrap());
        let webhook = Stored { id, definition, progress: Progress::default(), replay_keys: vec![] };
        let counts = || [&older, &directory].map(|it| it.read(None).unwrap().len());
        directory.create(&webhook).unwrap();
        assert_eq!(counts(), [0, 1]);
        directory.redefine(&webhook).unwrap();
        assert_eq!(counts(), [0, 1]);
    }

    #[test]
    fn locks_are_on_files_open_for_writing_and_exclude_those_of_older_gateways() {
        let scratch = tempfile::tempdir().unwrap();
        let directory = Directory::open(scratch.path()).unwrap();
        let text = r#"{"url":"u","secret":"s","filter":{"account":null,"chain":null},"created":7}"#;
        let (id, definition) = (super::super::model::new_id(), serde_json::from_str(text).unwrap());
        let webhook = Stored { id, definition, progress: Progress::default(), replay_keys: vec![] };
        directory.create(&webhook).unwrap();
        let path = scratch.path().join(&webhook.id).join(WEBHOOK);
        assert_eq!(fs::read_to_string(&path).unwrap(), text);
        let older = File::open(&path).unwrap();
        older.try_lock().unwrap();
        directory.redefine(&webhook).unwrap();
        assert!(!path.exists() && directory.files(&webhook.id).lock().unwrap().is_none());
        older.unlock().unwrap();
        let lock = directory.files(&webhook.id).lock().unwrap().unwrap();
        assert!(matches!(older.try_lock(), Err(TryLockError::WouldBlock)));

        let change = directory.lock_changes(Instant::now()).unwrap().unwrap();
        assert!(directory.lock_changes(Instant::now()).unwrap().is_none());
        for file in [&lock._file, &change] {
            assert!(fcntl_getfl(file).unwrap().contains(OFlags::RDWR));
        }
        lock.files.delete().unwrap();
        assert_eq!(fs::read_dir(scratch.path()).unwrap().count(), 1);
    }
}
