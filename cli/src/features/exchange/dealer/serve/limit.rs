//! The limit on a rate's change, which keeps a mistyped rate out of the dealer's quotes.
//!
//! The last accepted rates are stored in a file, so a restart does not lift the limit.

use std::fs::File;
use std::io::{ErrorKind, Read as _};
use std::path::PathBuf;

use anyhow::{Context as _, Result};
use clap::Args;
use tributary_client::AssetCode;
use tributary_client::market::{Rate, ReferenceRates, SelectedRates};
use tributary_service::runtime::spawn_blocking;

use crate::accounts::names::parse_currency;

const STATE_BYTES_MAX: u64 = 1 << 20;

#[derive(Debug, Clone, Args)]
pub struct LimitOptions {
    /// Give no quotes in a currency whose rate differs by more from the last accepted one.
    #[arg(long, value_name = "PERCENT", default_value = "10%", value_parser = parse_change)]
    change_max: Rate,
    /// Accept this rate of the file despite --change-max, such as CHF=1.028. It can be repeated.
    #[arg(long, value_name = "CURRENCY=RATE", value_parser = parse_accepted)]
    accept_rate: Vec<(AssetCode, Rate)>,
    /// Where the last accepted rates are stored. By default in the directory of --cluster.
    #[arg(long, value_name = "FILE")]
    state: Option<PathBuf>,
}

pub struct ChangeLimit {
    options: LimitOptions,
    path: PathBuf,
    accepted: ReferenceRates,
    stored: ReferenceRates,
}

/// The rates of the dealer's currencies that are within the limit, and why each other one is not.
#[derive(Clone, Default)]
pub struct CheckedRates {
    pub rates: ReferenceRates,
    pub refusals: Vec<String>,
}

impl ChangeLimit {
    pub fn open(options: &LimitOptions, default_path: PathBuf) -> Result<Self> {
        let (path, mut bytes) = (options.state.clone().unwrap_or(default_path), Vec::new());
        let stored = match File::open(&path)
            .and_then(|it| it.take(STATE_BYTES_MAX).read_to_end(&mut bytes))
        {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(ReferenceRates::new()),
            read => read.and_then(|_| Ok(serde_json::from_slice(&bytes)?)),
        };
        let stored = stored.with_context(|| {
            format!(
                "cannot read the last accepted rates; to start without them, delete {}",
                path.display()
            )
        })?;
        Ok(Self { options: options.clone(), path, accepted: stored.clone(), stored })
    }

    /// A currency without an accepted rate is compared with the file's previous day, if it has one.
    pub fn check<'a>(
        &mut self,
        file: &SelectedRates,
        currencies: impl Iterator<Item = &'a AssetCode>,
    ) -> CheckedRates {
        let mut checked = CheckedRates::default();
        for (&code, &rate) in currencies.filter_map(|it| file.current.rates.get_key_value(it)) {
            let last =
                self.accepted.entry(code).or_insert(*file.earlier.get(&code).unwrap_or(&rate));
            let [old, new] = [*last, rate].map(|it| it.decimal((0, 0)));
            // The message shows seven digits, so those are enough to accept a rate.
            let is_named =
                |it: &(AssetCode, Rate)| it.0 == code && (it.1 == rate || Ok(it.1) == new.parse());
            if is_within(*last, rate, self.options.change_max)
                || self.options.accept_rate.iter().any(is_named)
            {
                *last = rate;
                checked.rates.insert(code, rate);
            } else {
                checked.refusals.push(format!(
                    "the rate of {code} has changed from {old} to {new}, which exceeds --change-max, \
                     so it is not quoted: correct the file, or restart with --accept-rate {code}={new}"
                ));
            }
        }
        checked
    }

    /// Stores the accepted rates if they have changed. A dealer in a read-only directory still
    /// quotes, so the error is a warning for the log.
    pub async fn store(&mut self) -> Result<(), String> {
        if self.accepted != self.stored {
            let (path, json) = (self.path.clone(), serde_json::to_vec(&self.accepted));
            let write =
                move || tributary_files::replace(&path, json?, tributary_files::PUBLIC_MODE);
            let written = spawn_blocking(write).await.expect("writing never panics");
            written.map_err(|error| {
                let (path, cause) = (self.path.display(), error.kind());
                format!(
                    "cannot write {path} ({cause}), so a restart forgets the rates: see --state"
                )
            })?;
            self.stored = self.accepted.clone();
        }
        Ok(())
    }
}

/// The change is measured from the lower rate, because the dealer quotes both directions.
fn is_within(one: Rate, other: Rate, change_max: Rate) -> bool {
    let change = || {
        let share = one.min(other).times(one.max(other).inverse())?;
        share.rest_of_one()?.times(share.inverse())
    };
    one == other || change().is_some_and(|it| it <= change_max)
}

fn parse_change(text: &str) -> Result<Rate, &'static str> {
    let share = || text.strip_suffix('%')?.parse::<Rate>().ok()?.times(Rate::new(1, 100)?);
    share().ok_or("write a percentage above zero, such as 10%")
}

fn parse_accepted(text: &str) -> Result<(AssetCode, Rate), &'static str> {
    let pair = |(code, rate): (&str, &str)| parse_currency(code).ok().zip(rate.parse().ok());
    text.split_once('=').and_then(pair).ok_or("write a currency and its rate, such as CHF=1.028")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_jump_is_refused_across_restarts_until_that_rate_is_accepted() {
        let folder = tempfile::tempdir().unwrap();
        let (path, accepted) = (folder.path().join("state"), parse_accepted("GBP=2").unwrap());
        let change_max = parse_change("10%").unwrap();
        let options = LimitOptions { change_max, accept_rate: vec![accepted], state: None };
        for (rate, quoted, refused) in [
            ("80", 0, 1),
            ("0.88", 1, 0),
            ("0.799", 0, 1),
            ("N/A", 0, 0),
            ("0.969", 0, 1),
            ("2", 1, 0),
            ("2.1", 1, 0),
            ("0.8", 0, 1),
        ] {
            let file = format!("Date,GBP,TRY\n2026-03-03,{rate},90\n2026-03-02,0.8,50\n");
            let file = SelectedRates::read(file.as_bytes(), None).unwrap();
            let mut limit = ChangeLimit::open(&options, path.clone()).unwrap();
            let checked = limit.check(&file, [accepted.0].iter());
            assert_eq!((checked.rates.len(), checked.refusals.len()), (quoted, refused), "{rate}");
            limit.store().await.unwrap();
        }
        let stored = std::fs::read_to_string(&path).unwrap();
        assert_eq!(stored, r#"{"GBP":{"gives":"21","takes":"10"}}"#, "the format of release 0.4");
        std::fs::write(&path, "{").unwrap();
        assert!(ChangeLimit::open(&options, path).is_err());
    }
}
