//! The client's side: connects the UNIX sockets of a connection.

use std::io::{self, IoSlice};

use quinn::Connection;
use tokio::io::AsyncReadExt as _;
use tokio::net::UnixStream;
use tokio::time::timeout;

use super::halves::{SocketReader, SocketWriter, split};
use super::{PersistentStream, SECRET_BYTES, Secrets, is_own_user, name};
use crate::identity::Identity;
use crate::limits::SHORTCUT_WAIT;

/// The sockets of a connection.
pub(crate) struct SocketPair {
    pub requests: SocketWriter,
    /// The other half of `requests`.
    pub replies: SocketReader,
    pub messages: SocketWriter,
}

/// Connects the sockets of `connection`, which leads to `peer`. `None` if the peer is on another
/// machine, runs as another user, does not accept sockets, or does not answer in time.
pub(crate) async fn connect(connection: &Connection, peer: &Identity) -> Option<SocketPair> {
    let sockets = async {
        let (replies, requests) = socket(connection, peer, PersistentStream::Requests).await?;
        let (_, messages) = socket(connection, peer, PersistentStream::Messages).await?;
        Ok::<_, io::Error>(SocketPair { requests, replies, messages })
    };
    tokio::select! {
        taken = timeout(SHORTCUT_WAIT, sockets) => taken.ok()?.ok(),
        _ = connection.closed() => None,
    }
}

async fn socket(
    connection: &Connection,
    peer: &Identity,
    stream: PersistentStream,
) -> io::Result<(SocketReader, SocketWriter)> {
    let refused = |reason| Err(io::Error::other(reason));
    let socket = UnixStream::connect(name(peer, connection.remote_address().port())).await?;
    if !is_own_user(&socket) {
        return refused("a process of another user");
    }
    let Some(Secrets { question, answer }) = Secrets::of(connection, stream) else {
        return refused("the connection's TLS exports no secrets");
    };
    let (mut reader, mut writer) = split(socket)?;
    writer.write_all(&mut [IoSlice::new(&question)]).await?;
    let mut shown = [0; SECRET_BYTES];
    reader.read_exact(&mut shown).await?;
    // BLAKE3 compares hashes in constant time.
    if blake3::Hash::from_bytes(shown) != answer {
        return refused("not the listener of the connection");
    }
    Ok((reader, writer))
}
