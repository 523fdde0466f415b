//! A chain's engine: the switch from Raft to BFT, and the proposer with its term.

use std::collections::BTreeMap;

use tributary_chain::EngineKind;
use tributary_chain::succession::ValidatorStep;
use tributary_types::{BlockHeight, ChainId, OutcomeCode, PublicKey};

use super::chain::Refused;
use super::rules::Rules;

const FIRST_TERM_MAX: u64 = 1 << 48;
const TERM_STEP_MAX: u64 = 65_536;

type Members = BTreeMap<u16, PublicKey>;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Engine {
    Raft,
    Ordered,
    Bft { since: BlockHeight, proposer: u16, term: u64 },
}

impl Engine {
    pub(crate) fn first(rules: &Rules, chain: ChainId) -> Self {
        let set = rules.chains.get(&chain).filter(|_| rules.bft_chains.contains(&chain));
        let numbers = (0..).take(set.map_or(0, |set| set.keys().len()));
        let bft = |proposer| Self::Bft { since: BlockHeight::new(0), proposer, term: 1 };
        numbers.cycle().nth(usize::from(chain.get())).map_or(Self::Raft, bft)
    }

    pub(super) fn order(&mut self, wanted: EngineKind, can_switch: bool) -> Result<(), Refused> {
        let runs_bft = matches!(self, Self::Bft { .. });
        match wanted {
            EngineKind::Bft if runs_bft => {}
            EngineKind::Bft if can_switch => *self = Self::Ordered,
            EngineKind::Raft if !runs_bft => *self = Self::Raft,
            _ => return Err(OutcomeCode::RegistryConflict.into()),
        }
        Ok(())
    }

    pub(super) fn take_step(&mut self, step: &ValidatorStep, members: &Members, at: BlockHeight) {
        let (named, since, term_min, term_max) = match (step, *self) {
            (ValidatorStep::StartBft(named), Self::Ordered) => (named, at, 0, FIRST_TERM_MAX),
            (ValidatorStep::Proposer(named), Self::Bft { since, term, .. }) => {
                (named, since, term + 1, term + TERM_STEP_MAX)
            }
            _ => return,
        };
        if members.contains_key(&named.proposer) {
            let term = named.term.clamp(term_min, term_max);
            *self = Self::Bft { since, proposer: named.proposer, term };
        }
    }

    /// The member with the next number replaces a proposer that is removed.
    pub(super) fn follow_members(&mut self, members: &Members) {
        if let Self::Bft { proposer, term, .. } = self
            && let Some((next, _)) = members.range(*proposer..).chain(members).next()
        {
            *term += u64::from(*next != *proposer);
            *proposer = *next;
        }
    }
}
