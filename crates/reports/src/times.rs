//! Times as people read and type them: ISO 8601, in UTC unless they have an offset.

use time::format_description::well_known::Rfc3339;
use time::macros::format_description;
use time::{Date, OffsetDateTime};
use tributary_client::TimeMs;

pub const DAY_MS: u64 = 24 * 3_600 * 1_000;
const NS_PER_MS: i128 = 1_000_000;

/// `2026-03-01T09:30:00.000Z`. A time after the year 9999 stays a number.
pub fn iso(time: TimeMs) -> String {
    let format =
        format_description!("[year]-[month]-[day]T[hour]:[minute]:[second].[subsecond digits:3]Z");
    let moment = OffsetDateTime::from_unix_timestamp_nanos(i128::from(time.get()) * NS_PER_MS);
    moment.ok().and_then(|it| it.format(format).ok()).unwrap_or_else(|| format!("{time} ms"))
}

/// A time with its offset from UTC.
pub fn parse_time(text: &str) -> Result<TimeMs, String> {
    let wrong = |_| "write a time as 2026-03-01T09:30:00Z or 2026-03-01T10:30:00+01:00".to_owned();
    OffsetDateTime::parse(text, &Rfc3339).map_err(wrong).and_then(since_1970)
}

/// The start of a day in UTC, or a time.
pub fn parse_start(text: &str) -> Result<TimeMs, String> {
    parse_day_or_time(text, 0)
}

/// The end of a day in UTC, or a time.
pub fn parse_end(text: &str) -> Result<TimeMs, String> {
    parse_day_or_time(text, DAY_MS)
}

fn parse_day_or_time(text: &str, after_midnight_ms: u64) -> Result<TimeMs, String> {
    match Date::parse(text, format_description!("[year]-[month]-[day]")) {
        Ok(day) => Ok(since_1970(day.midnight().assume_utc())?.plus_ms(after_midnight_ms)),
        Err(_) => {
            parse_time(text).map_err(|error| format!("it is no day like 2026-03-01; {error}"))
        }
    }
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
