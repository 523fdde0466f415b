//! Who decides a height, in which order they propose, and what their signatures cover.
//!
//! It is a copy from the executed ledger. Members, proposer and scope change only in a block with a
//! step, and the next height opens only once such a block is executed.

use tributary_chain::consensus::{Signable, Signed, VoteScope};
use tributary_ledger::{BftState, Ledger, Validators};

use crate::effect::PeerError;

/// See the module head.
#[derive(Debug)]
pub(super) struct Committee {
    pub validators: Validators,
    pub scope: VoteScope,
    /// `None` while Raft's last blocks are replayed.
    pub state: Option<BftState>,
}

impl Committee {
    pub fn of(ledger: &Ledger) -> Self {
        let validators = ledger.validators().clone();
        Self { validators, scope: ledger.vote_scope(), state: ledger.bft() }
    }

    pub fn is_of(&self, ledger: &Ledger) -> bool {
        self.state == ledger.bft() && self.validators.revision == ledger.validators().revision
    }

    pub fn members(&self) -> impl Iterator<Item = u16> + '_ {
        self.validators.numbers.iter().copied()
    }

    pub fn proposer(&self, round: u32) -> u16 {
        self.validators.after(self.state.map_or(0, |state| state.proposer), round)
    }

    pub fn term(&self, round: u32) -> u64 {
        self.state.map_or(0, |state| state.term).saturating_add(u64::from(round))
    }

    pub fn quorum(&self) -> usize {
        self.validators.set.ordering_quorum()
    }

    /// So many members include an honest one.
    pub fn witnesses(&self) -> usize {
        self.validators.set.witnesses()
    }

    pub fn count(&self, is_counted: impl Fn(u16) -> bool) -> usize {
        self.members().filter(|member| is_counted(*member)).count()
    }

    /// The highest value that an honest member has certainly reached.
    pub fn witnessed<T: Ord + Copy>(&self, reported: impl Fn(u16) -> Option<T>) -> Option<T> {
        let mut values: Vec<T> = self.members().filter_map(reported).collect();
        values.sort_unstable();
        values.len().checked_sub(self.witnesses()).map(|place| values[place])
    }

    pub fn verify<T: Signable>(&self, signed: &Signed<T>) -> Result<(), PeerError> {
        let member = self.validators.members().find(|(number, _)| *number == signed.validator);
        let (_, key) = member.ok_or(PeerError::UnknownValidator(signed.validator))?;
        if signed.is_signed_by(&self.scope, &key) {
            return Ok(());
        }
        Err(PeerError::Bft("the signature of a vote or proposal is wrong"))
    }
}
