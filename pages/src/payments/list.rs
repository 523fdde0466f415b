//! The payments of all accounts, from the index, and what the lists of the index share.

use maud::{Markup, html};
use tokio::time::timeout;
use tributary_client::{AccountId, Detail, HistoryEntry, OutcomeCode, Status};
use tributary_database::index::{self, Entry, Filter};
use tributary_gateway::api_keys::Scope;
use tributary_reports::index::{ListCursor, ListPage, references_of};

use super::{Order, reach};
use crate::cell::{self, Cell, Tone};
use crate::download;
use crate::frame::{self, Live, Page, Part};
use crate::table::Table;
use crate::visit::{Failure, Outcome, READ_WAIT, Visit, outage, sentence};

pub const PAGE_ROWS: usize = 50;
const TABS: [(&str, &str); 3] =
    [("/payments", "Payments"), ("/holds", "Holds"), ("/withdrawals", "Withdrawals")];
const STATES: [(&str, index::Status); 3] = [
    ("paid", index::Status::Committed),
    ("pending", index::Status::Pending),
    ("refused", index::Status::Refused),
];

/// The part of a page below its tabs. It has no table while the database does not answer.
pub struct Listing {
    pub table: Option<Table>,
    pub content: Markup,
}

pub async fn page(visit: Visit) -> Outcome {
    visit.require(Scope::Read)?;
    let status = chosen_state(&visit, &STATES)?.or(Some(index::Status::All));
    let filter = Filter { status, ..filter(&visit, None) };
    let listing = match read(&visit, &filter, visit.parsed("cursor")?).await {
        Ok(page) => {
            let table = of_index(&visit, &page.entries).await;
            let content = html! {
                (filters(&visit, &STATES))
                (table.or("No payment is listed here."))
                (end(&visit, &page))
            };
            Listing { table: Some(table), content }
        }
        Err(reason) => Listing::unavailable(&visit, &reason)?,
    };
    listing.show(&visit, "Payments")
}

impl Listing {
    pub fn unavailable(visit: &Visit, reason: &str) -> Outcome<Self> {
        if download::is_csv_wanted(visit) {
            return Err(Failure::unavailable(reason));
        }
        let content = html! { p.empty {
            "This list cannot be shown just now. " (reason) " Payments go on. "
            @if visit.own_merchant().is_some() { "Your balance, payments and statement are complete." }
            @else { "The page of each " a href="/app/merchants" { "merchant" } " and customer still lists its payments." }
        } };
        Ok(Self { table: None, content })
    }

    /// As a page of the whole institution.
    pub fn show(&self, visit: &Visit, tab: &str) -> Outcome {
        let content = html! { h1 { (tab) } (frame::tabs("/app", &TABS, tab)) (self.content) };
        Page { title: tab, part: Part::Payments, live: Live::Slowly, csv: self.table.as_ref() }
            .show(visit, &content)
    }
}

/// For the order number in the address.
pub fn filter(visit: &Visit, merchant: Option<AccountId>) -> Filter {
    Filter {
        merchant: visit.own_merchant().or(merchant),
        references: visit.text("q").as_deref().map(references_of).unwrap_or_default(),
        is_for_merchant: visit.own_merchant().is_some(),
        ..Filter::default()
    }
}

/// The error is a sentence.
pub async fn read(
    visit: &Visit,
    filter: &Filter,
    cursor: Option<ListCursor>,
) -> Result<ListPage, String> {
    let index = visit.site.api.index();
    match timeout(READ_WAIT, index.list(filter, &[], cursor, PAGE_ROWS)).await {
        Ok(page) => page.map_err(|it| sentence(outage(&it.into()))),
        Err(_) => Err("The database does not answer.".to_owned()),
    }
}

pub fn chosen_state<T: Copy>(visit: &Visit, all: &[(&str, T)]) -> Outcome<Option<T>> {
    let Some(word) = visit.text("state") else { return Ok(None) };
    let words: Vec<_> = all.iter().map(|it| it.0).collect();
    let found = all.iter().find(|it| it.0 == word).map(|it| Some(it.1));
    found.ok_or_else(|| Failure::wrong(format!("The state is one of {}.", words.join(", "))))
}

pub fn state_field<T>(visit: &Visit, all: &[(&str, T)]) -> Markup {
    html! { label { "State" select name="state" {
        option value="" { "all" }
        @for (word, _) in all { option selected[visit.text("state").as_deref() == Some(*word)] { (word) } }
    } } }
}

pub fn filters<T>(visit: &Visit, states: &[(&str, T)]) -> Markup {
    html! { form.filters action=(visit.uri.path()) {
        label.grow { "Whole order number" input type="search" name="q" maxlength="255" value=[visit.text("q")]; }
        @if let Some(customer) = visit.text("customer") { (crate::act::hidden("customer", customer)) }
        (state_field(visit, states))
        button { "Filter" }
    } }
}

/// The link to the next page, and how far the index reaches.
pub fn end(visit: &Visit, page: &ListPage) -> Markup {
    html! {
        @if let Some(next) = page.next { p.more { a href=(visit.with("cursor", next)) { "Older" } } }
        (reach("This list is complete", Some(page.coverage)))
    }
}

pub const fn history_entry(entry: &Entry) -> HistoryEntry {
    let Entry { position, time, payment, receipt, .. } = *entry;
    HistoryEntry { position, time, payment, receipt }
}

pub async fn of_index(visit: &Visit, entries: &[Entry]) -> Table {
    let state = |it: &Entry| match it.hold_status() {
        Some(hold) => crate::holds::state(hold.state),
        None => state(it.outcome),
    };
    let rows = entries.iter().map(|it| (history_entry(it), state(it))).collect();
    table(visit, rows).await
}

/// Each row comes with its present state.
pub async fn table(visit: &Visit, rows: Vec<(HistoryEntry, Cell)>) -> Table {
    let (entries, states): (Vec<_>, Vec<_>) = rows.into_iter().unzip();
    let columns = ["Time", "Order", "~Kind", "~From", "~To", "~State", ">Amount", "!Id"];
    let mut table = Table::new("Payments", &columns);
    for (order, state) in Order::all(visit, entries).await.0.iter().zip(states) {
        let (payment, kind) = (&order.entry.payment, cell::text(order.kind()));
        let state =
            order.refund_mark().or_else(|| crate::withdrawals::mark(&order.texts)).unwrap_or(state);
        table.push([
            cell::time(order.entry.time),
            order.link().with_notes([Some(kind.clone()), Some(state.clone())]),
            kind,
            visit.party(payment.debit).await,
            visit.party(payment.credit).await,
            state,
            cell::money(&visit.money(shown_amount(&order.entry), payment.asset).await),
            cell::text(payment.id),
        ]);
    }
    table
}

/// A void has the full amount of its hold, and lists show what it has released.
pub fn shown_amount(entry: &HistoryEntry) -> tributary_client::Amount {
    match (entry.receipt.code, entry.receipt.detail()) {
        (OutcomeCode::Voided, Detail::Remaining(released)) => released,
        _ => entry.payment.amount,
    }
}

pub fn state(code: OutcomeCode) -> Cell {
    match Status::of(code) {
        Status::Paid => cell::state(Tone::Quiet, "paid"),
        Status::Held | Status::Voided => cell::state(Tone::Quiet, code.as_str()),
        Status::Pending | Status::Unknown => cell::state(Tone::Waiting, "pending"),
        Status::Refused | Status::NotAccepted => cell::state(Tone::Bad, "refused"),
    }
}
