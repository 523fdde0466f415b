//! Compares one account's movements with its proved balance, while payments go on.
//!
//! A check begins with the account's sum before the proofs were asked for. All of that is in the proved
//! state. A movement that is read later counts if its block is not after the proved one of its chain.
//! That is exact for merchants and issuers, which have a part of their balance on each chain.
//!
//! A customer is on one chain, and two kinds of its movements have no height there: a transfer from
//! another chain, whose arrival is no event, and what it did on another chain just before or after its slot
//! moved. Those may or may not be in the proved balance, so the check allows for both. Once they are read
//! before the proof, as in the account's next check, they count exactly.

use std::collections::BTreeMap;

use serde::Serialize;
use tributary_client::{AccountClass, AccountId, Balance, BlockHeight, ChainId, StateProof};
use tributary_warehouse::{Event, Stage};

/// An account's balance as of one block of each chain that has a part of it.
#[derive(Debug, Default, Serialize)]
pub(super) struct Proved {
    pub(super) balance: Balance,
    pub(super) heights: BTreeMap<ChainId, BlockHeight>,
    /// A chain that does not have the account gives none.
    pub(super) proofs: Vec<StateProof>,
}

#[derive(Debug, Serialize)]
pub(super) struct Check {
    pub(super) account: AccountId,
    /// The least and the most that the movements can add up to at the proved blocks.
    pub(super) sum_min: Balance,
    pub(super) sum_max: Balance,
    pub(super) proved: Proved,
}

impl Check {
    pub(super) const fn new(account: AccountId, sum: Balance, proved: Proved) -> Self {
        Self { account, sum_min: sum, sum_max: sum, proved }
    }

    /// Takes a movement that was read after the proofs.
    pub(super) fn take(&mut self, chain: ChainId, event: &Event, amount: Balance) {
        let proved = self.proved.heights.get(&chain);
        let has_no_height = proved.is_none() || event.stage == Stage::Credited;
        if proved.is_some_and(|proved| event.position.height() <= *proved) {
            (self.sum_min, self.sum_max) = (self.sum_min.plus(amount), self.sum_max.plus(amount));
        } else if self.account.class() == AccountClass::User && has_no_height {
            self.allow(amount);
        }
    }

    /// Takes an amount that may or may not be in the proved balance.
    pub(super) fn allow(&mut self, amount: Balance) {
        let end = if amount.is_negative() { &mut self.sum_min } else { &mut self.sum_max };
        *end = end.plus(amount);
    }

    /// Before this, it must have taken all movements that existed when the proofs came, and been told of
    /// the transfers that are under way.
    pub(super) fn holds(&self) -> bool {
        (self.sum_min..=self.sum_max).contains(&self.proved.balance)
    }
}
