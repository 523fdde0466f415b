//! Formats that are not read. They are named, so that nobody looks for a mistake in a header.

use quick_xml::Reader;
use quick_xml::events::Event;

use super::FileError;

pub const SAVE: &str = "save it as xlsx, or as CSV in UTF-8";
const UNPACK: &str = "unpack it first";
const ASK_BANK: &str = "ask the bank for camt.053 or CSV";
const ORDERS: &str = "it has orders to a bank, not bookings: import the bank's camt.053 instead";
/// Lines at the beginning of a text that tell its format.
const LINES_MAX: usize = 40;
const NACHA_RECORD_BYTES: usize = 94;
const TAR_SIGN_AT: usize = 257;

const BEGINNINGS: [(&[u8], &str, &str); 17] = [
    (b"\xd0\xcf\x11\xe0", "an old workbook (xls), or one with a password", SAVE),
    (b"%PDF-", "a PDF", "export CSV, xlsx or camt.053"),
    (b"\xff\xfe\0\0", "UTF-32", SAVE),
    (b"\0\0\xfe\xff", "UTF-32", SAVE),
    (b"\x1f\x8b", "gzip within gzip", UNPACK),
    (b"7z\xbc\xaf\x27\x1c", "a 7z archive", UNPACK),
    (b"Rar!\x1a\x07", "a RAR archive", UNPACK),
    (b"\xfd7zXZ\0", "xz", UNPACK),
    (b"\x28\xb5\x2f\xfd", "Zstandard", UNPACK),
    (b"BZh91AY&SY", "bzip2", UNPACK),
    (b"PAR1\x15", "Parquet", SAVE),
    (b"SQLite format 3\0", "an SQLite database", SAVE),
    (b"\x89PNG\r\n", "a picture (PNG)", "export CSV, xlsx or camt.053"),
    (b"\xff\xd8\xff", "a picture (JPEG)", "export CSV, xlsx or camt.053"),
    (b"{\\rtf", "RTF", SAVE),
    (b"-----BEGIN PGP MESSAGE", "an encrypted file (PGP)", "decrypt it first"),
    (b"version https://git-lfs", "a pointer of Git LFS", "fetch the file itself"),
];

/// The first element below `Document` of messages in ISO 20022.
const MESSAGES: [(&str, &str, &str); 7] = [
    ("CstmrCdtTrfInitn", "pain.001", ORDERS),
    ("CstmrPmtStsRpt", "pain.002", ASK_BANK),
    ("CstmrDrctDbtInitn", "pain.008", ORDERS),
    ("FIToFIPmtStsRpt", "pacs.002", ASK_BANK),
    ("FIToFICstmrDrctDbt", "pacs.003", ASK_BANK),
    ("PmtRtr", "pacs.004", ASK_BANK),
    ("FIToFICstmrCdtTrf", "pacs.008", ASK_BANK),
];

pub fn refusal(what: &str, way_out: &str) -> FileError {
    FileError::Whole(format!("this is {what}, which is not read; {way_out}"))
}

/// By the first bytes of a file.
pub fn binary(head: &[u8]) -> Option<FileError> {
    if head
        .get(TAR_SIGN_AT..)
        .is_some_and(|it| it.starts_with(b"ustar\0") || it.starts_with(b"ustar  \0"))
    {
        return Some(refusal("a tar archive", UNPACK));
    }
    let (_, what, way_out) = BEGINNINGS.iter().find(|(start, ..)| head.starts_with(start))?;
    Some(refusal(what, way_out))
}

/// By the beginning of a text.
pub fn text(head: &[u8]) -> Option<FileError> {
    let text = String::from_utf8_lossy(head);
    let text = text.trim_start_matches(|it: char| it.is_whitespace() || it.is_control());
    if text.starts_with("OFXHEADER") {
        return Some(refusal("OFX", ASK_BANK));
    }
    if text.starts_with('<') {
        return markup(text);
    }
    let lines = text.split(['\r', '\n']).filter(|line| !line.is_empty());
    let lines: Vec<_> = lines.take(LINES_MAX).collect();
    let (first, has) =
        (*lines.first()?, |start: &str| lines.iter().any(|it| it.starts_with(start)));
    let has_tag = |tag: &str| has(tag) || first.contains(&format!("@@{tag}"));
    let begins_with_digits =
        |count| first.bytes().take(count).filter(u8::is_ascii_digit).count() == count;
    let is_json = text.strip_prefix('[').unwrap_or(text).trim_start().strip_prefix('{');
    let (what, way_out) = match first.len() {
        _ if has_tag(":25:") && (has_tag(":34F:") || has_tag(":13D:")) => ("MT942", ASK_BANK),
        _ if has_tag(":25:")
            && ["60F", "60M", "61"].iter().any(|it| has_tag(&format!(":{it}:"))) =>
        {
            ("MT940", ASK_BANK)
        }
        _ if first.starts_with("{1:") || has(":20:") => ("a SWIFT MT message", ASK_BANK),
        _ if first.starts_with("01,") && (has("02,") || first.contains("/02,")) => {
            ("BAI2", ASK_BANK)
        }
        _ if first.starts_with('1') && first.get(34..40) == Some("094101") => ("NACHA", ASK_BANK),
        NACHA_RECORD_BYTES if first.starts_with("101") => ("NACHA", ASK_BANK),
        _ if first.starts_with("101") && has("5") && has("6") && !first.contains(',') => {
            ("NACHA", ASK_BANK)
        }
        _ if ["!Type:", "!Account", "!Option:"].iter().any(|it| first.starts_with(it)) => {
            ("QIF", ASK_BANK)
        }
        _ if first.starts_with("UNA:") || first.starts_with("UNB+") => ("EDIFACT", ASK_BANK),
        _ if first.starts_with("ISA*") => ("X12", ASK_BANK),
        _ if first.starts_with("VOL1") && has("HDR1") => ("Bacs Standard 18", ASK_BANK),
        _ if first.starts_with("0128A") => ("DTAUS", ASK_BANK),
        128 if first.starts_with("00000") && begins_with_digits(14) => ("CODA", ASK_BANK),
        120 if first.starts_with("01") && begins_with_digits(7) => ("CFONB 120", ASK_BANK),
        80 if first.starts_with("11") && begins_with_digits(32) => ("Norma 43", ASK_BANK),
        _ if is_json.is_some_and(|rest| rest.trim_start().starts_with('"')) => ("JSON", SAVE),
        _ => return None,
    };
    Some(refusal(what, way_out))
}

fn markup(text: &str) -> Option<FileError> {
    let (mut reader, mut is_markup) = (Reader::from_str(text), false);
    reader.config_mut().check_end_names = false;
    let mut message = None;
    while let Ok(event) = reader.read_event() {
        let start = match event {
            Event::Start(start) | Event::Empty(start) => start,
            Event::Eof => break,
            _ => continue,
        };
        let name = start.local_name().into_inner();
        if let Some((_, what, way_out)) = MESSAGES.iter().find(|(own, ..)| *own == name) {
            return Some(refusal(what, way_out));
        }
        match &*name.to_ascii_lowercase() {
            "ofx" => return Some(refusal("OFX", ASK_BANK)),
            "html" | "table" if !is_markup => return Some(refusal("a web page (HTML)", SAVE)),
            "workbook" => return Some(refusal("a workbook in the XML of 2003", SAVE)),
            "document" => message = message.or_else(|| message_of(&start)),
            _ => {}
        }
        is_markup = true;
    }
    match message {
        Some(name) => Some(refusal(&name, ASK_BANK)),
        None => is_markup.then(|| refusal("XML other than camt.052, .053 or .054", SAVE)),
    }
}

/// The name of an ISO 20022 message, from the namespace in its first tag.
fn message_of(tag: &str) -> Option<String> {
    let name = tag.split_once("iso:20022:tech:xsd:")?.1.get(.."camt.053".len())?;
    name.bytes().all(|it| it.is_ascii_alphanumeric() || it == b'.').then(|| name.to_owned())
}
