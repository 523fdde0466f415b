//! Decides whether a gateway accepts an API key.

use std::path::PathBuf;
use std::sync::{Arc, PoisonError, RwLockReadGuard};
use std::time::Instant;

use axum::http::HeaderMap;
use tributary_client::{TimeMs, wall_clock};
use tributary_service::runtime::spawn_blocking;

use super::snapshot::{Keys, Snapshot};
use crate::access::api_keys::{ApiKey, UsedKey, id_in};
use crate::api::Api;
use crate::problem::Problem;
use crate::problem::catalogue::Code;
use crate::server::capacity::Capacity;

/// An unchanged snapshot is saved this often, for its time.
const SAVE_INTERVAL_MS: u64 = 60_000;

impl Api {
    /// Opens a session for an API key, in place of the request's. Returns the value of `Set-Cookie`.
    /// Call [`Self::learn_key`] first, or a key of the last second may be refused.
    pub fn sign_in(&self, key: &str, request: &HeaderMap) -> Result<String, Problem> {
        let used = self.key_in_snapshot(key.trim())?.ok_or_else(wrong)?;
        self.sessions.close(request);
        Ok(self.sessions.open(used, request, Instant::now()))
    }

    /// Succeeds if `key` is valid.
    pub async fn learn_key(&self, key: &str) -> Result<(), Problem> {
        self.find_key(key.trim()).await.map(drop)
    }

    /// The keys that are not revoked, oldest first. It does not ask the database.
    pub fn known_keys(&self) -> Result<Vec<ApiKey>, Problem> {
        let stored = Arc::clone(&self.key_snapshot().keys);
        let mut keys = Vec::from_iter(stored.valid.values().cloned());
        for id in self.keys.files.list().map_err(unreadable)?.into_iter().flat_map(|it| it.ids) {
            if !stored.valid.contains_key(&id) && !stored.revoked.contains(&id) {
                keys.extend(self.keys.files.read(&id).map_err(unreadable)?.map(|it| it.0));
            }
        }
        keys.sort_by_key(|key| key.created);
        Ok(keys)
    }

    /// A valid key that an earlier request has shown.
    pub(crate) fn key_in_use(&self, text: &str) -> Option<Arc<UsedKey>> {
        let used = Arc::clone(&*self.keys.used.get(&blake3::hash(text.as_bytes()))?);
        used.is_valid().then_some(used)
    }

    pub(crate) async fn find_key(&self, text: &str) -> Result<Arc<UsedKey>, Problem> {
        // The key may have been revoked since the snapshot was saved.
        self.access.keys.first().await;
        if let Some(used) = self.key_in_snapshot(text)? {
            return Ok(used);
        }
        let is_current = self.access.keys.next().await;
        let is_stored =
            || id_in(text).is_some_and(|id| self.key_snapshot().keys.valid.contains_key(id));
        match self.key_in_snapshot(text)? {
            Some(used) => Ok(used),
            None if !is_current && (self.database.is_postgres() || is_stored()) => {
                Err(Code::Unavailable
                    .because("the API key cannot be checked while the database is down"))
            }
            None => Err(wrong()),
        }
    }

    /// `None` if only a newer snapshot can tell.
    pub(crate) fn key_in_snapshot(&self, text: &str) -> Result<Option<Arc<UsedKey>>, Problem> {
        let Some((key, file)) = self.stored_key(id_in(text).ok_or_else(wrong)?)? else {
            return Ok(None);
        };
        // The lock keeps a revocation from passing between this check and the insertion.
        let snapshot = self.key_snapshot();
        let until = self.key_valid_until(&snapshot, &key.id, file.is_some());
        let until = until.filter(|_| key.has_text(text)).ok_or_else(wrong)?;
        if until <= wall_clock() {
            return Ok(None);
        }
        let new = UsedKey::new(key, Capacity::of_key(), file, until);
        let mut used =
            self.keys.used.entry(blake3::hash(text.as_bytes())).or_insert_with(|| Arc::clone(&new));
        if !used.is_valid() {
            std::mem::replace(&mut *used, new).set_valid_until(None);
        }
        Ok(Some(Arc::clone(&used)))
    }

    /// With its file, if it depends on that.
    fn stored_key(&self, id: &str) -> Result<Option<(ApiKey, Option<PathBuf>)>, Problem> {
        let keys = Arc::clone(&self.key_snapshot().keys);
        let needs_file = !self.database.is_postgres() && keys.with_file.contains(id);
        if let Some(key) = keys.valid.get(id).filter(|_| !needs_file) {
            return Ok(Some((key.clone(), None)));
        }
        match self.keys.files.read(id).map_err(unreadable)? {
            None if needs_file || keys.revoked.contains(id) => Err(wrong()),
            filed => Ok(filed.map(|(key, file)| (key, Some(file)))),
        }
    }

    /// `None` for a revoked key.
    fn key_valid_until(&self, snapshot: &Snapshot, id: &str, has_file: bool) -> Option<TimeMs> {
        if snapshot.keys.revoked.contains(id) {
            None
        } else if has_file && !self.database.is_postgres() {
            // Deleting the file revokes it, also during an outage.
            Some(TimeMs::new(u64::MAX))
        } else {
            let exists = has_file || snapshot.keys.valid.contains_key(id);
            exists.then(|| snapshot.confirmed.plus_ms(self.access.grace_ms))
        }
    }

    fn key_snapshot(&self) -> RwLockReadGuard<'_, Snapshot> {
        self.access.snapshot.read().unwrap_or_else(PoisonError::into_inner)
    }

    fn set_key_snapshot(&self, new: &Snapshot) {
        let mut snapshot = self.access.snapshot.write().unwrap_or_else(PoisonError::into_inner);
        *snapshot = new.clone();
        self.keys.used.retain(|_, used| {
            let until = self.key_valid_until(new, &used.key.id, used.file.is_some());
            used.set_valid_until(until);
            until.is_some()
        });
    }
}

pub async fn follow_database(api: &Api) {
    let mut snapshot = api.key_snapshot().clone();
    let (mut version, mut saved, started) = (None, TimeMs::new(0), wall_clock());
    loop {
        let round = async {
            let (began, newest) = (wall_clock(), Some(api.database.keys_version().await?));
            let has_changed = newest != version;
            if has_changed {
                let rows = api.database.all_keys().await?;
                snapshot.keys = Arc::new(spawn_blocking(|| Keys::of(rows)).await?);
            }
            (version, snapshot.confirmed) = (newest, began);
            api.set_key_snapshot(&snapshot);
            if has_changed || began.since_ms(saved) >= SAVE_INTERVAL_MS.min(api.access.grace_ms / 4)
            {
                saved = began;
                let (copy, database) = (snapshot.clone(), api.database.clone());
                if let Err(error) = spawn_blocking(move || copy.save(&database)).await? {
                    tracing::warn!(
                        "the API keys cannot be saved for a start during an outage: {error:#}"
                    );
                }
            }
            Ok(())
        };
        api.access.keys.run_and_pause(round).await;
        let confirmed = if snapshot.confirmed.get() == 0 { started } else { snapshot.confirmed };
        let age = std::time::Duration::from_millis(wall_clock().since_ms(confirmed));
        metrics::gauge!("tributary_gateway_api_keys_age_seconds").set(age.as_secs_f64());
    }
}

fn wrong() -> Problem {
    Code::Unauthenticated.because("the API key is wrong or revoked")
}

fn unreadable(error: anyhow::Error) -> Problem {
    tracing::error!("{error:#}");
    Code::Unavailable.because("the gateway cannot read its API keys")
}
