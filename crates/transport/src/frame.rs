//! Frames: the format of requests, replies and messages in a stream.
//!
//! ```text
//!  u32 payload length | u64 number | u8 kind | payload
//! ```
//!
//! Integers are little-endian. A reply has the number of its request. The number of a message is
//! zero.

use std::io::ErrorKind;

use bytes::{BufMut, Bytes, BytesMut};
use thiserror::Error;
use tokio::io::{AsyncRead, AsyncReadExt};

use crate::limits::FRAME_BYTES_MAX;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u8)]
pub enum FrameKind {
    /// Expects a reply with the same number.
    Request = 1,
    Reply = 2,
    /// The request was refused. The payload is the reason.
    Refusal = 3,
    /// Expects no reply.
    Message = 4,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Frame {
    pub kind: FrameKind,
    pub number: u64,
    pub payload: Bytes,
}

/// Bytes before the payload.
const HEADER_BYTES: usize = 13;

/// Why a stream of frames ended.
#[derive(Debug, Error)]
pub enum FrameError {
    /// The stream ended between two frames.
    #[error("end of stream")]
    End,
    /// The connection broke.
    #[error("connection lost: {0}")]
    Lost(#[from] std::io::Error),
    /// The payload is longer than the limit.
    #[error("frame of {0} bytes, at most {FRAME_BYTES_MAX} are allowed")]
    TooLong(usize),
    /// No such frame kind.
    #[error("frame kind {0} does not exist")]
    Kind(u8),
}

impl FrameError {
    /// Whether the peer broke the format. Otherwise the connection was lost.
    pub(crate) const fn is_malformed(&self) -> bool {
        matches!(self, Self::TooLong(_) | Self::Kind(_))
    }
}

/// The error for a payload that is too long to send. The peer would close the connection, and every
/// other request on it would fail too.
pub(crate) fn too_long(what: &str, bytes: usize) -> String {
    format!("a {what} of {bytes} bytes, at most {FRAME_BYTES_MAX} are allowed")
}

impl Frame {
    /// Appends the frame to a write buffer.
    pub fn put(&self, out: &mut BytesMut) {
        out.reserve(HEADER_BYTES + self.payload.len());
        self.put_header(&[], out);
        out.put_slice(&self.payload);
    }

    /// Appends everything before the payload. The receiver gets `prefix` as the payload's beginning.
    pub(crate) fn put_header(&self, prefix: &[u8], out: &mut BytesMut) {
        out.put_u32_le(u32::try_from(prefix.len() + self.payload.len()).unwrap_or(u32::MAX));
        out.put_u64_le(self.number);
        out.put_u8(self.kind as u8);
        out.put_slice(prefix);
    }

    /// Reads the next frame. A payload longer than the limit is refused before it is read.
    pub async fn read(stream: &mut (impl AsyncRead + Unpin)) -> Result<Self, FrameError> {
        Self::read_up_to(stream, FRAME_BYTES_MAX).await
    }

    pub(crate) async fn read_up_to(
        stream: &mut (impl AsyncRead + Unpin),
        bytes_max: usize,
    ) -> Result<Self, FrameError> {
        let mut header = [0; HEADER_BYTES];
        if stream.read(&mut header[..1]).await? == 0 {
            return Err(FrameError::End);
        }
        stream.read_exact(&mut header[1..]).await?;
        let (length, rest) = header.split_at(4);
        let length =
            length.try_into().map_or(usize::MAX, |bytes| u32::from_le_bytes(bytes) as usize);
        if length > bytes_max {
            return Err(FrameError::TooLong(length));
        }
        let kind = match rest[8] {
            1 => FrameKind::Request,
            2 => FrameKind::Reply,
            3 => FrameKind::Refusal,
            4 => FrameKind::Message,
            other => return Err(FrameError::Kind(other)),
        };
        let number = rest[..8].try_into().map_or(0, u64::from_le_bytes);
        let mut payload = BytesMut::with_capacity(length);
        while payload.len() < length {
            let missing = length - payload.len();
            if stream.read_buf(&mut (&mut payload).limit(missing)).await? == 0 {
                return Err(FrameError::Lost(ErrorKind::UnexpectedEof.into()));
            }
        }
        Ok(Self { kind, number, payload: payload.freeze() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn frames_round_trip_and_bad_ones_are_named() {
        let frame =
            Frame { kind: FrameKind::Reply, number: 7, payload: Bytes::from_static(b"hello") };
        let mut bytes = BytesMut::new();
        frame.put(&mut bytes);
        frame.put(&mut bytes);
        let mut stream = bytes.as_ref();
        assert_eq!(Frame::read(&mut stream).await.unwrap(), frame);
        assert_eq!(Frame::read(&mut stream).await.unwrap(), frame);
        assert!(matches!(Frame::read(&mut stream).await, Err(FrameError::End)));

        let too_long = [0xff; HEADER_BYTES];
        assert!(matches!(Frame::read(&mut &too_long[..]).await, Err(FrameError::TooLong(_))));
        let mut unknown = [0; HEADER_BYTES];
        unknown[12] = 9;
        assert!(matches!(Frame::read(&mut &unknown[..]).await, Err(FrameError::Kind(9))));
        for cut in [9, HEADER_BYTES, HEADER_BYTES + 4] {
            assert!(matches!(Frame::read(&mut &bytes[..cut]).await, Err(FrameError::Lost(_))));
        }
    }
}
