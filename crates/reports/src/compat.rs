//! What release 0.2 offered, and only programs outside this repository still call.

pub mod display_names;
pub(crate) mod old_files;
mod take_over;

use tributary_client::{Balance, MerchantTotals, Money, Payment, PaymentId, Receipt};

use crate::{Line, PaymentWords, Term};

#[doc(hidden)]
pub fn payment_type(payment: &Payment, receipt: &Receipt) -> (String, Option<PaymentId>) {
    let words = PaymentWords::of(payment, receipt);
    (words.type_field.to_owned(), words.belongs_to)
}

#[doc(hidden)]
pub fn totals_lines<'a>(
    totals: &MerchantTotals,
    money: impl Fn(Balance) -> Money,
) -> Vec<(&'a str, Money, &'a str)> {
    Term::of_totals(totals).iter().map(|term| term.line(&money)).collect()
}

impl Line {
    #[doc(hidden)]
    pub const IN_TABLE: &[&str] =
        &["time", "type", "counterparty", "amount", "reference", "chain", "position", "id"];
}
