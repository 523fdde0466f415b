//! A bank's statement, report or notification (ISO 20022 camt.053, .052 and .054) as records: one
//! for each transaction of an entry.

mod amounts;
mod element;
mod entry;

use std::io::Read;

use csv::StringRecord;
use tributary_csv::xml::{self, Step};

use self::element::Element;
use self::entry::{COLUMNS, Entry, Seen};
use super::header::Search;
use super::{FileError, Sink};
use crate::bookings::identity::Form;
use crate::map::Map;

/// The message of each form, and the element that has the entries of one account.
const FORMS: [(&str, &str, Form); 3] = [
    ("BkToCstmrStmt", "Stmt", Form::Statement),
    ("BkToCstmrAcctRpt", "Rpt", Form::Report),
    ("BkToCstmrDbtCdtNtfctn", "Ntfctn", Form::Notification),
];
const ENTRY: &str = "/Ntry";
const TRANSACTION: &str = "/Ntry/NtryDtls/TxDtls";
const TRANSACTIONS_OF_ENTRY_MAX: usize = 100_000;

/// Where the reading is.
#[derive(Default)]
struct Place {
    /// The form of the statement that is open, and the length of its path.
    open: Option<(Form, usize)>,
    statements: u32,
    entries: u32,
    statement: Element,
    entry: Element,
    transactions: Vec<Element>,
    /// Of the element that began last.
    currency: Option<String>,
    seen: Seen,
}

pub fn is_statement(head: &[u8]) -> bool {
    let has = |name: &str| head.windows(name.len()).any(|it| it == name.as_bytes());
    head.trim_ascii_start().starts_with(b"<") && FORMS.iter().any(|(message, ..)| has(message))
}

pub fn read(source: impl Read, map: &Map, sink: &mut dyn Sink) -> Result<Vec<String>, FileError> {
    let header = StringRecord::from(COLUMNS.to_vec());
    if !Search::new(map).is_header(1, &header) {
        return Err(FileError::Whole("this is a bank statement: use --map camt.053".to_owned()));
    }
    sink.header(&header)?;
    let mut place = Place::default();
    xml::walk::<FileError>(source, &mut |step| match step {
        Step::Start { path, line, tag } => {
            place.currency = xml::attribute(tag, line, "Ccy")?;
            place.begin(path, line)
        }
        Step::End { path, text } => place.end(path, text, sink),
    })?;
    match place.statements {
        0 => Err(FileError::Whole("the file has no element Stmt, Rpt or Ntfctn".to_owned())),
        _ => Ok(Vec::new()),
    }
}

/// The form of the statement that has this path. Some banks put an envelope around the document.
fn form_of(path: &str) -> Option<Form> {
    let mut names = path.rsplit('/');
    let (own, outer) = (names.next()?, names.next()?);
    FORMS.iter().find(|it| (it.0, it.1) == (outer, own)).map(|it| it.2)
}

impl Place {
    fn begin(&mut self, path: &str, line: u32) -> Result<(), FileError> {
        let Some((_, start)) = self.open else {
            if let Some(form) = form_of(path) {
                (self.open, self.statement) = (Some((form, path.len())), Element::at(line));
                (self.statements, self.entries) = (self.statements + 1, 0);
            }
            return Ok(());
        };
        match &path[start..] {
            ENTRY => {
                (self.entry, self.entries) = (Element::at(line), self.entries + 1);
                self.transactions.clear();
            }
            TRANSACTION if self.transactions.len() == TRANSACTIONS_OF_ENTRY_MAX => {
                let reason =
                    format!("an entry has at most {TRANSACTIONS_OF_ENTRY_MAX} transactions");
                return Err(FileError::at(line, reason));
            }
            TRANSACTION => self.transactions.push(Element::at(line)),
            _ => {}
        }
        Ok(())
    }

    fn end(&mut self, path: &str, text: &str, sink: &mut dyn Sink) -> Result<(), FileError> {
        let Some((form, start)) = self.open else { return Ok(()) };
        let (path, currency) = (&path[start..], self.currency.take());
        match (
            path.strip_prefix(TRANSACTION),
            self.transactions.last_mut(),
            path.strip_prefix(ENTRY),
        ) {
            _ if path.is_empty() => self.open = None,
            (_, _, Some("")) => return self.write_entry(form, sink),
            (Some(path), Some(transaction), _) => transaction.set(path, text, currency),
            (_, _, Some(path)) => self.entry.set(path, text, currency),
            _ => self.statement.set(path, text, currency),
        }
        Ok(())
    }

    fn write_entry(&mut self, form: Form, sink: &mut dyn Sink) -> Result<(), FileError> {
        if self.transactions.is_empty() {
            self.transactions.push(Element::at(self.entry.line));
        }
        let entry = Entry {
            form,
            numbers: (self.statements, self.entries),
            statement: &self.statement,
            own: &self.entry,
            transactions: &self.transactions,
        };
        entry.write(&mut self.seen, sink)
    }
}
