//! A request's caller: its key, what it may do, and how long it waits.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::FromRequestParts;
use axum::http::request::Parts;
use axum::http::{HeaderMap, Method, header};
use tokio::time::Instant;
use tributary_client::{AccountId, Client};

use crate::api::Api;
use crate::api_keys::{ApiKey, Rights, Scope, UsedKey};
use crate::catalogue::Code;
use crate::headers::preferred_wait;
use crate::limits::{
    BODY_BYTES_MAX, HEAD_BYTES_MAX, REQUEST_BYTES_MIN, WAIT_DEFAULT, WAIT_MAX, WAIT_MIN,
};
use crate::problem::Problem;
use crate::room::{self, Place};
use crate::sessions::Session;

/// The first argument of every route that needs a key. So no body is read without one.
pub struct Caller {
    pub api: Arc<Api>,
    used: Arc<UsedKey>,
    pub session: Option<Arc<Session>>,
    pub wait: Duration,
    /// The request's share of the gateway's memory.
    pub room: Place,
}

impl FromRequestParts<Arc<Api>> for Caller {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, api: &Arc<Api>) -> Result<Self, Problem> {
        if parts.method == Method::GET
            && !parts.headers.contains_key(header::AUTHORIZATION)
            && let Some(caller) = Self::of_session(&parts.headers, api)?
        {
            return Ok(caller);
        }
        Self::of_api_key(&parts.headers, api)
    }
}

impl Caller {
    pub(crate) fn of_api_key(headers: &HeaderMap, api: &Arc<Api>) -> Result<Self, Problem> {
        Self::new(api_key(headers, api)?, None, headers, api)
    }

    /// `None` without an open session. Check a form's token before you change anything for it.
    pub fn of_session(headers: &HeaderMap, api: &Arc<Api>) -> Result<Option<Self>, Problem> {
        let session = api.sessions.find(headers, std::time::Instant::now());
        session.map(|it| Self::new(Arc::clone(&it.used), Some(it), headers, api)).transpose()
    }

    fn new(
        used: Arc<UsedKey>,
        session: Option<Arc<Session>>,
        headers: &HeaderMap,
        api: &Arc<Api>,
    ) -> Result<Self, Problem> {
        let bytes = u32::try_from(body_bytes(headers)?).unwrap_or(u32::MAX);
        let room = room::take(&used.room.bytes, &api.room.bytes, bytes);
        let room =
            room.ok_or_else(|| Code::Overloaded.because("too many requests are under way"))?;
        Ok(Self { api: Arc::clone(api), used, session, wait: wait(headers), room })
    }

    pub fn key(&self) -> &ApiKey {
        &self.used.key
    }

    /// Each call of it waits at most as long as the caller wants to.
    pub fn client(&self) -> Client {
        self.api.client.with_deadline(self.wait)
    }

    /// For a wait that begins now.
    pub fn deadline(&self) -> Instant {
        Instant::now() + self.wait
    }

    /// For a stream or a statement.
    pub fn long_reply(&self) -> Result<Place, Problem> {
        let place = room::take(&self.used.room.long_replies, &self.api.room.long_replies, 1);
        place.ok_or_else(|| Code::Overloaded.because("too many streams and statements are open"))
    }

    /// For a web page.
    pub fn page(&self) -> Result<Place, Problem> {
        let place = room::take(&self.used.room.pages, &self.api.room.pages, 1);
        place.ok_or_else(|| Code::Overloaded.because("too many pages are being made"))
    }

    /// `false` once it is revoked, or the session has ended.
    pub fn has_valid_key(&self) -> bool {
        self.used.is_valid()
            && self.session.as_ref().is_none_or(|it| it.is_open(Instant::now().into_std()))
    }

    pub fn require(&self, scope: Scope) -> Result<(), Problem> {
        match &self.used.key.rights {
            Rights::Scopes(scopes) if scopes.contains(&scope) => Ok(()),
            Rights::Scopes(_) => {
                Err(Code::Forbidden.because(format!("this needs a key with the scope {scope}")))
            }
            Rights::Merchant(_) => Err(not_its_merchant()),
        }
    }

    /// For a merchant's key, the only account that it may read. Other keys need the scope `read`.
    pub fn only_merchant(&self) -> Result<Option<AccountId>, Problem> {
        match self.used.key.rights {
            Rights::Merchant(merchant) => Ok(Some(merchant)),
            Rights::Scopes(_) => self.require(Scope::Read).map(|()| None),
        }
    }
}

pub fn not_its_merchant() -> Problem {
    Code::Forbidden.because("a merchant's key reads that merchant and its payments, and no more")
}

/// Room for a request's head, from the share of its API key. `None` also without a valid key.
pub fn room_for_head(headers: &HeaderMap, api: &Api) -> Option<Place> {
    room::take(&api_key(headers, api).ok()?.room.bytes, &api.room.bytes, HEAD_BYTES_MAX)
}

fn api_key(headers: &HeaderMap, api: &Api) -> Result<Arc<UsedKey>, Problem> {
    let value = headers.get(header::AUTHORIZATION).and_then(|value| value.to_str().ok());
    let bearer =
        value.and_then(|it| it.split_once(' ')).filter(|it| it.0.eq_ignore_ascii_case("bearer"));
    let Some((_, text)) = bearer else {
        return Err(Code::Unauthenticated.because("send the header `Authorization: Bearer KEY`"));
    };
    api.used_key(text)
}

pub fn declared_length(headers: &HeaderMap) -> Option<usize> {
    headers.get(header::CONTENT_LENGTH)?.to_str().ok()?.parse().ok()
}

fn body_bytes(headers: &HeaderMap) -> Result<usize, Problem> {
    match declared_length(headers) {
        _ if headers.contains_key(header::TRANSFER_ENCODING) => Ok(BODY_BYTES_MAX),
        Some(bytes) if bytes > BODY_BYTES_MAX => Err(too_large()),
        bytes => Ok(bytes.unwrap_or(0).max(REQUEST_BYTES_MIN)),
    }
}

pub fn too_large() -> Problem {
    Code::TooLarge.because(format!("a body has at most {BODY_BYTES_MAX} bytes"))
}

fn wait(headers: &HeaderMap) -> Duration {
    preferred_wait(headers).unwrap_or(WAIT_DEFAULT).clamp(WAIT_MIN, WAIT_MAX)
}
