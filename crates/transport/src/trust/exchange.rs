//! Both ends of a connection tell their trust list and revocations, and close it if these refuse the
//! peer.
//!
//! Each end opens one QUIC stream. Its first message has all that this end knows, and later ones
//! have the news. A message is the proof of a list, if that is new, and then frames of revocations up to
//! one that is not full. The handshake tells how much of this the peer knows.

use bytes::{Bytes, BytesMut};
use quinn::{Connection, RecvStream, SendStream};
use tokio::io::AsyncReadExt as _;
use tokio::sync::watch;
use tokio::task::spawn_blocking;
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

/// The stream of a peer's news.
pub(crate) struct Incoming {
    stream: RecvStream,
    /// A peer tells each list once, and a later anchor may make it count.
    last_proof: watch::Sender<Option<Bytes>>,
}

impl From<RecvStream> for Incoming {
    fn from(stream: RecvStream) -> Self {
        Self { stream, last_proof: watch::Sender::default() }
    }
}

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
    let receiving = timeout(HANDSHAKE_WAIT, async {
        receive(trust, accept(connection).await?.into(), false).await
    });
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
    takes_lists: bool,
) -> Result<Option<Incoming>, String> {
    if !is_supported(connection) {
        return Ok(None);
    }
    let mut incoming = Incoming::from(accept(connection).await?);
    let take = |proof: &Bytes| {
        if takes_lists {
            incoming.last_proof.send_replace(Some(proof.clone()));
            offer_if_valid(trust, proof);
        }
        Ok(())
    };
    loop {
        let list = read(&mut incoming.stream, take).await?.ok_or_else(|| ended(connection))?;
        let is_last = list.0.len() < REVOCATIONS_MAX || !Protocol::of(connection).has_trust_list();
        add(trust, list).await?;
        if is_last {
            return Ok(Some(incoming));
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
    Incoming { mut stream, last_proof }: Incoming,
    takes_lists: bool,
) -> Result<(), String> {
    let take = |proof: &Bytes| {
        if !takes_lists {
            return Ok(());
        }
        last_proof.send_replace(Some(proof.clone()));
        trust.offer_bytes(proof)
    };
    let reading = async {
        while let Some(list) = read(&mut stream, take).await? {
            add(trust, list).await?;
        }
        Ok(())
    };
    let offering_again = async {
        let mut anchor = None;
        loop {
            trust.wait_for(|state| state.anchor != anchor).await;
            anchor = trust.anchor();
            last_proof.borrow().iter().for_each(|proof| offer_if_valid(trust, proof));
        }
    };
    tokio::select! {
        ended = reading => ended,
        never = offering_again => never,
    }
}

/// A process with another genesis goes on with `tls.ca`, so that it can find and name that mistake.
fn offer_if_valid(trust: &Trust, proof: &[u8]) {
    trust.offer_bytes(proof).unwrap_or_else(|reason| tracing::debug!("{reason}"));
}

/// A list can have thousands of signatures, so no thread of the runtime verifies them.
async fn add(trust: &Trust, list: RevocationList) -> Result<(), String> {
    if list.0.is_empty() {
        return Ok(());
    }
    let trust = trust.clone();
    spawn_blocking(move || trust.add(list)).await.map_err(|error| error.to_string())?
}

/// Returns when the stream breaks.
async fn tell(trust: &Trust, connection: &Connection) -> Option<()> {
    let mut stream = open(connection).await?;
    let (mut told, mut list_id) = (0, None);
    loop {
        let (proved, news, confirmed) = trust.read(|state| {
            let news: Vec<_> = state.confirmed_after(told).cloned().collect();
            (state.proved.clone(), news, state.confirmed())
        });
        let before = std::mem::replace(&mut list_id, proved.as_ref().map(|it| it.id));
        if let Some(proved) = proved
            && list_id != before
            && Protocol::of(connection).has_trust_list()
        {
            write_frame(&mut stream, TRUST_LIST, proved.proof.clone()).await?;
        }
        let full = news.chunks_exact(REVOCATIONS_MAX);
        for part in full.clone().chain([full.remainder()]) {
            write(&mut stream, &RevocationList(part.to_vec())).await?;
        }
        told = confirmed;
        trust.wait_for(|state| state.confirmed() > told || state.list_id() != list_id).await;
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
    take_list: impl Fn(&Bytes) -> Result<(), String>,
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
