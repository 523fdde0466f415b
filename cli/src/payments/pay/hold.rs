//! `holds`: create, capture, void, list and show.

use std::path::Path;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::Result;
use clap::Subcommand;
use serde_json::json;
use tributary_client::{AccountClass, AmountText, Client, HoldReport, PaymentDraft, Request};
use tributary_database::index::HoldState;
use tributary_reports::actions::{check_capture_leg_count, escrow_words, prepare_capture};
use tributary_reports::index::Index;

use super::submission::{Earlier, EscrowOptions, Prepared, Submission, SubmitOptions};
use super::{TypedLeg, find_legs, typed_leg};
use crate::accounts::names::{
    HurriedLabels, Name, find_customer, labels, merchant_to_pay, own, paying_customer,
};
use crate::commands::{self, currency};
use crate::connect::connect;
use crate::exit::{WrongUsage, tell};
use crate::gateway::index::list::{ListArguments, Search};
use crate::output::{Format, Rows, cells, print, print_line};
use crate::times::{iso, parse_period};

/// A table leaves out the first two.
const SHOW_COLUMNS: &[&str] = &[
    "id",
    "currency",
    "state",
    "customer",
    "merchant",
    "amount",
    "captured",
    "released",
    "remaining",
    "until",
];

#[derive(Debug, Subcommand)]
pub enum HoldCommand {
    /// Reserve a customer's money for a merchant. Exit codes as for `pay`.
    Create {
        /// The customer whose money is reserved.
        customer: Name,
        /// The merchant that can capture it.
        merchant: Name,
        /// With exactly the currency's decimals (2.50), or in minor units (250).
        #[arg(allow_hyphen_values = true)]
        amount: AmountText,
        /// After this time the rest is released, such as 15m or 30d.
        #[arg(long = "for", value_name = "PERIOD", default_value = "7d")]
        #[arg(value_parser = parse_period)]
        period: Duration,
        #[command(flatten)]
        escrow: EscrowOptions,
        #[command(flatten)]
        options: SubmitOptions,
    },
    /// Pay the merchant out of a hold. What is left stays held.
    Capture {
        #[command(flatten)]
        hold: Earlier,
        /// For the hold's merchant; by default all that is left.
        /// Each command is a new capture unless it has --idempotency-key or --id.
        #[arg(allow_hyphen_values = true)]
        amount: Option<AmountText>,
        /// What other merchants of its institution get out of the hold, all or none: platform=1.00.
        #[arg(long, value_name = "MERCHANT=AMOUNT", value_delimiter = ',')]
        #[arg(value_parser = |text: &str| typed_leg(text, "`platform=1.00`"))]
        legs: Vec<TypedLeg>,
        #[command(flatten)]
        options: SubmitOptions,
    },
    /// Release what is left of a hold.
    Void {
        #[command(flatten)]
        hold: Earlier,
        #[command(flatten)]
        options: SubmitOptions,
    },
    /// List the open holds of one customer, or search those of all accounts in the index.
    ///
    /// If a customer is named "list", a bare `holds list` is about that customer. Scripts that want
    /// all open holds should give `--state open`.
    List {
        /// The customer whose open holds are read from the ledger: a name or an id.
        #[arg(value_name = "CUSTOMER", conflicts_with_all = ["state", "customer", "merchant"])]
        #[arg(conflicts_with_all = ["reference", "metadata", "from", "to", "limit"])]
        name: Option<Name>,
        /// open, captured, voided or expired. By default open.
        #[arg(long)]
        state: Option<HoldState>,
        #[command(flatten)]
        search: Search,
    },
    /// Show a hold: its state, and how much is captured, released and left.
    Show(Earlier),
}

pub async fn run(root: &Path, command: &HoldCommand, format: Format) -> Result<ExitCode> {
    let submission = |options| Submission::new(root, options, format);
    match command {
        HoldCommand::Create { customer, merchant, amount, period, escrow, options } => {
            let escrow = escrow.checked()?;
            let typed = (customer.to_string(), merchant.to_string());
            let held = Submission { typed, ..submission(options) }.run(async |client| {
                let payer = paying_customer(client, root, customer).await?;
                let payee = merchant_to_pay(client, root, merchant, payer.asset).await?;
                let amount = commands::amount(client, amount, payer.asset).await?;
                let draft = PaymentDraft::between(payer.id, payee.id, amount, payer.asset);
                let request = match escrow {
                    Some(escrow) => Request::escrow(&draft, *period, escrow),
                    None => Request::hold(&draft, *period),
                };
                Ok(Prepared::new(request, payer.label, vec![payee.label]))
            });
            held.await
        }
        HoldCommand::Capture { hold, amount, legs, options } => {
            check_capture_leg_count(legs.len()).map_err(WrongUsage)?;
            let captured = submission(options).run(async |client| {
                let hold @ HoldReport { payment, remaining, .. } = find(client, root, hold).await?;
                let (legs, payees) = find_legs(client, root, legs, payment.asset).await?;
                let amount = match amount {
                    Some(text) => Some(commands::amount(client, text, payment.asset).await?),
                    None => None,
                };
                let capture =
                    prepare_capture(client, &hold, amount, legs, (options.key, options.id)).await?;
                let is_whole = amount.is_none() && capture.payment().amount == payment.amount;
                let mut labels = HurriedLabels::new(client, root);
                let mut prepared = Prepared::labelled(&mut labels, capture).await;
                prepared.payees.extend(payees);
                prepared.rest = is_whole.then_some(remaining);
                Ok(prepared)
            });
            captured.await
        }
        HoldCommand::Void { hold, options } => {
            let voided = submission(options).run(async |client| {
                let void = Request::void(&find(client, root, hold).await?.payment);
                Ok(Prepared::labelled(&mut HurriedLabels::new(client, root), void).await)
            });
            voided.await
        }
        HoldCommand::List { name: Some(customer), .. } => {
            list(&connect(root).await?, root, customer, format).await.map(|()| ExitCode::SUCCESS)
        }
        HoldCommand::List { name: None, state, search } => {
            list_all(root, *state, search, format).await.map(|()| ExitCode::SUCCESS)
        }
        HoldCommand::Show(hold) => show(root, hold, format).await.map(|()| ExitCode::SUCCESS),
    }
}

async fn find(client: &Client, root: &Path, hold: &Earlier) -> Result<HoldReport> {
    hold.look_up(client, root, async |id, customer| client.find_hold(id, customer).await).await
}

async fn show(root: &Path, hold: &Earlier, format: Format) -> Result<()> {
    let client = &connect(root).await?;
    let report @ HoldReport { payment, remaining, .. } = find(client, root, hold).await?;
    let index = Index::new(client, &crate::database::open(root)?);
    let status = Box::pin(index.hold_status(&report)).await;
    let state = status.map_or_else(|| "ended".to_owned(), |it| commands::word(it.state));
    let (captured, released) = status.map(|it| (it.captured, it.released)).unzip();
    let mut labels = HurriedLabels::new(client, root);
    let (mut cells, mut document) = (Vec::new(), json!({}));
    for (column, text) in [
        ("id", payment.id.to_string()),
        ("state", state),
        ("customer", labels.of(payment.debit).await),
        ("merchant", labels.of(payment.credit).await),
        ("currency", currency(client, payment.asset)),
        ("until", iso(report.until)),
    ] {
        document[column] = json!(text);
        cells.push((column, text.into()));
    }
    for (column, amount) in [
        ("amount", Some(payment.amount)),
        ("captured", captured),
        ("released", released),
        ("remaining", Some(remaining)),
    ] {
        document[column] = json!(amount);
        cells.push((column, amount.map(|it| client.money(it, payment.asset)).into()));
    }
    let mut rows = Rows::new(SHOW_COLUMNS).in_table(&SHOW_COLUMNS[2..]);
    rows.push_named(cells);
    let escrow = client.escrow(payment.debit, payment.id).await.unwrap_or_else(|error| {
        tell(&format!("warning: cannot tell whether it is an escrow: {error}"));
        document["escrow_missing"] = true.into();
        None
    });
    if let Some(it) = &escrow {
        document["escrow"] = json!({
            "threshold": it.signers.threshold, "keys": it.signers.keys, "document": it.document,
        });
    }
    print(format, &rows, &document)?;
    match escrow.filter(|_| format == Format::Table) {
        Some(it) => print_line!(
            "It is an escrow. While it is open, a capture or void needs {}.",
            escrow_words(&it)
        ),
        None => Ok(()),
    }
}

async fn list_all(
    root: &Path,
    state: Option<HoldState>,
    search: &Search,
    format: Format,
) -> Result<()> {
    if state.is_none() && !search.is_given() {
        // In the old form `holds CUSTOMER`, "list" is a name. That meaning comes first.
        let client = connect(root).await?;
        if own(&client, AccountClass::User, &"list".parse()?).await?.is_some() {
            tell("note: these are the holds of the customer \"list\". For all, add --state open.");
            return list(&client, root, &"list".parse().map_err(anyhow::Error::msg)?, format).await;
        }
    }
    let arguments = ListArguments::of_holds(state.unwrap_or(HoldState::Open), search.clone());
    crate::gateway::index::list::run(root, &arguments, format).await
}

async fn list(client: &Client, root: &Path, customer: &Name, format: Format) -> Result<()> {
    let account = find_customer(client, root, customer).await?.id;
    let mut rows = Rows::new(&["id", "merchant", "amount", "remaining", "currency", "until"])
        .in_table(&["merchant", "amount", "remaining", "until", "id"]);
    let (mut labels, mut documents, mut after) = (labels(client, root), Vec::new(), None);
    while let Some(page) = client.holds(account, after).await?
        && let Some(last) = page.value.holds.last().filter(|last| Some(last.id) > after)
    {
        after = Some(last.id);
        for hold in &page.value.holds {
            let (merchant, until) = (labels.of(hold.merchant).await?, iso(hold.until));
            let currency = currency(client, hold.asset);
            documents.push(json!({
                "id": hold.id,
                "merchant": merchant,
                "amount": hold.amount,
                "remaining": hold.remaining,
                "currency": currency,
                "until": until,
            }));
            let [amount, rest] =
                [hold.amount, hold.remaining].map(|it| client.money(it, hold.asset));
            rows.push(cells![hold.id.to_string(), merchant, amount, rest, currency, until]);
        }
    }
    print(format, &rows, &documents)
}
