//! The rows of a file, checked and held compactly: 48 bytes and the reference for each.

mod check;
mod former;
mod skipped;

use std::collections::{BTreeMap, HashSet};
use std::fs::File;
use std::hash::{BuildHasher as _, RandomState};
use std::io::{self, Read, Seek as _};
use std::path::Path;

use anyhow::Context as _;
use hashbrown::HashTable;
use thiserror::Error;
use time::Date;
use tributary_client::{AccountName, Amount, AssetCode, AssetEntry, Reference, reference_of};
use tributary_types::Domain;

pub(crate) use self::former::{Former, Formers, Origin, unpadded};
pub use self::skipped::write_bad;
use crate::bookings::identity::Identity;
use crate::limits::{BAD_ROWS_MAX, FILE_BYTES_MAX};
use crate::source::{self, BankBooking, FileError, Form};

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum RowKind {
    /// A customer pays a merchant.
    Payment,
    /// A merchant pays a customer back.
    Refund,
}

/// A valid row.
#[derive(Debug, Clone, Copy)]
pub struct Row {
    pub amount: Amount,
    pub line: u32,
    /// Its place among all records. A bank statement can have several on one line.
    pub(crate) record: u32,
    /// Indexes of [`Rows::parties`].
    pub customer: u32,
    pub merchant: u32,
    reference: Span,
    pub kind: RowKind,
}

const _: () = assert!(size_of::<Row>() == 48);

/// An account that the file names.
#[derive(Debug, Clone)]
pub struct Party {
    pub name: AccountName,
    pub display_name: Option<Box<str>>,
    pub currency: AssetCode,
    pub is_merchant: bool,
    /// Where the file first has it.
    pub line: u32,
}

#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("line {line}, column {column}: {reason}")]
pub struct BadRow {
    pub line: u32,
    pub(crate) record: u32,
    pub reference: String,
    /// Its name, or its number if the header has no such column.
    pub column: String,
    /// The value and what is wrong with it.
    pub reason: String,
}

/// A row that a rule of the map leaves out.
#[derive(Debug, Clone, Copy)]
pub(crate) struct IgnoredRow {
    pub line: u32,
    record: u32,
    reference: Span,
    /// Index of [`Rows::reasons`].
    pub reason: usize,
    /// In minor units, if the cluster has the currency.
    pub amount: Option<(i128, AssetCode)>,
}

/// A part of a long text.
#[derive(Debug, Clone, Copy)]
struct Span {
    start: u32,
    length: u8,
}

/// The content of a file.
#[derive(Debug, Default)]
pub struct Rows {
    /// In the order in which they are paid.
    pub rows: Vec<Row>,
    pub bad: Vec<BadRow>,
    pub parties: Vec<Party>,
    pub(crate) ignored: Vec<IgnoredRow>,
    /// One for each rule of the map, then others.
    pub(crate) reasons: Vec<String>,
    /// The reference of the payment that a refund names, by [`Row::record`].
    pub(crate) refunded: BTreeMap<u32, String>,
    /// The first and the last day, if the map has a time.
    pub(crate) period: Option<(Date, Date)>,
    /// If the map has `unique`: the first day of the rows.
    pub(crate) unique_since: Option<Date>,
    /// For people, on how the file was read.
    pub notes: Vec<String>,
    pub(crate) formers: Formers,
    /// One for each record of a bank statement.
    bookings: Vec<BankBooking>,
    pub(crate) columns: Columns,
    /// Each valid row's reference, followed by a zero.
    references: String,
    ignored_references: String,
    by_reference: HashTable<u32>,
    hasher: RandomState,
}

/// The names of columns, for what is found wrong after the file is read.
#[derive(Debug, Default)]
pub(crate) struct Columns {
    pub reference: String,
    pub refund_of: String,
    /// Of a payment, then of a refund.
    pub customer: [String; 2],
    pub merchant: [String; 2],
}

/// Opens a file of payments. With `is_read_twice`, a pipe is first copied to a temporary file.
pub fn open(path: &Path, is_read_twice: bool) -> anyhow::Result<File> {
    let opened = || {
        let file = File::open(path)?;
        let metadata = file.metadata()?;
        if metadata.len() > FILE_BYTES_MAX {
            return Err(source::too_large());
        }
        if metadata.is_file() || !is_read_twice {
            return Ok(file);
        }
        let mut copy = tempfile::tempfile()?;
        if io::copy(&mut file.take(FILE_BYTES_MAX + 1), &mut copy)? > FILE_BYTES_MAX {
            return Err(source::too_large());
        }
        copy.rewind().map(|()| copy)
    };
    opened().with_context(|| format!("cannot read {}", path.display()))
}

/// Reads and checks a whole file. Bad rows are no error here. `assets` are those of the cluster.
pub fn read(source: &mut dyn Read, form: &Form, assets: &[AssetEntry]) -> Result<Rows, FileError> {
    let mut checker = check::Checker::new(form.map.clone(), assets);
    let notes = source::read(source, form, &mut checker)?;
    Ok(checker.finish(notes))
}

impl Row {
    /// The index of the party that pays.
    pub const fn payer(&self) -> usize {
        (if matches!(self.kind, RowKind::Payment) { self.customer } else { self.merchant }) as usize
    }

    pub const fn payee(&self) -> usize {
        (if matches!(self.kind, RowKind::Payment) { self.merchant } else { self.customer }) as usize
    }
}

impl Party {
    /// For messages: as the file has it.
    pub(crate) fn shown(&self) -> String {
        self.display_name.as_ref().map_or_else(|| self.name.to_string(), |it| source::shown(it))
    }
}

impl Span {
    /// Appends `text` and a zero to `all`.
    fn push(all: &mut String, text: &str) -> Self {
        let limited = "references are limited in length and number";
        let start = u32::try_from(all.len()).expect(limited);
        all.extend([text, "\0"]);
        Self { start, length: u8::try_from(text.len()).expect(limited) }
    }

    fn of(self, all: &str) -> &str {
        &all[self.start as usize..][..usize::from(self.length)]
    }
}

impl Rows {
    pub fn reference(&self, row: &Row) -> &str {
        row.reference.of(&self.references)
    }

    /// What the row's payment has as its reference.
    pub(crate) fn payment_reference(&self, row: &Row) -> Reference {
        self.identity(row).map_or_else(|| reference_of(self.reference(row)), Identity::to_reference)
    }

    pub(crate) fn identity(&self, row: &Row) -> Option<Identity> {
        self.booking(row).map(|it| it.identity)
    }

    /// The number of the row's statement in the file.
    pub(crate) fn statement(&self, row: &Row) -> Option<u32> {
        self.booking(row).map(|it| it.statement)
    }

    /// The numbers of the row's statement and entry.
    pub(crate) fn entry(&self, row: &Row) -> Option<(u32, u32)> {
        self.booking(row).map(|it| (it.statement, it.entry))
    }

    fn booking(&self, row: &Row) -> Option<&BankBooking> {
        self.bookings.get(row.record as usize - 1)
    }

    /// Lists a valid row among those that are ignored.
    pub(crate) fn ignore(&mut self, index: usize, reason: &str) {
        let row @ Row { line, record, .. } = self.rows[index];
        let size = row.amount.get().cast_signed();
        let amount = if row.kind == RowKind::Payment { size } else { -size };
        let amount = Some((amount, self.parties[row.payer()].currency));
        let reference =
            Span::push(&mut self.ignored_references, row.reference.of(&self.references));
        let reason = index_of_reason(&mut self.reasons, reason);
        self.ignored.push(IgnoredRow { line, record, reference, reason, amount });
    }

    /// Says in the report that an earlier import paid these records.
    pub(crate) fn tell_paid_though_ignored(&mut self, records: &HashSet<u32>) {
        let mut lines = Vec::new();
        for row in self.ignored.iter_mut().filter(|row| records.contains(&row.record)) {
            let reason = format!("{}, but an earlier import paid it", self.reasons[row.reason]);
            row.reason = index_of_reason(&mut self.reasons, &reason);
            lines.push(row.line);
        }
        self.notes.extend(lines.first().map(|first| {
            format!(
                "Ignored rows that an earlier import paid: {}, the first on line {first}. This import \
                 takes nothing back: where that was wrong, undo it by a payment the other way.",
                lines.len()
            )
        }));
    }

    pub(crate) fn ignored_reference(&self, row: &IgnoredRow) -> &str {
        row.reference.of(&self.ignored_references)
    }

    /// The index of the valid row with this reference.
    pub(crate) fn find(&self, reference: &str) -> Option<usize> {
        let is_it = |index: &u32| self.reference(&self.rows[*index as usize]) == reference;
        self.by_reference.find(self.hasher.hash_one(reference), is_it).map(|it| *it as usize)
    }

    /// By this digest the first release recognised a file for which it had created money.
    pub(crate) fn digest(&self) -> String {
        Domain::Content.hash(self.references.as_bytes()).to_string()[..16].to_owned()
    }

    pub(crate) fn add_bad(&mut self, row: BadRow) -> Result<(), FileError> {
        if self.bad.len() == BAD_ROWS_MAX {
            let reason =
                format!("more than {BAD_ROWS_MAX} rows are bad; the first: {}", self.bad[0]);
            return Err(FileError::Whole(reason));
        }
        self.bad.push(row);
        Ok(())
    }

    fn add(&mut self, row: Row) {
        let index = u32::try_from(self.rows.len()).expect("the rows are limited");
        self.rows.push(row);
        let hash_of = |index: &u32| {
            self.hasher.hash_one(self.rows[*index as usize].reference.of(&self.references))
        };
        self.by_reference.insert_unique(hash_of(&index), index, hash_of);
    }

    fn reverse(&mut self) {
        self.rows.reverse();
        let count = u32::try_from(self.rows.len()).expect("the rows are limited");
        self.by_reference.iter_mut().for_each(|index| *index = count - 1 - *index);
    }
}

fn index_of_reason(reasons: &mut Vec<String>, reason: &str) -> usize {
    reasons.iter().position(|known| known == reason).unwrap_or_else(|| {
        reasons.push(reason.to_owned());
        reasons.len() - 1
    })
}

/// A currency in any letter case.
pub fn parse_currency(text: &str) -> Result<AssetCode, String> {
    text.to_ascii_uppercase().parse().map_err(|error| format!("{error}"))
}
