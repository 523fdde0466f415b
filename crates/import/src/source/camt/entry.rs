//! The records of one entry.

use std::collections::{HashMap, HashSet};

use csv::StringRecord;
use time::Date;
use time::macros::format_description;

use super::amounts;
use super::element::{Element, Name};
use crate::bookings::identity::{Form, Identity, Mark, Named, Traits};
use crate::source::{BankBooking, Extras, FileError, Record, Sink};

pub const COLUMNS: [&str; 9] =
    ["account", "id", "date", "status", "reversal", "amount", "currency", "party", "party_account"];
/// The bank transaction codes of returns and reversals. An entry without details has no other sign.
const RETURN_CODES: [&str; 10] =
    ["RRTN", "RPCR", "UPDD", "PRDD", "RCDD", "UPCQ", "CQRV", "UPCT", "ARET", "AREV"];
const UNDONE: &str = "this reverses an earlier return; whether it pays anything cannot be told";
const DAY_BYTES: usize = "2026-03-31".len();

pub struct Entry<'a> {
    pub form: Form,
    /// Of its statement in the file, and of itself in that.
    pub numbers: (u32, u32),
    pub statement: &'a Element,
    pub own: &'a Element,
    /// At least one.
    pub transactions: &'a [Element],
}

/// What the earlier entries of the file had.
#[derive(Default)]
pub struct Seen {
    /// How many booked transactions had each account and id.
    ids: HashMap<String, u32>,
    /// The sender's reference and the amount of each return, and whether it is a debit.
    returns: HashSet<(String, String, bool)>,
}

/// The cells in which the transactions of an entry differ.
#[derive(Clone, Copy)]
struct Cells<'a> {
    id: &'a str,
    reversal: &'a str,
    is_debit: bool,
    amount: &'a str,
    currency: Option<&'a str>,
    /// Its name and account.
    party: [Option<&'a str>; 2],
}

impl<'a> Entry<'a> {
    pub fn write(&self, seen: &mut Seen, sink: &mut dyn Sink) -> Result<(), FileError> {
        let sizes = amounts::of(self.own, self.transactions);
        let defect = match self.own.get(Name::Side) {
            Some("CRDT" | "DBIT") if sizes.is_some() => None,
            Some("CRDT" | "DBIT") => Some("the transactions do not add up to their entry"),
            _ => Some("the entry is neither a credit nor a debit"),
        };
        let was_valid = !self.is_batch() || amounts::add_up_as_stated(self.own, self.transactions);
        for (at, transaction) in self.transactions.iter().enumerate() {
            let booked = if self.is_batch() { transaction } else { self.own };
            let is_debit = amounts::is_debit(booked, self.own);
            let id = self.id_of(transaction, at + 1, is_debit);
            let stated = booked.amount();
            let stated =
                (stated.map_or("", |it| &it.text), stated.and_then(|it| it.currency.as_deref()));
            let currency = self.own.amount().and_then(|it| it.currency.as_deref());
            let today = sizes.as_ref().map_or(stated, |sizes| (&sizes[at], currency.or(stated.1)));

            let (amount, currency) = if was_valid { stated } else { today };
            let is_reversal = matches!(self.own.get(Name::Reversal), Some("true" | "1"));
            let reversal = if is_reversal { "true" } else { "false" };
            let party = self.party(transaction, is_debit != is_reversal, None);
            let released = Cells { id: &id, reversal, is_debit, amount, currency, party };

            let (own_id, reversal) =
                (self.distinct(&id, &mut seen.ids), self.reversal(transaction));
            let owner = self.statement.get(Name::Owner).filter(|_| reversal == "true");
            let party = self.party(transaction, is_debit != (reversal == "true"), owner);
            let (amount, currency) = today;
            let cells =
                self.record(Cells { id: &own_id, reversal, is_debit, amount, currency, party });

            let (identity, (statement, entry)) =
                (self.identity(transaction, at, party), self.numbers);
            let released = defect.is_none().then(|| self.record(released));
            let is_undone =
                reversal == "true" && self.undoes(transaction, (amount, is_debit), seen);
            let defect = defect.or(is_undone.then_some(UNDONE));
            let booking = Some(BankBooking { identity, statement, entry });
            let extras = Extras { released: released.as_ref(), booking };
            sink.record_with(&Record { line: booked.line, cells: &cells, defect }, &extras)?;
        }
        Ok(())
    }

    const fn is_batch(&self) -> bool {
        self.transactions.len() > 1
    }

    fn account(&self) -> &'a str {
        self.statement.get(Name::Account).unwrap_or("")
    }

    /// A notification need not have the day of booking.
    fn date(&self) -> &'a str {
        self.own.get(Name::BookingDate).or(self.own.get(Name::ValueDate)).unwrap_or("")
    }

    /// The date without its time or zone.
    fn day(&self) -> &'a str {
        self.date().get(..DAY_BYTES).unwrap_or(self.date())
    }

    fn record(&self, cells: Cells<'_>) -> StringRecord {
        let Cells { id, reversal, is_debit, amount, currency, party } = cells;
        let amount = format!("{}{amount}", if is_debit && !amount.is_empty() { "-" } else { "" });
        let date = if self.date().contains('T') { self.date() } else { self.day() };
        let [status, currency, party, party_account] =
            [self.own.get(Name::Status), currency, party[0], party[1]].map(|it| it.unwrap_or(""));
        let account = self.account();
        StringRecord::from(vec![
            account,
            id,
            date,
            status,
            reversal,
            &amount,
            currency,
            party,
            party_account,
        ])
    }

    /// `true` for a reversal or return. What is neither true nor false is left for the map to refuse.
    fn reversal(&self, transaction: &Element) -> &'a str {
        let mut codes = [self.own, transaction].into_iter().filter_map(|it| it.get(Name::Code));
        let is_return =
            transaction.get(Name::Return).is_some() || codes.any(|it| RETURN_CODES.contains(&it));
        match self.own.get(Name::Reversal) {
            Some("true" | "1") => "true",
            None | Some("false" | "0") if is_return => "true",
            None | Some("false" | "0") => "false",
            Some(other) => other,
        }
    }

    /// Whether this return is marked as a reversal, and the file had the opposite one. Alone, that
    /// mark tells nothing: many banks put it on every return.
    fn undoes(
        &self,
        transaction: &Element,
        (amount, is_debit): (&str, bool),
        seen: &mut Seen,
    ) -> bool {
        let Some(own) = transaction.get(Name::EndToEnd) else { return false };
        let key = |is_debit| (own.to_owned(), amount.to_owned(), is_debit);
        seen.returns.insert(key(is_debit));
        matches!(self.own.get(Name::Reversal), Some("true" | "1"))
            && seen.returns.contains(&key(!is_debit))
    }

    /// The other party. Some banks name the parties of a reversal as in the original, and others
    /// swap them. So one with the account of the statement, or only its `owner`'s name, is passed over.
    fn party(
        &self,
        transaction: &'a Element,
        is_creditor: bool,
        owner: Option<&str>,
    ) -> [Option<&'a str>; 2] {
        let mut sides =
            [[Name::Debtor, Name::DebtorAccount], [Name::Creditor, Name::CreditorAccount]];
        if is_creditor {
            sides.reverse();
        }
        let own = self.statement.get(Name::Account);
        let is_other = |it: &[Option<&str>; 2]| {
            *it != [None, None] && *it != [owner, None] && (it[1] != own || own.is_none())
        };
        sides
            .iter()
            .map(|side| side.map(|it| transaction.get(it)))
            .find(is_other)
            .unwrap_or_default()
    }

    /// Payments have keys with this text, so it never changes. Released programs then find the key,
    /// and do not pay a booking again either.
    fn id_of(&self, transaction: &Element, number: usize, is_debit: bool) -> String {
        let (day, sign) = (self.day(), if is_debit { "-" } else { "" });
        match (
            self.own.get(Name::Id),
            transaction.get(Name::Id).or(transaction.get(Name::SenderId)),
        ) {
            (Some(entry), _) => format!("{day}/{sign}{entry}/{number}"),
            (None, Some(own)) => format!("{day}/{sign}{own}"),
            (None, None) => {
                let statement = self.statement.get(Name::Id).unwrap_or("");
                format!("{day}/{statement}/{}/{number}", self.numbers.1)
            }
        }
    }

    /// The second transaction of the file with one id gets `~2` after it, and so on.
    fn distinct(&self, id: &str, ids: &mut HashMap<String, u32>) -> String {
        if !self.own.get(Name::Status).is_some_and(|it| it.eq_ignore_ascii_case("BOOK")) {
            return id.to_owned();
        }
        let count = ids.entry(format!("{}/{id}", self.account())).or_insert(0);
        *count += 1;
        if *count == 1 { id.to_owned() } else { format!("{id}~{count}") }
    }

    fn identity(&self, transaction: &Element, at: usize, party: [Option<&str>; 2]) -> Identity {
        let (entry, number) = (self.own.get(Name::Id), self.own.get(Name::Number));
        let own = transaction.get(Name::Id).filter(|it| Some(*it) != entry);
        let end_to_end = transaction.get(Name::EndToEnd).map(str::to_uppercase);
        let end_to_end =
            end_to_end.filter(|it| !matches!(&*plain(it), "" | "NOTPROVIDED" | "NONREF"));
        let has_strong_mark = own.is_some() || end_to_end.is_some();
        let instruction = transaction.get(Name::SenderId);
        let instruction = instruction
            .filter(|it| !has_strong_mark && Some(*it) != transaction.get(Name::EndToEnd));
        let has_own_mark = has_strong_mark || instruction.is_some();
        let text = transaction.get(Name::Text).filter(|_| !has_own_mark).map(plain);
        let statement = self.statement.get(Name::Id).unwrap_or("");
        let number = number.filter(|_| entry.is_none() || !has_strong_mark);
        let is_place = |it: u32| it == self.numbers.1 || it == self.numbers.1 - 1;
        let is_counted = number.is_some_and(|number| {
            number.parse().is_ok_and(is_place) || statement.len() > 1 && number.contains(statement)
        });
        let time = self.date().split_once('T').map(|(_, time)| time);
        let place = match number {
            _ if has_own_mark || entry.is_some() => None,
            Some(_) if !is_counted => None,
            // Statements that overlap may count alike. Notifications all begin with their first.
            Some(_) if self.form != Form::Notification && party != [None, None] => {
                time.map(str::to_owned)
            }
            _ => Some(format!("{statement}/{}/{at}/{}", self.numbers.1, time.unwrap_or(""))),
        };
        let marks = [
            (Mark::Entry, entry),
            (Mark::Transaction, own),
            (Mark::EndToEnd, end_to_end.as_deref()),
            (Mark::Instruction, instruction),
            (Mark::Number, number),
            (Mark::Text, text.as_deref()),
            (Mark::Place, place.as_deref()),
        ];
        let named = match party {
            [_, Some(_)] => Named::ByAccount,
            [Some(_), None] => Named::ByName,
            [None, None] => Named::Not,
        };
        let count = self.own.get(Name::BatchCount).and_then(|it| it.parse::<u64>().ok());
        let says_batch =
            count.is_some_and(|it| it > 1) || self.own.get(Name::DetailsElsewhere).is_some();
        let (form, is_part) = (self.form, self.is_batch());
        let traits = Traits { form, named, is_part, is_total: says_batch && !is_part, is_counted };
        let day = Date::parse(self.day(), format_description!("[year]-[month]-[day]")).ok();
        Identity::new((self.account(), day), traits, &marks)
    }
}

/// Only letters and digits, as capitals. Forms differ in the rest.
fn plain(text: &str) -> String {
    text.chars().filter(|it| it.is_alphanumeric()).flat_map(char::to_uppercase).collect()
}
