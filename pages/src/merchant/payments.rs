//! The lists of a merchant's movements, with search, filters and sums.

use maud::{Markup, Render, html};
use tributary_client::{
    Balance, ChainId, HistoryEntry, MovementKind, MovementSums, PaymentCursor, TimeMs,
};
use tributary_reports::times::{parse_end, parse_start};
use tributary_reports::{PaymentWords, Term, movement_word};

use super::Shop;
use crate::cell::{self, Tone};
use crate::download;
use crate::explorer::search::Words;
use crate::frame::{self, Live};
use crate::table::Table;
use crate::visit::{Failure, Outcome, Visit, capital};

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
/// Deposits and transfers to the merchant, in addresses and in the column `kind` of CSV.
const PAID_IN: &str = "paid in";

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
    let table = table(&shop, page.entries).await;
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
        (filters(visit, fixed_kind.is_none()))
        (sums)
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
    let local = |time: TimeMs| time.get().saturating_add_signed(-visit.zone_ms);
    let (from, to) = (visit.parsed_by("from", parse_start)?, visit.parsed_by("to", parse_end)?);
    Ok(TimeMs::new(from.map_or(0, local))..TimeMs::new(to.map_or(u64::MAX, local)))
}

fn filters(visit: &Visit, has_kinds: bool) -> Markup {
    html! { form.filters action=(visit.uri.path()) {
        label.grow { "Reference, customer, amount or id" input type="search" name="q" maxlength="255" value=[visit.text("q")]; }
        @if has_kinds { label { "Kind" select name="kind" {
            option value="" { "all" }
            @for kind in KINDS.map(movement_word) { option selected[visit.text("kind").as_deref() == Some(kind)] { (kind) } }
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

/// The movement's word, and its value in the column `kind` of CSV.
fn kinds(shop: &Shop<'_>, entry: &HistoryEntry) -> [&'static str; 2] {
    let words = PaymentWords::of(&entry.payment, &entry.receipt);
    let is_paid_in =
        entry.payment.credit == shop.view.account && words.kind != MovementKind::Payment;
    [words.movement, if is_paid_in { PAID_IN } else { words.movement }]
}

pub async fn table(
    shop: &Shop<'_>,
    entries: impl IntoIterator<Item = (ChainId, HistoryEntry)>,
) -> Table {
    let columns =
        ["Time", "Reference", "~Kind", "~From or to", "~State", ">Amount", "!Id", "+Movement"];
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
        let [movement, kind] = kinds(shop, &entry);
        table.push([
            cell::time(entry.time),
            cell::payment(payment).with_note((!is_settled).then(|| state.clone())),
            cell::text(PaymentWords::of(payment, &entry.receipt).shown).with_csv(kind),
            shop.visit.account(other).await,
            state,
            cell::change(&shop.money(change)),
            cell::text(payment.id),
            cell::text(movement),
        ]);
    }
    table
}
