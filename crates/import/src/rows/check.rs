//! Makes a row of each record, by the map, and checks it against the rows before it.

mod former;

use std::collections::HashMap;

use csv::StringRecord;
use tributary_client::{AccountName, AssetEntry};

use super::{BadRow, Columns, IgnoredRow, Party, Row, RowKind, Rows, Span, skipped};
use crate::limits::{ACCOUNTS_MAX, REFERENCE_BYTES_MAX, ROWS_MAX};
use crate::map::Map;
use crate::map::field::Field;
use crate::map::reading::{Booking, Fault, Reading, cut, fault};
use crate::map::timeline::Timeline;
use crate::names::{account_of, display_name};
use crate::source::{Extras, FileError, Record, Sink, shown, trimmed};

/// The account by which money enters and leaves.
const ISSUER: &str = "issuer";
const SPREADSHEET_ERRORS: [&str; 8] =
    ["#N/A", "#REF!", "#NAME?", "#VALUE!", "#DIV/0!", "#NUM!", "#NULL!", "#SPILL!"];

pub struct Checker<'a> {
    map: Map,
    /// For former readings, whose time does not matter.
    map_without_time: Map,
    assets: &'a [AssetEntry],
    header: StringRecord,
    /// Whether this is a file of bad rows, which has apostrophes before formulas.
    is_of_bad_rows: bool,
    records: u32,
    rows: Rows,
    parties: HashMap<AccountName, u32>,
    timeline: Timeline,
}

impl Sink for Checker<'_> {
    fn header(&mut self, cells: &StringRecord) -> Result<(), FileError> {
        self.map.bind(cells);
        self.map_without_time = self.map.clone();
        self.map_without_time.time = Field::default();
        self.header = cells.clone();
        self.is_of_bad_rows = skipped::is_own_header(cells);
        Ok(())
    }

    fn record(&mut self, record: &Record<'_>) -> Result<(), FileError> {
        self.record_with(record, &Extras::default())
    }

    fn record_with(&mut self, record: &Record<'_>, extras: &Extras<'_>) -> Result<(), FileError> {
        if self.records as usize == ROWS_MAX {
            let reason = format!("a file has at most {ROWS_MAX} rows; divide it");
            return Err(FileError::at(record.line, reason));
        }
        self.records += 1;
        let restored = self.is_of_bad_rows.then(|| skipped::restore(record.cells));
        let (line, cells) = (record.line, restored.as_ref().unwrap_or(record.cells));
        let checked = match record.defect {
            Some(defect) => Err(fault(self.map.amount_field(), cells, defect.to_owned())),
            None => self.check_cells(cells).and_then(|()| self.take(line, cells)),
        };
        self.rows.bookings.extend(extras.booking);
        self.add_formers((line, cells), extras)?;
        match checked {
            Ok(()) => Ok(()),
            Err(Fault::File(reason)) => Err(FileError::at(line, reason)),
            Err(Fault::Row(column, reason)) => {
                let reference = cut(&self.map.reference.value(cells, "")).to_owned();
                self.rows.add_bad(BadRow { line, record: self.records, reference, column, reason })
            }
        }
    }
}

impl<'a> Checker<'a> {
    pub fn new(map: Map, assets: &'a [AssetEntry]) -> Self {
        let (header, rows, parties, timeline) = Default::default();
        let map_without_time = map.clone();
        Self {
            map,
            map_without_time,
            assets,
            header,
            is_of_bad_rows: false,
            records: 0,
            rows,
            parties,
            timeline,
        }
    }

    pub fn finish(self, notes: Vec<String>) -> Rows {
        let Self { map, mut rows, timeline, .. } = self;
        let dates = timeline.finish(&map);
        if dates.is_newest_first {
            rows.reverse();
        }
        (rows.period, rows.unique_since) = (dates.period, dates.unique_since);
        rows.notes = notes.into_iter().chain(map.note()).chain(dates.notes).collect();
        rows.reasons = map.reasons();
        let name = |field: &Field| field.column_name(&StringRecord::new()).to_owned();
        let [payment, refund] = [RowKind::Payment, RowKind::Refund].map(|it| sides(&map, it));
        rows.columns = Columns {
            // The reference of a booking begins with its account, which is never to be corrected.
            reference: match map.reference.columns().last().filter(|_| !rows.bookings.is_empty()) {
                Some(column) => column.name.clone(),
                None => name(&map.reference),
            },
            refund_of: name(&map.refund_of),
            customer: [name(payment[0].0), name(refund[0].0)],
            merchant: [name(payment[1].0), name(refund[1].0)],
        };
        rows
    }

    /// Checks that no cell has moved into another column. Empty cells beyond the header are allowed.
    fn check_cells(&self, cells: &StringRecord) -> Result<(), Fault> {
        let (count, columns) = (cells.len(), self.header.len());
        let is_empty = |cell: &str| trimmed(cell).is_empty();
        let counts = || format!("{count} cells, the header has {columns} columns");
        if let Some(extra) = (columns..count).find(|index| !is_empty(&cells[*index])) {
            let way_out =
                "write amounts without commas, and other text with commas in quotation marks";
            return Err(Fault::Row((extra + 1).to_string(), format!("{}; {way_out}", counts())));
        }
        if let Some(lacking) = (count..columns).find(|index| !is_empty(&self.header[*index])) {
            let column = cut(trimmed(&self.header[lacking])).escape_debug().to_string();
            return Err(Fault::Row(column, format!("the row ends before it: {}", counts())));
        }
        // `1,250` or `2,50` can also push out an empty last cell, or fill a column without a name.
        let is_rest =
            |cell: &&str| matches!(cell.len(), 2 | 3) && cell.bytes().all(|it| it.is_ascii_digit());
        let is_decimal_rest =
            |cell: &&str| cell.split_once('.').is_some_and(|(it, _)| it.len() == 3 && is_rest(&it));
        for column in self.map.amount_field().columns() {
            let Some(at) = column.index else { continue };
            let has_room = count > columns || self.header.get(at + 1).is_some_and(is_empty);
            let next = cells.get(at + 1).filter(|_| has_room);
            if let Some(rest) = next.filter(|it| is_rest(it) || is_decimal_rest(it)) {
                let reason = format!(
                    "{},{} may be one amount; write it without a comma, or name every column in the \
                     header",
                    cut(&cells[at]).escape_debug(),
                    cut(rest).escape_debug()
                );
                return Err(Fault::Row(column.name.clone(), reason));
            }
        }
        Ok(())
    }

    fn take(&mut self, line: u32, cells: &StringRecord) -> Result<(), Fault> {
        let (map, record) = (&self.map, self.records);
        let booking = match map.read((line, cells), self.assets, &mut self.timeline)? {
            Reading::Row(booking) => booking,
            Reading::Ignored(reason, amount) => {
                let reference = map.reference.value(cells, "");
                let reference = Span::push(&mut self.rows.ignored_references, cut(&reference));
                let amount = amount.map(|(minor, asset)| (minor, asset.code));
                self.rows.ignored.push(IgnoredRow { line, record, reference, reason, amount });
                return Ok(());
            }
        };
        let Booking { kind, amount, asset, .. } = booking;
        let reference = map.reference_of(&booking, cells)?;
        self.check_reference(&reference).map_err(|it| fault(&map.reference, cells, it))?;
        let refunded = map.refund_of.value(cells, asset.code.as_str());
        if !refunded.is_empty() && kind == RowKind::Payment {
            return Err(fault(&map.refund_of, cells, "only a refund names a payment".to_owned()));
        }
        let [customer, merchant] = sides(map, kind);
        let customer = self.party(customer, cells, (false, asset, line))?;
        let (field, merchant) = (merchant.0, self.party(merchant, cells, (true, asset, line))?);
        if customer.1.name == merchant.1.name {
            return Err(fault(field, cells, format!("{} pays itself", customer.1.shown())));
        }
        if self.rows.parties.len() + 2 > ACCOUNTS_MAX {
            return Err(Fault::File(format!(
                "a file has at most {ACCOUNTS_MAX} accounts; divide it"
            )));
        }

        let [customer, merchant] = [customer, merchant].map(|(known, party)| {
            known.unwrap_or_else(|| {
                let index = u32::try_from(self.parties.len()).expect("the accounts are limited");
                self.parties.insert(party.name, index);
                self.rows.parties.push(party);
                index
            })
        });
        if !refunded.is_empty() {
            self.rows.refunded.insert(record, cut(&refunded).to_owned());
        }
        self.timeline.add(&booking);
        let reference = Span::push(&mut self.rows.references, &reference);
        self.rows.add(Row { amount, line, record, customer, merchant, reference, kind });
        Ok(())
    }

    fn check_reference(&self, reference: &str) -> Result<(), String> {
        if reference.is_empty() || reference.len() > REFERENCE_BYTES_MAX {
            return Err(format!("{} must have 1 to {REFERENCE_BYTES_MAX} bytes", shown(reference)));
        }
        check_undamaged(reference)?;
        match self.rows.find(reference).map(|first| self.rows.rows[first].line) {
            Some(line) => Err(format!("{} was used on line {line} already", shown(reference))),
            None => Ok(()),
        }
    }

    /// The party, with its index if the file had it before. A name is either a merchant or a
    /// customer, and has one currency.
    fn party(
        &self,
        (field, name_field): (&Field, &Field),
        cells: &StringRecord,
        (is_merchant, asset, line): (bool, &AssetEntry, u32),
    ) -> Result<(Option<u32>, Party), Fault> {
        let (currency, wrong) = (asset.code, |reason| fault(field, cells, reason));
        let text = field.value(cells, currency.as_str());
        let (name, display) =
            check_undamaged(&text).and_then(|()| account_of(&text)).map_err(wrong)?;
        let display_name = match name_field.value(cells, currency.as_str()) {
            own if own.is_empty() => display,
            own => Some(display_name(&own).map_err(|it| fault(name_field, cells, it))?),
        };
        let party =
            Party { name, display_name: display_name.map(Into::into), currency, is_merchant, line };
        let index = self.parties.get(&name).copied();
        match index.map(|index| &self.rows.parties[index as usize]) {
            None if name.as_str() == ISSUER => Err(wrong(format!(
                "{ISSUER} stands for the account by which money enters; choose another name"
            ))),
            Some(known) if known.is_merchant != is_merchant => {
                let was = if known.is_merchant { "merchant" } else { "customer" };
                Err(wrong(format!("{} is a {was} on line {}", party.shown(), known.line)))
            }
            Some(Party { currency: other, line, .. }) if *other != currency => {
                let reason =
                    format!("{currency} is not the {other} of {} on line {line}", party.shown());
                Err(fault(&self.map.currency, cells, reason))
            }
            _ => Ok((index, party)),
        }
    }
}

/// The fields of the account and of its display name: the customer's, then the merchant's.
fn sides(map: &Map, kind: RowKind) -> [(&Field, &Field); 2] {
    let (payer, payee) = ((&map.payer, &map.payer_name), (&map.payee, &map.payee_name));
    match kind {
        _ if map.customer.is_set() => {
            [(&map.customer, &map.customer_name), (&map.merchant, &map.merchant_name)]
        }
        RowKind::Payment => [payer, payee],
        RowKind::Refund => [payee, payer],
    }
}

/// Refuses what a spreadsheet or a wrong encoding has made of a name or reference. It would pass
/// for a new one.
fn check_undamaged(text: &str) -> Result<(), String> {
    let is_rounded = || {
        let Some((digits, exponent)) = text.rsplit_once("E+") else { return false };
        let digits = digits.rsplit('/').next().unwrap_or(digits).replace(',', ".");
        digits.parse::<f64>().is_ok() && exponent.parse::<u8>().is_ok()
    };
    if text.bytes().all(|byte| byte.is_ascii() && !b"\0\"#+".contains(&byte)) {
        return Ok(());
    }
    let why = if text.contains(['\0', char::REPLACEMENT_CHARACTER]) {
        "has a damaged character; export the file again, or see --encoding"
    } else if text.ends_with('"') && (text.starts_with('"') || text.starts_with("=\"")) {
        "is still in quotation marks; delete what stands between the delimiter and them"
    } else if SPREADSHEET_ERRORS.contains(&text) {
        "is the error of a formula"
    } else if is_rounded() {
        "is a number that a spreadsheet has rounded; export the column as text"
    } else {
        return Ok(());
    };
    Err(format!("{} {why}", shown(text)))
}
