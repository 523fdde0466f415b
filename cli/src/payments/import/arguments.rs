//! The options of `import`, and what they mean without a value.

use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Result, ensure};
use clap::Args;
use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser};
use tributary_client::{Amount, Genesis, TimeMs};
use tributary_import::Opening;
use tributary_import::map::{BUILT_IN, CAMT_NAMES, First, Map, Mark};
use tributary_import::source::{Form, parse_encoding};

use crate::cluster::layout::LOCAL_CLUSTER_NAME;
use crate::times::parse_key_period;

/// 2026-12-26T05:00:00Z. The genesis has no field for an import's default, because front-ends of
/// release 0.1 would refuse it. Its time is the same on every machine.
const NEW_CLUSTERS_SINCE: TimeMs = TimeMs::new(1_798_261_200_000);

#[derive(Debug, Clone, Default, Args)]
pub struct ImportArguments {
    /// CSV, a workbook (xlsx) or a bank statement (camt.052, .053, .054). It may be in a zip or
    /// gzip file.
    #[arg(required_unless_present = "print_map")]
    pub file: Option<PathBuf>,
    /// Show the report that the import would have, and change nothing.
    #[arg(long)]
    pub dry_run: bool,
    /// Which columns make a payment: decimal, stripe, paypal, adyen, sumup, camt.053, or a file.
    #[arg(long, value_name = "NAME|FILE")]
    pub map: Option<PathBuf>,
    /// The merchant of every row, instead of the map's.
    #[arg(long, value_name = "NAME", requires = "map")]
    pub merchant: Option<String>,
    /// The decimal mark of the amounts, instead of the map's. It decides whether 1.250 is above a
    /// thousand.
    #[arg(long, value_name = "MARK", requires = "map", alias = "decimal")]
    #[arg(value_parser = one_of([("point", Mark::Point), ("comma", Mark::Comma)]))]
    pub decimal_mark: Option<Mark>,
    /// The order of dates such as 03/04/2026, instead of the map's.
    #[arg(long, value_name = "ORDER", requires = "map")]
    #[arg(value_parser = one_of([("day-first", First::Day), ("month-first", First::Month)]))]
    pub dates: Option<First>,
    /// Write a built-in map to stdout, as the start of your own.
    #[arg(long, value_name = "NAME", conflicts_with = "file", ignore_case = true)]
    #[arg(value_parser = map_names())]
    pub print_map: Option<String>,
    /// Money to create for each customer: an amount in minor units, once; or with auto what its
    /// unpaid rows spend. The default is auto on clusters of `cluster up` and on those from before
    /// 2026-12-26, else 0.
    #[arg(long, value_name = "auto|MINOR")]
    pub opening_customers: Option<Opening>,
    /// The same for each merchant. With auto, it gets what its unpaid rows refund.
    #[arg(long, value_name = "auto|MINOR")]
    pub opening_merchants: Option<Opening>,
    /// Leave bad rows out and write them, with reasons, to this file.
    #[arg(long, value_name = "FILE")]
    pub skip_bad: Option<PathBuf>,
    /// How long the cluster keeps each reference, such as 90d. By default as long as the operator
    /// allows. With 0, only this directory's journal has them.
    #[arg(long, value_name = "PERIOD", value_parser = parse_kept_period)]
    pub keep_references: Option<Duration>,
    /// The encoding of text that has no byte order mark, such as windows-1250.
    #[arg(long, value_name = "NAME")]
    pub encoding: Option<String>,
    /// The sheet of a workbook, if several have payments or it is hidden.
    #[arg(long, value_name = "NAME")]
    pub sheet: Option<String>,
    /// Do not ask if rows may have been paid by an import that left no references in the cluster.
    #[arg(long)]
    pub yes: bool,
}

impl ImportArguments {
    pub(super) fn form(&self) -> Result<Form> {
        let mut map = self.map.as_deref().map(Map::load).transpose()?.unwrap_or_default();
        if let Some(merchant) = &self.merchant {
            map.set_merchant(merchant)?;
        }
        if let Some(mark) = self.decimal_mark {
            map.set_decimal(mark)?;
        }
        if let Some(first) = self.dates {
            map.set_dates(first)?;
        }
        let encoding = self.encoding.as_deref().map(parse_encoding).transpose();
        let encoding = encoding.map_err(|error| anyhow::anyhow!("--encoding: {error}"))?;
        Ok(Form { map, encoding, sheet: self.sheet.clone() })
    }

    /// Fails if the file of bad rows is one that the import reads.
    pub(super) fn check_skip_bad(&self) -> Result<()> {
        let Some(path) = &self.skip_bad else { return Ok(()) };
        let identity = |path: &Path| path.metadata().ok().map(|file| (file.dev(), file.ino()));
        let is_it = |other: &PathBuf| identity(path).is_some_and(|it| Some(it) == identity(other));
        let is_input = self.file.iter().chain(&self.map).any(is_it);
        let is_journal = path.extension().is_some_and(|it| it == "import-journal");
        let shown = path.display();
        ensure!(!is_input && !is_journal, "--skip-bad would overwrite {shown}: name another file");
        Ok(())
    }
}

/// Whether imports may have run on the cluster before they used keys.
pub(super) fn is_from_before_keys(genesis: &Genesis) -> bool {
    genesis.created < NEW_CLUSTERS_SINCE
}

pub(super) fn default_opening(genesis: &Genesis) -> Opening {
    match is_from_before_keys(genesis) || genesis.cluster == LOCAL_CLUSTER_NAME {
        true => Opening::Auto,
        false => Opening::Fixed(Amount::ZERO),
    }
}

fn map_names() -> PossibleValuesParser {
    let own = BUILT_IN.map(|(name, _)| PossibleValue::new(name));
    let others = CAMT_NAMES.map(|name| PossibleValue::new(name).hide(true));
    PossibleValuesParser::new(own.into_iter().chain(others))
}

/// Reads one of two words.
fn one_of<T: Copy + Send + Sync + 'static>(
    [first, second]: [(&'static str, T); 2],
) -> impl TypedValueParser<Value = T> {
    let value = move |word: String| if word == first.0 { first.1 } else { second.1 };
    PossibleValuesParser::new([first.0, second.0]).map(value)
}

fn parse_kept_period(text: &str) -> Result<Duration, String> {
    if text == "0" { Ok(Duration::ZERO) } else { parse_key_period(text) }
}
