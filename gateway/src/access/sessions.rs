//! Sessions of browsers. A session stands for a person, or for an API key that the browser need not keep.
//!
//! With its cookie alone, a request can only read. The session of a key is in memory, and ends with
//! the gateway. That of a person holds at every gateway of the database.

mod people;

use std::collections::HashMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use axum::http::{HeaderMap, header};

use self::people::PeopleSessions;
use crate::access::api_keys::{UsedKey, new_secret};
use crate::limits::{SESSION_AGE_MAX, SESSION_IDLE_MAX, SESSIONS_OF_KEY_MAX};

/// Browsers accept this name only by HTTPS, and from no other host.
const SECURE_NAME: &str = "__Host-tributary";
const LOOPBACK_NAME: &str = "tributary";
/// The cookie of a person begins with it.
pub(crate) const PERSON_PREFIX: &str = "p";

pub struct Sessions {
    pub(crate) people: PeopleSessions,
    is_https: bool,
    /// By the hash of the cookie, with the time of the last request.
    open: Mutex<HashMap<blake3::Hash, (Arc<Session>, Instant)>>,
}

pub struct Session {
    pub(crate) used: Arc<UsedKey>,
    /// Every form has it, and no other site can know it.
    pub form_token: String,
    pub(crate) is_of_person: bool,
    started: Instant,
    is_closed: AtomicBool,
}

impl Sessions {
    pub(crate) fn new(is_https: bool) -> Self {
        Self { people: PeopleSessions::default(), is_https, open: Mutex::default() }
    }

    /// Returns the value of `Set-Cookie`. `request` tells whether a proxy in front speaks HTTPS.
    pub(crate) fn open(&self, used: Arc<UsedKey>, request: &HeaderMap, now: Instant) -> String {
        let mut open = self.lock();
        open.retain(|_, (session, seen)| session.is_open(now) && now - *seen < SESSION_IDLE_MAX);
        let of_key = open.iter().filter(|(_, (it, _))| it.used.key.id == used.key.id);
        if of_key.clone().count() >= SESSIONS_OF_KEY_MAX
            && let Some((&idlest, _)) = of_key.min_by_key(|(_, (_, seen))| *seen)
        {
            open.remove(&idlest).inspect(|(session, _)| session.close());
        }
        let cookie = new_secret();
        let session = Session {
            used,
            form_token: new_secret(),
            is_of_person: false,
            started: now,
            is_closed: false.into(),
        };
        open.insert(blake3::hash(cookie.as_bytes()), (Arc::new(session), now));
        self.set_cookie(request, &cookie)
    }

    pub(crate) fn find(&self, request: &HeaderMap, now: Instant) -> Option<Arc<Session>> {
        let value = self.cookie_of(request)?;
        if value.starts_with(PERSON_PREFIX) {
            return self.people.find(&blake3::hash(value.as_bytes()).to_hex());
        }
        let mut open = self.lock();
        let (session, seen) = open.get_mut(&blake3::hash(value.as_bytes()))?;
        if !session.is_open(now) || now - *seen >= SESSION_IDLE_MAX {
            return None;
        }
        *seen = now;
        Some(Arc::clone(session))
    }

    /// Ends the request's session, if it has one. Returns the value of `Set-Cookie`.
    pub fn close(&self, request: &HeaderMap) -> String {
        self.find(request, Instant::now()).inspect(|session| session.close());
        self.set_cookie(request, "") + "; Max-Age=0"
    }

    pub(crate) fn claims_person(&self, request: &HeaderMap) -> bool {
        self.cookie_of(request).is_some_and(|it| it.starts_with(PERSON_PREFIX))
    }

    fn cookie_of<'a>(&self, request: &'a HeaderMap) -> Option<&'a str> {
        let loopback = || cookie(request, LOOPBACK_NAME).filter(|_| !self.is_https);
        cookie(request, SECURE_NAME).or_else(loopback)
    }

    pub(crate) fn set_cookie(&self, request: &HeaderMap, value: &str) -> String {
        let origin = request.get(header::ORIGIN);
        match self.is_https || origin.is_some_and(|it| it.as_bytes().starts_with(b"https:")) {
            true => format!("{SECURE_NAME}={value}; Path=/; HttpOnly; SameSite=Lax; Secure"),
            false => format!("{LOOPBACK_NAME}={value}; Path=/; HttpOnly; SameSite=Lax"),
        }
    }

    fn lock(&self) -> MutexGuard<'_, HashMap<blake3::Hash, (Arc<Session>, Instant)>> {
        self.open.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Session {
    pub(crate) fn is_open(&self, now: Instant) -> bool {
        !self.is_closed.load(Ordering::Relaxed)
            && now - self.started < SESSION_AGE_MAX
            && self.used.is_valid()
    }

    /// Takes the same time for every wrong token.
    #[must_use]
    pub fn has_form_token(&self, token: &str) -> bool {
        blake3::hash(token.as_bytes()) == blake3::hash(self.form_token.as_bytes())
    }

    fn close(&self) {
        self.is_closed.store(true, Ordering::Relaxed);
    }
}

/// The value of a request's cookie.
#[must_use]
pub fn cookie<'a>(request: &'a HeaderMap, name: &str) -> Option<&'a str> {
    let lines = request.get_all(header::COOKIE).into_iter();
    let pairs = lines.flat_map(|line| line.as_bytes().split(|byte| *byte == b';'));
    let mut pairs = pairs.filter_map(|pair| str::from_utf8(pair).ok()?.trim().split_once('='));
    pairs.find(|pair| pair.0 == name).map(|pair| pair.1)
}

#[cfg(test)]
mod tests {
    use tributary_client::TimeMs;

    use super::*;
    use crate::access::api_keys::{ApiKeys, Rights, Scope};
    use crate::server::capacity::Capacity;

    fn with_cookie(set: &str) -> HeaderMap {
        let line = format!("other=é; {}", set.split(';').next().unwrap());
        HeaderMap::from_iter([(header::COOKIE, line.try_into().unwrap())])
    }

    #[test]
    fn a_session_ends_when_it_is_idle_old_closed_displaced_or_revoked() {
        let directory = tempfile::tempdir().unwrap();
        let (keys, sessions) = (ApiKeys::new(directory.path()), Sessions::new(true));
        let (stored, key) = keys.create("desk", Rights::Scopes([Scope::Read].into())).unwrap();
        let file = keys.files.read(&stored.id).unwrap().map(|it| it.1);
        let used = UsedKey::new(stored, Capacity::of_key(), file, TimeMs::new(u64::MAX));
        let start = Instant::now();
        let set = |at| sessions.open(Arc::clone(&used), &HeaderMap::new(), at);
        let is_open = |request: &HeaderMap, at| sessions.find(request, at).is_some();

        let first = set(start);
        assert!(first.ends_with("; Path=/; HttpOnly; SameSite=Lax; Secure"), "{first}");
        assert!(!is_open(&with_cookie(&first.replace("__Host-", "")), start));
        assert!(!is_open(&with_cookie(&first), start + SESSION_IDLE_MAX));

        let (busy, step) = (with_cookie(&set(start)), SESSION_IDLE_MAX / 2);
        let end = (1..).map(|turn| step * turn).find(|age| !is_open(&busy, start + *age));
        assert_eq!(end, Some(SESSION_AGE_MAX));

        let closed = with_cookie(&set(start));
        assert!(sessions.close(&closed).ends_with("Max-Age=0") && !is_open(&closed, start));

        let (idlest, later) = (with_cookie(&set(start)), start + step);
        let others: Vec<_> = (0..SESSIONS_OF_KEY_MAX).map(|_| with_cookie(&set(later))).collect();
        let last = others.last().unwrap();
        assert!(!is_open(&idlest, later) && is_open(last, later));
        keys.revoke(&key).unwrap();
        assert!(!is_open(last, later));
    }
}
