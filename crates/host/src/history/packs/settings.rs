//! The section `[packs]` of a configuration.

use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use tributary_objects::{EncryptionKey, Location, ObjectStore};
use tributary_service::settings::{Settings, SettingsError, resolve};

use super::{KEY_PURPOSE, PacksError};

const PACK_BYTES: RangeInclusive<u64> = 1 << 10..=256 << 20;

/// Where old blocks go, and when they leave the disk.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PackSettings {
    /// A directory, or `s3://BUCKET/PREFIX?endpoint=URL&credentials=FILE`. Nodes can share a store.
    pub store: Location,
    /// The file with the key that encrypts the packs, from `tributary backup new-key`. All users of a
    /// store need the same one.
    pub key: PathBuf,
    /// The age in hours at which a packed block is removed from the disk. Blocks of the last two id
    /// windows always stay. If it is not set, blocks are uploaded, and none is removed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub keep_hours: Option<u32>,
    /// The name in the certificate of the auditor that takes the backup. Blocks wait for its runs, and
    /// for those of no other auditor.
    #[serde(default = "default_backup")]
    pub backup: String,
    /// Bytes of blocks in one pack, before compression. All users of a store need the same value.
    #[serde(default = "default_pack_bytes")]
    pub pack_bytes: u64,
}

fn default_backup() -> String {
    "backup".into()
}

const fn default_pack_bytes() -> u64 {
    64 << 20
}

impl PackSettings {
    /// Reads the key and the credentials. It does not contact the store.
    ///
    /// # Errors
    /// [`PacksError`] if one of them cannot be read.
    pub fn open(&self) -> Result<(EncryptionKey, ObjectStore), PacksError> {
        Ok((EncryptionKey::read(&self.key, KEY_PURPOSE)?, ObjectStore::open(&self.store)?))
    }
}

impl Settings for PackSettings {
    fn resolve_paths(&mut self, base: &Path) {
        self.store = self.store.relative_to(base);
        resolve(base, &mut self.key);
    }

    fn validate(&self) -> Result<(), SettingsError> {
        if PACK_BYTES.contains(&self.pack_bytes) {
            return Ok(());
        }
        let reason = format!("must be from {} to {}", PACK_BYTES.start(), PACK_BYTES.end());
        Err(SettingsError::Invalid { key: "packs.pack_bytes".to_owned(), reason })
    }
}
