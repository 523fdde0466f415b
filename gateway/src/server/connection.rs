//! Finds the protocol of a new connection: by ALPN with TLS, and otherwise by its first bytes.

use std::io::{self, Cursor};
use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite};
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;

use super::unread::{Unread, discard_until_closed};
use super::{http1, http2};
use crate::limits::{READ_TIME_MAX, WRITE_TIME_MAX};
use crate::routes::Routes;
use crate::server::tls::ALPN_HTTP2;

/// HTTP/2 begins with this method, which is reserved for it. Every request is longer.
const HTTP2_START: [u8; 4] = *b"PRI ";

/// A connection with or without TLS. It is a trait object so that each protocol compiles only once.
pub trait Socket: AsyncRead + AsyncWrite + Unpin + Send {}
impl<T: AsyncRead + AsyncWrite + Unpin + Send> Socket for T {}

pub async fn serve(
    mut stream: TcpStream,
    tls: Option<TlsAcceptor>,
    routes: Arc<Routes>,
    idle_max: Duration,
    mut stopping: watch::Receiver<()>,
) -> Result<()> {
    stream.set_nodelay(true)?;
    socket2::SockRef::from(&stream).set_tcp_user_timeout(Some(WRITE_TIME_MAX))?;
    let (socket, is_http2) = tokio::select! {
        opened = timeout(READ_TIME_MAX, open(&mut stream, tls)) => opened??,
        _ = stopping.changed() => return Ok(()),
    };
    let protocol = if is_http2 { "h2" } else { "http/1.1" };
    metrics::counter!("tributary_gateway_connections_total", "protocol" => protocol).increment(1);
    if is_http2 {
        let served = Box::pin(http2::serve(socket, routes, idle_max, &mut stopping)).await;
        // An HTTP/2 client acknowledges what it reads. A closed socket would answer that with a reset.
        discard_until_closed(stream).await;
        return served;
    }
    let unread = Arc::<Unread>::default();
    let served = http1::serve(socket, &routes, &unread, idle_max, &mut stopping).await;
    // hyper itself answers a head that is malformed or too long.
    if unread.is_closing() || served.as_ref().is_err_and(hyper::Error::is_parse) {
        discard_until_closed(stream).await;
    }
    Ok(served?)
}

/// Also returns whether the caller speaks HTTP/2.
async fn open(
    stream: &mut TcpStream,
    tls: Option<TlsAcceptor>,
) -> io::Result<(Box<dyn Socket + '_>, bool)> {
    if let Some(tls) = tls {
        let stream = tls.accept(stream).await?;
        let is_http2 = stream.get_ref().1.alpn_protocol() == Some(ALPN_HTTP2);
        return Ok((Box::new(stream), is_http2));
    }
    let mut start = [0; HTTP2_START.len()];
    stream.read_exact(&mut start).await?;
    let (rest, writer) = stream.split();
    Ok((Box::new(tokio::io::join(Cursor::new(start).chain(rest), writer)), start == HTTP2_START))
}
