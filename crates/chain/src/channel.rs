//! Channels: ordered message streams from one chain to another, with exactly-once delivery.
//!
//! The sending chain numbers its messages 1, 2, 3… and computes the running digest `d(n) =
//! H(d(n-1), source, destination, n, H(message n))`. Its header commits to the last number and
//! digest. The receiving chain stores a cursor `(n, d(n))`.
//!
//! A delivery is accepted if two conditions hold. The sending chain's *registered* validators have
//! certified its header, and the digest recomputed from the cursor equals the one in the header.
//! Then the messages are genuine, complete and in order. The receiving chain trusts nothing else
//! that a relay supplies.
//!
//! A header commits to all messages up to the last one. A delivery may still contain only the first
//! of the new messages, with the hashes of all later ones. The digest can be recomputed from these
//! hashes too.
//!
//! ```text
//!  Outbox::send → pending ──delivery──▶ Inbox::examine → Inbox::advance
//!  Outbox::acknowledge ◀──the receiver's own certified leaf──┘
//! ```

mod inbox;
mod outbox;

pub use inbox::{BrokenRule, Equivocation, Evidence, Examined, Inbox, InboxError, RotationError};
pub use outbox::{Outbox, OutboxSlice};

use serde::{Deserialize, Serialize};
use tributary_types::codec::{Decode, DecodeError, Encode, Reader, decode_list, encode_list};
use tributary_types::{ChainId, Domain, Hash, canonical};

use crate::certificate::{Certificate, VALIDATORS_MAX, Vote};
use crate::header::Header;
use crate::merkle::{MerklePath, PATH_LENGTH_MAX, TreeCommitment};
use crate::message::{Message, STATEMENT_ROWS_MAX, StatementRow};
use crate::succession::SUCCESSIONS_BYTES_MAX;

/// Most messages of one delivery.
pub const DELIVERY_MESSAGES_MAX: usize = 1_024;
/// Most bytes of one delivery. The largest message fits together with the hashes of a full outbox.
pub const DELIVERY_BYTES_MAX: usize = 960 << 10;
/// Most unacknowledged messages in an outbox, and so most hashes in one delivery.
pub const OUTBOX_MESSAGES_MAX: usize = 16_384;
/// The hashes of this many certified headers of each peer are stored, to detect equivocation.
pub const SEEN_HEADERS_MAX: usize = 64;

const HASH_BYTES: usize = 32;
const LARGEST_MESSAGE_BYTES: usize = 128 + STATEMENT_ROWS_MAX * StatementRow::BYTES_MIN;
const _: () = assert!(crate::shape::SHAPE_MESSAGE_BYTES_MAX + 8 <= LARGEST_MESSAGE_BYTES);
/// Most bytes of a delivery without its messages, hashes and successions.
pub const DELIVERY_PROOF_BYTES_MAX: usize =
    1_024 + PATH_LENGTH_MAX * HASH_BYTES + VALIDATORS_MAX * Vote::BYTES_MIN;
const _: () = assert!(
    LARGEST_MESSAGE_BYTES
        + OUTBOX_MESSAGES_MAX * HASH_BYTES
        + DELIVERY_PROOF_BYTES_MAX
        + SUCCESSIONS_BYTES_MAX
        <= DELIVERY_BYTES_MAX
);

/// The hash of one message, from which the running digest is computed.
#[must_use]
pub fn message_hash(message: &Message) -> Hash {
    message_bytes_hash(&message.to_bytes())
}

/// The digest after one more message. Only the hash of that message is needed.
#[must_use]
pub fn extend_digest(
    digest: &Hash,
    source: ChainId,
    destination: ChainId,
    sequence: u64,
    message: &Hash,
) -> Hash {
    Domain::Message.hash_parts(&[
        DIGEST_TAG,
        digest.as_bytes(),
        &source.get().to_le_bytes(),
        &destination.get().to_le_bytes(),
        &sequence.to_le_bytes(),
        message.as_bytes(),
    ])
}

/// The two tags keep the hash of a message different from every digest.
const MESSAGE_TAG: &[u8] = &[0];
const DIGEST_TAG: &[u8] = &[1];

fn message_bytes_hash(bytes: &[u8]) -> Hash {
    Domain::Message.hash_parts(&[MESSAGE_TAG, bytes])
}

/// The state of a chain's channels with one peer. The header commits to it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChannelLeaf {
    /// The other chain.
    pub peer: ChainId,
    /// Number of the last message sent to the peer.
    pub sent_sequence: u64,
    /// Running digest after that message.
    pub sent_digest: Hash,
    /// Number of the last message received from the peer.
    pub received_sequence: u64,
}
canonical!(ChannelLeaf {
    peer: ChainId,
    sent_sequence: u64,
    sent_digest: Hash,
    received_sequence: u64
});

impl ChannelLeaf {
    /// The leaf's hash in the channels tree.
    #[must_use]
    pub fn hash(&self) -> Hash {
        Domain::Channel.hash_value(self)
    }
}

/// Computes [`Header::channels_root`] from the root and count of the channels tree.
#[must_use]
pub fn channels_root(tree: &TreeCommitment) -> Hash {
    Domain::Channel.hash_value(tree)
}

/// Messages for one chain, with their proof. A delivery also acknowledges the messages that the
/// source has received, so it may contain no messages.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Delivery {
    /// Number of the first message.
    pub first_sequence: u64,
    /// Consecutive messages from `first_sequence` on. Empty in a mere acknowledgement.
    pub messages: Vec<Message>,
    /// Hashes of all later messages, up to `leaf.sent_sequence`.
    pub tail: Vec<Hash>,
    /// The source's leaf for the receiving chain.
    pub leaf: ChannelLeaf,
    /// Proves that the leaf is in the channels tree.
    pub path: MerklePath,
    /// Root and count of the source's channels tree.
    pub channels: TreeCommitment,
    /// The source's header that commits to the channels tree.
    pub header: Header,
    pub certificate: Certificate,
}

impl Delivery {
    /// The chain that sent the messages.
    #[must_use]
    pub const fn source(&self) -> ChainId {
        self.header.chain
    }

    /// Number of the last message, or `first_sequence - 1` if there are no messages.
    #[must_use]
    pub const fn last_sequence(&self) -> u64 {
        self.first_sequence.saturating_add(self.messages.len() as u64).saturating_sub(1)
    }
}

impl Encode for Delivery {
    fn encode(&self, out: &mut Vec<u8>) {
        self.first_sequence.encode(out);
        encode_list(&self.messages, out);
        encode_list(&self.tail, out);
        self.leaf.encode(out);
        self.path.encode(out);
        self.channels.encode(out);
        self.header.encode(out);
        self.certificate.encode(out);
    }
}

impl Decode for Delivery {
    const BYTES_MIN: usize = 8 + 4 + 4 + ChannelLeaf::BYTES_MIN + 12 + 40 + Header::BYTES_MIN + 4;
    fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Ok(Self {
            first_sequence: u64::decode(reader)?,
            messages: decode_list(reader, "messages", DELIVERY_MESSAGES_MAX)?,
            tail: decode_list(reader, "message hashes", OUTBOX_MESSAGES_MAX)?,
            leaf: ChannelLeaf::decode(reader)?,
            path: MerklePath::decode(reader)?,
            channels: TreeCommitment::decode(reader)?,
            header: Header::decode(reader)?,
            certificate: Certificate::decode(reader)?,
        })
    }
}
