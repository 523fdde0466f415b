//! A credit line lets a customer or merchant borrow from a merchant of its institution.
//!
//! Loans and repayments are ordinary payments, so no balance becomes negative. An account's one line
//! is on the chain that has its balance. A debt locks as much of the account's money, until
//! [`collection`] repays it.

mod changes;
mod collection;
mod rows;

use std::collections::BTreeSet;
use std::slice::from_ref;

use serde::{Deserialize, Serialize};
use tributary_chain::AccountStatus;
use tributary_types::payment::Payment;
use tributary_types::{AccountId, Amount, TimeMs, canonical};

use crate::collections::expiring::ExpiringTable;
use crate::collections::number_set::NumberSet;
use crate::ledger::Ledger;
use crate::state::Core;

const AT_ONCE: TimeMs = TimeMs::new(0);
const NEVER: TimeMs = TimeMs::new(u64::MAX);

/// What an account may borrow, and what it owes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreditLine {
    pub account: AccountId,
    pub lender: AccountId,
    /// No loan takes the debt above this.
    pub limit: Amount,
    pub debt: Amount,
    /// The sum of all write-offs.
    pub written_off: Amount,
    /// The block time of the next attempt to collect. `u64::MAX` if there is nothing to collect.
    pub due: TimeMs,
    /// The highest block time of a loan or repayment, or 0.
    pub booked_at: TimeMs,
    /// The latest [`WRITE_OFFS_KEPT_MAX`](crate::limits::WRITE_OFFS_KEPT_MAX), oldest first.
    pub write_offs: Vec<PastWriteOff>,
}
canonical!(CreditLine {
    account: AccountId,
    lender: AccountId,
    limit: Amount,
    debt: Amount,
    written_off: Amount,
    due: TimeMs,
    booked_at: TimeMs,
    write_offs: Vec<PastWriteOff>,
});

/// A write-off moves no money, so no history shows it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct PastWriteOff {
    pub time: TimeMs,
    pub written_off_before: Amount,
}
canonical!(PastWriteOff { time: TimeMs, written_off_before: Amount });

impl CreditLine {
    /// The sum of the write-offs from `at` on. `None` if a forgotten one may be among them.
    #[must_use]
    pub fn written_off_since(&self, at: TimeMs) -> Option<Amount> {
        match self.write_offs.iter().enumerate().find(|(_, it)| it.time >= at) {
            None => Some(Amount::ZERO),
            Some((0, oldest)) if !oldest.written_off_before.is_zero() => None,
            Some((_, first)) => self.written_off.checked_sub(first.written_off_before),
        }
    }
}

#[derive(Debug, Clone, Default)]
pub(crate) struct Credit {
    pub(crate) lines: ExpiringTable<CreditLine>,
    /// Derived: the rows of all debtors, and of some former ones. They are rows of accounts on a
    /// user chain, and of merchants on the HF chain. Payments of all others read only this.
    pub(crate) debtors: NumberSet,
    /// Derived: the lines with something to collect, in the order of collection.
    pub(crate) queue: BTreeSet<(TimeMs, AccountId)>,
}

impl Credit {
    pub(crate) fn debt(&self, account: AccountId) -> Amount {
        self.lines.get(account.get()).map_or(Amount::ZERO, |line| line.debt)
    }

    /// The part of `money` that the account's debt does not lock.
    pub(crate) fn surplus(&self, account: AccountId, money: Amount) -> Amount {
        money.checked_sub(self.debt(account)).unwrap_or_default()
    }

    pub(crate) fn has_limit_or_debt(&self, account: AccountId) -> bool {
        self.lines.get(account.get()).is_some_and(|it| !it.limit.is_zero() || !it.debt.is_zero())
    }

    pub(crate) fn next_due(&self) -> Option<TimeMs> {
        self.queue.first().map(|(due, _)| *due)
    }

    /// Changes a line that exists, and its place in the queue.
    #[inline(never)]
    fn change(&mut self, account: AccountId, change: impl FnOnce(&mut CreditLine)) {
        let line = self.lines.get_mut(account.get()).expect("the caller has read the line");
        self.queue.remove(&(line.due, account));
        change(line);
        self.queue.extend(line.place_in_queue());
    }
}

impl Core {
    /// `row` is as in [`Credit::debtors`].
    #[inline(always)]
    pub(crate) fn debt_of(&self, row: u32, account: AccountId) -> Amount {
        if self.credit.debtors.contains(row) { self.credit.debt(account) } else { Amount::ZERO }
    }

    /// The lender, and what `money` lacks of `need`. `None` without a line, under a regulator's
    /// order, or if that loan and `debt` together exceed the limit.
    pub(crate) fn loan_for(
        &self,
        account: AccountId,
        need: Amount,
        money: Amount,
        debt: Amount,
    ) -> Option<(AccountId, Amount)> {
        let line = self.credit.lines.get(account.get())?;
        let loan = need.checked_sub(money).unwrap_or_default();
        let is_free = self.compliance.restrictions.of(account).is_none();
        (is_free && debt.checked_add(loan)? <= line.limit).then_some((line.lender, loan))
    }

    /// Whether the lender is open and its policies allow a loan. Nobody can approve one.
    pub(crate) fn may_lend(&self, loan: &Payment, lender: AccountStatus) -> bool {
        let ruling = self.rule_on_merchant(from_ref(loan));
        lender == AccountStatus::Open && ruling.refusal.is_none() && ruling.approvals.is_empty()
    }

    /// Runs after a loan from [`Core::loan_for`] was booked.
    pub(crate) fn add_debt(&mut self, row: u32, account: AccountId, amount: Amount, time: TimeMs) {
        self.credit.debtors.mark(row);
        self.credit.change(account, |line| {
            line.debt = Amount::new(line.debt.get() + amount.get());
            line.due = AT_ONCE;
            line.booked_at = line.booked_at.max(time);
        });
    }

    /// The account may have more free money now, so its debt is due.
    #[inline(always)]
    pub(crate) fn note_income(&mut self, row: u32, account: AccountId) {
        if !self.debt_of(row, account).is_zero() {
            self.credit.change(account, |line| line.due = AT_ONCE);
        }
    }
}

impl Ledger {
    /// A merchant's line is on the HF chain.
    #[must_use]
    pub fn credit_line(&self, account: AccountId) -> Option<CreditLine> {
        self.core.credit.lines.get(account.get()).cloned()
    }

    /// All lines of this chain, in no particular order.
    pub fn credit_lines(&self) -> impl Iterator<Item = &CreditLine> {
        self.core.credit.lines.iter()
    }
}
