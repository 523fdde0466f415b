//! `statement` of `merchants` and `customers`: the opening balance, movements and closing balance for a period.
//! `balance`: the closing balance alone, with the debt.

use std::io::{self, IsTerminal as _, Write as _};
use std::path::Path;

use anyhow::{Context as _, Result, bail};
use clap::Args;
use serde_json::json;
use tributary_client::{AccountId, Client};
use tributary_reports::statement::{self, StatementFile, TextSource};
use tributary_reports::times::{DayOrTime, Zone};

use crate::accounts::names::{Name, PartyType, find_customer, find_merchant, labels};
use crate::commands::currency;
use crate::exit::{WrongUsage, tell};
use crate::output::{Cell, Format, Rows, cells, print, stdout_error};
use crate::payments::texts;
use crate::times::Period;

#[derive(Debug, Args)]
pub struct StatementArguments {
    /// The account: its name, INSTITUTION/MERCHANT, or its id.
    name: Name,
    #[command(flatten)]
    period: Period,
}

#[derive(Debug, Args)]
pub struct BalanceArguments {
    /// The account: its name, INSTITUTION/MERCHANT, or its id.
    name: Name,
    /// A past day (2026-03-31), which is included, or a time, which is not.
    #[arg(long, value_name = "DAY|TIME")]
    at: DayOrTime,
    /// The time zone of that day, such as Europe/Berlin.
    #[arg(long, value_name = "ZONE", default_value = "UTC")]
    time_zone: Zone,
}

pub async fn run(
    client: &Client,
    root: &Path,
    StatementArguments { name, period }: &StatementArguments,
    party: PartyType,
    format: Format,
) -> Result<()> {
    period.range()?;
    let format = match format {
        Format::Table => statement::Format::Table,
        Format::Csv => statement::Format::Csv,
        Format::Json => statement::Format::Json,
        Format::Camt053 => statement::Format::Camt053,
        Format::Parquet if io::stdout().is_terminal() => {
            bail!(WrongUsage("Parquet is not text: add `> FILE`".to_owned()))
        }
        Format::Parquet => statement::Format::Parquet,
        Format::Pacs009 => bail!(crate::output::ONLY_WINDOWS),
    };
    let account = find(client, root, name, party).await?;
    let (period, zone) = (period.ends(), period.time_zone.clone());
    let source = match crate::database::open(root) {
        Ok(database) => Some(TextSource {
            is_behind: texts::catch_up(&database).await,
            database,
            with_metadata: true,
            has_failed: false,
        }),
        Err(error) => {
            tell(&format!("warning: texts are missing: {error:#}"));
            None
        }
    };
    let mut file =
        StatementFile::open_in_zone(labels(client, root), account, period, zone, format, source)
            .await?;
    while let Some(part) = file.next_part().await? {
        io::stdout().write_all(&part).map_err(stdout_error)?;
    }
    if file.lacks_texts() {
        tell(texts::MISSING);
    }
    io::stdout().flush().map_err(stdout_error)
}

pub async fn balance(
    client: &Client,
    root: &Path,
    BalanceArguments { name, at, time_zone }: &BalanceArguments,
    party: PartyType,
    format: Format,
) -> Result<()> {
    let at = time_zone.past_end(*at).map_err(WrongUsage)?;
    let account = find(client, root, name, party).await?;
    let past = Box::pin(client.balance_at(account, at)).await?;
    let past = past.with_context(|| format!("there is no customer or merchant {name}"))?;
    let (code, at) = (currency(client, past.asset), time_zone.iso(at));
    let document = json!({
        "account": account, "currency": code, "at": at, "balance": past.balance, "debt": past.debt,
    });
    let debt: Cell = match past.debt {
        None if format == Format::Table => "unknown".into(),
        debt => debt.map(|it| client.money(it, past.asset)).into(),
    };
    let mut rows = Rows::new(&["account", "currency", "at", "balance", "debt"]);
    let mut cells = cells![account.to_string(), code, at, client.money(past.balance, past.asset)];
    cells.push(debt);
    rows.push(cells);
    print(format, &rows, &document)
}

async fn find(client: &Client, root: &Path, name: &Name, party: PartyType) -> Result<AccountId> {
    Ok(match party {
        PartyType::Customer => find_customer(client, root, name).await?.id,
        PartyType::Merchant => find_merchant(client, root, name).await?.id,
    })
}
