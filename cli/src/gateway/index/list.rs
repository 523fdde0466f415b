//! `payments list`: payments and holds of all accounts, from the index.

use std::path::Path;

use anyhow::Result;
use clap::{Args, value_parser};
use serde::de::DeserializeOwned;
use serde::de::value::{Error as WordError, StrDeserializer};
use serde_json::{Value, json};
use tributary_client::{Client, Link, PaymentKind};
use tributary_database::index::{Entry, Filter, HoldState, Status};
use tributary_database::texts::parse_pair;
use tributary_reports::index::{Index, references_of};
use tributary_reports::{PaymentWords, currency, texts, word};

use crate::accounts::names::{Name, find_customer, find_merchant, labels};
use crate::connect::connect;
use crate::exit::tell;
use crate::output::{Cell, Format, Rows, movement_cell, print};
use crate::times::{Period, iso};

const LIMIT_DEFAULT: u32 = 100;
const PAGE_ENTRIES: usize = 1_000;
const COLUMNS: &[&str] = &[
    "id",
    "time",
    "status",
    "outcome",
    "kind",
    "movement",
    "amount",
    "currency",
    "payer",
    "payee",
    "reference",
    "belongs_to",
    "state",
    "captured",
    "released",
    "until",
    "reference_text",
    "description",
    "metadata",
    "texts",
];
const PAYMENT_TABLE: &[&str] =
    &["time", "movement", "status", "amount", "payer", "payee", "reference", "id"];
const LEG_TABLE: &[&str] = &["time", "amount", "payer", "payee", "reference", "belongs_to"];
const HOLD_TABLE: &[&str] =
    &["until", "state", "amount", "captured", "released", "payer", "payee", "reference", "id"];

#[derive(Debug, Args)]
pub struct ListArguments {
    /// payment, refund, payout, transfer, deposit or withdrawal.
    #[arg(long, value_parser = parse_kind)]
    kind: Option<PaymentKind>,
    /// committed, pending, refused, held, voided or all. By default the first two.
    #[arg(long, value_parser = parse_word::<Status>)]
    status: Option<Status>,
    /// Only holds that are open, captured, voided or expired.
    #[arg(long, value_name = "STATE", conflicts_with_all = ["status", "kind"])]
    hold_state: Option<HoldState>,
    #[command(flatten)]
    search: Search,
    #[arg(skip)]
    has_only_legs: bool,
}

/// The options that `payments list`, `holds list` and `splits list` share.
#[derive(Debug, Clone, Args)]
pub struct Search {
    /// Only those of this customer.
    #[arg(long)]
    customer: Option<Name>,
    /// Only those of this merchant.
    #[arg(long)]
    merchant: Option<Name>,
    /// As it was sent, or as it is shown.
    #[arg(long)]
    reference: Option<String>,
    /// Only those with this metadata. It can be given several times.
    #[arg(long, value_name = "KEY=VALUE", value_parser = parse_pair)]
    metadata: Vec<(String, String)>,
    #[command(flatten)]
    period: Period,
    /// The most rows to show.
    #[arg(long, default_value_t = LIMIT_DEFAULT, value_parser = value_parser!(u32).range(1..=100_000))]
    limit: u32,
}

pub async fn run(root: &Path, arguments: &ListArguments, format: Format) -> Result<()> {
    let (client, database) = (connect(root).await?, crate::database::open(root)?);
    let (filter, index) = (arguments.filter(&client, root).await?, Index::new(&client, &database));
    index.check_restores().await?;
    let has_holds = filter.hold_state.is_some() || filter.status == Some(Status::Held);
    let table = if arguments.has_only_legs { LEG_TABLE } else { PAYMENT_TABLE };
    let mut rows = Rows::new(COLUMNS).in_table(if has_holds { HOLD_TABLE } else { table });
    let (mut labels, mut documents, mut cursor) = (labels(&client, root), Vec::new(), None);
    let (mut coverage, limit) = (index.coverage().await?, arguments.search.limit as usize);
    let has_more = loop {
        let lacking = limit - documents.len();
        let count = if arguments.has_only_legs { PAGE_ENTRIES } else { PAGE_ENTRIES.min(lacking) };
        let mut page = index.list(&filter, &arguments.search.metadata, cursor, count).await?;
        // The index has no term for legs, so they are picked from whole pages.
        if arguments.has_only_legs {
            page.entries.retain(|it| matches!(it.receipt.link(), Some(Link::LegOf(_))));
        }
        let is_cut = page.entries.len() > lacking;
        page.entries.truncate(lacking);
        let payments: Vec<_> = page.entries.iter().map(|it| it.payment).collect();
        let accounts: Vec<_> = payments.iter().flat_map(|it| [it.debit, it.credit]).collect();
        labels.prefetch(&accounts).await;
        for (entry, found) in page.entries.iter().zip(texts::read(&database, &payments).await) {
            let parties =
                [labels.of(entry.payment.debit).await?, labels.of(entry.payment.credit).await?];
            let mut document = document(&client, entry, &parties);
            texts::add_to(&mut document, &found);
            rows.push_named(
                COLUMNS.iter().map(|it| (*it, cell(&client, entry, &document, it, format))),
            );
            documents.push(document);
        }
        (cursor, coverage.since) = (page.next, page.coverage.since);
        if cursor.is_none() || documents.len() >= limit {
            break is_cut || cursor.is_some();
        }
    };
    let (since, until) = (iso(coverage.since), iso(coverage.until));
    let index = json!({"since": since, "until": until});
    print(format, &rows, &json!({"payments": documents, "has_more": has_more, "index": index}))?;
    let more = if has_more { " There can be more rows: raise --limit, or give --to." } else { "" };
    tell(&format!("The index covers {since} to {until}.{more}"));
    Ok(())
}

impl Search {
    pub const fn is_given(&self) -> bool {
        let Self { customer, merchant, reference, metadata, period, limit } = self;
        customer.is_some()
            || merchant.is_some()
            || reference.is_some()
            || !metadata.is_empty()
            || period.is_given()
            || *limit != LIMIT_DEFAULT
    }
}

impl ListArguments {
    pub const fn of_holds(state: HoldState, search: Search) -> Self {
        Self { kind: None, status: None, hold_state: Some(state), search, has_only_legs: false }
    }

    pub const fn of_splits(search: Search) -> Self {
        Self { kind: None, status: None, hold_state: None, search, has_only_legs: true }
    }

    async fn filter(&self, client: &Client, root: &Path) -> Result<Filter> {
        self.search.period.range()?;
        let Self { kind, status, hold_state, .. } = *self;
        let (from, before) = self.search.period.ends();
        let references = self.search.reference.as_deref().map(references_of).unwrap_or_default();
        let mut filter =
            Filter { kind, status, hold_state, references, from, before, ..Filter::default() };
        if let Some(name) = &self.search.customer {
            filter.customer = Some(find_customer(client, root, name).await?.id);
        }
        if let Some(name) = &self.search.merchant {
            filter.merchant = Some(find_merchant(client, root, name).await?.id);
        }
        Ok(filter)
    }
}

fn document(client: &Client, entry: &Entry, [payer, payee]: &[String; 2]) -> Value {
    let (payment, hold) = (&entry.payment, entry.hold_status());
    let words = PaymentWords::of(payment, &entry.receipt);
    json!({
        "id": payment.id,
        "time": iso(entry.time),
        "status": word(Status::of(entry.outcome)),
        "outcome": entry.outcome.as_str(),
        "kind": payment.kind,
        "movement": words.movement,
        "amount": payment.amount,
        "currency": currency(client, payment.asset),
        "payer": payer,
        "payee": payee,
        "reference": payment.reference.to_string(),
        "belongs_to": words.belongs_to.or(entry.hold),
        "state": hold.map(|it| it.state),
        "captured": hold.map(|it| it.captured),
        "released": hold.map(|it| it.released),
        "until": entry.held_until().map(iso),
    })
}

fn cell(client: &Client, entry: &Entry, document: &Value, column: &str, format: Format) -> Cell {
    let (hold, money) = (entry.hold_status(), |amount| client.money(amount, entry.payment.asset));
    match (column, &document[column]) {
        ("amount", _) => money(entry.payment.amount).into(),
        ("captured", _) => hold.map(|it| money(it.captured)).into(),
        ("released", _) => hold.map(|it| money(it.released)).into(),
        ("movement", _) => movement_cell(PaymentWords::of(&entry.payment, &entry.receipt), format),
        ("reference", shown) if format == Format::Table => {
            document["reference_text"].as_str().or(shown.as_str()).map(texts::printable).into()
        }
        (_, Value::Object(_)) => document[column].to_string().into(),
        (_, value) => value.as_str().into(),
    }
}

/// Also accepts the ledger's words `issue` and `redeem`, which the field `kind` has.
fn parse_kind(text: &str) -> Result<PaymentKind, &'static str> {
    match text {
        "deposit" => Ok(PaymentKind::Issue),
        "withdrawal" => Ok(PaymentKind::Redeem),
        _ => parse_word(text)
            .map_err(|_| "expected payment, refund, payout, transfer, deposit or withdrawal"),
    }
}

fn parse_word<T: DeserializeOwned>(text: &str) -> Result<T, String> {
    let read = T::deserialize(StrDeserializer::<WordError>::new(text));
    read.map_err(|error| error.to_string().replace("unknown variant", "unknown word"))
}
