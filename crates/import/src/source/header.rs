//! Finds the header: the first line that names every column of the map.

use std::collections::HashMap;

use csv::StringRecord;

use super::{FileError, shown, trimmed};
use crate::limits::COLUMNS_MAX;
use crate::map::Map;

/// A line with fewer filled cells is never taken for a payment.
const ROW_CELLS_MIN: usize = 3;

/// What is compared of a column's name: neither letter case nor the kind of gap between words.
pub fn column_key(name: &str) -> String {
    let words = trimmed(name).split(|it: char| it.is_whitespace() || matches!(it, '_' | '-'));
    words.filter(|word| !word.is_empty()).collect::<Vec<_>>().join("_").to_lowercase()
}

pub struct Search<'a> {
    map: &'a Map,
    /// The line that lacks the fewest columns, and these.
    nearest: Option<(u32, Vec<&'a str>)>,
}

impl<'a> Search<'a> {
    pub const fn new(map: &'a Map) -> Self {
        Self { map, nearest: None }
    }

    pub fn is_header(&mut self, line: u32, cells: &StringRecord) -> bool {
        let keys: Vec<_> = cells.iter().map(column_key).collect();
        let mut missing = self.map.required_columns();
        missing.retain(|column| !keys.contains(&column_key(column)));
        let is_header = missing.is_empty();
        if self.nearest.as_ref().is_none_or(|(_, known)| missing.len() < known.len()) {
            self.nearest = Some((line, missing));
        }
        is_header
    }

    /// Why no line was the header.
    pub fn failure(self) -> FileError {
        let Some((line, missing)) = self.nearest else { return FileError::Empty };
        let what = match &missing[..] {
            [one] => format!("column {one} is missing"),
            all if all.len() == self.map.required_columns().len() => {
                format!("there is no header with the columns {}", all.join(", "))
            }
            several => format!("the columns {} are missing", several.join(", ")),
        };
        FileError::at(line, format!("{what}; correct the header, or name the columns with --map"))
    }
}

/// Checks the header and the lines above it. Returns a note on those.
pub fn check(
    map: &Map,
    (line, header): (u32, &StringRecord),
    above: &[(u32, StringRecord)],
) -> Result<Option<String>, FileError> {
    if header.len() > COLUMNS_MAX {
        return Err(FileError::at(line, format!("there are more than {COLUMNS_MAX} columns")));
    }
    let mut numbers = HashMap::new();
    for (number, name) in (1..).zip(header).filter(|(_, name)| !trimmed(name).is_empty()) {
        if let Some(first) = numbers.insert(column_key(name), number) {
            let name = shown(name);
            let reason = format!("columns {first} and {number} are both named {name}; rename one");
            return Err(FileError::at(line, reason));
        }
    }
    let filled_min = map.required_columns().len().saturating_sub(1).max(ROW_CELLS_MIN);
    let is_like_row = |cells: &StringRecord| {
        cells.iter().filter(|cell| !trimmed(cell).is_empty()).count() >= filled_min
            && cells.as_slice().bytes().any(|byte| byte.is_ascii_digit())
    };
    if let Some((row, _)) = above.iter().find(|(_, cells)| is_like_row(cells)) {
        let reason = format!(
            "this looks like a row, but the header is on line {line}; move it below, or delete it"
        );
        return Err(FileError::at(*row, reason));
    }
    let note = || format!("The header is on line {line}. What is above it was not read.");
    Ok((!above.is_empty()).then(note))
}
