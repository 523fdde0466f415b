//! The texts of payments in a gateway.
//!
//! The writer stores descriptions and metadata before their payments are sent. `references` keeps long
//! references without a wait for the database. `read` adds both, and names, to what the API shows.

mod legs;
mod read;
mod references;

use std::sync::Arc;
use std::time::Duration;

use tributary_client::{AccountId, PaymentId, wall_clock};
use tributary_database::Database;
use tributary_database::texts::TextWriter;
use tributary_reports::texts::{self, TextError};
use tributary_reports::times::DAY_MS;

pub use self::read::{FEED_WAIT, READ_WAIT};
use self::references::References;
use crate::access::caller::Caller;
use crate::api::Api;
use crate::problem::Problem;

const SWEEP_INTERVAL: Duration = Duration::from_secs(60);
const CHECKPOINT_RETRY_DELAY: Duration = Duration::from_secs(60);
const PRUNE_INTERVAL: Duration = Duration::from_secs(3_600);

pub struct TextStore {
    pub writer: TextWriter,
    pub references: References,
    retention_days: Option<u32>,
}

impl TextStore {
    pub fn new(database: &Database, retention_days: Option<u32>) -> Self {
        Self {
            writer: TextWriter::default(),
            references: References::new(database),
            retention_days,
        }
    }

    /// Records the outcomes of the last payments before the gateway stops.
    pub async fn flush(&self) {
        if tokio::time::timeout(texts::READ_TIME_MAX, self.writer.flush()).await != Ok(Ok(())) {
            tracing::debug!("the outcomes of some submissions are left to the sweep");
        }
    }
}

pub async fn run(api: Arc<Api>) {
    let sweep = async {
        loop {
            if let Err(error) = Box::pin(texts::sweep(&api.client, &api.database)).await {
                tracing::warn!(%error, "the texts of submissions that never executed stay for now");
            }
            tokio::time::sleep(SWEEP_INTERVAL).await;
        }
    };
    tokio::select! {
        () = api.texts.writer.run(&api.database) => {}
        () = api.texts.references.run() => {}
        () = sweep => {}
        () = checkpoint(&api.database) => {}
        () = prune(&api.database, api.texts.retention_days) => {}
    }
}

async fn checkpoint(database: &Database) {
    loop {
        let error = Box::pin(database.checkpoint_in_background()).await;
        tracing::warn!(%error, "payments with metadata wait for SQLite's checkpoints for now");
        tokio::time::sleep(CHECKPOINT_RETRY_DELAY).await;
    }
}

async fn prune(database: &Database, retention_days: Option<u32>) {
    let Some(days) = retention_days else { return std::future::pending().await };
    loop {
        let pruned = async {
            // One wrong clock must not delete the texts.
            let now = wall_clock().min(database.now().await?);
            database.prune_texts(now.minus_ms(u64::from(days) * DAY_MS)).await
        };
        if let Err(error) = Box::pin(pruned).await {
            tracing::warn!(%error, "texts beyond their retention stay for now");
        }
        tokio::time::sleep(PRUNE_INTERVAL).await;
    }
}

impl Api {
    /// Of all payments from and to the customer. It checks no rights.
    pub async fn erase_texts_of_customer(&self, customer: AccountId) -> Result<(), Problem> {
        let stored = Box::pin(self.texts.references.store()).await;
        Ok(Box::pin(texts::erase_customer(&self.database, customer)).await.and(stored)?)
    }
}

/// Returns whether the id is known.
pub async fn erase_payment(caller: &Caller, id: PaymentId) -> Result<bool, Problem> {
    let stored = Box::pin(caller.api.texts.references.store()).await;
    let erased = Box::pin(texts::erase_payment(&caller.client(), &caller.api.database, id)).await;
    stored?;
    erased.map_err(problem_of)
}

pub async fn erase_merchant(caller: &Caller, merchant: AccountId) -> Result<(), Problem> {
    let stored = Box::pin(caller.api.texts.references.store()).await;
    let erased =
        Box::pin(texts::erase_merchant(&caller.client(), &caller.api.database, merchant)).await;
    stored?;
    erased.map_err(problem_of)
}

fn problem_of(error: TextError) -> Problem {
    match error {
        TextError::Ask(error) => error.into(),
        TextError::Database(error) => error.into(),
    }
}
