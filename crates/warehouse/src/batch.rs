//! Rows of one table in memory, kept by column.

use std::fmt;
use std::str::FromStr;

use tributary_types::AccountId;

use crate::table::{ColumnKind, Table};
use crate::text;

/// Bytes of an amount.
pub(crate) const AMOUNT_BYTES: usize = 16;

/// One value. Booleans, dates and times are numbers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Cell<'a> {
    Null,
    Number(i64),
    Amount(i128),
    Text(&'a [u8]),
}

/// Where rows go: into new files, or to be compared with old ones.
pub(crate) trait Sink {
    fn push(&mut self, table: Table, cells: &[Cell<'_>]);
}

#[derive(Debug)]
pub(crate) struct Batch {
    pub(crate) table: Table,
    pub(crate) columns: Vec<Values>,
    pub(crate) rows: usize,
}

/// One column. It is empty if it was not read.
#[derive(Debug, Default)]
pub(crate) struct Values {
    /// For each row its number, or the end of its text or amount in `bytes`.
    pub(crate) numbers: Vec<i64>,
    pub(crate) bytes: Vec<u8>,
    /// For each row 0 if it is null, and otherwise 1: Parquet's definition levels.
    pub(crate) levels: Vec<i16>,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Row<'a> {
    batch: &'a Batch,
    index: usize,
}

impl Batch {
    pub(crate) fn new(table: Table) -> Self {
        let columns = table.columns().iter().map(|_| Values::default()).collect();
        Self { table, columns, rows: 0 }
    }

    #[inline]
    pub(crate) fn push<'a>(&mut self, cells: impl IntoIterator<Item = Cell<'a>>) {
        self.columns.iter_mut().zip(cells).for_each(|(values, cell)| values.push(cell));
        self.rows += 1;
    }

    /// Keeps the memory, because growing it again would take a tenth of the writer's time.
    pub(crate) fn clear(&mut self) {
        for Values { numbers, bytes, levels } in &mut self.columns {
            numbers.clear();
            bytes.clear();
            levels.clear();
        }
        self.rows = 0;
    }

    pub(crate) const fn row(&self, index: usize) -> Row<'_> {
        Row { batch: self, index }
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = Row<'_>> {
        (0..self.rows).map(|index| self.row(index))
    }

    /// The memory that its rows take.
    pub(crate) fn bytes(&self) -> usize {
        self.columns.iter().map(|values| values.bytes.len() + self.rows * 10).sum()
    }
}

impl Values {
    #[inline]
    pub(crate) fn push(&mut self, cell: Cell<'_>) {
        self.levels.push((cell != Cell::Null).into());
        match cell {
            Cell::Number(number) => return self.numbers.push(number),
            Cell::Amount(amount) => self.bytes.extend_from_slice(&amount.to_be_bytes()),
            Cell::Text(text) => self.bytes.extend_from_slice(text),
            Cell::Null => {}
        }
        self.numbers.push((self.bytes.len() as u64).cast_signed());
    }

    /// Where the text or amount of a row is in `bytes`.
    #[inline]
    pub(crate) fn range(&self, index: usize) -> std::ops::Range<usize> {
        let end = |index: usize| usize::try_from(self.numbers[index]).unwrap_or(0);
        index.checked_sub(1).map_or(0, end)..end(index)
    }
}

impl<'a> Row<'a> {
    pub(crate) fn cell(self, column: usize) -> Cell<'a> {
        let values = &self.batch.columns[column];
        if values.levels.get(self.index) != Some(&1) {
            return Cell::Null;
        }
        let bytes = || &values.bytes[values.range(self.index)];
        match self.batch.table.columns()[column].kind {
            ColumnKind::Text | ColumnKind::Word => Cell::Text(bytes()),
            ColumnKind::Amount => {
                bytes().try_into().map_or(Cell::Null, |it| Cell::Amount(i128::from_be_bytes(it)))
            }
            _ => Cell::Number(values.numbers[self.index]),
        }
    }

    pub(crate) fn iter(self) -> impl Iterator<Item = Cell<'a>> {
        (0..self.batch.columns.len()).map(move |column| self.cell(column))
    }

    /// Its first cells.
    pub(crate) fn cells<const COUNT: usize>(self) -> [Cell<'a>; COUNT] {
        std::array::from_fn(|column| self.cell(column))
    }

    /// Null if the table has no such column.
    pub(crate) fn get(self, name: &str) -> Cell<'a> {
        self.batch.table.column(name).map_or(Cell::Null, |column| self.cell(column))
    }
}

impl<'a> Cell<'a> {
    /// The largest values, which only a dishonest peer sends, become negative.
    pub(crate) fn unsigned(number: impl Into<u64>) -> Self {
        Self::Number(number.into().cast_signed())
    }

    pub(crate) const fn word(text: &'a str) -> Self {
        Self::Text(text.as_bytes())
    }

    pub(crate) fn number<T: TryFrom<u64>>(self) -> Option<T> {
        let Self::Number(number) = self else { return None };
        number.cast_unsigned().try_into().ok()
    }

    pub(crate) const fn amount(self) -> Option<i128> {
        if let Self::Amount(amount) = self { Some(amount) } else { None }
    }

    pub(crate) fn text(self) -> Option<&'a str> {
        if let Self::Text(text) = self { str::from_utf8(text).ok() } else { None }
    }

    pub(crate) fn parse<T: FromStr>(self) -> Option<T> {
        self.text()?.parse().ok()
    }

    pub(crate) fn account(self) -> Option<AccountId> {
        if let Self::Text(text) = self { text::parse_account(text) } else { None }
    }
}

/// For a finding. Text from a file is cut short, and cannot steer a terminal.
impl fmt::Display for Cell<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Null => f.write_str("null"),
            Self::Number(number) => number.fmt(f),
            Self::Amount(amount) => amount.fmt(f),
            Self::Text(text) => write!(f, "'{}'", text[..text.len().min(80)].escape_ascii()),
        }
    }
}
