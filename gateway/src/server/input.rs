//! Parses the body, query and path of a request. Errors name the invalid field.

use std::fmt;
use std::future::poll_fn;
use std::marker::PhantomData;
use std::pin::Pin;
use std::str::FromStr;

use axum::body::{Bytes, HttpBody};
use axum::extract::{FromRequest, FromRequestParts, Request};
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderName, header};
use serde::de::{DeserializeOwned, IgnoredAny, Visitor};
use serde::{Deserialize, Deserializer};

use crate::access::caller::too_large;
use crate::limits::{BODY_BYTES_MAX, READ_TIME_MAX, TEXT_CHARACTERS_MAX};
use crate::problem::Problem;
use crate::problem::catalogue::Code;
use crate::server::wording;

/// A body that was declared as JSON.
pub struct JsonBody(Vec<u8>);

/// As [`JsonBody`], for a request whose fields are all optional. No body counts as `{}`.
pub struct OptionalBody(pub JsonBody);

/// A body of any media type.
pub struct RawBody(pub Vec<u8>);

pub struct Query<T>(pub T);

/// The one variable part of a path.
pub struct Segment<T>(pub T);

/// The header `Idempotency-Key`.
pub struct KeyHeader(pub Option<Text>);

/// A caller's own text, of limited length and not empty.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(try_from = "String")]
pub struct Text(pub String);

/// A value that is deserialized from a string with `FromStr`.
#[derive(Debug, Clone)]
pub struct Parsed<T>(pub T);

impl<S: Sync> FromRequest<S> for JsonBody {
    type Rejection = Problem;

    async fn from_request(request: Request, _: &S) -> Result<Self, Problem> {
        Self::read(request).await
    }
}

impl<S: Sync> FromRequest<S> for OptionalBody {
    type Rejection = Problem;

    async fn from_request(request: Request, _: &S) -> Result<Self, Problem> {
        let declared = check_media_type(request.headers());
        let body = JsonBody::read_any(request).await?;
        if body.0.trim_ascii().is_empty() {
            return Ok(Self(JsonBody(b"{}".into())));
        }
        declared.map(|()| Self(body))
    }
}

impl<S: Sync> FromRequest<S> for RawBody {
    type Rejection = Problem;

    async fn from_request(request: Request, _: &S) -> Result<Self, Problem> {
        Ok(Self(JsonBody::read_any(request).await?.0))
    }
}

fn check_media_type(headers: &HeaderMap) -> Result<(), Problem> {
    let declared = headers.get(header::CONTENT_TYPE).and_then(|it| it.to_str().ok());
    let media_type = declared.and_then(|it| it.split(';').next()).unwrap_or_default();
    if !media_type.trim().eq_ignore_ascii_case("application/json") {
        return Err(Code::NotJson.because("send the header `Content-Type: application/json`"));
    }
    Ok(())
}

impl JsonBody {
    pub async fn read(
        request: Request<impl HttpBody<Data = Bytes> + Unpin>,
    ) -> Result<Self, Problem> {
        check_media_type(request.headers())?;
        Self::read_any(request).await
    }

    async fn read_any(
        request: Request<impl HttpBody<Data = Bytes> + Unpin>,
    ) -> Result<Self, Problem> {
        let mut body = request.into_body();
        // Authentication has already reserved this much of the gateway's memory.
        let declared = body.size_hint().lower().try_into().unwrap_or(0);
        let mut bytes = Vec::with_capacity(BODY_BYTES_MAX.min(declared));
        let read = async {
            while let Some(frame) = poll_fn(|context| Pin::new(&mut body).poll_frame(context)).await
            {
                let frame =
                    frame.map_err(|_| Code::InvalidRequest.because("the body is cut off"))?;
                let chunk = frame.into_data().unwrap_or_default();
                if bytes.len() + chunk.len() > BODY_BYTES_MAX {
                    return Err(too_large());
                }
                bytes.extend_from_slice(&chunk);
            }
            Ok(())
        };
        let late =
            |_| Code::TooSlow.because(format!("a body must arrive within {READ_TIME_MAX:?}"));
        tokio::time::timeout(READ_TIME_MAX, read).await.map_err(late)??;
        Ok(Self(bytes))
    }

    pub fn is_array(&self) -> bool {
        self.0.trim_ascii_start().starts_with(b"[")
    }

    pub fn object<T: DeserializeOwned>(&self) -> Result<T, Problem> {
        // Serde would take the values of an array as the fields, in order.
        if !self.0.trim_ascii_start().starts_with(b"{") {
            return Err(Code::InvalidRequest.because("the body must be a JSON object"));
        }
        self.parse()
    }

    /// Tracking the field takes time, so only a second pass over a wrong body does it.
    pub fn parse<T: DeserializeOwned>(&self) -> Result<T, Problem> {
        // The fast parser neither checks each string for UTF-8, nor tracks the field of an error.
        if let Ok(Ok(parsed)) = str::from_utf8(&self.0).map(serde_json::from_str) {
            return Ok(parsed);
        }
        let mut parser = serde_json::Deserializer::from_slice(&self.0);
        let parsed = serde_path_to_error::deserialize(&mut parser)
            .map_err(|error| self.malformed(error.inner(), Some(error.path())))?;
        parser.end().map_err(|error| self.malformed(&error, None))?;
        Ok(parsed)
    }

    fn malformed(
        &self,
        error: &serde_json::Error,
        path: Option<&serde_path_to_error::Path>,
    ) -> Problem {
        let mut message = error.to_string();
        // Where an enum's string is expected, the parser reports any other type as a missing value.
        if let Some(place) = message.strip_prefix("expected value")
            && serde_json::from_slice::<IgnoredAny>(&self.0).is_ok()
        {
            message = format!("expected a string{place}");
        }
        invalid(&message, path)
    }
}

fn invalid(error: &dyn fmt::Display, path: Option<&serde_path_to_error::Path>) -> Problem {
    let message = error.to_string();
    let problem = Code::InvalidRequest.because(wording::plain(&message));
    match (path.filter(|path| path.iter().next().is_some()), wording::named_field(&message)) {
        (Some(path), Some(field)) => problem.at(format!("{path}.{field}")),
        (Some(path), None) => problem.at(path),
        (None, Some(field)) => problem.at(field),
        (None, None) => problem,
    }
}

impl<S: Sync, T: DeserializeOwned> FromRequestParts<S> for Query<T> {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, Problem> {
        let pairs = form_urlencoded::parse(parts.uri.query().unwrap_or_default().as_bytes());
        let read = serde_path_to_error::deserialize(serde_urlencoded::Deserializer::new(pairs));
        read.map(Self).map_err(|error| invalid(error.inner(), Some(error.path())))
    }
}

/// Rejects every query parameter, so that a request with `?dry_run=true` does not pay.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Nothing {}

impl<S: Send + Sync, T: FromStr<Err: fmt::Display>> FromRequestParts<S> for Segment<T> {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Self, Problem> {
        let text = axum::extract::Path::<String>::from_request_parts(parts, state).await;
        let text = text.map_err(|_| Code::InvalidRequest.because("the path is not UTF-8"))?;
        text.parse().map(Self).map_err(|error| invalid(&error, None))
    }
}

impl<S: Sync> FromRequestParts<S> for KeyHeader {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, Problem> {
        Self::of(&parts.headers)
    }
}

impl KeyHeader {
    pub fn of(headers: &HeaderMap) -> Result<Self, Problem> {
        static NAME: HeaderName = HeaderName::from_static("idempotency-key");
        let wrong = |rule: &str| Code::InvalidRequest.because(rule).at("Idempotency-Key");
        let mut values = headers.get_all(&NAME).into_iter();
        let Some(value) = values.next() else { return Ok(Self(None)) };
        if values.next().is_some() {
            return Err(wrong("the header is given twice"));
        }
        let text = str::from_utf8(value.as_bytes()).map_err(|_| wrong("it is not UTF-8"))?;
        Text::try_from(text.to_owned()).map(|it| Self(Some(it))).map_err(|rule| wrong(&rule))
    }
}

impl TryFrom<String> for Text {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        // A text has no more characters than bytes, so only a long one needs counting.
        let is_short = text.len() <= TEXT_CHARACTERS_MAX;
        let length = if is_short { text.len() } else { text.chars().count() };
        match length {
            1..=TEXT_CHARACTERS_MAX => Ok(Self(text)),
            count => {
                Err(format!("it must have 1 to {TEXT_CHARACTERS_MAX} characters, not {count}"))
            }
        }
    }
}

impl<'de, T: FromStr<Err: fmt::Display>> Deserialize<'de> for Parsed<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_str(Parser(PhantomData))
    }
}

/// Parses without a copy of the text.
struct Parser<T>(PhantomData<T>);

impl<T: FromStr<Err: fmt::Display>> Visitor<'_> for Parser<T> {
    type Value = Parsed<T>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a string")
    }

    fn visit_str<E: serde::de::Error>(self, text: &str) -> Result<Parsed<T>, E> {
        text.parse().map(Parsed).map_err(E::custom)
    }
}
