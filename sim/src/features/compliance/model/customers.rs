//! A customer's level and tags, and plain counters of what it has paid and received.
//!
//! They are a part of the account here, so they move with it.

use std::collections::BTreeSet;

use tributary_chain::AccountStatus;
use tributary_chain::policy::profile::ProfileChange;
use tributary_types::OutcomeCode::{DebitAccountClosed, Malformed, UnknownDebitAccount};
use tributary_types::{AccountId, TimeMs};

use super::rules::TAGS_MAX;
use crate::model::chain::{Chain, Refused};

const DAY_MS: u64 = 86_400_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct Counters {
    day: u64,
    pub paid_today: u128,
    pub paid_this_month: u128,
    pub received_today: u128,
    pub received_this_month: u128,
}

impl Counters {
    /// Takes back what was paid when the counters were `then`, as far as they still have it.
    pub(super) fn give_back(&mut self, amount: u128, then: Self) {
        if self.day == then.day {
            self.paid_today -= amount;
        }
        if first_of_month(self.day) <= then.day {
            self.paid_this_month -= amount;
        }
    }

    /// A day never goes back, although the next chain's clock may be behind.
    pub fn at(self, time: TimeMs) -> Self {
        let day = time.get() / DAY_MS;
        if day <= self.day {
            self
        } else if first_of_month(day) <= self.day {
            Self { day, paid_today: 0, received_today: 0, ..self }
        } else {
            Self { day, ..Self::default() }
        }
    }
}

impl Chain {
    /// The caller has checked the sender.
    pub(crate) fn change_profile(&mut self, change: &ProfileChange) -> Result<(), Refused> {
        let account = self.accounts.get_mut(&change.account).ok_or(UnknownDebitAccount)?;
        if account.status == AccountStatus::Closed {
            return Err(DebitAccountClosed.into());
        }
        let profile = &mut account.profile;
        let mut tags: BTreeSet<_> = profile.tags.iter().copied().collect();
        tags.retain(|it| !change.remove_tags.contains(it));
        tags.extend(&change.add_tags);
        if tags.len().max(change.add_tags.len()).max(change.remove_tags.len()) > TAGS_MAX {
            return Err(Malformed.into());
        }
        profile.tags = tags.into_iter().collect();
        profile.level = change.level.unwrap_or(profile.level);
        profile.evidence = change.evidence.or(profile.evidence);
        self.tally(Ok("policies: level or tags changed"))
    }

    /// The counters begin, and turn to a new day, only with a payment under a rule that reads them.
    pub(super) fn start_counters(&mut self, id: AccountId) {
        let Some(account) = self.accounts.get_mut(&id) else { return };
        let now = account.counters.unwrap_or_default().at(self.block.time);
        if let Some(before) = account.counters.replace(now).filter(|it| it.day < now.day) {
            self.block.seen.push(match first_of_month(now.day) <= before.day {
                true => "policies: a day turns",
                false => "policies: a month turns",
            });
        }
    }

    pub(crate) fn count_paid(&mut self, id: AccountId, amount: u128) {
        if let Some(counters) = self.accounts.get_mut(&id).and_then(|it| it.counters.as_mut()) {
            counters.paid_today += amount;
            counters.paid_this_month += amount;
        }
    }

    pub(super) fn count_received(&mut self, id: AccountId, amount: u128) {
        if let Some(counters) = self.accounts.get_mut(&id).and_then(|it| it.counters.as_mut()) {
            counters.received_today += amount;
            counters.received_this_month += amount;
        }
    }
}

/// Both count the days since 1970.
fn first_of_month(day: u64) -> u64 {
    let (mut first, mut year) = (0, 1970_u64);
    loop {
        let is_leap = year.is_multiple_of(if year.is_multiple_of(100) { 400 } else { 4 });
        for length in [31, 28 + u64::from(is_leap), 31, 30, 31, 30, 31, 31, 30, 31, 30, 31] {
            if day < first + length {
                return first;
            }
            first += length;
        }
        year += 1;
    }
}
