//! Gives a request of HTTP/2 the form that it has in HTTP/1.1, so that no route knows two forms.

use std::future::poll_fn;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, ready};

use axum::body::{Bytes, HttpBody};
use axum::http::request::Parts;
use axum::http::{HeaderValue, Request, Response, StatusCode, header};
use h2::RecvStream;
use h2::server::SendResponse;
use hyper::body::{Frame, SizeHint};
use tokio::time::{Instant, timeout, timeout_at};

use crate::access::caller::declared_length;
use crate::limits::{
    DISCARD_BYTES_MAX, DISCARD_SILENCE_MAX, DISCARD_TIME_MAX, HTTP2_SMALL_BODY_TIME_MAX,
    REQUEST_BYTES_MIN,
};

/// One request and its reply. A route reads the body through a clone.
#[derive(Clone)]
pub struct Stream(Arc<Mutex<Halves>>);

pub struct Halves {
    receiver: RecvStream,
    pub sender: SendResponse<Bytes>,
    /// The caller waits for status 100 before it sends the body.
    pub expects_continue: bool,
}

pub struct RequestBody {
    /// What was read to find the length.
    start: Vec<u8>,
    rest: Stream,
    bytes_left: Option<u64>,
}

impl Stream {
    pub fn new(head: &Parts, receiver: RecvStream, sender: SendResponse<Bytes>) -> Self {
        let expected = head.headers.get(header::EXPECT).map(HeaderValue::as_bytes);
        let expects_continue = expected.is_some_and(|it| it.eq_ignore_ascii_case(b"100-continue"));
        Self(Arc::new(Mutex::new(Halves { receiver, sender, expects_continue })))
    }

    pub fn lock(&self) -> MutexGuard<'_, Halves> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The request has `Content-Length`, which `h2` enforces, or else `Transfer-Encoding`. These
    /// decide how much room it takes.
    pub async fn request(&self, mut head: Parts) -> Result<Request<RequestBody>, h2::Error> {
        as_http1(&mut head);
        let bytes_left = declared_length(&head.headers).map(|bytes| bytes as u64);
        let mut body = RequestBody { start: Vec::new(), rest: self.clone(), bytes_left };
        if bytes_left.is_none() {
            let read = timeout(HTTP2_SMALL_BODY_TIME_MAX, self.read_small(&mut body.start)).await;
            body.bytes_left = read.unwrap_or(Ok(None))?;
            let chunked = HeaderValue::from_static("chunked");
            match body.bytes_left {
                Some(bytes) => head.headers.insert(header::CONTENT_LENGTH, bytes.into()),
                None => head.headers.insert(header::TRANSFER_ENCODING, chunked),
            };
        }
        Ok(Request::from_parts(head, body))
    }

    /// Reads what the route has left. Many callers lose the reply if their stream is reset while
    /// they send.
    pub async fn discard_rest(&self) {
        if self.lock().receiver.is_end_stream() {
            return;
        }
        let (mut bytes, end) = (0, Instant::now() + DISCARD_TIME_MAX);
        let deadline = || end.min(Instant::now() + DISCARD_SILENCE_MAX);
        while bytes < DISCARD_BYTES_MAX
            && let Ok(Some(Ok(chunk))) = timeout_at(deadline(), self.next_chunk()).await
        {
            bytes += chunk.len() as u64;
        }
    }

    /// Returns the length of a small body. Many clients of HTTP/2 never declare one, and each of
    /// their payments would take the room of a full batch.
    async fn read_small(&self, start: &mut Vec<u8>) -> Result<Option<u64>, h2::Error> {
        while start.len() <= REQUEST_BYTES_MIN && !self.lock().expects_continue {
            match self.next_chunk().await {
                Some(chunk) => start.extend_from_slice(&chunk?),
                None => return Ok(Some(start.len() as u64)),
            }
        }
        Ok(None)
    }

    fn next_chunk(&self) -> impl Future<Output = Option<Result<Bytes, h2::Error>>> {
        poll_fn(|context| self.lock().poll_chunk(context))
    }
}

impl Halves {
    fn poll_chunk(&mut self, context: &mut Context<'_>) -> Poll<Option<Result<Bytes, h2::Error>>> {
        if std::mem::take(&mut self.expects_continue) {
            let mut interim = Response::new(());
            *interim.status_mut() = StatusCode::CONTINUE;
            self.sender.send_informational(interim)?;
        }
        let Some(chunk) = ready!(self.receiver.poll_data(context)?) else {
            return Poll::Ready(None);
        };
        self.receiver.flow_control().release_capacity(chunk.len())?;
        Poll::Ready(Some(Ok(chunk)))
    }
}

fn as_http1(head: &mut Parts) {
    // HTTP/1.1 drops blanks around a value. An idempotency key that kept them would pay again.
    for value in head.headers.values_mut() {
        let trimmed = value.as_bytes().trim_ascii();
        if trimmed.len() < value.len() {
            *value = HeaderValue::from_bytes(trimmed).expect("a part of a valid value is valid");
        }
    }
    let target = std::mem::take(&mut head.uri).into_parts();
    if let Some(Ok(host)) = target.authority.map(|it| HeaderValue::from_str(it.as_str())) {
        head.headers.insert(header::HOST, host);
    }
    if let Some(path) = target.path_and_query {
        head.uri = path.into();
    }
}

impl HttpBody for RequestBody {
    type Data = Bytes;
    type Error = h2::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, h2::Error>>> {
        let chunk = match self.start.is_empty() {
            true => ready!(self.rest.lock().poll_chunk(context)?),
            false => Some(std::mem::take(&mut self.start).into()),
        };
        Poll::Ready(chunk.map(|chunk| {
            self.bytes_left = self.bytes_left.map(|it| it.saturating_sub(chunk.len() as u64));
            Ok(Frame::data(chunk))
        }))
    }

    fn size_hint(&self) -> SizeHint {
        self.bytes_left.map(SizeHint::with_exact).unwrap_or_default()
    }
}
