//! Evidence against a validator: two signatures, of which an honest one gives at most one.
//!
//! After a restore, honest validators sign the lost heights again. Votes and proposals show that by
//! their scope. For headers the verifier must know the cluster's [epochs](crate::epoch).

use std::fmt;

use serde::{Deserialize, Serialize};
use thiserror::Error;
use tributary_types::{BlockHeight, ChainId, PublicKey, canonical, canonical_enum};

use crate::consensus::{RoundProposal, RoundVote, Signable, Signed, VoteKind, VoteScope};
use crate::epoch::{Epochs, LostBlock};
use crate::header::Header;

/// One key has signed two things that exclude each other.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DoubleSignature {
    /// Its instance has no meaning for headers.
    pub scope: VoteScope,
    pub key: PublicKey,
    pub pair: SignedPair,
}
canonical!(DoubleSignature { scope: VoteScope, key: PublicKey, pair: SignedPair });

pub type Pair<T> = Box<(Signed<T>, Signed<T>)>;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SignedPair {
    Votes(Pair<RoundVote>),
    Proposals(Pair<RoundProposal>),
    Headers(Pair<Header>),
}
canonical_enum!(SignedPair, "signed pair", {
    1 => Votes(Pair<RoundVote>),
    2 => Proposals(Pair<RoundProposal>),
    3 => Headers(Pair<Header>),
});

/// Why two signatures are no evidence.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum EvidenceError {
    #[error("the two signatures do not conflict: an honest validator may give both")]
    NoConflict,
    #[error("a signature is not one of the key {0}")]
    WrongSignature(PublicKey),
    #[error("the signatures may be from two restores of one backup")]
    AwaitedEpoch,
    #[error("a restore explains the two signatures: {0}")]
    Lost(#[from] LostBlock),
    #[error("the signatures are for another cluster or chain")]
    OtherChain,
    #[error("{key} is not the key of validator {validator} of chain {chain}")]
    OtherKey { key: PublicKey, validator: u16, chain: ChainId },
}

impl DoubleSignature {
    /// The signer's number. The signatures themselves prove only its key.
    #[must_use]
    pub fn validator(&self) -> u16 {
        match &self.pair {
            SignedPair::Votes(pair) => pair.0.validator,
            SignedPair::Proposals(pair) => pair.0.validator,
            SignedPair::Headers(pair) => pair.0.validator,
        }
    }

    #[must_use]
    pub fn height(&self) -> BlockHeight {
        match &self.pair {
            SignedPair::Votes(pair) => pair.0.content.height,
            SignedPair::Proposals(pair) => pair.0.content.height,
            SignedPair::Headers(pair) => pair.0.content.height,
        }
    }

    /// `None` for headers.
    #[must_use]
    pub fn round(&self) -> Option<u32> {
        match &self.pair {
            SignedPair::Votes(pair) => Some(pair.0.content.round),
            SignedPair::Proposals(pair) => Some(pair.0.content.round),
            SignedPair::Headers(_) => None,
        }
    }

    /// What was signed twice, as one word.
    #[must_use]
    pub fn kind(&self) -> &'static str {
        match &self.pair {
            SignedPair::Votes(pair) if pair.0.content.kind == VoteKind::Prevote => "prevote",
            SignedPair::Votes(_) => "precommit",
            SignedPair::Proposals(_) => "proposal",
            SignedPair::Headers(_) => "header",
        }
    }

    /// Checks that the two conflict, that the key has signed both, and that no restore explains it.
    /// The caller must check that the key is a validator's.
    ///
    /// # Errors
    /// [`EvidenceError`] for the first check that fails.
    pub fn verify(&self, epochs: &Epochs) -> Result<(), EvidenceError> {
        match &self.pair {
            SignedPair::Headers(pair) => {
                self.check_header(&pair.0.content, epochs)?;
                self.check_header(&pair.1.content, epochs)?;
                self.check_pair(pair, |it| it.height)
            }
            _ if self.scope.is_provisional() => Err(EvidenceError::AwaitedEpoch),
            SignedPair::Votes(pair) => self.check_pair(pair, |it| (it.height, it.round, it.kind)),
            SignedPair::Proposals(pair) => self.check_pair(pair, |it| (it.height, it.round)),
        }
    }

    /// An honest validator signs one content for each `occasion`.
    fn check_pair<T: Signable + PartialEq, O: PartialEq>(
        &self,
        (first, second): &(Signed<T>, Signed<T>),
        occasion: impl Fn(&T) -> O,
    ) -> Result<(), EvidenceError> {
        if first.validator != second.validator
            || occasion(&first.content) != occasion(&second.content)
            || first.content == second.content
        {
            return Err(EvidenceError::NoConflict);
        }
        let is_signed = [first, second].iter().all(|it| it.is_signed_by(&self.scope, &self.key));
        if is_signed { Ok(()) } else { Err(EvidenceError::WrongSignature(self.key)) }
    }

    fn check_header(&self, header: &Header, epochs: &Epochs) -> Result<(), EvidenceError> {
        if header.chain != self.scope.chain {
            return Err(EvidenceError::OtherChain);
        }
        let mut restores = epochs.begun.iter().map(|it| &it.restore).chain(&epochs.awaited);
        if restores.any(|restore| restore.id().is_in(header)) {
            return Err(EvidenceError::AwaitedEpoch);
        }
        Ok(epochs.check(header)?)
    }
}

impl fmt::Display for DoubleSignature {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (validator, chain) = (self.validator(), self.scope.chain);
        let (kind, height) = (self.kind(), self.height());
        write!(f, "validator {validator} of chain {chain} signed two {kind}s at height {height}")?;
        self.round().map_or(Ok(()), |round| write!(f, " in round {round}"))
    }
}
