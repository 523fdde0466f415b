//! Serves HTTP/1.1 on one connection.

use std::convert::Infallible;
use std::pin::pin;
use std::sync::Arc;
use std::time::Instant;

use futures_util::FutureExt as _;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use tokio::sync::watch;

use super::connection::Socket;
use super::finish;
use super::unread::Unread;
use crate::limits::{HEAD_BYTES_MAX, READ_TIME_MAX};
use crate::routes::Routes;

pub async fn serve(
    socket: impl Socket,
    routes: &Routes,
    unread: &Arc<Unread>,
    stopping: &mut watch::Receiver<()>,
) -> hyper::Result<()> {
    let service = service_fn(|request| {
        let begin = Instant::now();
        routes.call(unread.follow(request)).map(move |mut response| {
            unread.answer_with(&mut response);
            Ok::<_, Infallible>(finish(response, begin))
        })
    });
    let mut served = pin!(
        http1::Builder::new()
            .timer(TokioTimer::new())
            .header_read_timeout(READ_TIME_MAX)
            .max_buf_size(HEAD_BYTES_MAX as usize)
            .serve_connection(TokioIo::new(socket), service)
    );
    tokio::select! {
        end = &mut served => return end,
        _ = stopping.changed() => served.as_mut().graceful_shutdown(),
    }
    served.await
}
