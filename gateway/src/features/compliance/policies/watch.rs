//! Follows what is in force, so that a payment is followed by a read of its fees only if it can have some.

use std::convert::Infallible;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use tokio::sync::Mutex;
use tributary_client::compliance::{Consequence, Release};
use tributary_client::{AskError, Client};

use crate::api::Api;
use crate::limits::WAIT_DEFAULT;

const READ_INTERVAL: Duration = Duration::from_secs(3);
/// For routers and nodes that know no policies.
const OLD_READ_INTERVAL: Duration = Duration::from_secs(60);

#[derive(Default)]
pub struct PolicyWatch {
    /// The releases from which `has_no_fees` follows. The lock keeps an older read from overwriting a newer one.
    releases: Mutex<Option<Vec<Release>>>,
    /// `false` until the first answer.
    has_no_fees: AtomicBool,
    has_regulators: AtomicBool,
}

/// While the HF chain does not answer, nothing is released either.
pub async fn run(api: Arc<Api>) -> Infallible {
    let client = api.client.with_deadline(WAIT_DEFAULT);
    loop {
        let mut pause = api.timers.poll_interval(READ_INTERVAL);
        if let Err(error) = api.policies.read(&client).await {
            tracing::debug!(%error, "the policies in force were not read");
            if matches!(error, AskError::Refused(_)) {
                pause = OLD_READ_INTERVAL;
            }
        }
        tokio::time::sleep(pause).await;
    }
}

impl PolicyWatch {
    pub fn may_take_fees(&self) -> bool {
        !self.has_no_fees.load(Ordering::Relaxed)
    }

    pub fn has_regulators(&self) -> bool {
        self.has_regulators.load(Ordering::Relaxed)
    }

    /// After a release by this gateway, whose next payment must show its fee.
    pub async fn forget(&self) {
        let mut known = self.releases.lock().await;
        *known = None;
        self.has_no_fees.store(false, Ordering::Relaxed);
    }

    async fn read(&self, client: &Client) -> Result<(), AskError> {
        let mut known = self.releases.lock().await;
        let view = client.compliance().in_force().await.inspect_err(|error| {
            if known.is_none() && matches!(error, AskError::Refused(_)) {
                self.has_no_fees.store(true, Ordering::Relaxed);
            }
        })?;
        self.has_regulators.store(!view.regulators.is_empty(), Ordering::Relaxed);
        if known.as_ref() != Some(&view.releases) {
            self.has_no_fees.store(!has_fees(client, &view.releases).await?, Ordering::Relaxed);
            *known = Some(view.releases);
        }
        Ok(())
    }
}

async fn has_fees(client: &Client, releases: &[Release]) -> Result<bool, AskError> {
    for release in releases {
        for version in release.versions() {
            let found = client.compliance().version(release.policy, version).await?;
            let mut rules = found.iter().flat_map(|it| &it.table.rules);
            if rules.any(|rule| matches!(rule.then, Consequence::Fee(_))) {
                return Ok(true);
            }
        }
    }
    Ok(false)
}
