//! Derived keys for a payment that must be made once, and can be tried again after a refusal.
//!
//! A chain keeps a refusal under its key, so each attempt has a key with its number. An attempt
//! begins only after the chain has decided the one before. Processes that share nothing therefore
//! choose the same key.

use tributary_ledger::KeptKey;
use tributary_types::payment::Payment;
use tributary_types::{AccountId, PaymentId};
use tributary_wire::query::PaymentFound;

use crate::{AskError, Client, Key};

/// The attempts of one payment that a chain keeps.
#[derive(Debug, Clone)]
pub struct Attempts {
    name: String,
    count: u64,
    /// The oldest attempt.
    pub first: Option<KeptKey>,
    /// The newest attempt.
    pub last: Option<KeptKey>,
}

impl Attempts {
    /// The newest attempt, if it is committed or pending.
    #[must_use]
    pub fn accepted(&self) -> Option<KeptKey> {
        self.last.filter(|it| !it.code.is_refused())
    }

    /// The key that repeats the newest attempt, or makes the first.
    #[must_use]
    pub fn last_key(&self) -> Key {
        self.key(self.count.saturating_sub(1))
    }

    /// The key of a further attempt.
    #[must_use]
    pub fn next_key(&self) -> Key {
        self.key(self.count)
    }

    fn key(&self, number: u64) -> Key {
        Key::reserved(&format!("{} {number}", self.name))
    }
}

#[doc(hidden)]
impl Client {
    /// The attempts of the payment with this name. Their numbers have no gaps, so it bisects.
    pub async fn attempts(
        &self,
        name: String,
        payer: AccountId,
        payee: AccountId,
    ) -> Result<Attempts, AskError> {
        let mut found = Attempts { name, count: 0, first: None, last: None };
        let mut unused = None;
        while unused != Some(found.count) {
            let doubled = found.count.saturating_mul(2).saturating_sub(1);
            let number = unused.map_or(doubled, |end| u64::midpoint(found.count, end));
            match self.kept_key(found.key(number), payer, payee).await? {
                None => unused = Some(number),
                kept => {
                    (found.first, found.last) = (found.first.or(kept), kept);
                    found.count = number + 1;
                }
            }
        }
        Ok(found)
    }

    /// The payment from or to `account` with this id. Only that account's chains are asked.
    pub async fn payment_at(
        &self,
        account: AccountId,
        id: PaymentId,
    ) -> Result<Option<(Payment, PaymentFound)>, AskError> {
        self.following(|client| async move {
            let mut refused = None;
            for chain in client.chains_of(account) {
                let found = client.outcome_on(chain, id).await?;
                let found = found.and_then(|it| Some((it.payment?, it)));
                match found.filter(|(it, _)| it.debit == account || it.credit == account) {
                    Some(it) if !it.1.receipt.code.is_refused() => return Ok(Some(it)),
                    other => refused = refused.or(other),
                }
            }
            Ok(refused)
        })
        .await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// If this changed, a withdrawal could be returned again after an upgrade.
    #[test]
    fn the_key_of_an_attempt_never_changes() {
        let attempts = Attempts { name: "a".to_owned(), count: 2, first: None, last: None };
        let key = |end| Key::new(&("\0".repeat(512) + end)).unwrap();
        assert_eq!((attempts.last_key(), attempts.next_key()), (key("a 1"), key("a 2")));
    }
}
