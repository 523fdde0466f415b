//! Authenticates a request, and holds its caller's API key, rights and timeout.

mod rights;

use std::sync::Arc;
use std::time::Duration;

use axum::extract::FromRequestParts;
use axum::http::request::Parts;
use axum::http::{HeaderMap, Method, header};
use tokio::time::Instant;
use tributary_client::Client;

use crate::access::api_keys::{ApiKey, UsedKey};
use crate::access::sessions::Session;
use crate::api::Api;
use crate::limits::{
    BODY_BYTES_MAX, HEAD_BYTES_MAX, REQUEST_BYTES_MIN, WAIT_DEFAULT, WAIT_MAX, WAIT_MIN,
};
use crate::problem::Problem;
use crate::problem::catalogue::Code;
use crate::server::capacity::{self, Place};
use crate::server::headers::{preferred_wait, prefers_final};

/// The first argument of every route that needs an API key, so no body is read before authentication.
pub struct Caller {
    pub api: Arc<Api>,
    used: Arc<UsedKey>,
    pub session: Option<Arc<Session>>,
    pub wait: Duration,
    pub wants_final: bool,
    /// The memory reserved for this request, which is released when it is dropped.
    pub room: Place,
}

impl FromRequestParts<Arc<Api>> for Caller {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, api: &Arc<Api>) -> Result<Self, Problem> {
        if parts.method == Method::GET
            && !parts.headers.contains_key(header::AUTHORIZATION)
            && let Some(caller) = Self::of_browser(&parts.headers, api).await?
        {
            return Ok(caller);
        }
        Self::of_api_key(&parts.headers, api).await
    }
}

impl Caller {
    pub(crate) async fn of_api_key(headers: &HeaderMap, api: &Arc<Api>) -> Result<Self, Problem> {
        let text = bearer(headers)?;
        let used = match api.key_in_use(text) {
            Some(used) => used,
            None => Box::pin(api.find_key(text)).await?,
        };
        Self::new(used, None, headers, api)
    }

    /// As [`Self::of_session`], but it also finds a person who has signed in a moment ago.
    pub async fn of_browser(headers: &HeaderMap, api: &Arc<Api>) -> Result<Option<Self>, Problem> {
        match Self::of_session(headers, api)? {
            None if api.sessions.claims_person(headers) => {
                api.access.sessions.next().await;
                Self::of_session(headers, api)
            }
            found => Ok(found),
        }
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
        let room = capacity::take(&used.capacity.bytes, &api.capacity.bytes, bytes);
        let room =
            room.ok_or_else(|| Code::Overloaded.because("too many requests are under way"))?;
        let wants_final = prefers_final(headers);
        Ok(Self { api: Arc::clone(api), used, session, wait: wait(headers), wants_final, room })
    }

    /// The API key. For a signed-in team member, it carries the rights of the member's role.
    pub fn key(&self) -> &ApiKey {
        &self.used.key
    }

    /// An SDK client whose calls each time out after the caller's wait.
    pub fn client(&self) -> Client {
        self.api.client.with_deadline(self.wait)
    }

    /// When the caller's wait ends if it begins now.
    pub fn deadline(&self) -> Instant {
        Instant::now() + self.wait
    }

    /// Reserves capacity for an event stream or an account statement.
    pub fn long_reply(&self) -> Result<Place, Problem> {
        let place =
            capacity::take(&self.used.capacity.long_replies, &self.api.capacity.long_replies, 1);
        place.ok_or_else(|| Code::Overloaded.because("too many streams and statements are open"))
    }

    /// Reserves capacity for rendering a dashboard page.
    pub fn page(&self) -> Result<Place, Problem> {
        let place = capacity::take(&self.used.capacity.pages, &self.api.capacity.pages, 1);
        place.ok_or_else(|| Code::Overloaded.because("too many pages are being made"))
    }

    /// Returns `false` once the API key is revoked or the session has ended.
    pub fn has_valid_key(&self) -> bool {
        self.used.is_valid()
            && self.session.as_ref().is_none_or(|it| it.is_open(Instant::now().into_std()))
    }

    /// The name, if a person has signed in.
    pub fn person(&self) -> Option<&str> {
        self.session.as_ref().filter(|it| it.is_of_person).map(|_| self.key().name.as_str())
    }
}

pub fn not_its_merchant() -> Problem {
    Code::Forbidden.because("a merchant's key reads that merchant and its payments, and refunds them only if it was created for that")
}

/// Reserves memory for a request's headers. Returns `None` at capacity, or without a valid API key.
pub fn reserve_head(headers: &HeaderMap, api: &Api) -> Option<Place> {
    let text = bearer(headers).ok()?;
    let used = api.key_in_use(text).or_else(|| api.key_in_snapshot(text).ok()?)?;
    capacity::take(&used.capacity.bytes, &api.capacity.bytes, HEAD_BYTES_MAX)
}

fn bearer(headers: &HeaderMap) -> Result<&str, Problem> {
    let value = headers.get(header::AUTHORIZATION).and_then(|value| value.to_str().ok());
    let bearer =
        value.and_then(|it| it.split_once(' ')).filter(|it| it.0.eq_ignore_ascii_case("bearer"));
    let Some((_, text)) = bearer else {
        return Err(Code::Unauthenticated.because("send the header `Authorization: Bearer KEY`"));
    };
    Ok(text.trim())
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
