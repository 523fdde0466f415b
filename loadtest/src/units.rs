//! Numbers, durations and times as people write them: `5k`, `10s`, `2030-01-31T12:00:00Z`.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

use crate::chart::{short, with_commas};

/// Longest text of a duration. No duration of this length overflows.
const DURATION_BYTES_MAX: usize = 18;

/// Parses a whole number: `5000`, `5k`, `1.5M`.
pub fn count<T: TryFrom<u64>>(text: &str) -> Result<T, String> {
    let (number, zeros) = match (text.strip_suffix(['k', 'K']), text.strip_suffix(['m', 'M'])) {
        (Some(number), _) => (number, 3),
        (_, Some(number)) => (number, 6),
        _ => (text, 0),
    };
    let number = number.strip_prefix('+').unwrap_or(number);
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    let digits = format!("{whole}{fraction:0<zeros$}");
    if whole.is_empty() || fraction.len() > zeros || !digits.bytes().all(|b| b.is_ascii_digit()) {
        return Err("expected a whole number such as 5000, 5k or 1.5M".to_owned());
    }
    let number = digits.parse::<u64>().ok().and_then(|number| T::try_from(number).ok());
    number.ok_or_else(|| "the number is too large".to_owned())
}

/// Parses whole seconds. A number without a unit is seconds.
pub fn seconds(text: &str) -> Result<u64, String> {
    whole(text, Duration::from_secs(1), "seconds")
}

/// Parses whole milliseconds. A number without a unit is milliseconds.
pub fn milliseconds(text: &str) -> Result<u64, String> {
    whole(text, Duration::from_millis(1), "milliseconds")
}

/// Parses a latency into milliseconds. It needs a unit: a wrong guess would change a verdict.
pub fn latency_ms(text: &str) -> Result<f64, String> {
    if text.parse::<f64>().is_ok_and(f64::is_finite) {
        return Err(format!("the unit is missing: write {text}ms or {text}s"));
    }
    duration(text).map(as_ms)
}

fn whole(text: &str, unit: Duration, name: &str) -> Result<u64, String> {
    if let Ok(number) = text.parse() {
        return Ok(number);
    }
    let (nanoseconds, unit) = (duration(text)?.as_nanos(), unit.as_nanos());
    if !nanoseconds.is_multiple_of(unit) {
        return Err(format!("expected whole {name}"));
    }
    u64::try_from(nanoseconds / unit).map_err(|_| "the duration is too long".to_owned())
}

pub fn duration(text: &str) -> Result<Duration, String> {
    let parsed = (text.len() <= DURATION_BYTES_MAX).then(|| humantime::parse_duration(text).ok());
    parsed.flatten().ok_or_else(|| "expected a duration such as 50ms, 10s, 5m or 1h".to_owned())
}

/// Parses a time of RFC 3339, or seconds since 1970, into milliseconds since 1970.
pub fn time_unix_ms(text: &str) -> Result<u64, String> {
    let time = match text.parse() {
        Ok(seconds) => OffsetDateTime::from_unix_timestamp(seconds).ok(),
        Err(_) => OffsetDateTime::parse(text, &Rfc3339).ok(),
    };
    time.and_then(|time| u64::try_from(time.unix_timestamp_nanos() / 1_000_000).ok()).ok_or_else(
        || "expected a time such as 2030-01-31T12:00:00Z, or seconds since 1970".to_owned(),
    )
}

/// This machine's wall clock.
pub fn now_unix_ms() -> f64 {
    as_ms(SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default())
}

pub fn as_ms(duration: Duration) -> f64 {
    duration.as_nanos() as f64 / 1e6
}

/// A time in UTC, to the second.
pub fn show_time(unix_ms: u64) -> String {
    let time = OffsetDateTime::from_unix_timestamp((unix_ms / 1_000).cast_signed()).ok();
    time.and_then(|time| time.format(&Rfc3339).ok()).unwrap_or_else(|| format!("{unix_ms} ms"))
}

pub fn show_count(count: u64) -> String {
    with_commas(&count.to_string())
}

pub fn show_ms(ms: f64) -> String {
    format!("{} ms", short(ms))
}

/// `part` as a percentage of `all`. Rounding never makes it look like none or all.
pub fn show_share(part: u64, all: u64) -> String {
    match 100.0 * part as f64 / all.max(1) as f64 {
        percent if part > 0 && percent < 0.1 => "under 0.1 %".to_owned(),
        percent if part < all && percent > 99.9 => "over 99.9 %".to_owned(),
        percent => format!("{percent:.1} %"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counts_are_exact() {
        for (text, number) in [("7", 7), ("5k", 5_000), ("1.001K", 1_001), ("1.5M", 1_500_000)] {
            assert_eq!(count::<u64>(text), Ok(number));
        }
        for wrong in ["", "k", "1.5", "1.000", "1,000", "1.0001k", "-1", "5é", "99999999999999M"] {
            assert!(count::<u64>(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn a_bare_number_has_the_unit_of_its_flag() {
        assert_eq!(["10", "10s", "1.5m", "1h"].map(seconds), [10, 10, 90, 3_600].map(Ok));
        assert_eq!(["10", "10ms", "1s"].map(milliseconds), [10, 10, 1_000].map(Ok));
        for wrong in ["", "500ms", "-1s", "ten", "18446744073709551615s 1000ms"] {
            assert!(seconds(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn a_latency_needs_a_unit() {
        assert_eq!(["50ms", "0.5s", "250us"].map(latency_ms), [50.0, 500.0, 0.25].map(Ok));
        assert!(latency_ms("50").unwrap_err().contains("write 50ms or 50s"));
    }

    #[test]
    fn a_time_needs_a_zone() {
        assert_eq!(time_unix_ms("1970-01-01T01:01:00+01:00"), Ok(60_000));
        assert_eq!(time_unix_ms("60"), Ok(60_000));
        assert_eq!(show_time(60_999), "1970-01-01T00:01:00Z");
        assert!(time_unix_ms("2030-01-31T12:00:00").is_err() && time_unix_ms("-5").is_err());
    }

    #[test]
    fn a_share_is_not_rounded_to_none_or_all() {
        let shown = [0, 1, 9_700, 9_999].map(|part| show_share(part, 10_000));
        assert_eq!(shown, ["0.0 %", "under 0.1 %", "97.0 %", "over 99.9 %"]);
    }
}
