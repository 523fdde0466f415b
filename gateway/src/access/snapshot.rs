//! The API keys as the database last had them. A file keeps them for a start during an outage.

use std::collections::{BTreeMap, BTreeSet};
use std::io::ErrorKind;
use std::sync::Arc;

use anyhow::Result;
use serde::{Deserialize, Serialize};
use tributary_client::TimeMs;
use tributary_database::Database;
use tributary_database::access::KeyRow;
use tributary_files::PRIVATE_MODE;

use crate::access::api_keys::ApiKey;

const FILE: &str = "known-api-keys.json";

#[derive(Clone)]
pub struct Snapshot {
    pub keys: Arc<Keys>,
    pub confirmed: TimeMs,
}

/// All are by id.
#[derive(Default, Serialize, Deserialize)]
pub struct Keys {
    pub valid: BTreeMap<String, ApiKey>,
    pub with_file: BTreeSet<String>,
    /// Only those of which a file may be left.
    pub revoked: BTreeSet<String>,
}

impl Keys {
    pub fn of(rows: Vec<KeyRow>) -> Self {
        let mut keys = Self::default();
        for row in rows {
            if row.revoked.is_some() {
                keys.revoked.insert(row.id);
                continue;
            }
            // A key with rights of a later release is refused, and stops no other key.
            let key = ApiKey::of_row(&row).inspect_err(|error| tracing::warn!("{error:#}"));
            keys.valid.extend(key.map(|key| (row.id.clone(), key)));
            keys.with_file.extend(row.has_file.then_some(row.id));
        }
        keys
    }
}

impl Snapshot {
    /// Empty and outdated if there is no file.
    pub fn saved(database: &Database) -> Self {
        let path = database.folder().join(FILE);
        let read = std::fs::read(&path).and_then(|it| Ok(serde_json::from_slice(&it)?));
        let (confirmed, keys) = read.unwrap_or_else(|error| {
            if error.kind() != ErrorKind::NotFound {
                tracing::warn!("cannot read {}: {error}", path.display());
            }
            (TimeMs::new(0), Keys::default())
        });
        Self { keys: Arc::new(keys), confirmed }
    }

    pub fn save(&self, database: &Database) -> Result<()> {
        database.create_folder()?;
        let content = serde_json::to_vec(&(self.confirmed, &*self.keys))?;
        Ok(tributary_files::replace(&database.folder().join(FILE), content, PRIVATE_MODE)?)
    }
}
