//! Reads a file of payments and checks every row before anything is submitted.
//!
//! Columns, in any order: `reference,time,payer,payee,amount_minor,currency,kind`. The file may be
//! gzip-compressed (`.gz`).

use std::collections::HashMap;
use std::fs::File;
use std::io::{BufReader, Read};
use std::path::Path;

use csv::StringRecord;
use flate2::read::MultiGzDecoder;
use thiserror::Error;
use tributary_client::{AccountName, Amount, AssetCode};

use crate::quoting::Scanner;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RowKind {
    /// A customer pays a merchant.
    Payment,
    /// A merchant pays a customer back.
    Refund,
}

/// A valid row.
#[derive(Debug, Clone)]
pub struct Row {
    /// Line in the file; the header is line 1.
    pub line: u64,
    /// Unique in the file.
    pub reference: String,
    pub payer: AccountName,
    pub payee: AccountName,
    pub amount: Amount,
    pub currency: AssetCode,
    pub kind: RowKind,
}

impl Row {
    pub fn merchant(&self) -> &AccountName {
        match self.kind {
            RowKind::Payment => &self.payee,
            RowKind::Refund => &self.payer,
        }
    }

    pub fn customer(&self) -> &AccountName {
        match self.kind {
            RowKind::Payment => &self.payer,
            RowKind::Refund => &self.payee,
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("line {line}, column {column}: {reason}")]
pub struct BadRow {
    /// Line in the file; the header is line 1.
    pub line: u64,
    /// Its name, or its number if the header has no such column.
    pub column: String,
    /// The value and what is wrong with it.
    pub reason: String,
    /// The row as in the file.
    pub fields: Vec<String>,
}

/// Why no row of a file can be used.
#[derive(Debug, Error)]
pub enum FileError {
    #[error("cannot read {path}: {reason}")]
    Unreadable { path: String, reason: String },
    #[error("{0} is not gzip, though its name ends in .gz")]
    NotGzip(String),
    #[error("line 1: column {0} is missing")]
    MissingColumn(&'static str),
    #[error("line {line}: this quotation mark is never closed; nothing was submitted")]
    UnclosedQuote { line: u64 },
    /// A line is not CSV, or the compressed stream is damaged.
    #[error("line {line}: {reason}")]
    Malformed { line: u64, reason: String },
}

/// The content of a file. Valid and bad rows are in file order.
#[derive(Debug, Default)]
pub struct Rows {
    pub rows: Vec<Row>,
    pub bad: Vec<BadRow>,
    /// Columns of the header, for the file of bad rows.
    pub header: Vec<String>,
}

const COLUMNS: [&str; 7] =
    ["reference", "time", "payer", "payee", "amount_minor", "currency", "kind"];

/// Every gzip stream begins with these bytes (RFC 1952, section 2.3.1).
const GZIP_MAGIC: [u8; 2] = [0x1f, 0x8b];

const REFERENCE_BYTES_MAX: usize = 128;

/// Reads and checks a whole file. Bad rows are no error here.
pub fn read(path: &Path) -> Result<Rows, FileError> {
    let shown = path.display().to_string();
    let unreadable = |error: std::io::Error| FileError::Unreadable {
        path: shown.clone(),
        reason: error.to_string(),
    };
    let mut file = BufReader::new(File::open(path).map_err(unreadable)?);
    if path.extension().is_none_or(|extension| extension != "gz") {
        return parse(file);
    }
    let mut magic = [0; 2];
    let not_gzip = || FileError::NotGzip(shown.clone());
    file.read_exact(&mut magic).map_err(|_| not_gzip())?;
    if magic != GZIP_MAGIC {
        return Err(not_gzip());
    }
    // A file may consist of several gzip streams, one after the other.
    parse(MultiGzDecoder::new(magic.as_slice().chain(file)))
}

pub fn parse(source: impl Read) -> Result<Rows, FileError> {
    let mut builder = csv::ReaderBuilder::new();
    let mut reader = builder.flexible(true).has_headers(false).from_reader(Scanner::new(source));
    let mut header = StringRecord::new();
    read_row(&mut reader, &mut header)?;
    let mut positions = [0; COLUMNS.len()];
    for (position, column) in positions.iter_mut().zip(COLUMNS) {
        let found = header.iter().position(|name| name.trim() == column);
        *position = found.ok_or(FileError::MissingColumn(column))?;
    }
    let mut rows = Rows { header: header.iter().map(str::to_owned).collect(), ..Rows::default() };
    let mut checker = Checker::default();
    let mut record = StringRecord::new();
    while let Some(line) = read_row(&mut reader, &mut record)? {
        let field = |column: usize| record.get(positions[column]).unwrap_or("").trim();
        let checked = check_cells(&header, &record, positions[4]).and_then(|()| {
            checker.check(line, &field).map_err(|(column, why)| (column.to_owned(), why))
        });
        match checked {
            Ok(row) => rows.rows.push(row),
            Err((column, reason)) => rows.bad.push(BadRow {
                line,
                column,
                reason,
                fields: record.iter().map(str::to_owned).collect(),
            }),
        }
    }
    Ok(rows)
}

/// Reads the next row into `record`. Returns its first line; `None` at the end of the file.
fn read_row(
    reader: &mut csv::Reader<Scanner<impl Read>>,
    record: &mut StringRecord,
) -> Result<Option<u64>, FileError> {
    let read = reader.read_record(record);
    let line = reader.get_mut().next_row_line();
    if let Some(line) = reader.get_ref().unclosed() {
        return Err(FileError::UnclosedQuote { line });
    }
    let has_row = read.map_err(|error| {
        let reason = match error.kind() {
            csv::ErrorKind::Utf8 { .. } => "this is not UTF-8; save the file as that".to_owned(),
            _ => error.to_string(),
        };
        FileError::Malformed { line, reason }
    })?;
    if has_row && record.iter().any(contains_row) {
        return Err(FileError::UnclosedQuote { line });
    }
    Ok(has_row.then_some(line))
}

/// Whether a cell has swallowed a payment. That is valid CSV if a stray quotation mark meets
/// another one at the end of a later cell, such as `12"`.
fn contains_row(cell: &str) -> bool {
    cell.bytes().any(|byte| matches!(byte, b'\r' | b'\n'))
        && cell.split(',').count() >= COLUMNS.len()
        && cell.split([',', '\r', '\n']).any(|part| matches!(part.trim(), "payment" | "refund"))
}

/// Checks that no comma has moved cells into other columns. Empty cells beyond the header are
/// allowed. `amount` is the index of the amount's column.
fn check_cells(
    header: &StringRecord,
    record: &StringRecord,
    amount: usize,
) -> Result<(), (String, String)> {
    let (cells, columns) = (record.len(), header.len());
    let is_empty = |cell: &str| cell.trim().is_empty();
    if let Some(extra) = (columns..cells).find(|index| !is_empty(&record[*index])) {
        let reason = format!(
            "{cells} cells, the header has {columns} columns; write amounts without commas, and \
             other text with commas in quotation marks"
        );
        return Err(((extra + 1).to_string(), reason));
    }
    // `1,250` or `2,50` can also push out an empty last cell, or fill a column without a name.
    let has_room = cells > columns || header.get(amount + 1).is_some_and(is_empty);
    let is_rest = |cell: &&str| matches!(cell.len(), 2 | 3) && cell.parse::<Amount>().is_ok();
    match record.get(amount + 1).filter(|_| has_room).filter(is_rest) {
        Some(rest) => {
            let reason = format!(
                "{},{rest} may be one amount; write it without a comma, or name every column in \
                 the header",
                &record[amount]
            );
            Err(("amount_minor".to_owned(), reason))
        }
        None => Ok(()),
    }
}

/// Checks a row against the rows before it.
#[derive(Default)]
struct Checker {
    references: HashMap<String, u64>,
    /// For each name: whether it is a merchant, its currency, and the line where it first was.
    roles: HashMap<AccountName, (bool, AssetCode, u64)>,
}

impl Checker {
    fn check<'a>(
        &mut self,
        line: u64,
        field: &impl Fn(usize) -> &'a str,
    ) -> Result<Row, (&'static str, String)> {
        let reference = field(0);
        if reference.is_empty() || reference.len() > REFERENCE_BYTES_MAX {
            let reason = format!("{reference:?} must have 1 to {REFERENCE_BYTES_MAX} bytes");
            return Err(("reference", reason));
        }
        if let Some(first) = self.references.get(reference) {
            return Err(("reference", format!("{reference:?} was used on line {first} already")));
        }
        let name = |column: usize| {
            field(column)
                .parse::<AccountName>()
                .map_err(|error| (COLUMNS[column], error.to_string()))
        };
        let amount: Amount =
            field(4).parse().map_err(|error| ("amount_minor", format!("{error}")))?;
        if amount.is_zero() {
            return Err(("amount_minor", "0 is not a positive whole number".to_owned()));
        }
        let kind = match field(6) {
            "payment" => RowKind::Payment,
            "refund" => RowKind::Refund,
            other => return Err(("kind", format!("{other:?} is neither payment nor refund"))),
        };
        let row = Row {
            line,
            reference: reference.to_owned(),
            payer: name(2)?,
            payee: name(3)?,
            amount,
            currency: parse_currency(field(5)).map_err(|error| ("currency", error))?,
            kind,
        };
        self.check_role(&row)?;
        self.references.insert(row.reference.clone(), line);
        Ok(row)
    }

    /// In one file, a name is either a merchant or a customer, and has one currency.
    fn check_role(&mut self, row: &Row) -> Result<(), (&'static str, String)> {
        let (payer_is_merchant, payee_is_merchant) =
            (row.kind == RowKind::Refund, row.kind == RowKind::Payment);
        let roles =
            [("payer", row.payer, payer_is_merchant), ("payee", row.payee, payee_is_merchant)];
        for (column, name, is_merchant) in roles {
            let Some((was_merchant, currency, first)) = self.roles.get(&name) else { continue };
            if *was_merchant != is_merchant {
                let was = if *was_merchant { "merchant" } else { "customer" };
                return Err((column, format!("{name} is a {was} on line {first}")));
            }
            if *currency != row.currency {
                let reason =
                    format!("{} is not the {currency} of {name} on line {first}", row.currency);
                return Err(("currency", reason));
            }
        }
        for (_, name, is_merchant) in roles {
            self.roles.entry(name).or_insert((is_merchant, row.currency, row.line));
        }
        Ok(())
    }
}

/// A currency in any letter case.
pub fn parse_currency(text: &str) -> Result<AssetCode, String> {
    text.to_ascii_uppercase().parse().map_err(|error| format!("{error}"))
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;

    use flate2::Compression;
    use flate2::write::GzEncoder;

    use super::*;

    const HEADER: &str = "reference,time,payer,payee,amount_minor,currency,kind\n";

    fn bad(rows: &str) -> Vec<String> {
        let parsed = parse(format!("{HEADER}{rows}").as_bytes()).unwrap();
        parsed.bad.iter().map(|row| format!("{} {}", row.line, row.column)).collect()
    }

    #[test]
    fn good_rows_come_in_order_with_their_roles() {
        let file = format!("{HEADER}a-1,t,c1,m1,10,GBP,payment\na-2,t,m1,c1,4,GBP,refund\n");
        let parsed = parse(file.as_bytes()).unwrap();
        assert!(parsed.bad.is_empty());
        let merchants: Vec<_> = parsed.rows.iter().map(|row| row.merchant().to_string()).collect();
        assert_eq!(merchants, ["m1", "m1"]);
        assert_eq!(parsed.rows[1].line, 3);
    }

    #[test]
    fn bad_rows_are_named_by_line_and_column() {
        assert_eq!(bad("a,t,c1,m1,12.50,GBP,payment\n"), ["2 amount_minor"]);
        assert_eq!(bad("a,t,c1,m1,0,GBP,payment\n"), ["2 amount_minor"]);
        assert_eq!(bad("a,t,c1,m1,-5,GBP,payment\n"), ["2 amount_minor"]);
        assert_eq!(bad("a,t,c1,m1,5,£,payment\n"), ["2 currency"]);
        assert_eq!(bad("a,t,c1,m1,5,GBP,gift\n"), ["2 kind"]);
        assert_eq!(bad("a,t,c 1,m1,5,GBP,payment\n"), ["2 payer"]);
        assert_eq!(bad(",t,c1,m1,5,GBP,payment\n"), ["2 reference"]);
        assert_eq!(bad("a,t,c1\n"), ["2 amount_minor"]);
        let twice = "a,t,c1,m1,5,GBP,payment\na,t,c1,m1,5,GBP,payment\n";
        assert_eq!(bad(twice), ["3 reference"]);
        let both = "a,t,c1,m1,5,GBP,payment\nb,t,m1,m2,5,GBP,payment\n";
        assert_eq!(bad(both), ["3 payer"]);
        let currencies = "a,t,c1,m1,5,GBP,payment\nb,t,c1,m2,5,EUR,payment\n";
        assert_eq!(bad(currencies), ["3 currency"]);
    }

    #[test]
    fn a_comma_in_an_amount_makes_the_row_bad() {
        let split = "line 2, column amount_minor: 1,250 may be one amount";
        for (more_columns, wrong, good, expected) in [
            ("", "1,250", "9, ,", "line 2, column 8: 8 cells, the header has 7 columns"),
            (",,", "1,250", "9,thanks", split),
            (",note", "1,250,", "9,250", split),
        ] {
            let header = "reference,time,payer,payee,currency,kind,amount_minor";
            let rows = format!("a,t,c,m,GBP,payment,{wrong}\nb,t,c,m,gbp,payment,{good}\n");
            let parsed = parse(format!("{header}{more_columns}\n{rows}").as_bytes()).unwrap();
            assert!(parsed.bad[0].to_string().starts_with(expected), "{}", parsed.bad[0]);
            assert_eq!((parsed.bad.len(), parsed.rows[0].amount.get()), (1, 9));
        }
    }

    /// The lines of the rows of a file with these notes, or the line of its unclosed mark. The file
    /// has a byte order mark, and line 2 is blank.
    fn lines_with_notes(notes: [&str; 3], line_end: &str) -> Result<Vec<u64>, u64> {
        let rows = (0..).zip(notes).map(|(n, note)| format!("r{n},t,c,m,5,GBP,payment,{note}\n"));
        let file = format!("\u{feff}{},note\n\n{}", HEADER.trim(), rows.collect::<String>());
        match parse(file.replace('\n', line_end).as_bytes()) {
            Ok(parsed) => Ok(parsed.rows.iter().map(|row| row.line).collect()),
            Err(FileError::UnclosedQuote { line }) => Err(line),
            Err(other) => panic!("{other}"),
        }
    }

    #[test]
    fn no_quotation_mark_swallows_a_payment() {
        for end in ["\n", "\r\n", "\r"] {
            let lines = |notes| lines_with_notes(notes, end);
            assert_eq!(lines(["\"Best\" cake", "12\"", "\"a \"\"b\"\"\""]), Ok(vec![3, 4, 5]));
            assert_eq!(lines(["\"two,\nlines\"", "", ""]), Ok(vec![3, 5, 6]));
            assert_eq!(lines(["", "\"Best cake", ""]), Err(4));
            assert_eq!(lines(["", "", "\"Best cake"]), Err(5));
            assert_eq!(lines(["\"Best cake", "", "\"quoted\""]), Err(3));
            assert_eq!(lines(["\"Best cake", "12\"", ""]), Err(3));
        }
    }

    #[test]
    fn a_missing_column_is_named() {
        let error = parse("reference,time,payer,payee,currency,kind\n".as_bytes()).unwrap_err();
        assert_eq!(error.to_string(), "line 1: column amount_minor is missing");
    }

    #[test]
    fn a_compressed_file_is_read_to_its_end_or_refused() {
        let gzip = |text: &str| {
            let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
            encoder.write_all(text.as_bytes()).unwrap();
            encoder.finish().unwrap()
        };
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("rows.csv.gz");
        let rows = ["a,t,c1,m1,5,GBP,payment\n", "b,t,c1,m1,5,GBP,payment\n"];
        let first = gzip(&format!("{HEADER}{}", rows[0]));
        std::fs::write(&path, [first.clone(), gzip(rows[1])].concat()).unwrap();
        assert_eq!(read(&path).unwrap().rows.len(), 2);
        std::fs::write(&path, [first.as_slice(), rows[1].as_bytes()].concat()).unwrap();
        assert!(matches!(read(&path), Err(FileError::Malformed { .. })));
    }

    #[test]
    fn a_file_that_only_claims_to_be_gzip_is_refused() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("plain.csv.gz");
        std::fs::write(&path, HEADER).unwrap();
        assert!(matches!(read(&path), Err(FileError::NotGzip(_))));
    }
}
