//! Delimited text: finds delimiter and header, and tells UTF-8 from Windows-1252.

use std::io::{self, Read};

use csv::{ByteRecord, ReaderBuilder, StringRecord};
use encoding_rs::WINDOWS_1252;

use super::header::{self, Search};
use super::quoting::{Scanner, unclosed};
use super::{FileError, Record, Sink, is_blank, trimmed};
use crate::limits::{CELL_BYTES_MAX, LINES_ABOVE_HEADER_MAX};
use crate::map::Map;

const DELIMITERS: [u8; 4] = *b",;\t|";

/// Where the header is.
struct Start {
    line: u32,
    offset: usize,
    delimiter: u8,
    note: Option<String>,
}

/// `source` begins with `head`. Without `is_utf8` it may be Windows-1252.
pub fn read(
    head: &[u8],
    mut source: impl Read,
    is_utf8: bool,
    map: &Map,
    sink: &mut dyn Sink,
) -> Result<Vec<String>, FileError> {
    let Start { line, offset, delimiter, note } = find_header(head, map)?;
    io::copy(&mut source.by_ref().take(offset as u64), &mut io::sink())?;
    let mut reader = builder(delimiter).from_reader(Scanner::new(source, delimiter, line));
    let mut decoder = Decoder { is_utf8, utf8_line: None, old_line: None };
    let (mut bytes, mut columns) = (ByteRecord::new(), None);
    loop {
        let has_row = reader.read_byte_record(&mut bytes);
        let line = reader.get_mut().next_row_line();
        reader.get_ref().check(line)?;
        if !has_row.map_err(|error| FileError::at(line, format!("cannot read on: {error}")))? {
            break;
        }
        let cells = decoder.decode(line, bytes)?;
        match columns {
            None => sink.header(&cells)?,
            Some(_) if is_blank(&cells) => {}
            Some(columns) => {
                check_cells(line, &cells, (delimiter, columns), map)?;
                sink.record(&Record { line, cells: &cells, defect: None })?;
            }
        }
        columns.get_or_insert(cells.len());
        bytes = cells.into_byte_record();
    }
    let encoding = decoder.old_line.map(|line| {
        format!("Line {line} is not UTF-8, so the file was read as Windows-1252: see --encoding.")
    });
    Ok(note.into_iter().chain(encoding).collect())
}

fn builder(delimiter: u8) -> ReaderBuilder {
    let mut builder = ReaderBuilder::new();
    builder.flexible(true).has_headers(false).delimiter(delimiter);
    builder
}

fn find_header(head: &[u8], map: &Map) -> Result<Start, FileError> {
    let (mut search, mut delimiters) = (Search::new(map), DELIMITERS.to_vec());
    let (mut offset, mut above) = (0, Vec::new());
    for line in (1..).take(LINES_ABOVE_HEADER_MAX + 1) {
        let rest = &head[offset..];
        let text = rest.split(|byte| matches!(byte, b'\r' | b'\n')).next().unwrap_or(rest);
        if let Some(stated) = stated_delimiter(text) {
            // A spreadsheet keeps this line when it saves with another delimiter.
            delimiters.retain(|other| *other != stated);
            delimiters.insert(0, stated);
        } else if !text.trim_ascii().is_empty() {
            for &delimiter in &delimiters {
                let cells = first_record(rest, delimiter);
                if search.is_header(line, &cells) {
                    let cells_of = |&(line, text)| (line, first_record(text, delimiter));
                    let above: Vec<_> = above.iter().map(cells_of).collect();
                    let note = header::check(map, (line, &cells), &above)?;
                    return Ok(Start { line, offset, delimiter, note });
                }
            }
            above.push((line, text));
        }
        let end = if rest[text.len()..].starts_with(b"\r\n") { 2 } else { 1 };
        offset = head.len().min(offset + text.len() + end);
    }
    Err(search.failure())
}

/// The delimiter of a line `sep=;`.
fn stated_delimiter(line: &[u8]) -> Option<u8> {
    let (word, rest) = line.strip_prefix(b"\"").unwrap_or(line).split_at_checked(4)?;
    let is_delimiter =
        |byte: &u8| byte.is_ascii() && !byte.is_ascii_alphanumeric() && *byte != b'"';
    rest.first().copied().filter(|byte| word.eq_ignore_ascii_case(b"sep=") && is_delimiter(byte))
}

fn first_record(text: &[u8], delimiter: u8) -> StringRecord {
    // Bytes in memory with any number of cells give no error.
    let bytes = builder(delimiter).from_reader(text).into_byte_records().flatten().next();
    StringRecord::from_byte_record(bytes.unwrap_or_default())
        .unwrap_or_else(|error| from_windows_1252(&error.into_byte_record()))
}

fn from_windows_1252(bytes: &ByteRecord) -> StringRecord {
    bytes.iter().map(|cell| WINDOWS_1252.decode_without_bom_handling(cell).0).collect()
}

/// Has the first line in each encoding. A file with both is refused.
struct Decoder {
    is_utf8: bool,
    utf8_line: Option<u32>,
    old_line: Option<u32>,
}

impl Decoder {
    fn decode(&mut self, line: u32, bytes: ByteRecord) -> Result<StringRecord, FileError> {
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
        Err(FileError::at(line, format!("this is not UTF-8, but {reason}; {way_out}")))
    }
}

fn check_cells(
    line: u32,
    cells: &StringRecord,
    (delimiter, columns): (u8, usize),
    map: &Map,
) -> Result<(), FileError> {
    // It is valid CSV if a stray quotation mark meets another one at the end of a later cell, such
    // as `12"`. The rows between them are then one cell.
    let contains_row = |cell: &str| {
        let parts = || cell.split([char::from(delimiter), '\r', '\n']).map(trimmed);
        let is_kind =
            |part: &str| ["payment", "refund"].iter().any(|it| part.eq_ignore_ascii_case(it));
        cell.contains(['\r', '\n'])
            && cell.split(char::from(delimiter)).count()
                >= columns.min(map.required_columns().len())
            && match map.has_kind() {
                true => parts().any(is_kind),
                false => cell.split(char::from(delimiter)).count() >= columns,
            }
    };
    let all = cells.as_slice();
    if all.bytes().any(|byte| matches!(byte, b'\r' | b'\n')) && cells.iter().any(contains_row) {
        return Err(unclosed(line));
    }
    if all.len() > CELL_BYTES_MAX && cells.iter().any(|cell| cell.len() > CELL_BYTES_MAX) {
        return Err(FileError::at(line, format!("a cell has more than {CELL_BYTES_MAX} bytes")));
    }
    Ok(())
}
