//! The options that choose the files of a query.

use std::path::PathBuf;

use anyhow::{Context as _, Result};
use clap::Args;
use tributary_reports::times::parse_start;
use tributary_warehouse::Day;

/// Which files a query reads.
#[derive(Debug, Clone, Default, Args)]
pub struct Selection {
    /// The first day (2026-03-01, in UTC) of the tables that have days.
    #[arg(long, value_name = "DAY", value_parser = parse_day)]
    pub(super) from: Option<Day>,
    /// Their last day, which is included.
    #[arg(long, value_name = "DAY", value_parser = parse_day)]
    pub(super) to: Option<Day>,
    /// Where copies of a bucket's files are kept. By default ~/.cache/tributary/warehouse.
    #[arg(long, value_name = "DIR")]
    pub(super) cache: Option<PathBuf>,
}

fn parse_day(text: &str) -> Result<Day> {
    let start = parse_start(text).ok().filter(|time| Day::of(*time).start() == *time);
    start.map(Day::of).context("write a day as 2026-03-01")
}
