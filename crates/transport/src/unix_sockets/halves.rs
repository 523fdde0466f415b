//! The reading and the writing half of a UNIX socket.
//!
//! Linux reports free space to a socket's writer whenever the peer has read something. Tokio's
//! `UnixStream` always listens for that, so each message would wake its sender once more, for
//! nothing. Here the reader listens only for data, and the writer listens only while the socket is
//! full. Tokio's pipe types are its only safe ones that listen for one direction. They are used
//! only to wait and to `read`, which a socket supports too.

use std::io::{self, IoSlice};
use std::net::Shutdown;
use std::os::unix::net::UnixStream;

use rustix::io::Errno;
use rustix::net::{SendAncillaryBuffer, SendFlags, sendmsg};
use tokio::io::AsyncReadExt as _;
use tokio::net::unix::pipe;

use crate::limits::SOCKET_BUFFER_BYTES;

pub(crate) type SocketReader = pipe::Receiver;

/// The socket stays open until both halves are dropped.
#[derive(Debug)]
pub(crate) struct SocketWriter(UnixStream);

pub(super) fn split(socket: tokio::net::UnixStream) -> io::Result<(SocketReader, SocketWriter)> {
    let socket = socket.into_std()?;
    // With room for a whole block, writing it takes one call. The system may grant less.
    drop(socket2::SockRef::from(&socket).set_send_buffer_size(SOCKET_BUFFER_BYTES));
    Ok((reader_of(&socket)?, SocketWriter(socket)))
}

fn reader_of(socket: &UnixStream) -> io::Result<SocketReader> {
    SocketReader::from_owned_fd_unchecked(socket.try_clone()?.into())
}

impl SocketWriter {
    /// Writes the parts in order, with as few calls as possible: each call wakes the peer.
    ///
    /// After an error a frame may be incomplete, so the socket is shut down for both ends.
    pub(crate) async fn write_all(&mut self, parts: &mut [IoSlice<'_>]) -> io::Result<()> {
        self.write_parts(parts).await.inspect_err(|_| drop(self.0.shutdown(Shutdown::Both)))
    }

    async fn write_parts(&mut self, mut parts: &mut [IoSlice<'_>]) -> io::Result<()> {
        while !parts.is_empty() {
            // A writer that never has to wait must still let other tasks run.
            tokio::task::coop::consume_budget().await;
            // Without the flag, a closed peer would end a program that does not ignore SIGPIPE.
            match sendmsg(&self.0, parts, &mut SendAncillaryBuffer::default(), SendFlags::NOSIGNAL)
            {
                Ok(written) => IoSlice::advance_slices(&mut parts, written),
                Err(Errno::WOULDBLOCK) => {
                    let watched = self.0.try_clone()?.into();
                    pipe::Sender::from_owned_fd_unchecked(watched)?.writable().await?;
                }
                Err(error) => return Err(error.into()),
            }
        }
        Ok(())
    }

    /// Ends the stream, and waits until the peer closes its end. It does so after it has read
    /// everything.
    pub(crate) async fn finish(&mut self) -> io::Result<()> {
        self.0.shutdown(Shutdown::Write)?;
        let (mut reader, mut late) = (reader_of(&self.0)?, [0; 256]);
        while reader.read(&mut late).await? > 0 {}
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pair() -> [(SocketReader, SocketWriter); 2] {
        <[_; 2]>::from(tokio::net::UnixStream::pair().unwrap()).map(|end| split(end).unwrap())
    }

    #[tokio::test]
    async fn more_than_the_socket_holds_arrives_in_order_before_the_end() {
        let [(_, mut writer), (mut reader, peer_writer)] = pair();
        let payload: Vec<u8> = (0..=250).cycle().take(3 * SOCKET_BUFFER_BYTES).collect();
        let write = async {
            let mut parts = [b"header".as_slice(), &[], &payload, &[]].map(IoSlice::new);
            writer.write_all(&mut parts).await.unwrap();
            writer.finish().await.unwrap();
        };
        let read = async move {
            let mut received = Vec::new();
            reader.read_to_end(&mut received).await.unwrap();
            drop(peer_writer);
            received
        };
        let ((), received) = tokio::join!(write, read);
        assert!(received.strip_prefix(b"header") == Some(&payload));
    }

    #[tokio::test]
    async fn a_writer_that_waits_for_space_fails_when_the_peer_goes() {
        let [(mut reader, mut writer), peer] = pair();
        let payload = vec![0; 3 * SOCKET_BUFFER_BYTES];
        let mut parts = [IoSlice::new(&payload)];
        // The write is polled first, so it waits by the time the peer is dropped.
        let (written, ()) =
            tokio::join!(biased; writer.write_all(&mut parts), async { drop(peer) });
        assert!(written.is_err());
        assert!(!matches!(reader.read(&mut [0]).await, Ok(1)));
    }
}
