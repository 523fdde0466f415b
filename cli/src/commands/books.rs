//! `books`: checks that no money is missing on all chains together.

use std::collections::BTreeMap;

use anyhow::Result;
use serde_json::json;
use tributary_client::Client;

use crate::output::{Extended, Format, Rows, cells, print, print_line};

/// Prints the books. Fails if money is missing.
pub async fn run(client: &Client, format: Format) -> Result<()> {
    let summary = client.admin().books().await?;
    let mut rows = Rows::new(&["asset", "issued", "users", "proxies", "merchants", "in_flight"]);
    let mut documents = Vec::new();
    for asset in &summary.assets {
        let money = |minor| client.money(minor, asset.asset);
        let currency = super::currency(client, asset.asset);
        documents.push(Extended { first: asset, more: json!({ "currency": currency }) });
        rows.push(cells![
            currency,
            money(asset.issued),
            money(asset.users),
            money(asset.proxies),
            money(asset.merchants),
            money(asset.in_flight),
        ]);
    }
    print(format, &rows, &BTreeMap::from([("assets", documents)]))?;
    if format == Format::Table {
        print_line!("\nThe books of {} chains balance.", client.chain_ids().len())?;
    }
    Ok(())
}
