//! The file of bad rows: each with line, column and reason before its cells. Once it is corrected,
//! it can be imported with the same map.

use std::fs::File;
use std::io::Seek as _;
use std::iter::Peekable;
use std::path::Path;
use std::slice::Iter;

use anyhow::{Context as _, Result, ensure};
use csv::{StringRecord, Writer, WriterBuilder};
use tributary_client::csv_cell;

use super::BadRow;
use crate::source::{self, FileError, Form, Record, Sink, column_key};

const OWN_COLUMNS: [&str; 3] = ["line", "column", "reason"];
/// Before an own column whose name the input has too.
const PREFIX: &str = "bad_";

/// Reads the input again, because the cells of a large file are not kept. `bad` is in file order.
pub fn write_bad(path: &Path, input: &mut File, form: &Form, bad: &[BadRow]) -> Result<()> {
    let mut written = || {
        let writer = WriterBuilder::new().flexible(true).from_path(path)?;
        let mut copy = Copy { writer, bad: bad.iter().peekable(), records: 0, dropped: 0 };
        input.rewind()?;
        source::read(input, form, &mut copy)?;
        ensure!(copy.bad.next().is_none(), "the input has changed");
        Ok(copy.writer.flush()?)
    };
    written().with_context(|| format!("cannot write {}", path.display()))
}

pub(super) fn is_own_header(cells: &StringRecord) -> bool {
    let names = cells.iter().map(|name| name.strip_prefix(PREFIX).unwrap_or(name));
    names.take(OWN_COLUMNS.len()).eq(OWN_COLUMNS)
}

/// The cells without the apostrophes that keep a spreadsheet from running them.
pub(super) fn restore(cells: &StringRecord) -> StringRecord {
    let plain =
        |cell| str::strip_prefix(cell, '\'').filter(|it| csv_cell(it) == cell).unwrap_or(cell);
    cells.iter().map(plain).collect()
}

struct Copy<'a> {
    writer: Writer<File>,
    bad: Peekable<Iter<'a, BadRow>>,
    records: u32,
    /// The own columns of an input that is itself a file of bad rows.
    dropped: usize,
}

impl Copy<'_> {
    fn write(&mut self, own: [String; 3], cells: &StringRecord) -> Result<(), FileError> {
        let cells = own.iter().map(String::as_str).chain(cells.iter().skip(self.dropped));
        let written = self.writer.write_record(cells.map(|cell| csv_cell(cell).into_owned()));
        written.map_err(|error| FileError::Whole(error.to_string()))
    }
}

impl Sink for Copy<'_> {
    fn header(&mut self, cells: &StringRecord) -> Result<(), FileError> {
        self.dropped = if is_own_header(cells) { OWN_COLUMNS.len() } else { 0 };
        let is_taken = |own| cells.iter().skip(self.dropped).any(|name| column_key(name) == own);
        let own = OWN_COLUMNS.map(|it| format!("{}{it}", if is_taken(it) { PREFIX } else { "" }));
        self.write(own, cells)
    }

    fn record(&mut self, record: &Record<'_>) -> Result<(), FileError> {
        self.records += 1;
        let Some(bad) = self.bad.next_if(|bad| bad.record == self.records) else { return Ok(()) };
        self.write([bad.line.to_string(), bad.column.clone(), bad.reason.clone()], record.cells)
    }
}
