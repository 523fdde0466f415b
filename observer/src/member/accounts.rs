//! The sum of each account's movements, and the order in which accounts are checked.
//!
//! Two queues take turns, so neither waits for the other: the accounts that have had a movement since
//! their last check, and a *pass* over all accounts. Each has an account at most once.

use std::collections::{BTreeMap, VecDeque};

use tributary_client::{AccountId, Balance};

#[derive(Default)]
pub(super) struct Accounts {
    all: BTreeMap<AccountId, Account>,
    /// Their last checks could not be made. They come before all others.
    failed: VecDeque<AccountId>,
    moved: VecDeque<AccountId>,
    pass: VecDeque<AccountId>,
    is_turn_of_pass: bool,
}

#[derive(Default)]
struct Account {
    sum: Balance,
    is_in_moved: bool,
}

impl Accounts {
    pub(super) fn new(sums: BTreeMap<AccountId, i128>) -> Self {
        let account = |sum| Account { sum: Balance::from_signed(sum), is_in_moved: false };
        Self {
            all: sums.into_iter().map(|(id, sum)| (id, account(sum))).collect(),
            ..Self::default()
        }
    }

    pub(super) fn sum(&self, id: AccountId) -> Balance {
        self.all.get(&id).map(|account| account.sum).unwrap_or_default()
    }

    /// An account that is new joins the present pass.
    pub(super) fn add(&mut self, id: AccountId) {
        self.all.entry(id).or_insert_with(|| {
            self.pass.push_back(id);
            Account::default()
        });
    }

    pub(super) fn add_movement(&mut self, id: AccountId, amount: Balance) {
        let account = self.all.entry(id).or_default();
        account.sum = account.sum.plus(amount);
        if !std::mem::replace(&mut account.is_in_moved, true) {
            self.moved.push_back(id);
        }
    }

    pub(super) fn begin_pass(&mut self) {
        self.pass = self.all.keys().copied().collect();
    }

    pub(super) fn retry(&mut self, id: AccountId) {
        self.failed.push_back(id);
    }

    /// The account to check next.
    pub(super) fn pop(&mut self) -> Option<AccountId> {
        self.is_turn_of_pass ^= true;
        let (failed, has_moved) = (self.failed.pop_front(), !self.moved.is_empty());
        if failed.is_some() || !has_moved || self.is_turn_of_pass && !self.pass.is_empty() {
            return failed.or_else(|| self.pass.pop_front());
        }
        let id = self.moved.pop_front()?;
        self.all.entry(id).or_default().is_in_moved = false;
        Some(id)
    }

    pub(super) fn is_pass_over(&self) -> bool {
        self.pass.is_empty() && self.failed.is_empty()
    }

    pub(super) fn count(&self) -> usize {
        self.all.len()
    }

    /// An account that is in both queues counts twice.
    pub(super) fn waiting_count(&self) -> usize {
        self.failed.len() + self.moved.len() + self.pass.len()
    }
}
