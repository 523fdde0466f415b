//! What a reader needs if it believes no single validator: whom to ask, and from which state each of
//! them answers.

use serde::{Deserialize, Serialize};
use tributary_chain::epoch::Epochs;
use tributary_chain::{Header, ValidatorSet};
use tributary_ledger::{EngineState, Ledger};

/// The longest period of a [`ReadPoint`]. A node shortens a longer one to this.
pub const ALIGN_MS_MAX: u16 = 1_024;

/// The state from which a validator answers a read.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReadPoint {
    /// Whether the state has all that was acknowledged before. Under Raft only the leader can tell.
    pub after_barrier: bool,
    /// Unless this is 0, the validator then waits for the first block whose time reaches the next
    /// multiple of this period. So validators at different heights answer from the same block.
    pub align_ms: u16,
}

impl ReadPoint {
    /// That of a plain query.
    pub const NEWEST: Self = Self { after_barrier: true, align_ms: 0 };
}

/// Who decides and signs a chain's blocks, as one replica's state has it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Committee {
    pub engine: EngineStage,
    pub set: ValidatorSet,
    /// The number of each key of the set.
    pub numbers: Vec<u16>,
    /// The lowest number that the chain has never used.
    pub next_number: u16,
    pub joining: Option<u16>,
    /// Earlier sets, newest first. They have signed old blocks.
    pub former: Vec<ValidatorSet>,
    pub epochs: Epochs,
}

/// An [`EngineState`] without the parts that change with the proposer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum EngineStage {
    Raft,
    /// Raft still runs, but the switch may come with any block.
    BftOrdered,
    Bft,
}

impl From<EngineState> for EngineStage {
    fn from(state: EngineState) -> Self {
        match state {
            EngineState::Raft => Self::Raft,
            EngineState::BftOrdered => Self::BftOrdered,
            EngineState::Bft(_) => Self::Bft,
        }
    }
}

impl Committee {
    #[must_use]
    pub fn of(ledger: &Ledger) -> Self {
        let validators = ledger.validators();
        Self {
            engine: ledger.engine().into(),
            set: validators.set.clone(),
            numbers: validators.numbers.clone(),
            next_number: validators.next_number,
            joining: validators.joining(),
            former: ledger.validator_sets().skip(1).cloned().collect(),
            epochs: ledger.epochs().clone(),
        }
    }

    /// Whether it is still [`Committee::of`] this ledger. That is cheaper to tell than to make it.
    #[must_use]
    pub fn is_current(&self, ledger: &Ledger) -> bool {
        let validators = ledger.validators();
        self.engine == ledger.engine().into()
            && self.set.version() == validators.set.version()
            && (self.next_number, self.joining) == (validators.next_number, validators.joining())
            && self.epochs.begun.len() == ledger.epochs().begun.len()
            && self.epochs.awaited == ledger.epochs().awaited
    }

    /// How many members must say the same: f + 1, or under Raft as many as sign a certificate.
    #[must_use]
    pub fn witnesses(&self) -> usize {
        match self.engine {
            EngineStage::Raft => self.set.quorum(),
            EngineStage::BftOrdered | EngineStage::Bft => self.set.witnesses(),
        }
    }

    #[must_use]
    pub fn is_member(&self, validator: u16) -> bool {
        self.numbers.contains(&validator)
    }

    #[must_use]
    pub fn has_left(&self, validator: u16) -> bool {
        validator < self.next_number
            && !self.is_member(validator)
            && self.joining != Some(validator)
    }

    /// The present or earlier set that has to sign this header.
    #[must_use]
    pub fn set_of(&self, signed: &Header) -> Option<&ValidatorSet> {
        [&self.set].into_iter().chain(&self.former).find(|set| set.hash() == signed.validator_set)
    }
}
