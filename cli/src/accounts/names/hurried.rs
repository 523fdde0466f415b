//! Labels for commands that work while the HF chain, which has the merchants' names, or the
//! database is down.

use std::path::Path;
use std::time::Duration;

use tokio::time::timeout;
use tributary_client::{AccountClass, AccountId, Client};
use tributary_reports::Labels;
use tributary_service::with_causes;

use super::customers::labels;
use crate::exit::tell;

const NAME_WAIT_MAX: Duration = Duration::from_secs(3);

/// After one merchant's name has not come in time, all merchants appear as ids. So it is with
/// customers.
pub struct HurriedLabels {
    labels: Labels,
    is_unanswered: bool,
    is_database_late: bool,
}

impl HurriedLabels {
    pub fn new(client: &Client, root: &Path) -> Self {
        Self {
            labels: labels(&hurried(client, NAME_WAIT_MAX), root),
            is_unanswered: false,
            is_database_late: false,
        }
    }

    pub async fn prefetch(&mut self, accounts: &[AccountId]) {
        self.labels.prefetch(accounts).await;
    }

    /// A customer appears as its id, because no payment waits for the database.
    pub async fn without_database(&mut self, account: AccountId) -> String {
        match account.class() {
            AccountClass::User => account.to_string(),
            _ => self.of(account).await,
        }
    }

    pub async fn of(&mut self, account: AccountId) -> String {
        if account.class() == AccountClass::User {
            if !self.is_database_late
                && timeout(NAME_WAIT_MAX, self.prefetch(&[account])).await.is_err()
            {
                tell(
                    "warning: ids are shown instead of names: the database has not answered in time",
                );
                self.is_database_late = true;
            }
            if self.is_database_late {
                return account.to_string();
            }
        }
        if self.is_unanswered && account.class() == AccountClass::Hf {
            return account.to_string();
        }
        self.labels.of(account).await.unwrap_or_else(|error| {
            tell(&format!("warning: ids are shown instead of names: {}", with_causes(&error)));
            self.is_unanswered = true;
            account.to_string()
        })
    }
}

/// For a read that the command can do without. It leaves most of the command's time.
pub(super) fn hurried(client: &Client, wait_max: Duration) -> Client {
    client.with_deadline(wait_max.min(client.deadline() / 4))
}
