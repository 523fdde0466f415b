//! A workbook (xlsx): the one sheet that has the header, cell by cell.

use std::io::{self, Cursor, Read};

use calamine::{DataRef, Reader as _, SheetType, Xlsx};
use csv::StringRecord;

use super::header::{self, Search};
use super::{FileError, Form, Record, Sink, is_blank, shown};
use crate::limits::{
    CELL_BYTES_MAX, COLUMNS_MAX, LINES_ABOVE_HEADER_MAX, ROW_BYTES_MAX, SHEETS_BYTES_MAX,
    WORKBOOK_BYTES_MAX,
};
use crate::map::Map;

/// A spreadsheet keeps 15 digits of a number. A larger one may have lost its last ones.
const EXACT_MAX: f64 = 1e15;

type Workbook<'a> = Xlsx<Cursor<&'a [u8]>>;

/// The header of a sheet.
struct Start {
    line: u32,
    columns: usize,
    note: Option<String>,
}

pub fn read(source: impl Read, form: &Form, sink: &mut dyn Sink) -> Result<Vec<String>, FileError> {
    let mut bytes = Vec::new();
    source.take(WORKBOOK_BYTES_MAX + 1).read_to_end(&mut bytes)?;
    check_sizes(&bytes)?;
    let mut workbook = Xlsx::new(Cursor::new(&bytes[..])).map_err(damaged)?;
    let (sheet, start) = choose_sheet(&mut workbook, form)?;
    each_row(&mut workbook, &sheet, &form.map, &mut |line, mut cells| {
        // A sheet does not store the empty cells at the end of a row.
        (cells.len()..start.columns).for_each(|_| cells.push_field(""));
        if line == start.line {
            sink.header(&cells)?;
        } else if line > start.line {
            sink.record(&Record { line, cells: &cells, defect: None })?;
        }
        Ok(true)
    })?;
    let has_others = workbook.sheets_metadata().len() > 1;
    let sheet = has_others.then(|| format!("Only the sheet {} was read.", shown(&sheet)));
    Ok(start.note.into_iter().chain(sheet).collect())
}

fn damaged(error: impl std::fmt::Display) -> FileError {
    FileError::Whole(format!("the file is no readable workbook ({error}); save it as xlsx or CSV"))
}

/// Unpacks every part once, because the size that a part states can be wrong.
fn check_sizes(bytes: &[u8]) -> Result<(), FileError> {
    let too_large = || FileError::Whole("the workbook is too large; save it as CSV".to_owned());
    if bytes.len() as u64 > WORKBOOK_BYTES_MAX {
        return Err(too_large());
    }
    let mut archive = zip::ZipArchive::new(Cursor::new(bytes)).map_err(damaged)?;
    let (mut sheets_left, mut others_left) = (SHEETS_BYTES_MAX, WORKBOOK_BYTES_MAX);
    for index in 0..archive.len() {
        let part = archive.by_index(index).map_err(damaged)?;
        let is_sheet = part.name_raw().starts_with(b"xl/worksheets/");
        let left = if is_sheet { &mut sheets_left } else { &mut others_left };
        let size = io::copy(&mut part.take(*left + 1), &mut io::sink()).map_err(damaged)?;
        *left = left.checked_sub(size).ok_or_else(too_large)?;
    }
    Ok(())
}

fn choose_sheet(workbook: &mut Workbook<'_>, form: &Form) -> Result<(String, Start), FileError> {
    let sheets = workbook.sheets_metadata().iter().filter(|it| it.typ == SheetType::WorkSheet);
    let all: Vec<_> = sheets.map(|sheet| sheet.name.clone()).collect();
    let list = |names: &[String]| names.iter().map(|it| shown(it)).collect::<Vec<_>>().join(", ");
    if let Some(wanted) = form.sheet.as_ref().filter(|wanted| !all.contains(wanted)) {
        return Err(FileError::Whole(format!("{} is none of {}", shown(wanted), list(&all))));
    }
    let (mut search, mut names, mut first) = (Search::new(&form.map), Vec::new(), None);
    for name in all.iter().filter(|name| form.sheet.as_ref().is_none_or(|it| it == *name)) {
        let mut above = Vec::new();
        each_row(workbook, name, &form.map, &mut |line, cells| {
            if !search.is_header(line, &cells) {
                above.push((line, cells));
                return Ok(above.len() <= LINES_ABOVE_HEADER_MAX);
            }
            let note = header::check(&form.map, (line, &cells), &above)?;
            first.get_or_insert(Start { line, columns: cells.len(), note });
            names.push(name.clone());
            Ok(false)
        })?;
    }
    match (first, &names[..]) {
        (Some(start), [name]) => Ok((name.clone(), start)),
        (Some(_), _) => Err(FileError::Whole(format!(
            "the sheets {} all have payments; name one with --sheet",
            list(&names)
        ))),
        (None, _) => Err(search.failure()),
    }
}

/// Gives `take` each row that is not blank, until it returns false.
fn each_row(
    workbook: &mut Workbook<'_>,
    sheet: &str,
    map: &Map,
    take: &mut dyn FnMut(u32, StringRecord) -> Result<bool, FileError>,
) -> Result<(), FileError> {
    let mut reader = workbook.worksheet_cells_reader(sheet).map_err(damaged)?;
    let (mut line, mut cells) = (0, StringRecord::new());
    while let Some(cell) = reader.next_cell().map_err(damaged)? {
        let (row, column) = cell.get_position();
        let (next, column) = (row.saturating_add(1), column as usize);
        let text = text_of(cell.get_value(), map);
        if text.is_empty() {
            continue;
        }
        if next < line || (next == line && column < cells.len()) {
            return Err(damaged(format_args!("the cells of row {next} are out of order")));
        }
        if next > line {
            let full = std::mem::take(&mut cells);
            if !is_blank(&full) && !take(line, full)? {
                return Ok(());
            }
            line = next;
        }
        let bytes = cells.as_slice().len() + text.len();
        if column >= COLUMNS_MAX || text.len() > CELL_BYTES_MAX || bytes > ROW_BYTES_MAX {
            let reason = format!(
                "a row has at most {COLUMNS_MAX} cells and {ROW_BYTES_MAX} bytes, a cell \
                 {CELL_BYTES_MAX} bytes"
            );
            return Err(FileError::at(line, reason));
        }
        (cells.len()..column).for_each(|_| cells.push_field(""));
        cells.push_field(&text);
    }
    if !is_blank(&cells) {
        take(line, cells)?;
    }
    Ok(())
}

fn text_of(value: &DataRef<'_>, map: &Map) -> String {
    match value {
        DataRef::Empty => String::new(),
        DataRef::Int(number) => number.to_string(),
        DataRef::Float(number) => {
            let text = number_text(*number);
            if map.has_decimal_comma() { text.replace('.', ",") } else { text }
        }
        DataRef::SharedString(text) => (*text).to_owned(),
        DataRef::String(text) | DataRef::DateTimeIso(text) | DataRef::DurationIso(text) => {
            text.clone()
        }
        DataRef::Bool(value) => value.to_string(),
        DataRef::DateTime(time) => {
            let (year, month, day, hour, minute, second, _) = time.to_ymd_hms_milli();
            format!("{year:04}-{month:02}-{day:02} {hour:02}:{minute:02}:{second:02}")
        }
        DataRef::Error(error) => error.to_string(),
    }
}

/// The 15 digits that the spreadsheet shows. The result of `0.1 + 0.2` is 0.3.
fn number_text(number: f64) -> String {
    let digits = format!("{number:.14E}");
    match digits.parse::<f64>() {
        Ok(rounded) if rounded.abs() < EXACT_MAX => rounded.to_string(),
        _ => digits.replace('E', "E+"),
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_number_is_what_the_spreadsheet_shows() {
        let texts = [0.1 + 0.2, 1250.0, 19.99 * 100.0, 1e16].map(super::number_text);
        assert_eq!(texts, ["0.3", "1250", "1999", "1.00000000000000E+16"]);
    }
}
