//! The writing end of a persistent stream: a QUIC stream or a UNIX socket.

use std::io::{self, IoSlice};

use bytes::Bytes;
use quinn::SendStream;

use crate::unix_sockets::SocketWriter;

#[derive(Debug)]
pub(crate) enum Outgoing {
    Quic(SendStream),
    Unix(SocketWriter),
}

impl Outgoing {
    /// Writes a buffer, and then a large payload without copying it.
    pub(crate) async fn write(&mut self, buffer: &[u8], whole: Option<Bytes>) -> io::Result<()> {
        match self {
            Self::Quic(stream) => {
                stream.write_all(buffer).await?;
                if let Some(payload) = whole {
                    stream.write_chunk(payload).await?;
                }
                Ok(())
            }
            Self::Unix(socket) => {
                let parts = [buffer, whole.as_deref().unwrap_or_default()];
                socket.write_all(&mut parts.map(IoSlice::new)).await
            }
        }
    }

    /// Ends the stream, and waits until the peer has received everything or is gone.
    pub(crate) async fn finish(&mut self) {
        // In both cases there is nothing more to do.
        match self {
            Self::Quic(stream) => {
                if stream.finish().is_ok() {
                    drop(stream.stopped().await);
                }
            }
            Self::Unix(socket) => drop(socket.finish().await),
        }
    }
}
