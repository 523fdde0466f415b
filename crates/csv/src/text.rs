//! Finds the encoding, the delimiter and the header from the first bytes of a file.

use std::io::{self, Chain, Cursor, Read};

use csv::StringRecord;
use encoding_rs::{Encoding, UTF_8, UTF_16BE, UTF_16LE};
use encoding_rs_io::{DecodeReaderBytes, DecodeReaderBytesBuilder};

use crate::rows::{Rows, builder, from_windows_1252};
use crate::{HEAD_BYTES, LINES_ABOVE_HEADER_MAX};

const DELIMITERS: [u8; 4] = *b",;\t|";
const OTHER_FORMATS: [(&[u8], &str); 6] = [
    (b"PK\x03\x04", "a workbook or a ZIP archive"),
    (b"\xd0\xcf\x11\xe0", "an old workbook (xls)"),
    (b"\x1f\x8b", "gzip"),
    (b"%PDF-", "a PDF"),
    (b"<", "XML or a web page"),
    (b"{", "JSON or RTF"),
];

type Peeked<R> = Chain<Cursor<Vec<u8>>, R>;
pub(crate) type Decoded<R> = Peeked<DecodeReaderBytes<Peeked<R>, Vec<u8>>>;

/// A file that is converted to UTF-8 if its encoding is known, and otherwise left as it is.
pub struct Text<R> {
    source: Decoded<R>,
    is_utf8: bool,
}

pub struct Header {
    pub start: Start,
    pub cells: StringRecord,
    /// The lines above it with their numbers, except for empty ones and `sep=`.
    pub above: Vec<(u32, StringRecord)>,
}

/// Where the rows begin, and what separates their cells.
#[derive(Clone, Copy)]
pub struct Start {
    pub line: u32,
    pub delimiter: u8,
    offset: usize,
}

impl Start {
    pub const TOP_WITH_COMMAS: Self = Self { line: 1, delimiter: b',', offset: 0 };
}

impl<R: Read> Text<R> {
    /// A byte order mark overrules the `stated` encoding.
    pub fn new(source: R, stated: Option<&'static Encoding>) -> io::Result<Self> {
        let source = peek(source)?;
        let head = source.get_ref().0.get_ref();
        let encoding = match (Encoding::for_bom(head), &head[..]) {
            (Some((marked, _)), _) => Some(marked),
            (None, _) if stated.is_some() => stated,
            (None, [1..=u8::MAX, 0, ..]) => Some(UTF_16LE),
            (None, [0, 1..=u8::MAX, ..]) => Some(UTF_16BE),
            (None, _) => None,
        };
        let mut decoder = DecodeReaderBytesBuilder::new();
        // UTF-8 passes unchanged, so that a wrong byte is reported with its line.
        decoder.encoding(encoding.filter(|it| *it != UTF_8)).utf8_passthru(true).strip_bom(true);
        Ok(Self { source: peek(decoder.build(source))?, is_utf8: encoding.is_some() })
    }

    /// Returns the first [`HEAD_BYTES`].
    pub fn head(&self) -> &[u8] {
        self.source.get_ref().0.get_ref()
    }

    /// Says what the file is instead of CSV. A title can begin like anything, so ask only if there
    /// is no header.
    pub fn other_format(&self) -> Option<String> {
        let head = self.head().trim_ascii_start();
        let (_, name) = OTHER_FORMATS.iter().find(|(start, _)| head.starts_with(start))?;
        Some(format!("this is {name}, and only CSV is read"))
    }

    /// Offers each of the first lines to `is_header`, once for each possible delimiter.
    pub fn find_header(
        &self,
        is_header: &mut dyn FnMut(u32, &StringRecord) -> bool,
    ) -> Option<Header> {
        let (head, mut delimiters) = (self.head(), DELIMITERS.to_vec());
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
                    if is_header(line, &cells) {
                        let cells_of = |&(line, text)| (line, first_record(text, delimiter));
                        let above = above.iter().map(cells_of).collect();
                        return Some(Header {
                            start: Start { line, delimiter, offset },
                            cells,
                            above,
                        });
                    }
                }
                above.push((line, text));
            }
            let end = if rest[text.len()..].starts_with(b"\r\n") { 2 } else { 1 };
            offset = head.len().min(offset + text.len() + end);
        }
        None
    }

    /// The first row is the header itself.
    pub fn rows(mut self, start: Start) -> Rows<R> {
        self.source.get_mut().0.set_position(start.offset as u64);
        Rows::new(self.source, start, self.is_utf8)
    }

    pub fn into_reader(self) -> impl Read {
        self.source
    }
}

/// An encoding by one of its usual names.
pub fn parse_encoding(name: &str) -> Result<&'static Encoding, String> {
    Encoding::for_label_no_replacement(name.as_bytes())
        .ok_or_else(|| "write a name such as utf-8, utf-16le or windows-1250".to_owned())
}

fn peek<R: Read>(mut source: R) -> io::Result<Peeked<R>> {
    let mut head = Vec::new();
    source.by_ref().take(HEAD_BYTES).read_to_end(&mut head)?;
    Ok(Cursor::new(head).chain(source))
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
