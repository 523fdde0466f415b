//! A dealer's quote, and the key under which it counts.
//!
//! A dealer is one merchant for each currency. Its quote has both amounts, so no chain multiplies or rounds.

use serde::{Deserialize, Serialize};
use tributary_types::{
    AccountId, Amount, AssetId, Domain, Hash, InstitutionId, PublicKey, Signature, SigningKey,
    TimeMs, canonical,
};

/// A chain accepts no quote that lasts longer than this from the block's time on.
pub const QUOTE_MS_MAX: u64 = 3_600_000;
/// Most accounts of one [`DealerKey`].
pub const DEALER_KEY_ACCOUNTS_MAX: usize = 64;

/// An amount that one account of a dealer takes or gives.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct QuoteSide {
    pub account: AccountId,
    pub asset: AssetId,
    pub amount: Amount,
}
canonical!(QuoteSide { account: AccountId, asset: AssetId, amount: Amount });

/// A dealer's offer to give one amount for another, once.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Quote {
    /// Tells quotes apart that are otherwise equal.
    pub nonce: u64,
    /// The first payer of the whole exchange. With the payee, it decides the one chain that can use the quote.
    pub payer: AccountId,
    /// The last payee of the whole exchange.
    pub payee: AccountId,
    pub takes: QuoteSide,
    pub gives: QuoteSide,
    /// The block time from which it cannot be used.
    pub expires: TimeMs,
}
canonical!(Quote {
    nonce: u64,
    payer: AccountId,
    payee: AccountId,
    takes: QuoteSide,
    gives: QuoteSide,
    expires: TimeMs,
});

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct SignedQuote {
    pub quote: Quote,
    /// Over [`Quote::hash`], with the key that is registered for both of the dealer's accounts.
    pub signature: Signature,
}
canonical!(SignedQuote { quote: Quote, signature: Signature });

/// Sets the key that signs quotes for merchants of one institution.
///
/// Without accounts it is the operator's order that lets institutions register dealers. That order is needed
/// once, because relays of release 0.1 cannot carry the notices.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DealerKey {
    pub accounts: Vec<AccountId>,
    /// `None` revokes their keys.
    pub key: Option<PublicKey>,
}
canonical!(DealerKey { accounts: Vec<AccountId>, key: Option<PublicKey> });

impl Quote {
    /// What the dealer signs. It also identifies the quote.
    #[must_use]
    pub fn hash(&self, cluster: &Hash) -> Hash {
        Domain::Quote.hash_value(&(*cluster, *self))
    }

    #[must_use]
    pub fn signed(self, cluster: &Hash, key: &SigningKey) -> SignedQuote {
        SignedQuote { quote: self, signature: key.sign(&self.hash(cluster)) }
    }
}

impl SignedQuote {
    #[must_use]
    pub fn is_signed_by(&self, cluster: &Hash, key: &PublicKey) -> bool {
        key.verifies(&self.quote.hash(cluster), &self.signature)
    }
}

impl DealerKey {
    /// The institution that makes this change. `None` for the operator's order.
    #[must_use]
    pub const fn owner(&self) -> Option<InstitutionId> {
        match self.accounts.as_slice() {
            [first, ..] => Some(first.institution()),
            [] => None,
        }
    }

    /// Whether its accounts are merchants of one institution, and not too many.
    #[must_use]
    pub fn is_valid(&self) -> bool {
        let is_own = |it: &AccountId| it.is_merchant() && Some(it.institution()) == self.owner();
        self.accounts.len() <= DEALER_KEY_ACCOUNTS_MAX && self.accounts.iter().all(is_own)
    }
}
