//! API keys. Only the hash of a key is stored, never the key.
//!
//! The database has all keys. With SQLite a key has a file too, and is valid only while that exists,
//! so gateways that share the directory agree, older ones too. With PostgreSQL a key needs no file.
//! With both, a new file is taken over, and deleting a file revokes its key for good.

mod files;
mod rights;
mod store;
mod stored;

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use anyhow::{Context as _, Result, ensure};
use dashmap::DashMap;
use serde::{Deserialize, Serialize};
use tributary_client::{TimeMs, wall_clock};

use self::files::KeyFiles;
pub use self::rights::{AmountLimits, Rights, Scope};
pub use self::store::KeyStore;
use crate::server::capacity::{Capacity, Counts};

/// Lets scanners of secrets recognise a key.
const PREFIX: &str = "trb_";
const ID_BYTES: usize = 6;

/// The content of a key's row, and of its file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(remote = "Self", deny_unknown_fields)]
pub struct ApiKey {
    /// The first part of the key, which is no secret.
    pub id: String,
    /// What it is for, in the operator's words.
    pub name: String,
    pub rights: Rights,
    #[serde(default, skip_serializing_if = "AmountLimits::is_empty")]
    pub limits: AmountLimits,
    pub created: TimeMs,
    pub(crate) hash: String,
}

/// The keys of a directory. [`KeyStore`] also has those that are only in the database.
#[derive(Debug)]
pub struct ApiKeys {
    pub(crate) files: KeyFiles,
    /// By the hash of their text.
    pub(crate) used: DashMap<blake3::Hash, Arc<UsedKey>>,
}

/// A key that a request has shown, or the rights of a person's session.
#[derive(Debug)]
pub(crate) struct UsedKey {
    pub key: ApiKey,
    pub capacity: Capacity,
    /// If there is one, the key is valid only while it exists.
    pub file: Option<PathBuf>,
    /// Each answer of the database moves it on.
    valid_until_ms: AtomicU64,
}

impl ApiKey {
    /// A new key that is not stored yet, and its text.
    #[must_use]
    pub fn generate(name: &str, rights: Rights, limits: AmountLimits) -> (Self, String) {
        let id = hex::encode(rand::random::<[u8; ID_BYTES]>());
        let text = format!("{PREFIX}{id}_{}", new_secret());
        let hash = blake3::hash(text.as_bytes()).to_string();
        (Self { id, name: name.to_owned(), rights, limits, created: wall_clock(), hash }, text)
    }

    /// Whether `text` is this key. Hashes are compared in constant time.
    #[must_use]
    pub fn has_text(&self, text: &str) -> bool {
        self.hash.parse().is_ok_and(|it: blake3::Hash| it == blake3::hash(text.as_bytes()))
    }
}

impl UsedKey {
    pub fn new(key: ApiKey, capacity: Capacity, file: Option<PathBuf>, until: TimeMs) -> Arc<Self> {
        Arc::new(Self { key, capacity, file, valid_until_ms: until.get().into() })
    }

    pub fn is_valid(&self) -> bool {
        wall_clock().get() < self.valid_until_ms.load(Ordering::Relaxed)
            && self.file.as_deref().is_none_or(Path::exists)
    }

    /// `None` ends it.
    pub fn set_valid_until(&self, until: Option<TimeMs>) {
        self.valid_until_ms.store(until.map_or(0, TimeMs::get), Ordering::Relaxed);
    }
}

impl ApiKeys {
    #[must_use]
    pub fn new(directory: &Path) -> Self {
        Self { files: KeyFiles { directory: directory.to_owned() }, used: DashMap::new() }
    }

    /// Returns the key's text too, which is stored nowhere.
    ///
    /// # Errors
    /// If its file cannot be written.
    pub fn create(&self, name: &str, rights: Rights) -> Result<(ApiKey, String)> {
        let (key, text) = ApiKey::generate(name, rights, AmountLimits::new());
        self.files.write(&key)?;
        Ok((key, text))
    }

    /// `key` is the id, or the whole key. Returns the id.
    ///
    /// # Errors
    /// If there is no such key, or its file cannot be deleted.
    pub fn revoke<'a>(&self, key: &'a str) -> Result<&'a str> {
        let id = id_of(key)?;
        ensure!(self.files.delete(id)?, "{} has no key {id}", self.files.directory.display());
        Ok(id)
    }

    /// Oldest first.
    ///
    /// # Errors
    /// If a file cannot be read.
    pub fn list(&self) -> Result<Vec<ApiKey>> {
        self.files.read_all()
    }

    /// What the requests of a key take now: bytes, and streams or statements.
    #[must_use]
    pub fn in_use(&self, id: &str) -> (usize, usize) {
        let used = self.used.iter().find(|it| it.key.id == id).map(|it| it.capacity.used());
        used.map_or((0, 0), |it| (it.bytes, it.long_replies))
    }

    /// The most that any one key takes of each part of its capacity.
    pub(crate) fn most_used(&self) -> Counts {
        self.used.iter().map(|it| it.capacity.used()).fold(Counts::default(), Counts::max_of_each)
    }
}

/// `key` is an id, or a whole key.
///
/// # Errors
/// If it is neither.
pub fn id_of(key: &str) -> Result<&str> {
    let id = id_in(key).or(Some(key).filter(|id| is_id(id)));
    id.context("that is neither an API key nor its id, which has 12 hexadecimal digits")
}

pub(crate) fn id_in(key: &str) -> Option<&str> {
    Some(key.strip_prefix(PREFIX)?.split_once('_')?.0).filter(|id| is_id(id))
}

pub(crate) fn is_id(text: &str) -> bool {
    text.len() == 2 * ID_BYTES && text.bytes().all(|byte| byte.is_ascii_hexdigit())
}

pub(crate) fn new_secret() -> String {
    hex::encode(rand::random::<[u8; 32]>())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_matches_only_the_whole_key_until_it_is_revoked() {
        let directory = tempfile::tempdir().unwrap();
        let keys = ApiKeys::new(&directory.path().join("keys"));
        assert_eq!(keys.list().unwrap(), []);
        let (key, text) = keys.create("till", Rights::Scopes([Scope::Pay].into())).unwrap();
        let (read, path) = keys.files.read(&key.id).unwrap().unwrap();
        let secret = text.rsplit('_').next().unwrap();
        assert!(!std::fs::read_to_string(path).unwrap().contains(secret));
        for wrong in ["", &text[..text.len() - 1], &key.hash] {
            assert!(!read.has_text(wrong), "{wrong}");
        }
        assert!(read.has_text(&text) && id_of("trb_../../x_y").is_err());
        assert_eq!(keys.list().unwrap(), std::slice::from_ref(&key));
        assert_eq!(keys.revoke(&text).unwrap(), key.id);
        assert!(keys.revoke(&key.id).unwrap_err().to_string().contains("has no key"));
    }
}
