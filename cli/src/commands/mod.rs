//! The subcommands that pay and read through a router.

pub mod books;
pub mod chains;
pub mod epochs;
pub mod manage;
pub mod merchant;
pub mod merchants;
pub mod pay;
pub mod payment;
mod payment_cells;
pub mod registry;
pub mod rules;
pub mod shape;
pub mod statement;
pub mod users;
pub mod verify;

use anyhow::{Context, Result, bail};
use tributary_client::{
    Amount, AmountText, AskError, AssetEntry, AssetId, Client, ItemError, Operation, OperationError,
};
use tributary_reports::currency;
pub use tributary_reports::word;

use crate::exit::{OutcomeUnknown, WrongUsage};

/// `None` if the read is refused, as programs of release 0.1 do with what they do not know.
pub fn if_known<T>(read: Result<T, AskError>) -> Result<Option<T>, AskError> {
    match read {
        Err(AskError::Refused(reason)) => {
            tracing::debug!(reason, "a detail is left out");
            Ok(None)
        }
        read => read.map(Some),
    }
}

async fn asset_entry(client: &Client, asset: AssetId) -> Result<&AssetEntry> {
    let unknown = || format!("the cluster does not tell the decimals of asset {asset}");
    client.find_asset_by_id(asset).await.with_context(unknown)?.with_context(unknown)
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

pub async fn apply(client: &Client, operation: Operation) -> Result<()> {
    definite(client.admin().apply(operation).await)
}

/// Without a definite answer the exit code is that of an unknown outcome.
pub fn definite<T>(result: Result<T, OperationError>) -> Result<T> {
    match result {
        Err(OperationError::NoOutcome(ItemError::Unanswered { last, .. })) => {
            bail!(OutcomeUnknown(format!("the outcome is unknown ({last}); repeat the command")))
        }
        Err(error @ OperationError::NotAnnounced(_)) => {
            bail!(OutcomeUnknown(format!("{error}; repeat the command to wait for that")))
        }
        result => Ok(result?),
    }
}
