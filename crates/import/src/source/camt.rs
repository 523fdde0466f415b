//! A bank statement (ISO 20022 camt.053) as records: one for each transaction of an entry.

use std::collections::BTreeMap;
use std::io::{self, BufRead, BufReader, Read};

use csv::StringRecord;
use encoding_rs::Encoding;
use quick_xml::Reader;
use quick_xml::escape::resolve_predefined_entity;
use quick_xml::events::Event;

use super::header::Search;
use super::{FileError, Record, Sink};
use crate::limits::{CELL_BYTES_MAX, ROW_BYTES_MAX};
use crate::map::Map;
use crate::map::amount::{self, Mark};

pub const ROOT: &str = "BkToCstmrStmt";
const STATEMENT: &str = "/Document/BkToCstmrStmt/Stmt";
const ENTRY: &str = "/Ntry";
const TRANSACTION: &str = "/Ntry/NtryDtls/TxDtls";
const COLUMNS: [&str; 9] =
    ["account", "id", "date", "status", "reversal", "amount", "currency", "party", "party_account"];
/// The format has no amount with more decimals.
const DECIMALS_MAX: u8 = 5;
const PATH_BYTES_MAX: usize = 1_024;
const TRANSACTIONS_OF_ENTRY_MAX: usize = 100_000;

/// The paths below a statement, entry or transaction that are read. Versions differ in some.
const PATHS: [(&str, &[&str]); 13] = [
    ("id", &["/Id", "/AcctSvcrRef", "/Refs/AcctSvcrRef"]),
    ("sender_id", &["/Refs/TxId", "/Refs/InstrId", "/Refs/EndToEndId"]),
    ("account", &["/Acct/Id/IBAN", "/Acct/Id/Othr/Id"]),
    ("date", &["/BookgDt/Dt", "/BookgDt/DtTm"]),
    ("status", &["/Sts", "/Sts/Cd"]),
    ("reversal", &["/RvslInd"]),
    ("side", &["/CdtDbtInd"]),
    ("amount", &["/Amt", "/AmtDtls/TxAmt/Amt"]),
    ("currency", &["/Amt/@Ccy", "/AmtDtls/TxAmt/Amt/@Ccy"]),
    ("debtor", &["/RltdPties/Dbtr/Nm", "/RltdPties/Dbtr/Pty/Nm"]),
    ("creditor", &["/RltdPties/Cdtr/Nm", "/RltdPties/Cdtr/Pty/Nm"]),
    ("debtor_account", &["/RltdPties/DbtrAcct/Id/IBAN", "/RltdPties/DbtrAcct/Id/Othr/Id"]),
    ("creditor_account", &["/RltdPties/CdtrAcct/Id/IBAN", "/RltdPties/CdtrAcct/Id/Othr/Id"]),
];

#[derive(Default)]
struct Element {
    line: u32,
    values: BTreeMap<&'static str, String>,
}

#[derive(Default)]
struct Statement {
    own: Element,
    entries: u32,
    entry: Element,
    transactions: Vec<Element>,
}

pub fn read(source: impl Read, map: &Map, sink: &mut dyn Sink) -> Result<Vec<String>, FileError> {
    let header = StringRecord::from(COLUMNS.to_vec());
    if !Search::new(map).is_header(1, &header) {
        return Err(FileError::Whole("this is a bank statement: use --map camt.053".to_owned()));
    }
    sink.header(&header)?;
    let lines = Lines { source: BufReader::new(source), line: 1, event_bytes: 0 };
    let (mut reader, mut buffer) = (Reader::from_reader(lines), Vec::new());
    reader.config_mut().expand_empty_elements = true;
    let (mut path, mut text, mut statement) = (String::new(), String::new(), Statement::default());
    loop {
        buffer.clear();
        reader.get_mut().event_bytes = 0;
        let line = reader.get_ref().line;
        let wrong =
            |error: &dyn std::fmt::Display| FileError::at(line, format!("bad XML: {error}"));
        match reader.read_event_into(&mut buffer).map_err(|error| wrong(&error))? {
            Event::Start(start) => {
                path.extend(["/", start.local_name().into_inner()]);
                text.clear();
                statement.open(&path, line)?;
                if let Some(currency) = start.try_get_attribute("Ccy").map_err(|it| wrong(&it))? {
                    statement.set(&format!("{path}/@Ccy"), &currency.value);
                }
            }
            Event::End(_) => {
                statement.set(&path, std::mem::take(&mut text).trim());
                if path.strip_prefix(STATEMENT) == Some(ENTRY) {
                    statement.write_entry(sink)?;
                }
                path.truncate(path.rfind('/').unwrap_or(0));
            }
            Event::Text(part) => text.push_str(&part.xml10_content()),
            Event::CData(part) => text.push_str(&part.xml10_content()),
            Event::GeneralRef(name) => match name.resolve_char_ref().map_err(|it| wrong(&it))? {
                Some(character) => text.push(character),
                None => text.push_str(
                    resolve_predefined_entity(&name).ok_or_else(|| wrong(&"an unknown entity"))?,
                ),
            },
            Event::Eof if path.is_empty() => break,
            Event::Eof => return Err(wrong(&"the file ends within an element")),
            _ => {}
        }
        if text.len() > CELL_BYTES_MAX || path.len() > PATH_BYTES_MAX {
            return Err(wrong(&"an element is too long or too deep"));
        }
    }
    match statement.own.line {
        0 => Err(FileError::Whole(format!("the file has no element {STATEMENT}"))),
        _ => Ok(Vec::new()),
    }
}

/// The encoding in the first line of an XML file that can be read as ASCII.
pub fn declared_encoding(head: &[u8]) -> Option<&'static Encoding> {
    let first = head.split_inclusive(|byte| *byte == b'>').next()?;
    let Ok(Event::Decl(declaration)) = Reader::from_reader(first).read_event() else { return None };
    let name = declaration.encoding()?.ok()?;
    Encoding::for_label(name.as_bytes()).filter(|encoding| encoding.is_ascii_compatible())
}

impl Element {
    fn get(&self, name: &str) -> Option<&str> {
        self.values.get(name).map(String::as_str)
    }

    /// The amount in the smallest unit of the format, below zero for a debit.
    fn signed(&self, entry: &Self) -> Option<i128> {
        let size = amount::decimal(self.get("amount")?, Some(Mark::Point), DECIMALS_MAX).ok()?;
        Some(if self.get("side").or(entry.get("side"))? == "DBIT" { -size } else { size })
    }
}

impl Statement {
    fn open(&mut self, path: &str, line: u32) -> Result<(), FileError> {
        let element = Element { line, values: BTreeMap::new() };
        match path.strip_prefix(STATEMENT) {
            Some("") => *self = Self { own: element, ..Self::default() },
            Some(ENTRY) => {
                (self.entry, self.entries) = (element, self.entries + 1);
                self.transactions.clear();
            }
            Some(TRANSACTION) if self.transactions.len() == TRANSACTIONS_OF_ENTRY_MAX => {
                let reason =
                    format!("an entry has at most {TRANSACTIONS_OF_ENTRY_MAX} transactions");
                return Err(FileError::at(line, reason));
            }
            Some(TRANSACTION) => self.transactions.push(element),
            _ => {}
        }
        Ok(())
    }

    /// The first value of each name stays.
    fn set(&mut self, path: &str, value: &str) {
        let Some(path) = path.strip_prefix(STATEMENT) else { return };
        let (element, path) = match (path.strip_prefix(TRANSACTION), self.transactions.last_mut()) {
            (Some(path), Some(transaction)) => (transaction, path),
            _ => match path.strip_prefix(ENTRY) {
                Some(path) => (&mut self.entry, path),
                None => (&mut self.own, path),
            },
        };
        if let Some((name, _)) = PATHS.iter().find(|(_, paths)| paths.contains(&path))
            && !matches!(value, "" | "NOTPROVIDED" | "NONREF")
        {
            element.values.entry(name).or_insert_with(|| value.to_owned());
        }
    }

    fn write_entry(&mut self, sink: &mut dyn Sink) -> Result<(), FileError> {
        if self.transactions.is_empty() {
            self.transactions.push(Element { line: self.entry.line, values: BTreeMap::new() });
        }
        let (entry, is_batch) = (&self.entry, self.transactions.len() > 1);
        let parts = self.transactions.iter().map(|it| it.signed(entry)).sum::<Option<i128>>();
        let defect = match entry.get("side") {
            Some("CRDT" | "DBIT") if !is_batch || parts == entry.signed(entry) => None,
            Some("CRDT" | "DBIT") => Some("the transactions do not add up to their entry"),
            _ => Some("the entry is neither a credit nor a debit"),
        };
        for (number, transaction) in (1..).zip(&self.transactions) {
            // A single transaction may state its amount before charges, or in another currency.
            let booked = if is_batch { transaction } else { entry };
            let is_debit = booked.get("side").or(entry.get("side")) == Some("DBIT");
            let is_reversal = matches!(entry.get("reversal"), Some("true" | "1"));
            let mut sides = [["debtor", "debtor_account"], ["creditor", "creditor_account"]];
            if is_debit != is_reversal {
                sides.reverse();
            }
            // Some banks name the parties of a reversal as in the original, others swap them.
            let own = self.own.get("account");
            let party = sides
                .iter()
                .map(|side| side.map(|it| transaction.get(it)))
                .find(|it| *it != [None, None] && (it[1] != own || own.is_none()));
            let [party, party_account] = party.unwrap_or_default();
            let sign = if is_debit { "-" } else { "" };
            let amount = booked.get("amount").map(|amount| format!("{sign}{amount}"));
            let id = self.id_of(transaction, number, sign);
            let reversal = Some(if is_reversal { "true" } else { "false" });
            let (date, status) = (entry.get("date"), entry.get("status"));
            let (amount, currency) = (amount.as_deref(), booked.get("currency"));
            let cells =
                [own, Some(&*id), date, status, reversal, amount, currency, party, party_account];
            let cells = cells.iter().map(|cell| cell.unwrap_or("")).collect();
            sink.record(&Record { line: booked.line, cells: &cells, defect })?;
        }
        Ok(())
    }

    /// What identifies a transaction within its account, in another statement too if possible.
    fn id_of(&self, transaction: &Element, number: usize, sign: &str) -> String {
        let date = self.entry.get("date").unwrap_or("");
        let day = date.get(..10).unwrap_or(date);
        match (self.entry.get("id"), transaction.get("id").or(transaction.get("sender_id"))) {
            (Some(entry), _) => format!("{day}/{sign}{entry}/{number}"),
            (None, Some(own)) => format!("{day}/{sign}{own}"),
            (None, None) => {
                format!("{day}/{}/{}/{number}", self.own.get("id").unwrap_or(""), self.entries)
            }
        }
    }
}

/// Counts the lines that the XML reader has consumed, and limits the bytes of one event.
struct Lines<R> {
    source: BufReader<R>,
    line: u32,
    event_bytes: usize,
}

impl<R: Read> Read for Lines<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.fill_buf()?.read(buffer)?;
        self.consume(count);
        Ok(count)
    }
}

impl<R: Read> BufRead for Lines<R> {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        if self.event_bytes > ROW_BYTES_MAX {
            return Err(io::Error::other(format!("a part has more than {ROW_BYTES_MAX} bytes")));
        }
        self.source.fill_buf()
    }

    fn consume(&mut self, count: usize) {
        let ends = self.source.buffer()[..count].iter().filter(|byte| **byte == b'\n');
        self.line = ends.fold(self.line, |line, _| line.saturating_add(1));
        self.event_bytes += count;
        self.source.consume(count);
    }
}
