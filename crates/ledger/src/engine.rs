//! Which engine orders a chain's blocks, and what the BFT engine takes from the state.
//!
//! ```text
//! Raft ──order──▶ BFT ordered ──StartBft──▶ BFT ──Proposer──▶ BFT
//!   ▲──withdrawal─────┘
//! ```
//!
//! A [`BftState`] changes only in a block with a step. So the engine may order further blocks
//! before one without a step is executed. A chain for which BFT was never ordered has no such
//! state, so its hashes are those of its version.

use serde::{Deserialize, Serialize};
use tributary_chain::consensus::VoteScope;
use tributary_chain::engine::{BFT_VALIDATORS_MIN, EngineKind, ProposerTerm, TERM_STEP_MAX};
use tributary_chain::succession::ValidatorStep;
use tributary_types::{
    BlockHeight, ChainId, Decode, DecodeError, Encode, Hash, OutcomeCode, Reader, canonical,
};

use crate::genesis::Genesis;
use crate::ledger::Ledger;
use crate::refusal::Refusal;
use crate::state::Core;
use crate::state::parts::Optional;

/// The highest term that a chain takes over from Raft, whose leader may name any.
const FIRST_TERM_MAX: u64 = 1 << 48;

/// The engine of a chain.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum EngineState {
    #[default]
    Raft,
    /// Raft still runs. Its leader switches when all validators are ready.
    BftOrdered,
    Bft(BftState),
}

/// What all validators of a BFT chain agree on before they order the next block.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct BftState {
    /// The last block that Raft has ordered; 0 if the chain began with BFT.
    pub since: BlockHeight,
    /// The member that proposes in round 0.
    pub proposer: u16,
    /// Grows with every change of the proposer.
    pub term: u64,
    /// See [`VoteScope::instance`].
    pub instance: Hash,
}
canonical!(BftState { since: BlockHeight, proposer: u16, term: u64, instance: Hash });

impl EngineState {
    /// The engine that orders the next block.
    #[must_use]
    pub const fn kind(&self) -> EngineKind {
        match self {
            Self::Raft | Self::BftOrdered => EngineKind::Raft,
            Self::Bft(_) => EngineKind::Bft,
        }
    }

    /// `None` under Raft. Chains on the same machines begin with different proposers.
    pub(crate) fn at_genesis(genesis: &Genesis, chain: ChainId) -> Option<Self> {
        let spec = genesis.chain(chain).filter(|spec| !spec.engine.is_raft())?;
        let proposer = chain.get().checked_rem(u16::try_from(spec.validators.len()).ok()?)?;
        let instance = VoteScope::instance_after(Hash::ZERO, Hash::ZERO, false);
        Some(Self::Bft(BftState { since: BlockHeight::new(0), proposer, term: 1, instance }))
    }
}

impl Ledger {
    #[must_use]
    pub fn engine(&self) -> EngineState {
        self.core.engine()
    }

    /// `None` while Raft orders the blocks.
    #[must_use]
    pub fn bft(&self) -> Option<BftState> {
        if let EngineState::Bft(bft) = self.engine() { Some(bft) } else { None }
    }

    /// The scope of the votes on the next block. Under Raft its instance is [`Hash::ZERO`].
    #[must_use]
    pub fn vote_scope(&self) -> VoteScope {
        let instance = self.bft().map_or(Hash::ZERO, |bft| bft.instance);
        VoteScope { cluster: *self.cluster(), chain: self.chain(), instance }
    }

    /// Runs at the end of a block, after a switch of the validators and before the header is made.
    /// A step that does not fit the state has no effect.
    pub(crate) fn take_engine_step(&mut self, step: &ValidatorStep, body_hash: Hash) {
        let validators = self.validators();
        let next = match (self.engine(), step) {
            (
                EngineState::BftOrdered,
                &ValidatorStep::StartBft(ProposerTerm { proposer, term }),
            ) if validators.is_member(proposer) && self.epochs().awaited.is_none() => {
                let (since, instance) = (self.header.height.next(), self.next_instance(body_hash));
                BftState { since, proposer, term: term.min(FIRST_TERM_MAX), instance }
            }
            (EngineState::Bft(now), &ValidatorStep::Proposer(ProposerTerm { proposer, term }))
                if validators.is_member(proposer) =>
            {
                now.led_by(proposer, term)
            }
            (EngineState::Bft(now), _) if !validators.is_member(now.proposer) => {
                now.led_by(validators.after(now.proposer, 0), now.term)
            }
            _ => return,
        };
        self.core.set_engine(EngineState::Bft(next));
    }

    /// The block in execution ends a restore or begins an epoch. No vote of a lost block may count.
    pub(crate) fn renew_instance(&mut self, body_hash: Hash) {
        if let Some(now) = self.bft() {
            let instance = self.next_instance(body_hash);
            self.core.set_engine(EngineState::Bft(BftState { instance, ..now }));
        }
    }

    fn next_instance(&self, body_hash: Hash) -> Hash {
        let parent = self.header.hash(self.cluster());
        VoteScope::instance_after(parent, body_hash, self.epochs().awaited.is_some())
    }
}

impl BftState {
    fn led_by(self, proposer: u16, named_term: u64) -> Self {
        let step = named_term.saturating_sub(self.term).clamp(1, TERM_STEP_MAX);
        Self { proposer, term: self.term.saturating_add(step), ..self }
    }
}

impl Core {
    pub(crate) fn engine(&self) -> EngineState {
        self.engine.get().unwrap_or_default()
    }

    /// An order can be withdrawn. Otherwise a dead validator would block both the switch and its
    /// own replacement.
    ///
    /// # Errors
    /// `registry_conflict`. Then nothing is changed.
    pub(crate) fn order_engine(&mut self, wanted: EngineKind) -> Result<(), Refusal> {
        use EngineState::{Bft, BftOrdered, Raft};
        let now = self.shape.validators.get();
        let can_switch = now.numbers.len() == BFT_VALIDATORS_MIN && now.change.is_none();
        match (self.engine(), wanted) {
            (Raft, EngineKind::Raft) | (BftOrdered | Bft(_), EngineKind::Bft) => {}
            (Raft, EngineKind::Bft) if can_switch => self.set_engine(BftOrdered),
            (BftOrdered, EngineKind::Raft) => self.set_engine(Raft),
            (Raft, EngineKind::Bft) | (Bft(_), EngineKind::Raft) => {
                return Err(OutcomeCode::RegistryConflict.into());
            }
        }
        Ok(())
    }

    fn set_engine(&mut self, engine: EngineState) {
        *self.engine.change() = Some(engine);
    }
}

/// One page, from the first order on.
impl Optional for Option<EngineState> {
    fn is_absent(&self) -> bool {
        self.is_none()
    }
}

impl Encode for EngineState {
    fn encode(&self, out: &mut Vec<u8>) {
        match self {
            Self::Raft => out.push(1),
            Self::BftOrdered => out.push(2),
            Self::Bft(bft) => (3_u8, *bft).encode(out),
        }
    }
}

impl Decode for EngineState {
    const BYTES_MIN: usize = 1;
    fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        match u8::decode(reader)? {
            1 => Ok(Self::Raft),
            2 => Ok(Self::BftOrdered),
            3 => BftState::decode(reader).map(Self::Bft),
            other => Err(DecodeError::Invalid { what: "state of the engine", value: other.into() }),
        }
    }
}
