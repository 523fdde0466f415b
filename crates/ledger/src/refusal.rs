//! The two kinds of rejection. A [`Refusal`] concerns a payment or operation, and is recorded in
//! the block. A [`RuleBroken`] concerns a message, and proves that its source's quorum is faulty.

use tributary_types::{AccountId, Amount, OutcomeClass, OutcomeCode, Receipt, TimeMs};

/// Why a payment or operation is refused, with the detail for the receipt.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Refusal {
    pub(crate) code: OutcomeCode,
    pub(crate) detail: Amount,
}

impl From<OutcomeCode> for Refusal {
    fn from(code: OutcomeCode) -> Self {
        Self { code, detail: Amount::ZERO }
    }
}

impl Refusal {
    /// With the block time as its detail.
    pub(crate) const fn at(code: OutcomeCode, time: TimeMs) -> Self {
        Self { code, detail: Amount::new(time.get() as u128) }
    }

    /// The opening belongs under this other id.
    pub(crate) const fn placed(account: AccountId) -> Self {
        Self { code: OutcomeCode::WrongChain, detail: Amount::new(account.get()) }
    }

    pub(crate) const fn insufficient(available: Amount) -> Self {
        Self { code: OutcomeCode::InsufficientFunds, detail: available }
    }

    pub(crate) const fn too_long(limit_ms: u64) -> Self {
        Self { code: OutcomeCode::PeriodTooLong, detail: Amount::new(limit_ms as u128) }
    }
}

impl From<Refusal> for Receipt {
    fn from(refusal: Refusal) -> Self {
        Self::refused(refusal.code, refusal.detail)
    }
}

#[inline]
pub(crate) fn ensure(holds: bool, otherwise: OutcomeCode) -> Result<(), Refusal> {
    if holds { Ok(()) } else { Err(otherwise.into()) }
}

/// Whether the id window keeps an outcome.
///
/// An outcome is final for the id if money moved or waits, or if the state of an account was the
/// reason to refuse. Other reasons do not concern the payment itself: too early, too late, wrong
/// chain, no authority, no capacity. Then the same id may be submitted again.
#[inline]
#[must_use]
pub const fn is_remembered(code: OutcomeCode) -> bool {
    use OutcomeClass::{Committed, Expired, Held, NotAccepted, Pending, Refused, Voided};
    match code.class() {
        Committed | Pending | Held | Voided | Refused => true,
        Expired | NotAccepted(_) => false,
    }
}

/// A certified message that a chain that follows the rules never sends, so its source's quorum is
/// faulty. Contains the broken rule.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct RuleBroken(pub(crate) &'static str);
