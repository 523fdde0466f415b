//! API keys: one file for each, in one directory. A file has the hash of the key, never the key.
//!
//! A key's file never changes, and revoking deletes it. Every request looks whether the file is
//! still there, so a revocation needs no message and holds at once.

use std::collections::BTreeSet;
use std::fmt;
use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::str::FromStr;
use std::sync::Arc;

use anyhow::{Context as _, Result, bail};
use dashmap::DashMap;
use serde::{Deserialize, Serialize};
use tributary_client::{AccountId, TimeMs, wall_clock};
use tributary_files::{PUBLIC_MODE, sync_directory};

use crate::room::{Counts, Room};

/// Lets scanners of secrets recognise a key.
const PREFIX: &str = "trb_";
const ID_BYTES: usize = 6;

/// A right of an institution's key. None includes another.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Scope {
    /// Takes money from customers: payments, transfers, splits, holds.
    Pay,
    /// Takes money from merchants: refunds, payouts.
    Refund,
    Read,
    /// Opens accounts, and lets money enter and leave.
    Admin,
    /// Proposes and votes on the pages of a gateway that has a governing key.
    Govern,
    /// Gives the orders of a settlement agent: wires, closings and releases.
    Settle,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Rights {
    Scopes(BTreeSet<Scope>),
    /// Reads this merchant and its payments.
    Merchant(AccountId),
}

/// The content of a key's file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ApiKey {
    /// The first part of the key, which is no secret.
    pub id: String,
    /// What it is for, in the operator's words.
    pub name: String,
    pub rights: Rights,
    pub created: TimeMs,
    hash: String,
}

#[derive(Debug)]
pub struct ApiKeys {
    directory: PathBuf,
    known: DashMap<blake3::Hash, Arc<UsedKey>>,
}

/// A key that a request has shown.
#[derive(Debug)]
pub(crate) struct UsedKey {
    pub key: ApiKey,
    pub room: Room,
    path: PathBuf,
}

impl ApiKey {
    /// Whether `text` is this key. Hashes are compared in constant time.
    #[must_use]
    pub fn has_text(&self, text: &str) -> bool {
        self.hash.parse().is_ok_and(|it: blake3::Hash| it == blake3::hash(text.as_bytes()))
    }
}

impl UsedKey {
    pub fn is_valid(&self) -> bool {
        self.path.exists()
    }
}

impl ApiKeys {
    #[must_use]
    pub fn new(directory: &Path) -> Self {
        Self { directory: directory.to_owned(), known: DashMap::new() }
    }

    /// Returns the key's text too, which is stored nowhere.
    ///
    /// # Errors
    /// If its file cannot be written.
    pub fn create(&self, name: &str, rights: Rights) -> Result<(ApiKey, String)> {
        let id = hex::encode(rand::random::<[u8; ID_BYTES]>());
        let text = format!("{PREFIX}{id}_{}", hex::encode(rand::random::<[u8; 32]>()));
        let hash = blake3::hash(text.as_bytes()).to_string();
        let key = ApiKey { id, name: name.to_owned(), rights, created: wall_clock(), hash };
        let write = || -> io::Result<()> {
            tributary_files::create_directory(&self.directory)?;
            let content = serde_json::to_vec_pretty(&key)?;
            // A gateway often runs as another user. A hash of 256 random bits is no secret.
            tributary_files::create(&self.path(&key.id), content, PUBLIC_MODE)
        };
        write().with_context(|| format!("cannot write to {}", self.directory.display()))?;
        Ok((key, text))
    }

    /// `key` is the id, or the whole key. Returns the id.
    ///
    /// # Errors
    /// If there is no such key, or its file cannot be deleted.
    pub fn revoke<'a>(&self, key: &'a str) -> Result<&'a str> {
        let Some(id) = id_in(key).or(Some(key).filter(|id| is_id(id))) else {
            bail!("that is neither an API key nor its id, which has 12 hexadecimal digits");
        };
        match fs::remove_file(self.path(id)).and_then(|()| sync_directory(&self.directory)) {
            Err(error) if error.kind() == ErrorKind::NotFound => {
                bail!("{} has no key {id}", self.directory.display())
            }
            removed => removed.with_context(|| format!("cannot revoke key {id}"))?,
        }
        Ok(id)
    }

    /// Oldest first.
    ///
    /// # Errors
    /// If a file cannot be read.
    pub fn list(&self) -> Result<Vec<ApiKey>> {
        let entries = match fs::read_dir(&self.directory) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
            found => found.with_context(|| format!("cannot read {}", self.directory.display()))?,
        };
        let mut keys = Vec::new();
        for entry in entries {
            let path = entry?.path();
            if path.extension().is_some_and(|it| it == "json") {
                keys.extend(read(&path)?);
            }
        }
        keys.sort_by_key(|key| key.created);
        Ok(keys)
    }

    /// What the requests of a key take now: bytes, and streams or statements.
    #[must_use]
    pub fn in_use(&self, id: &str) -> (usize, usize) {
        let used = self.known.iter().find(|it| it.key.id == id).map(|it| it.room.used());
        used.map_or((0, 0), |it| (it.bytes, it.long_replies))
    }

    /// The most that any one key takes of each part of its room.
    pub(crate) fn most_used(&self) -> Counts {
        self.known.iter().map(|it| it.room.used()).fold(Counts::default(), Counts::max_of_each)
    }

    /// `None` if `text` is no key, or a revoked one.
    pub(crate) fn find(&self, text: &str) -> Result<Option<Arc<UsedKey>>> {
        let hash = blake3::hash(text.as_bytes());
        if let Some(known) = self.known.get(&hash)
            && known.is_valid()
        {
            return Ok(Some(Arc::clone(&known)));
        }
        self.known.remove(&hash);
        let Some(path) = id_in(text).map(|id| self.path(id)) else { return Ok(None) };
        let found = read(&path)?.filter(|key| key.has_text(text));
        let used = found.map(|key| Arc::new(UsedKey { key, room: Room::of_key(), path }));
        Ok(used.map(|used| Arc::clone(&self.known.entry(hash).or_insert(used))))
    }

    fn path(&self, id: &str) -> PathBuf {
        self.directory.join(format!("{id}.json"))
    }
}

fn id_in(key: &str) -> Option<&str> {
    Some(key.strip_prefix(PREFIX)?.split_once('_')?.0).filter(|id| is_id(id))
}

fn is_id(text: &str) -> bool {
    text.len() == 2 * ID_BYTES && text.bytes().all(|byte| byte.is_ascii_hexdigit())
}

fn read(path: &Path) -> Result<Option<ApiKey>> {
    let key = match fs::read(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        bytes => bytes.and_then(|bytes| Ok(serde_json::from_slice(&bytes)?)),
    };
    key.map(Some).with_context(|| format!("cannot read {}", path.display()))
}

impl Scope {
    /// Those of payments and accounts, so without [`Self::Govern`] and [`Self::Settle`].
    pub const ALL: [Self; 4] = [Self::Pay, Self::Refund, Self::Read, Self::Admin];
}

impl fmt::Display for Scope {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Pay => "pay",
            Self::Refund => "refund",
            Self::Read => "read",
            Self::Admin => "admin",
            Self::Govern => "govern",
            Self::Settle => "settle",
        })
    }
}

impl FromStr for Scope {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let found = Self::ALL
            .into_iter()
            .chain([Self::Govern, Self::Settle])
            .find(|scope| scope.to_string() == text);
        found.ok_or("the scopes are pay, refund, read, admin, govern and settle")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_is_found_by_its_whole_text_until_another_process_revokes_it() {
        let directory = tempfile::tempdir().unwrap();
        let [operator, gateway] = [(); 2].map(|()| ApiKeys::new(&directory.path().join("keys")));
        assert_eq!(operator.list().unwrap(), []);
        let (key, text) = operator.create("till", Rights::Scopes([Scope::Pay].into())).unwrap();
        let secret = text.rsplit('_').next().unwrap();
        assert!(!fs::read_to_string(operator.path(&key.id)).unwrap().contains(secret));
        for wrong in ["", &text[..text.len() - 1], &key.hash, "trb_../../x_y"] {
            assert!(gateway.find(wrong).unwrap().is_none(), "{wrong}");
        }
        assert_eq!(gateway.find(&text).unwrap().unwrap().key, key);
        assert_eq!(operator.list().unwrap(), std::slice::from_ref(&key));
        assert_eq!(operator.revoke(&text).unwrap(), key.id);
        assert!(gateway.find(&text).unwrap().is_none());
        assert!(operator.revoke(&key.id).unwrap_err().to_string().contains("has no key"));
    }
}
