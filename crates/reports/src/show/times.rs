//! Times as people read and type them: ISO 8601, in UTC unless they have an offset.

mod zone;

use std::str::FromStr;
use std::time::Duration;

use time::format_description::well_known::Rfc3339;
use time::macros::format_description;
use time::{Date, OffsetDateTime};
use tributary_client::{KEY_KEPT_MIN, TimeMs};
pub use tributary_verifier::words::iso;

pub use self::zone::Zone;

pub const DAY_MS: u64 = 24 * 3_600 * 1_000;
const NS_PER_MS: i128 = 1_000_000;
const UNITS_MS: [(&str, u64); 5] =
    [("d", DAY_MS), ("h", 3_600_000), ("m", 60_000), ("s", 1_000), ("ms", 1)];

/// One end of a period, as it was typed. A [`Zone`] turns it into a time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DayOrTime {
    /// The day that begins at this time in UTC.
    Day(TimeMs),
    Time(TimeMs),
}

/// A time with its offset from UTC.
pub fn parse_time(text: &str) -> Result<TimeMs, String> {
    let wrong = |_| "write a time as 2026-03-01T09:30:00Z or 2026-03-01T10:30:00+01:00".to_owned();
    OffsetDateTime::parse(text, &Rfc3339).map_err(wrong).and_then(since_1970)
}

/// A whole number above zero with a unit: `30d`, `12h`, `15m`, `90s`.
pub fn parse_period(text: &str) -> Result<Duration, String> {
    let in_unit =
        |(unit, ms): &(&str, u64)| text.strip_suffix(unit)?.parse::<u64>().ok()?.checked_mul(*ms);
    let ms = UNITS_MS.iter().find_map(in_unit).filter(|ms| *ms > 0);
    ms.map(Duration::from_millis).ok_or_else(|| "write a period as 30d, 12h, 15m or 90s".to_owned())
}

/// What [`parse_period`] reads, in the largest unit that fits.
pub fn period_text(period_ms: u64) -> String {
    let unit = UNITS_MS.into_iter().find(|(_, ms)| period_ms.is_multiple_of(*ms));
    let (unit, ms) = unit.expect("every period is whole milliseconds");
    format!("{}{unit}", period_ms / ms)
}

pub fn parse_key_period(text: &str) -> Result<Duration, String> {
    match parse_period(text)? {
        period if period < KEY_KEPT_MIN => Err("a key is kept for at least 24h".to_owned()),
        period => Ok(period),
    }
}

/// The start of a day in UTC, or a time.
pub fn parse_start(text: &str) -> Result<TimeMs, String> {
    text.parse().map(|it| Zone::UTC.start(it))
}

/// The end of a day in UTC, or a time.
pub fn parse_end(text: &str) -> Result<TimeMs, String> {
    text.parse().map(|it| Zone::UTC.end(it))
}

impl FromStr for DayOrTime {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        if let Ok(day) = Date::parse(text, format_description!("[year]-[month]-[day]")) {
            return since_1970(day.midnight().assume_utc()).map(Self::Day);
        }
        let wrong = |rule| format!("it is no day like 2026-03-01; {rule}{}", plus_hint(text));
        parse_time(text).map(Self::Time).map_err(wrong)
    }
}

/// A plus sign that is not escaped in a URL arrives as a space.
fn plus_hint(text: &str) -> &'static str {
    if text.contains(' ') { "; in a query, + is %2B" } else { "" }
}

fn since_1970(moment: OffsetDateTime) -> Result<TimeMs, String> {
    let milliseconds = u64::try_from(moment.unix_timestamp_nanos() / NS_PER_MS);
    milliseconds.map(TimeMs::new).map_err(|_| "times begin in 1970".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_period_of_days_ends_where_the_next_one_starts() {
        assert_eq!(parse_end("2026-02-28"), parse_start("2026-03-01"));
        assert_eq!(iso(parse_start("2026-03-01").unwrap()), "2026-03-01T00:00:00.000Z");
        let offset = parse_end("2026-03-01T00:00:00.25+01:00").unwrap();
        assert_eq!(iso(offset), "2026-02-28T23:00:00.250Z");
        for wrong in ["01/03/2026", "2026-02-30", "2026-03-01T09:30:00", "1969-12-31", ""] {
            assert!(parse_start(wrong).is_err(), "{wrong}");
        }
    }
}
