//! The lists of a merchant's movements, with search, filters and sums.

use maud::{Markup, Render, html};
use tributary_client::{ChainId, HistoryEntry, MovementKind, MovementSums, PaymentCursor, TimeMs};
use tributary_reports::{Term, movement_word};

use super::Shop;
use super::rows::{kinds, table};
use crate::explorer::search::Words;
use crate::frame::{self, Live};
use crate::payments::{self, list as indexed};
use crate::visit::{Failure, Outcome, Visit, capital};
use crate::{cell, download, withdrawals};

const PAGE_ROWS: usize = 50;
const CSV_ROWS_MAX: usize = 10_000;
const KINDS: [MovementKind; 6] = [
    MovementKind::Payment,
    MovementKind::Refund,
    MovementKind::Payout,
    MovementKind::Withdrawal,
    MovementKind::Deposit,
    MovementKind::Transfer,
];

/// A list of one kind of movement, and the sentence that explains the kind.
type Only = (MovementKind, &'static str);

pub async fn all(visit: Visit) -> Outcome {
    list(&visit, "Payments", None).await
}

pub async fn refunds(visit: Visit) -> Outcome {
    let lead = "A refund gives a payment, or a part of it, back to its customer.";
    list(&visit, "Refunds", Some((MovementKind::Refund, lead))).await
}

pub async fn payouts(visit: Visit) -> Outcome {
    let lead = "A payout is money to a customer that names no payment. Money to your bank is a withdrawal.";
    list(&visit, "Payouts", Some((MovementKind::Payout, lead))).await
}

pub async fn withdrawals(visit: Visit) -> Outcome {
    let lead = "A withdrawal is money that has left your balance for your bank.";
    list(&visit, "Withdrawals", Some((MovementKind::Withdrawal, lead))).await
}

async fn list(visit: &Visit, tab: &str, only: Option<Only>) -> Outcome {
    let shop = Shop::open(visit).await?;
    let (id, chosen, search) = (shop.view.account, visit.text("kind"), visit.text("q"));
    let fixed_kind = only.map(|(kind, _)| movement_word(kind));
    let wanted_kind = fixed_kind.or(chosen.as_deref());
    let words = match &search {
        Some(text) => Some(Words::new(visit, text).await),
        None => None,
    };
    let is_wanted = |entry: &HistoryEntry| {
        wanted_kind.is_none_or(|wanted| kinds(&shop, entry).contains(&wanted))
            && words.as_ref().is_none_or(|words| words.find(&entry.payment))
    };
    let (period, cursor) = (period(visit)?, visit.parsed::<PaymentCursor>("cursor")?);
    let is_csv = download::is_csv_wanted(visit);
    // A file has the whole period that its name tells, whichever page it is asked from.
    let (cursor, rows) = if is_csv { (None, CSV_ROWS_MAX) } else { (cursor, PAGE_ROWS) };
    let page = visit.client.payment_page(id, cursor.as_ref(), &period, rows, &is_wanted).await?;
    if is_csv && page.next.is_some() {
        return Err(Failure::wrong(
            "There are too many payments for this file. The statement has them all.",
        ));
    }
    let sums = sums(&shop, &page.entries, cursor.is_none() && page.next.is_none());
    let is_cut_short = search.is_some() && cursor.is_none() && page.next.is_some();
    let (table, reach) = table(&shop, page.entries).await;
    if is_csv {
        return Ok(download::csv(&[&shop.name, &tab.to_lowercase(), &period_name(visit)], &table));
    }
    let is_filtered = ["q", "kind", "from", "to"].iter().any(|name| visit.text(name).is_some());
    let empty = html! {
        @if page.next.is_some() { "None among the newest payments. Older ones are not searched yet." }
        @else if is_filtered { "Nothing fits." }
        @else if let Some(kind) = fixed_kind { "No " (kind) " yet." }
        @else { (none_yet(&shop)) }
    };
    let content = html! {
        @if let Some((_, lead)) = only { p.lead { (lead) } }
        @if let Some((MovementKind::Withdrawal, _)) = only { (requests(&shop).await?) }
        (filters(visit, fixed_kind.is_none()))
        @if is_cut_short { (with_order_number(&shop).await) }
        (sums)
        (table.or(empty))
        @if let Some(next) = &page.next { p.more { a href=(visit.with("cursor", next)) { "Older" } } }
        (reach)
    };
    // A search may read a long history, so it is not repeated.
    let live = match page_is_newest(visit) && !is_filtered && fixed_kind.is_none() {
        true => Live::Events(id),
        false => Live::Never,
    };
    shop.show(tab, live, Some(&table), &content)
}

/// The withdrawals that have a state. The list below them has all that left the balance.
async fn requests(shop: &Shop<'_>) -> Outcome<Markup> {
    let (visit, id) = (shop.visit, shop.view.account);
    Ok(html! {
        section.above {
            div.heading { h2 { "Requests" } (withdrawals::acts::request_button(visit, id)) }
            (withdrawals::listing(visit, Some(id)).await?.content)
        }
        h2 { "Taken from your balance" }
    })
}

/// The index finds an old order at once, which a search of the history reaches after many pages.
async fn with_order_number(shop: &Shop<'_>) -> Markup {
    let filter = indexed::filter(shop.visit, Some(shop.view.account));
    let found = indexed::read(shop.visit, &filter, None).await.ok();
    html! { @if let Some(page) = found.filter(|it| !it.entries.is_empty()) {
        section.above {
            h2 { "With exactly this order number" }
            (indexed::of_index(shop.visit, &page.entries).await)
            (payments::reach("Order numbers were searched", Some(page.coverage)))
        }
        h2 { "Among the newest payments" }
    } }
}

/// Under the names that a statement has. The sums of one page of several would mislead.
fn sums(shop: &Shop<'_>, entries: &[(ChainId, HistoryEntry)], is_whole: bool) -> Markup {
    let mut sums = MovementSums::default();
    entries.iter().for_each(|(_, entry)| sums.add(shop.view.account, entry));
    let terms = Term::of_movements(&sums).into_iter().filter(|it| !it.amount.is_zero());
    let facts: Vec<_> = terms
        .map(|it| (capital(it.name()), cell::money(&shop.money(it.amount)).render()))
        .collect();
    html! { @if is_whole && !facts.is_empty() { (frame::facts(&facts)) } }
}

/// For the name of a file.
fn period_name(visit: &Visit) -> String {
    let to = visit.text("to").unwrap_or_else(|| download::today(visit));
    visit.text("from").map_or_else(|| format!("until {to}"), |from| format!("{from} to {to}"))
}

fn page_is_newest(visit: &Visit) -> bool {
    visit.text("cursor").is_none()
}

/// Days are those of the reader's zone.
fn period(visit: &Visit) -> Outcome<std::ops::Range<TimeMs>> {
    let from = visit.parsed("from")?.map(|it| visit.zone.start(it));
    let to = visit.parsed("to")?.map(|it| visit.zone.end(it));
    Ok(from.unwrap_or_default()..to.unwrap_or(TimeMs::new(u64::MAX)))
}

fn filters(visit: &Visit, has_kinds: bool) -> Markup {
    html! { form.filters action=(visit.uri.path()) {
        label.grow { "Order, customer, amount or id" input type="search" name="q" maxlength="255" value=[visit.text("q")]; }
        button { "Filter" }
        details open[["kind", "from", "to"].iter().any(|it| visit.text(it).is_some())] {
            summary { "More filters" }
            div.filters {
                @if has_kinds { label { "Kind" select name="kind" {
                    option value="" { "all" }
                    @for kind in KINDS.map(movement_word) { option selected[visit.text("kind").as_deref() == Some(kind)] { (kind) } }
                } } }
                label { "From" input type="date" name="from" value=[visit.text("from")]; }
                label { "To" input type="date" name="to" value=[visit.text("to")]; }
            }
        }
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
