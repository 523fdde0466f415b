//! A chain changes its validators, one at a time.
//!
//! A quorum of the old set signs the new set. That [`Succession`] stays in the chain's state, and a
//! certificate can carry it. So the first set is enough to verify a header of any later one.

use serde::{Deserialize, Serialize};
use tributary_types::codec::{Decode, DecodeError, Encode, Reader, decode_list, encode_list};
use tributary_types::{ChainId, Domain, Hash, PublicKey, canonical, canonical_enum};

use crate::certificate::{CertificateError, VALIDATORS_MAX, ValidatorSet, Vote, check_signers};
use crate::engine::{EngineKind, ProposerTerm};
use crate::epoch::EpochStep;

/// Most bytes of all successions of one chain, so that they fit a delivery. With three validators
/// that is more than 100 replacements.
pub const SUCCESSIONS_BYTES_MAX: usize = 64 << 10;

/// A validator set, signed by a quorum of the set before it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Succession {
    pub next: ValidatorSet,
    /// Over [`Succession::signing_hash`], strictly ascending by index in the set before.
    pub votes: Vec<Vote>,
}

impl Succession {
    /// What validators sign. The set's version ties it to one predecessor.
    #[must_use]
    pub fn signing_hash(cluster: &Hash, chain: ChainId, next: &ValidatorSet) -> Hash {
        Domain::Succession.hash_value(&((*cluster, chain), next.hash()))
    }

    /// # Errors
    /// [`CertificateError`] unless a quorum of `before` has named this set as the next one.
    pub fn verify(
        &self,
        cluster: &Hash,
        chain: ChainId,
        before: &ValidatorSet,
    ) -> Result<(), CertificateError> {
        if before.version().checked_add(1) != Some(self.next.version()) {
            let (expected, found) = (before.hash(), self.next.hash());
            return Err(CertificateError::WrongSet { expected, found });
        }
        check_signers(&self.votes, before)?;
        let hash = Self::signing_hash(cluster, chain, &self.next);
        self.votes.iter().try_for_each(|vote| vote.verify(before, &hash))
    }
}

impl Encode for Succession {
    fn encode(&self, out: &mut Vec<u8>) {
        self.next.encode(out);
        encode_list(&self.votes, out);
    }
}

impl Decode for Succession {
    const BYTES_MIN: usize = ValidatorSet::BYTES_MIN + 4;
    fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let next = ValidatorSet::decode(reader)?;
        Ok(Self { next, votes: decode_list(reader, "votes", VALIDATORS_MAX)? })
    }
}

pub(crate) fn decode_all(reader: &mut Reader<'_>) -> Result<Vec<Succession>, DecodeError> {
    let before = reader.remaining();
    let all = decode_list(reader, "successions", SUCCESSIONS_BYTES_MAX / Succession::BYTES_MIN)?;
    let bytes = before - reader.remaining();
    if all.is_empty() || bytes > SUCCESSIONS_BYTES_MAX {
        return Err(DecodeError::Invalid { what: "size of successions", value: bytes as u64 });
    }
    Ok(all)
}

/// An operator's order to one chain. Repeating it under another id changes nothing.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChangeValidators {
    pub chain: ChainId,
    pub order: ValidatorOrder,
}

canonical!(ChangeValidators { chain: ChainId, order: ValidatorOrder });

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ValidatorOrder {
    Change(ValidatorChange),
    /// Ends the change that adds or removes this validator, unless its next step is decided.
    Abort(u16),
    /// `bft` orders the switch from Raft. `raft` withdraws that order, unless it is carried out.
    Engine(EngineKind),
}

canonical_enum!(ValidatorOrder, "validator order", {
    1 => Change(ValidatorChange),
    2 => Abort(u16),
    3 => Engine(EngineKind),
});

/// With both parts it is a replacement: the new validator joins first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ValidatorChange {
    pub add: Option<NewValidator>,
    pub remove: Option<u16>,
}

canonical!(ValidatorChange { add: Option<NewValidator>, remove: Option<u16> });

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewValidator {
    /// The lowest number that the chain has never used.
    pub number: u16,
    pub key: PublicKey,
}

canonical!(NewValidator { number: u16, key: PublicKey });

/// What a leader adds to a block to carry out a change. It takes effect at the end of the block.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ValidatorStep {
    /// The next set is ready, as of this revision of the chain's validators. From now on the change
    /// cannot be aborted, and the validators sign the next set.
    Decide(u64),
    /// The next set signs this block and all later ones.
    Switch(Succession),
    /// The validators stay, but what they signed after a backup counts no longer.
    Epoch(EpochStep),
    /// This is the last block that Raft orders.
    StartBft(ProposerTerm),
    /// Under BFT, this validator proposes from the next block on.
    Proposer(ProposerTerm),
}

canonical_enum!(ValidatorStep, "validator step", {
    1 => Decide(u64),
    2 => Switch(Succession),
    3 => Epoch(EpochStep),
    4 => StartBft(ProposerTerm),
    5 => Proposer(ProposerTerm),
});
