//! Periods in arguments.

use std::ops::Range;
use std::time::Duration;

use anyhow::{Result, bail};
use clap::Args;
use tributary_client::TimeMs;
use tributary_reports::times::{DAY_MS, parse_end, parse_start};
pub use tributary_reports::times::{iso, parse_time};

use crate::exit::WrongUsage;

const UNITS_MS: [(&str, u64); 5] =
    [("d", DAY_MS), ("h", 3_600_000), ("m", 60_000), ("s", 1_000), ("ms", 1)];

#[derive(Debug, Clone, Copy, Args)]
pub struct Period {
    /// The first day (2026-03-01, in UTC), or a time (2026-03-01T00:00:00+01:00).
    #[arg(long, value_name = "DAY|TIME", value_parser = parse_start)]
    pub from: Option<TimeMs>,
    /// The last day, which is included, or a time, which is not.
    #[arg(long, value_name = "DAY|TIME", value_parser = parse_end)]
    pub to: Option<TimeMs>,
}

impl Period {
    pub const fn is_given(self) -> bool {
        self.from.is_some() || self.to.is_some()
    }

    pub fn range(self) -> Result<Range<TimeMs>> {
        let range = self.from.unwrap_or_default()..self.to.unwrap_or(TimeMs::new(u64::MAX));
        if range.is_empty() {
            let (from, to) = (iso(range.start), iso(range.end));
            bail!(WrongUsage(format!(
                "the period is empty: --from {from} is not before --to {to}"
            )));
        }
        Ok(range)
    }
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
