//! Delimited text, whose header is the first line with the columns of the map.

use std::io::Read;

use csv::{ByteRecord, StringRecord};
use tributary_csv::{Header, LineError, Text};

use super::header::{self, Search};
use super::{FileError, Record, Sink, is_blank, trimmed};
use crate::map::Map;

pub fn read(
    text: Text<impl Read>,
    map: &Map,
    sink: &mut dyn Sink,
) -> Result<Vec<String>, FileError> {
    let mut search = Search::new(map);
    let found = text.find_header(&mut |line, cells| search.is_header(line, cells));
    let Header { start, cells, above } = found.ok_or_else(|| search.failure())?;
    let note = header::check(map, (start.line, &cells), &above)?;
    let (mut rows, mut bytes, mut columns) = (text.rows(start), ByteRecord::new(), None);
    while let Some(line) = rows.read(&mut bytes)? {
        let cells = rows.decode(line, bytes)?;
        match columns {
            None => sink.header(&cells)?,
            Some(_) if is_blank(&cells) => {}
            Some(columns) => {
                check_cells(line, &cells, (start.delimiter, columns), map)?;
                sink.record(&Record { line, cells: &cells, defect: None })?;
            }
        }
        columns.get_or_insert(cells.len());
        bytes = cells.into_byte_record();
    }
    let encoding = rows.first_windows_1252_line().map(|line| {
        format!("Line {line} is not UTF-8, so the file was read as Windows-1252: see --encoding.")
    });
    Ok(note.into_iter().chain(encoding).collect())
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
        return Err(LineError::unclosed(line).into());
    }
    Ok(())
}
