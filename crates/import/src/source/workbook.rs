//! A workbook (xlsx) as a person sees it: the one visible sheet that has the header, cell by cell.

mod cell;
mod format;
mod hidden;

use std::io::{self, Cursor, Read as _};

use calamine::{Reader as _, SheetType, SheetVisible, Xlsx};
use csv::StringRecord;

use self::cell::Writer;
use super::header::{self, Search};
use super::{Extras, FileError, Form, Record, Sink, archive, is_blank, shown};
use crate::limits::{
    CELL_BYTES_MAX, COLUMNS_MAX, LINES_ABOVE_HEADER_MAX, ROW_BYTES_MAX, SHEETS_BYTES_MAX,
    WORKBOOK_BYTES_MAX,
};

/// Hidden rows whose lines the report names.
const LINES_SHOWN_MAX: usize = 10;

type Workbook<'a> = Xlsx<Cursor<&'a [u8]>>;

/// The header of a sheet.
struct Start {
    line: u32,
    header: StringRecord,
    note: Option<String>,
}

#[derive(Default)]
struct SheetRow {
    line: u32,
    cells: StringRecord,
    /// As a released program read them.
    released: StringRecord,
}

pub fn read(bytes: &[u8], form: &Form, sink: &mut dyn Sink) -> Result<Vec<String>, FileError> {
    check_sizes(bytes)?;
    let mut workbook = Xlsx::new(Cursor::new(bytes)).map_err(damaged)?;
    let (sheet, start) = choose_sheet(&mut workbook, form)?;
    sink.header(&start.header)?;
    let (all_hidden, mut hidden) = (hidden::rows(bytes, &sheet)?, Vec::new());
    each_row(&mut workbook, &sheet, &Writer::new(&form.map, &start.header), &mut |mut row| {
        if row.line > start.line {
            // A sheet does not store the empty cells at the end of a row.
            row.fill(start.header.len());
            let SheetRow { line, cells, released } = &row;
            let extras =
                Extras { released: (released != cells).then_some(released), booking: None };
            sink.record_with(&Record { line: *line, cells, defect: None }, &extras)?;
            hidden.extend(all_hidden.binary_search(line).ok().map(|_| *line));
        }
        Ok(true)
    })?;
    let has_others = workbook.sheets_metadata().len() > 1;
    let sheet = has_others.then(|| format!("Only the sheet {} was read.", shown(&sheet)));
    Ok(start.note.into_iter().chain(sheet).chain(note_on_hidden(&hidden)).collect())
}

fn note_on_hidden(lines: &[u32]) -> Option<String> {
    let first: Vec<_> = lines.iter().take(LINES_SHOWN_MAX).map(u32::to_string).collect();
    let more = if lines.len() > first.len() { " and more" } else { "" };
    match lines {
        [] => None,
        [line] => Some(format!("A hidden row is paid like any other: line {line}.")),
        _ => Some(format!(
            "{} hidden rows are paid like any other: lines {}{more}.",
            lines.len(),
            first.join(", ")
        )),
    }
}

fn damaged(error: impl std::fmt::Display) -> FileError {
    FileError::Whole(format!("the file is no readable workbook ({error}); save it as xlsx or CSV"))
}

/// Unpacks every part once, because the size that a part states can be wrong.
fn check_sizes(bytes: &[u8]) -> Result<(), FileError> {
    let too_large = || FileError::Whole("the workbook is too large; save it as CSV".to_owned());
    let mut archive = archive::open(bytes)?;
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

/// A hidden sheet is read only if the form names it.
fn choose_sheet(workbook: &mut Workbook<'_>, form: &Form) -> Result<(String, Start), FileError> {
    let sheets = workbook.sheets_metadata().iter().filter(|it| it.typ == SheetType::WorkSheet);
    let all: Vec<_> =
        sheets.map(|it| (it.name.clone(), it.visible == SheetVisible::Visible)).collect();
    let names = |fits: &dyn Fn(&str, bool) -> bool| -> Vec<&str> {
        all.iter().filter(|it| fits(&it.0, it.1)).map(|it| &*it.0).collect()
    };
    let list = |names: &[&str]| names.iter().map(|it| shown(it)).collect::<Vec<_>>().join(", ");
    let wanted = names(&|name, is_visible| form.sheet.as_ref().map_or(is_visible, |it| it == name));
    if let Some(name) = form.sheet.as_ref().filter(|_| wanted.is_empty()) {
        return Err(FileError::Whole(format!(
            "{} is none of {}",
            shown(name),
            list(&names(&|_, _| true))
        )));
    }
    let (mut search, mut found, mut first) = (Search::new(&form.map), Vec::new(), None);
    for name in wanted {
        let mut above = Vec::new();
        each_row(
            workbook,
            name,
            &Writer::default(),
            &mut |SheetRow { line, released: cells, .. }| {
                if !search.is_header(line, &cells) {
                    above.push((line, cells));
                    return Ok(above.len() <= LINES_ABOVE_HEADER_MAX);
                }
                let note = header::check(&form.map, (line, &cells), &above)?;
                first.get_or_insert(Start { line, header: cells, note });
                found.push(name);
                Ok(false)
            },
        )?;
    }
    let hidden = names(&|_, is_visible| !is_visible && form.sheet.is_none());
    match (first, &found[..]) {
        (Some(start), [name]) => Ok(((*name).to_owned(), start)),
        (Some(_), _) => Err(FileError::Whole(format!(
            "the sheets {} all have payments; name one with --sheet",
            list(&found)
        ))),
        (None, _) if hidden.is_empty() => Err(search.failure()),
        (None, _) => Err(FileError::Whole(format!(
            "{}. A hidden sheet is read only with --sheet: {}",
            search.failure(),
            list(&hidden)
        ))),
    }
}

/// Gives `take` each row that is not blank, until it returns false.
fn each_row(
    workbook: &mut Workbook<'_>,
    sheet: &str,
    writer: &Writer,
    take: &mut dyn FnMut(SheetRow) -> Result<bool, FileError>,
) -> Result<(), FileError> {
    let mut reader = workbook.worksheet_cells_reader(sheet).map_err(damaged)?;
    let mut row = SheetRow::default();
    while let Some((cell, style)) = reader.next_cell_with_style_id().map_err(damaged)? {
        let (line, column) = cell.get_position();
        let (line, column) = (line.saturating_add(1), column as usize);
        let released = writer.released(cell.get_value());
        if released.is_empty() {
            continue;
        }
        if line < row.line || (line == row.line && column < row.cells.len()) {
            return Err(damaged(format_args!("the cells of row {line} are out of order")));
        }
        if line > row.line {
            let full = std::mem::replace(&mut row, SheetRow { line, ..SheetRow::default() });
            if !is_blank(&full.cells) && !take(full)? {
                return Ok(());
            }
        }
        let format = reader.styles().get(style).and_then(|it| it.number_format.as_ref());
        let shown =
            writer.shown(cell.get_value(), column, format.map_or("General", |it| &it.format_code));
        let text = shown.as_ref().unwrap_or(&released);
        let bytes = row.cells.as_slice().len() + text.len();
        if column >= COLUMNS_MAX || text.len() > CELL_BYTES_MAX || bytes > ROW_BYTES_MAX {
            let reason = format!(
                "a row has at most {COLUMNS_MAX} cells and {ROW_BYTES_MAX} bytes, a cell \
                 {CELL_BYTES_MAX} bytes"
            );
            return Err(FileError::at(line, reason));
        }
        row.fill(column);
        row.cells.push_field(text);
        row.released.push_field(&released);
    }
    if !is_blank(&row.cells) {
        take(row)?;
    }
    Ok(())
}

impl SheetRow {
    /// Appends empty cells until it has so many.
    fn fill(&mut self, columns: usize) {
        for cells in [&mut self.cells, &mut self.released] {
            (cells.len()..columns).for_each(|_| cells.push_field(""));
        }
    }
}
