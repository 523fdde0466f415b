//! Finds a merchant to pay, also while the HF chain is down.
//!
//! Every user chain has a proxy of every merchant whose opening has been confirmed. So the user
//! chains can answer in place of the HF chain.

use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until};
use tributary_chain::operation::AccountStatus;
use tributary_types::{AccountId, AssetId, ChainId};
use tributary_wire::query::{AnswerValue, Query};

use crate::connect::client::{Client, NEXT_CHAIN_AFTER};
use crate::errors::AskError;

/// What a payment to a merchant depends on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct PayableMerchant {
    /// It never changes.
    pub asset: AssetId,
    /// Only an open merchant is paid.
    pub status: AccountStatus,
}

#[doc(hidden)]
impl Client {
    /// A merchant's asset and status; `None` if it does not exist. The HF chain is asked first. If it
    /// is slow, the user chains answer for the merchants that the certificate may read.
    ///
    /// # Errors
    /// [`AskError`] if neither the HF chain nor the user chains answer.
    pub async fn payable_merchant(
        &self,
        account: AccountId,
    ) -> Result<Option<PayableMerchant>, AskError> {
        let profile = Box::pin(self.merchant_profile(account));
        let found = tokio::select! {
            biased;
            profile = profile => profile?,
            Some(found) = self.among_proxies(account) => return Ok(found),
        };
        Ok(found.map(|it| PayableMerchant { asset: it.asset, status: it.status }))
    }

    /// The first proxy that a user chain has, or `Some(None)` if none has one. `None` if the user
    /// chains cannot tell. The caller then reports what the HF chain says.
    async fn among_proxies(&self, account: AccountId) -> Option<Option<PayableMerchant>> {
        if !self.access().covers(account) {
            return None;
        }
        let hf_chain_is_late = Instant::now() + self.hf_wait();
        sleep(NEXT_CHAIN_AFTER).await;
        let mut reads = JoinSet::new();
        for chain in self.known_shape().routes.user_chains() {
            let client = self.clone();
            reads.spawn(async move { client.proxy_on(chain, account).await });
        }
        let mut have_all_answered = true;
        while let Some(read) = reads.join_next().await {
            match read.unwrap_or_else(|error| std::panic::resume_unwind(error.into_panic())) {
                Ok(Some(found)) => return Some(Some(found)),
                Ok(None) => {}
                Err(_) => have_all_answered = false,
            }
        }
        // Only the HF chain knows a merchant that is being opened.
        sleep_until(hf_chain_is_late).await;
        have_all_answered.then_some(None)
    }

    async fn proxy_on(
        &self,
        chain: ChainId,
        account: AccountId,
    ) -> Result<Option<PayableMerchant>, AskError> {
        let answer = self.read_as(chain, Query::Proxy(account), "a proxy", |value| match value {
            AnswerValue::Proxy(found) => Some(found),
            _ => None,
        });
        Ok(answer.await?.value.map(|it| PayableMerchant { asset: it.asset, status: it.status }))
    }
}
