//! What identifies a booking of a bank, in the 16 bytes of its payment's reference.
//!
//! Forms of a statement have different parts of it. So the parts are kept apart, each as the
//! beginning of a hash, and two identities are compared by the parts that both have.
//!
//! ```text
//! bits  11    16       15   2     2      3      7            72
//!       SIGN  account  day  form  party  flags  which marks  the marks, in equal shares
//! ```
//!
//! Blocks keep these bytes for ever, so the layout and the hashes never change.

use time::Date;
use time::macros::date;
use tributary_client::{Reference, TimeMs};
use tributary_types::Domain;

/// No text in UTF-8 begins so.
const SIGN: u128 = 0b111_1101_1010;
const FIRST_DAY: Date = date!(2000 - 01 - 01);
const FIRST_DAY_MS: u64 = 946_684_800_000;
const DAY_MS: u64 = 86_400_000;
const DAY_BITS: u32 = 15;
const MARK_BITS: u32 = 72;
const MARK_KINDS: u32 = 7;
/// With more, each would have too few bits.
const MARKS_MAX: u32 = 3;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Form {
    /// camt.052
    Report = 0,
    /// camt.053
    Statement = 1,
    /// camt.054
    Notification = 2,
}

/// How a booking names the other party.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Named {
    Not = 0,
    ByName = 1,
    ByAccount = 2,
}

/// A text that can tell bookings apart.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mark {
    /// The bank's reference of the entry. Several entries can share it.
    Entry,
    /// The bank's reference of the transaction.
    Transaction,
    /// The sender's reference, which every bank passes on.
    EndToEnd,
    /// Another reference of the sender or its bank.
    Instruction,
    /// The entry's reference within its statement.
    Number,
    /// What the sender wrote.
    Text,
    /// Where it is, if nothing else tells: its statement and its place in that, or its time.
    Place,
}

/// What an identity has besides its marks.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Traits {
    pub form: Form,
    pub named: Named,
    /// It is one of several transactions of its entry.
    pub is_part: bool,
    /// Its entry says that it is the total of transactions which it does not list.
    pub is_total: bool,
    /// Its [`Mark::Number`] only counts entries, so another statement may have another one.
    pub is_counted: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Identity {
    pub account: u16,
    /// Days since [`FIRST_DAY`].
    pub day: u16,
    pub traits: Traits,
    /// A bit for each [`Mark`] that it has.
    kinds: u8,
    marks: u128,
}

impl Identity {
    /// Of `marks`, the first [`MARKS_MAX`] that have a text are kept. They come in the order of
    /// [`Mark`].
    pub fn new(
        (account, day): (&str, Option<Date>),
        traits: Traits,
        marks: &[(Mark, Option<&str>)],
    ) -> Self {
        let account = account.replace(' ', "").to_uppercase();
        let hash =
            |text: &str| Domain::Content.hash_parts(&[b"booking\0", text.as_bytes()]).short();
        let days = day.map_or(0, |day| (day - FIRST_DAY).whole_days());
        let day = u16::try_from(days).ok().filter(|day| day >> DAY_BITS == 0).unwrap_or(0);
        let [low, high, ..] = hash(&account).to_le_bytes();
        let mut own =
            Self { account: u16::from_le_bytes([low, high]), day, traits, kinds: 0, marks: 0 };
        let kept = || marks.iter().filter_map(|it| Some((it.0, it.1?))).take(MARKS_MAX as usize);
        kept().for_each(|(kind, _)| own.kinds |= 1 << kind as u8);
        for (_, text) in kept() {
            own.marks = own.marks << own.width() | hash(text) >> (u128::BITS - own.width());
        }
        own
    }

    pub fn to_reference(self) -> Reference {
        let Traits { form, named, is_part, is_total, is_counted } = self.traits;
        let fields = [
            (self.account.into(), u16::BITS),
            (self.day.into(), DAY_BITS),
            (form as u128, 2),
            (named as u128, 2),
            (is_part.into(), 1),
            (is_total.into(), 1),
            (is_counted.into(), 1),
            (self.kinds.into(), MARK_KINDS),
            (self.marks, MARK_BITS),
        ];
        Reference(fields.iter().fold(SIGN, |all, (value, bits)| all << bits | value).to_be_bytes())
    }

    /// `None` for the reference of any other payment.
    pub fn from_reference(reference: Reference) -> Option<Self> {
        let mut rest = u128::from_be_bytes(reference.0);
        let mut last = |bits: u32| {
            let value = rest & ((1 << bits) - 1);
            rest >>= bits;
            value
        };
        let (marks, kinds) = (last(MARK_BITS), u8::try_from(last(MARK_KINDS)).ok()?);
        let [is_counted, is_total, is_part] = [(); 3].map(|()| last(1) == 1);
        let [named, form] = [(); 2].map(|()| last(2));
        let named = [Named::Not, Named::ByName, Named::ByAccount]
            .into_iter()
            .find(|it| *it as u128 == named)?;
        let form = [Form::Report, Form::Statement, Form::Notification]
            .into_iter()
            .find(|it| *it as u128 == form)?;
        let (day, account) = (last(DAY_BITS).try_into().ok()?, last(u16::BITS).try_into().ok()?);
        let traits = Traits { form, named, is_part, is_total, is_counted };
        let is_valid = rest == SIGN && (1..=MARKS_MAX).contains(&kinds.count_ones());
        is_valid.then_some(Self { account, day, traits, kinds, marks })
    }

    /// When its day began, in UTC.
    pub fn time(&self) -> TimeMs {
        TimeMs::new(FIRST_DAY_MS + u64::from(self.day) * DAY_MS)
    }

    pub const fn has(&self, kind: Mark) -> bool {
        self.kinds >> kind as u8 & 1 == 1
    }

    /// Whether it says nothing of a transaction. Then it may be the total of several.
    pub fn is_blank(&self) -> bool {
        let of_transaction = [Mark::Transaction, Mark::EndToEnd, Mark::Instruction];
        self.traits.named == Named::Not
            && !self.traits.is_part
            && !of_transaction.iter().any(|kind| self.has(*kind))
    }

    /// Whether its mark `own` is the mark `theirs` of the other; `None` if one of them is missing.
    pub fn shares(&self, own: Mark, other: &Self, theirs: Mark) -> Option<bool> {
        let width = self.width().min(other.width());
        Some(self.mark(own, width)? == other.mark(theirs, width)?)
    }

    /// As much of a mark as every identity has.
    pub fn short(&self, kind: Mark) -> Option<u128> {
        self.mark(kind, MARK_BITS / MARKS_MAX)
    }

    fn width(&self) -> u32 {
        MARK_BITS / self.kinds.count_ones().max(1)
    }

    /// The first `bits` of a mark.
    fn mark(&self, kind: Mark, bits: u32) -> Option<u128> {
        let later = u32::from(self.kinds >> kind as u8 >> 1).count_ones();
        let shift = later * self.width() + self.width() - bits;
        self.has(kind).then(|| self.marks >> shift & ((1 << bits) - 1))
    }
}

/// The date of an [`Identity::day`].
pub fn date_of(day: u16) -> Date {
    FIRST_DAY + time::Duration::days(day.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_identity_keeps_its_bytes_and_is_compared_by_its_parts() {
        let traits = Traits {
            form: Form::Notification,
            named: Named::ByName,
            is_part: true,
            is_total: false,
            is_counted: true,
        };
        let of = |marks: &[_]| Identity::new(("DE 01", Some(date!(2026 - 03 - 02))), traits, marks);
        let entry = (Mark::Entry, Some("R1"));
        let rich = of(&[entry, (Mark::Transaction, Some("T1")), (Mark::EndToEnd, Some("E1"))]);
        assert_eq!(rich.to_reference().to_string(), "fb476e8955668772f357bc9db80c2970");
        assert_eq!(Identity::from_reference(rich.to_reference()), Some(rich));
        assert_eq!(Identity::from_reference(Reference::from_text("INV-1").unwrap()), None);
        assert_eq!(date_of(rich.day).to_string(), "2026-03-02");

        let (poor, single) = (of(&[entry]), of(&[(Mark::Entry, Some("T1"))]));
        assert_eq!(rich.shares(Mark::Entry, &poor, Mark::Entry), Some(true));
        assert_eq!(rich.shares(Mark::EndToEnd, &poor, Mark::EndToEnd), None);
        assert_eq!(rich.shares(Mark::Entry, &single, Mark::Entry), Some(false));
        assert_eq!(rich.shares(Mark::Transaction, &single, Mark::Entry), Some(true));
    }
}
