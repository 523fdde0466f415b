//! Payment ids that follow from the caller's own order, so that a retry is the same payment.

use tributary_types::{AccountId, Domain, PaymentId, Reference, TimeMs};

/// One attempt to pay an order in the caller's books.
///
/// The same order, payer and payee always give the same payment id: in every process, and in every
/// version of this SDK. So a retry never pays twice, even if it builds its draft anew.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Order {
    number: String,
    time: TimeMs,
    attempt: u32,
}

impl Order {
    /// Read all three values from your books, and store them there before you pay.
    ///
    /// - `number` is your name of the order: any text. Two parts of one order, such as two part
    ///   refunds, need two numbers.
    /// - `time` is the time that the order has in your books. **Never pass the current time**:
    ///   every retry would be a new payment. A payment can execute until ten minutes after `time`,
    ///   by default. A later call reports what became of it.
    /// - `attempt` starts at 1. Raise it only after [`PayError::Refused`]. Only then may you also
    ///   store a new `time`, or change the payer, the payee or the amount.
    ///
    /// [`PayError::Refused`]: crate::PayError::Refused
    #[must_use]
    pub fn new(number: impl Into<String>, time: TimeMs, attempt: u32) -> Self {
        Self { number: number.into(), time, attempt }
    }

    /// The id of this order's payment from `payer` to `payee`.
    ///
    /// The accounts are part of it, so two shops may use the same numbers. The amount is not, so a
    /// retry with another amount is noticed instead of paid.
    #[must_use]
    pub fn payment_id(&self, payer: AccountId, payee: AccountId) -> PaymentId {
        let hash = Domain::Order.hash_parts(&[
            &payer.get().to_le_bytes(),
            &payee.get().to_le_bytes(),
            &self.attempt.to_le_bytes(),
            self.number.as_bytes(),
        ]);
        PaymentId::new(self.time, std::array::from_fn(|index| hash.as_bytes()[index]))
    }

    /// The reference of the payment: see [`reference_of`].
    #[must_use]
    pub fn reference(&self) -> Reference {
        reference_of(&self.number)
    }
}

/// Any text as the 16 bytes of a payment's reference: the text itself if it fits, else the
/// beginning of its hash.
#[must_use]
pub fn reference_of(text: &str) -> Reference {
    Reference::from_text(text).unwrap_or_else(|| {
        let hash = Domain::Content.hash(text.as_bytes());
        Reference(std::array::from_fn(|index| hash.as_bytes()[index]))
    })
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use tributary_types::{AccountClass, InstitutionId, Slot};

    use super::*;

    const TIME: TimeMs = TimeMs::new(1_798_000_000_000);

    fn id(number: &str, attempt: u32, payer: &str, payee: &str) -> PaymentId {
        let account = |name: &str| {
            let (name, slot) = (name.parse().unwrap(), Slot::new(7).unwrap());
            AccountId::named(AccountClass::User, InstitutionId::new(1), &name, slot)
        };
        Order::new(number, TIME, attempt).payment_id(account(payer), account(payee))
    }

    /// If this changed, a retry after an upgrade of the SDK would pay again.
    #[test]
    fn the_id_of_an_order_never_changes() {
        assert_eq!(id("1042", 1, "ann", "bob").to_string(), "01a2a126-bc00-75b3-a35d-de2eea80d1a3");
        assert_eq!(id("1042", 1, "ann", "bob").time(), TIME);
    }

    #[test]
    fn number_attempt_and_each_account_make_another_payment() {
        let ids = [
            id("1042", 1, "ann", "bob"),
            id("1043", 1, "ann", "bob"),
            id("1042", 2, "ann", "bob"),
            id("1042", 1, "cy", "bob"),
            id("1042", 1, "ann", "cy"),
            id("1042", 1, "bob", "ann"),
        ];
        assert_eq!(BTreeSet::from(ids).len(), ids.len());
    }
}
