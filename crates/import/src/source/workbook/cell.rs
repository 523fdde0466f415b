//! The text of a cell.

use calamine::{DataRef, ExcelDateTime};
use csv::StringRecord;

use super::format;
use crate::map::Map;

/// A spreadsheet keeps 15 digits of a number. A larger one may have lost its last ones.
const EXACT_MAX: f64 = 1e15;
const DAY_SECONDS: f64 = 86_400.0;

/// What a column is to the map.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Role {
    /// It is in a reference or a name, so a number counts as it is shown.
    Name,
    /// A number counts by its value, however it is shown.
    Amount,
    Other,
}

/// How the cells of one sheet are written.
#[derive(Default)]
pub struct Writer {
    has_comma: bool,
    /// Whether the map takes its time from several columns.
    has_date_apart: bool,
    /// By column.
    roles: Vec<Role>,
}

impl Writer {
    pub fn new(map: &Map, header: &StringRecord) -> Self {
        let (mut map, mut roles) = (map.clone(), vec![Role::Other; header.len()]);
        map.bind(header);
        let names = [
            [&map.reference, &map.refund_of],
            [&map.payer, &map.payer_name],
            [&map.payee, &map.payee_name],
            [&map.customer, &map.customer_name],
            [&map.merchant, &map.merchant_name],
        ];
        let of_rules = map.rules.iter().map(|rule| &rule.reference);
        let names = names.into_iter().flatten().chain(of_rules).map(|field| (field, Role::Name));
        for (field, role) in names.chain([(map.amount_field(), Role::Amount)]) {
            field.columns().filter_map(|column| column.index).for_each(|at| roles[at] = role);
        }
        let has_date_apart = map.time.columns().filter(|it| it.index.is_some()).count() > 1;
        Self { has_comma: map.has_decimal_comma(), has_date_apart, roles }
    }

    /// The text that a released program read.
    pub fn released(&self, value: &DataRef<'_>) -> String {
        match value {
            DataRef::Empty => String::new(),
            DataRef::Int(number) => number.to_string(),
            DataRef::Float(number) => self.with_mark(number_text(*number)),
            DataRef::SharedString(text) => (*text).to_owned(),
            DataRef::String(text) | DataRef::DateTimeIso(text) | DataRef::DurationIso(text) => {
                text.clone()
            }
            DataRef::Bool(value) => value.to_string(),
            DataRef::DateTime(time) => {
                let (year, month, day, hour, minute, second, _) = time.to_ymd_hms_milli();
                format!("{year:04}-{month:02}-{day:02} {hour:02}:{minute:02}:{second:02}")
            }
            DataRef::Error(error) => error.to_string(),
        }
    }

    /// The text for a person, if that differs from [`Writer::released`]. `code` is the cell's
    /// number format.
    pub fn shown(&self, value: &DataRef<'_>, column: usize, code: &str) -> Option<String> {
        match (value, self.roles.get(column).copied().unwrap_or(Role::Other)) {
            (DataRef::DateTime(time), _) => Some(time_text(time, code, self.has_date_apart)),
            (DataRef::Float(number), Role::Name) => {
                format::apply(code, &number_text(*number), if self.has_comma { ',' } else { '.' })
            }
            // As text, 1.234 could also be a thousand and more.
            (DataRef::Float(number), Role::Amount) => {
                let text = number_text(*number);
                let has_three = text.split_once('.').is_some_and(|(_, rest)| rest.len() == 3);
                has_three.then(|| self.with_mark(text + "0"))
            }
            _ => None,
        }
    }

    fn with_mark(&self, number: String) -> String {
        if self.has_comma { number.replace('.', ",") } else { number }
    }
}

/// A date, a time of day, or both. A date has its year first, whatever the format.
fn time_text(time: &ExcelDateTime, code: &str, has_date_apart: bool) -> String {
    let (year, month, day, ..) = time.to_ymd_hms_milli();
    let date = format!("{year:04}-{month:02}-{day:02}");
    let seconds = (time.as_f64().rem_euclid(1.0) * DAY_SECONDS).round().min(DAY_SECONDS - 1.0);
    let [hour, minute, second] =
        [seconds / 3_600.0, seconds / 60.0 % 60.0, seconds % 60.0].map(f64::floor);
    let clock = format!("{hour:02}:{minute:02}:{second:02}");
    match format::shows_date_and_time(code) {
        _ if time.as_f64() < 1.0 => clock,
        (false, true) if has_date_apart => clock,
        (_, false) if seconds == 0.0 => date,
        _ => format!("{date} {clock}"),
    }
}

/// The 15 digits that the spreadsheet shows. The result of `0.1 + 0.2` is 0.3.
fn number_text(number: f64) -> String {
    let digits = format!("{number:.14E}");
    match digits.parse::<f64>() {
        Ok(rounded) if rounded.abs() < EXACT_MAX => rounded.to_string(),
        _ => digits.replace('E', "E+"),
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_number_is_what_the_spreadsheet_shows() {
        let texts = [0.1 + 0.2, 1250.0, 19.99 * 100.0, 1e16].map(super::number_text);
        assert_eq!(texts, ["0.3", "1250", "1999", "1.00000000000000E+16"]);
    }
}
