//! The sending end of a channel. It stores every message until it is acknowledged.
//!
//! An outbox does not limit its own size. The ledger checks [`Outbox::len`] before it sends,
//! because each kind of message needs another reaction to a full outbox.

use std::collections::VecDeque;

use tributary_types::codec::{Decode, DecodeError, Encode, Reader};
use tributary_types::{ChainId, Hash};

use super::{DELIVERY_MESSAGES_MAX, HASH_BYTES, OUTBOX_MESSAGES_MAX};
use super::{extend_digest, message_bytes_hash};
use crate::message::Message;

/// The unacknowledged messages and the running digest.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Outbox {
    /// Number of the last message sent.
    sent_sequence: u64,
    /// Digest after that message.
    sent_digest: Hash,
    /// Digest after the last acknowledged message.
    acknowledged_digest: Hash,
    /// The unacknowledged messages in order. The last one has number `sent_sequence`.
    pending: VecDeque<Pending>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct Pending {
    message: Message,
    /// Size of the encoded message.
    bytes: usize,
    hash: Hash,
    /// The running digest after this message.
    digest: Hash,
}

/// The part of an outbox that goes into one delivery.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OutboxSlice {
    /// Number of the first message.
    pub first_sequence: u64,
    /// As many messages as fit, but at least one if there is any.
    pub messages: Vec<Message>,
    /// Hashes of all later messages.
    pub tail: Vec<Hash>,
}

impl Outbox {
    /// Appends a message to the channel from `source` to `destination`.
    pub fn send(&mut self, source: ChainId, destination: ChainId, message: Message) {
        let bytes = message.to_bytes();
        let hash = message_bytes_hash(&bytes);
        self.sent_sequence += 1;
        self.sent_digest =
            extend_digest(&self.sent_digest, source, destination, self.sent_sequence, &hash);
        let (bytes, digest) = (bytes.len(), self.sent_digest);
        self.pending.push_back(Pending { message, bytes, hash, digest });
    }

    /// Drops the messages up to number `received_sequence`, because the receiver has proved that it
    /// received them. Returns whether anything was dropped. Ignores an acknowledgement of messages
    /// that were never sent.
    pub fn acknowledge(&mut self, received_sequence: u64) -> bool {
        let Some(keep) = self.sent_sequence.checked_sub(received_sequence) else {
            return false;
        };
        let keep = usize::try_from(keep).unwrap_or(usize::MAX);
        let acknowledged = self.pending.len().saturating_sub(keep);
        if let Some(last) = self.pending.drain(..acknowledged).next_back() {
            self.acknowledged_digest = last.digest;
        }
        acknowledged > 0
    }

    /// The number of unacknowledged messages.
    #[must_use]
    pub fn len(&self) -> usize {
        self.pending.len()
    }

    /// The size of the unacknowledged messages.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.pending.iter().map(|pending| pending.bytes).sum()
    }

    /// Whether all messages are acknowledged.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.pending.is_empty()
    }

    /// Number of the last message sent.
    #[must_use]
    pub const fn sent_sequence(&self) -> u64 {
        self.sent_sequence
    }

    /// Digest after the last message sent.
    #[must_use]
    pub const fn sent_digest(&self) -> &Hash {
        &self.sent_digest
    }

    /// Number of the last acknowledged message.
    #[must_use]
    pub fn acknowledged_sequence(&self) -> u64 {
        self.sent_sequence - self.pending.len() as u64
    }

    /// Digest after the last acknowledged message.
    #[must_use]
    pub const fn acknowledged_digest(&self) -> &Hash {
        &self.acknowledged_digest
    }

    /// The messages after number `after`, oldest first. `None` if some of them were dropped because
    /// the receiver has them.
    #[must_use]
    pub fn messages_after(&self, after: u64) -> Option<impl Iterator<Item = &Message>> {
        Some(self.pending.iter().skip(self.skip_to(after)?).map(|pending| &pending.message))
    }

    /// The messages after number `after` for a delivery of about `bytes_max` bytes, with the hashes
    /// of those that do not fit. `None` if some of them were dropped already.
    #[must_use]
    pub fn slice(&self, after: u64, bytes_max: usize) -> Option<OutboxSlice> {
        let skip = self.skip_to(after)?;
        let mut rest = self.pending.iter().skip(skip).peekable();
        let mut bytes = rest.len() * HASH_BYTES;
        let mut messages = Vec::new();
        while let Some(next) = rest.peek() {
            bytes = bytes - HASH_BYTES + next.bytes;
            let full = messages.len() == DELIVERY_MESSAGES_MAX || bytes > bytes_max;
            if full && !messages.is_empty() {
                break;
            }
            messages.push(next.message.clone());
            rest.next();
        }
        let tail = rest.map(|pending| pending.hash).collect();
        Some(OutboxSlice { first_sequence: after.saturating_add(1), messages, tail })
    }

    /// All unacknowledged messages, oldest first.
    pub fn pending(&self) -> impl ExactSizeIterator<Item = &Message> {
        self.pending.iter().map(|pending| &pending.message)
    }

    /// Whether the unacknowledged messages lead from the acknowledged digest to the sent one.
    /// Decoding cannot check this, because it does not know the two chains.
    #[must_use]
    pub fn is_consistent(&self, source: ChainId, destination: ChainId) -> bool {
        let mut sequence = self.acknowledged_sequence();
        let mut digest = self.acknowledged_digest;
        for pending in &self.pending {
            sequence += 1;
            digest = extend_digest(&digest, source, destination, sequence, &pending.hash);
            if digest != pending.digest {
                return false;
            }
        }
        digest == self.sent_digest
    }

    /// Index in `pending` of the message after number `after`. `None` if that was dropped already.
    fn skip_to(&self, after: u64) -> Option<usize> {
        let skip = after.checked_sub(self.acknowledged_sequence())?;
        Some(usize::try_from(skip).unwrap_or(usize::MAX).min(self.pending.len()))
    }
}

impl Encode for Outbox {
    fn encode(&self, out: &mut Vec<u8>) {
        self.sent_sequence.encode(out);
        self.sent_digest.encode(out);
        self.acknowledged_digest.encode(out);
        let count = u32::try_from(self.pending.len()).expect("an outbox is bounded below 2^32");
        count.encode(out);
        for pending in &self.pending {
            pending.message.encode(out);
            pending.digest.encode(out);
        }
    }
}

impl Decode for Outbox {
    const BYTES_MIN: usize = 8 + 32 + 32 + 4;
    fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let sent_sequence = u64::decode(reader)?;
        let sent_digest = Hash::decode(reader)?;
        let acknowledged_digest = Hash::decode(reader)?;
        let count = reader.count("outbox", OUTBOX_MESSAGES_MAX, Message::BYTES_MIN + HASH_BYTES)?;
        if count as u64 > sent_sequence {
            return Err(DecodeError::Invalid { what: "outbox length", value: sent_sequence });
        }
        let mut pending = VecDeque::with_capacity(count);
        for _ in 0..count {
            let message = Message::decode(reader)?;
            let digest = Hash::decode(reader)?;
            let bytes = message.to_bytes();
            let hash = message_bytes_hash(&bytes);
            pending.push_back(Pending { message, bytes: bytes.len(), hash, digest });
        }
        Ok(Self { sent_sequence, sent_digest, acknowledged_digest, pending })
    }
}
