//! `accounts`: its verbs, and one customer's account with its newest payments.

use std::path::Path;

use anyhow::{Context, Result};
use clap::{Args, Subcommand};
use serde_json::json;
use tributary_client::{AccountId, ChainId, Client, HistoryEntry};
use tributary_reports::{PaymentWords, PresentPayment};

use super::manage::{self, AccountChange};
use super::signers::{self, SignersCommand};
use super::{currency, if_known, payment_cells, word};
use crate::names::{Found, HurriedLabels, Name, display, find_customer};
use crate::output::{Extended, Format, Rows, print, print_line};
use crate::times::{Period, iso};

const COLUMNS: &[&str] = &[
    "position",
    "time_ms",
    "kind",
    "debit",
    "credit",
    "amount",
    "outcome",
    "id",
    "currency",
    "time",
    "payer",
    "payee",
    "reference",
    "type",
    "belongs_to",
    "movement",
];
const IN_TABLE: &[&str] =
    &["time", "movement", "payer", "payee", "amount", "outcome", "reference", "position", "id"];

#[derive(Debug, Subcommand)]
pub enum AccountsCommand {
    /// Show one customer's account and its newest payments.
    Show(AccountArguments),
    #[command(flatten)]
    Change(AccountChange),
    #[command(flatten)]
    Keys(SignersCommand),
}

#[derive(Debug, Args)]
pub struct AccountArguments {
    /// Its name or id.
    name: Name,
    /// How many payments to show.
    #[arg(long, default_value_t = 10, num_args = 0..=1, default_missing_value = "20")]
    history: u32,
    #[command(flatten)]
    period: Period,
}

pub async fn run(
    client: &Client,
    root: &Path,
    command: AccountsCommand,
    format: Format,
) -> Result<()> {
    match command {
        AccountsCommand::Show(it) => show(client, root, &it, format).await,
        AccountsCommand::Keys(it) => signers::run(client, root, it, format).await,
        AccountsCommand::Change(it) => manage::accounts(client, root, it, format).await,
    }
}

async fn show(
    client: &Client,
    root: &Path,
    arguments: &AccountArguments,
    format: Format,
) -> Result<()> {
    let period = arguments.period.range()?;
    let customer = find_customer(client, root, &arguments.name).await?;
    let (id, name) = (customer.id, &customer.label);
    let found = client.account(id).await?.with_context(|| format!("there is no account {name}"))?;
    let entries = client.account_history(id, &period, arguments.history as usize).await?;
    let (rows, entries) = history(client, root, &customer, entries, format).await?;
    let (account, chain) = (&found.value, found.chain);
    let holds = if_known(client.holds(id, None).await)?.flatten().map(|holds| holds.value);
    let display_name = display::of(root, name);
    if format == Format::Table {
        display_name.as_ref().map_or(Ok(()), |text| print_line!("{text}"))?;
        print_line!("{name} ({id}), {}", word(account.status))?;
        let (balance, time) = (client.money(account.balance, account.asset), iso(found.time));
        print_line!("balance {balance} as of block {} of chain {chain}, {time}", found.height)?;
        if let Some(holds) = holds.as_ref().filter(|holds| !holds.held.is_zero()) {
            let held = client.money(holds.held, account.asset);
            print_line!("held {held}, available {}", client.money(holds.available, account.asset))?;
        }
        print_line!("")?;
    }
    let first = json!({
        "account": id,
        "name": name,
        "chain": chain,
        "height": found.height,
        "asset": currency(client, account.asset),
        "status": account.status,
        "balance": account.balance,
        "debits": account.debits,
        "credits": account.credits,
        "history": entries,
    });
    let (held, available) = holds.map(|holds| (holds.held, holds.available)).unzip();
    let currency = currency(client, account.asset);
    let more = json!({ "currency": currency, "held": held, "available": available, "display_name": display_name });
    print(format, &rows, &Extended { first, more })
}

/// Rows have each payment once. JSON has every entry, so also the return of a refused transfer.
async fn history(
    client: &Client,
    root: &Path,
    customer: &Found,
    entries: Vec<(ChainId, HistoryEntry)>,
    format: Format,
) -> Result<(Rows, Vec<Extended<HistoryEntry>>)> {
    let present = PresentPayment::list(client, entries.clone()).await?;
    let mut present = present.into_iter().peekable();
    let mut labels = HurriedLabels::new(client, root);
    let own_or_id = |side: AccountId| match side == customer.id {
        true => customer.label.clone(),
        false => side.to_string(),
    };
    let mut label = async |side: AccountId| match side == customer.id {
        true => customer.label.clone(),
        false => labels.of(side).await,
    };
    let (mut rows, mut documents) = (Rows::new(COLUMNS).in_table(IN_TABLE), Vec::new());
    for (chain, entry) in entries {
        let payment = entry.payment;
        let (payer, payee) = (label(payment.debit).await, label(payment.credit).await);
        let (time, position) = (iso(entry.time), entry.position.to_string());
        let words = PaymentWords::of(&payment, &entry.receipt);
        let row = present.next_if(|it| it.entry == entry);
        let outcome = row.as_ref().map_or(entry.receipt.code, |it| it.outcome);
        let more = json!({
            "payer": payer,
            "payee": payee,
            "time_iso": time,
            "position_text": position,
            "type": words.type_field,
            "belongs_to": words.belongs_to,
            "chain": chain,
            "movement": words.movement,
            "outcome": outcome,
        });
        if row.is_some() {
            let mut cells = vec![
                ("id", payment.id.to_string().into()),
                ("debit", own_or_id(payment.debit).into()),
                ("credit", own_or_id(payment.credit).into()),
                ("outcome", outcome.as_str().into()),
            ];
            cells.extend(payment_cells::of_payment(client, &payment, &payer, &payee));
            cells.extend(payment_cells::of_place(entry.time, entry.position));
            cells.extend(payment_cells::of_words(words, format));
            rows.push_named(cells);
        }
        documents.push(Extended { first: entry, more });
    }
    Ok((rows, documents))
}
