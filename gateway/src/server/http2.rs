//! Serves HTTP/2 on one connection: admits its requests, and ends it when it is idle, when it
//! cancels too many requests, or when the gateway stops.
//!
//! It uses `h2` without hyper, which has no time limit for a reply that its caller does not read.

mod reply;
mod request;
mod writes;

use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Result, ensure};
use axum::http::{HeaderMap, Request};
use bytes::Bytes;
use futures_util::StreamExt as _;
use futures_util::future::{BoxFuture, Either};
use futures_util::stream::FuturesUnordered;
use h2::server::{Builder, Connection, SendResponse};
use h2::{Reason, RecvStream};
use tokio::sync::{OwnedSemaphorePermit, watch};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};
use tributary_transport::when_woken;

use self::writes::JoinedWrites;
use super::connection::Socket;
use crate::access::caller::{declared_length, reserve_head};
use crate::limits::{
    HEAD_BYTES_MAX, HTTP2_CLOSE_TIME_MAX, HTTP2_CONNECTION_WINDOW_BYTES, HTTP2_RESET_INTERVAL,
    HTTP2_RESETS_MAX, HTTP2_SEND_BYTES_MAX, HTTP2_STREAM_ERRORS_MAX, HTTP2_STREAM_WINDOW_BYTES,
    HTTP2_STREAMS_MAX, HTTP2_STREAMS_MIN, READ_TIME_MAX, REQUEST_BYTES_MIN,
};
use crate::routes::{Routes, is_payment};
use crate::server::capacity::Place;

/// Why a request did not get its whole reply.
#[derive(Debug, Clone, Copy)]
enum Reset {
    Cancelled,
    /// The gateway had no capacity for it.
    Refused,
    /// The caller took no bytes of the reply for too long.
    Unread,
    /// The reply could not be made to its end.
    Failed,
}

/// The requests under way on one connection. They are dropped with it.
struct Requests {
    routes: Arc<Routes>,
    /// Small requests to pay run in the connection's task, which saves a fifth of their CPU.
    small: FuturesUnordered<BoxFuture<'static, Result<(), Reset>>>,
    /// Any other request can take long, and would hold up the connection.
    tasks: JoinSet<Result<(), Reset>>,
    resets: ResetCount,
}

struct ResetCount {
    since: Instant,
    count: usize,
}

pub async fn serve(
    socket: impl Socket,
    routes: Arc<Routes>,
    idle_max: Duration,
    stopping: &mut watch::Receiver<()>,
) -> Result<()> {
    let handshake = Builder::new()
        .max_concurrent_streams(HTTP2_STREAMS_MAX)
        .max_header_list_size(HEAD_BYTES_MAX)
        .max_pending_accept_reset_streams(HTTP2_STREAMS_MAX as usize)
        .max_local_error_reset_streams(Some(HTTP2_STREAM_ERRORS_MAX))
        .initial_window_size(HTTP2_STREAM_WINDOW_BYTES)
        .initial_connection_window_size(HTTP2_CONNECTION_WINDOW_BYTES)
        .max_send_buffer_size(HTTP2_SEND_BYTES_MAX)
        .handshake(JoinedWrites::new(socket));
    let mut connection = tokio::select! {
        connection = timeout(READ_TIME_MAX, handshake) => connection??,
        _ = stopping.changed() => return Ok(()),
    };
    let resets = ResetCount { since: Instant::now(), count: 0 };
    let requests =
        Requests { routes, small: FuturesUnordered::new(), tasks: JoinSet::new(), resets };
    let Some(reason) = requests.serve(&mut connection, idle_max, stopping).await? else {
        return Ok(());
    };
    connection.abrupt_shutdown(reason);
    timeout(HTTP2_CLOSE_TIME_MAX, poll_fn(|context| connection.poll_closed(context))).await??;
    ensure!(reason == Reason::NO_ERROR, "too many requests were cancelled or refused");
    Ok(())
}

impl Requests {
    /// Returns the reason to close the connection with, or `None` if it is closed.
    async fn serve(
        mut self,
        connection: &mut Connection<impl Socket, Bytes>,
        idle_max: Duration,
        stopping: &mut watch::Receiver<()>,
    ) -> Result<Option<Reason>, h2::Error> {
        let (mut stop, mut is_stopping) = (pin!(when_woken(stopping.changed())), false);
        while self.resets.count <= HTTP2_RESETS_MAX {
            let idle_max = if is_stopping { HTTP2_CLOSE_TIME_MAX } else { idle_max };
            // Replies come before the connection, so that one write carries many.
            tokio::select! {
                biased;
                _ = &mut stop, if !is_stopping => {
                    is_stopping = true;
                    connection.graceful_shutdown();
                }
                Some(end) = self.small.next() => self.end(end),
                Some(end) = self.tasks.join_next() => self.end(end.unwrap_or(Err(Reset::Failed))),
                next = connection.accept() => match next.transpose()? {
                    Some((request, sender)) => self.begin(request, sender),
                    None => return Ok(None),
                },
                () = async { sleep(idle_max).await }, if self.count() == 0 => {
                    // At a stop, the end of a reply can still wait for the socket.
                    if !is_stopping || !connection.has_streams() {
                        return Ok(Some(Reason::NO_ERROR));
                    }
                }
            }
        }
        Ok(Some(Reason::ENHANCE_YOUR_CALM))
    }

    fn count(&self) -> usize {
        self.small.len() + self.tasks.len()
    }

    fn begin(&mut self, request: Request<RecvStream>, mut sender: SendResponse<Bytes>) {
        let place = (self.count() >= HTTP2_STREAMS_MIN).then(|| self.place(request.headers()));
        if matches!(place, Some(None)) {
            sender.send_reset(Reason::REFUSED_STREAM);
            return self.end(Err(Reset::Refused));
        }
        let is_small = is_payment(&request)
            && declared_length(request.headers()).is_some_and(|it| it <= REQUEST_BYTES_MIN);
        let answer = Box::pin(reply::answer(Arc::clone(&self.routes), request, sender, place));
        if is_small {
            self.small.push(answer);
        } else {
            self.tasks.spawn(answer);
        }
    }

    /// Callers without an API key can take all shared places, but that stops no caller with one.
    fn place(&self, headers: &HeaderMap) -> Option<Either<OwnedSemaphorePermit, Place>> {
        let api = &self.routes.api;
        let shared = Arc::clone(&api.http2_requests).try_acquire_owned().ok();
        shared.map(Either::Left).or_else(|| reserve_head(headers, api).map(Either::Right))
    }

    fn end(&mut self, end: Result<(), Reset>) {
        let reason = match end {
            Ok(()) => return,
            Err(Reset::Cancelled) => "cancelled",
            Err(Reset::Refused) => "refused",
            Err(Reset::Unread) => "unread",
            Err(Reset::Failed) => "failed",
        };
        metrics::counter!("tributary_gateway_http2_resets_total", "reason" => reason).increment(1);
        self.resets.add(Instant::now());
    }
}

impl ResetCount {
    fn add(&mut self, now: Instant) {
        if now - self.since >= HTTP2_RESET_INTERVAL {
            *self = Self { since: now, count: 0 };
        }
        self.count += 1;
    }
}

impl From<h2::Error> for Reset {
    fn from(error: h2::Error) -> Self {
        tracing::debug!(%error, "a reply cannot be sent");
        Self::Cancelled
    }
}
