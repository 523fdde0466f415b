//! What the API and the pages do alike for a compliance officer.

pub mod alerts;
pub mod fetch;
pub mod hits;
pub mod policies;
pub(crate) mod routes;
pub mod screening;

use std::sync::Arc;
use std::time::Duration;

use serde::Serialize;
use tributary_client::wall_clock;
use tributary_database::{Decision, Reason};
use tributary_reports::times::iso;
use utoipa::ToSchema;

use crate::access::caller::Caller;
use crate::api::Api;

const COUNT_INTERVAL: Duration = Duration::from_secs(10);

#[derive(Serialize, ToSchema)]
#[schema(as = Decision)]
pub struct ShownDecision {
    #[schema(format = DateTime)]
    time: String,
    /// A person, `key` with the id of an API key, or `command line`.
    by: String,
    reason: String,
}

impl From<Decision> for ShownDecision {
    fn from(Decision { time, by, reason }: Decision) -> Self {
        Self { time: iso(time), by, reason: reason.as_str().to_owned() }
    }
}

impl Caller {
    fn decision(&self, reason: &Reason) -> Decision {
        Decision { time: wall_clock(), by: self.actor(), reason: reason.clone() }
    }
}

/// Keeps the gauges of waiting work up to date.
pub(crate) async fn run(api: Arc<Api>) {
    loop {
        if let Err(error) = count(&api).await {
            // The check of the database reports an outage.
            tracing::debug!("the open cases are not counted: {error}");
        }
        tokio::time::sleep(api.timers.poll_interval(COUNT_INTERVAL)).await;
    }
}

async fn count(api: &Api) -> tributary_database::Result<()> {
    metrics::gauge!("tributary_gateway_open_hits").set(api.database.open_hit_count().await? as f64);
    metrics::gauge!("tributary_gateway_open_alerts")
        .set(api.database.open_alert_count().await? as f64);
    Ok(())
}
