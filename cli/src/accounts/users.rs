//! `customers`: its verbs, and one customer's account with its newest payments.

mod list;

use std::path::Path;

use anyhow::{Context, Result};
use clap::{Args, Subcommand};
use serde_json::json;
use tributary_client::{AccountId, ChainId, Client, HistoryEntry};
use tributary_reports::{Blocked, PaymentWords, PresentPayment, texts};

use super::manage::{self, AccountChange};
use super::signers::{self, SignersCommand};
use super::statement::{self, BalanceArguments, StatementArguments};
use crate::accounts::names::profile::{self, UpdateArguments};
use crate::accounts::names::{Found, HurriedLabels, Name, PartyType, find_customer};
use crate::commands::{currency, if_known};
pub(super) use crate::features::compliance::freezes::set_status;
use crate::features::compliance::levels::{self, LevelCommand};
use crate::output::{Extended, Format, Rows, print, print_line};
use crate::payments::payment_cells;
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
    "reference_text",
    "description",
    "metadata",
    "texts",
];
const IN_TABLE: &[&str] =
    &["time", "movement", "payer", "payee", "amount", "outcome", "reference", "position", "id"];

#[derive(Debug, Subcommand)]
pub enum AccountsCommand {
    /// List or search your customers.
    List(list::ListArguments),
    /// Show one customer's account and its newest payments.
    Show(AccountArguments),
    /// Write a customer's statement: opening balance, movements, closing balance.
    Statement(StatementArguments),
    /// Show a customer's balance and debt at a past time.
    Balance(BalanceArguments),
    #[command(flatten)]
    Change(AccountChange),
    /// Set a customer's display name, description or metadata.
    Update(UpdateArguments),
    /// Erase a customer's name, description and metadata, and those of its payments. The account stays.
    Erase {
        /// Its name or id.
        name: Name,
    },
    #[command(flatten)]
    Keys(SignersCommand),
    #[command(flatten)]
    Levels(LevelCommand),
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
        AccountsCommand::List(it) => list::run(client, root, it, format).await,
        AccountsCommand::Update(it) => {
            let found = find_customer(client, root, &it.name).await?;
            profile::update(client, root, &found, it.change()?, format).await
        }
        AccountsCommand::Erase { name } => {
            profile::erase(client, root, &find_customer(client, root, &name).await?).await
        }
        AccountsCommand::Show(it) => show(client, root, &it, format).await,
        AccountsCommand::Balance(it) => {
            statement::balance(client, root, &it, PartyType::Customer, format).await
        }
        AccountsCommand::Statement(it) => {
            statement::run(client, root, &it, PartyType::Customer, format).await
        }
        AccountsCommand::Keys(it) => signers::run(client, root, it, format).await,
        AccountsCommand::Levels(it) => levels::run(client, root, it, format).await,
        AccountsCommand::Change(it) => {
            manage::accounts(client, root, it, |id, to| set_status(client, root, id, to), format)
                .await
        }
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
    let blocked = Blocked::read(client, id).await?;
    let funds = holds.map(|holds| (holds.held, blocked.available(holds.available)));
    let profile = profile::read(client, root, id).await;
    let (lines, compliance) = levels::describe(client, &customer).await?.unzip();
    if format == Format::Table {
        profile::print_head(&profile)?;
        print_line!("{name} ({id}), {}", blocked.describe(account.status, client, account.asset))?;
        let (balance, time) = (client.money(account.balance, account.asset), iso(found.time));
        print_line!("balance {balance} as of block {} of chain {chain}, {time}", found.height)?;
        if let Some((held, available)) =
            funds.filter(|it| !it.0.is_zero() || blocked != Blocked::default())
        {
            let held = client.money(held, account.asset);
            print_line!("held {held}, available {}", client.money(available, account.asset))?;
        }
        for line in lines.into_iter().flatten() {
            print_line!("{line}")?;
        }
        print_line!("")?;
    }
    let first = json!({
        "account": id,
        "name": name,
        "chain": chain,
        "height": found.height,
        "asset": currency(client, account.asset),
        "status": blocked.status(account.status),
        "balance": account.balance,
        "debits": account.debits,
        "credits": account.credits,
        "history": entries,
    });
    let (held, available) = funds.unzip();
    let currency = currency(client, account.asset);
    let mut more = json!({ "currency": currency, "held": held, "available": available });
    blocked.add_to(&mut more);
    profile::extend_json(&mut more, id, &profile);
    if let Some(compliance) = compliance {
        more["compliance"] = compliance;
    }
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
    let payments: Vec<_> = entries.iter().map(|it| it.1.payment).collect();
    let parties: Vec<_> = payments.iter().flat_map(|it| [it.debit, it.credit]).collect();
    labels.prefetch(&parties).await;
    let own_or_id = |side: AccountId| match side == customer.id {
        true => customer.label.clone(),
        false => side.to_string(),
    };
    let mut label = async |side: AccountId| match side == customer.id {
        true => customer.label.clone(),
        false => labels.of(side).await,
    };
    let (mut rows, mut documents) = (Rows::new(COLUMNS).in_table(IN_TABLE), Vec::new());
    for ((chain, entry), texts) in
        entries.into_iter().zip(crate::payments::texts::of_all(root, &payments).await)
    {
        let payment = entry.payment;
        let (payer, payee) = (label(payment.debit).await, label(payment.credit).await);
        let (time, position) = (iso(entry.time), entry.position.to_string());
        let words = PaymentWords::of(&payment, &entry.receipt);
        let row = present.next_if(|it| it.entry == entry);
        let outcome = row.as_ref().map_or(entry.receipt.code, |it| it.outcome);
        let mut more = json!({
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
        texts::add_to(&mut more, &texts);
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
            cells.extend(texts::named_cells(&texts));
            if format == Format::Table {
                cells.push(("reference", texts::shown_reference(&payment, &texts).into()));
            }
            rows.push_named(cells);
        }
        documents.push(Extended { first: entry, more });
    }
    Ok((rows, documents))
}
