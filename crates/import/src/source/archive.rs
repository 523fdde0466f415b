//! A zip file: a workbook, or the wrapping of one file.

use std::io::{Cursor, Read};

use tributary_csv::archive::is_of_a_person;
use zip::ZipArchive;
use zip::result::ZipError;

use super::{FileError, foreign, shown};
use crate::limits::WORKBOOK_BYTES_MAX;

/// Names that a message repeats.
const NAMES_SHOWN_MAX: usize = 3;
/// Parts by which other programs' documents are known.
const DOCUMENTS: [(&str, &str); 5] = [
    ("xl/workbook.bin", "a binary workbook (xlsb)"),
    ("META-INF/manifest.xml", "an OpenDocument file (ods)"),
    ("Index/Document.iwa", "a file of Apple Numbers"),
    ("word/document.xml", "a Word document"),
    ("ppt/presentation.xml", "a presentation"),
];

pub type Zip<'a> = ZipArchive<Cursor<&'a [u8]>>;

pub enum Content {
    Workbook,
    /// With its index in the zip.
    File(usize),
}

/// A zip is read from its end, so it is held in memory.
pub fn load(source: impl Read) -> Result<Vec<u8>, FileError> {
    let mut bytes = Vec::new();
    source.take(WORKBOOK_BYTES_MAX + 1).read_to_end(&mut bytes)?;
    if bytes.len() as u64 > WORKBOOK_BYTES_MAX {
        return Err(FileError::Whole(format!(
            "a workbook or zip has at most {WORKBOOK_BYTES_MAX} bytes; save it as CSV, or unpack it"
        )));
    }
    Ok(bytes)
}

pub fn open(bytes: &[u8]) -> Result<Zip<'_>, FileError> {
    ZipArchive::new(Cursor::new(bytes)).map_err(|error| {
        FileError::Whole(format!(
            "the file is no readable workbook or zip ({error}); export it again"
        ))
    })
}

/// Each with its index.
pub fn names(zip: &Zip<'_>) -> Vec<(usize, String)> {
    let names = zip.file_names().map(|name| name.unwrap_or("?".into()).replace('\\', "/"));
    names.enumerate().collect()
}

pub fn content(zip: &Zip<'_>) -> Result<Content, FileError> {
    let names = names(zip);
    let has = |part: &str| names.iter().any(|(_, name)| name.eq_ignore_ascii_case(part));
    if let Some((_, what)) = DOCUMENTS.iter().find(|(part, _)| has(part)) {
        return Err(foreign::refusal(what, foreign::SAVE));
    }
    if has("_rels/.rels") || has("xl/workbook.xml") {
        return Ok(Content::Workbook);
    }
    let files: Vec<_> = names.iter().filter(|(_, name)| is_of_a_person(name)).collect();
    match files[..] {
        [] => Err(FileError::Whole("the zip has no file".to_owned())),
        [(index, _)] => Ok(Content::File(*index)),
        _ => {
            let first: Vec<_> = files.iter().take(NAMES_SHOWN_MAX).map(|it| shown(&it.1)).collect();
            Err(FileError::Whole(format!(
                "the zip has {} files, among them {}; unpack it, and import each",
                files.len(),
                first.join(", ")
            )))
        }
    }
}

/// Its reader fails at the end if the checksum is wrong.
pub fn file<'a>(zip: &'a mut Zip<'_>, index: usize) -> Result<impl Read + 'a, FileError> {
    zip.by_index(index).map_err(|error| {
        FileError::Whole(match error {
            ZipError::UnsupportedArchive(ZipError::PASSWORD_REQUIRED) => {
                "the zip has a password; unpack it first".to_owned()
            }
            error => format!("the zip cannot be read ({error}); unpack it first"),
        })
    })
}
