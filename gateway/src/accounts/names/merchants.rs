//! The names of the institution's merchants, to warn of a customer's name that is also a merchant's.
//!
//! Asking for each name would cost every deposit a read of the HF chain. That chain's list of merchants only
//! grows, so the gateway reads what is new, in the background and only while names are used. No request waits
//! for it, so a request starts a read at its beginning, and checks its names when it replies.

use std::collections::HashSet;
use std::sync::{PoisonError, RwLock};
use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::{sleep, timeout};
use tributary_client::{AccountName, AskError, Client};

const READ_PAUSE: Duration = Duration::from_millis(250);
const READ_TIME_MAX: Duration = Duration::from_secs(2);
const PAUSE_AFTER_FAILURE: Duration = Duration::from_secs(5);

#[derive(Default)]
pub struct MerchantNames {
    /// The ledger limits the number of merchants.
    names: RwLock<HashSet<AccountName>>,
    is_wanted: Notify,
}

impl MerchantNames {
    pub fn has(&self, name: &AccountName) -> bool {
        self.names.read().unwrap_or_else(PoisonError::into_inner).contains(name)
    }

    pub fn request_read(&self) {
        self.is_wanted.notify_one();
    }

    /// Reads the names at the start and on request, until a read succeeds. It never returns.
    pub async fn follow(&self, client: &Client) {
        // It counts the merchants of all institutions.
        let mut seen = 0;
        loop {
            match timeout(READ_TIME_MAX, self.read_new(client, &mut seen)).await {
                Ok(Ok(())) => {
                    sleep(READ_PAUSE).await;
                    self.is_wanted.notified().await;
                }
                failure => {
                    tracing::debug!(?failure, "the names of new merchants were not read");
                    sleep(PAUSE_AFTER_FAILURE).await;
                }
            }
        }
    }

    async fn read_new(&self, client: &Client, seen: &mut u32) -> Result<(), AskError> {
        loop {
            let page = client.merchant_profiles_from(*seen).await?;
            if page.is_empty() {
                return Ok(());
            }
            let mut names = self.names.write().unwrap_or_else(PoisonError::into_inner);
            for merchant in page {
                *seen = seen.saturating_add(1);
                if merchant.account.institution() == client.institution() {
                    names.insert(merchant.name);
                }
            }
        }
    }
}
