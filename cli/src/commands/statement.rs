//! `merchants statement`: a merchant's opening balance, movements and closing balance for a period.

use std::io::{self, IsTerminal as _, Write as _};
use std::path::Path;

use anyhow::{Result, bail};
use clap::Args;
use tributary_client::Client;
use tributary_reports::statement::{self, StatementFile};

use crate::exit::WrongUsage;
use crate::names::{Name, find_merchant, labels};
use crate::output::{Format, stdout_error};
use crate::times::Period;

#[derive(Debug, Args)]
pub struct StatementArguments {
    /// The merchant: its name, INSTITUTION/NAME, or its id.
    name: Name,
    #[command(flatten)]
    period: Period,
}

pub async fn run(
    client: &Client,
    root: &Path,
    StatementArguments { name, period }: &StatementArguments,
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
    let (merchant, period) =
        (find_merchant(client, root, name).await?.id, (period.from, period.to));
    let mut file = StatementFile::open(labels(client, root), merchant, period, format).await?;
    while let Some(part) = file.next_part().await? {
        io::stdout().write_all(&part).map_err(stdout_error)?;
    }
    io::stdout().flush().map_err(stdout_error)
}
