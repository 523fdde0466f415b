//! `names`: lists, sets and erases display names.

use std::collections::BTreeSet;
use std::path::Path;

use anyhow::{Context as _, Result, ensure};
use clap::Subcommand;
use serde_json::json;
use tributary_client::{AccountClass, AccountName};
use tributary_database::names::{Change, Filter, account_of, display_name};
use tributary_reports::NameBook;

use super::customers::offline_book;
use super::own;
use crate::connect::connect;
use crate::exit::tell;
use crate::output::{Format, Rows, cells, print};

const PAGE_NAMES: usize = 10_000;

#[derive(Debug, Subcommand)]
pub enum NamesCommand {
    /// List the display names.
    List,
    /// Show one account's display name.
    Show {
        /// The name of a customer or merchant.
        #[arg(value_parser = parse_account)]
        account: AccountName,
    },
    /// Give an account a display name of any text.
    Set {
        /// The name of a customer or merchant.
        #[arg(value_parser = parse_account)]
        account: AccountName,
        /// What tables and pages show for it.
        #[arg(value_parser = display_name)]
        text: String,
    },
    /// Erase a display name. No import brings it back.
    Erase {
        /// The account's name, or the text that the imported file had for it.
        #[arg(value_parser = parse_account)]
        account: AccountName,
    },
}

pub async fn run(root: &Path, command: NamesCommand, format: Format) -> Result<()> {
    ensure!(root.is_dir(), "{} holds no cluster", root.display());
    let database = crate::database::open(root)?;
    let book = offline_book(root, database.clone())?;
    let shown = match command {
        NamesCommand::List => all(&book).await.context("cannot read the display names")?,
        NamesCommand::Show { account } => {
            let ids = book.namesakes(&account);
            let stored = book.of_accounts(&ids).await.context("cannot read the display names")?;
            let texts = ids.iter().filter_map(|id| stored.get(*id)?.display_name.clone());
            let names: BTreeSet<_> = texts.map(|text| (account, text)).collect();
            ensure!(!names.is_empty(), "{account} has no display name: see `names list`");
            names
        }
        NamesCommand::Set { account, text } => {
            let client = connect(root).await?;
            let mut found = Vec::from_iter(own(&client, AccountClass::User, &account).await?);
            found.extend(own(&client, AccountClass::Hf, &account).await?);
            ensure!(!found.is_empty(), "there is no account named {account}");
            for it in found {
                let change = Change { display_name: Some(Some(text.clone())), ..Change::default() };
                book.change(it.id, Some(account), change)
                    .await
                    .context("cannot store the display name")?;
            }
            [(account, text)].into()
        }
        NamesCommand::Erase { account } => {
            for id in book.namesakes(&account) {
                database.check_erasure(id).await.context("cannot erase the display name")??;
            }
            let had_one =
                book.erase_display_name(account).await.context("cannot erase the display name")?;
            ensure!(had_one, "{account} has no display name: see `names list`");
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

async fn all(book: &NameBook) -> Result<BTreeSet<(AccountName, String)>> {
    let (filter, mut all) =
        (Filter { has_display_name: true, ..Filter::default() }, BTreeSet::new());
    for class in [AccountClass::User, AccountClass::Hf] {
        let mut next = Some(None);
        while let Some(after) = next {
            let page = book.search(class, &filter, after, PAGE_NAMES).await?;
            all.extend(page.found.into_iter().filter_map(|(_, it)| it.name.zip(it.display_name)));
            next = page.next.map(Some);
        }
    }
    Ok(all)
}

fn parse_account(text: &str) -> Result<AccountName, String> {
    account_of(text).map(|(name, _)| name)
}
