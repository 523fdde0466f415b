//! Lists and shows executed orders, and writes their proofs.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, bail};
use clap::Args;
use serde_json::{Value, json};
use tributary_client::compliance::{ExecutedOrder, Measure, OrderName, RegulatorOrder};
use tributary_client::{AccountClass, AccountId, AccountName, AssetId, Client, PaymentId};
use tributary_reports::currency;
use tributary_verifier::words;

use super::account::AccountArguments;
use crate::accounts::names::{HurriedLabels, Name};
use crate::audit::verify::{Proof, write};
use crate::exit::WrongUsage;
use crate::output::{Format, Rows, cells, print, print_line};
use crate::times::iso;

const COLUMNS: &[&str] = &[
    "time",
    "regulator",
    "id",
    "account",
    "measure",
    "amount",
    "currency",
    "to",
    "lifts",
    "state",
    "document",
    "chain",
    "operation",
    "payment",
];
const IN_TABLE: &[&str] =
    &["time", "regulator", "id", "account", "measure", "amount", "to", "lifts", "state"];

#[derive(Debug, Args)]
pub struct ListArguments {
    /// Only those about this account: a name, INSTITUTION/NAME, or an id.
    account: Option<Name>,
    /// The name is a merchant's, not a customer's.
    #[arg(long, requires = "account")]
    merchant: bool,
    /// Only those of this regulator.
    #[arg(long, value_name = "NAME")]
    regulator: Option<AccountName>,
    /// Only the blocks that are not lifted.
    #[arg(long)]
    in_force: bool,
}

#[derive(Debug, Args)]
pub struct ShowArguments {
    #[command(flatten)]
    account: AccountArguments,
    /// The order's id.
    id: AccountName,
    /// Its regulator, if several have used the id.
    #[arg(long, value_name = "NAME")]
    regulator: Option<AccountName>,
    /// Also write its proof to this file, for `proofs verify`.
    #[arg(long, value_name = "FILE")]
    proof: Option<PathBuf>,
}

pub async fn list(
    client: &Client,
    root: &Path,
    wanted: &ListArguments,
    format: Format,
) -> Result<()> {
    let mut all = match &wanted.account {
        Some(name) => {
            let account = AccountArguments::new(name.clone(), wanted.merchant).find(client).await?;
            client.compliance().orders_about(account.id).await?
        }
        None => client.compliance().orders().await?,
    };
    all.retain(|it| {
        wanted.regulator.is_none_or(|name| name == it.order.name.regulator)
            && (!wanted.in_force || it.is_in_force())
    });
    let (rows, documents) = table(client, root, &all).await?;
    print(format, &rows, &documents)
}

pub async fn one(
    client: &Client,
    root: &Path,
    wanted: &ShowArguments,
    format: Format,
) -> Result<()> {
    let mut all = client.compliance().orders_about(wanted.account.find(client).await?.id).await?;
    all.retain(|it| {
        let OrderName { regulator, id } = it.order.name;
        id == wanted.id && wanted.regulator.is_none_or(|name| name == regulator)
    });
    match &all[..] {
        [order] => show(client, root, order, wanted.proof.as_deref(), format).await,
        [] => bail!("the account has no order {}: see `legal-orders list`", wanted.id),
        _ => bail!(WrongUsage("several regulators have used this id: give --regulator".to_owned())),
    }
}

/// `None` also if the client may not read the account.
pub async fn executed(
    client: &Client,
    account: AccountId,
    name: OrderName,
) -> Result<Option<ExecutedOrder>> {
    if !client.access().covers(account) {
        return Ok(None);
    }
    Ok(client
        .compliance()
        .orders_about(account)
        .await?
        .into_iter()
        .find(|it| it.order.name == name))
}

/// Shows an order that this operation has just submitted. Another institution can read only that operation.
pub async fn after(
    client: &Client,
    root: &Path,
    (order, operation): (&RegulatorOrder, PaymentId),
    proof: Option<&Path>,
    format: Format,
) -> Result<()> {
    if let Some(found) = executed(client, order.account, order.name).await? {
        return show(client, root, &found, proof, format).await;
    }
    if let Some(path) = proof {
        let proved =
            client.prove_payment(operation).await?.context("no chain has the operation")?;
        write(path, &Proof::Outcome(Box::new(proved)))?;
    }
    if format == Format::Table {
        return print_line!(
            "{}\nIt is executed, by the operation {operation}.",
            words::order(order)
        );
    }
    let (OrderName { regulator, id }, account) = (order.name, order.account);
    let mut rows = Rows::new(&["regulator", "id", "account", "operation"]);
    rows.push(cells![regulator.as_str(), id.as_str(), account.to_string(), operation.to_string()]);
    let document =
        json!({ "regulator": regulator, "id": id, "account": account, "operation": operation });
    print(format, &rows, &document)
}

async fn show(
    client: &Client,
    root: &Path,
    order: &ExecutedOrder,
    proof: Option<&Path>,
    format: Format,
) -> Result<()> {
    if let Some(path) = proof {
        let proved = client.compliance().prove_order(order).await?;
        let proved =
            proved.with_context(|| format!("chain {} lacks the operation", order.chain))?;
        write(path, &Proof::Outcome(Box::new(proved)))?;
    }
    let (rows, documents) = table(client, root, &[*order]).await?;
    print(format, &rows, &documents[0])?;
    if format == Format::Table {
        print_line!("Its document has the fingerprint {}.", order.order.document)?;
    }
    Ok(())
}

async fn table(client: &Client, root: &Path, all: &[ExecutedOrder]) -> Result<(Rows, Vec<Value>)> {
    let (mut rows, mut documents) = (Rows::new(COLUMNS).in_table(IN_TABLE), Vec::new());
    let (mut labels, mut assets) = (HurriedLabels::new(client, root), BTreeMap::new());
    for it in all {
        let RegulatorOrder { name: OrderName { regulator, id }, account, document, .. } = it.order;
        let (measure, amount, to, lifts) = match it.order.measure {
            Measure::Block => ("block", None, None, None),
            Measure::BlockAmount(amount) => ("block", Some(amount), None, None),
            Measure::Seize { amount, to } => {
                ("seize", Some(amount), Some(labels.of(to).await), None)
            }
            Measure::Lift(lifted) => ("lift", None, None, Some(lifted)),
        };
        if amount.is_some() && !assets.contains_key(&account) {
            assets.insert(account, asset_of(client, account).await?);
        }
        let priced = amount.zip(assets.get(&account).copied());
        let (money, code) =
            priced.map(|it| (client.money(it.0, it.1), currency(client, it.1))).unzip();
        let state = match (it.is_lifted, it.is_in_force()) {
            (true, _) => "lifted",
            (_, true) => "in_force",
            _ => "done",
        };
        let (name, time) = (labels.of(account).await, iso(it.time));
        documents.push(json!({
            "time": time, "regulator": regulator, "id": id, "account": account, "name": name,
            "measure": measure, "amount": amount, "currency": code, "to": to, "lifts": lifts,
            "state": state, "document": document, "chain": it.chain, "operation": it.operation,
            "payment": it.payment(),
        }));
        rows.push(cells![
            time,
            regulator.as_str(),
            id.as_str(),
            name,
            measure,
            money,
            code,
            to,
            lifts.map(|it| it.id.to_string()),
            state,
            document.to_string(),
            it.chain.to_string(),
            it.operation.to_string(),
            it.payment().map(|id| id.to_string()),
        ]);
    }
    Ok((rows, documents))
}

async fn asset_of(client: &Client, account: AccountId) -> Result<AssetId> {
    let asset = match account.class() {
        AccountClass::Hf => client.merchant_profile(account).await?.map(|it| it.asset),
        _ => client.account(account).await?.map(|it| it.value.asset),
    };
    asset.with_context(|| format!("no chain has {account} just now"))
}
