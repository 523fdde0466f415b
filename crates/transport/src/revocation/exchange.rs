//! Revocations on one connection: both ends tell theirs, and close it if the peer is revoked.
//!
//! Each end opens one QUIC stream. Its first frame has all revocations of that end, and later
//! frames have the new ones. The handshake tells whether the peer knows this stream.

use bytes::BytesMut;
use quinn::{Connection, RecvStream, SendStream};
use tokio::io::AsyncReadExt as _;
use tributary_types::codec::{Encode as _, decode_exact};

use super::set::Revocations;
use super::signed::{KeyId, RevocationList};
use crate::frame::{Frame, FrameKind};
use crate::identity::Identity;
use crate::protocol::Protocol;
use crate::stream::{CloseCode, STREAM_OF_REVOCATIONS};

/// Tells the peer every revocation, until the connection is closed.
///
/// # Errors
/// The reason, after it has closed the connection because the peer's key is revoked.
pub(crate) async fn guard(
    revocations: &Revocations,
    connection: &Connection,
    peer: &Identity,
    key: KeyId,
) -> Result<(), String> {
    let telling = async {
        if is_supported(connection) {
            tell(revocations, connection).await;
        }
        // A peer that does not read the stream can still be revoked.
        std::future::pending().await
    };
    tokio::select! {
        () = revocations.wait_until_revoked(key) => check(revocations, connection, peer, key),
        _ = connection.closed() => Ok(()),
        never = telling => never,
    }
}

/// Closes the connection if the peer's key is revoked.
///
/// # Errors
/// The reason. The peer gets it too.
pub(crate) fn check(
    revocations: &Revocations,
    connection: &Connection,
    peer: &Identity,
    key: KeyId,
) -> Result<(), String> {
    if !revocations.contains(key) {
        return Ok(());
    }
    let reason = format!("the certificate of {peer} is revoked");
    connection.close(CloseCode::Revoked.code(), reason.as_bytes());
    Err(reason)
}

/// Adds all revocations that a listener has now. Returns the stream of its later ones; `None` for a
/// listener of an earlier version.
pub(crate) async fn receive_first(
    revocations: &Revocations,
    connection: &Connection,
) -> Result<Option<RecvStream>, String> {
    if !is_supported(connection) {
        return Ok(None);
    }
    let mut stream = accept(connection).await?;
    revocations.add(read(&mut stream).await?.ok_or_else(|| ended(connection))?)?;
    Ok(Some(stream))
}

/// Adds the peer's revocations until its stream ends.
///
/// # Errors
/// The reason, if a frame is malformed or a signature is wrong.
pub(crate) async fn receive(
    revocations: &Revocations,
    mut stream: RecvStream,
) -> Result<(), String> {
    while let Some(list) = read(&mut stream).await? {
        revocations.add(list)?;
    }
    Ok(())
}

/// Returns when the stream breaks.
async fn tell(revocations: &Revocations, connection: &Connection) -> Option<()> {
    let mut stream = open(connection).await?;
    let mut told = 0;
    loop {
        let news = revocations.read(|state| state.confirmed()[told..].to_vec());
        told += news.len();
        write(&mut stream, &RevocationList(news)).await?;
        revocations.wait_for(|state| state.confirmed().len() > told).await;
    }
}

pub(crate) fn is_supported(connection: &Connection) -> bool {
    Protocol::of(connection) >= Protocol::Revocations
}

/// `None` if the connection is gone.
pub(super) async fn open(connection: &Connection) -> Option<SendStream> {
    let mut stream = connection.open_uni().await.ok()?;
    stream.write_all(&[STREAM_OF_REVOCATIONS]).await.ok()?;
    Some(stream)
}

/// `None` if the stream is gone.
pub(super) async fn write(stream: &mut SendStream, list: &RevocationList) -> Option<()> {
    let mut bytes = BytesMut::new();
    Frame { kind: FrameKind::Message, number: 0, payload: list.to_bytes().into() }.put(&mut bytes);
    stream.write_chunk(bytes.freeze()).await.ok()
}

/// The only stream that a listener opens.
pub(super) async fn accept(connection: &Connection) -> Result<RecvStream, String> {
    let mut stream = connection.accept_uni().await.map_err(|error| error.to_string())?;
    match stream.read_u8().await {
        Ok(STREAM_OF_REVOCATIONS) => Ok(stream),
        Ok(tag) => Err(format!("a listener opened a stream with tag {tag}")),
        Err(_) => Err(ended(connection)),
    }
}

/// `None` if the stream is gone.
pub(super) async fn read(stream: &mut RecvStream) -> Result<Option<RevocationList>, String> {
    match Frame::read(stream).await {
        Ok(frame) => decode_exact(&frame.payload).map(Some).map_err(|error| error.to_string()),
        Err(error) if error.is_malformed() => Err(error.to_string()),
        Err(_) => Ok(None),
    }
}

/// Why a stream is gone.
pub(super) fn ended(connection: &Connection) -> String {
    let reason = connection.close_reason().map(|reason| reason.to_string());
    reason.unwrap_or_else(|| "the peer ended its stream of revocations".to_owned())
}
