//! The connection, the names and the asset of a command of clearing.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, Error, Result, bail};
use tributary_client::{Amount, AmountText, AssetCode, AssetEntry, Client, InstitutionId, Scheme};
use tributary_reports::InstitutionNames;
use tributary_reports::charter::words::list;
use tributary_reports::clearing::SETTLEMENT_FILE;

use crate::cluster::layout::Layout;
use crate::connect::connect;
use crate::exit::{WrongUsage, tell};
use crate::output::Format;

/// A read waits so long for a chain that is behind with its reports.
const REPORTS_WAIT: Duration = Duration::from_secs(5);

pub struct ClearingContext {
    pub client: Client,
    pub names: InstitutionNames,
    /// That of --currency.
    pub asset: Option<AssetEntry>,
    pub format: Format,
    pub settlement_file: PathBuf,
}

impl ClearingContext {
    pub async fn open(root: &Path, currency: Option<AssetCode>, format: Format) -> Result<Self> {
        let client = connect(root).await?;
        let asset = match currency {
            Some(code) => Some(
                client
                    .find_asset(code)
                    .await?
                    .cloned()
                    .with_context(|| format!("there is no asset {code}: see `assets list`"))?,
            ),
            None => None,
        };
        let names = InstitutionNames::read(&client).await?;
        let settlement_file = Layout::new(root).client().with_file_name(SETTLEMENT_FILE);
        Ok(Self { client, names, asset, format, settlement_file })
    }

    /// Those with an agent, or only that of --currency.
    pub async fn schemes(&self) -> Result<Vec<Scheme>> {
        let mut all = self.client.clearing().schemes().await?;
        all.retain(|it| {
            it.backing.agent().is_some()
                && self.asset.as_ref().is_none_or(|asset| *asset == it.asset)
        });
        Ok(all)
    }

    pub async fn scheme(&self) -> Result<Scheme> {
        match (&self.schemes().await?[..], &self.asset) {
            ([one], _) => Ok(one.clone()),
            ([], Some(asset)) => {
                bail!("{} has no settlement agent: see `clearing agent`", asset.code)
            }
            ([], None) => bail!(
                "no asset has a settlement agent: see `assets add --agent` and `clearing agent`"
            ),
            (all, _) => bail!(WrongUsage(format!(
                "give --currency, with one of {}",
                list(all.iter().map(|it| it.asset.code))
            ))),
        }
    }

    pub fn member(&self, name: &str) -> Result<InstitutionId> {
        self.names.find(name).map_err(Error::msg)
    }

    /// Returns whether all chains have reported.
    pub async fn wait_for_reports(&self, asset: &AssetEntry) -> Result<bool> {
        let late = self.client.clearing().wait_for_reports(asset.id, REPORTS_WAIT).await?;
        for chain in &late {
            tell(&format!(
                "warning: chain {chain} has not reported, so its last payments in {} are missing.",
                asset.code
            ));
        }
        Ok(late.is_empty())
    }
}

pub fn amount_in(text: &AmountText, asset: &AssetEntry) -> Result<Amount, WrongUsage> {
    text.in_asset(asset).map_err(|error| WrongUsage(error.to_string()))
}
