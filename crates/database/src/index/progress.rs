//! How far the index has come, and the check that keeps a second writer out.

use serde::{Deserialize, Serialize};
use tributary_types::TimeMs;

use super::ExpiryPlace;
use crate::sql::{Json, Sql, sql};
use crate::{Database, Error, Result};

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Progress {
    pub phase: Phase,
    /// The cluster and the reader whose events it has.
    pub source: String,
    /// After the last event that it has.
    pub cursor: String,
    pub coverage: Coverage,
    /// Whether all its writers have stored the terms that `Filter::has_decisions` needs.
    #[serde(default)]
    pub finds_decisions: bool,
    /// The spans from this number on include the decision times of their refunds and payouts. Release
    /// 0.3 does not extend spans, and drops this field whenever it writes.
    #[serde(default)]
    pub(super) extended_from: Option<i64>,
    pub(super) version: i64,
    /// Lists have the numbers from `first` to before `next`.
    pub(super) first: i64,
    pub(super) next: i64,
    /// The first number since the last rebuild.
    pub(super) origin: i64,
    /// Only holds are left below this number.
    pub(super) removed: i64,
    /// The greatest block time of all entries.
    pub(super) latest: TimeMs,
    pub(super) last_expiry: ExpiryPlace,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Phase {
    /// It will begin no earlier than `coverage.since`.
    #[default]
    Empty,
    /// Only in this phase does it answer.
    Following,
    /// It takes back the events that a restore has lost.
    Rewinding,
    /// It is emptied for a rebuild.
    Clearing,
}

/// The index has every event from the block time `since` on that was committed before `until`. An idle
/// chain has no present time, so `until` can be that of the writer's clock.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Coverage {
    pub since: TimeMs,
    pub until: TimeMs,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum WriteError {
    /// Nothing was written. Read the progress again.
    #[error("another program has changed the index")]
    Conflict,
    #[error(transparent)]
    Database(#[from] Error),
}

impl Progress {
    /// Whether a list of this index can go on below this number.
    pub const fn has_given(&self, end: i64) -> bool {
        self.origin < end && end <= self.next
    }

    pub const fn is_rebuilt_since(&self, earlier: &Self) -> bool {
        self.origin != earlier.origin
    }

    pub(super) fn has_extended_spans(&self) -> bool {
        self.extended_from.unwrap_or(self.next) <= self.first
    }

    /// It includes those that a restore has lost.
    pub const fn event_count(&self) -> u64 {
        self.next.abs_diff(self.first)
    }
}

impl Database {
    pub async fn index_progress(&self) -> Result<Progress> {
        let row = self.row(sql!("SELECT progress FROM index_progress")).await?;
        let row = row.ok_or_else(|| Error::Damaged("index_progress is empty".to_owned()))?;
        Ok(row.optional::<Json<Progress>>(0)?.map(|it| it.0).unwrap_or_default())
    }

    /// Lets an empty index begin at `cursor`, which is before the events from `since` on.
    pub async fn begin_index(
        &self,
        progress: &mut Progress,
        source: String,
        cursor: String,
        since: TimeMs,
    ) -> Result<(), WriteError> {
        let (phase, coverage) = (Phase::Following, Coverage { since, until: since });
        let new = Progress {
            phase,
            source,
            cursor,
            coverage,
            finds_decisions: true,
            extended_from: Some(0),
            ..progress.clone()
        };
        self.change_index(progress, new, Vec::new()).await
    }

    /// The only way to change the index. It succeeds only if `progress` is still stored, so the
    /// caller's reads since then are still true.
    pub(super) async fn change_index(
        &self,
        progress: &mut Progress,
        mut new: Progress,
        statements: Vec<Sql>,
    ) -> Result<(), WriteError> {
        new.version = progress.version + 1;
        let replace = sql!(
            "UPDATE index_progress SET version = ?, progress = ? WHERE version = ?",
            new.version,
            Json(&new),
            progress.version
        );
        let mut transaction = self.begin().await?;
        if transaction.execute(replace).await? == 0 {
            return Err(WriteError::Conflict);
        }
        for statement in statements {
            transaction.execute(statement).await?;
        }
        transaction.commit().await?;
        *progress = new;
        Ok(())
    }
}
