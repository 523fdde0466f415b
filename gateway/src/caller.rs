//! Who sent a request, what that caller may do, and how long it waits.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::FromRequestParts;
use axum::http::request::Parts;
use axum::http::{HeaderMap, header};
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::Instant;
use tributary_client::{AccountId, Client};

use crate::api::Api;
use crate::api_keys::{ApiKey, Rights, Scope};
use crate::catalogue::Code;
use crate::limits::{BODY_BYTES_MAX, REQUEST_BYTES_MIN, WAIT_DEFAULT, WAIT_MAX, WAIT_MIN};
use crate::problem::Problem;

/// The first argument of every route that needs a key. So no body is read without one.
pub struct Caller {
    pub api: Arc<Api>,
    key: Arc<ApiKey>,
    wait: Duration,
    /// The request's share of the gateway's memory.
    pub room: OwnedSemaphorePermit,
}

impl FromRequestParts<Arc<Api>> for Caller {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, api: &Arc<Api>) -> Result<Self, Problem> {
        let key = api_key(&parts.headers, api)?;
        let bytes = u32::try_from(body_bytes(&parts.headers)?).unwrap_or(u32::MAX);
        let room = Arc::clone(&api.bytes_under_way).try_acquire_many_owned(bytes);
        let room = room.map_err(|_| Code::Overloaded.because("too many requests are under way"))?;
        Ok(Self { api: Arc::clone(api), key, wait: wait(&parts.headers), room })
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

    pub fn require(&self, scope: Scope) -> Result<(), Problem> {
        match &self.key.rights {
            Rights::Scopes(scopes) if scopes.contains(&scope) => Ok(()),
            Rights::Scopes(_) => {
                Err(Code::Forbidden.because(format!("this needs a key with the scope {scope}")))
            }
            Rights::Merchant(_) => Err(not_its_merchant()),
        }
    }

    /// For a merchant's key, the only account that it may read. Other keys need the scope `read`.
    pub fn only_merchant(&self) -> Result<Option<AccountId>, Problem> {
        match self.key.rights {
            Rights::Merchant(merchant) => Ok(Some(merchant)),
            Rights::Scopes(_) => self.require(Scope::Read).map(|()| None),
        }
    }
}

pub fn not_its_merchant() -> Problem {
    Code::Forbidden.because("a merchant's key reads that merchant and its payments, and no more")
}

fn api_key(headers: &HeaderMap, api: &Api) -> Result<Arc<ApiKey>, Problem> {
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
