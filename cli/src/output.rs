//! Results on stdout as a table, JSON or CSV. Everything else goes to stderr.
//!
//! Tables are for people and may change. Fields of CSV and JSON keep their names and meanings, and
//! new ones follow them.
//!
//! It is no error if the reader of stdout has closed it, as `head` does. The command still ends
//! with the exit code of its outcome. A long output stops early, by [`StdoutClosed`].

use std::io::{self, Write as _};

use anyhow::bail;
use clap::ValueEnum;
use comfy_table::{CellAlignment, ContentArrangement, Table, presets};
use serde::Serialize;
use thiserror::Error;
use tributary_reports::PaymentWords;
pub(crate) use tributary_reports::{Cell, cells};
pub use tributary_service::args::quoted;

#[derive(Debug, Error)]
#[error("stdout is closed")]
pub struct StdoutClosed;

/// Like `println!`, but returns an error if the line cannot be written.
macro_rules! print_line {
    ($($text:tt)*) => {
        $crate::output::write(&format!("{}\n", format_args!($($text)*)))
    };
}
pub(crate) use print_line;

pub fn write(text: &str) -> anyhow::Result<()> {
    copy(text.as_bytes())
}

/// As [`write`], for a result that can be larger than memory.
pub fn copy(mut result: impl io::Read) -> anyhow::Result<()> {
    let mut out = io::stdout().lock();
    match io::copy(&mut result, &mut out).and_then(|_| out.flush()).map_err(stdout_error) {
        Err(error) if error.is::<StdoutClosed>() => Ok(()),
        written => written,
    }
}

/// The error of a failed write to stdout: [`StdoutClosed`] if its reader has closed it.
pub fn stdout_error(error: io::Error) -> anyhow::Error {
    match error.kind() {
        io::ErrorKind::BrokenPipe => StdoutClosed.into(),
        _ => anyhow::Error::new(error).context("cannot write to stdout"),
    }
}

/// How results are written.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Format {
    /// For people.
    Table,
    /// One JSON document. Amounts are in minor units.
    Json,
    /// A header line and one line per row. Amounts are in minor units.
    Csv,
    /// ISO 20022 XML.
    #[value(name = "camt.053", alias = "camt053", alias = "camt", hide = true)]
    Camt053,
    /// Apache Parquet.
    #[value(hide = true)]
    Parquet,
    /// ISO 20022 XML, for the transfers of one window.
    #[value(name = "pacs.009", alias = "pacs009", hide = true)]
    Pacs009,
}

impl Format {
    pub const fn is_for_statements(self) -> bool {
        matches!(self, Self::Camt053 | Self::Parquet)
    }
}

pub const ONLY_STATEMENTS: &str =
    "only `merchants statement` and `customers statement` are written as camt.053 or Parquet";
pub const ONLY_WINDOWS: &str =
    "only `clearing close`, `release` and `windows NUMBER` are written as pacs.009";

/// A result as rows of named columns.
pub struct Rows {
    columns: &'static [&'static str],
    table_columns: &'static [&'static str],
    titles: &'static [(&'static str, &'static str)],
    rows: Vec<Vec<Cell>>,
}

impl Rows {
    pub fn new(columns: &'static [&'static str]) -> Self {
        Self { columns, table_columns: columns, titles: &[], rows: Vec::new() }
    }

    /// A table has only these columns, in this order. CSV has all.
    pub fn in_table(self, table_columns: &'static [&'static str]) -> Self {
        Self { table_columns, ..self }
    }

    /// A table has other titles for these columns.
    pub fn titled(self, titles: &'static [(&'static str, &'static str)]) -> Self {
        Self { titles, ..self }
    }

    /// Adds a row with one cell for each column.
    pub fn push(&mut self, cells: Vec<impl Into<Cell>>) {
        assert_eq!(cells.len(), self.columns.len(), "one cell per column");
        self.rows.push(cells.into_iter().map(Into::into).collect());
    }

    /// Adds a row of cells in any order. A column without a cell stays empty.
    pub fn push_named(&mut self, cells: impl IntoIterator<Item = NamedCell>) {
        let mut row: Vec<Cell> = self.columns.iter().map(|_| "".into()).collect();
        for (column, cell) in cells {
            row[self.index_of(column)] = cell;
        }
        self.rows.push(row);
    }

    fn index_of(&self, column: &str) -> usize {
        self.columns.iter().position(|it| *it == column).expect("it is a column")
    }
}

/// A cell with the name of its column.
pub type NamedCell = (&'static str, Cell);

/// The column `movement`. A table also tells captures and splits from other payments.
pub fn movement_cell(words: PaymentWords, format: Format) -> Cell {
    if format == Format::Table { words.shown } else { words.movement }.into()
}

/// One JSON object with the fields of `first`, and after them those of `more`.
#[derive(Serialize)]
pub struct Extended<T> {
    #[serde(flatten)]
    pub first: T,
    #[serde(flatten)]
    pub more: serde_json::Value,
}

/// Writes `rows` as table or CSV, or `json` as JSON.
pub fn print(format: Format, rows: &Rows, json: &impl Serialize) -> anyhow::Result<()> {
    match format {
        Format::Json => write(&(serde_json::to_string_pretty(json)? + "\n")),
        Format::Csv => {
            let mut writer = csv::Writer::from_writer(Vec::new());
            writer.write_record(rows.columns)?;
            for row in &rows.rows {
                writer.write_record(row.iter().map(Cell::in_csv))?;
            }
            write(&String::from_utf8(writer.into_inner()?)?)
        }
        Format::Table => write(&format!("{}\n", table(rows).trim_fmt())),
        Format::Camt053 | Format::Parquet => bail!(ONLY_STATEMENTS),
        Format::Pacs009 => bail!(ONLY_WINDOWS),
    }
}

/// Serves both `list` and `show`: prints all rows, or the one that has `wanted` in one of `columns`.
/// `documents` has the JSON of each row.
pub fn print_all_or_one(
    format: Format,
    mut rows: Rows,
    documents: &[impl Serialize],
    columns: &[&str],
    wanted: Option<impl ToString>,
) -> anyhow::Result<()> {
    let Some(wanted) = wanted.map(|it| it.to_string()) else {
        return print(format, &rows, &documents);
    };
    let is_wanted = |row: &usize| {
        columns.iter().any(|it| rows.rows[*row][rows.index_of(it)].in_table() == wanted)
    };
    let (found, columns) =
        (Vec::from_iter((0..rows.rows.len()).filter(is_wanted)), columns.join(" or "));
    let row = match found[..] {
        [row] => row,
        [] => bail!("no entry has the {columns} {wanted}: `list` shows all"),
        _ => {
            bail!("several entries have the {columns} {wanted}: `list --output csv` has their ids")
        }
    };
    rows.rows = vec![rows.rows.swap_remove(row)];
    print(format, &rows, &documents[row])
}

fn table(rows: &Rows) -> Table {
    let indexes: Vec<usize> = rows.table_columns.iter().map(|it| rows.index_of(it)).collect();
    let mut table = Table::new();
    table.load_style(presets::NOTHING).set_content_arrangement(ContentArrangement::Disabled);
    table.set_header(rows.table_columns.iter().map(|column| {
        rows.titles.iter().find(|it| it.0 == *column).map_or(*column, |it| it.1).to_uppercase()
    }));
    for row in &rows.rows {
        table.add_row(indexes.iter().map(|index| row[*index].in_table()));
    }
    for (index, column) in indexes.iter().zip(table.column_iter_mut()) {
        if !rows.rows.is_empty() && rows.rows.iter().all(|row| row[*index].is_number()) {
            column.set_cell_alignment(CellAlignment::Right);
        }
    }
    table
}
