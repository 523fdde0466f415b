//! What a caller still sends after its request is answered.
//!
//! A request can be refused before its body is read. A socket that is closed while bytes arrive
//! resets its connection, and most callers then lose the reply. So the reply goes out at once, and
//! the rest of the body is read and discarded.

use std::future::poll_fn;
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Context, Poll, ready};

use axum::body::{Bytes, HttpBody};
use axum::http::{HeaderValue, Request, StatusCode, header};
use axum::response::Response;
use hyper::body::{Frame, Incoming, SizeHint};
use tokio::io::{AsyncRead, AsyncReadExt as _};
use tokio::time::{Instant, timeout, timeout_at};

use crate::limits::{BODY_BYTES_MAX, DISCARD_BYTES_MAX, DISCARD_SILENCE_MAX, DISCARD_TIME_MAX};

const DISCARD_BUFFER_BYTES: usize = 16 << 10;

/// Of one connection.
#[derive(Default)]
pub struct Unread {
    /// What the handler of the present request has left.
    rest: Mutex<Option<Rest>>,
    is_closing: AtomicBool,
}

/// A request's body. If it is dropped before its end, its connection gets the rest.
pub struct RequestBody {
    /// `None` after its end.
    rest: Option<Rest>,
    connection: Arc<Unread>,
}

struct Rest {
    body: Incoming,
    /// The caller has sent `Expect: 100-continue`, so it may never send the body.
    is_optional: bool,
}

impl Unread {
    pub fn follow(self: &Arc<Self>, request: Request<Incoming>) -> Request<RequestBody> {
        let is_optional = request.headers().contains_key(header::EXPECT);
        let connection = Arc::clone(self);
        request.map(|body| RequestBody { rest: Some(Rest { body, is_optional }), connection })
    }

    /// Keeps the connection if the rest of the body is sure to come and within its limit. Otherwise
    /// the reply says that the connection ends.
    pub fn answer_with(&self, reply: &mut Response) {
        let rest = self.rest.lock().unwrap_or_else(PoisonError::into_inner).take();
        let Some(Rest { body, is_optional }) = rest else { return };
        let fits = body.size_hint().exact().is_some_and(|bytes| bytes <= BODY_BYTES_MAX as u64);
        if fits && !is_optional && reply.status() != StatusCode::REQUEST_TIMEOUT {
            tokio::spawn(timeout(DISCARD_TIME_MAX, discard_body(body)));
        } else {
            reply.headers_mut().insert(header::CONNECTION, HeaderValue::from_static("close"));
            self.is_closing.store(true, Ordering::Relaxed);
        }
    }

    /// Whether the last reply has ended the connection within a request.
    pub fn is_closing(&self) -> bool {
        self.is_closing.load(Ordering::Relaxed)
    }
}

async fn discard_body(mut body: Incoming) {
    while let Some(Ok(_)) = poll_fn(|context| Pin::new(&mut body).poll_frame(context)).await {}
}

/// Reads until the caller closes the connection too, or a limit is reached.
pub async fn discard_until_closed(stream: impl AsyncRead + Unpin) {
    let (mut stream, end) = (stream.take(DISCARD_BYTES_MAX), Instant::now() + DISCARD_TIME_MAX);
    let mut buffer = vec![0; DISCARD_BUFFER_BYTES];
    let deadline = || end.min(Instant::now() + DISCARD_SILENCE_MAX);
    while Instant::now() < end
        && let Ok(Ok(1..)) = timeout_at(deadline(), stream.read(&mut buffer)).await
    {}
}

impl HttpBody for RequestBody {
    type Data = Bytes;
    type Error = hyper::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<hyper::Result<Frame<Bytes>>>> {
        let Some(rest) = &mut self.rest else { return Poll::Ready(None) };
        let frame = ready!(Pin::new(&mut rest.body).poll_frame(context));
        if frame.is_none() {
            self.rest = None;
        }
        Poll::Ready(frame)
    }

    fn is_end_stream(&self) -> bool {
        self.rest.as_ref().is_none_or(|rest| rest.body.is_end_stream())
    }

    fn size_hint(&self) -> SizeHint {
        self.rest.as_ref().map_or(SizeHint::with_exact(0), |rest| rest.body.size_hint())
    }
}

impl Drop for RequestBody {
    fn drop(&mut self) {
        if !self.is_end_stream() {
            *self.connection.rest.lock().unwrap_or_else(PoisonError::into_inner) = self.rest.take();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn an_endless_body_is_discarded_only_up_to_the_limit() {
        let mut endless = tokio::io::repeat(b'x').take(u64::MAX);
        discard_until_closed(&mut endless).await;
        assert_eq!(u64::MAX - endless.limit(), DISCARD_BYTES_MAX);
    }
}
