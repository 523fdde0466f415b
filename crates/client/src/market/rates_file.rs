//! Reads reference rates in the two forms in which the ECB publishes them: `eurofxref.csv` and `eurofxref-hist.csv`.
//!
//! The first line is `Date` and the currencies. Each further line is a day, and the units of each currency for one euro.

use std::collections::BTreeSet;
use std::time::UNIX_EPOCH;

use thiserror::Error;
use tributary_types::millis;

use super::dealer::ReferenceRates;
use super::rate::Rate;
use crate::messages::shown;
use crate::{AssetCode, TimeMs};

/// Most bytes of a file of rates.
pub const RATES_FILE_BYTES_MAX: usize = 16 << 20;
const CURRENCIES_MAX: usize = 256;
const BASE: &str = "EUR";
const MONTHS: [&str; 12] = [
    "January",
    "February",
    "March",
    "April",
    "May",
    "June",
    "July",
    "August",
    "September",
    "October",
    "November",
    "December",
];

/// One line of a file of rates.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DayRates {
    /// The start of its day, in UTC.
    pub day: TimeMs,
    /// With 1 for the euro, and without the currencies that have `N/A`.
    pub rates: ReferenceRates,
}

/// A file has no rates to use.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum RatesFileError {
    /// The limit is [`RATES_FILE_BYTES_MAX`].
    #[error("it has more than {RATES_FILE_BYTES_MAX} bytes")]
    TooLarge,
    /// The ECB offers its files in that form.
    #[error("it is a ZIP archive: unpack it first")]
    Archive,
    /// The first mistake.
    #[error("line {line}: {reason}")]
    Line {
        /// From 1.
        line: usize,
        /// For people.
        reason: String,
    },
    /// It has nothing below its first line.
    #[error("it has no line with rates")]
    Empty,
    /// The ECB publishes none on weekends and holidays.
    #[error("it has no rates for that day")]
    NoSuchDay,
}

impl DayRates {
    /// The rates of the day that starts at `day`, or else the newest. Every line must be right.
    ///
    /// # Errors
    /// [`RatesFileError`].
    pub fn select(file: &[u8], day: Option<TimeMs>) -> Result<Self, RatesFileError> {
        let mut newest: Option<Self> = None;
        for read in Self::all(file)? {
            let read = read?;
            if day.is_none_or(|day| day == read.day)
                && newest.as_ref().is_none_or(|it| it.day < read.day)
            {
                newest = Some(read);
            }
        }
        newest.ok_or(if day.is_some() { RatesFileError::NoSuchDay } else { RatesFileError::Empty })
    }

    /// Every day, in the order of the file.
    ///
    /// # Errors
    /// [`RatesFileError`], also for each line that is wrong.
    pub fn all(
        file: &[u8],
    ) -> Result<impl Iterator<Item = Result<Self, RatesFileError>>, RatesFileError> {
        let text = as_text(file)?;
        let mut lines = (1..).zip(text.lines()).filter(|(_, it)| !it.trim().is_empty());
        let (line, head) = lines.next().ok_or(RatesFileError::Empty)?;
        let codes = currencies(head).map_err(|reason| RatesFileError::Line { line, reason })?;
        let mut days = BTreeSet::new();
        Ok(lines.map(move |(line, text)| {
            let read = Self::of_line(text, &codes).and_then(|it| match days.insert(it.day) {
                true => Ok(it),
                false => Err("an earlier line has the same day".to_owned()),
            });
            read.map_err(|reason| RatesFileError::Line { line, reason })
        }))
    }

    fn of_line(text: &str, codes: &[AssetCode]) -> Result<Self, String> {
        let (date, cells) = cells(text);
        let no_day = || format!("{:?} is no day like 2026-03-01 or 1 March 2026", shown(date));
        let day = start_of(date).ok_or_else(no_day)?;
        let (found, expected) = (cells.clone().count(), codes.len());
        if found != expected {
            return Err(format!("it has {found} rates for {expected} currencies"));
        }
        let mut rates = ReferenceRates::from([(BASE.parse().expect("a code"), Rate::ONE)]);
        for (code, cell) in codes.iter().zip(cells).filter(|(_, cell)| *cell != "N/A") {
            let no_rate = |_| {
                format!("{:?} is no rate of {code}: write a number above zero, or N/A", shown(cell))
            };
            rates.insert(*code, cell.parse().map_err(no_rate)?);
        }
        Ok(Self { day, rates })
    }
}

fn as_text(file: &[u8]) -> Result<&str, RatesFileError> {
    if file.len() > RATES_FILE_BYTES_MAX {
        return Err(RatesFileError::TooLarge);
    }
    if file.starts_with(b"PK\x03\x04") {
        return Err(RatesFileError::Archive);
    }
    let text = str::from_utf8(file).map_err(|error| RatesFileError::Line {
        line: file[..error.valid_up_to()].split(|byte| *byte == b'\n').count(),
        reason: "it is not UTF-8".to_owned(),
    })?;
    Ok(text.strip_prefix('\u{feff}').unwrap_or(text))
}

/// The first cell and the others. A line may end with a comma.
fn cells(line: &str) -> (&str, impl Iterator<Item = &str> + Clone) {
    let line = line.trim_end();
    let mut all = line.strip_suffix(',').unwrap_or(line).split(',').map(str::trim);
    (all.next().unwrap_or_default(), all)
}

fn currencies(head: &str) -> Result<Vec<AssetCode>, String> {
    let ((first, cells), mut codes) = (cells(head), Vec::<AssetCode>::new());
    if first != "Date" || cells.clone().next().is_none() {
        return Err("it must have `Date` and then the currencies, with commas".to_owned());
    }
    for cell in cells {
        let code = cell.parse().map_err(|_| format!("{:?} is no currency", shown(cell)))?;
        if cell == BASE {
            return Err(format!("the rates are for one {BASE}, so that has no column"));
        } else if codes.contains(&code) {
            return Err(format!("it has {code} twice"));
        } else if codes.len() == CURRENCIES_MAX {
            return Err(format!("it has more than {CURRENCIES_MAX} currencies"));
        }
        codes.push(code);
    }
    Ok(codes)
}

fn start_of(date: &str) -> Option<TimeMs> {
    let in_digits = match date.splitn(3, ' ').collect::<Vec<_>>()[..] {
        [day, month, year] => {
            let month = MONTHS.iter().position(|it| *it == month)? + 1;
            format!("{year}-{month:02}-{day:0>2}")
        }
        _ => date.to_owned(),
    };
    let is_day = in_digits.len() == "2026-03-01".len();
    let time = humantime::parse_rfc3339(&format!("{in_digits}T00:00:00Z")).ok();
    Some(TimeMs::new(millis(time.filter(|_| is_day)?.duration_since(UNIX_EPOCH).ok()?)))
}
