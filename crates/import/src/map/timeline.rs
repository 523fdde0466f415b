//! The times of a whole file: whether day or month is first, its period, and whether its newest
//! row is first.

use std::collections::BTreeMap;

use time::Date;
use tributary_client::AssetCode;

use super::Map;
use super::date::{self, First, Moment};
use super::reading::Booking;
use crate::source::shown;

/// The time of a row if the day is first, and if the month is. Both are equal where that is known.
pub(super) type Readings = [Moment; 2];

#[derive(Default)]
pub struct Timeline {
    /// The order that a date of the file has shown, and its line.
    order: Option<(First, u32)>,
    /// One for each of the [`Readings`].
    sequences: [Sequence; 2],
    has_two_readings: bool,
}

/// The times of the valid rows.
#[derive(Default)]
struct Sequence {
    period: Option<(Date, Date)>,
    /// The instants of the first and of the latest row.
    ends: Option<(i64, i64)>,
    latest: BTreeMap<AssetCode, i64>,
    /// From one row of a currency to the next: the steps back in time, less those forward.
    steps_back: i64,
}

/// What the times of a file tell.
pub struct Dates {
    /// The first and the last day.
    pub period: Option<(Date, Date)>,
    /// If the map has `unique`: the first day in any reading.
    pub unique_since: Option<Date>,
    pub is_newest_first: bool,
    pub notes: Vec<String>,
}

impl Timeline {
    /// The first date that has only one reading decides the order of all.
    pub(super) fn read(&mut self, text: &str, line: u32, first: First) -> Result<Readings, String> {
        let no_date = || {
            let (text, example) = (shown(text), first.example());
            format!("{text} is no date like {example}; see --dates")
        };
        if first != First::Either {
            return date::read(text, first).map(|it| [it; 2]).ok_or_else(no_date);
        }
        let (moment, own) = match (date::read(text, First::Day), date::read(text, First::Month)) {
            (None, None) => return Err(no_date()),
            (Some(moment), None) => (moment, First::Day),
            (None, Some(moment)) => (moment, First::Month),
            (Some(by_day), Some(by_month)) => {
                return Ok(match self.order {
                    None => [by_day, by_month],
                    Some((First::Month, _)) => [by_month; 2],
                    Some(_) => [by_day; 2],
                });
            }
        };
        match *self.order.get_or_insert((own, line)) {
            (order, _) if order == own => Ok([moment; 2]),
            (order, line) => {
                let part = if order == First::Day { "day" } else { "month" };
                Err(format!("{} has not the {part} first, as line {line} has", shown(text)))
            }
        }
    }

    /// Takes the time of a valid row.
    pub fn add(&mut self, booking: &Booking<'_>) {
        let Some(readings) = booking.time else { return };
        self.has_two_readings |= readings[0] != readings[1];
        for (sequence, moment) in self.sequences.iter_mut().zip(readings) {
            sequence.add(moment, booking.asset.code);
        }
    }

    pub fn finish(self, map: &Map) -> Dates {
        let [by_day, by_month] = &self.sequences;
        let chosen = if matches!(self.order, Some((First::Month, _))) { by_month } else { by_day };
        let is_newest_first = chosen.is_newest_first();
        let mut notes = Vec::new();
        let is_open = map.dates == First::Either && self.order.is_none() && self.has_two_readings;
        if let Some((first, last)) = by_month.period.filter(|_| is_open) {
            let is_same = by_month.is_newest_first() == is_newest_first;
            let order = if is_same { "" } else { ", and are paid in the opposite order" };
            notes.push(format!(
                "The dates have two readings, and were read with the day first. With --dates \
                 month-first, the rows are from {first} to {last}{order}."
            ));
        }
        if is_newest_first {
            notes.push("The newest row is first, so rows are paid from the end.".to_owned());
        }
        let first_days = self.sequences.iter().filter_map(|it| Some(it.period?.0));
        let unique_since = first_days.min().filter(|_| map.unique);
        Dates { period: chosen.period, unique_since, is_newest_first, notes }
    }
}

impl Sequence {
    fn add(&mut self, moment: Moment, currency: AssetCode) {
        let (day, instant) = (moment.local.date(), moment.instant());
        let (first, last) = self.period.unwrap_or((day, day));
        self.period = Some((first.min(day), last.max(day)));
        self.ends.get_or_insert((instant, instant)).1 = instant;
        if let Some(before) = self.latest.insert(currency, instant) {
            self.steps_back += (before - instant).signum();
        }
    }

    /// A statement can list one currency after the other, so its ends alone do not tell.
    fn is_newest_first(&self) -> bool {
        match self.latest.len() > 1 && self.steps_back != 0 {
            true => self.steps_back > 0,
            false => self.ends.is_some_and(|(first, last)| first > last),
        }
    }
}
