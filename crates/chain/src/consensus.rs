//! What validators sign while they order blocks under BFT: proposals and votes.
//!
//! A signature covers its [`VoteScope`], so it counts on no other chain, and not after a restore
//! that repeats its height.

use serde::{Deserialize, Serialize};
use tributary_types::{
    BlockHeight, ChainId, Decode, DecodeError, Domain, Encode, Hash, PublicKey, Reader, Signature,
    SigningKey, canonical,
};

use crate::header::Header;

/// A provisional instance begins with these bytes. No proposer can find a hash that does.
const PROVISIONAL: [u8; 16] = [0xff; 16];

/// Where a vote or proposal counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct VoteScope {
    pub cluster: Hash,
    pub chain: ChainId,
    /// Changes at the switch from Raft, at a restore, and at the start of an epoch.
    pub instance: Hash,
}
canonical!(VoteScope { cluster: Hash, chain: ChainId, instance: Hash });

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
#[repr(u8)]
pub enum VoteKind {
    Prevote = 1,
    Precommit = 2,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RoundVote {
    pub height: BlockHeight,
    pub round: u32,
    pub kind: VoteKind,
    /// The hash of a body. `None` is a vote for no body, called nil.
    pub body: Option<Hash>,
}
canonical!(RoundVote { height: BlockHeight, round: u32, kind: VoteKind, body: Option<Hash> });

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RoundProposal {
    pub height: BlockHeight,
    pub round: u32,
    /// The earlier round in which a quorum has prevoted for this body. `None` for a new body.
    pub valid_round: Option<u32>,
    /// From [`Body::root_of_bytes`](crate::Body::root_of_bytes).
    pub body: Hash,
}
canonical!(RoundProposal { height: BlockHeight, round: u32, valid_round: Option<u32>, body: Hash });

/// Something that a validator signs.
pub trait Signable {
    fn signing_hash(&self, scope: &VoteScope) -> Hash;
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Signed<T> {
    pub content: T,
    /// The signer's number. It tells which key to verify with, and is not signed itself.
    pub validator: u16,
    pub signature: Signature,
}

impl VoteScope {
    /// The instance that begins after the block with this parent and body.
    #[must_use]
    pub fn instance_after(parent: Hash, body: Hash, is_provisional: bool) -> Hash {
        let mut bytes = *Domain::Instance.hash_value(&(parent, body)).as_bytes();
        if is_provisional {
            bytes[..PROVISIONAL.len()].copy_from_slice(&PROVISIONAL);
        }
        Hash::from_bytes(bytes)
    }

    /// Whether the chain is restored and waits for its epoch. All restores of one backup have the
    /// same scope until then, so a signature may be from another one.
    #[must_use]
    pub fn is_provisional(&self) -> bool {
        self.instance.as_bytes().starts_with(&PROVISIONAL)
    }
}

impl Signable for RoundVote {
    fn signing_hash(&self, scope: &VoteScope) -> Hash {
        Domain::RoundVote.hash_value(&(*scope, *self))
    }
}

impl Signable for RoundProposal {
    fn signing_hash(&self, scope: &VoteScope) -> Hash {
        Domain::RoundProposal.hash_value(&(*scope, *self))
    }
}

/// A header names its chain and epoch itself.
impl Signable for Header {
    fn signing_hash(&self, scope: &VoteScope) -> Hash {
        self.hash(&scope.cluster)
    }
}

impl<T: Signable> Signed<T> {
    #[must_use]
    pub fn sign(content: T, scope: &VoteScope, validator: u16, key: &SigningKey) -> Self {
        let signature = key.sign(&content.signing_hash(scope));
        Self { content, validator, signature }
    }

    #[must_use]
    pub fn is_signed_by(&self, scope: &VoteScope, key: &PublicKey) -> bool {
        key.verifies(&self.content.signing_hash(scope), &self.signature)
    }
}

impl<T: Encode> Encode for Signed<T> {
    fn encode(&self, out: &mut Vec<u8>) {
        self.content.encode(out);
        (self.validator, self.signature).encode(out);
    }
}

impl<T: Decode> Decode for Signed<T> {
    const BYTES_MIN: usize = T::BYTES_MIN + u16::BYTES_MIN + Signature::BYTES_MIN;
    fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let (content, (validator, signature)) = Decode::decode(reader)?;
        Ok(Self { content, validator, signature })
    }
}

impl Encode for VoteKind {
    fn encode(&self, out: &mut Vec<u8>) {
        out.push(*self as u8);
    }
}

impl Decode for VoteKind {
    const BYTES_MIN: usize = 1;
    fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        match u8::decode(reader)? {
            1 => Ok(Self::Prevote),
            2 => Ok(Self::Precommit),
            other => Err(DecodeError::Invalid { what: "kind of vote", value: other.into() }),
        }
    }
}
