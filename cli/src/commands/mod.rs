//! The subcommands that pay and read through a router.

pub mod books;
pub mod chains;
pub mod database;
pub mod epochs;
pub mod evidence;
mod levels;
pub mod manage;
pub mod merchant;
pub mod merchants;
pub mod pay;
pub mod payment;
mod payment_cells;
mod payment_exchange;
pub mod rates;
pub mod registry;
pub mod rules;
pub mod shape;
pub mod signatures;
mod signers;
pub mod statement;
pub mod texts;
pub mod users;
pub mod verify;

use std::io::{self, IsTerminal as _};

use anyhow::{Context, Result};
use tributary_client::{Amount, AmountText, AssetEntry, AssetId, Client};
use tributary_reports::currency;
pub use tributary_reports::outcome::{apply, definite, if_known};
pub use tributary_reports::word;

use crate::exit::{WrongUsage, tell};

async fn asset_entry(client: &Client, asset: AssetId) -> Result<&AssetEntry> {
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
