//! Consecutive slots with a chain.

use std::fmt;
use std::ops::RangeInclusive;

use serde::{Deserialize, Serialize};

use crate::account::{AccountClass, AccountId, Slot};
use crate::canonical;
use crate::id::ChainId;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SlotRange {
    pub first: Slot,
    /// Last slot, included.
    pub last: Slot,
    /// The chain that owns them, or is to own them.
    pub chain: ChainId,
}

canonical!(SlotRange { first: Slot, last: Slot, chain: ChainId });

impl SlotRange {
    #[must_use]
    pub fn contains(self, slot: Slot) -> bool {
        (self.first..=self.last).contains(&slot)
    }

    /// Whether this is a user account in one of the slots.
    #[must_use]
    pub fn has_user(self, account: AccountId) -> bool {
        self.user_ids().contains(&account.get())
    }

    /// The numbers of all user accounts in the slots.
    #[must_use]
    pub fn user_ids(self) -> RangeInclusive<u128> {
        let lowest = |slot: u16| (AccountClass::User as u128) << 120 | u128::from(slot) << 104;
        lowest(self.first.get())..=lowest(self.last.get() + 1) - 1
    }

    #[must_use]
    pub fn count(self) -> u32 {
        (self.last.get() + 1).saturating_sub(self.first.get()).into()
    }

    pub fn slots(self) -> impl DoubleEndedIterator<Item = Slot> {
        (self.first.get()..=self.last.get()).filter_map(Slot::new)
    }

    /// The part that is also in `other`, whatever its chain.
    #[must_use]
    pub fn within(self, other: Self) -> Option<Self> {
        let (first, last) = (self.first.max(other.first), self.last.min(other.last));
        (first <= last).then_some(Self { first, last, ..self })
    }

    /// The fewest ranges for these ascending slots and their chains.
    pub fn join(slots: impl IntoIterator<Item = (Slot, ChainId)>) -> Vec<Self> {
        let mut ranges = Vec::<Self>::new();
        for (slot, chain) in slots {
            match ranges.last_mut() {
                Some(open) if (open.chain, open.last.get() + 1) == (chain, slot.get()) => {
                    open.last = slot;
                }
                _ => ranges.push(Self { first: slot, last: slot, chain }),
            }
        }
        ranges
    }
}

/// Without the chain: `100-199`.
impl fmt::Display for SlotRange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.first, self.last)
    }
}
