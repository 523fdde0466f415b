//! Idempotency keys, and what a chain keeps of them.

use std::collections::BTreeMap;
use std::time::Duration;

use thiserror::Error;
use tributary_chain::terms::CallerKey;
use tributary_ledger::{KeptKey, KeyScope};
use tributary_routing::routing_account;
use tributary_types::{AccountId, millis};
use tributary_wire::query::{AnswerValue, PAGE_ENTRIES_MAX, Query};

use crate::{AskError, Client};

/// A chain keeps every [`Key`] at least this long.
pub const KEY_KEPT_MIN: Duration = Duration::from_secs(24 * 3_600);

/// An idempotency key: any text that identifies one payment of a payer, such as an order number.
///
/// While the chain keeps the key, a payment with the same key and content gets the first outcome,
/// **a refusal too**, whatever its id. Other content is refused as `key_reused`. Where a merchant
/// pays a user, a key holds for these two: with another user it is another key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Key(pub(crate) CallerKey);

/// An empty key is refused: it is probably a missing value, and would make payments look like retries.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
#[error("a key must not be empty")]
pub struct EmptyKey;

impl Key {
    /// A key that is kept for [`KEY_KEPT_MIN`].
    ///
    /// # Errors
    /// [`EmptyKey`].
    pub fn new(text: &str) -> Result<Self, EmptyKey> {
        if text.is_empty() {
            return Err(EmptyKey);
        }
        Ok(Self(CallerKey::new(text, millis(KEY_KEPT_MIN))))
    }

    /// A key that no user can take: HTTP allows no text this long, and a command line no NUL.
    #[doc(hidden)]
    #[must_use]
    pub fn reserved(name: &str) -> Self {
        Self::new(&("\0".repeat(512) + name)).expect("the text is not empty")
    }

    /// The same key, which the chain also finds if it was first used as this other text. The
    /// gateway uses this to treat `k` and `"k"` as one key.
    ///
    /// That is atomic only with protocol version 8 and a router that knows it. Without them
    /// the alias is read first, so requests that are in flight with both texts can both pay.
    #[must_use]
    pub fn with_alias(self, text: &str) -> Self {
        Self(self.0.with_alias(text))
    }

    /// The same key, kept this long if that is above [`KEY_KEPT_MIN`]. The operator sets the
    /// maximum. A retry does not extend the time.
    #[must_use]
    pub fn kept_for(self, time: Duration) -> Self {
        Self(CallerKey { keep_ms: millis(time.max(KEY_KEPT_MIN)), ..self.0 })
    }
}

/// # Idempotency keys
impl Client {
    /// The payment that used this key first, and its latest outcome. `None` if the chain keeps
    /// neither the key nor its alias.
    ///
    /// # Errors
    /// [`AskError`] if the chain does not answer.
    pub async fn kept_key(
        &self,
        key: Key,
        payer: AccountId,
        payee: AccountId,
    ) -> Result<Option<KeptKey>, AskError> {
        self.following(|client| async move {
            // An auditor reads the keys of the payer's institution.
            let institution = client.access().institution().unwrap_or(payer.institution());
            let chain = client.chain_of(routing_account(payer, payee));
            for hash in key.0.hashes() {
                let query = Query::Key(KeyScope { institution, debit: payer, credit: payee, hash });
                let answer = client.read_as(chain, query, "a key", |value| match value {
                    AnswerValue::Key(kept) => Some(kept),
                    _ => None,
                });
                if let Some(kept) = answer.await?.value {
                    return Ok(Some(kept));
                }
            }
            Ok(None)
        })
        .await
    }

    /// The id under which the keys of a merchant's payouts to a name are kept, at any institution.
    /// It is `usual` unless the cluster has placed the account elsewhere.
    ///
    /// # Errors
    /// [`AskError`] if the chain of `usual` does not answer.
    #[doc(hidden)]
    pub async fn placed_payee(
        &self,
        merchant: AccountId,
        usual: AccountId,
    ) -> Result<AccountId, AskError> {
        self.following(|client| async move {
            let institution = merchant.institution();
            let scope = KeyScope { institution, debit: merchant, credit: usual, hash: 0 };
            let read = client.read_unless_placed(client.chain_of(usual), Query::Key(scope)).await?;
            Ok(read.err().map_or(usual, |placed| placed.0))
        })
        .await
    }

    /// As [`Client::kept_key`] for many keys, each with its payer and payee. One read has up to a
    /// thousand of them. The result is in their order.
    ///
    /// # Errors
    /// [`AskError`] if a chain does not answer. Older programs refuse the request.
    #[doc(hidden)]
    pub async fn kept_keys(
        &self,
        keys: &[(Key, AccountId, AccountId)],
    ) -> Result<Vec<Option<KeptKey>>, AskError> {
        self.following(|client| async move {
            let mut by_chain = BTreeMap::<_, Vec<_>>::new();
            for (index, &(key, debit, credit)) in keys.iter().enumerate() {
                let institution = client.access().institution().unwrap_or(debit.institution());
                let chain = client.chain_of(routing_account(debit, credit));
                let scope = |hash| (index, KeyScope { institution, debit, credit, hash });
                by_chain.entry(chain).or_default().extend(key.0.hashes().map(scope));
            }
            let mut all: Vec<Option<KeptKey>> = vec![None; keys.len()];
            for (chain, scopes) in by_chain {
                for page in scopes.chunks(PAGE_ENTRIES_MAX as usize) {
                    let query = Query::Keys(page.iter().map(|(_, scope)| *scope).collect());
                    let answer = client.read_as(chain, query, "keys", |value| match value {
                        AnswerValue::Keys(kept) if kept.len() == page.len() => Some(kept),
                        _ => None,
                    });
                    for ((index, _), kept) in page.iter().zip(answer.await?.value) {
                        all[*index] = all[*index].or(kept);
                    }
                }
            }
            Ok(all)
        })
        .await
    }
}
