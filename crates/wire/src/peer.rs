//! Messages between the replicas of one chain. This crate does not decode their content.

use bytes::Bytes;
use tributary_types::ChainId;
use tributary_types::codec::{Decode, DecodeError, Encode, Reader};

/// A message from one validator of a chain to another. Its canonical encoding is the chain, the
/// sender, and then the message up to the end of the frame.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PeerFrame {
    pub chain: ChainId,
    /// The sender's validator number. The receiver compares it with the sender's
    /// certificate.
    pub from: u16,
    /// Canonical bytes of the replica's message.
    pub message: Bytes,
}

impl PeerFrame {
    #[must_use]
    pub fn encode(chain: ChainId, from: u16, message: &impl Encode) -> Vec<u8> {
        let mut bytes =
            Vec::with_capacity(ChainId::BYTES_MIN + u16::BYTES_MIN + message.bytes_estimate());
        chain.encode(&mut bytes);
        from.encode(&mut bytes);
        message.encode(&mut bytes);
        bytes
    }

    /// Decodes a frame. The message shares the memory of `bytes`.
    ///
    /// # Errors
    /// [`DecodeError::Truncated`] if the chain or the sender is missing.
    pub fn decode(bytes: &Bytes) -> Result<Self, DecodeError> {
        let mut reader = Reader::shared(bytes);
        let chain = ChainId::decode(&mut reader)?;
        let from = u16::decode(&mut reader)?;
        let message = reader.take_shared(reader.remaining(), "peer message")?;
        Ok(Self { chain, from, message })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_frame_is_chain_sender_and_message() {
        let bytes = Bytes::from(PeerFrame::encode(ChainId::new(0x0201), 3, &0x0504_u16));
        assert_eq!(&bytes[..], [1, 2, 3, 0, 4, 5]);
        let frame = PeerFrame::decode(&bytes).unwrap();
        assert_eq!(
            (frame.chain, frame.from, &frame.message[..]),
            (ChainId::new(0x0201), 3, &[4, 5][..])
        );
        assert!(PeerFrame::decode(&bytes.slice(..3)).is_err());
    }
}
