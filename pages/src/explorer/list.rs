//! The explorer's lists of payments: one row for each, with its present outcome.

use futures_util::future::join_all;
use tributary_client::{ChainId, HistoryEntry, OutcomeCode, Status};
use tributary_reports::{PaymentWords, PresentPayment};

use crate::cell::{self, Cell, Tone};
use crate::payments::Order;
use crate::payments::list::shown_amount;
use crate::table::Table;
use crate::visit::{Outcome, Visit};

const COLUMNS: [&str; 12] = [
    "Time",
    "Reference",
    "~Kind",
    "~Payer",
    "~Payee",
    "~Outcome",
    "~>Block",
    ">Amount",
    "!Chain",
    "!Id",
    "+Movement",
    "+Reference text",
];

/// `entries` are those of one page.
pub async fn payments(visit: &Visit, entries: Vec<(ChainId, HistoryEntry)>) -> Outcome<Table> {
    let rows = PresentPayment::list(&visit.client, entries).await?;
    let outcomes = join_all(rows.iter().map(|row| outcome(visit, row))).await;
    let mut table = Table::new("Payments", &COLUMNS);
    let entries = rows.iter().map(|it| it.entry.clone()).collect();
    let (orders, _) = Order::all(visit, entries).await;
    for ((row, outcome), order) in rows.iter().zip(outcomes).zip(orders) {
        let HistoryEntry { position, time, payment, receipt } = &row.entry;
        let words = PaymentWords::of(payment, receipt);
        let kind = cell::text(words.shown).with_csv(words.type_field);
        let mark = order.refund_mark().map(|it| it.with_csv(&outcome.csv));
        let unusual = mark.or_else(|| (!row.outcome.is_committed()).then(|| outcome.clone()));
        let link = order.link().with_csv(cell::text(payment.reference).csv);
        table.push([
            cell::time(*time),
            link.with_notes([Some(kind.clone()), unusual.clone()]),
            kind,
            visit.account(payment.debit).await,
            visit.account(payment.credit).await,
            unusual.unwrap_or(outcome),
            cell::block(row.chain, position.height()),
            cell::money(&visit.money(shown_amount(&row.entry), payment.asset).await),
            cell::text(row.chain),
            cell::text(payment.id),
            cell::text(if receipt.code.is_hold_or_void() { "" } else { words.movement }),
            cell::or_none(order.texts.reference_text.as_ref(), cell::text),
        ]);
    }
    Ok(table)
}

async fn outcome(visit: &Visit, row: &PresentPayment) -> Cell {
    let (code, payment) = (row.outcome, &row.entry.payment);
    if code == OutcomeCode::Held {
        match visit.client.find_hold(payment.id, Some(payment.debit)).await {
            Ok(hold) if !hold.is_open() => return cell::state(Tone::Quiet, "ended"),
            Ok(_) => {}
            Err(_) => return cell::state(Tone::Waiting, "no answer"),
        }
    }
    let tone = match Status::of(code) {
        Status::Paid | Status::Held | Status::Voided => Tone::Quiet,
        Status::Pending | Status::Unknown => Tone::Waiting,
        Status::Refused | Status::NotAccepted => Tone::Bad,
    };
    cell::state(tone, code.as_str().replace('_', " "))
}
