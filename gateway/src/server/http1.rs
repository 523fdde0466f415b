//! Serves HTTP/1.1 on one connection.

use std::convert::Infallible;
use std::future::ready;
use std::pin::pin;
use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::http::{Request, Version};
use futures_util::FutureExt as _;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use tokio::sync::watch;
use tributary_transport::when_woken;

use super::connection::Socket;
use super::unread::Unread;
use super::{finish, http10};
use crate::limits::HEAD_BYTES_MAX;
use crate::routes::Routes;

pub async fn serve(
    socket: impl Socket,
    routes: &Routes,
    unread: &Arc<Unread>,
    idle_max: Duration,
    stopping: &mut watch::Receiver<()>,
) -> hyper::Result<()> {
    let service = service_fn(|request: Request<Incoming>| {
        let (begin, version) = (Instant::now(), request.version());
        let reply = routes.call(unread.follow(request)).then(move |reply| match version {
            Version::HTTP_10 => Box::pin(http10::with_length(reply)).left_future(),
            _ => ready(reply).right_future(),
        });
        reply.map(move |mut response| {
            unread.answer_with(&mut response);
            Ok::<_, Infallible>(finish(response, begin))
        })
    });
    let mut served = pin!(
        http1::Builder::new()
            .timer(TokioTimer::new())
            .header_read_timeout(idle_max)
            .max_buf_size(HEAD_BYTES_MAX as usize)
            .serve_connection(TokioIo::new(socket), service)
    );
    tokio::select! {
        end = &mut served => return end,
        _ = when_woken(stopping.changed()) => served.as_mut().graceful_shutdown(),
    }
    served.await
}
