//! Reads reference rates as the ECB publishes them: as CSV or XML, also in a ZIP archive.
//!
//! The header of CSV is `Date` and the currencies. Each further line is a day, and the units of each currency for one euro.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Cursor};
use std::time::UNIX_EPOCH;

use thiserror::Error;
use tributary_csv::{ByteRecord, Header, LineError, Rows, Text, archive, trimmed};
use tributary_types::millis;

use super::dealer::ReferenceRates;
use super::rate::Rate;
use super::rates_xml::{self, XmlDay};
use crate::features::messages::shown;
use crate::{AssetCode, TimeMs};

/// Most bytes of a file of rates, packed or unpacked.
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

/// The rates of one day, with what a dealer checks before it quotes from them.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct SelectedRates {
    /// What [`DayRates::select`] returns.
    pub current: DayRates,
    /// Each currency's latest rate of an earlier day.
    pub earlier: ReferenceRates,
    /// The file ends with the day's last number and no line break, so digits may be missing.
    pub may_be_truncated: bool,
}

/// A file has no rates to use.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum RatesFileError {
    /// The limit is [`RATES_FILE_BYTES_MAX`].
    #[error("it has more than {RATES_FILE_BYTES_MAX} bytes")]
    TooLarge,
    /// It cannot be unpacked.
    #[error("it is a ZIP archive that is damaged, or does not hold exactly one file")]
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
    #[inline]
    pub fn select(file: &[u8], day: Option<TimeMs>) -> Result<Self, RatesFileError> {
        Ok(SelectedRates::read(file, day)?.current)
    }

    /// Every day, in the order of the file.
    ///
    /// # Errors
    /// [`RatesFileError`], also for each line that is wrong.
    #[inline]
    pub fn all(
        file: &[u8],
    ) -> Result<impl Iterator<Item = Result<Self, RatesFileError>>, RatesFileError> {
        Ok(Days::new(file)?.map(|read| read.map(|(rates, _)| rates)))
    }

    fn of_line(date: &str, cells: &[&str], codes: &[AssetCode]) -> Result<Self, String> {
        let no_day = || format!("{:?} is no day like 2026-03-01 or 1 March 2026", shown(date));
        let day = start_of(date).ok_or_else(no_day)?;
        let (found, expected) = (cells.len(), codes.len());
        if found != expected {
            return Err(format!("it has {found} rates for {expected} currencies"));
        }
        let mut rates = ReferenceRates::from([(BASE.parse().expect("a code"), Rate::ONE)]);
        let mark = decimal_mark(cells)?;
        for (code, cell) in codes.iter().zip(cells).filter(|(_, cell)| **cell != "N/A") {
            let no_rate = |_| {
                format!("{:?} is no rate of {code}: write a number above zero, or N/A", shown(cell))
            };
            rates.insert(*code, cell.replace(mark, ".").parse().map_err(no_rate)?);
        }
        Ok(Self { day, rates })
    }
}

impl SelectedRates {
    /// Selects a day as [`DayRates::select`] does.
    ///
    /// # Errors
    /// [`RatesFileError`].
    #[inline]
    pub fn read(file: &[u8], day: Option<TimeMs>) -> Result<Self, RatesFileError> {
        let (mut newest, mut earlier) = (None::<(DayRates, bool)>, BTreeMap::new());
        for read in Days::new(file)? {
            let read = read?;
            let older = match &newest {
                _ if day.is_some_and(|day| day < read.0.day) => None,
                Some((known, _)) if read.0.day < known.day => Some(read),
                _ => newest.replace(read),
            };
            let Some((older, _)) = older.filter(|(_, may_be_truncated)| !may_be_truncated) else {
                continue;
            };
            for (code, rate) in older.rates {
                if earlier.get(&code).is_none_or(|(known, _)| *known < older.day) {
                    earlier.insert(code, (older.day, rate));
                }
            }
        }
        let missing = if day.is_some() { RatesFileError::NoSuchDay } else { RatesFileError::Empty };
        let found = newest.filter(|(it, _)| day.is_none_or(|day| day == it.day));
        let (current, may_be_truncated) = found.ok_or(missing)?;
        let earlier = earlier.into_iter().map(|(code, (_, rate))| (code, rate)).collect();
        Ok(Self { current, earlier, may_be_truncated })
    }
}

/// Yields each day, and whether its last number may be truncated.
#[derive(Default)]
struct Days<'a> {
    xml: std::vec::IntoIter<XmlDay>,
    /// `None` for XML, and after an error that hides the remaining rows.
    rows: Option<Rows<Cursor<Cow<'a, [u8]>>>>,
    codes: Vec<AssetCode>,
    /// The ECB ends every line with a comma.
    has_last_delimiter: bool,
    seen: BTreeSet<TimeMs>,
}

impl<'a> Days<'a> {
    #[inline]
    fn new(file: &'a [u8]) -> Result<Self, RatesFileError> {
        if file.len() > RATES_FILE_BYTES_MAX {
            return Err(RatesFileError::TooLarge);
        }
        let file =
            if archive::is_zip(file) { Cow::Owned(unpack(file)?) } else { Cow::Borrowed(file) };
        let text = Text::new(Cursor::new(file), None).map_err(|error| at(1, error.to_string()))?;
        if text.head().trim_ascii().is_empty() {
            return Err(RatesFileError::Empty);
        }
        let header = text.find_header(&mut |_, cells| {
            let titles = filled(cells.as_byte_record()).unwrap_or_default();
            titles.len() > 1 && titles[0].eq_ignore_ascii_case("date")
        });
        let Some(Header { start, cells, above }) = header else {
            if text.head().trim_ascii_start().starts_with(b"<") {
                let days =
                    rates_xml::days(text.into_reader()).map_err(|it| at(it.line, it.reason))?;
                return Ok(Self { xml: days.into_iter(), ..Self::default() });
            }
            let usual = || "it must have `Date` and then the currencies".to_owned();
            return Err(at(
                1,
                text.other_format()
                    .map_or_else(usual, |it| it.replace("CSV is", "CSV and XML are")),
            ));
        };
        for (line, cells) in above {
            if let Ok([date, _, ..]) = filled(cells.as_byte_record()).as_deref()
                && start_of(date).is_some()
            {
                return Err(at(line, "these rates are above the header: move them".to_owned()));
            }
        }
        let codes = filled(cells.as_byte_record()).and_then(|titles| currencies(&titles[1..]));
        let (codes, mut rows) = (codes.map_err(|it| at(start.line, it))?, text.rows(start));
        rows.read(&mut ByteRecord::new()).map_err(|it| at(it.line, it.reason))?;
        let has_last_delimiter = cells.len() > codes.len() + 1;
        Ok(Self { rows: Some(rows), codes, has_last_delimiter, ..Self::default() })
    }

    /// Returns `None` for a blank row.
    fn day(
        &mut self,
        row: &ByteRecord,
        lacks_line_break: bool,
    ) -> Result<Option<(DayRates, bool)>, String> {
        let cells = filled(row)?;
        let Some((date, rates)) = cells.split_first() else { return Ok(None) };
        let may_be_truncated =
            lacks_line_break && cells.len() == row.len() && rates.last() != Some(&"N/A");
        if may_be_truncated && self.has_last_delimiter {
            return Err(
                "the file ends within this line, so it is truncated: get it again".to_owned()
            );
        }
        let read = DayRates::of_line(date, rates, &self.codes)?;
        Ok(Some((self.once(read)?, may_be_truncated)))
    }

    fn xml_day(&mut self, day: &XmlDay) -> Result<DayRates, String> {
        let (codes, rates): (Vec<_>, Vec<_>) =
            day.rates.iter().map(|it| (it.0.as_str(), it.1.as_str())).unzip();
        self.once(DayRates::of_line(&day.date, &rates, &currencies(&codes)?)?)
    }

    fn once(&mut self, read: DayRates) -> Result<DayRates, String> {
        match self.seen.insert(read.day) {
            true => Ok(read),
            false => Err("an earlier line has the same day".to_owned()),
        }
    }
}

impl Iterator for Days<'_> {
    type Item = Result<(DayRates, bool), RatesFileError>;

    fn next(&mut self) -> Option<Self::Item> {
        if let Some(day) = self.xml.next() {
            return Some(self.xml_day(&day).map(|it| (it, false)).map_err(|it| at(day.line, it)));
        }
        let mut row = ByteRecord::new();
        loop {
            let rows = self.rows.as_mut()?;
            let (line, lacks_line_break) = match rows.read(&mut row) {
                Ok(line) => (line?, rows.lacks_line_break()),
                Err(LineError { line, reason }) => {
                    self.rows = None;
                    return Some(Err(at(line, reason)));
                }
            };
            if let Some(read) = self.day(&row, lacks_line_break).transpose() {
                return Some(read.map_err(|reason| at(line, reason)));
            }
        }
    }
}

#[inline]
fn unpack(zip: &[u8]) -> Result<Vec<u8>, RatesFileError> {
    let (mut bytes, mut count) = (Vec::new(), 0);
    let read = archive::for_each_file::<io::Error>(zip, RATES_FILE_BYTES_MAX as u64, |_, file| {
        count += 1;
        file.read_to_end(&mut bytes).map(drop)
    });
    match read {
        Ok(()) if count == 1 => Ok(bytes),
        Err(error) if error.kind() == io::ErrorKind::FileTooLarge => Err(RatesFileError::TooLarge),
        _ => Err(RatesFileError::Archive),
    }
}

const fn at(line: u32, reason: String) -> RatesFileError {
    RatesFileError::Line { line: line as usize, reason }
}

/// Returns the cells up to the last one that is not empty.
fn filled(row: &ByteRecord) -> Result<Vec<&str>, String> {
    let cells: Result<Vec<_>, _> = row.iter().map(|it| str::from_utf8(it).map(trimmed)).collect();
    let mut cells = cells.map_err(|_| "it is not UTF-8")?;
    cells.truncate(cells.iter().rposition(|it| !it.is_empty()).map_or(0, |last| last + 1));
    Ok(cells)
}

/// A comma is the decimal mark only if the row rules out that it separates thousands.
fn decimal_mark(cells: &[&str]) -> Result<char, String> {
    let Some(first) = cells.iter().find(|it| it.contains(',')) else { return Ok('.') };
    let is_decimal =
        |(whole, rest): (&str, &str)| whole == "0" || whole.len() > 3 || rest.len() != 3;
    let is_clear = cells.iter().filter_map(|it| it.split_once(',')).any(is_decimal)
        && !cells.iter().any(|it| it.contains('.'));
    let advice = "write every rate with a decimal point and no thousands separator";
    is_clear.then_some(',').ok_or_else(|| format!("{:?} is ambiguous: {advice}", shown(first)))
}

fn currencies(cells: &[&str]) -> Result<Vec<AssetCode>, String> {
    let mut codes = Vec::<AssetCode>::new();
    for cell in cells {
        let code = cell
            .to_ascii_uppercase()
            .parse()
            .map_err(|_| format!("{:?} is no currency", shown(cell)))?;
        if cell.eq_ignore_ascii_case(BASE) {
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

/// A date such as `01/03/2026` is refused, because it has two readings.
fn start_of(date: &str) -> Option<TimeMs> {
    let in_digits = match date.splitn(3, [' ', '-', '.', '/']).collect::<Vec<_>>()[..] {
        [year, month, day] if year.len() == 4 => format!("{year}-{month:0>2}-{day:0>2}"),
        [day, month, year] if date.contains('.') => format!("{year}-{month:0>2}-{day:0>2}"),
        [day, month, year] => {
            let is_it = |name: &str| name.eq_ignore_ascii_case(month);
            let month = MONTHS.iter().position(|it| is_it(it) || is_it(&it[..3]))? + 1;
            format!("{year}-{month:02}-{day:0>2}")
        }
        _ => return None,
    };
    let is_day = in_digits.len() == "2026-03-01".len();
    let time = humantime::parse_rfc3339(&format!("{in_digits}T00:00:00Z")).ok();
    Some(TimeMs::new(millis(time.filter(|_| is_day)?.duration_since(UNIX_EPOCH).ok()?)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(file: &str) -> Result<SelectedRates, RatesFileError> {
        SelectedRates::read(file.as_bytes(), None)
    }

    #[test]
    fn rates_are_read_as_spreadsheets_save_them() {
        let plain = read("Date,GBP,CZK\n2026-03-02,0.85,24.455\n").unwrap();
        for file in [
            "Rates\r\ndate;gbp;czk;;\r\n2.3.2026;0,85;24,455;;\r\n;;;;\r\n",
            "\"Date\"\t\"GBP\"\t\"CZK\"\r\"02-Mar-2026\"\t\"0.85\"\t\"24.455\"\r",
        ] {
            assert_eq!(read(file).as_ref(), Ok(&plain), "{file}");
        }
    }

    #[test]
    fn xml_gives_the_rates_of_csv_or_none() {
        let rate = "<Cube currency='GBP' rate='0.85'/>";
        let day = format!("<Cube time='2026-03-02'>{rate}</Cube>");
        let xml = format!("<g:Envelope><g:subject>x</g:subject><Cube>{day}</Cube></g:Envelope>");
        assert_eq!(read(&xml).unwrap(), read("Date,GBP\n2026-03-02,0.85\n").unwrap());
        assert!((0..xml.len()).all(|end| read(&xml[..end]).is_err()));
        for (file, error) in [
            (xml.replace(rate, &rate.repeat(2)), "GBP twice"),
            (xml.replace(&day, &day.repeat(2)), "the same day"),
            (xml.replace(&day, rate), "no `time`"),
            (xml.replace(rate, ""), "no rates"),
            (xml.replace('.', ","), "a comma"),
            (xml.repeat(2), "not the ECB's"),
        ] {
            assert!(read(&file).unwrap_err().to_string().contains(error), "{file}");
        }
    }

    #[test]
    fn no_truncated_number_goes_unnoticed() {
        let ecb = "Date, GBP, USD, \n2 March 2026, 0.85, 1.1837,";
        let own = "Date,GBP,USD\n2026-03-02,0.85,1.1837\n";
        assert!([ecb, own].iter().all(|file| !read(file).unwrap().may_be_truncated));
        assert!((0..ecb.len()).all(|end| read(&ecb[..end]).is_err()));
        assert!((0..own.len()).flat_map(|end| read(&own[..end])).all(|it| it.may_be_truncated));
    }

    #[test]
    fn the_earlier_rate_is_the_latest_one_before_the_day() {
        let file = "Date,GBP\n2026-03-02,2\n2026-03-04,4\n2026-03-01,1\n2026-03-03,N/A\n";
        for (day, rate) in [(None, 2), (start_of("2026-03-02"), 1)] {
            let earlier = SelectedRates::read(file.as_bytes(), day).unwrap().earlier;
            assert_eq!(earlier.get(&"GBP".parse().unwrap()).copied(), Rate::new(rate, 1));
        }
    }
}
