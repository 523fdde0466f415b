//! Works out the former readings of a record, by the same map as its row.

use csv::StringRecord;
use tributary_client::{AccountName, Amount, AssetCode};

use super::{Checker, sides};
use crate::limits::{ACCOUNTS_MAX, REFERENCE_BYTES_MAX};
use crate::map::reading::Reading;
use crate::map::timeline::Timeline;
use crate::names::account_of;
use crate::rows::{Origin, Party, Row, RowKind, Span, unpadded};
use crate::source::{Extras, FileError};

/// A payment, before it is compared with others.
#[derive(Clone)]
struct Read {
    row: Row,
    reference: String,
    /// The customer, then the merchant.
    parties: [Party; 2],
}

impl Checker<'_> {
    /// For the record that was checked last.
    pub(super) fn add_formers(
        &mut self,
        (line, cells): (u32, &StringRecord),
        extras: &Extras<'_>,
    ) -> Result<(), FileError> {
        let row = self.rows.rows.last().filter(|row| row.record == self.records).copied();
        let ignored = self.rows.ignored.last().filter(|row| row.record == self.records);
        let released = extras.released.and_then(|cells| self.released(line, cells));
        // The payment of a booking has an identity now, so it always differs.
        let is_other = |read: &Read| {
            extras.booking.is_some() || !row.is_some_and(|it| self.is_read_as(&it, read))
        };
        let (origin, reads) =
            match (released.filter(is_other), row, ignored.and_then(|it| it.amount)) {
                (Some(read), ..) => (Origin::Released, vec![read]),
                _ if extras.booking.is_some() => return Ok(()),
                (None, Some(row), _) => (Origin::Unpadded, self.without_zeros(row)),
                (None, None, Some((amount, currency))) if amount != 0 => {
                    let kind = if amount > 0 { RowKind::Payment } else { RowKind::Refund };
                    let reference = self.map.reference.value(cells, currency.as_str());
                    let size = Amount::new(amount.unsigned_abs());
                    let read = self.read_as((line, cells), &reference, (kind, size, currency));
                    (Origin::Ignored, Vec::from_iter(read))
                }
                _ => return Ok(()),
            };
        for Read { row, reference, parties } in reads {
            self.rows.formers.add(origin, row, &reference, parties);
        }
        if self.rows.formers.party_count() > ACCOUNTS_MAX {
            let reason = format!("a file has at most {ACCOUNTS_MAX} accounts; divide it");
            return Err(FileError::at(line, reason));
        }
        Ok(())
    }

    /// `None` if a released program would not have paid these cells.
    fn released(&self, line: u32, cells: &StringRecord) -> Option<Read> {
        let map = &self.map_without_time;
        let reading = map.read((line, cells), self.assets, &mut Timeline::default());
        let Ok(Reading::Row(booking)) = reading else { return None };
        let reference = map.reference_of(&booking, cells).ok()?;
        self.read_as((line, cells), &reference, (booking.kind, booking.amount, booking.asset.code))
    }

    fn read_as(
        &self,
        (line, cells): (u32, &StringRecord),
        reference: &str,
        (kind, amount, currency): (RowKind, Amount, AssetCode),
    ) -> Option<Read> {
        let [customer, merchant] = sides(&self.map, kind).map(|(field, _)| field);
        let [customer, merchant] =
            [(customer, false), (merchant, true)].map(|(field, is_merchant)| {
                let (name, display) = account_of(&field.value(cells, currency.as_str())).ok()?;
                Some(Party {
                    name,
                    display_name: display.map(Into::into),
                    currency,
                    is_merchant,
                    line,
                })
            });
        let (record, span) = (self.records, Span { start: 0, length: 0 });
        let row = Row { amount, line, record, customer: 0, merchant: 0, reference: span, kind };
        let parties = [customer?, merchant?];
        let is_valid = (1..=REFERENCE_BYTES_MAX).contains(&reference.len());
        is_valid.then(|| Read { row, reference: reference.to_owned(), parties })
    }

    fn parties_of(&self, row: &Row) -> [&Party; 2] {
        [row.customer, row.merchant].map(|at| &self.rows.parties[at as usize])
    }

    fn is_read_as(&self, row: &Row, read: &Read) -> bool {
        (self.rows.reference(row), row.kind, row.amount)
            == (&read.reference, read.row.kind, read.row.amount)
            && self.parties_of(row).map(|it| it.name) == read.parties.each_ref().map(|it| it.name)
    }

    /// The row without the zeros before its reference, and also without those before its names.
    fn without_zeros(&self, row: Row) -> Vec<Read> {
        let own = self.rows.reference(&row);
        let reference = unpadded(own);
        let names: [Option<AccountName>; 2] =
            self.parties_of(&row).map(|it| unpadded(it.name.as_str())?.parse().ok());
        if reference.is_none() && names.iter().all(Option::is_none) {
            return Vec::new();
        }
        let (is_padded, reference) =
            (reference.is_some(), reference.unwrap_or_else(|| own.to_owned()));
        let first = Read { row, reference, parties: self.parties_of(&row).map(Party::clone) };
        let second = names.iter().any(Option::is_some).then(|| {
            let mut second = first.clone();
            for (party, name) in second.parties.iter_mut().zip(names) {
                party.name = name.unwrap_or(party.name);
            }
            second
        });
        is_padded.then_some(first).into_iter().chain(second).collect()
    }
}
