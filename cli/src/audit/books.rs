//! `books`: checks that no money is missing on all chains together.

use std::collections::BTreeMap;

use anyhow::Result;
use serde_json::json;
use tributary_client::Client;

use crate::features::clearing::positions::InstitutionBooks;
use crate::output::{Extended, Format, Rows, cells, print, print_line};

/// Prints the books. Fails if money is missing.
pub async fn run(client: &Client, format: Format) -> Result<()> {
    let summary = client.admin().books().await?;
    let mut rows = Rows::new(&["asset", "issued", "users", "proxies", "merchants", "in_flight"]);
    let (mut documents, institutions) =
        (Vec::new(), InstitutionBooks::read_for_books(client, format).await?);
    for asset in &summary.assets {
        let money = |minor| client.money(minor, asset.asset);
        let currency = crate::commands::currency(client, asset.asset);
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
    let more = institutions
        .as_ref()
        .map_or_else(|| json!({}), |it| json!({ "institutions": it.documents }));
    print(format, &rows, &Extended { first: BTreeMap::from([("assets", documents)]), more })?;
    if format == Format::Table {
        if let Some(institutions) = institutions {
            print_line!("")?;
            institutions.print(format)?;
        }
        print_line!("\nThe books of {} chains balance.", client.chain_ids().len())?;
    }
    Ok(())
}
