//! Finds the header: the first line that names every column of the map.

use std::collections::HashMap;
use std::sync::LazyLock;

use csv::StringRecord;

use super::{FileError, shown, trimmed};
use crate::limits::COLUMNS_MAX;
use crate::map::Map;
use crate::map::layout::Header;

/// A line with fewer filled cells is never taken for a payment.
const ROW_CELLS_MIN: usize = 3;
/// Of a file without the header, so many lines are compared with the headers of other exports.
const LINES_COMPARED_MAX: usize = 32;
/// The built-in maps whose header tells what the amounts mean.
static PROVIDERS: LazyLock<[(&str, Map); 4]> = LazyLock::new(|| {
    let load = |name: &str| Map::load(name.as_ref()).expect("a test reads every built-in map");
    ["stripe", "paypal", "adyen", "sumup"].map(|name| (name, load(name)))
});

/// What is compared of a column's name: neither letter case nor the kind of gap between words.
pub fn column_key(name: &str) -> String {
    let words = trimmed(name).split(|it: char| it.is_whitespace() || matches!(it, '_' | '-'));
    words.filter(|word| !word.is_empty()).collect::<Vec<_>>().join("_").to_lowercase()
}

pub struct Search<'a> {
    map: &'a Map,
    first_line: Option<u32>,
    /// Of the lines that have a column of the map: the one that lacks the fewest, and these.
    nearest: Option<(u32, Vec<&'a str>)>,
    /// The first lines that have several cells.
    wide: Vec<Header>,
}

impl<'a> Search<'a> {
    pub const fn new(map: &'a Map) -> Self {
        Self { map, first_line: None, nearest: None, wide: Vec::new() }
    }

    pub fn is_header(&mut self, line: u32, cells: &StringRecord) -> bool {
        self.first_line.get_or_insert(line);
        let header = Header::of(cells);
        let missing = self.map.missing_columns(&header);
        if cells.len() >= ROW_CELLS_MIN && self.wide.len() < LINES_COMPARED_MAX {
            self.wide.push(header);
        }
        let Some(missing) = missing else { return false };
        let is_header = missing.is_empty();
        if self.nearest.as_ref().is_none_or(|(_, known)| missing.len() < known.len()) {
            self.nearest = Some((line, missing));
        }
        is_header
    }

    /// Why no line was the header.
    pub fn failure(self) -> FileError {
        let Some(first_line) = self.first_line else { return FileError::Empty };
        let way_out = self.other_export();
        let way_out =
            way_out.as_deref().unwrap_or("correct the header, or name the columns with --map");
        let (line, what) = match self.nearest {
            None => {
                let all = self.map.required_columns().join(", ");
                (first_line, format!("there is no header with the columns {all}"))
            }
            Some((line, missing)) => match &missing[..] {
                [one] => (line, format!("column {one} is missing")),
                several => (line, format!("the columns {} are missing", several.join(", "))),
            },
        };
        FileError::at(line, format!("{what}; {way_out}"))
    }

    /// Says what the file is, if a provider's map or this one knows its header.
    fn other_export(&self) -> Option<String> {
        self.wide.iter().find_map(|header| {
            let reads = |map: &Map| map.missing_columns(header).is_some_and(|it| it.is_empty());
            if let Some((name, _)) = PROVIDERS.iter().find(|(_, map)| reads(map)) {
                return Some(format!("this is an export that --map {name} reads"));
            }
            let providers = PROVIDERS.iter().map(|(name, map)| (*name, map));
            let mut maps = providers.chain([("NAME", self.map)]);
            let (name, kind) =
                maps.find_map(|(name, map)| Some((name, map.unread_kind(header)?)))?;
            Some(format!(
                "this is {kind}, which is not read: export another report, or start a map of \
                 your own with `import --print-map {name}`"
            ))
        })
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
