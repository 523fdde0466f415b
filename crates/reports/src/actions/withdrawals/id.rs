//! A withdrawal's id. It has the account, so the ledger can be asked without the database.

use std::fmt;
use std::str::FromStr;

use tributary_client::{AccountClass, AccountId, ShortId};
use tributary_types::Domain;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct WithdrawalId {
    account: AccountId,
    key_hash: ShortId,
}

impl WithdrawalId {
    /// The same account and idempotency key always give the same id.
    pub fn new(account: AccountId, key: &str) -> Self {
        Self { account, key_hash: ShortId::of(&Domain::CallerKey.hash(key.as_bytes())) }
    }

    pub const fn account(self) -> AccountId {
        self.account
    }
}

impl fmt::Display for WithdrawalId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "wd_{}_{}", self.account, self.key_hash)
    }
}

impl FromStr for WithdrawalId {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let parts = text.strip_prefix("wd_").and_then(|it| it.rsplit_once('_'));
        let id = parts.and_then(|(account, hash)| {
            Some(Self { account: account.parse().ok()?, key_hash: hash.parse().ok()? })
        });
        id.filter(|it| matches!(it.account.class(), AccountClass::User | AccountClass::Hf))
            .ok_or("it is not the id of a withdrawal, which begins with wd_")
    }
}
