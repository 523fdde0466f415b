//! The header: the result of executing a block. Validators sign it.

use serde::{Deserialize, Serialize};
use tributary_types::{BlockHeight, ChainId, Domain, Hash, TimeMs, canonical, codec::Encode};

use crate::body::Body;
use crate::epoch::ID_BYTES;

/// The result of one block. Equal headers mean equal histories, because `parent` and the roots
/// commit to everything before.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Header {
    pub chain: ChainId,
    pub height: BlockHeight,
    /// Hash of the header before this one; [`Hash::ZERO`] at height 0.
    pub parent: Hash,
    pub time: TimeMs,
    /// Hash of the validator set that signs this header.
    pub validator_set: Hash,
    /// Hash of the body's canonical bytes. After a restore, the id of the [epoch](crate::epoch)
    /// replaces its first 8 bytes.
    pub body_root: Hash,
    /// Merkle root over the outcomes of the block.
    pub receipts_root: Hash,
    /// Root over the whole state after the block, or [`Hash::ZERO`]: see
    /// [`Header::has_state_root`].
    pub state_root: Hash,
    /// Merkle root over this chain's channels.
    pub channels_root: Hash,
}
canonical!(Header {
    chain: ChainId,
    height: BlockHeight,
    parent: Hash,
    time: TimeMs,
    validator_set: Hash,
    body_root: Hash,
    receipts_root: Hash,
    state_root: Hash,
    channels_root: Hash,
});

impl Header {
    /// The hash that identifies the header and that validators sign. `cluster` is the hash of the
    /// genesis, so equal headers of two clusters have different hashes.
    #[must_use]
    pub fn hash(&self, cluster: &Hash) -> Hash {
        Domain::Header.hash_parts(&[cluster.as_bytes(), &self.to_bytes()])
    }

    /// Whether these are the canonical bytes of the block's body.
    #[must_use]
    pub fn has_body(&self, bytes: &[u8]) -> bool {
        self.has_body_root(&Body::root_of_bytes(bytes))
    }

    /// As [`Header::has_body`], given [`Body::root_of_bytes`].
    #[must_use]
    pub fn has_body_root(&self, root: &Hash) -> bool {
        self.body_root.as_bytes()[ID_BYTES..] == root.as_bytes()[ID_BYTES..]
    }

    /// Whether the header commits to the state after its block. If not, a later header does.
    #[must_use]
    pub fn has_state_root(&self) -> bool {
        self.state_root != Hash::ZERO
    }

    /// The old name of [`Header::has_state_root`].
    #[deprecated(note = "renamed: use `has_state_root`")]
    #[must_use]
    pub fn names_state(&self) -> bool {
        self.has_state_root()
    }

    /// Whether this is the child of `parent`: same chain, next height, and the right parent hash.
    #[must_use]
    pub fn follows(&self, parent: &Self, cluster: &Hash) -> bool {
        self.chain == parent.chain
            && self.height == parent.height.next()
            && self.parent == parent.hash(cluster)
    }
}
