//! Idempotency keys of the requests that create a webhook or order a replay.
//!
//! A key is stored with its webhook, and is free again when that is deleted.

use std::io;

use serde::{Deserialize, Serialize};

use super::store::{ChangeLock, Files, if_found};
use crate::limits::REPLAY_KEYS_MAX;

/// A request that had an idempotency key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyUse {
    pub key: String,
    /// The id of the request's API key.
    pub api_key: String,
    /// Where deliveries were to begin: `now`, or the text of a `StreamStart`.
    pub start: String,
}

impl ChangeLock<'_> {
    /// The webhook that a request with this key has created.
    pub fn created_with(&self, key: &str) -> io::Result<Option<Files>> {
        for files in self.store.all()? {
            let request = if_found(files.webhook())?.and_then(|webhook| webhook.request);
            if request.is_some_and(|it| it.key == key) {
                return Ok(Some(files));
            }
        }
        Ok(None)
    }

    pub fn replayed_with(&self, files: &Files, key: &str) -> io::Result<Option<KeyUse>> {
        Ok(files.replay_keys()?.into_iter().find(|it| it.key == key))
    }

    pub fn remember_replay(&self, files: &Files, request: KeyUse) -> io::Result<()> {
        let mut newest = files.replay_keys()?;
        newest.insert(0, request);
        newest.truncate(REPLAY_KEYS_MAX);
        files.save_replay_keys(&newest)
    }
}
