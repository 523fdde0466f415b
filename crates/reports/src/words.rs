//! What people call currencies, payments and sums.

use tributary_client::totals::MovementKind;
use tributary_client::{
    AssetId, Balance, Client, Link, MerchantTotals, Money, Payment, PaymentId, PaymentKind, Receipt,
};

/// The code of an asset, or its number if the cluster does not tell the code.
pub fn currency(client: &Client, asset: AssetId) -> String {
    client.asset_by_id(asset).map_or_else(|| asset.to_string(), |entry| entry.code.to_string())
}

/// The word for a kind or a status.
pub fn word(value: impl std::fmt::Debug) -> String {
    format!("{value:?}").to_lowercase()
}

/// The one word for each movement of money, on pages, in tables and in the field `movement`.
pub const fn movement_word(kind: MovementKind) -> &'static str {
    match kind {
        MovementKind::Payment => "payment",
        MovementKind::Refund => "refund",
        MovementKind::Payout => "payout",
        MovementKind::Withdrawal => "withdrawal",
        MovementKind::Deposit => "deposit",
        MovementKind::Transfer => "transfer",
    }
}

/// What a payment is to people, and the payment, hold or split that it belongs to. A refund that
/// names no payment is a payout.
pub fn payment_type(payment: &Payment, receipt: &Receipt) -> (String, Option<PaymentId>) {
    match receipt.link() {
        Some(Link::RefundOf(id)) => ("refund".to_owned(), Some(id)),
        Some(Link::CaptureOf(id)) => ("capture".to_owned(), Some(id)),
        Some(Link::LegOf(id)) => ("split".to_owned(), Some(id)),
        _ if payment.kind == PaymentKind::Refund && !receipt.code.is_refused() => {
            (word(PaymentKind::Payout), None)
        }
        _ => (word(payment.kind), None),
    }
}

/// Lines of a sum: a label, an amount and a remark each, with the amounts aligned.
pub fn sum_lines(lines: &[(&str, Money, &str)]) -> String {
    let width = lines.iter().map(|(_, money, _)| money.to_string().len()).max().unwrap_or(0);
    let lines = lines.iter().map(|(label, money, remark)| {
        format!(" {label:<18} {money:>width$}  {remark}").trim_end().to_owned() + "\n"
    });
    lines.collect()
}

/// The totals as lines of a sum.
pub fn totals_lines<'a>(
    totals: &MerchantTotals,
    money: impl Fn(Balance) -> Money,
) -> Vec<(&'a str, Money, &'a str)> {
    vec![
        ("+ received", money(totals.received), "from customers"),
        ("- refunded", money(totals.refunded), "to customers"),
        ("- paid out", money(totals.paid_out), "to the issuer or other merchants"),
        ("+ paid in", money(totals.paid_in), "opening money, or from other merchants"),
    ]
}
