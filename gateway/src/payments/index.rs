//! The gateway's part in the index of payments. The gateway that has the lease writes it. The lease
//! only saves work: the database refuses the write of a gateway that was overtaken.

mod pace;

use std::sync::Arc;
use std::time::Duration;

use serde::Serialize;
use tokio::time::{Instant, sleep, timeout};
use tributary_client::{AskError, AssetCode, TimeMs, wall_clock};
use tributary_database::index::{Coverage, Entry, Retention};
use tributary_reports::index::{Follower, Index, IndexError};
use tributary_reports::times::iso;
use utoipa::ToSchema;

use crate::api::Api;
use crate::limits::{OLD_CHAIN_READ_INTERVAL, WAIT_DEFAULT};
use crate::payments::payment::Payment;
use crate::problem::Problem;
use crate::problem::catalogue::Code;

const LEASE: &str = "index";
const LEASE_TIME: Duration = Duration::from_secs(6);
const LEASE_RENEWAL_INTERVAL: Duration = Duration::from_secs(2);
/// After an error, and while another gateway has the lease.
const RETRY_PAUSE: Duration = Duration::from_secs(1);
const END_LEASE_WAIT_MAX: Duration = Duration::from_secs(1);
/// A lasting error is logged this often.
const REPORT_INTERVAL: Duration = Duration::from_secs(60);

/// The answer comes from the index, which is complete only for this period.
#[derive(Debug, Clone, Serialize, ToSchema)]
pub struct IndexCoverage {
    /// Earlier payments may be missing.
    #[schema(format = DateTime)]
    pub since: String,
    /// Later payments and changes may be missing.
    #[schema(format = DateTime)]
    pub until: String,
}

struct Writer<'a> {
    api: &'a Api,
    holder: &'a str,
    follower: Follower,
    lease_due: Instant,
    /// How far the index reached when this gateway last saw it.
    until: TimeMs,
}

impl Api {
    pub fn index(&self) -> Index {
        Index::new(&self.client, &self.database).switched_on(self.index_settings.enabled)
    }
}

/// An entry with its present status, and without texts.
pub fn shown(entry: &Entry, currency: AssetCode) -> Payment {
    let mut shown = recorded(entry, currency);
    (shown.status, shown.code) = (entry.outcome.into(), entry.outcome.as_str());
    shown.url.take_if(|_| !entry.outcome.is_pending());
    if let Some(hold) = entry.hold_status() {
        (shown.is_open, shown.remaining) = (Some(entry.is_open_hold()), Some(entry.remaining()));
        (shown.captured, shown.released) = (Some(hold.captured), Some(hold.released));
        shown.state = Some(hold.state.as_str());
    }
    shown
}

/// An entry as its first event has it.
pub(crate) fn recorded(entry: &Entry, currency: AssetCode) -> Payment {
    let mut shown = Payment::recorded(&entry.payment, currency, &entry.receipt, entry.time);
    shown.void_of = entry.hold.filter(|_| !entry.outcome.is_committed());
    if shown.transaction.is_some() {
        (shown.label, shown.reversal_of) = (entry.label, entry.reverses);
        shown.capture_of = entry.hold;
    }
    shown
}

/// Ends by itself when the gateway stops.
pub async fn run(api: Arc<Api>) {
    let settings = &api.index_settings;
    if !settings.enabled {
        return;
    }
    let holder = format!("{:032x}", rand::random::<u128>());
    let retention = Retention { days: settings.retention_days, events_max: settings.events_max };
    let follower =
        Follower::new(&api.client.with_deadline(WAIT_DEFAULT), &api.database, Some(retention));
    let writer = Writer {
        api: &api,
        holder: &holder,
        follower,
        lease_due: Instant::now(),
        until: wall_clock(),
    };
    tokio::select! {
        () = writer.run() => {}
        () = api.stopped() => {}
    }
    let ended = timeout(END_LEASE_WAIT_MAX, api.database.end_lease(LEASE, &holder)).await;
    if !matches!(ended, Ok(Ok(_))) {
        tracing::info!("the lease of the index ends by itself within {LEASE_TIME:?}");
    }
}

impl Writer<'_> {
    async fn run(mut self) {
        let mut reported: Option<Instant> = None;
        loop {
            let pause = self.turn().await.unwrap_or_else(|error| {
                if reported.is_none_or(|it| it.elapsed() >= REPORT_INTERVAL) {
                    tracing::warn!("the index of payments waits: {error}");
                    reported = Some(Instant::now());
                }
                let is_refused = matches!(error, IndexError::Ask(AskError::Refused(_)));
                if is_refused { OLD_CHAIN_READ_INTERVAL } else { RETRY_PAUSE }
            });
            let lag = Duration::from_millis(wall_clock().since_ms(self.until));
            metrics::gauge!("tributary_gateway_index_lag_seconds").set(lag.as_secs_f64());
            sleep(pause).await;
        }
    }

    /// Returns the pause before the next turn.
    async fn turn(&mut self) -> Result<Duration, IndexError> {
        let began = Instant::now();
        if began >= self.lease_due {
            match self.api.index().coverage().await {
                Ok(coverage) => self.until = coverage.until,
                Err(IndexError::NotBuilt | IndexError::Rewinding) => {}
                // A gateway that cannot write this index must not keep the lease from one that can.
                Err(error) => return Err(error),
            }
            if !self.api.database.lease(LEASE, self.holder, LEASE_TIME).await? {
                return Ok(RETRY_PAUSE);
            }
            self.lease_due = began + LEASE_RENEWAL_INTERVAL;
        }
        let step = match self.follower.step().await {
            Ok(step) => step,
            Err(error) => {
                // Another gateway may still reach the cluster.
                self.lease_due = began;
                self.api.database.end_lease(LEASE, self.holder).await?;
                return Err(error);
            }
        };
        self.until = self.follower.progress().coverage.until;
        if let Some(cursor) = self.follower.cursor().filter(|_| step.is_current) {
            self.api.chains.note_newest(cursor, &self.api.client.chain_ids());
        }
        let count = step.event_count as u64;
        metrics::counter!("tributary_gateway_index_events_total").increment(count);
        Ok(pace::pause_after(&self.api.client, step, began.elapsed()).await?)
    }
}

impl From<Coverage> for IndexCoverage {
    fn from(coverage: Coverage) -> Self {
        Self { since: iso(coverage.since), until: iso(coverage.until) }
    }
}

impl From<IndexError> for Problem {
    fn from(error: IndexError) -> Self {
        match error {
            IndexError::Database(error) => error.into(),
            IndexError::Ask(error) => error.into(),
            IndexError::Off => Code::InvalidRequest.because(error),
            IndexError::InvalidCursor => {
                Code::InvalidRequest.because(error).and("begin the list again").at("cursor")
            }
            _ => Code::Unavailable.because(error),
        }
    }
}
