//! Writes queued frames to a stream, many in one write. Also the tags of streams and the close
//! codes of connections.

use bytes::{Bytes, BytesMut};
use quinn::VarInt;
use tokio::task::yield_now;
use tokio::time::timeout;

use crate::limits::{ACKNOWLEDGE_WAIT, WHOLE_BYTES_MIN, WRITE_BYTES_MAX};
use crate::outgoing::Outgoing;
use crate::queue::{FrameReceiver, Prefixed};
use crate::stats::{TransportStats, count_bytes};

/// First byte of a unidirectional stream with one-way messages.
pub(crate) const STREAM_OF_MESSAGES: u8 = 1;
/// First byte of a unidirectional stream with one large message.
pub(crate) const STREAM_OF_ONE_LARGE_MESSAGE: u8 = 2;
/// First byte of a unidirectional stream with revocations.
pub(crate) const STREAM_OF_REVOCATIONS: u8 = 3;

/// Application error codes for closing a connection.
#[derive(Debug, Clone, Copy)]
pub(crate) enum CloseCode {
    /// Closed normally.
    Done = 0,
    /// The peer broke the format.
    Malformed = 1,
    /// The peer may not connect.
    NotAdmitted = 2,
    /// The handler refused a message.
    MessageRefused = 3,
    /// The peer's certificate is revoked.
    Revoked = 4,
}

impl CloseCode {
    pub(crate) const fn code(self) -> VarInt {
        VarInt::from_u32(self as u32)
    }
}

/// Writes queued frames until the queue is closed or the stream breaks. Then waits until the peer
/// has received all of them, at most [`ACKNOWLEDGE_WAIT`].
pub(crate) async fn write_frames(
    mut queue: FrameReceiver,
    mut stream: Outgoing,
    stats: &TransportStats,
) {
    let mut buffer = BytesMut::with_capacity(WRITE_BYTES_MAX);
    while let Some(frame) = queue.recv().await {
        // Other tasks that are ready to run may queue more frames, which then share a datagram. On
        // an idle runtime this takes no time.
        yield_now().await;
        let whole = gather(frame, &mut queue, &mut buffer);
        let bytes = buffer.len() + whole.as_ref().map_or(0, Bytes::len);
        count_bytes(&stats.bytes_sent, bytes);
        if stream.write(&buffer, whole).await.is_err() {
            return;
        }
        buffer.clear();
    }
    drop(timeout(ACKNOWLEDGE_WAIT, stream.finish()).await);
}

/// Copies queued frames into the buffer. Of a large frame only the header is copied. Its payload is
/// returned, and is written after the buffer.
fn gather(first: Prefixed, queue: &mut FrameReceiver, buffer: &mut BytesMut) -> Option<Bytes> {
    let (mut prefix, mut frame) = first;
    loop {
        frame.put_header(&prefix, buffer);
        if frame.payload.len() >= WHOLE_BYTES_MIN {
            return Some(frame.payload);
        }
        buffer.extend_from_slice(&frame.payload);
        if buffer.len() >= WRITE_BYTES_MAX {
            return None;
        }
        (prefix, frame) = queue.try_recv()?;
    }
}
