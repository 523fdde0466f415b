//! The option `--limit` of API keys and people.

use std::path::Path;

use anyhow::{Result, ensure};
use clap::Args;
use tributary_client::{AmountText, AssetCode};
use tributary_gateway::api_keys::AmountLimits;

use crate::accounts::names::{asset, parse_currency};
use crate::connect::connect;

#[derive(Debug, Args)]
pub struct LimitArguments {
    /// The largest payment or refund, such as GBP=50.00. Repeat it for each currency: others are refused.
    #[arg(long, value_name = "CURRENCY=AMOUNT", value_parser = parse)]
    limit: Vec<(AssetCode, AmountText)>,
}

impl LimitArguments {
    pub async fn resolve(&self, root: &Path) -> Result<AmountLimits> {
        let mut limits = AmountLimits::new();
        if self.limit.is_empty() {
            return Ok(limits);
        }
        let client = connect(root).await?;
        for (currency, text) in &self.limit {
            let amount = text.in_asset(asset(&client, *currency).await?)?;
            ensure!(limits.insert(*currency, amount).is_none(), "{currency} has two limits");
        }
        Ok(limits)
    }
}

fn parse(text: &str) -> Result<(AssetCode, AmountText), String> {
    let (currency, amount) = text.split_once('=').ok_or("write it like GBP=50.00")?;
    Ok((
        parse_currency(currency)?,
        amount.parse::<AmountText>().map_err(|error| error.to_string())?,
    ))
}
