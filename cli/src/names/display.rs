//! `names`: lists, sets and erases display names.

use std::path::Path;

use anyhow::{Context as _, Result, bail, ensure};
use clap::Subcommand;
use serde_json::json;
use tributary_client::{AccountClass, AccountName};
use tributary_import::names::{account_of, display_name};
use tributary_reports::display_names::{self, DisplayNames};

use super::own;
use crate::connect::connect;
use crate::exit::tell;
use crate::output::{Format, Rows, cells, print};

#[derive(Debug, Subcommand)]
pub enum NamesCommand {
    /// List the display names that this directory has.
    List,
    /// Give an account a display name of any text.
    Set {
        /// The name of a customer or merchant.
        #[arg(value_parser = parse_account)]
        account: AccountName,
        /// What tables and pages show for it.
        #[arg(value_parser = display_name)]
        text: String,
    },
    /// Erase a display name in this directory. No import brings it back.
    Erase {
        /// The account's name, or the text that the imported file had for it.
        #[arg(value_parser = parse_account)]
        account: AccountName,
    },
}

pub async fn run(root: &Path, command: NamesCommand, format: Format) -> Result<()> {
    ensure!(root.is_dir(), "{} holds no cluster", root.display());
    let stored = || display_names::read(root).context("cannot read the display names");
    let shown = match command {
        NamesCommand::List => stored()?,
        NamesCommand::Set { account, text } => {
            let client = connect(root).await?;
            if own(&client, AccountClass::User, &account).await?.is_none()
                && own(&client, AccountClass::Hf, &account).await?.is_none()
            {
                bail!("there is no account named {account}");
            }
            display_names::set(root, account, &text).context("cannot store the display name")?;
            [(account, text)].into()
        }
        NamesCommand::Erase { account } => {
            ensure!(
                stored()?.contains_key(&account),
                "{account} has no display name: see `names list`"
            );
            display_names::erase(root, account).context("cannot erase the display name")?;
            tell(&format!("The display name of {account} is erased."));
            return Ok(());
        }
    };
    let (mut rows, mut documents) = (Rows::new(&["account", "display_name"]), Vec::new());
    for (account, text) in shown {
        documents.push(json!({ "account": account, "display_name": text }));
        rows.push(cells![account.as_str(), text]);
    }
    print(format, &rows, &documents)
}

/// For tables. No payment depends on them, so a failure is a warning.
pub fn read(root: &Path) -> DisplayNames {
    display_names::read(root).unwrap_or_else(|error| {
        tell(&format!("warning: cannot read the display names: {error}"));
        DisplayNames::new()
    })
}

/// The display name of the account that tables call `label`.
pub fn of(root: &Path, label: &str) -> Option<String> {
    read(root).remove(&label.parse().ok()?)
}

fn parse_account(text: &str) -> Result<AccountName, String> {
    account_of(text).map(|(name, _)| name)
}
