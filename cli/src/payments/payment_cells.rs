//! The columns that `customers show` and `payments show` both have.

use tributary_client::{Client, Payment, Position, TimeMs};
use tributary_reports::PaymentWords;

use crate::commands::{currency, word};
use crate::output::{Format, NamedCell, movement_cell};
use crate::times::iso;

/// What was ordered. `payer` and `payee` are the labels of its accounts.
pub fn of_payment(client: &Client, payment: &Payment, payer: &str, payee: &str) -> [NamedCell; 6] {
    [
        ("kind", word(payment.kind).into()),
        ("amount", client.money(payment.amount, payment.asset).into()),
        ("currency", currency(client, payment.asset).into()),
        ("payer", payer.into()),
        ("payee", payee.into()),
        ("reference", payment.reference.to_string().into()),
    ]
}

/// When and where it was executed.
pub fn of_place(time: TimeMs, position: Position) -> [NamedCell; 3] {
    [
        ("time_ms", time.to_string().into()),
        ("time", iso(time).into()),
        ("position", position.to_string().into()),
    ]
}

/// What its receipt adds.
pub fn of_words(words: PaymentWords, format: Format) -> [NamedCell; 3] {
    [
        ("type", words.type_field.into()),
        ("belongs_to", words.belongs_to.map(|id| id.to_string()).into()),
        ("movement", movement_cell(words, format)),
    ]
}
