//! The kinds of entries in an account's history.

use tributary_types::payment::Payment;
use tributary_types::{Link, OutcomeCode, PaymentKind};

/// What a payment does with money. [`PaymentKind`] is only what its sender declared.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MovementKind {
    /// From a customer to a merchant. Captures and legs of splits are payments.
    Payment,
    /// From a merchant to a customer, naming the payment that it gives back.
    Refund,
    /// From a merchant to a customer, naming no payment.
    Payout,
    /// To the issuer: the money leaves for a bank.
    Withdrawal,
    /// From the issuer: the money enters from a bank.
    Deposit,
    /// Between two merchants, or between two customers.
    Transfer,
}

impl MovementKind {
    /// The kind of a payment with this outcome and [link](tributary_types::Receipt::link).
    #[must_use]
    pub const fn of(payment: &Payment, code: OutcomeCode, link: Option<Link>) -> Self {
        match (payment.kind, link) {
            (PaymentKind::Payment, _) => Self::Payment,
            (_, Some(Link::RefundOf(_))) => Self::Refund,
            // A refusal has no link, so only the declared kind is known.
            (PaymentKind::Refund, _) if code.is_refused() => Self::Refund,
            (PaymentKind::Refund | PaymentKind::Payout, _) => Self::Payout,
            (PaymentKind::Redeem, _) => Self::Withdrawal,
            (PaymentKind::Issue, _) => Self::Deposit,
            (PaymentKind::Transfer, _) => Self::Transfer,
        }
    }
}
