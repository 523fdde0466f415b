//! A dealer's prices, from a file of reference rates and a spread.

use std::fs::File;
use std::io::Read as _;
use std::path::PathBuf;
use std::time::{Duration, SystemTime};

use anyhow::{Context as _, Result, ensure};
use clap::Args;
use tributary_client::market::{RATES_FILE_BYTES_MAX, Rate, SelectedRates};
use tributary_client::{TimeMs, wall_clock};
use tributary_reports::times::{DAY_MS, parse_start};
use tributary_types::millis;

use crate::times::{iso, parse_period, period_text};

#[derive(Debug, Clone, Args)]
pub struct PriceOptions {
    /// The ECB's reference rates in CSV, XML or ZIP, or a file of that form. It is read again when it changes.
    #[arg(long, value_name = "FILE")]
    rates: PathBuf,
    /// What the dealer keeps of each exchange, such as 0.4%.
    #[arg(long = "spread", value_name = "PERCENT", value_parser = parse_spread)]
    pub share: Rate,
    /// Use the rates of this day, such as 2026-03-02, and not the newest of the file.
    #[arg(long, value_name = "DAY", value_parser = parse_day)]
    date: Option<TimeMs>,
    /// Give no quotes from rates whose day began longer ago. The default lasts over Easter.
    #[arg(long, value_name = "PERIOD", default_value = "6d", value_parser = parse_period)]
    age_max: Duration,
    /// Quote from rates of any age, to try an old file.
    #[arg(long, conflicts_with = "age_max")]
    any_age: bool,
}

/// Differs after a file has changed.
pub type FileVersion = (u64, SystemTime);

impl PriceOptions {
    /// `None` if the file cannot be looked at.
    pub fn version(&self) -> Option<FileVersion> {
        let file = self.rates.metadata().ok()?;
        Some((file.len(), file.modified().ok()?))
    }

    /// It blocks.
    pub fn read(&self) -> Result<SelectedRates> {
        let (mut bytes, path) = (Vec::new(), self.rates.display());
        File::open(&self.rates)
            .and_then(|it| it.take(RATES_FILE_BYTES_MAX as u64 + 1).read_to_end(&mut bytes))
            .with_context(|| format!("cannot read {path}"))?;
        let read = SelectedRates::read(&bytes, self.date).with_context(|| path.to_string())?;
        ensure!(
            !read.may_be_truncated,
            "{path}: it ends without a line break, so its last rate may be truncated: if that is \
             complete, add a line break"
        );
        let day = read.current.day;
        // A mistyped year would keep the rates young.
        let has_begun = day <= wall_clock().plus_ms(DAY_MS);
        ensure!(has_begun, "{path}: its rates are of {}, which is in the future", date(day));
        Ok(read)
    }

    /// The reason if the rates of this day are too old now.
    pub fn check_age(&self, day: TimeMs) -> Result<(), String> {
        let most = millis(self.age_max);
        match self.any_age || wall_clock().minus_ms(most) <= day {
            true => Ok(()),
            false => {
                Err(format!("the rates of {} are older than {}", date(day), period_text(most)))
            }
        }
    }
}

pub fn date(day: TimeMs) -> String {
    iso(day).split('T').take(1).collect()
}

fn parse_day(text: &str) -> Result<TimeMs, &'static str> {
    parse_start(text).ok().filter(|it| date(*it) == text).ok_or("write a day as 2026-03-02")
}

/// Returns what the customer gets of the value.
fn parse_spread(text: &str) -> Result<Rate, &'static str> {
    let share = text.strip_suffix('%').and_then(|percent| match percent {
        "0" | "0.0" | "0.00" => Some(Rate::ONE),
        _ => percent.parse::<Rate>().ok()?.times(Rate::new(1, 100)?)?.rest_of_one(),
    });
    share.ok_or("write a spread from 0% to below 100%, such as 0.4%")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_spread_is_a_percentage_below_the_whole() {
        assert_eq!(parse_spread("0.4%").ok(), Rate::new(996, 1_000));
        assert_eq!(parse_spread("0%"), Ok(Rate::ONE));
        for wrong in ["0.4", "100%", "-1%", "%", "0,4%"] {
            assert!(parse_spread(wrong).is_err(), "{wrong}");
        }
    }
}
