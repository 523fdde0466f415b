//! Clearing between institutions: its events, its gauges, and what routes and pages share.

pub(crate) mod cursor;
pub(crate) mod events;
pub(crate) mod routes;
pub(crate) mod watch;
pub(crate) mod wire;

use tributary_client::{Balance, HeadroomSample, TimeMs};
pub use tributary_reports::clearing::headroom_of;
use tributary_reports::times::DAY_MS;

/// The start of each quarter of an hour of the last day, with its lowest headroom. That is `None` before
/// the first sample.
pub fn lowest_by_quarter(
    samples: &[HeadroomSample],
    now: TimeMs,
) -> impl Iterator<Item = (TimeMs, Option<Balance>)> {
    // Block time can be ahead of this machine's clock.
    let now = samples.last().map_or(now, |it| it.start.max(now));
    let newest = now.minus_ms(now.get() % HeadroomSample::PERIOD_MS);
    (0..DAY_MS / HeadroomSample::PERIOD_MS).rev().map(move |age| {
        let start = newest.minus_ms(age * HeadroomSample::PERIOD_MS);
        let sample = samples.iter().rfind(|it| it.start <= start);
        (start, sample.map(|it| if it.start == start { it.lowest } else { it.last }))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_quarter_without_a_sample_has_the_last_headroom_before_it() {
        let time = |quarter| TimeMs::new(quarter * HeadroomSample::PERIOD_MS);
        let samples = [(200, 5, 7), (202, -1, 3)].map(|(quarter, lowest, last)| HeadroomSample {
            start: time(quarter),
            lowest: Balance::from_signed(lowest),
            last: Balance::from_signed(last),
        });
        let known = |now| -> Vec<_> {
            lowest_by_quarter(&samples, time(now).plus_ms(9))
                .filter_map(|it| it.1?.to_signed())
                .collect()
        };
        assert_eq!(known(203), [5, 7, -1, 3]);
        assert_eq!(known(201), [5, 7, -1]);
        assert_eq!(known(400), [3; 96]);
    }
}
