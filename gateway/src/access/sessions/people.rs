//! A gateway's copy of people's sessions, which are in the database.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use tributary_client::{TimeMs, wall_clock};
use tributary_database::Database;
use tributary_database::access::SessionRow;

use super::Session;
use crate::access::api_keys::{ApiKey, UsedKey};
use crate::access::people::Grant;
use crate::limits::{SESSION_AGE_MAX, SESSION_IDLE_MAX};
use crate::server::capacity::Capacity;

const IDLE_MS_MAX: u64 = SESSION_IDLE_MAX.as_secs() * 1_000;
const AGE_MS_MAX: u64 = SESSION_AGE_MAX.as_secs() * 1_000;
/// The database learns at most this often that a session is in use.
const TOUCH_INTERVAL_MS: u64 = 60_000;

/// By the hash of the cookie.
#[derive(Default)]
pub struct PeopleSessions(Mutex<BTreeMap<String, Entry>>);

#[derive(Clone)]
struct Entry {
    session: Arc<Session>,
    seen: TimeMs,
    seen_in_database: TimeMs,
}

impl PeopleSessions {
    pub fn find(&self, hash: &str) -> Option<Arc<Session>> {
        let (mut all, now) = (self.lock(), wall_clock());
        let is_open =
            |it: &Entry| now.since_ms(it.seen) < IDLE_MS_MAX && it.session.is_open(Instant::now());
        let entry = all.get_mut(hash).filter(|it| is_open(it))?;
        entry.seen = now;
        Some(Arc::clone(&entry.session))
    }

    /// Tells the database which sessions were used or closed here, and reads all open ones.
    pub async fn refresh(&self, database: &Database, grace_ms: u64) -> anyhow::Result<()> {
        let (now, before) = (wall_clock(), self.lock().clone());
        for (hash, entry) in before {
            if entry.session.is_closed.load(Ordering::Relaxed) {
                database.end_session(&hash).await?;
            } else if entry.seen.since_ms(entry.seen_in_database) >= TOUCH_INTERVAL_MS {
                database.touch_session(&hash, entry.seen).await?;
            }
        }
        self.replace(database.sessions(now.minus_ms(IDLE_MS_MAX)).await?, now.plus_ms(grace_ms));
        Ok(())
    }

    fn replace(&self, rows: Vec<SessionRow>, valid_until: TimeMs) {
        let mut all = self.lock();
        let mut ended = std::mem::take(&mut *all);
        for row in rows {
            let known = ended.remove(&row.hash);
            let entry = known.or_else(|| Entry::of(&row, all.values().chain(ended.values())));
            let Some(Entry { session, seen, .. }) = entry else { continue };
            session.used.set_valid_until(Some(valid_until.min(row.started.plus_ms(AGE_MS_MAX))));
            all.insert(
                row.hash,
                Entry { session, seen: seen.max(row.seen), seen_in_database: row.seen },
            );
        }
        ended.values().for_each(|it| it.session.close());
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<String, Entry>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Entry {
    /// `None` for a role of a later release. All sessions of a person share the capacity of one API key.
    fn of<'a>(row: &SessionRow, others: impl Iterator<Item = &'a Self>) -> Option<Self> {
        let grant: Grant = serde_json::from_str(&row.rights).ok()?;
        let sibling = others.map(|it| &it.session.used).find(|it| it.key.id == row.person);
        let capacity = sibling.map_or_else(Capacity::of_key, |it| it.capacity.clone());
        let key = ApiKey {
            id: row.person.clone(),
            name: row.name.clone(),
            rights: grant.rights(),
            limits: grant.limits,
            created: row.started,
            hash: String::new(),
        };
        let session = Session {
            used: UsedKey::new(key, capacity, None, row.started),
            form_token: row.form_token.clone(),
            is_of_person: true,
            started: Instant::now(),
            is_closed: false.into(),
        };
        Some(Self { session: Arc::new(session), seen: row.seen, seen_in_database: row.seen })
    }
}
