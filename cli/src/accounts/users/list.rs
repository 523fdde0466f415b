//! `customers list`: the institution's customers.

use std::path::Path;

use anyhow::Result;
use clap::Args;
use serde_json::json;
use tributary_client::Client;
use tributary_database::names::Filter;
use tributary_database::texts::parse_pair;
use tributary_reports::customers::{self, CustomerCursor};
use tributary_reports::{Blocked, currency};

use crate::accounts::manage::status_cell;
use crate::accounts::names::customers::book;
use crate::accounts::names::profile;
use crate::exit::tell;
use crate::output::{Format, Rows, cells, print};

const ROWS_MAX: i64 = 100_000;

#[derive(Debug, Args)]
pub struct ListArguments {
    /// Only those with this text in their name, display name or description. It finds closed ones too.
    #[arg(long, value_name = "TEXT")]
    search: Option<String>,
    /// Only those with this metadata.
    #[arg(long, value_name = "KEY=VALUE", value_parser = parse_pair)]
    metadata: Option<(String, String)>,
    /// How many to show.
    #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..=ROWS_MAX))]
    limit: u32,
    /// Go on where an earlier list has ended.
    #[arg(long)]
    cursor: Option<CustomerCursor>,
}

pub async fn run(
    client: &Client,
    root: &Path,
    arguments: ListArguments,
    format: Format,
) -> Result<()> {
    let ListArguments { search, metadata, limit, mut cursor } = arguments;
    let (book, filter) =
        (book(client, root)?, Filter { text: search, metadata, has_display_name: false });
    let mut rows = Rows::new(&["name", "display_name", "status", "balance", "currency", "account"])
        .in_table(&["name", "display_name", "status", "balance", "account"]);
    let mut documents = Vec::new();
    while documents.len() < limit as usize {
        let page =
            customers::page(client, &book, &filter, cursor, limit as usize - documents.len())
                .await?;
        if let Some(error) = page.texts_missing {
            tell(&format!("warning: names are missing: {error}"));
        }
        let ids: Vec<_> = page.customers.iter().map(|it| it.0.account).collect();
        let all_blocked = Blocked::read_all(client, &ids).await?;
        for ((account, profile), blocked) in page.customers.into_iter().zip(all_blocked) {
            let (id, status, currency) =
                (account.account, blocked.status(account.status), currency(client, account.asset));
            let mut document = json!({
                "account": id, "name": profile.name, "status": status, "balance": account.balance,
                "currency": currency,
            });
            blocked.add_to(&mut document);
            profile::extend_json(&mut document, id, &profile);
            documents.push(document);
            let (name, balance) = (
                profile.name_as_sent().map(str::to_owned),
                client.money(account.balance, account.asset),
            );
            rows.push(cells![
                name,
                profile.display_name,
                status_cell(client, status, blocked, account.asset, format),
                balance,
                currency,
                id.to_string()
            ]);
        }
        cursor = page.next;
        if cursor.is_none() {
            break;
        }
    }
    print(format, &rows, &documents)?;
    if let Some(next) = cursor {
        tell(&format!("For the next page, add --cursor {next}"));
    }
    Ok(())
}
