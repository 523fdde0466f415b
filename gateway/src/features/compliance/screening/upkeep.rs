//! The background work of live screening. Its leases only save work: every step can be repeated.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use anyhow::Result;
use futures_util::future::join_all;
use tributary_client::{Access, wall_clock};
use tributary_database::editions::lease_of;
use tributary_database::names::ProfileKey;
use tributary_database::stops::Freezes;
use tributary_service::runtime::spawn_blocking;

use super::accounts::note_failure;
use super::freezes::{ACTOR, promptly};
use super::lists::ListFiles;
use super::matching::stops_of;
use super::state::UNSERVED;
use super::subjects::subjects_of;
use crate::api::Api;

const FILES_INTERVAL: Duration = Duration::from_secs(10);
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(5);
const NAMES_INTERVAL: Duration = Duration::from_millis(500);
const FREEZES_INTERVAL: Duration = Duration::from_secs(2);
/// For all work of a gateway without lists.
const IDLE_INTERVAL: Duration = Duration::from_secs(10);
const LEASE_TIME: Duration = Duration::from_secs(10);
/// The accounts of one round. Stopped ones are checked because the SDK or a restore can reopen them.
const ROUND: [(Freezes, u32); 2] = [(Freezes::Unsettled, 500), (Freezes::Stopped, 200)];
const SETTLED_AT_ONCE: usize = 32;

/// Where the next round goes on.
type Cursors = [Option<ProfileKey>; ROUND.len()];

/// Learns before the first request whether transfers must be screened.
pub(crate) async fn prepare(api: &Api) {
    if (api.has_lists() || api.iso20022.is_some())
        && let Err(error) = promptly(api.screening.heartbeat(&api.database)).await
    {
        // The check of the database reports an outage.
        tracing::debug!("the editions of screening are read later: {error}");
    }
}

pub(crate) async fn run(api: Arc<Api>) {
    metrics::counter!("tributary_gateway_screening_failures_total").increment(0);
    metrics::gauge!("tributary_gateway_screening_backlog").set(0);
    set_gauges(&api);
    let holder = format!("{:032x}", rand::random::<u128>());
    if let Some(files) = &api.screening.files {
        tokio::join!(
            follow_files(&api, files),
            announce(&api, files),
            screen_names(&api, files, &holder),
            follow_stops(&api, &holder),
        );
    } else if matches!(api.client.access(), Access::Institution(_)) {
        stand_by(&api, &holder).await;
    }
}

/// While no gateway has lists, this one follows the stored stops.
async fn stand_by(api: &Api, holder: &str) {
    let mut cursors = Cursors::default();
    loop {
        let result = match api.screening.heartbeat(&api.database).await {
            Ok(()) if api.screening.editions_in_use.load(Relaxed) == 0 => {
                if api.screening.is_unserved() {
                    note_failure(&anyhow::Error::msg(UNSERVED));
                }
                settle_round(api, holder, &mut cursors).await
            }
            result => result,
        };
        if let Err(error) = result {
            tracing::debug!("the state of screening is read later: {error}");
        }
        pause(api, IDLE_INTERVAL).await;
    }
}

async fn follow_files(api: &Api, files: &Arc<ListFiles>) {
    loop {
        pause(api, FILES_INTERVAL).await;
        let files = Arc::clone(files);
        if let Err(error) = spawn_blocking(move || files.reload()).await {
            note_failure(&error.into());
        }
    }
}

async fn announce(api: &Api, files: &ListFiles) {
    let mut logged = Vec::<String>::new();
    loop {
        let (announced, digest) =
            (api.screening.heartbeat(&api.database).await, files.loaded().digest.clone());
        match announced.and(api.database.screening_backlog(&digest).await) {
            Ok(backlog) => metrics::gauge!("tributary_gateway_screening_backlog").set(backlog),
            Err(error) => note_failure(&error.into()),
        }
        set_gauges(api);
        let warnings = api.screening.warnings();
        for warning in warnings.iter().filter(|it| !logged.contains(*it)) {
            tracing::warn!("{warning}");
        }
        logged = warnings;
        pause(api, HEARTBEAT_INTERVAL).await;
    }
}

fn set_gauges(api: &Api) {
    let screening = &api.screening;
    let stale = screening.lists().iter().filter(|it| it.is_stale).count();
    let has_failed = screening.files.as_ref().is_some_and(|it| it.failure().is_some());
    let editions = if api.has_lists() { screening.editions_in_use.load(Relaxed) } else { 0 };
    metrics::gauge!("tributary_gateway_screening_stale_lists").set(stale as f64);
    metrics::gauge!("tributary_gateway_screening_reload_failed").set(u8::from(has_failed));
    metrics::gauge!("tributary_gateway_screening_editions").set(editions as f64);
}

async fn screen_names(api: &Api, files: &ListFiles, holder: &str) {
    loop {
        match screen_batch(api, files, holder).await {
            Ok(true) => continue,
            Ok(false) => {}
            Err(error) => note_failure(&error),
        }
        pause(api, NAMES_INTERVAL).await;
    }
}

/// Returns whether there was work for this gateway.
async fn screen_batch(api: &Api, files: &ListFiles, holder: &str) -> Result<bool> {
    let (database, loaded) = (&api.database, files.loaded());
    let batch = database.screening_batch(&loaded.digest).await?;
    if batch.is_empty() || !database.lease(&lease_of(&loaded.digest), holder, LEASE_TIME).await? {
        return Ok(false);
    }
    let subjects = batch.profiles.iter().flat_map(subjects_of).collect();
    let stops = stops_of(&loaded, subjects, None, None).await?;
    database.add_stops(&stops, &batch.profiles).await?;
    if database.finish_screening_batch(&loaded.digest, &batch).await? {
        let (listed, threshold) = (loaded.lists.name_count(), loaded.threshold);
        let summary = format!("all names against {listed} listed ones, from score {threshold}");
        database.log_act(wall_clock(), ACTOR, "screen", &summary).await?;
    }
    Ok(true)
}

async fn follow_stops(api: &Api, holder: &str) {
    let mut cursors = Cursors::default();
    loop {
        if let Err(error) = settle_round(api, holder, &mut cursors).await {
            note_failure(&error.into());
        }
        pause(api, FREEZES_INTERVAL).await;
    }
}

async fn settle_round(
    api: &Api,
    holder: &str,
    cursors: &mut Cursors,
) -> tributary_database::Result<()> {
    for (place, (which, limit)) in ROUND.into_iter().enumerate() {
        let keys = api.database.freezes(which, cursors[place], limit).await?;
        if !keys.is_empty() && !api.database.lease("screening freezes", holder, LEASE_TIME).await? {
            break;
        }
        cursors[place] = keys.get(limit as usize - 1).copied();
        for keys in keys.chunks(SETTLED_AT_ONCE) {
            let all = Vec::from_iter(keys.iter().map(|key| api.try_to_settle(*key)));
            join_all(all).await;
        }
    }
    Ok(())
}

async fn pause(api: &Api, interval: Duration) {
    tokio::time::sleep(api.timers.poll_interval(interval)).await;
}
