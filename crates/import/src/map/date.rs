//! Dates and times as files write them.

use serde::Deserialize;
use time::{Date, Month, PrimitiveDateTime, Time};

const MONTHS: [&str; 12] = [
    "january",
    "february",
    "march",
    "april",
    "may",
    "june",
    "july",
    "august",
    "september",
    "october",
    "november",
    "december",
];

/// The first part of a date. One that begins with its year, or names its month, is always read.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Deserialize)]
pub enum First {
    #[default]
    #[serde(rename = "year-first")]
    Year,
    #[serde(rename = "day-first")]
    Day,
    #[serde(rename = "month-first")]
    Month,
    /// Day or month, the same in the whole file.
    #[serde(rename = "either")]
    Either,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Moment {
    /// As the file has it.
    pub local: PrimitiveDateTime,
    /// Zero unless the zone is written as a number.
    minutes_east: i64,
}

impl Moment {
    /// Seconds, by which the times of different zones are compared.
    pub const fn instant(self) -> i64 {
        self.local.assume_utc().unix_timestamp() - self.minutes_east * 60
    }
}

impl First {
    pub(crate) const fn example(self) -> &'static str {
        match self {
            Self::Year => "2026-03-31",
            Self::Day => "31/03/2026",
            Self::Month => "03/31/2026",
            Self::Either => "31/03/2026 or 03/31/2026",
        }
    }
}

/// A date, with the time and the zone if they follow it.
pub fn read(text: &str, order: First) -> Option<Moment> {
    let (parts, rest) = date_parts(text)?;
    let is_name = |part: &str| part.starts_with(|it: char| it.is_ascii_alphabetic());
    let (year, month, day) = match (parts, order) {
        ([month, day, year], _) if is_name(month) => (year, month, day),
        ([year, month, day], _) if year.len() == 4 => (year, month, day),
        ([day, month, year], _) if is_name(month) => (year, month, day),
        ([day, month, year], First::Day) => (year, month, day),
        ([month, day, year], First::Month) => (year, month, day),
        _ => return None,
    };
    let century = match year.len() {
        2 => 2_000,
        4 => 0,
        _ => return None,
    };
    let year = century + year.parse::<i32>().ok()?;
    let date = Date::from_calendar_date(year, month_of(month)?, day.parse().ok()?).ok()?;
    let is_gap = |it: char| it.is_whitespace() || matches!(it, ',' | 'T');
    if !rest.is_empty() && !rest.starts_with(|it| is_gap(it) || matches!(it, 'Z' | '+' | '-')) {
        return None;
    }
    let (time, minutes_east) = clock(rest.trim_start_matches(is_gap))?;
    Some(Moment { local: date.with_time(time), minutes_east })
}

/// The three numbers or words of a date, and what follows them.
fn date_parts(text: &str) -> Option<([&str; 3], &str)> {
    let (first, rest) = next_part(text);
    if first.len() == 8 && first.starts_with(|it: char| it.is_ascii_digit()) {
        return Some(([&first[..4], &first[4..6], &first[6..]], rest));
    }
    let gaps = ['-', '/', '.', ',', ' '];
    let (second, rest) = next_part(rest.strip_prefix(gaps)?.trim_start_matches(gaps));
    let (third, rest) = next_part(rest.strip_prefix(gaps)?.trim_start_matches(gaps));
    Some(([first, second, third], rest))
}

/// The digits or the letters that the text begins with, and the rest.
fn next_part(text: &str) -> (&str, &str) {
    let rest = match text.starts_with(|it: char| it.is_ascii_digit()) {
        true => text.trim_start_matches(|it: char| it.is_ascii_digit()),
        false => text.trim_start_matches(|it: char| it.is_ascii_alphabetic()),
    };
    text.split_at(text.len() - rest.len())
}

/// A number, or at least three letters of an English name.
fn month_of(text: &str) -> Option<Month> {
    let by_name = || {
        let start = Some(text.to_ascii_lowercase()).filter(|it| it.len() >= 3)?;
        (1_u8..).zip(MONTHS).find(|(_, name)| name.starts_with(&start)).map(|(number, _)| number)
    };
    Month::try_from(text.parse::<u8>().ok().or_else(by_name)?).ok()
}

/// The time of day, and the minutes by which its zone is ahead. Without a time it is midnight.
fn clock(text: &str) -> Option<(Time, i64)> {
    let is_clock = |text: &&str| text.starts_with(|it: char| it.is_ascii_digit());
    // A spreadsheet adds midnight to a date whose time is in the next column.
    let text = text.strip_prefix("00:00:00 ").filter(is_clock).unwrap_or(text);
    if !is_clock(&text) {
        return Some((Time::MIDNIGHT, 0));
    }
    let rest = text.trim_start_matches(|it: char| it.is_ascii_digit() || it == ':');
    let mut numbers = text[..text.len() - rest.len()].split_terminator(':').map(str::parse::<u8>);
    let mut next = || numbers.next().unwrap_or(Ok(0)).ok();
    let (hour, minute, second) = (next()?, next()?, next()?);
    let rest = rest.trim_start_matches(|it: char| it.is_ascii_digit() || it == '.');
    let word = rest.split_whitespace().next().unwrap_or("");
    let is_word = |forms: [&str; 2]| forms.iter().any(|form| word.eq_ignore_ascii_case(form));
    let hour = match (is_word(["am", "a.m."]), is_word(["pm", "p.m."])) {
        (true, _) => hour % 12,
        (_, true) => hour % 12 + 12,
        _ => hour,
    };
    Some((Time::from_hms(hour, minute, second).ok()?, minutes_east(rest).unwrap_or(0)))
}

/// Of a zone such as `+01:00`, `-0500` or `GMT+2`.
fn minutes_east(text: &str) -> Option<i64> {
    let (sign, size) = text.split_at(text.find(['+', '-'])? + 1);
    let (digits, rest) = next_part(size);
    let (hours, minutes) = match rest.strip_prefix(':') {
        Some(rest) => (digits, next_part(rest).0),
        None if digits.len() == 4 => digits.split_at(2),
        None => (digits, "0"),
    };
    let size = i64::from(hours.parse::<u8>().ok()?) * 60 + i64::from(minutes.parse::<u8>().ok()?);
    Some(if sign.ends_with('-') { -size } else { size })
}

#[cfg(test)]
mod tests {
    use time::macros::datetime;

    use super::*;

    #[test]
    fn ordinary_dates_are_read_and_their_order_is_never_guessed() {
        let (day, time) = (datetime!(2026-03-02 0:00), datetime!(2026-03-02 13:05));
        for (text, order, local, minutes_east) in [
            ("02/03/2026 13:05", First::Day, time, 0),
            ("02/03/26, 13:05", First::Day, time, 0),
            ("2. 3. 2026 13:05:00 CET", First::Day, time, 0),
            ("3/2/26 1:05 PM", First::Month, time, 0),
            ("3/2/26, 1:05\u{202f}p.m. GMT-5", First::Month, time, -300),
            ("3/2/2026 13:05 America/Los_Angeles", First::Month, time, 0),
            ("2026-03-02T13:05:00.250+01:00", First::Day, time, 60),
            ("2026-03-02 13:05:00 +0530", First::Year, time, 330),
            ("2026-03-02T13:05:00Z", First::Year, time, 0),
            ("2026-03-02 00:00:00 13:05:00", First::Year, time, 0),
            ("2026-03-02+01:00", First::Year, day, 0),
            ("2026-03-02-05:00", First::Year, day, 0),
            ("2026-03-02Z", First::Year, day, 0),
            ("20260302", First::Year, day, 0),
            ("02-Mar-26", First::Month, day, 0),
            ("March 2, 2026 1:05 pm", First::Day, time, 0),
        ] {
            assert_eq!(read(text, order), Some(Moment { local, minutes_east }), "{text}");
        }
        for (text, order) in [
            ("02/03/2026", First::Year),
            ("02/03/2026", First::Either),
            ("03/31/2026", First::Day),
            ("02/03 10:00", First::Day),
            ("02/03/2026 25:00", First::Day),
            ("2026-03-02x", First::Year),
            ("2 Ma 2026", First::Day),
            ("é/é/é", First::Day),
            ("", First::Day),
        ] {
            assert_eq!(read(text, order), None, "{text}");
        }
    }
}
