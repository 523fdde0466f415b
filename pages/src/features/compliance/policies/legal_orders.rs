//! The log of the orders of regulators, each with its proof.

use maud::{Markup, html};
use tributary_client::compliance::{ExecutedOrder, Measure};
use tributary_client::{AccountId, Amount};
use tributary_gateway::api_keys::Scope;

use super::show;
use crate::cell::{self, Cell, Tone};
use crate::download::is_csv_wanted;
use crate::payments::list::PAGE_ROWS;
use crate::table::Table;
use crate::visit::{Failure, Outcome, Visit};

const COLUMNS: [&str; 10] = [
    "~Time",
    "Order",
    "~Regulator",
    "Account",
    "Measure",
    "~>Amount",
    "~State",
    "~Document",
    "~Proof",
    "!Account id",
];

pub async fn page(visit: Visit) -> Outcome {
    visit.require(Scope::Compliance)?;
    let (compliance, account) = (visit.client.compliance(), visit.parsed::<AccountId>("account")?);
    let mut all = match account {
        Some(account) => compliance.orders_about(account).await?,
        None => compliance.orders().await?,
    };
    all.truncate(visit.parsed("before")?.unwrap_or(usize::MAX));
    let older = if is_csv_wanted(&visit) { 0 } else { all.len().saturating_sub(PAGE_ROWS) };
    let accounts: Vec<_> = all[older..].iter().map(|it| it.order.account).collect();
    visit.learn_names(&accounts).await;
    let mut table = Table::new("Orders", &COLUMNS);
    for order in all[older..].iter().rev() {
        table.push(row(&visit, order).await?);
    }
    let content = html! {
        @if let Some(account) = account { p.lead { "Only those about " (visit.account(account).await) "." } }
        (table.or("No regulator has made an order."))
        @if older > 0 { p.more { a href=(visit.with("before", older)) { "Older orders" } } }
        @if !table.is_empty() { (how_to_verify()) }
    };
    show(&visit, "Orders of regulators", &table, &content)
}

async fn row(visit: &Visit, executed: &ExecutedOrder) -> Outcome<[Cell; 10]> {
    let ExecutedOrder { order, operation, time, is_lifted, .. } = *executed;
    let (measure, amount) = match order.measure {
        Measure::Block => (cell::text("block"), None),
        Measure::BlockAmount(amount) => (cell::text("block an amount"), Some(amount)),
        Measure::Seize { amount, .. } => (cell::text("seize"), Some(amount)),
        Measure::Lift(name) if name.regulator == order.name.regulator => {
            (cell::prose(&format!("lift {}", name.id)), None)
        }
        Measure::Lift(name) => {
            (cell::prose(&format!("lift {} of {}", name.id, name.regulator)), None)
        }
    };
    let measure = match executed.payment() {
        Some(payment) => measure.linked(&cell::payment_url(payment, order.account)),
        None => measure,
    };
    let amount = match amount {
        Some(amount) => Some(money(visit, order.account, amount).await?),
        None => None,
    };
    let state = match executed.is_in_force() {
        true => cell::state(Tone::Bad, "in force"),
        false => cell::state(Tone::Quiet, if is_lifted { "lifted" } else { "done" }),
    };
    let proof = format!("/v1/orders/{operation}/proof?account={}", order.account);
    let proof = html! { a href=(proof) download="proof.json" { "Download" } };
    Ok([
        cell::time(time),
        cell::text(order.name.id).with_note(Some(cell::time(time))),
        cell::text(order.name.regulator),
        visit.account(order.account).await,
        measure.with_notes([amount.clone(), Some(state.clone())]),
        amount.unwrap_or_else(cell::none),
        state,
        cell::id(order.document),
        Cell::new(operation.to_string(), proof),
        cell::text(order.account),
    ])
}

/// An order names no currency, because its account has one.
async fn money(visit: &Visit, account: AccountId, amount: Amount) -> Outcome<Cell> {
    let asset = match account.is_user() {
        true => visit.client.account(account).await?.map(|it| it.value.asset),
        false => visit.client.merchant_profile(account).await?.map(|it| it.asset),
    };
    let asset = asset.ok_or_else(|| Failure::unavailable("An account cannot be read just now."))?;
    Ok(cell::money(&visit.money(amount, asset).await))
}

fn how_to_verify() -> Markup {
    html! { section.proof {
        h2 { "Proof" }
        p {
            "A proof has the order, the regulator’s signatures, and those of the chain’s validators. To \
             check one on any computer, run this with the cluster’s "
            a href="/app/proofs/genesis" download="genesis.json" { "genesis file" } ":"
        }
        p { (cell::command("tributary proofs verify proof.json --genesis genesis.json")) }
    } }
}
