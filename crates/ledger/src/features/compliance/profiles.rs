//! A customer's level and tags, and what it has paid and received in the day and the month.
//!
//! An account's debits and credits only grow. So a row has their values at the period's first tested payment, and
//! the later payments of the day write nothing here. A hold counts although it debits nothing. A capture, a fee
//! and a seizure debit, and do not count. Nor does money that comes back. Each of those shifts the stored values instead.
//! From version 9 on, an institution's own fee counts as a hold does, and a refused transfer stops counting.

use tributary_chain::AccountStatus;
use tributary_chain::policy::profile::{Profile, ProfileChange, TAGS_MAX, day_of, month_of};
use tributary_types::{
    AccountId, Amount, Encode as _, InstitutionId, OutcomeCode, SlotRange, TimeMs, canonical,
};

use super::Compliance;
use crate::collections::expiring::Entry;
use crate::limits::ROWS_MAX;
use crate::refusal::{Refusal, RuleBroken, ensure};
use crate::resharding::{ROW_BYTES_MAX, ROWS_COUNTED_MAX, ShapeMessage, SlotRow};
use crate::shape::Group;
use crate::state::Core;
use crate::state::account::Account;

/// A customer gets one with its first level or tag, or when a rule first needs its totals.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ProfileRow {
    account: AccountId,
    pub(super) profile: Profile,
    pub(super) periods: Option<Periods>,
}
canonical!(ProfileRow { account: AccountId, profile: Profile, periods: Option<Periods> });

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Periods {
    pub day: Period,
    pub month: Period,
}
canonical!(Periods { day: Period, month: Period });

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Period {
    number: u64,
    /// What does not count of the account's debits. It wraps around, because holds can count for more than those.
    debits: u128,
    credits: u128,
}
canonical!(Period { number: u64, debits: u128, credits: u128 });

impl Period {
    const fn beginning(number: u64, account: &Account) -> Self {
        Self { number, debits: account.debits.get(), credits: account.credits.get() }
    }

    #[inline]
    pub const fn paid(&self, account: &Account) -> Amount {
        Amount::new(account.debits.get().wrapping_sub(self.debits))
    }

    #[inline]
    pub const fn received(&self, account: &Account) -> Amount {
        Amount::new(account.credits.get().wrapping_sub(self.credits))
    }
}

impl Periods {
    /// Those that this time is in, if they are not the stored ones. A period never goes back, although the clock
    /// of the chain that gets the account may be behind.
    #[inline]
    pub fn renewed(stored: Option<&Self>, account: &Account, time: TimeMs) -> Option<Self> {
        let day = day_of(time);
        if stored.is_some_and(|it| it.day.number >= day) {
            return None;
        }
        let month = stored.map(|it| it.month).filter(|it| it.number >= month_of(day));
        let month = month.unwrap_or_else(|| Period::beginning(month_of(day), account));
        Some(Self { day: Period::beginning(day, account), month })
    }
}

impl Compliance {
    /// The row of the account that has this number in the accounts table.
    #[inline]
    pub(super) fn profile_of(&self, number: u32, account: AccountId) -> Option<&ProfileRow> {
        self.hinted(number, account).or_else(|| self.profiles.get(account.get()))
    }

    /// Lets [`Compliance::profile_of`] find the row without a search from now on.
    #[inline]
    pub(super) fn keep_hint(&mut self, number: u32, account: AccountId) {
        if self.hinted(number, account).is_none()
            && let Some(row) = self.profiles.find(account.get())
        {
            self.profile_hints.resize(self.profile_hints.len().max(number as usize + 1), u32::MAX);
            self.profile_hints[number as usize] = row;
        }
    }

    #[inline(always)]
    fn hinted(&self, number: u32, account: AccountId) -> Option<&ProfileRow> {
        let row = self.profiles.rows().get(*self.profile_hints.get(number as usize)? as usize)?;
        row.as_ref().filter(|row| row.account == account)
    }

    /// A hold counts towards the limits from now on. Its void or expiry gives no room back.
    #[inline]
    pub(crate) fn count_hold(&mut self, payer: AccountId, amount: Amount) {
        self.exclude_from_limits(payer, Amount::new(amount.get().wrapping_neg()));
    }

    /// A debit of this amount does not count towards the limits.
    #[inline]
    pub(crate) fn exclude_from_limits(&mut self, payer: AccountId, amount: Amount) {
        self.shift(payer, |period| period.debits = period.debits.wrapping_add(amount.get()));
    }

    /// The money of a refused transfer does not count as received.
    pub(crate) fn leave_out_returned(&mut self, payer: AccountId, amount: Amount) {
        self.shift(payer, |period| period.credits = period.credits.wrapping_add(amount.get()));
    }

    /// The day and the month in whose totals a debit counts now.
    pub(super) fn period_numbers(&self, payer: AccountId) -> Option<(u64, u64)> {
        self.profiles.get(payer.get())?.periods.map(|it| (it.day.number, it.month.number))
    }

    /// The amount no longer counts in that day and month. A later period has never counted it.
    pub(super) fn give_back(&mut self, payer: AccountId, (day, month): (u64, u64), amount: u128) {
        let stored = self.profiles.get_mut(payer.get()).and_then(|row| row.periods.as_mut());
        let Some(periods) = stored else { return };
        for (period, counted) in [(&mut periods.day, day), (&mut periods.month, month)] {
            if period.number == counted {
                period.debits = period.debits.wrapping_add(amount);
            }
        }
    }

    #[inline]
    fn shift(&mut self, account: AccountId, change: impl Fn(&mut Period)) {
        if self.profiles.get(account.get()).is_some_and(|row| row.periods.is_some())
            && let Some(ProfileRow { periods: Some(periods), .. }) =
                self.profiles.get_mut(account.get())
        {
            change(&mut periods.day);
            change(&mut periods.month);
        }
    }

    pub(super) fn change_row(&mut self, account: AccountId, change: impl FnOnce(&mut ProfileRow)) {
        if let Some(row) = self.profiles.get_mut(account.get()) {
            return change(row);
        }
        let mut row = ProfileRow { account, profile: Profile::default(), periods: None };
        change(&mut row);
        self.profiles.insert(row);
    }
}

impl Core {
    /// # Errors
    /// [`Refusal`]. Then nothing is changed.
    pub(crate) fn change_profile(&mut self, change: &ProfileChange) -> Result<(), Refusal> {
        let account = self.accounts.row(self.accounts.debit_row(change.account, None)?);
        ensure(account.status != AccountStatus::Closed, OutcomeCode::DebitAccountClosed)?;
        let before = self.compliance.profiles.get(change.account.get());
        let after = change.apply(&before.map(|row| row.profile.clone()).unwrap_or_default());
        let after = after.ok_or(OutcomeCode::Malformed)?;
        self.compliance.change_row(change.account, |row| row.profile = after);
        Ok(())
    }

    pub(crate) fn are_profiles_consistent(&self) -> bool {
        let left = self.terms.giving.get().as_ref().and_then(|giving| giving.slots_that_left());
        let follows = |row: &ProfileRow| left.is_some_and(|slots| slots.has_user(row.account));
        self.compliance.profiles.iter().all(|row| self.can_have(row) || follows(row))
    }

    /// Removes the first profiles of slots that have left, and takes their weight from `room`.
    pub(crate) fn take_profiles(&mut self, slots: SlotRange, room: &mut usize) -> Vec<ProfileRow> {
        let table = &mut self.compliance.profiles;
        let fitting = table.range(slots.user_ids()).map_while(|row| {
            *room = room.checked_sub(row.weight())?;
            Some(row.key())
        });
        let keys: Vec<_> = fitting.collect();
        keys.into_iter().filter_map(|key| table.remove(key)).collect()
    }

    fn can_have(&self, row: &ProfileRow) -> bool {
        let tags = &row.profile.tags;
        self.accounts.get(row.account).is_some_and(Account::is_live)
            && tags.len() <= TAGS_MAX
            && tags.is_sorted_by(|one, next| one < next)
    }
}

/// There is at most one for each account, so the table is never full.
impl Entry for ProfileRow {
    type Key = u128;
    const COUNT_MAX: usize = ROWS_MAX;

    fn key(&self) -> u128 {
        self.account.get()
    }

    fn time(&self) -> TimeMs {
        TimeMs::new(u64::MAX)
    }

    fn institution(&self) -> InstitutionId {
        self.account.institution()
    }
}

impl SlotRow for ProfileRow {
    const TURN: u8 = 5;
    const MESSAGE: fn(Vec<Self>) -> ShapeMessage = ShapeMessage::Profiles;

    fn weight(&self) -> usize {
        self.to_bytes().len().div_ceil(ROW_BYTES_MAX)
    }

    fn count(core: &Core, slots: SlotRange) -> usize {
        let rows = core.compliance.profiles.range(slots.user_ids());
        rows.take(ROWS_COUNTED_MAX).map(Self::weight).sum()
    }

    fn give(core: &mut Core, slots: SlotRange) -> Vec<Self> {
        core.compliance.profiles.take_range(slots.user_ids())
    }

    fn has_room(_: &Core) -> bool {
        true
    }

    fn take(core: &mut Core, group: &Group, rows: Vec<Self>, _: TimeMs) -> Result<(), RuleBroken> {
        let is_possible = |row: &Self| {
            group.slots.has_user(row.account)
                && core.compliance.profiles.get(row.key()).is_none()
                && core.can_have(row)
        };
        if !(rows.is_sorted_by(|a, b| a.account < b.account) && rows.iter().all(is_possible)) {
            return Err(RuleBroken("profile that cannot be in the group"));
        }
        rows.into_iter().for_each(|row| core.compliance.profiles.insert(row));
        Ok(())
    }
}
