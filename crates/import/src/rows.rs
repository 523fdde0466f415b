//! The rows of a file, checked and held compactly: 48 bytes and the reference for each.

mod check;
mod skipped;

use std::collections::BTreeMap;
use std::fs::File;
use std::hash::{BuildHasher as _, RandomState};
use std::io::{self, Read, Seek as _};
use std::path::Path;

use anyhow::Context as _;
use hashbrown::HashTable;
use thiserror::Error;
use time::Date;
use tributary_client::{AccountName, Amount, AssetCode, AssetEntry};
use tributary_types::Domain;

pub use self::skipped::write_bad;
use crate::limits::{BAD_ROWS_MAX, FILE_BYTES_MAX};
use crate::source::{self, FileError, Form};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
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
    /// One for each rule of the map.
    pub(crate) reasons: Vec<String>,
    /// The reference of the payment that a refund names, by [`Row::record`].
    pub(crate) refunded: BTreeMap<u32, String>,
    /// The first and the last day, if the map has a time.
    pub(crate) period: Option<(Date, Date)>,
    pub(crate) notes: Vec<String>,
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

/// A currency in any letter case.
pub fn parse_currency(text: &str) -> Result<AssetCode, String> {
    text.to_ascii_uppercase().parse().map_err(|error| format!("{error}"))
}
