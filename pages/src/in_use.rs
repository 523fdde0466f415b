//! Finds out which optional features the cluster uses, so that the menu can leave out the others.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::sleep;
use tributary_gateway::Api;

use crate::frame::Part;
use crate::visit::READ_WAIT;

const OPTIONAL: [Part; 4] = [Part::Screening, Part::Alerts, Part::Charter, Part::Policies];
/// The pause between reads while somebody looks at pages, and what is added while nobody does.
const PAUSE: Duration = Duration::from_secs(3);
const IDLE_PAUSE: Duration = Duration::from_secs(60);

#[derive(Default)]
pub struct Features {
    is_used: [AtomicBool; OPTIONAL.len()],
    is_wanted: Notify,
}

impl Features {
    pub fn is_used(&self, part: Part) -> bool {
        self.is_wanted.notify_one();
        OPTIONAL.iter().zip(&self.is_used).all(|it| *it.0 != part || it.1.load(Ordering::Relaxed))
    }

    /// Reads in the background, so that no page waits for its menu.
    pub async fn watch(&self, api: &Api, fetches_alerts: bool) {
        loop {
            for (part, is_used) in OPTIONAL.into_iter().zip(&self.is_used) {
                match Box::pin(read(api, part, fetches_alerts)).await {
                    Ok(found) => is_used.store(found, Ordering::Relaxed),
                    Err(error) => tracing::debug!("the menu stays as it is: {error}"),
                }
            }
            sleep(PAUSE).await;
            tokio::select! { () = self.is_wanted.notified() => {}, () = sleep(IDLE_PAUSE) => {} }
        }
    }
}

async fn read(api: &Api, part: Part, fetches_alerts: bool) -> anyhow::Result<bool> {
    let client = api.client.with_deadline(READ_WAIT);
    Ok(match part {
        Part::Screening => !api.database.hits(None, None, 1).await?.is_empty(),
        Part::Alerts => fetches_alerts || api.database.open_alert_count().await? > 0,
        Part::Charter => client.admin().charter(client.genesis().hf_chain()).await?.is_some(),
        Part::Policies => {
            let view = client.compliance().in_force().await?;
            !view.published.is_empty() || !view.regulators.is_empty()
        }
        _ => true,
    })
}
