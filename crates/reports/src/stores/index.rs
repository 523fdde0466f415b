//! The index of payments, between the cluster and the database: [`Follower`] writes it, and [`Index`]
//! reads it. It never decides whether something was paid.

mod follower;
mod reader;

mod blocks;
mod hold_status;
mod list;

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::select_ok;
use tokio::time::timeout;
use tributary_client::{
    Access, AskError, ChainId, Client, Funding, HistoryEntry, LegRole, Link, OutcomeCode, Payment,
};
use tributary_database::Database;
use tributary_database::index::{
    Coverage, Entry, ExpiryPlace, Phase, Progress, Related, WriteError,
};

pub use follower::{Follower, Step};
pub use list::{ListCursor, ListPage, references_of};

/// For a reply that the ledger can also give without the index.
const INDEX_WAIT_MAX: Duration = Duration::from_secs(1);

#[derive(Clone)]
pub struct Index {
    client: Client,
    database: Database,
    is_on: bool,
}

#[derive(Debug, thiserror::Error)]
pub enum IndexError {
    #[error("this needs the index of payments, which is switched off")]
    Off,
    #[error(
        "the index of payments is not built yet: a gateway builds it, or `tributary index update`"
    )]
    NotBuilt,
    #[error(
        "the index of payments still has payments that a restore has lost: a gateway removes them, or `tributary index update`"
    )]
    Rewinding,
    #[error(
        "the index of payments is of another cluster or institution: run `tributary index rebuild`"
    )]
    OtherSource,
    #[error("this is no cursor of this list")]
    InvalidCursor,
    #[error("another program has changed the index")]
    Conflict,
    #[error(transparent)]
    Database(#[from] tributary_database::Error),
    #[error(transparent)]
    Ask(#[from] AskError),
}

impl Index {
    pub fn new(client: &Client, database: &Database) -> Self {
        Self { client: client.clone(), database: database.clone(), is_on: true }
    }

    /// With `false` it never reads the database.
    #[must_use]
    pub fn switched_on(self, is_on: bool) -> Self {
        Self { is_on, ..self }
    }

    pub async fn coverage(&self) -> Result<Coverage, IndexError> {
        Ok(self.progress().await?.coverage)
    }

    /// Fails if the index has lost payments that no follower has noticed yet. Any one chain can tell.
    pub async fn check_restores(&self) -> Result<(), IndexError> {
        let (cursor, mut reads) = (cursor_of(&self.progress().await?)?, Vec::new());
        for chain in self.client.chain_ids() {
            reads.push(Box::pin(self.client.epochs(chain)));
        }
        let (epochs, _) = select_ok(reads).await?;
        match cursor.check(&epochs) {
            Err(AskError::LostCursor(_)) => Err(IndexError::Rewinding),
            checked => Ok(checked?),
        }
    }

    /// The refunds, legs and captures of each payment. Each comes with the link of its receipt.
    pub async fn related(
        &self,
        payments: &[(Payment, Option<Link>)],
    ) -> Result<(Vec<Related>, Coverage), IndexError> {
        let before = self.progress().await?;
        let related = self.database.related_in_index(payments).await?;
        Ok((related, self.coverage_since(&before).await?))
    }

    /// In the order of their expiries.
    pub async fn expired_holds(
        &self,
        after: ExpiryPlace,
        limit: usize,
    ) -> Result<(Vec<Entry>, Coverage), IndexError> {
        let before = self.progress().await?;
        let holds =
            self.database.expired_holds(after, limit.try_into().unwrap_or(u32::MAX)).await?;
        Ok((holds, self.coverage_since(&before).await?))
    }

    async fn progress(&self) -> Result<Progress, IndexError> {
        if !self.is_on {
            return Err(IndexError::Off);
        }
        if self.database.is_absent() {
            return Err(IndexError::NotBuilt);
        }
        self.usable(self.database.index_progress().await?)
    }

    fn usable(&self, progress: Progress) -> Result<Progress, IndexError> {
        match progress.phase {
            Phase::Empty | Phase::Clearing => Err(IndexError::NotBuilt),
            _ if progress.source != source(&self.client) => Err(IndexError::OtherSource),
            Phase::Rewinding => Err(IndexError::Rewinding),
            Phase::Following => Ok(progress),
        }
    }

    /// What the index covered both before and after a read. Entries can go meanwhile.
    async fn coverage_since(&self, before: &Progress) -> Result<Coverage, IndexError> {
        let (before, after) = (before.coverage, self.coverage().await?);
        Ok(Coverage { since: before.since.max(after.since), until: before.until.min(after.until) })
    }
}

/// Events, each void with its hold, and each leg of a transaction with its label, hold and original.
/// Other events cause no read.
pub async fn entries_of(
    client: &Client,
    events: &[(ChainId, HistoryEntry)],
) -> Result<Vec<Entry>, AskError> {
    let (mut entries, mut voids) = (Vec::with_capacity(events.len()), BTreeMap::<_, Vec<_>>::new());
    for (chain, HistoryEntry { position, time, payment, receipt }) in events {
        if matches!(receipt.code, OutcomeCode::Voided | OutcomeCode::HoldNotOpen) {
            voids.entry(*chain).or_default().push(entries.len());
        }
        entries.push(Entry::new(*chain, *position, *time, *payment, receipt));
    }
    for (chain, places) in voids {
        let positions: Vec<_> = places.iter().map(|place| entries[*place].position).collect();
        let holds = Box::pin(client.voided_holds(chain, &positions)).await?;
        places.into_iter().zip(holds).for_each(|(place, hold)| entries[place].hold = hold);
    }
    let places: Vec<_> =
        entries.iter().map(|it| (it.chain, it.position, it.receipt.link())).collect();
    let roles = Box::pin(client.leg_roles(&places)).await?;
    for (entry, role) in entries.iter_mut().zip(roles) {
        let Some(LegRole::Requested { label, funding, reverses }) = role else { continue };
        (entry.label, entry.reverses) = (Some(label), reverses);
        if let Funding::Hold(hold) = funding {
            entry.hold = Some(hold);
        }
    }
    Ok(entries)
}

/// As [`entries_of`], but fails if the hold of a void or leg is unknown. That hold would seem to expire.
async fn complete_entries_of(
    client: &Client,
    events: &[(ChainId, HistoryEntry)],
) -> Result<Vec<Entry>, AskError> {
    let entries = entries_of(client, events).await?;
    if entries.iter().any(|it| it.outcome == OutcomeCode::Voided && it.hold.is_none()) {
        let reason = "a router or node of release 0.2 does not tell the hold of a void: upgrade it";
        return Err(AskError::Refused(reason.to_owned()));
    }
    let is_leg =
        |it: &Entry| matches!(it.receipt.link(), Some(Link::PartOf(_) | Link::ReversalIn(_)));
    if entries.iter().any(|it| is_leg(it) && it.label.is_none()) {
        let reason =
            "releases before 0.4 do not tell the legs of a transaction: upgrade the router";
        return Err(AskError::Refused(reason.to_owned()));
    }
    Ok(entries)
}

/// For a read without which the reply must neither fail nor wait long.
async fn if_in_time<T>(
    what: &str,
    wait: Duration,
    read: impl Future<Output = Result<Option<T>, IndexError>>,
) -> Option<T> {
    match timeout(wait, Box::pin(read)).await {
        Ok(Ok(found)) => return found,
        Ok(Err(error)) => tracing::debug!("cannot read {what}: {error}"),
        Err(_) => tracing::debug!("cannot read {what} within {wait:?}"),
    }
    None
}

/// Names the events that a client reads.
fn source(client: &Client) -> String {
    let cluster = client.cluster();
    match client.access() {
        Access::Institution(institution) => format!("{cluster} institution {institution}"),
        Access::Merchant(merchant) => format!("{cluster} merchant {merchant}"),
        _ => format!("{cluster} auditor"),
    }
}

fn cursor_of(
    progress: &Progress,
) -> Result<tributary_client::EventCursor, tributary_database::Error> {
    let damaged = |_| tributary_database::Error::Damaged("the cursor of the index".to_owned());
    progress.cursor.parse().map_err(damaged)
}

impl From<WriteError> for IndexError {
    fn from(error: WriteError) -> Self {
        match error {
            WriteError::Conflict => Self::Conflict,
            WriteError::Database(error) => Self::Database(error),
        }
    }
}
