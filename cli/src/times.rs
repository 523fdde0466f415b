//! Periods and durations in arguments.

use std::ops::Range;
use std::time::Duration;

use anyhow::{Result, bail};
use clap::Args;
use tributary_client::TimeMs;
use tributary_reports::times::{DayOrTime, Zone};
pub use tributary_reports::times::{iso, parse_key_period, parse_period, parse_time, period_text};

use crate::exit::WrongUsage;

#[derive(Debug, Clone, Args)]
pub struct Period {
    /// The first day (2026-03-01), or a time (2026-03-01T00:00:00+01:00).
    #[arg(long, value_name = "DAY|TIME")]
    from: Option<DayOrTime>,
    /// The last day, which is included, or a time, which is not.
    #[arg(long, value_name = "DAY|TIME")]
    to: Option<DayOrTime>,
    /// The time zone of these days, such as Europe/Berlin. A statement also has its times in it.
    #[arg(long, value_name = "ZONE", default_value = "UTC")]
    pub time_zone: Zone,
}

impl Period {
    pub const fn is_given(&self) -> bool {
        self.from.is_some() || self.to.is_some()
    }

    /// The first time of the period, and the first one after it.
    pub fn ends(&self) -> (Option<TimeMs>, Option<TimeMs>) {
        (self.from.map(|it| self.time_zone.start(it)), self.to.map(|it| self.time_zone.end(it)))
    }

    pub fn range(&self) -> Result<Range<TimeMs>> {
        let (from, to) = self.ends();
        let range = from.unwrap_or_default()..to.unwrap_or(TimeMs::new(u64::MAX));
        if range.is_empty() {
            let (from, to) = (iso(range.start), iso(range.end));
            bail!(WrongUsage(format!(
                "the period is empty: --from {from} is not before --to {to}"
            )));
        }
        Ok(range)
    }
}

/// A duration, or a number of seconds.
pub fn parse_timeout(text: &str) -> Result<Duration, String> {
    match text.parse::<f64>() {
        Ok(_) => parse_duration(&format!("{text}s")),
        Err(_) => parse_duration(text),
    }
}

/// Parses `200ms` or `1s`.
pub fn parse_duration(text: &str) -> Result<Duration, String> {
    let duration = tributary_loadtest::parse_duration(text)
        .map_err(|_| format!("{text:?} is not a duration such as 200ms or 1s"))?;
    let (shortest, longest) = (Duration::from_millis(1), Duration::from_secs(3_600));
    if (shortest..=longest).contains(&duration) {
        Ok(duration)
    } else {
        Err(format!("{text} is not between 1ms and 3600s"))
    }
}

/// In milliseconds.
pub fn parse_settlement_interval(text: &str) -> Result<u64, String> {
    let allowed = tributary_client::SETTLEMENT_INTERVALS_MS;
    let given = parse_duration(text).ok().map(tributary_types::millis);
    given.filter(|it| allowed.contains(it)).ok_or_else(|| {
        format!("{text} is not a duration between 1ms and {}", period_text(*allowed.end()))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_have_units_and_bounds() {
        assert_eq!(parse_duration("200ms"), Ok(Duration::from_millis(200)));
        assert_eq!(parse_duration("1s"), Ok(Duration::from_secs(1)));
        for wrong in ["200", "0ms", "-1s", "2h", "3601s", "", "18446744073709551615s 1000ms"] {
            assert!(parse_duration(wrong).is_err(), "{wrong}");
        }
    }
}
