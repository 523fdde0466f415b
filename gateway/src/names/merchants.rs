//! The names of the institution's merchants, to warn of a customer's name that is also a merchant's.
//!
//! Asking for each name would cost every deposit a read of the HF chain. That chain's list of merchants only
//! grows, so the gateway reads what is new, at a limited rate. No payment fails for want of it.

use std::collections::HashSet;
use std::sync::{PoisonError, RwLock};
use std::time::Duration;

use tokio::sync::Mutex;
use tokio::time::{Instant, timeout};
use tributary_client::{AccountName, AskError, Client};

const READ_PAUSE: Duration = Duration::from_millis(100);
const READ_TIME_MAX: Duration = Duration::from_millis(500);
const PAUSE_AFTER_FAILURE: Duration = Duration::from_secs(5);

#[derive(Default)]
pub struct MerchantNames {
    /// The ledger limits the number of merchants.
    names: RwLock<HashSet<AccountName>>,
    progress: Mutex<Progress>,
}

#[derive(Default)]
struct Progress {
    /// Counts the merchants of all institutions.
    seen: u32,
    next_read: Option<Instant>,
}

impl MerchantNames {
    pub fn has(&self, name: &AccountName) -> bool {
        self.names.read().unwrap_or_else(PoisonError::into_inner).contains(name)
    }

    /// Only one request waits for the read. The others go on with the names that are known.
    pub async fn refresh(&self, client: &Client) {
        let Ok(mut progress) = self.progress.try_lock() else { return };
        if progress.next_read.is_some_and(|time| Instant::now() < time) {
            return;
        }
        let read = Box::pin(timeout(READ_TIME_MAX, self.read_new(client, &mut progress.seen)));
        let pause = match read.await {
            Ok(Ok(())) => READ_PAUSE,
            failure => {
                tracing::debug!(?failure, "the names of new merchants were not read");
                PAUSE_AFTER_FAILURE
            }
        };
        progress.next_read = Some(Instant::now() + pause);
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
