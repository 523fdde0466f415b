//! Whether the bookings of a statement are among earlier ones.
//!
//! The bookings of one statement are all different, however alike they are. So an earlier booking
//! stands for one of them at most, or for the parts of one batch.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, HashMap};

use tributary_client::{AccountId, Amount};

use super::identity::{Identity, Mark, Named};
use crate::rows::RowKind;

/// Two forms may give one booking days that are so far apart: by a time zone, or because one of
/// them has only the value date.
pub const DAYS_APART_MAX: u16 = 5;

/// A booking as a payment.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Booked {
    pub identity: Identity,
    pub kind: RowKind,
    pub customer: AccountId,
    pub merchant: AccountId,
    pub amount: Amount,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Likeness {
    Same,
    /// What the two have does not tell.
    Unsure,
    Other,
}

/// Earlier bookings by their day, each with where it is from.
pub struct Known<T>(BTreeMap<u16, Vec<(Booked, T)>>);

/// A comparison under way.
struct Pairing<'a, T> {
    rows: &'a [Booked],
    found: Vec<Option<(Likeness, T)>>,
    /// The earlier bookings that stand for no row yet, by day.
    left: BTreeMap<u16, Vec<(Booked, T)>>,
}

impl<T: Copy> Known<T> {
    pub const fn new() -> Self {
        Self(BTreeMap::new())
    }

    pub fn add(&mut self, booked: Booked, origin: T) {
        self.0.entry(booked.identity.day).or_default().push((booked, origin));
    }

    /// For each row of one statement, the earlier booking that it is or may be. Of rows that are
    /// alike, the first ones are found.
    pub fn find(&self, rows: &[Booked]) -> Vec<Option<(Likeness, T)>> {
        let days = || rows.iter().map(|row| row.identity.day);
        let (Some(first), Some(last)) = (days().min(), days().max()) else { return Vec::new() };
        let near = self.0.range(first.saturating_sub(DAYS_APART_MAX)..=last + DAYS_APART_MAX);
        let left = near.map(|(day, all)| (*day, all.clone())).collect();
        let mut pairing = Pairing { rows, found: vec![None; rows.len()], left };
        pairing.pair_equal();
        pairing.pair_same();
        pairing.pair_totals();
        pairing.find_doubts();
        pairing.found
    }
}

impl<T: Copy> Pairing<'_, T> {
    fn open(&self) -> Vec<usize> {
        (0..self.rows.len()).filter(|at| self.found[*at].is_none()).collect()
    }

    fn pair_equal(&mut self) {
        let mut places = HashMap::<_, Vec<_>>::new();
        for (at, row) in self.rows.iter().enumerate().rev() {
            places.entry(row).or_default().push(at);
        }
        for all in self.left.values_mut() {
            all.retain(|(booked, origin)| {
                let at = places.get_mut(booked).and_then(Vec::pop);
                at.inspect(|at| self.found[*at] = Some((Likeness::Same, *origin))).is_none()
            });
            // The next step takes from the end.
            all.reverse();
        }
    }

    fn pair_same(&mut self) {
        for at in self.open() {
            let row = &self.rows[at];
            let is_same = |(it, _): &(Booked, T)| {
                it.amount == row.amount && row.likeness(it) == Likeness::Same
            };
            let own_day = row.identity.day;
            let mut days = [own_day].into_iter().chain(row.near().filter(|day| *day != own_day));
            self.found[at] = days.find_map(|day| {
                let all = self.left.get_mut(&day)?;
                let (_, origin) = all.remove(all.iter().rposition(is_same)?);
                Some((Likeness::Same, origin))
            });
        }
    }

    /// One form has a batch as its total, and another has its transactions.
    fn pair_totals(&mut self) {
        for at in self.open().into_iter().filter(|at| self.rows[*at].identity.is_blank()) {
            let total = &self.rows[at];
            let Some(all) = self.left.get_mut(&total.identity.day) else { continue };
            let parts = || all.iter().filter(|(it, _)| total.is_total_of(it));
            if parts().map(|(it, _)| it.amount.get()).sum::<u128>() == total.amount.get() {
                self.found[at] = parts().next().map(|(_, origin)| (Likeness::Same, *origin));
                all.retain(|(it, _)| !total.is_total_of(it));
            }
        }
        let open = self.open();
        for all in self.left.values_mut() {
            all.retain(|(total, origin)| {
                let is_part =
                    |at: &usize| self.found[*at].is_none() && total.is_total_of(&self.rows[*at]);
                let parts: Vec<_> = match total.identity.is_blank() {
                    true => open.iter().copied().filter(is_part).collect(),
                    false => return true,
                };
                let sum: u128 = parts.iter().map(|at| self.rows[*at].amount.get()).sum();
                if sum == total.amount.get() {
                    parts.iter().for_each(|at| self.found[*at] = Some((Likeness::Same, *origin)));
                }
                sum != total.amount.get()
            });
        }
    }

    fn find_doubts(&mut self) {
        for at in self.open() {
            let row = &self.rows[at];
            let mut near = self.left.range(row.near()).flat_map(|(_, all)| all);
            let like = near.find(|(it, _)| row.likeness(it) != Likeness::Other);
            self.found[at] = like.map(|(_, origin)| (Likeness::Unsure, *origin));
        }
    }
}

/// What two bookings have in common. A mark is `None` unless both have it.
struct Common {
    form: bool,
    day: bool,
    amount: bool,
    customer: bool,
    /// Both name their party in the same way, and not the same one.
    has_two_parties: bool,
    /// The bank's reference of one transaction is in both.
    is_linked: bool,
    /// A reference of the sender is in both.
    sender: bool,
    entry: Option<bool>,
    transaction: Option<bool>,
    number: Option<bool>,
}

impl Booked {
    fn near(&self) -> std::ops::RangeInclusive<u16> {
        self.identity.day.saturating_sub(DAYS_APART_MAX)..=self.identity.day + DAYS_APART_MAX
    }

    fn shares(&self, other: &Self, mark: Mark) -> Option<bool> {
        self.identity.shares(mark, &other.identity, mark)
    }

    fn is_comparable(&self, other: &Self) -> bool {
        let (own, theirs) = (&self.identity, &other.identity);
        let days_max = if own.traits.form == theirs.traits.form { 0 } else { DAYS_APART_MAX };
        own.day.abs_diff(theirs.day) <= days_max
            && (own.account, self.kind, self.merchant)
                == (theirs.account, other.kind, other.merchant)
    }

    /// Whether this is an entry without details, and `part` a detail of it.
    fn is_total_of(&self, part: &Self) -> bool {
        let (own, theirs) = (&self.identity, &part.identity);
        own.is_blank()
            && own.day == theirs.day
            && self.is_comparable(part)
            && (theirs.traits.is_part || theirs.traits.form != own.traits.form)
            && self.shares(part, Mark::Entry) == Some(true)
    }

    fn may_be_total_of(&self, part: &Self) -> bool {
        let (own, theirs) = (self.identity.traits, part.identity.traits);
        let lacks_details = own.is_total && !theirs.is_total;
        self.identity.is_blank()
            && self.identity.day == part.identity.day
            && match self.shares(part, Mark::Entry) {
                Some(true) => self.is_total_of(part),
                _ if part.amount > self.amount => false,
                Some(false) => lacks_details && own.form != theirs.form,
                None => lacks_details || theirs.is_part,
            }
    }

    pub fn likeness(&self, other: &Self) -> Likeness {
        if !self.is_comparable(other) {
            return Likeness::Other;
        }
        match self.by_marks(other) {
            Likeness::Other if self.may_be_total_of(other) || other.may_be_total_of(self) => {
                Likeness::Unsure
            }
            likeness => likeness,
        }
    }

    fn common(&self, other: &Self) -> Common {
        let (own, theirs) = (&self.identity, &other.identity);
        let [entry, transaction, number] =
            [Mark::Entry, Mark::Transaction, Mark::Number].map(|it| self.shares(other, it));
        let (form, customer) =
            (own.traits.form == theirs.traits.form, self.customer == other.customer);
        // A notification can have as an entry what a statement has as a transaction of a batch.
        let is_linked = own.shares(Mark::Transaction, theirs, Mark::Entry) == Some(true)
            || own.shares(Mark::Entry, theirs, Mark::Transaction) == Some(true)
            || transaction == Some(true) && !(form && entry == Some(false));
        let has = |mark| self.shares(other, mark) == Some(true);
        Common {
            form,
            day: own.day == theirs.day,
            amount: self.amount == other.amount,
            customer,
            has_two_parties: !customer && own.traits.named == theirs.traits.named,
            is_linked,
            sender: has(Mark::EndToEnd) || has(Mark::Instruction),
            entry,
            transaction,
            number,
        }
    }

    /// Looks for what tells the two apart.
    fn by_marks(&self, other: &Self) -> Likeness {
        let (own, theirs) = (self.identity.traits, other.identity.traits);
        let (same, differs) = (self.common(other), |mark| self.shares(other, mark) == Some(false));
        let unsure_if = |it| if it { Likeness::Unsure } else { Likeness::Other };
        let by_bank = same.entry == Some(true);
        // Only one form is sure to write these, and a name, the same way each time.
        let of_form = [Mark::Transaction, Mark::Instruction, Mark::Text];
        let is_other_party = same.has_two_parties && (same.form || own.named == Named::ByAccount);
        if differs(Mark::EndToEnd) {
            unsure_if(same.is_linked && same.amount && same.customer)
        } else if !same.is_linked && same.form && of_form.into_iter().any(differs) {
            Likeness::Other
        } else if !same.is_linked && same.entry == Some(false) {
            unsure_if(!same.form && same.sender && same.amount && !is_other_party)
        } else if !same.amount {
            // One of them may be before charges.
            let is_detail = !(same.form || own.is_part && theirs.is_part);
            let is_one = same.is_linked || same.sender || by_bank && is_detail;
            unsure_if(is_one && (same.customer || by_bank && !same.has_two_parties))
        } else if is_other_party {
            unsure_if(same.is_linked || by_bank && same.sender)
        } else if same.is_linked || by_bank && same.sender {
            Likeness::Same
        } else if !same.day {
            unsure_if(by_bank || same.sender)
        } else {
            self.by_weak_marks(other, &same)
        }
    }

    /// For two bookings of one day and amount that have at most the bank's or the sender's
    /// reference in common.
    fn by_weak_marks(&self, other: &Self, same: &Common) -> Likeness {
        let (own, theirs) = (self.identity.traits, other.identity.traits);
        let same_if = |it| if it { Likeness::Same } else { Likeness::Unsure };
        // One form may leave out the party's account, or the party.
        let is_one_party = same.customer || !same.form && own.named != theirs.named;
        let has_two_numbers = same.form && same.number == Some(false);
        let is_renumbered = own.is_counted && theirs.is_counted;
        let is_counted = own.is_counted || theirs.is_counted;
        if same.entry == Some(true) {
            let is_one_size = own.is_part == theirs.is_part && same.transaction != Some(false);
            same_if(is_one_party && is_one_size && (!has_two_numbers || is_renumbered))
        } else if same.sender {
            same_if(same.customer && (!has_two_numbers || is_counted))
        } else if same.transaction == Some(false) {
            Likeness::Other
        } else if same.number == Some(true) && (same.customer || !is_counted) {
            same_if(is_one_party && own.is_part == theirs.is_part)
        } else if has_two_numbers && !is_counted || !is_one_party {
            Likeness::Other
        } else {
            Likeness::Unsure
        }
    }
}
