//! The directory of API keys, with one file for each. A file never changes.

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::PathBuf;
use std::time::SystemTime;

use anyhow::{Context as _, Result, ensure};
use tributary_files::{PUBLIC_MODE, if_found, sync_directory};

use super::stored::LATER_SCOPES;
use super::{ApiKey, Rights, Scope, is_id};

const PLAIN: &str = "json";
/// Older gateways do not look at these files. So they refuse a key whose limits they do not know.
const LIMITED: &str = "limited";
const EXTENSIONS: [&str; 2] = [PLAIN, LIMITED];

#[derive(Debug, Clone)]
pub struct KeyFiles {
    pub directory: PathBuf,
}

#[derive(PartialEq, Eq)]
pub struct Listing {
    pub ids: BTreeSet<String>,
    /// Of the directory, with its device. An empty mount point has another one than the mount.
    pub inode: String,
    modified: SystemTime,
}

impl KeyFiles {
    /// Machine and path, because another machine can have other files at the same path.
    pub fn full_name(&self) -> String {
        let machine = fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default();
        let path = self.directory.canonicalize().unwrap_or_else(|_| self.directory.clone());
        format!("{}:{}", machine.trim(), path.display())
    }

    pub fn write(&self, key: &ApiKey) -> Result<()> {
        let is_limited = !key.limits.is_empty()
            || matches!(key.rights, Rights::RefundingMerchant(_))
            || key
                .rights
                .scopes()
                .iter()
                .any(|it| *it == Scope::Accounts || LATER_SCOPES.contains(it));
        let path = self.path(&key.id, if is_limited { LIMITED } else { PLAIN });
        let write = || -> io::Result<()> {
            tributary_files::create_directory(&self.directory)?;
            // A gateway often runs as another user. A hash of 256 random bits is no secret.
            tributary_files::create(&path, serde_json::to_vec_pretty(key)?, PUBLIC_MODE)
        };
        write().with_context(|| format!("cannot write to {}", self.directory.display()))
    }

    /// `false` if the key has no file.
    pub fn delete(&self, id: &str) -> Result<bool> {
        let Some(path) = self.find(id)? else { return Ok(false) };
        let deleted =
            if_found(fs::remove_file(&path)).and_then(|_| sync_directory(&self.directory));
        deleted.map(|()| true).with_context(|| format!("cannot delete {}", path.display()))
    }

    pub fn read(&self, id: &str) -> Result<Option<(ApiKey, PathBuf)>> {
        let Some(path) = self.find(id)? else { return Ok(None) };
        let key =
            if_found(fs::read(&path).and_then(|it| Ok(serde_json::from_slice::<ApiKey>(&it)?)));
        let key = key.with_context(|| format!("cannot read {}", path.display()))?;
        ensure!(key.as_ref().is_none_or(|it| it.id == id), "{} has another key", path.display());
        Ok(key.map(|key| (key, path)))
    }

    /// Oldest first.
    pub fn read_all(&self) -> Result<Vec<ApiKey>> {
        let mut keys = Vec::new();
        for id in self.list()?.into_iter().flat_map(|it| it.ids) {
            keys.extend(self.read(&id)?.map(|it| it.0));
        }
        keys.sort_by_key(|key| key.created);
        Ok(keys)
    }

    /// `None` if there is no directory, or it was mounted or unmounted meanwhile.
    pub fn list(&self) -> Result<Option<Listing>> {
        let inode = |it: &fs::Metadata| format!("{}:{}", it.dev(), it.ino());
        let list = || -> io::Result<Option<Listing>> {
            let (before, mut ids) = (self.directory.metadata()?, BTreeSet::new());
            for entry in fs::read_dir(&self.directory)? {
                if let Some((id, extension)) = entry?.file_name().to_string_lossy().split_once('.')
                    && is_id(id)
                    && EXTENSIONS.contains(&extension)
                {
                    ids.insert(id.to_owned());
                }
            }
            let listing = Listing { ids, inode: inode(&before), modified: before.modified()? };
            Ok((listing.inode == inode(&self.directory.metadata()?)).then_some(listing))
        };
        let listing = if_found(list()).map(Option::flatten);
        listing.with_context(|| format!("cannot read {}", self.directory.display()))
    }

    fn find(&self, id: &str) -> Result<Option<PathBuf>> {
        for path in EXTENSIONS.map(|it| self.path(id, it)) {
            if path.try_exists().with_context(|| format!("cannot read {}", path.display()))? {
                return Ok(Some(path));
            }
        }
        Ok(None)
    }

    fn path(&self, id: &str, extension: &str) -> PathBuf {
        self.directory.join(format!("{id}.{extension}"))
    }
}
