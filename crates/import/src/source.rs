//! A file as a header and records of text, however it was saved.
//!
//! The content tells the form, not the name: gzip, zip, a workbook, a bank statement or delimited text.

mod archive;
mod camt;
mod foreign;
mod header;
mod text;
mod workbook;

use std::io::{self, Cursor, Read};

use csv::StringRecord;
use encoding_rs::Encoding;
use flate2::read::MultiGzDecoder;
use thiserror::Error;
use tributary_csv::archive::{Limited, is_zip};
pub use tributary_csv::parse_encoding;
use tributary_csv::{HEAD_BYTES, LineError, Text, is_blank, xml};
pub(crate) use tributary_csv::{shown, trimmed};

use self::archive::Content;
pub(crate) use self::header::column_key;
use crate::bookings::identity::Identity;
use crate::limits::FILE_BYTES_MAX;
use crate::map::Map;

/// How to read a file.
#[derive(Debug, Clone, Default)]
pub struct Form {
    pub map: Map,
    /// For text without a byte order mark.
    pub encoding: Option<&'static Encoding>,
    /// For a workbook with several sheets of payments, or for a hidden sheet.
    pub sheet: Option<String>,
}

/// Why no row of a file can be used.
#[derive(Debug, Error)]
pub enum FileError {
    #[error("the file is empty")]
    Empty,
    #[error("cannot read the file to its end: {0}")]
    Unreadable(#[from] io::Error),
    #[error("{0}")]
    Whole(String),
    #[error("line {line}: {reason}")]
    Line { line: u32, reason: String },
}

impl FileError {
    pub(crate) fn at(line: u32, reason: impl Into<String>) -> Self {
        Self::Line { line, reason: reason.into() }
    }
}

impl From<LineError> for FileError {
    fn from(LineError { line, reason }: LineError) -> Self {
        Self::Line { line, reason }
    }
}

/// A row that is not blank.
pub(crate) struct Record<'a> {
    /// Its first line, or its row in a sheet.
    pub line: u32,
    pub cells: &'a StringRecord,
    /// Why it is bad, whatever its cells say.
    pub defect: Option<&'a str>,
}

/// What a reader knows of a record besides its cells.
#[derive(Default)]
pub(crate) struct Extras<'a> {
    /// The cells as a released program read them, if that was or may have been another payment.
    pub released: Option<&'a StringRecord>,
    pub booking: Option<BankBooking>,
}

/// A record of a bank statement.
#[derive(Debug, Clone, Copy)]
pub(crate) struct BankBooking {
    pub identity: Identity,
    /// The numbers of its statement in the file, and of its entry in that.
    pub statement: u32,
    pub entry: u32,
}

/// Gets the header once, then each record.
pub(crate) trait Sink {
    fn header(&mut self, cells: &StringRecord) -> Result<(), FileError>;
    fn record(&mut self, record: &Record<'_>) -> Result<(), FileError>;

    fn record_with(&mut self, record: &Record<'_>, _: &Extras<'_>) -> Result<(), FileError> {
        self.record(record)
    }
}

/// Returns notes for people on how the file was read.
pub(crate) fn read(
    source: &mut dyn Read,
    form: &Form,
    sink: &mut dyn Sink,
) -> Result<Vec<String>, FileError> {
    unpack(source, false, form, sink)
}

fn unpack(
    source: &mut dyn Read,
    is_from_zip: bool,
    form: &Form,
    sink: &mut dyn Sink,
) -> Result<Vec<String>, FileError> {
    let (mut head, mut source) = peek(Box::new(source))?;
    if head.starts_with(b"\x1f\x8b") {
        (head, source) = peek(Box::new(MultiGzDecoder::new(source)))?;
    }
    if is_zip(&head) {
        let bytes = archive::load(source)?;
        let mut zip = archive::open(&bytes)?;
        return match archive::content(&zip)? {
            Content::Workbook => workbook::read(&bytes, form, sink),
            Content::File(_) if is_from_zip => {
                Err(FileError::Whole("the file is a zip within a zip; unpack it".to_owned()))
            }
            Content::File(index) => unpack(&mut archive::file(&mut zip, index)?, true, form, sink),
        };
    }
    if let Some(refusal) = foreign::binary(&head) {
        return Err(refusal);
    }
    let encoding = form.encoding.or_else(|| xml::declared_encoding(&head));
    let decoded = Text::new(Limited::new(source, FILE_BYTES_MAX), encoding)?;
    let head = decoded.head().to_vec();
    if head.trim_ascii().is_empty() && (head.len() as u64) < HEAD_BYTES {
        return Err(FileError::Empty);
    }
    if camt::is_statement(&head) {
        return camt::read(decoded.into_reader(), &form.map, sink);
    }
    // Delimited text can begin like anything, so another format is looked for only if it fails.
    let read = text::read(decoded, &form.map, sink);
    read.map_err(|error| foreign::text(&head).unwrap_or(error))
}

/// The first bytes, and a reader that still has them.
fn peek<'a>(mut source: Box<dyn Read + 'a>) -> io::Result<(Vec<u8>, Box<dyn Read + 'a>)> {
    let mut head = Vec::new();
    source.by_ref().take(HEAD_BYTES).read_to_end(&mut head)?;
    Ok((head.clone(), Box::new(Cursor::new(head).chain(source))))
}

pub(crate) fn too_large() -> io::Error {
    tributary_csv::archive::too_large(FILE_BYTES_MAX)
}
