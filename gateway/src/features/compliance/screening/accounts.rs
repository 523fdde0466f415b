//! Screening's part in the requests that open, rename, freeze, reopen or close an account.

use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use tributary_client::{AccountId, AccountStatus, AskError, Client, OperationError};
use tributary_database::names::{Profile, ProfileKey};
use tributary_database::stops::UnderReview;

use super::freezes::{Freezer, NotRecorded};
use super::matching::stops_of;
use super::subjects::subjects_of;
use crate::access::caller::Caller;
use crate::api::Api;
use crate::problem::Problem;
use crate::problem::catalogue::Code;

const LEDGER_WAIT_MAX: Duration = Duration::from_secs(5);

impl Api {
    /// Whether this gateway has `[screening]`.
    pub(crate) const fn has_lists(&self) -> bool {
        self.screening.files.is_some()
    }

    /// Whether screening is on for its database, as of the last heartbeat.
    pub(crate) fn screens(&self) -> bool {
        self.has_lists() || self.screening.is_on.load(Relaxed)
    }

    /// After a failure, the background task tries again.
    pub(crate) async fn try_to_settle(&self, key: ProfileKey) {
        let client = self.client.with_deadline(LEDGER_WAIT_MAX);
        if let Err(error) = self.freezer(&client).settle(key).await {
            note_failure(&error);
        }
    }

    fn freezer<'a>(&'a self, client: &'a Client) -> Freezer<'a> {
        let reopens = self.screening.files.as_ref().map(|it| it.settings.reopens);
        Freezer { client, database: &self.database, reopens, screens: self.screens() }
    }
}

impl Caller {
    /// It checks no scope.
    pub(crate) async fn apply_status(
        &self,
        id: AccountId,
        status: AccountStatus,
    ) -> Result<(), Problem> {
        let client = self.client();
        self.api.freezer(&client).set_status(id, status).await.map_err(problem)
    }

    /// Returns the account's status if it has a hit. After a failure, the queue still has the name.
    pub(crate) async fn screen_account(
        &self,
        id: AccountId,
        profile: Profile,
    ) -> Result<Option<AccountStatus>, Problem> {
        let Some(loaded) = self.api.screening.loaded() else { return Ok(None) };
        let (stored, client) = ((ProfileKey::of(id), profile), self.client());
        let stops =
            stops_of(&loaded, subjects_of(&stored), Some(id), None).await.map_err(problem)?;
        if stops.is_empty() {
            return Ok(None);
        }
        self.api.database.add_stops(&stops, &[stored]).await?;
        self.api.freezer(&client).settle(ProfileKey::of(id)).await.map_err(problem)
    }
}

impl From<UnderReview> for Problem {
    fn from(refusal: UnderReview) -> Self {
        Code::WrongState.because(refusal)
    }
}

pub(super) fn problem(error: anyhow::Error) -> Problem {
    if error.is::<NotRecorded>() {
        note_failure(&error);
        return Code::Unavailable.because(NotRecorded).and("repeat the request");
    }
    let known = error.downcast::<UnderReview>().map(Problem::from);
    known
        .or_else(|it| it.downcast::<OperationError>().map(Problem::from))
        .or_else(|it| it.downcast::<AskError>().map(Problem::from))
        .or_else(|it| it.downcast::<tributary_database::Error>().map(Problem::from))
        .unwrap_or_else(|it| Code::Unavailable.because(it).and("repeat the request"))
}

/// It logs one failure in each minute.
pub(super) fn note_failure(error: &anyhow::Error) {
    static LOGGED_MINUTE: AtomicU64 = AtomicU64::new(0);
    metrics::counter!("tributary_gateway_screening_failures_total").increment(1);
    let minute = tributary_client::wall_clock().get() / 60_000;
    if LOGGED_MINUTE.swap(minute, Relaxed) != minute {
        tracing::warn!("screening is delayed: {error:#}");
    }
}
