//! The payment or hold that a payment belongs to. Its receipt says so, which makes it provable.

use serde::Serialize;

use crate::amount::Amount;
use crate::payment::PaymentId;
use crate::receipt::Receipt;

/// In a receipt's detail, the kind of link replaces the four bits of the id's UUID version.
const KIND_SHIFT: u32 = 76;
const KIND_BITS: u128 = 0xf << KIND_SHIFT;
const UUID_VERSION: u128 = 7 << KIND_SHIFT;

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
}

impl Link {
    /// The value for the field `detail` of a receipt.
    #[must_use]
    pub const fn to_detail(self) -> Amount {
        let (kind, id): (u128, _) = match self {
            Self::RefundOf(id) => (1, id),
            Self::CaptureOf(id) => (2, id),
            Self::LegOf(id) => (3, id),
            Self::FeeOf(id) => (4, id),
            Self::SeizedBy(id) => (5, id),
        };
        Amount::new(id.get() & !KIND_BITS | kind << KIND_SHIFT)
    }
}

impl Receipt {
    /// What a committed or pending payment belongs to. A replay does not repeat it.
    #[must_use]
    pub fn link(&self) -> Option<Link> {
        if self.replay || !(self.code.is_committed() || self.code.is_pending()) {
            return None;
        }
        let bits = self.detail.get();
        let id = PaymentId::from_bytes((bits & !KIND_BITS | UUID_VERSION).to_be_bytes()).ok()?;
        match (bits & KIND_BITS) >> KIND_SHIFT {
            1 => Some(Link::RefundOf(id)),
            2 => Some(Link::CaptureOf(id)),
            3 => Some(Link::LegOf(id)),
            4 => Some(Link::FeeOf(id)),
            5 => Some(Link::SeizedBy(id)),
            _ => None,
        }
    }

    /// Whether the chain has made the payment with this id while it executed another item: a further leg of a
    /// split, a fee or a seizure. Its outcome is listed as late, but it was never pending.
    #[must_use]
    pub fn is_added_leg(&self, id: PaymentId) -> bool {
        matches!(
            self.link(),
            Some(Link::LegOf(item) | Link::FeeOf(item) | Link::SeizedBy(item)) if item != id
        )
    }
}
