//! Time zones: where a day begins, and how a time is written. Their rules are part of the program.

use std::fmt;
use std::str::FromStr;

use jiff::Timestamp;
use jiff::tz::{Offset, TimeZone};
use time::macros::format_description;
use time::{OffsetDateTime, UtcOffset};
use tributary_client::{TimeMs, wall_clock};

use super::{DAY_MS, DayOrTime, NS_PER_MS, iso, plus_hint};

/// No zone is further from UTC, and XML allows no greater offset.
const OFFSET_MINUTES_MAX: u16 = 14 * 60;

/// A zone of the IANA database, such as `Europe/Berlin`, or a fixed offset, such as `+01:00`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Zone(Option<TimeZone>);

impl Zone {
    pub const UTC: Self = Self(None);

    /// The zone that is always this far ahead of UTC, if there can be one.
    pub fn fixed(minutes: i16) -> Option<Self> {
        let offset = Offset::from_seconds(i32::from(minutes) * 60).ok()?;
        let rules = (minutes != 0).then(|| TimeZone::fixed(offset));
        (minutes.unsigned_abs() <= OFFSET_MINUTES_MAX).then_some(Self(rules))
    }

    /// The first moment of a day, or the time itself.
    pub fn start(&self, of: DayOrTime) -> TimeMs {
        match of {
            DayOrTime::Day(midnight) => self.when_clocks_show(midnight),
            DayOrTime::Time(time) => time,
        }
    }

    /// The first moment after a day, or the time itself.
    pub fn end(&self, of: DayOrTime) -> TimeMs {
        match of {
            DayOrTime::Day(midnight) => self.when_clocks_show(midnight.plus_ms(DAY_MS)),
            DayOrTime::Time(time) => time,
        }
    }

    /// As [`Zone::end`], if that is not in the future.
    pub fn past_end(&self, of: DayOrTime) -> Result<TimeMs, String> {
        let end = self.end(of);
        if end > wall_clock() {
            let advice = "give an earlier day or time, or read the account for its present balance";
            return Err(format!("{} is still to come: {advice}", self.iso(end)));
        }
        Ok(end)
    }

    /// The first moment of the day that is `days` after the day of `time`.
    pub fn midnight(&self, time: TimeMs, days: i64) -> TimeMs {
        let local = time.get().saturating_add_signed(i64::from(self.offset_minutes(time)) * 60_000);
        let day = (local / DAY_MS).saturating_add_signed(days);
        self.when_clocks_show(TimeMs::new(day.saturating_mul(DAY_MS)))
    }

    /// `2026-03-01T10:30:00.000+01:00`. In UTC, and after the year 9999, it equals [`iso`].
    pub fn iso(&self, time: TimeMs) -> String {
        let format = format_description!(
            "[year]-[month]-[day]T[hour]:[minute]:[second].[subsecond digits:3][offset_hour sign:mandatory]:[offset_minute]"
        );
        let local = self.0.as_ref().and_then(|_| {
            let offset = UtcOffset::from_whole_seconds(self.offset_minutes(time) * 60).ok()?;
            let moment =
                OffsetDateTime::from_unix_timestamp_nanos(i128::from(time.get()) * NS_PER_MS);
            moment.ok()?.checked_to_offset(offset)?.format(format).ok()
        });
        local.unwrap_or_else(|| iso(time))
    }

    fn offset_minutes(&self, time: TimeMs) -> i32 {
        self.0
            .as_ref()
            .zip(timestamp(time))
            .map_or(0, |(rules, it)| rules.to_offset(it).seconds() / 60)
    }

    /// If clocks show it twice, the first time counts. If they skip it, the time after the gap does.
    fn when_clocks_show(&self, local: TimeMs) -> TimeMs {
        let known = self.0.as_ref().zip(timestamp(local));
        let found =
            known.and_then(|(rules, it)| rules.to_timestamp(Offset::UTC.to_datetime(it)).ok());
        found.map_or(local, |it| TimeMs::new(it.as_millisecond().max(0).cast_unsigned()))
    }
}

/// `None` from the last days of the year 9999 on, where every zone counts as UTC.
fn timestamp(time: TimeMs) -> Option<Timestamp> {
    Timestamp::from_millisecond(time.get().try_into().ok()?).ok()
}

impl FromStr for Zone {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let format = format_description!("[offset_hour sign:mandatory]:[offset_minute]");
        let zone = match UtcOffset::parse(text, format) {
            Ok(offset) => Self::fixed(offset.whole_minutes()),
            Err(_) if text.eq_ignore_ascii_case("UTC") => Some(Self::UTC),
            Err(_) => {
                TimeZone::get(text).ok().filter(|it| !it.is_unknown()).map(|it| Self(Some(it)))
            }
        };
        let rule = "there is no such time zone: write it as Europe/Berlin, UTC or +01:00";
        zone.ok_or_else(|| format!("{rule}{}", plus_hint(text)))
    }
}

impl fmt::Display for Zone {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(name) = self.0.as_ref().map_or(Some("UTC"), TimeZone::iana_name) {
            return f.write_str(name);
        }
        let minutes = self.offset_minutes(TimeMs::default());
        let sign = if minutes < 0 { '-' } else { '+' };
        write!(f, "{sign}{:02}:{:02}", minutes.abs() / 60, minutes.abs() % 60)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::show::times::parse_time;

    #[test]
    fn a_day_has_the_hours_of_its_zone() {
        for (name, day, first, hours) in [
            ("UTC", "2026-03-29", "00:00:00.000Z", 24),
            ("Europe/Berlin", "2026-03-29", "00:00:00.000+01:00", 23),
            ("America/Los_Angeles", "2026-11-01", "00:00:00.000-07:00", 25),
            // These two skip and repeat midnight.
            ("America/Sao_Paulo", "2018-11-04", "01:00:00.000-02:00", 23),
            ("America/Havana", "2024-11-03", "00:00:00.000-04:00", 25),
            ("Asia/Katmandu", "2026-03-01", "00:00:00.000+05:45", 24),
            ("-00:30", "2026-03-01", "00:00:00.000-00:30", 24),
            ("Europe/Berlin", "1970-01-01", "01:00:00.000+01:00", 23),
            ("Europe/Berlin", "9999-12-31", "00:00:00.000+00:00", 24),
        ] {
            let (zone, typed) = (name.parse::<Zone>().unwrap(), day.parse().unwrap());
            let (start, end, first) =
                (zone.start(typed), zone.end(typed), format!("{day}T{first}"));
            assert_eq!(zone.to_string(), name);
            assert_eq!((&zone.iso(start), end.since_ms(start)), (&first, hours * 3_600_000));
            assert_eq!([0, 1].map(|days| zone.midnight(end.minus_ms(1), days)), [start, end]);
            assert_eq!(Ok(zone.end(first.parse().unwrap())), parse_time(&first));
        }
        let past_end = |day: &str| Zone::UTC.past_end(day.parse().unwrap()).ok();
        assert_eq!(["1970-01-01", "9999-01-01"].map(past_end), [Some(TimeMs::new(DAY_MS)), None]);
        for wrong in ["", "Berlin", "Etc/Unknown", "../UTC", "+14:01", " 01:00"] {
            assert!(wrong.parse::<Zone>().is_err(), "{wrong}");
        }
    }
}
