//! `statement` of `merchants` and `customers`: the opening balance, movements and closing balance for a period.

use std::io::{self, IsTerminal as _, Write as _};
use std::path::Path;

use anyhow::{Result, bail};
use clap::Args;
use tributary_client::Client;
use tributary_reports::statement::{self, StatementFile, TextSource};

use crate::accounts::names::{Name, PartyType, find_customer, find_merchant, labels};
use crate::exit::{WrongUsage, tell};
use crate::output::{Format, stdout_error};
use crate::payments::texts;
use crate::times::Period;

#[derive(Debug, Args)]
pub struct StatementArguments {
    /// The account: its name, INSTITUTION/MERCHANT, or its id.
    name: Name,
    #[command(flatten)]
    period: Period,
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
    let account = match party {
        PartyType::Customer => find_customer(client, root, name).await?.id,
        PartyType::Merchant => find_merchant(client, root, name).await?.id,
    };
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
