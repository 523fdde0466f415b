//! Lets many small replies share one system call.
//!
//! If a socket has vectored writes, `h2` flushes it after each body of 256 bytes or more, and so
//! after each payment. Otherwise it collects bodies of up to 1 KiB. This socket has none.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};

use tokio::io::{AsyncRead, AsyncWrite, BufWriter, ReadBuf};

use crate::server::connection::Socket;

/// A frame of the usual 16 KiB goes out together with its header.
const BUFFER_BYTES: usize = 17 << 10;

pub struct JoinedWrites<S>(BufWriter<S>);

impl<S: Socket> JoinedWrites<S> {
    pub fn new(socket: S) -> Self {
        Self(BufWriter::with_capacity(BUFFER_BYTES, socket))
    }
}

impl<S: Socket> AsyncRead for JoinedWrites<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_read(context, buffer)
    }
}

impl<S: Socket> AsyncWrite for JoinedWrites<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.0).poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_shutdown(context)
    }
}
