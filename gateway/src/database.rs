//! Opens the institution's database, and tells the operators when it is down.
//!
//! The gateway stays ready meanwhile, because payments without texts need no database.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use tributary_client::{Access, Client};
use tributary_database::{Database, Error, Location, Owner};

use crate::api::Api;
use crate::problem::Problem;
use crate::problem::catalogue::Code;
use crate::settings::GatewaySettings;

const CHECK_INTERVAL: Duration = Duration::from_secs(2);

/// One failed request in each second is logged.
static LOGGED_SECOND: AtomicU64 = AtomicU64::new(0);

pub fn location(settings: &GatewaySettings) -> Result<Location, Error> {
    Location::of_directory(settings.client.parent().unwrap_or(Path::new("")))
}

pub fn open(client: &Client, settings: &GatewaySettings) -> Result<Database, Error> {
    let owner = match client.access() {
        Access::Institution(id) => Owner::Institution(id),
        Access::Merchant(id) => Owner::Merchant(id),
        Access::Auditor => Owner::Auditor,
        other => return Err(Error::Unusable(format!("{other:?} has no database"))),
    };
    Ok(Database::at(location(settings)?).owned_by(owner, client.cluster()))
}

pub async fn run(api: Arc<Api>) {
    let (location, mut last) = (api.database.location(), None);
    loop {
        let checked = check(&api.database).await;
        metrics::gauge!("tributary_gateway_database_up").set(u8::from(checked.is_ok()));
        match &checked {
            _ if last.as_ref() == Some(&checked) => {}
            Ok(()) => tracing::info!("the database is up: {location}"),
            Err(error) => tracing::error!("{error} ({location})"),
        }
        last = Some(checked);
        tokio::time::sleep(api.timers.poll_interval(CHECK_INTERVAL)).await;
    }
}

async fn check(database: &Database) -> Result<(), Error> {
    database.refuse_if_replaced()?;
    database.check().await
}

/// The reason names hosts and files, so only the log gets it.
impl From<Error> for Problem {
    fn from(error: Error) -> Self {
        metrics::counter!("tributary_gateway_database_failures_total").increment(1);
        let second = tributary_client::wall_clock().get() / 1_000;
        if LOGGED_SECOND.swap(second, Ordering::Relaxed) != second {
            tracing::warn!("a request has failed: {error}");
        }
        Code::Unavailable.because("the institution's database cannot be used now").and(
            "repeat the request, with the same id or key. A payment's key expires after 24 hours",
        )
    }
}
