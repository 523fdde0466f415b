//! Reads rows within their size limits, and tells UTF-8 from Windows-1252.

use std::io::Read;

use csv::{ByteRecord, Reader, ReaderBuilder, StringRecord};
use encoding_rs::WINDOWS_1252;

use crate::quoting::Scanner;
use crate::text::{Decoded, Start};
use crate::{CELL_BYTES_MAX, LineError};

pub struct Rows<R> {
    reader: Reader<Scanner<Decoded<R>>>,
    delimiter: u8,
    is_utf8: bool,
    /// The first line in each encoding.
    utf8_line: Option<u32>,
    old_line: Option<u32>,
}

impl<R: Read> Rows<R> {
    pub(crate) fn new(source: Decoded<R>, start: Start, is_utf8: bool) -> Self {
        let Start { line, delimiter, .. } = start;
        let reader = builder(delimiter).from_reader(Scanner::new(source, delimiter, line));
        Self { reader, delimiter, is_utf8, utf8_line: None, old_line: None }
    }

    /// Reads the next row, and returns its first line. Nothing can be read after an error.
    pub fn read(&mut self, row: &mut ByteRecord) -> Result<Option<u32>, LineError> {
        let has_row = self.reader.read_byte_record(row);
        let line = self.reader.get_mut().next_row_line();
        self.reader.get_ref().check(line)?;
        let has_row =
            has_row.map_err(|error| LineError::at(line, format!("cannot read on: {error}")))?;
        if row.as_slice().len() > CELL_BYTES_MAX && row.iter().any(|it| it.len() > CELL_BYTES_MAX) {
            return Err(LineError::at(
                line,
                format!("a cell has more than {CELL_BYTES_MAX} bytes"),
            ));
        }
        Ok(has_row.then_some(line))
    }

    /// Whether the file ends in the row that was just read, as it does if it was truncated.
    pub fn lacks_line_break(&self) -> bool {
        self.reader.get_ref().has_ended_within_row()
    }

    /// Fails if a cell runs from its column to the same column of a later row. That is valid CSV,
    /// but comes from a stray quotation mark that meets another one, as in `12"`.
    pub fn check_stray_marks(&self, line: u32, row: &ByteRecord) -> Result<(), LineError> {
        let holds_rows = |(column, cell): (usize, &[u8])| {
            let lines = cell.split(|byte| matches!(byte, b'\r' | b'\n'));
            let mut counts = lines.map(|it| it.split(|byte| *byte == self.delimiter).count());
            counts.next() >= Some(row.len() - column) && counts.any(|count| count > column)
        };
        if row.iter().enumerate().any(holds_rows) {
            let reason = "a cell in quotation marks seems to contain further rows; delete the \
                          stray marks, or the line breaks in that cell";
            return Err(LineError::at(line, reason));
        }
        Ok(())
    }

    /// Reads a row that is not UTF-8 as Windows-1252. A file with both encodings is refused.
    pub fn decode(&mut self, line: u32, bytes: ByteRecord) -> Result<StringRecord, LineError> {
        let is_utf8 = |cell: &[u8]| !cell.is_ascii() && std::str::from_utf8(cell).is_ok();
        if !bytes.as_slice().is_ascii() && bytes.iter().any(is_utf8) {
            self.utf8_line.get_or_insert(line);
        }
        let cells = StringRecord::from_byte_record(bytes).unwrap_or_else(|error| {
            self.old_line.get_or_insert(line);
            from_windows_1252(&error.into_byte_record())
        });
        let (line, reason) = match (self.old_line, self.utf8_line) {
            (Some(old), _) if self.is_utf8 => (old, "the file is marked as that".to_owned()),
            (Some(old), Some(utf8)) => (old, format!("line {utf8} is")),
            _ => return Ok(cells),
        };
        let way_out = "save all of it in one encoding, or name that with --encoding";
        Err(LineError::at(line, format!("this is not UTF-8, but {reason}; {way_out}")))
    }

    pub const fn first_windows_1252_line(&self) -> Option<u32> {
        self.old_line
    }
}

pub(crate) fn builder(delimiter: u8) -> ReaderBuilder {
    let mut builder = ReaderBuilder::new();
    builder.flexible(true).has_headers(false).delimiter(delimiter);
    builder
}

pub(crate) fn from_windows_1252(bytes: &ByteRecord) -> StringRecord {
    bytes.iter().map(|cell| WINDOWS_1252.decode_without_bom_handling(cell).0).collect()
}
