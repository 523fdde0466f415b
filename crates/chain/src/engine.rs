//! The two consensus engines, and how many validators each needs and can do without.
//!
//! | engine | validators | ordering quorum | certificate | may crash | may lie |
//! | --- | --- | --- | --- | --- | --- |
//! | Raft | 3 | 2 | 2 | 1 | 0 |
//! | BFT | 4 | 3 | 3 | 1 | 1 |
//! | BFT | 7 | 5 | 4 | 2 | 2 |
//!
//! Under BFT any two ordering quorums share an honest validator. A certificate needs only a
//! majority, because that includes an honest validator, which signs only decided blocks.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};
use thiserror::Error;
use tributary_types::{Decode, DecodeError, Encode, Reader, canonical};

use crate::certificate::ValidatorSet;

/// The smallest set that tolerates a liar. A chain switches from Raft with exactly this many: two
/// of its certificates share an honest signer, so a lying leader cannot make two starts.
pub const BFT_VALIDATORS_MIN: usize = 4;
/// Most that one block raises the term, so that a liar cannot use the terms up.
pub const TERM_STEP_MAX: u64 = 1 << 16;

/// What orders the blocks of a chain.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
#[repr(u8)]
pub enum EngineKind {
    /// Tolerates validators that crash.
    #[default]
    Raft = 1,
    /// Tolerates validators that lie.
    Bft = 2,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
#[error("an engine is `raft` or `bft`")]
pub struct UnknownEngine;

/// The validator that proposes first at each height, and its term as the chain's leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProposerTerm {
    pub proposer: u16,
    pub term: u64,
}
canonical!(ProposerTerm { proposer: u16, term: u64 });

impl EngineKind {
    #[must_use]
    pub const fn is_raft(&self) -> bool {
        matches!(self, Self::Raft)
    }

    /// How many of a set's validators it takes to decide a block.
    #[must_use]
    pub const fn ordering_quorum(self, validators: usize) -> usize {
        match self {
            Self::Raft => validators / 2 + 1,
            Self::Bft => 2 * validators / 3 + 1,
        }
    }

    /// How many may be down while the chain goes on.
    #[must_use]
    pub const fn tolerated_crashes(self, validators: usize) -> usize {
        validators.saturating_sub(self.ordering_quorum(validators))
    }

    /// How many may lie. Each of them also counts as a crash.
    #[must_use]
    pub const fn tolerated_liars(self, validators: usize) -> usize {
        if self.is_raft() { 0 } else { self.tolerated_crashes(validators) }
    }
}

/// The numbers of a set under BFT.
impl ValidatorSet {
    /// More than two thirds of the set.
    #[must_use]
    pub fn ordering_quorum(&self) -> usize {
        EngineKind::Bft.ordering_quorum(self.keys().len())
    }

    /// How many validators may lie.
    #[must_use]
    pub fn faults(&self) -> usize {
        EngineKind::Bft.tolerated_liars(self.keys().len())
    }

    /// The fewest validators that include an honest one.
    #[must_use]
    pub fn witnesses(&self) -> usize {
        self.faults() + 1
    }
}

impl fmt::Display for EngineKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Raft => "raft",
            Self::Bft => "bft",
        })
    }
}

impl FromStr for EngineKind {
    type Err = UnknownEngine;

    fn from_str(text: &str) -> Result<Self, UnknownEngine> {
        [Self::Raft, Self::Bft].into_iter().find(|it| it.to_string() == text).ok_or(UnknownEngine)
    }
}

impl Encode for EngineKind {
    fn encode(&self, out: &mut Vec<u8>) {
        out.push(*self as u8);
    }
}

impl Decode for EngineKind {
    const BYTES_MIN: usize = 1;
    fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        match u8::decode(reader)? {
            1 => Ok(Self::Raft),
            2 => Ok(Self::Bft),
            other => Err(DecodeError::Invalid { what: "engine", value: other.into() }),
        }
    }
}
