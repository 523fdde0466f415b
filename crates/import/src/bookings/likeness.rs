//! Whether two bookings from different statements are one.

use tributary_client::{AccountId, Amount};

use super::identity::{Form, Identity, Mark, Named};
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

/// What the parts of one batch have in common: account, day, form, kind, and their entry's mark.
pub type Batch = (u16, u16, Form, RowKind, Option<u128>);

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
    pub fn near(&self) -> std::ops::RangeInclusive<u16> {
        self.identity.day.saturating_sub(DAYS_APART_MAX)..=self.identity.day + DAYS_APART_MAX
    }

    /// `None` unless it is a part of one.
    pub fn batch(&self) -> Option<Batch> {
        let own = &self.identity;
        let entry = own.short(Mark::Entry);
        own.traits.is_part.then_some((own.account, own.day, own.traits.form, self.kind, entry))
    }

    fn shares(&self, other: &Self, mark: Mark) -> Option<bool> {
        self.identity.shares(mark, &other.identity, mark)
    }

    /// Whether it is of the same kind and merchant, and of a day nearby.
    fn is_near(&self, other: &Self) -> bool {
        self.identity.day.abs_diff(other.identity.day) <= DAYS_APART_MAX
            && (self.kind, self.merchant) == (other.kind, other.merchant)
    }

    /// Whether account and day are as a bank usually writes them for one booking.
    fn is_comparable(&self, other: &Self) -> bool {
        let (own, theirs) = (&self.identity, &other.identity);
        self.is_near(other)
            && own.account == theirs.account
            && (own.day == theirs.day || own.traits.form != theirs.traits.form)
    }

    /// Whether it lacks the transactions of its entry, or may lack them.
    pub fn lacks_details(&self) -> bool {
        self.identity.is_blank() || self.identity.traits.is_total
    }

    /// Whether this is an entry without details, and `part` a detail of it.
    pub fn is_total_of(&self, part: &Self) -> bool {
        let (own, theirs) = (&self.identity, &part.identity);
        own.day == theirs.day && self.is_comparable(part) && self.has_entry_of(part)
    }

    fn has_entry_of(&self, part: &Self) -> bool {
        let (own, theirs) = (&self.identity, &part.identity);
        (theirs.traits.is_part && self.lacks_details()
            || theirs.traits.form != own.traits.form && own.is_blank())
            && self.shares(part, Mark::Entry) == Some(true)
    }

    fn may_be_total_of(&self, part: &Self) -> bool {
        let (own, theirs) = (self.identity.traits, part.identity.traits);
        let is_batch = own.is_total && !theirs.is_total;
        match self.shares(part, Mark::Entry) {
            Some(true) => self.has_entry_of(part),
            _ if !self.identity.is_blank() || self.identity.day != part.identity.day => false,
            _ if part.amount > self.amount => false,
            Some(false) => is_batch && own.form != theirs.form,
            None => is_batch || theirs.is_part,
        }
    }

    /// Whether it has no details, and the amount of a batch in another form.
    pub fn may_be_batch(&self, (part, sum): (&Self, u128)) -> bool {
        self.amount.get() == sum
            && self.lacks_details()
            && self.identity.traits.form != part.identity.traits.form
            && self.is_comparable(part)
    }

    pub fn likeness(&self, other: &Self) -> Likeness {
        if !self.is_comparable(other) {
            // A bank may write the account in another way, or correct the day.
            let is_alike = (self.amount, self.customer) == (other.amount, other.customer)
                && self.is_near(other)
                && self.shares(other, Mark::Entry) == Some(true)
                && [Mark::EndToEnd, Mark::Transaction]
                    .iter()
                    .any(|it| self.shares(other, *it) == Some(true));
            return if is_alike { Likeness::Unsure } else { Likeness::Other };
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
        let is_counted = own.is_counted || theirs.is_counted;
        let by_number = same.number == Some(true) && !is_counted && same.customer && !same.form;
        if differs(Mark::EndToEnd) {
            unsure_if(same.is_linked && same.amount && same.customer)
        } else if !same.is_linked && same.form && of_form.into_iter().any(differs) {
            Likeness::Other
        } else if !same.is_linked && same.entry == Some(false) {
            unsure_if(!same.form && (same.sender || by_number) && same.amount && !is_other_party)
        } else if !same.amount {
            // One of them may be before charges.
            let is_detail = !(same.form || own.is_part && theirs.is_part)
                || self.identity.is_blank() != other.identity.is_blank();
            let is_one = same.is_linked || same.sender || by_number || by_bank && is_detail;
            unsure_if(is_one && (same.customer || by_bank && !same.has_two_parties))
        } else if is_other_party {
            unsure_if(same.is_linked || by_bank && same.sender)
        } else if same.is_linked || by_bank && same.sender {
            Likeness::Same
        } else if !same.day {
            unsure_if(by_bank || same.sender || by_number)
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
            let is_elsewhere = self.shares(other, Mark::Place) == Some(false);
            same_if(is_one_party && own.is_part == theirs.is_part && !is_elsewhere)
        } else if has_two_numbers && !is_counted || !is_one_party {
            Likeness::Other
        } else {
            Likeness::Unsure
        }
    }
}
