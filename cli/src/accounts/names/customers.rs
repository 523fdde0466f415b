//! The names of accounts, in the directory's database.
//!
//! A chain has only a hash of a customer's name. With the database, tables show names instead of
//! ids. No payment depends on it, so a failure is a warning.

use std::path::Path;

use anyhow::{Context as _, Result};
use tributary_client::{AccountClass, AccountId, Client, ClientConfig};
use tributary_database::Database;
use tributary_database::names::{Filter, NewName, Profiles};
use tributary_reports::{Labels, NameBook};

use crate::cluster::layout::Layout;
use crate::exit::tell;

/// The customers among which a mistyped name is looked for.
const COMPARED_NAMES_MAX: usize = 10_000;

pub fn book(client: &Client, root: &Path) -> Result<NameBook> {
    Ok(NameBook::new(crate::database::open(root)?, client.institution(), root.to_owned()))
}

/// For commands that work while the cluster is down.
pub fn offline_book(root: &Path, database: Database) -> Result<NameBook> {
    let config = ClientConfig::load(&Layout::new(root).client());
    let config = config.with_context(|| format!("{} holds no cluster", root.display()))?;
    Ok(NameBook::new(database, config.institution(), root.to_owned()))
}

pub async fn take_over(root: &Path, database: &Database) -> Result<()> {
    offline_book(root, database.clone())?.take_over().await
}

pub async fn remember(client: &Client, root: &Path, names: Vec<NewName>) {
    or_warn(async { book(client, root)?.remember(names).await }.await);
}

pub fn labels(client: &Client, root: &Path) -> Labels {
    let labels = Labels::without_customers(client.clone());
    match or_warn(book(client, root).map(Some)) {
        Some(book) => labels.with_names(book),
        None => labels,
    }
}

pub async fn profiles(client: &Client, root: &Path, accounts: &[AccountId]) -> Profiles {
    or_warn(async { Ok(book(client, root)?.of_accounts(accounts).await?) }.await)
}

/// For a suggestion.
pub async fn some_names(client: &Client, root: &Path) -> Vec<String> {
    let read = async {
        Ok(book(client, root)?
            .search(AccountClass::User, &Filter::default(), None, COMPARED_NAMES_MAX)
            .await?)
    };
    or_warn(read.await)
        .found
        .iter()
        .filter_map(|it| it.1.name_as_sent().map(str::to_owned))
        .collect()
}

fn or_warn<T: Default>(result: Result<T>) -> T {
    result.unwrap_or_else(|error| {
        tell(&format!("warning: names are missing, so tables show ids: {error:#}"));
        T::default()
    })
}
