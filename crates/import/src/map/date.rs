//! The time of a row. It tells the period of a file, and whether its newest row is first.

use serde::Deserialize;
use time::{Date, Month, PrimitiveDateTime};

use crate::source::shown;

/// The first part of a date. One that begins with its year is always read.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Deserialize)]
pub enum First {
    #[default]
    #[serde(rename = "year-first")]
    Year,
    #[serde(rename = "day-first")]
    Day,
    #[serde(rename = "month-first")]
    Month,
}

/// A date, and the hour, minute and second if they follow it. A time zone is not read.
pub fn parse(text: &str, order: First) -> Result<PrimitiveDateTime, String> {
    read(text, order).ok_or_else(|| {
        let example = match order {
            First::Year => "2026-03-31",
            First::Day => "31/03/2026",
            First::Month => "03/31/2026",
        };
        format!("{} is no date like {example}; see `dates` in the map", shown(text))
    })
}

fn read(text: &str, order: First) -> Option<PrimitiveDateTime> {
    let (date, clock) = text.split_once([' ', 'T']).unwrap_or((text, ""));
    let parts: Vec<_> = date.split(['-', '/', '.']).collect();
    let (year, month, day) = match (&parts[..], order) {
        ([year, month, day], _) if year.len() == 4 => (year, month, day),
        ([day, month, year], First::Day) => (year, month, day),
        ([month, day, year], First::Month) => (year, month, day),
        _ => return None,
    };
    let century = match year.len() {
        2 => 2_000,
        4 => 0,
        _ => return None,
    };
    let month = Month::try_from(month.parse::<u8>().ok()?).ok()?;
    let date =
        Date::from_calendar_date(century + year.parse::<i32>().ok()?, month, day.parse().ok()?);
    let digits = clock.split(|it: char| !it.is_ascii_digit() && it != ':').next().unwrap_or("");
    let mut numbers = digits.split_terminator(':').map(str::parse::<u8>);
    let mut next = || numbers.next().unwrap_or(Ok(0)).ok();
    let (hour, minute, second) = (next()?, next()?, next()?);
    let hour = match clock.get(clock.len().saturating_sub(2)..) {
        Some("AM" | "am") => hour % 12,
        Some("PM" | "pm") => hour % 12 + 12,
        _ => hour,
    };
    date.ok()?.with_hms(hour, minute, second).ok()
}

#[cfg(test)]
mod tests {
    use time::macros::datetime;

    use super::*;

    #[test]
    fn the_order_of_a_date_is_never_guessed() {
        let time = Some(datetime!(2026-03-02 13:05));
        assert_eq!(read("02/03/2026 13:05", First::Day), time);
        assert_eq!(read("3/2/26 1:05 PM", First::Month), time);
        assert_eq!(read("2026-03-02T13:05:00.250+01:00", First::Day), time);
        assert_eq!(read("02/03/2026", First::Year), None);
        assert_eq!(read("03/31/2026", First::Day), None);
    }
}
