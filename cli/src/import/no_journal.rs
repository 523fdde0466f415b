//! Warns before an import that could pay again what another machine has imported.

use std::collections::BTreeSet;
use std::io::{self, IsTerminal as _};

use anyhow::{Result, ensure};
use tributary_client::{AccountClass, AccountName, Client};
use tributary_import::plan::Plan;

use crate::exit::tell;
use crate::names;

/// Customers that are looked up. All merchants are, and every imported row has one.
const CUSTOMERS_CHECKED_MAX: usize = 16;

/// For an import without a journal. A person at a terminal is asked, unless `is_confirmed`.
pub async fn warn(client: &Client, plan: &Plan, is_confirmed: bool) -> Result<()> {
    let Some(name) = existing_account(client, plan).await? else { return Ok(()) };
    tell(&format!(
        "warning: no import journal is here, but accounts of this file exist, such as {name}. \
         Rows that another machine has imported would be paid again. If there are any, copy its \
         *.import-journal into the cluster's directory first."
    ));
    if !is_confirmed && io::stdin().is_terminal() && io::stderr().is_terminal() {
        tell("Import all the same? [y/N]");
        let mut answer = String::new();
        io::stdin().read_line(&mut answer)?;
        let is_yes = matches!(answer.trim().to_lowercase().as_str(), "y" | "yes");
        ensure!(is_yes, "nothing was submitted");
    }
    Ok(())
}

async fn existing_account(client: &Client, plan: &Plan) -> Result<Option<AccountName>> {
    let planned: BTreeSet<_> = plan.merchants.iter().map(|merchant| merchant.name).collect();
    let mut pages = client.merchants();
    while let Some(page) = pages.next().await? {
        let mut own =
            page.value.iter().filter(|it| it.account.institution() == client.institution());
        if let Some(merchant) = own.find(|merchant| planned.contains(&merchant.name)) {
            return Ok(Some(merchant.name));
        }
    }
    for customer in plan.customers.iter().take(CUSTOMERS_CHECKED_MAX) {
        if names::own(client, AccountClass::User, &customer.name).await?.is_some() {
            return Ok(Some(customer.name));
        }
    }
    Ok(None)
}
