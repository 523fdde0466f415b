//! Layer 0: reads CSV as people and spreadsheets save it, for the import, screening and rates.
//!
//! [`Text`] finds the encoding, the delimiter and the header. [`Rows`] then reads each row with its
//! line number, in bounded memory. It fails where a plain CSV reader would silently lose rows.
//! The same data also come as [`xml`], or in an [`archive`].

pub mod archive;
mod quoting;
mod rows;
mod text;
pub mod xml;

pub use csv::{ByteRecord, StringRecord};
pub use encoding_rs::Encoding;
use thiserror::Error;

pub use self::rows::Rows;
pub use self::text::{Header, Start, Text, parse_encoding};

pub const CELL_BYTES_MAX: usize = 64 << 10;
pub const ROW_BYTES_MAX: usize = 1 << 20;
pub const COLUMNS_MAX: usize = 1_024;
pub const LINES_ABOVE_HEADER_MAX: usize = 100;
/// The header must end within these first bytes.
pub const HEAD_BYTES: u64 = 256 << 10;
/// Characters of a cell that a message repeats.
const SHOWN_CHARACTERS_MAX: usize = 60;

/// Why a file cannot be read beyond a line.
#[derive(Debug, Error)]
#[error("line {line}: {reason}")]
pub struct LineError {
    pub line: u32,
    pub reason: String,
}

impl LineError {
    pub fn at(line: u32, reason: impl Into<String>) -> Self {
        Self { line, reason: reason.into() }
    }

    pub fn unclosed(line: u32) -> Self {
        let way_out = "get the file again if it is truncated, or else close or delete the mark";
        Self::at(line, format!("this quotation mark is never closed; {way_out}"))
    }
}

/// A cell without the blanks and invisible marks around it.
#[inline]
pub fn trimmed(cell: &str) -> &str {
    cell.trim_matches(|it: char| {
        it.is_whitespace() || matches!(it, '\u{feff}' | '\u{200b}' | '\x1a')
    })
}

/// A cell for a message: in quotation marks, shortened, and without control characters.
pub fn shown(cell: &str) -> String {
    match cell.char_indices().nth(SHOWN_CHARACTERS_MAX) {
        Some((end, _)) => format!("{:?}…", &cell[..end]),
        None => format!("{cell:?}"),
    }
}

#[inline]
pub fn is_blank(cells: &StringRecord) -> bool {
    cells.iter().all(|cell| trimmed(cell).is_empty())
}
