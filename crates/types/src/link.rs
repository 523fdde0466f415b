//! The payment or hold that a payment belongs to. Its receipt says so, which makes it provable.

use serde::Serialize;

use crate::amount::Amount;
use crate::payment::PaymentId;
use crate::receipt::Receipt;

/// In a receipt's detail, the kind of link replaces the four bits of the id's UUID version.
const KIND_SHIFT: u32 = 76;
const KIND_BITS: u128 = 0xf << KIND_SHIFT;
const UUID_VERSION: u128 = 7 << KIND_SHIFT;
/// The kind of [`Link::PartOf`] for a leg that draws on a hold.
const HELD_PART: u128 = 15;

/// What a payment belongs to.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Link {
    /// It gives back money of this payment.
    RefundOf(PaymentId),
    /// It takes money of this hold.
    CaptureOf(PaymentId),
    /// It is a leg of this split. The split has the id of its first leg. The further legs of a
    /// capture name that capture.
    LegOf(PaymentId),
    /// It is a fee that a policy has taken for this payment or hold.
    FeeOf(PaymentId),
    /// It is money that the regulator's order in this operation has seized.
    SeizedBy(PaymentId),
    /// It is a leg of the exchange that was submitted under this id.
    ExchangeOf(PaymentId),
    /// An `issue` returns this `redeem`, or a `redeem` books it again after a restore has lost it.
    CorrectionOf(PaymentId),
    /// It is a leg of the transaction that was submitted under this id.
    PartOf(PaymentId),
    /// It is a leg of this reversal, whose terms name the original.
    ReversalIn(PaymentId),
    /// It is a loan for this transaction. A loan for a proxy's claim names itself.
    Loan(PaymentId),
    /// It repays a debt, and names itself.
    Repayment(PaymentId),
}

/// Which outcome of a leg of an exchange a receipt is. A leg that comes back has a refusal, and so no link.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ExchangeStep {
    /// The block of the submission has debited it. Unless it is in transit, that block has also credited it.
    Accepted = 6,
    /// It was in transit, and the payer's chain has credited it.
    Credited = 7,
    /// The payee's chain has credited the last leg.
    Arrived = 8,
    /// The payer's chain has learnt of that arrival. No money moves.
    Confirmed = 9,
}

impl ExchangeStep {
    /// The value for the field `detail` of a receipt.
    #[must_use]
    pub const fn to_detail(self, exchange: PaymentId) -> Amount {
        detail(self as u128, exchange)
    }
}

impl Link {
    /// The value for the field `detail` of a receipt.
    #[must_use]
    pub const fn to_detail(self) -> Amount {
        match self {
            Self::RefundOf(id) => detail(1, id),
            Self::CaptureOf(id) => detail(2, id),
            Self::LegOf(id) => detail(3, id),
            Self::FeeOf(id) => detail(4, id),
            Self::SeizedBy(id) => detail(5, id),
            Self::ExchangeOf(id) => ExchangeStep::Accepted.to_detail(id),
            Self::CorrectionOf(id) => detail(10, id),
            Self::PartOf(id) => detail(11, id),
            Self::ReversalIn(id) => detail(12, id),
            Self::Loan(id) => detail(13, id),
            Self::Repayment(id) => detail(14, id),
        }
    }

    /// The detail of a leg of this transaction that [draws on a hold](Receipt::is_held_leg).
    #[must_use]
    pub const fn held_leg_detail(transaction: PaymentId) -> Amount {
        detail(HELD_PART, transaction)
    }
}

const fn detail(kind: u128, id: PaymentId) -> Amount {
    Amount::new(id.get() & !KIND_BITS | kind << KIND_SHIFT)
}

impl Receipt {
    /// What a committed or pending payment belongs to. A replay does not repeat it.
    #[must_use]
    pub fn link(&self) -> Option<Link> {
        if self.replay || !(self.code.is_committed() || self.code.is_pending()) {
            return None;
        }
        // Most receipts have no detail, and the error for an invalid id is costly to build.
        let bits = Some(self.detail.get()).filter(|bits| *bits != 0)?;
        let id = PaymentId::from_bytes((bits & !KIND_BITS | UUID_VERSION).to_be_bytes()).ok()?;
        match (bits & KIND_BITS) >> KIND_SHIFT {
            1 => Some(Link::RefundOf(id)),
            2 => Some(Link::CaptureOf(id)),
            3 => Some(Link::LegOf(id)),
            4 => Some(Link::FeeOf(id)),
            5 => Some(Link::SeizedBy(id)),
            6..=9 => Some(Link::ExchangeOf(id)),
            10 => Some(Link::CorrectionOf(id)),
            11 | HELD_PART => Some(Link::PartOf(id)),
            12 => Some(Link::ReversalIn(id)),
            13 => Some(Link::Loan(id)),
            14 => Some(Link::Repayment(id)),
            _ => None,
        }
    }

    /// Whether it is a leg of a transaction that draws on a hold. The transaction's terms name the hold.
    #[must_use]
    pub fn is_held_leg(&self) -> bool {
        (self.detail.get() & KIND_BITS) >> KIND_SHIFT == HELD_PART && self.link().is_some()
    }

    /// `None` unless the [link](Self::link) names an exchange.
    #[must_use]
    pub fn exchange_step(&self) -> Option<ExchangeStep> {
        use ExchangeStep::{Accepted, Arrived, Confirmed, Credited};
        let kind = (self.detail.get() & KIND_BITS) >> KIND_SHIFT;
        let step =
            [Accepted, Credited, Arrived, Confirmed].into_iter().find(|it| *it as u128 == kind);
        step.filter(|_| self.link().is_some())
    }

    /// Whether the chain itself has made the payment with this id: a further leg, a fee, a seizure, a loan or a
    /// repayment. Its outcome is listed as late, but it is the payment's first.
    #[must_use]
    pub fn is_added_leg(&self, id: PaymentId) -> bool {
        match self.link() {
            Some(Link::LegOf(item) | Link::FeeOf(item) | Link::SeizedBy(item))
            | Some(Link::PartOf(item) | Link::ReversalIn(item)) => item != id,
            Some(Link::Loan(_) | Link::Repayment(_)) => true,
            Some(Link::ExchangeOf(item)) => {
                item != id && self.exchange_step() == Some(ExchangeStep::Accepted)
            }
            Some(Link::RefundOf(_) | Link::CaptureOf(_) | Link::CorrectionOf(_)) | None => false,
        }
    }
}
