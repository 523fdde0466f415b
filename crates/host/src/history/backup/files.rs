//! The files of a backup, in a directory or a bucket.
//!
//! ```text
//! manifest, manifests/GENERATION    the last block of each chain, and where its blocks are
//! chain-N/MILLION/HEIGHT[-TAG]      consecutive blocks from that height on, or an index of such files
//! checkpoints/chain-N/…             states of the chain
//! ```
//!
//! Each file is the mark of its format, and its content encrypted together with its name. So a file
//! that is changed, cut or renamed is refused. No file but `manifest` is ever written again.

use std::fmt;
use std::fs::{self, File, TryLockError};
use std::io::Read as _;
use std::path::{Path, PathBuf};

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tributary_objects::{EncryptionKey, Location, ObjectStore};

use super::{BackupError, at, system};

const KEY_PURPOSE: &str = "tributary backup 1 encryption key";
const LOCK: &str = "lock";
const ZSTD_LEVEL: i32 = 3;
/// For a bucket that throttles. A command that gives up may have to start over.
const BUSY_WAIT: std::time::Duration = std::time::Duration::from_secs(180);
/// Most bytes of a compressed file's content. Writers end a file far below it.
const CONTENT_BYTES_MAX: u64 = 256 << 20;

/// A store with its key.
#[derive(Debug)]
pub struct Backup {
    pub(super) store: ObjectStore,
    key: EncryptionKey,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Format {
    /// Nothing is compressed, and blocks lack their outcomes. It is only read.
    First,
    Second,
}

/// Makes the name of a file unique, and tells for which manifest or checkpoint it was written. Once
/// that generation exists, no writer can begin to refer to the file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Tag {
    generation: u64,
    random: u64,
}

impl Backup {
    /// As [`Backup::open_at`], for a directory.
    ///
    /// # Errors
    /// [`BackupError::Io`], [`BackupError::NoKey`].
    pub fn open(directory: &Path, key_file: &Path) -> Result<Self, BackupError> {
        Self::open_at(&directory.into(), key_file)
    }

    /// Reads the key and a bucket's credentials, and nothing else.
    ///
    /// # Errors
    /// [`BackupError::Io`], [`BackupError::NoKey`], [`BackupError::Store`].
    pub fn open_at(location: &Location, key_file: &Path) -> Result<Self, BackupError> {
        let key = EncryptionKey::read(key_file, KEY_PURPOSE)?;
        Ok(Self { store: ObjectStore::open(location)?.with_patience(BUSY_WAIT), key })
    }

    /// Creates the directory. Others cannot add blocks to it until the file is dropped. A bucket has
    /// no lock, so it is refused if it ignores conditional writes.
    pub(super) fn lock(&self) -> Result<Option<File>, BackupError> {
        // A follower outlasts a bucket that is down. Its first write then repeats the probe.
        if self.store.has_conditional_writes() == Ok(false) {
            self.store.require_conditional_writes()?;
        }
        let Location::Directory(directory) = self.store.location() else { return Ok(None) };
        fs::create_dir_all(directory).map_err(at(directory))?;
        let path = directory.join(LOCK);
        let file = File::create(&path).map_err(at(&path))?;
        match file.try_lock() {
            Ok(()) => Ok(Some(file)),
            Err(TryLockError::WouldBlock) => Err(BackupError::InUse(directory.clone())),
            Err(TryLockError::Error(error)) => Err(at(&path)(error)),
        }
    }

    /// The path or URL of a file, for errors.
    pub(super) fn place(&self, name: &str) -> PathBuf {
        self.store.location().place_of(name).into()
    }

    pub(super) fn find(&self, name: &str) -> Result<Option<(Format, Vec<u8>)>, BackupError> {
        let Some(file) = self.store.get(name)? else { return Ok(None) };
        let marked = [Format::Second, Format::First]
            .into_iter()
            .find_map(|format| Some((format, file.strip_prefix(format.mark())?)));
        let (format, encrypted) = marked.ok_or_else(|| self.unknown(name))?;
        let content = self.key.decrypt(&format.label(name), encrypted);
        Ok(Some((format, content.map_err(|_| BackupError::Undecryptable(self.place(name)))?)))
    }

    /// A file that must be there.
    pub(super) fn read(&self, name: &str, format: Format) -> Result<Vec<u8>, BackupError> {
        match self.find(name)? {
            Some((found, content)) if found == format => Ok(content),
            Some(_) => Err(self.unknown(name)),
            None => Err(self.lacks(name)),
        }
    }

    pub(super) fn read_compressed(&self, name: &str) -> Result<Vec<u8>, BackupError> {
        decompress(&self.read(name, Format::Second)?).ok_or_else(|| self.unknown(name))
    }

    pub(super) fn read_json<T: DeserializeOwned>(&self, name: &str) -> Result<T, BackupError> {
        serde_json::from_slice(&self.read_compressed(name)?).map_err(|_| self.unknown(name))
    }

    /// The file is durable on return. After a crash it has its old or its new content.
    pub(super) fn write(&self, name: &str, content: &[u8]) -> Result<(), BackupError> {
        self.store.require_conditional_writes()?;
        Ok(self.store.put(name, self.sealed(name, content))?)
    }

    /// Returns `false`, and changes nothing, if another writer or an earlier run has taken the name.
    pub(super) fn write_new(&self, name: &str, content: &[u8]) -> Result<bool, BackupError> {
        let file = bytes::Bytes::from(self.sealed(name, content));
        // A bucket's client repeats a request whose reply was lost, and then meets its own file.
        Ok(self.store.put_new(name, file.clone())? || self.store.get(name)? == Some(file))
    }

    /// The files in a folder whose names are numbers, the highest first.
    pub(super) fn generations(&self, folder: &str) -> Result<Vec<u64>, BackupError> {
        let listed = self.store.list(folder)?;
        let mut found: Vec<u64> =
            listed.iter().filter_map(|it| last_part(&it.name).parse().ok()).collect();
        found.sort_unstable_by(|a, b| b.cmp(a));
        Ok(found)
    }

    /// Writes the next numbered file of a folder, and returns the older ones, the highest first. Of
    /// several writers at most one succeeds.
    pub(super) fn add_generation(
        &self,
        folder: &str,
        generation: u64,
        content: &[u8],
    ) -> Result<Vec<u64>, BackupError> {
        // A slow writer finds its number free again once that file is deleted. A higher one exists then.
        if self.write_new(&format!("{folder}/{generation}"), content)?
            && let Some((newest, older)) = self.generations(folder)?.split_first()
            && *newest == generation
        {
            return Ok(older.to_vec());
        }
        Err(BackupError::InUse(self.place("")))
    }

    pub(super) fn unknown(&self, name: &str) -> BackupError {
        BackupError::UnknownFormat(self.place(name))
    }

    pub(super) fn lacks(&self, name: &str) -> BackupError {
        BackupError::Lacks(self.place(name))
    }

    fn sealed(&self, name: &str, content: &[u8]) -> Vec<u8> {
        [Format::Second.mark(), &self.key.encrypt(&Format::Second.label(name), content)].concat()
    }
}

impl Format {
    const fn mark(self) -> &'static [u8] {
        match self {
            Self::First => b"tributary backup 1\n",
            Self::Second => b"tributary backup 2\n",
        }
    }

    /// The labels differ, so that a changed mark is refused too.
    fn label(self, name: &str) -> String {
        match self {
            Self::First => name.to_owned(),
            Self::Second => format!("2:{name}"),
        }
    }
}

impl Tag {
    pub(super) fn new(generation: u64) -> Self {
        Self { generation, random: rand::random() }
    }

    /// Takes apart a file's name of the form `NUMBER` or `NUMBER-TAG`, into that number and the tag's
    /// generation.
    pub(super) fn parse_name(name: &str) -> Option<(u64, Option<u64>)> {
        match last_part(name).split('-').collect::<Vec<_>>()[..] {
            [number] => Some((number.parse().ok()?, None)),
            [number, generation, _] => Some((number.parse().ok()?, Some(generation.parse().ok()?))),
            _ => None,
        }
    }
}

impl fmt::Display for Tag {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}-{:016x}", self.generation, self.random)
    }
}

pub(super) fn compress(content: &[u8]) -> Result<Vec<u8>, BackupError> {
    zstd::bulk::compress(content, ZSTD_LEVEL).map_err(system)
}

pub(super) fn compress_json(value: &impl Serialize) -> Result<Vec<u8>, BackupError> {
    compress(&serde_json::to_vec(value).map_err(system)?)
}

#[must_use]
pub fn decompress(compressed: &[u8]) -> Option<Vec<u8>> {
    let (decoder, mut content) = (zstd::Decoder::with_buffer(compressed).ok()?, Vec::new());
    let length = decoder.take(CONTENT_BYTES_MAX + 1).read_to_end(&mut content).ok()?;
    (length as u64 <= CONTENT_BYTES_MAX).then_some(content)
}

fn last_part(name: &str) -> &str {
    name.rsplit_once('/').map_or(name, |(_, last)| last)
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    pub fn open(folder: &Path, key: &str) -> Result<Backup, BackupError> {
        fs::write(folder.join("key"), key).unwrap();
        Backup::open(folder, &folder.join("key"))
    }

    #[test]
    fn a_file_opens_only_unchanged_under_its_name_and_with_its_key() {
        let folder = tempfile::tempdir().unwrap();
        let open = |key: &str| open(folder.path(), key);
        assert!(matches!(open("secret"), Err(BackupError::NoKey(_))));
        let (backup, other) = (open(&"1".repeat(64)).unwrap(), open(&"2".repeat(64)).unwrap());
        backup.write("a/b", b"ann pays the bakery").unwrap();
        assert_eq!(backup.read("a/b", Format::Second).unwrap(), b"ann pays the bakery");
        assert!(matches!(other.find("a/b"), Err(BackupError::Undecryptable(_))));
        let sealed = fs::read(folder.path().join("a/b")).unwrap();
        assert!(!sealed.windows(6).any(|part| part == b"bakery"));
        fs::write(folder.path().join("a/c"), &sealed).unwrap();
        assert!(matches!(backup.find("a/c"), Err(BackupError::Undecryptable(_))));
        for place in 0..sealed.len() {
            let mut changed = sealed.clone();
            // This also turns the mark into that of the other format.
            changed[place] ^= 3;
            for content in [&changed[..], &sealed[..place]] {
                fs::write(folder.path().join("a/b"), content).unwrap();
                assert!(backup.find("a/b").is_err(), "byte {place}");
            }
        }
        let _held = backup.lock().unwrap();
        assert!(matches!(backup.lock(), Err(BackupError::InUse(_))));
    }

    #[test]
    fn a_generation_is_added_once_also_after_its_file_is_deleted() {
        let folder = tempfile::tempdir().unwrap();
        let backup = open(folder.path(), &"1".repeat(64)).unwrap();
        let add = |generation| backup.add_generation("a", generation, b"same");
        assert_eq!(add(9).unwrap(), [0; 0]);
        assert!(matches!(add(9), Err(BackupError::InUse(_))));
        assert_eq!(add(10).unwrap(), [9]);
        backup.store.delete("a/9").unwrap();
        assert!(matches!(add(9), Err(BackupError::InUse(_))));
        assert_eq!(backup.generations("a").unwrap()[0], 10);
    }
}
