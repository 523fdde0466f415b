//! A request's caller: its key, what it may do, and how long it waits.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::FromRequestParts;
use axum::http::request::Parts;
use axum::http::{HeaderMap, header};
use tokio::time::Instant;
use tributary_client::{AccountId, Client};

use crate::api::Api;
use crate::api_keys::{Rights, Scope, UsedKey};
use crate::catalogue::Code;
use crate::limits::{BODY_BYTES_MAX, REQUEST_BYTES_MIN, WAIT_DEFAULT, WAIT_MAX, WAIT_MIN};
use crate::problem::Problem;
use crate::room::{self, Place};

/// The first argument of every route that needs a key. So no body is read without one.
pub struct Caller {
    pub api: Arc<Api>,
    used: Arc<UsedKey>,
    wait: Duration,
    /// The request's share of the gateway's memory.
    pub room: Place,
}

impl FromRequestParts<Arc<Api>> for Caller {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, api: &Arc<Api>) -> Result<Self, Problem> {
        let used = api_key(&parts.headers, api)?;
        let bytes = u32::try_from(body_bytes(&parts.headers)?).unwrap_or(u32::MAX);
        let room = room::take(&used.room.bytes, &api.room.bytes, bytes);
        let room =
            room.ok_or_else(|| Code::Overloaded.because("too many requests are under way"))?;
        Ok(Self { api: Arc::clone(api), used, wait: wait(&parts.headers), room })
    }
}

impl Caller {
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

    /// `false` once it is revoked.
    pub fn has_valid_key(&self) -> bool {
        self.used.is_valid()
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

fn api_key(headers: &HeaderMap, api: &Api) -> Result<Arc<UsedKey>, Problem> {
    let value = headers.get(header::AUTHORIZATION).and_then(|value| value.to_str().ok());
    let bearer =
        value.and_then(|it| it.split_once(' ')).filter(|it| it.0.eq_ignore_ascii_case("bearer"));
    let Some((_, text)) = bearer else {
        return Err(Code::Unauthenticated.because("send the header `Authorization: Bearer KEY`"));
    };
    match api.keys.find(text.trim()) {
        Ok(Some(key)) => Ok(key),
        Ok(None) => Err(Code::Unauthenticated.because("the API key is wrong or revoked")),
        Err(error) => {
            tracing::error!("{error:#}");
            Err(Code::Unavailable.because("the gateway cannot read its API keys"))
        }
    }
}

fn body_bytes(headers: &HeaderMap) -> Result<usize, Problem> {
    let length = headers.get(header::CONTENT_LENGTH).and_then(|it| it.to_str().ok()?.parse().ok());
    match length {
        _ if headers.contains_key(header::TRANSFER_ENCODING) => Ok(BODY_BYTES_MAX),
        Some(bytes) if bytes > BODY_BYTES_MAX => Err(too_large()),
        bytes => Ok(bytes.unwrap_or(0).max(REQUEST_BYTES_MIN)),
    }
}

pub fn too_large() -> Problem {
    Code::TooLarge.because(format!("a body has at most {BODY_BYTES_MAX} bytes"))
}

/// RFC 7240: a preference that is not understood is ignored.
fn wait(headers: &HeaderMap) -> Duration {
    let values = headers.get_all("prefer").into_iter().filter_map(|value| value.to_str().ok());
    let mut preferences = values.flat_map(|value| value.split(','));
    let seconds = preferences.find_map(|it| it.trim().strip_prefix("wait=")?.parse().ok());
    seconds.map_or(WAIT_DEFAULT, Duration::from_secs).clamp(WAIT_MIN, WAIT_MAX)
}
