//! The subcommands that pay and read through a router.

pub mod books;
pub mod chains;
pub mod manage;
pub mod merchant;
pub mod merchants;
pub mod pay;
pub mod payment;
pub mod registry;
pub mod statement;
pub mod users;
pub mod verify;

use anyhow::{Context, Result};
use tributary_client::{Amount, AmountText, AssetEntry, AssetId, Client};

use crate::exit::WrongUsage;

/// The code of an asset, or its number if the cluster does not tell the code.
fn currency(client: &Client, asset: AssetId) -> String {
    client.asset_by_id(asset).map_or_else(|| asset.to_string(), |entry| entry.code.to_string())
}

/// The word for a kind or a status.
fn word(value: impl std::fmt::Debug) -> String {
    format!("{value:?}").to_lowercase()
}

async fn asset_entry(client: &Client, asset: AssetId) -> Result<&AssetEntry> {
    let unknown = || format!("the cluster does not tell the decimals of asset {asset}");
    if client.asset_by_id(asset).is_none() {
        client.assets().await.with_context(unknown)?;
    }
    client.asset_by_id(asset).with_context(unknown)
}

/// A typed amount in minor units.
async fn amount(client: &Client, text: &AmountText, asset: AssetId) -> Result<Amount> {
    match text.as_minor() {
        Some(minor) => Ok(minor),
        None => {
            let amount = text.in_asset(asset_entry(client, asset).await?);
            Ok(amount.map_err(|error| WrongUsage(error.to_string()))?)
        }
    }
}
