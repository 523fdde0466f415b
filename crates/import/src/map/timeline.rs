//! The times of a whole file: its period, and whether its newest row is first.

use time::{Date, PrimitiveDateTime};

use super::Map;
use super::reading::Booking;

#[derive(Default)]
pub struct Timeline {
    /// Of the first and of the latest valid row.
    ends: Option<(PrimitiveDateTime, PrimitiveDateTime)>,
    period: Option<(Date, Date)>,
}

/// What the times of a file tell.
pub struct Dates {
    /// The first and the last day.
    pub period: Option<(Date, Date)>,
    pub is_newest_first: bool,
    pub notes: Vec<String>,
}

impl Timeline {
    /// Takes the time of a valid row.
    pub fn add(&mut self, booking: &Booking<'_>) {
        let Some(time) = booking.time else { return };
        self.ends.get_or_insert((time, time)).1 = time;
        let (first, last) = self.period.unwrap_or((time.date(), time.date()));
        self.period = Some((first.min(time.date()), last.max(time.date())));
    }

    pub fn finish(self, _map: &Map) -> Dates {
        let is_newest_first = self.ends.is_some_and(|(first, last)| first > last);
        let note = "The newest row is first, so rows are paid from the end.";
        let notes = is_newest_first.then(|| note.to_owned()).into_iter().collect();
        Dates { period: self.period, is_newest_first, notes }
    }
}
