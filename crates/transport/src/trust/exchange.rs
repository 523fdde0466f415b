//! Both ends of a connection tell their trust list and revocations, and close it if these refuse the
//! peer.
//!
//! Each end opens one QUIC stream. Its first message has all that this end knows, and later ones
//! have the news. A message is the proof of a list, if that is new, and then frames of revocations up to
//! one that is not full. The handshake tells how much of this the peer knows.

use bytes::{Bytes, BytesMut};
use quinn::{Connection, RecvStream, SendStream};
use tokio::io::AsyncReadExt as _;
use tokio::time::timeout;
use tributary_types::codec::{Encode as _, decode_exact};

use super::peer::Peer;
use super::revocation::RevocationList;
use super::state::Trust;
use crate::frame::{Frame, FrameKind};
use crate::limits::{HANDSHAKE_WAIT, REVOCATIONS_MAX};
use crate::protocol::Protocol;
use crate::stream::{CloseCode, STREAM_OF_REVOCATIONS};

/// The numbers of frames.
const REVOCATIONS: u64 = 0;
const TRUST_LIST: u64 = 1;

/// Tells the peer all news, until the connection is closed.
///
/// # Errors
/// The reason, after it has closed the connection because the peer is refused.
pub(crate) async fn guard(
    trust: &Trust,
    connection: &Connection,
    peer: &Peer,
) -> Result<(), String> {
    let telling = async {
        if is_supported(connection) {
            tell(trust, connection).await;
        }
        // A peer that does not read the stream can still be revoked.
        std::future::pending().await
    };
    let checking = async {
        loop {
            let checked = trust.read(|state| state.changes);
            check(trust, connection, peer)?;
            trust.wait_for(|state| state.changes > checked).await;
        }
    };
    tokio::select! {
        refused = checking => refused,
        _ = connection.closed() => Ok(()),
        never = telling => never,
    }
}

/// Closes the connection if the peer's certificate does not count, or is revoked.
///
/// # Errors
/// The reason. The peer gets it too.
pub(crate) fn check(trust: &Trust, connection: &Connection, peer: &Peer) -> Result<(), String> {
    peer.check(trust).inspect_err(|why| connection.close(CloseCode::Revoked.code(), why.as_bytes()))
}

/// Takes revocations and confirms them, for a short time. Nothing else is served.
pub(crate) async fn serve_announcer(trust: &Trust, connection: &Connection) -> Result<(), String> {
    let receiving =
        timeout(HANDSHAKE_WAIT, async { receive(trust, accept(connection).await?, false).await });
    tokio::select! {
        received = receiving => received.unwrap_or(Ok(())),
        _ = tell(trust, connection) => Ok(()),
    }
}

/// Adds all that a listener knows now. Returns the stream of its news; `None` for a listener of an
/// earlier version.
pub(crate) async fn receive_first(
    trust: &Trust,
    connection: &Connection,
) -> Result<Option<RecvStream>, String> {
    if !is_supported(connection) {
        return Ok(None);
    }
    let mut stream = accept(connection).await?;
    // A process with another genesis goes on with `tls.ca`, so that it can find and name that mistake.
    let take = |proof: &[u8]| {
        trust.offer_bytes(proof).unwrap_or_else(|reason| tracing::debug!("{reason}"));
        Ok(())
    };
    loop {
        let list = read(&mut stream, take).await?.ok_or_else(|| ended(connection))?;
        let is_last = list.0.len() < REVOCATIONS_MAX || !Protocol::of(connection).has_trust_list();
        trust.add(list)?;
        if is_last {
            return Ok(Some(stream));
        }
    }
}

/// Adds the peer's news until its stream ends. A listener takes lists only from nodes: other peers
/// may have kept one that a restore has lost.
///
/// # Errors
/// The reason, if a frame is malformed or a signature is wrong.
pub(crate) async fn receive(
    trust: &Trust,
    mut stream: RecvStream,
    takes_lists: bool,
) -> Result<(), String> {
    let take = |proof: &[u8]| if takes_lists { trust.offer_bytes(proof) } else { Ok(()) };
    while let Some(list) = read(&mut stream, take).await? {
        trust.add(list)?;
    }
    Ok(())
}

/// Returns when the stream breaks.
async fn tell(trust: &Trust, connection: &Connection) -> Option<()> {
    let mut stream = open(connection).await?;
    let (mut told, mut version) = (0, None);
    loop {
        let (proved, news, confirmed) = trust.read(|state| {
            let news: Vec<_> = state.confirmed_after(told).cloned().collect();
            (state.proved.clone(), news, state.confirmed())
        });
        if let Some(proved) = proved
            && version.replace(proved.version) != Some(proved.version)
            && Protocol::of(connection).has_trust_list()
        {
            write_frame(&mut stream, TRUST_LIST, proved.proof.clone()).await?;
        }
        let full = news.chunks_exact(REVOCATIONS_MAX);
        for part in full.clone().chain([full.remainder()]) {
            write(&mut stream, &RevocationList(part.to_vec())).await?;
        }
        told = confirmed;
        trust.wait_for(|state| state.confirmed() > told || state.version() != version).await;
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
    write_frame(stream, REVOCATIONS, list.to_bytes().into()).await
}

async fn write_frame(stream: &mut SendStream, number: u64, payload: Bytes) -> Option<()> {
    let mut bytes = BytesMut::new();
    Frame { kind: FrameKind::Message, number, payload }.put(&mut bytes);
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

/// The next revocations, after it has taken the lists before them. `None` if the stream is gone.
pub(super) async fn read(
    stream: &mut RecvStream,
    take_list: impl Fn(&[u8]) -> Result<(), String>,
) -> Result<Option<RevocationList>, String> {
    loop {
        match Frame::read(stream).await {
            Ok(frame) if frame.number == TRUST_LIST => take_list(&frame.payload)?,
            Ok(frame) => {
                return decode_exact(&frame.payload).map(Some).map_err(|it| it.to_string());
            }
            Err(error) if error.is_malformed() => return Err(error.to_string()),
            Err(_) => return Ok(None),
        }
    }
}

/// Why a stream is gone.
pub(super) fn ended(connection: &Connection) -> String {
    let reason = connection.close_reason().map(|reason| reason.to_string());
    reason.unwrap_or_else(|| "the peer ended its stream of revocations".to_owned())
}
