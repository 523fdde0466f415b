//! An account has two totals that only grow. Its balance is their difference.

use std::slice::from_ref;

use prefetch_index::prefetch_index;
use serde::{Deserialize, Serialize};
use tributary_chain::operation::AccountStatus;
use tributary_chain::placement::in_slot;
use tributary_types::{
    AccountId, Amount, AssetId, Domain, OutcomeCode, Position, PublicKey, Slot, canonical,
};

use crate::balance::Balance;
use crate::collections::row::Row;
use crate::limits::{CONTROL_BALANCE_MAX, TOTAL_MAX};
use crate::refusal::Refusal;
use crate::view::AccountView;

/// A user, issuer or control account. A row of the accounts table.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Account {
    pub id: AccountId,
    pub asset: AssetId,
    pub status: AccountStatus,
    /// Sum of all debits.
    pub debits: Amount,
    /// Sum of all credits.
    pub credits: Amount,
    /// The position of the newest entry in its history.
    pub last: Position,
    /// The key that must sign every debit, if there is one.
    pub owner: Option<PublicKey>,
}
canonical!(Account {
    id: AccountId,
    asset: AssetId,
    status: AccountStatus,
    debits: Amount,
    credits: Amount,
    last: Position,
    owner: Option<PublicKey>,
});

impl Row for Account {
    const DOMAIN: Domain = Domain::Account;
    const ROWS_PER_PAGE: u32 = 512;

    fn id(&self) -> AccountId {
        self.id
    }

    fn prefetch(&self) {
        prefetch_index(from_ref(&self.id), 0);
        prefetch_index(from_ref(&self.owner), 0);
    }
}

/// Marks a row whose account has moved away. The key is weak, so no account is opened with it.
const OWNER_AFTER_LEAVING: Option<PublicKey> = Some(PublicKey::from_bytes([0; 32]));
/// Marks a pointer. This key is weak too.
const OWNER_OF_POINTER: Option<PublicKey> = {
    let mut identity = [0; 32];
    identity[0] = 1;
    Some(PublicKey::from_bytes(identity))
};

impl Account {
    /// The row of a name's usual id, if its account is in another slot. Both totals are that slot's
    /// number, so it has no balance.
    pub(crate) const fn pointer(usual: AccountId, asset: AssetId, slot: Slot) -> Self {
        let (empty, slot) =
            (Self::open(usual, asset, OWNER_OF_POINTER), Amount::new(slot.get() as u128));
        Self { status: AccountStatus::Closed, debits: slot, credits: slot, ..empty }
    }

    #[inline]
    pub(crate) fn is_pointer(&self) -> bool {
        self.status == AccountStatus::Closed && self.owner == OWNER_OF_POINTER
    }

    /// The id that a pointer leads to.
    pub(crate) fn placed_id(&self) -> Option<AccountId> {
        let slot = u16::try_from(self.credits.get()).ok().and_then(Slot::new);
        slot.filter(|_| self.is_pointer()).map(|slot| in_slot(self.id, slot))
    }

    /// Whether the row is an account of this chain.
    pub(crate) fn is_live(&self) -> bool {
        !self.has_left() && !self.is_pointer()
    }

    /// Empties the row. It still leads to the account's history on this chain.
    pub(crate) const fn leave(&mut self) {
        let empty = Self::open(self.id, self.asset, OWNER_AFTER_LEAVING);
        *self = Self { status: AccountStatus::Closed, last: self.last, ..empty };
    }

    pub(crate) fn has_left(&self) -> bool {
        self.owner == OWNER_AFTER_LEAVING
    }

    #[must_use]
    pub const fn open(id: AccountId, asset: AssetId, owner: Option<PublicKey>) -> Self {
        Self {
            id,
            asset,
            status: AccountStatus::Open,
            debits: Amount::ZERO,
            credits: Amount::ZERO,
            last: Position::NONE,
            owner,
        }
    }

    /// Negative only for issuer and control accounts.
    #[must_use]
    pub fn balance(&self) -> Balance {
        Balance::of(self.credits, self.debits)
    }

    /// The debit total after paying `amount`.
    ///
    /// # Errors
    /// `insufficient_funds` with the available amount, if the account may not be negative;
    /// `amount_overflow`.
    pub(crate) fn debits_after(&self, amount: Amount) -> Result<Amount, Refusal> {
        if !self.id.class().may_be_negative() {
            let available = self.credits.checked_sub(self.debits).unwrap_or(Amount::ZERO);
            if available < amount {
                return Err(Refusal::insufficient(available));
            }
        }
        self.debits.checked_add(amount).ok_or(OutcomeCode::AmountOverflow.into())
    }

    /// The credit total after receiving `amount`.
    ///
    /// # Errors
    /// `amount_overflow` beyond [`TOTAL_MAX`].
    pub(crate) fn credits_after(&self, amount: Amount) -> Result<Amount, Refusal> {
        credits_after(self.credits, amount)
    }

    #[must_use]
    pub fn view(&self) -> AccountView {
        AccountView {
            account: self.id,
            class: self.id.class(),
            asset: self.asset,
            status: self.status,
            owner: self.owner,
            debits: self.debits,
            credits: self.credits,
            balance: self.balance(),
            last: self.last,
        }
    }
}

/// The totals of a control account.
///
/// They count all money that ever moved between two chains, so they could overflow in the long run.
/// If a total would exceed 128 bits, the smaller total is subtracted from both. The balance stays
/// the same.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct ControlTotals {
    debits: Amount,
    credits: Amount,
}

impl Account {
    /// The totals of a control account after this chain owes `amount` more. `None` if the peer
    /// could not take that much.
    pub(crate) fn after_owing(&self, amount: Amount) -> Option<ControlTotals> {
        let totals = self.control_totals(|totals| {
            totals.credits = totals.credits.checked_add(amount)?;
            Some(())
        })?;
        let owed = totals.credits.checked_sub(totals.debits).unwrap_or(Amount::ZERO);
        (owed.get() <= CONTROL_BALANCE_MAX).then_some(totals)
    }

    /// The totals of a control account after the peer proved that it owes `amount` more, or returns
    /// money. `None` if the peer owes more than allowed.
    pub(crate) fn after_being_owed(&self, amount: Amount) -> Option<ControlTotals> {
        self.control_totals(|totals| {
            totals.debits = totals.debits.checked_add(amount)?;
            Some(())
        })
    }

    /// Sets the totals of a control account.
    pub(crate) const fn set_totals(&mut self, totals: ControlTotals) {
        self.debits = totals.debits;
        self.credits = totals.credits;
    }

    fn control_totals(
        &self,
        add: impl Fn(&mut ControlTotals) -> Option<()>,
    ) -> Option<ControlTotals> {
        let mut totals = ControlTotals { debits: self.debits, credits: self.credits };
        if add(&mut totals).is_none() {
            let common = self.debits.min(self.credits);
            totals.debits = self.debits.checked_sub(common)?;
            totals.credits = self.credits.checked_sub(common)?;
            add(&mut totals)?;
        }
        Some(totals)
    }
}

/// The credit total after a payment of `amount`.
///
/// # Errors
/// `amount_overflow` beyond [`TOTAL_MAX`].
pub(crate) fn credits_after(credits: Amount, amount: Amount) -> Result<Amount, Refusal> {
    let total = credits.checked_add(amount).filter(|total| total.get() <= TOTAL_MAX);
    total.ok_or(OutcomeCode::AmountOverflow.into())
}

#[cfg(test)]
mod tests {
    use super::*;
    use tributary_types::ChainId;

    #[test]
    fn control_totals_restart_before_they_overflow_and_keep_the_balance() {
        let [own, peer] = [ChainId::new(1), ChainId::new(2)];
        let asset = AssetId::new(1);
        let mut control = Account::open(AccountId::control(own, peer, asset), asset, None);
        control.credits = Amount::new(u128::MAX - 5);
        control.debits = Amount::new(u128::MAX - 100);
        let before = control.balance();
        control.set_totals(control.after_owing(Amount::new(10)).unwrap());
        assert_eq!(control.balance(), before.plus(Balance::from(Amount::new(10))));
        assert_eq!((control.debits, control.credits), (Amount::ZERO, Amount::new(105)));
        let bound = Amount::new(CONTROL_BALANCE_MAX - 105);
        assert!(control.after_owing(bound).is_some());
        assert!(control.after_owing(Amount::new(bound.get() + 1)).is_none());
        assert!(control.after_being_owed(Amount::new(u128::MAX)).is_some());
    }
}
