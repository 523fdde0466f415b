//! The operator's rules for the slots of new user accounts, and the operation that follows them.

use serde::{Deserialize, Serialize};
use tributary_types::{
    AccountClass, AccountId, AccountName, AssetId, InstitutionId, Slot, TimeMs, canonical,
};

use crate::operation::OpenAccount;

/// Most slot ranges of one rule.
pub const PLACEMENT_RANGES_MAX: usize = 128;

/// A rule for the user accounts that meet all its conditions. An absent condition is always met.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Placement {
    pub institution: Option<InstitutionId>,
    /// The id of a name, in any slot.
    pub user: Option<AccountId>,
    pub asset: Option<AssetId>,
    /// A word that the opening states, such as `payroll`.
    pub purpose: Option<AccountName>,
    /// Openings from this block time on.
    pub from: Option<TimeMs>,
    /// Openings before this block time.
    pub until: Option<TimeMs>,
    /// First and last slot of each range, ascending.
    pub slots: Vec<(Slot, Slot)>,
}

canonical!(Placement {
    institution: Option<InstitutionId>,
    user: Option<AccountId>,
    asset: Option<AssetId>,
    purpose: Option<AccountName>,
    from: Option<TimeMs>,
    until: Option<TimeMs>,
    slots: Vec<(Slot, Slot)>,
});

/// A rule in a chain's state. An ended one stays, so that openings under way can finish.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PlacementEntry {
    /// From 1, without gaps.
    pub number: u64,
    pub rule: Placement,
    pub is_ended: bool,
}

canonical!(PlacementEntry { number: u64, rule: Placement, is_ended: bool });

/// One of the two steps that open an account under a rule.
///
/// The first names the usual id. If the rules allow its slot, the account opens there. Otherwise the
/// chain reserves the name for another id, and answers `wrong_chain` with that id as the detail. The
/// second step opens that id.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlaceAccount {
    pub open: OpenAccount,
    pub purpose: Option<AccountName>,
    /// Whether this is the second step.
    pub is_reserved: bool,
}

canonical!(PlaceAccount { open: OpenAccount, purpose: Option<AccountName>, is_reserved: bool });

/// Replaces the first step of [`PlaceAccount`] for an account that is to be in a chosen slot.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReserveName {
    /// It has the usual id of the name.
    pub open: OpenAccount,
    pub slot: Slot,
}

canonical!(ReserveName { open: OpenAccount, slot: Slot });

impl Placement {
    #[must_use]
    pub fn is_well_formed(&self) -> bool {
        let can_match = |user: AccountId| {
            user.class() == AccountClass::User
                && self.institution.is_none_or(|wanted| wanted == user.institution())
        };
        (1..=PLACEMENT_RANGES_MAX).contains(&self.slots.len())
            && self.slots.iter().all(|(first, last)| first <= last)
            && self.slots.is_sorted_by(|a, b| a.1 < b.0)
            && self.until.is_none_or(|until| self.from.unwrap_or_default() < until)
            && self.user.is_none_or(can_match)
    }

    /// Whether institution, user and asset match.
    #[must_use]
    pub fn concerns(&self, open: &OpenAccount) -> bool {
        self.institution.is_none_or(|wanted| wanted == open.account.institution())
            && self.user.is_none_or(|wanted| without_slot(wanted) == without_slot(open.account))
            && self.asset.is_none_or(|wanted| wanted == open.asset)
    }

    /// The account's slot if the rule allows it, otherwise the one that its serial selects. `None` if
    /// the account or the rule has no slot.
    #[must_use]
    pub fn slot_for(&self, account: AccountId) -> Option<Slot> {
        let usual = account.slot()?;
        if self.slots.iter().any(|(first, last)| (first..=last).contains(&&usual)) {
            return Some(usual);
        }
        let ranges = self.slots.iter().map(|(first, last)| first.get()..=last.get());
        let count: usize = ranges.clone().map(|range| range.len()).sum();
        let index = usize::try_from(without_slot(account).checked_rem(count as u128)?).ok()?;
        Slot::new(ranges.flatten().nth(index)?)
    }
}

impl PlacementEntry {
    #[must_use]
    pub fn is_in_force(&self, time: TimeMs) -> bool {
        !self.is_ended
            && self.rule.from.is_none_or(|from| from <= time)
            && self.rule.until.is_none_or(|until| time < until)
    }
}

const SLOT_SHIFT: u32 = 104;

/// What all ids of one name have in common.
#[must_use]
pub const fn without_slot(account: AccountId) -> u128 {
    account.get() & !((u16::MAX as u128) << SLOT_SHIFT)
}

/// The id of the same name in another slot.
#[must_use]
pub fn in_slot(account: AccountId, slot: Slot) -> AccountId {
    let raw = without_slot(account) | u128::from(slot.get()) << SLOT_SHIFT;
    AccountId::from_u128(raw).expect("class and slot are valid")
}
