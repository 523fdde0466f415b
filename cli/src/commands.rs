//! What the commands that pay and read through a router share.

use std::io::{self, IsTerminal as _};

use anyhow::{Context, Result};
use tributary_client::{Amount, AmountText, AssetEntry, AssetId, Client};
pub use tributary_reports::outcome::{apply, definite, if_known};
pub use tributary_reports::{currency, word};

use crate::exit::{WrongUsage, tell};

pub(crate) async fn asset_entry(client: &Client, asset: AssetId) -> Result<&AssetEntry> {
    let unknown = || format!("the cluster does not tell the decimals of asset {asset}");
    client.find_asset_by_id(asset).await.with_context(unknown)?.with_context(unknown)
}

/// A typed amount in minor units. At a terminal, it points out that `12` means 0.12.
pub async fn amount(client: &Client, text: &AmountText, asset: AssetId) -> Result<Amount> {
    match text.as_minor() {
        Some(minor) => {
            let money = client.money(minor, asset).to_string();
            if io::stderr().is_terminal() && !minor.is_zero() && money.contains('.') {
                tell(&format!(
                    "note: {minor} means {money}. An amount without a decimal point is in minor units."
                ));
            }
            Ok(minor)
        }
        None => {
            let amount = text.in_asset(asset_entry(client, asset).await?);
            Ok(amount.map_err(|error| WrongUsage(error.to_string()))?)
        }
    }
}
