//! A merchant's payments, refunds and payouts, with search and filters.

use maud::{Markup, html};
use tributary_client::{
    AccountClass, AccountId, Balance, ChainId, HistoryEntry, Link, PaymentCursor, TimeMs,
};
use tributary_reports::times::{parse_end, parse_start};

use super::Shop;
use crate::cell::{self, Tone};
use crate::explorer::search::Words;
use crate::frame::Live;
use crate::table::Table;
use crate::visit::{Failure, Outcome, Visit};

const PAGE_ROWS: usize = 50;
const CSV_ROWS_MAX: usize = 10_000;
const KINDS: [&str; 4] = ["payment", "refund", "payout", "paid in"];

pub async fn all(visit: Visit) -> Outcome {
    list(&visit, "Payments", None).await
}

pub async fn refunds(visit: Visit) -> Outcome {
    list(&visit, "Refunds", Some("refund")).await
}

pub async fn payouts(visit: Visit) -> Outcome {
    list(&visit, "Payouts", Some("payout")).await
}

async fn list(visit: &Visit, tab: &str, fixed_kind: Option<&str>) -> Outcome {
    let shop = Shop::open(visit).await?;
    let (id, chosen, search) = (shop.view.account, visit.text("kind"), visit.text("q"));
    let wanted_kind = fixed_kind.or(chosen.as_deref());
    let words = match &search {
        Some(text) => Some(Words::new(visit, text).await),
        None => None,
    };
    let is_wanted = |entry: &HistoryEntry| {
        wanted_kind.is_none_or(|wanted| wanted == kind(id, entry))
            && words.as_ref().is_none_or(|words| words.find(&entry.payment))
    };
    let (period, cursor) = (period(visit)?, visit.parsed::<PaymentCursor>("cursor")?);
    let is_csv = visit.text("format").is_some();
    let rows = if is_csv { CSV_ROWS_MAX } else { PAGE_ROWS };
    let page = visit.client.payment_page(id, cursor.as_ref(), &period, rows, &is_wanted).await?;
    if is_csv && page.next.is_some() {
        return Err(Failure::wrong(
            "There are too many payments for this file. The statement has them all.",
        ));
    }
    let table = table(&shop, page.entries).await;
    let is_filtered = ["q", "kind", "from", "to"].iter().any(|name| visit.text(name).is_some());
    let empty = html! {
        @if page.next.is_some() { "None among the newest payments. Older ones are not searched yet." }
        @else if is_filtered { "Nothing fits." }
        @else if let Some(kind) = fixed_kind { "No " (kind) " yet." }
        @else { (none_yet(&shop)) }
    };
    let content = html! {
        (filters(visit, fixed_kind.is_none()))
        (table.or(empty))
        @if let Some(next) = &page.next { p.more { a href=(visit.with("cursor", next)) { "Older" } } }
    };
    // A search may read a long history, so it is not repeated.
    let live = match page_is_newest(visit) && !is_filtered && fixed_kind.is_none() {
        true => Live::Events(id),
        false => Live::Never,
    };
    shop.show(tab, live, Some(&table), &content)
}

fn page_is_newest(visit: &Visit) -> bool {
    visit.text("cursor").is_none()
}

/// Days are those of the reader's zone.
fn period(visit: &Visit) -> Outcome<std::ops::Range<TimeMs>> {
    let local = |time: TimeMs| time.get().saturating_add_signed(-visit.zone_ms);
    let (from, to) = (visit.parsed_by("from", parse_start)?, visit.parsed_by("to", parse_end)?);
    Ok(TimeMs::new(from.map_or(0, local))..TimeMs::new(to.map_or(u64::MAX, local)))
}

fn filters(visit: &Visit, has_kinds: bool) -> Markup {
    html! { form.filters action=(visit.uri.path()) {
        label.grow { "Reference, customer, amount or id" input type="search" name="q" maxlength="255" value=[visit.text("q")]; }
        @if has_kinds { label { "Kind" select name="kind" {
            option value="" { "all" }
            @for kind in KINDS { option selected[visit.text("kind").as_deref() == Some(kind)] { (kind) } }
        } } }
        label { "From" input type="date" name="from" value=[visit.text("from")]; }
        label { "To" input type="date" name="to" value=[visit.text("to")]; }
        button { "Filter" }
    } }
}

pub fn none_yet(shop: &Shop<'_>) -> Markup {
    html! {
        "No payment yet. The first one appears here by itself."
        @if shop.visit.own_merchant().is_none() {
            " " (cell::command(&format!("tributary pay CUSTOMER {} 2.50", shop.view.account)))
        }
    }
}

/// One of [`KINDS`].
pub fn kind(merchant: AccountId, entry: &HistoryEntry) -> &'static str {
    match (entry.payment.debit.class(), entry.receipt.link()) {
        (AccountClass::User, _) => "payment",
        (_, Some(Link::RefundOf(_))) => "refund",
        _ if entry.payment.debit == merchant => "payout",
        _ => "paid in",
    }
}

pub async fn table(
    shop: &Shop<'_>,
    entries: impl IntoIterator<Item = (ChainId, HistoryEntry)>,
) -> Table {
    let columns = ["Time", "Reference", "~Kind", "~From or to", "~State", ">Amount", "!Id"];
    let (mut table, view) = (Table::new("Payments", &columns), &shop.view);
    let hf_chain = shop.visit.client.genesis().hf_chain();
    for (chain, entry) in entries {
        let (payment, amount) = (&entry.payment, Balance::from(entry.payment.amount));
        let (change, other) = match payment.debit == view.account {
            true => (amount.negated(), payment.credit),
            false => (amount, payment.debit),
        };
        let height = entry.position.height();
        let is_settled = chain == hf_chain
            || view.chains.iter().any(|it| it.chain == chain && it.as_of_height >= height);
        let state = match is_settled {
            true => cell::state(Tone::Quiet, "in the balance"),
            false => cell::state(Tone::Waiting, "on its way"),
        };
        table.push([
            cell::time(entry.time),
            cell::payment(payment).with_note((!is_settled).then(|| state.clone())),
            cell::text(kind(view.account, &entry)),
            shop.visit.account(other).await,
            state,
            cell::change(&shop.money(change)),
            cell::text(payment.id),
        ]);
    }
    table
}
