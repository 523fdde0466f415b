//! Copies the institution's alerts from the observer's store into its database.
//!
//! Any number of gateways and commands may do that at once, because the database takes each id once.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Result, bail};
use tributary_alerts::Inbox;
use tributary_client::Access;
use tributary_database::Database;
use tributary_database::alerts::NewAlert;
use tributary_objects::{Location, ObjectStore};
use tributary_service::runtime::spawn_blocking;
use tributary_types::Hash;

use crate::api::Api;

pub const FETCH_INTERVAL: Duration = Duration::from_millis(500);

pub fn inbox(store: &Location, access: Access, cluster: &Hash) -> Result<Inbox> {
    let Access::Institution(institution) = access else {
        bail!("alerts are for an institution, so they need the certificate of a front-end");
    };
    Ok(Inbox { store: ObjectStore::open(store)?, cluster: *cluster, institution })
}

/// Fetches all that the store has now.
pub async fn fetch(inbox: &Inbox, database: &Database) -> Result<()> {
    let own = inbox.clone();
    let latest = spawn_blocking(move || -> Result<_> {
        // A directory that is missing would look like one without alerts.
        if let Location::Directory(path) = own.store.location()
            && let Err(error) = path.metadata()
        {
            bail!("{}: {error}", path.display());
        }
        Ok(own.latest()?)
    });
    let Some(latest) = latest.await?? else { return Ok(()) };
    for before in database.fetched_alert_files(latest.series).await?..latest.number {
        let (own, mut rows) = (inbox.clone(), Vec::new());
        for alert in spawn_blocking(move || own.alerts(latest.series, before + 1)).await?? {
            rows.push(NewAlert {
                content: serde_json::to_string(&alert)?,
                raised: alert.time,
                id: alert.id,
            });
        }
        database.add_alerts(latest.series, before + 1, &rows).await?;
    }
    Ok(())
}

pub(crate) async fn run(api: Arc<Api>) {
    let failures = metrics::counter!("tributary_gateway_alert_failures_total");
    failures.increment(0);
    let Some(inbox) = &api.alert_inbox else { return };
    let mut last_error = None;
    loop {
        let error = fetch(inbox, &api.database).await.err().map(|it| format!("{it:#}"));
        failures.increment(error.is_some().into());
        match &error {
            _ if error == last_error => {}
            Some(error) => tracing::error!("no alerts are fetched: {error}"),
            None => tracing::info!("alerts are fetched again"),
        }
        last_error = error;
        tokio::time::sleep(FETCH_INTERVAL).await;
    }
}
