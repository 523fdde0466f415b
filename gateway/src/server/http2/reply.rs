//! Answers one request of HTTP/2. A reply is sent only as fast as its caller reads it.

use std::cell::RefCell;
use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::time::{Instant, SystemTime, UNIX_EPOCH};

use axum::body::{Body, Bytes, HttpBody as _};
use axum::http::{HeaderValue, Method, Request, Response, StatusCode, header};
use h2::server::SendResponse;
use h2::{Reason, RecvStream, SendStream};
use tokio::time::timeout;

use super::Reset;
use super::request::Stream;
use crate::limits::WRITE_TIME_MAX;
use crate::routes::Routes;
use crate::server::finish;

thread_local! {
    /// A Unix time in seconds, and the header `Date` for it.
    static DATE: RefCell<(u64, HeaderValue)> =
        const { RefCell::new((u64::MAX, HeaderValue::from_static(""))) };
}

/// Keeps `_place` until the request has ended.
pub async fn answer(
    routes: Arc<Routes>,
    request: Request<RecvStream>,
    sender: SendResponse<Bytes>,
    _place: impl Send,
) -> Result<(), Reset> {
    let (begin, (head, receiver)) = (Instant::now(), request.into_parts());
    let (wants_body, stream) = (head.method != Method::HEAD, Stream::new(&head, receiver, sender));
    let request = stream.request(head).await?;
    let reply = tokio::select! {
        biased;
        _ = poll_fn(|context| stream.lock().sender.poll_reset(context)) => {
            return Err(Reset::Cancelled);
        }
        reply = routes.call(request) => finish(reply, begin),
    };
    stream.lock().expects_continue = false;
    tokio::join!(send(&stream, reply, wants_body), stream.discard_rest()).0
}

async fn send(stream: &Stream, reply: Response<Body>, wants_body: bool) -> Result<(), Reset> {
    let (mut head, mut body) = reply.into_parts();
    let mut is_end = !wants_body || body.is_end_stream();
    head.headers.insert(header::DATE, date());
    if matches!(head.status, StatusCode::NO_CONTENT | StatusCode::NOT_MODIFIED) {
        head.headers.remove(header::CONTENT_LENGTH);
    } else if let Some(bytes) = body.size_hint().exact().filter(|_| wants_body) {
        head.headers.insert(header::CONTENT_LENGTH, bytes.into());
    }
    let mut sender = stream.lock().sender.send_response(Response::from_parts(head, ()), is_end)?;
    while !is_end {
        let frame = tokio::select! {
            biased;
            frame = poll_fn(|context| pin!(&mut body).poll_frame(context)) => frame,
            _ = poll_fn(|context| sender.poll_reset(context)) => return Err(Reset::Cancelled),
        };
        let frame = frame.transpose().map_err(|error| {
            tracing::debug!(%error, "a reply is cut off");
            sender.send_reset(Reason::INTERNAL_ERROR);
            Reset::Failed
        })?;
        is_end = frame.is_none() || body.is_end_stream();
        let chunk = frame.and_then(|it| it.into_data().ok()).unwrap_or_default();
        send_chunk(&mut sender, chunk, is_end).await?;
    }
    Ok(())
}

/// `h2` gets only what the caller has room for, because it would keep the rest for any time.
async fn send_chunk(
    sender: &mut SendStream<Bytes>,
    mut chunk: Bytes,
    is_end: bool,
) -> Result<(), Reset> {
    if chunk.is_empty() && is_end {
        return Ok(sender.send_data(chunk, true)?);
    }
    while !chunk.is_empty() {
        sender.reserve_capacity(chunk.len());
        let mut bytes = sender.capacity();
        if bytes == 0 {
            let more = poll_fn(|context| sender.poll_capacity(context));
            let Ok(more) = timeout(WRITE_TIME_MAX, more).await else {
                sender.send_reset(Reason::CANCEL);
                return Err(Reset::Unread);
            };
            bytes = more.ok_or(Reset::Cancelled)??;
        }
        let part = chunk.split_to(bytes.min(chunk.len()));
        sender.send_data(part, is_end && chunk.is_empty())?;
    }
    Ok(())
}

fn date() -> HeaderValue {
    let now = SystemTime::now().max(UNIX_EPOCH);
    let second = now.duration_since(UNIX_EPOCH).unwrap_or_default().as_secs();
    DATE.with_borrow_mut(|date| {
        if date.0 != second {
            *date = (second, httpdate::fmt_http_date(now).try_into().expect("a date is ASCII"));
        }
        date.1.clone()
    })
}
