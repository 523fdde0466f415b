//! The way of alerts from the observer to the institutions, through a directory or a bucket.
//!
//! | object | has |
//! | --- | --- |
//! | `progress.json` | how far the observer has looked, and the alerts of its last commit |
//! | `institution-N/SERIES/NUMBER.json` | that institution's alerts of one commit. It never changes |
//! | `institution-N/latest.json` | the series and the last number |
//!
//! `progress.json` is written first, and decides. A start writes the other two again from it. So a kill
//! loses no alert, and repeats none. Every call blocks.

use std::collections::BTreeMap;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use thiserror::Error;
use tributary_chain::epoch::Epoch;
use tributary_objects::{ObjectError, ObjectStore};
use tributary_types::{BlockHeight, ChainId, Hash, InstitutionId, TimeMs};

use crate::alert::Alert;
use crate::detectors::Rules;
use crate::quiet::Quiet;

const PROGRESS: &str = "progress.json";

#[derive(Debug, Error)]
pub enum StoreError {
    #[error(transparent)]
    Store(#[from] ObjectError),
    #[error("{place}: {reason}")]
    Content { place: String, reason: String },
}

/// How far the detectors have looked.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Progress {
    /// Earlier blocks are never looked at.
    pub since: TimeMs,
    /// The latest block time so far.
    pub time: TimeMs,
    pub heights: BTreeMap<ChainId, BlockHeight>,
    /// How many restores the heights take into account.
    pub epoch_count: usize,
    pub quiet: Vec<Quiet>,
    /// The window was full, and has dropped its payments up to this time.
    #[serde(default)]
    pub dropped_until: TimeMs,
}

/// The writer. A store has only one.
pub struct Journal {
    store: ObjectStore,
    committed: Commit,
    is_published: bool,
}

/// The reader of one institution.
#[derive(Debug, Clone)]
pub struct Inbox {
    pub store: ObjectStore,
    pub cluster: Hash,
    pub institution: InstitutionId,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Latest {
    pub cluster: Hash,
    /// The numbers begin again in a store that was emptied, under another series.
    pub series: TimeMs,
    pub number: u32,
}

#[derive(Serialize, Deserialize)]
struct Commit {
    cluster: Hash,
    progress: Progress,
    numbers: BTreeMap<InstitutionId, u32>,
    alerts: Vec<Alert>,
}

impl Progress {
    /// A start fills the window from this time on. Whether a purchase is kept depends on the income before it.
    #[must_use]
    pub fn refill_since(&self, rules: &Rules) -> TimeMs {
        self.time.minus_ms(rules.window_ms).max(self.dropped_until.minus_ms(rules.pass_ms))
    }

    /// If the window has been shortened, no account stays quiet for the old one.
    pub fn follow_window(&mut self, window_ms: u64) {
        let end = self.time.plus_ms(window_ms);
        self.quiet.iter_mut().for_each(|it| it.until = it.until.min(end));
    }

    /// Goes back to the cuts of further restores. An alert of a lost block no longer keeps its account quiet.
    pub fn follow_restores(&mut self, epochs: &[Epoch]) {
        for epoch in epochs.iter().skip(self.epoch_count) {
            let cut = |chain| epoch.restore.cut(chain).height;
            self.heights.iter_mut().for_each(|(chain, height)| *height = cut(*chain).min(*height));
            self.quiet.retain(|it| it.block.1 <= cut(it.block.0));
            self.dropped_until = TimeMs::default();
            self.epoch_count += 1;
        }
    }
}

impl Journal {
    /// In an empty store it begins at `since`.
    pub fn open(store: ObjectStore, cluster: Hash, since: TimeMs) -> Result<Self, StoreError> {
        let found = read::<Commit>(&store, PROGRESS)?;
        if found.as_ref().is_some_and(|it| it.cluster != cluster) {
            return Err(wrong(&store, PROGRESS, "it is of another cluster"));
        }
        let committed = found.unwrap_or_else(|| Commit {
            cluster,
            progress: Progress { since, ..Progress::default() },
            numbers: BTreeMap::new(),
            alerts: Vec::new(),
        });
        let mut journal = Self { store, committed, is_published: false };
        journal.publish().map(|()| journal)
    }

    #[must_use]
    pub const fn progress(&self) -> &Progress {
        &self.committed.progress
    }

    /// Makes both durable together. After an error, repeat it with these alerts and any later ones.
    /// Call [`Journal::publish`] afterwards.
    pub fn commit(&mut self, progress: Progress, alerts: &[Alert]) -> Result<(), StoreError> {
        self.publish()?;
        let mut numbers = self.committed.numbers.clone();
        for institution in by_institution(alerts).into_keys() {
            *numbers.entry(institution).or_default() += 1;
        }
        let commit =
            Commit { cluster: self.committed.cluster, progress, numbers, alerts: alerts.to_vec() };
        write(&self.store, PROGRESS, &commit)?;
        (self.committed, self.is_published) = (commit, false);
        Ok(())
    }

    /// Hands the alerts of the last commit to their institutions, unless that is done.
    pub fn publish(&mut self) -> Result<(), StoreError> {
        if self.is_published {
            return Ok(());
        }
        let Commit { cluster, progress, numbers, alerts } = &self.committed;
        for (institution, alerts) in by_institution(alerts) {
            let number = numbers.get(&institution).copied();
            let number =
                number.ok_or_else(|| wrong(&self.store, PROGRESS, "a number is missing"))?;
            let latest = Latest { cluster: *cluster, series: progress.since, number };
            write(&self.store, &alerts_name(institution, latest.series, number), &alerts)?;
            write(&self.store, &latest_name(institution), &latest)?;
        }
        self.is_published = true;
        Ok(())
    }
}

impl Inbox {
    /// `None` before the institution's first alert.
    pub fn latest(&self) -> Result<Option<Latest>, StoreError> {
        let name = latest_name(self.institution);
        match read::<Latest>(&self.store, &name)? {
            Some(it) if it.cluster != self.cluster => {
                Err(wrong(&self.store, &name, "it is of another cluster"))
            }
            latest => Ok(latest),
        }
    }

    /// Numbers go from 1 to that of [`Inbox::latest`].
    pub fn alerts(&self, series: TimeMs, number: u32) -> Result<Vec<Alert>, StoreError> {
        let name = alerts_name(self.institution, series, number);
        let alerts = read::<Vec<Alert>>(&self.store, &name)?;
        let alerts = alerts.ok_or_else(|| wrong(&self.store, &name, "it is missing"))?;
        if alerts.iter().any(|it| it.account.institution() != self.institution) {
            return Err(wrong(&self.store, &name, "it has an alert of another institution"));
        }
        Ok(alerts)
    }
}

fn by_institution(alerts: &[Alert]) -> BTreeMap<InstitutionId, Vec<&Alert>> {
    let mut all = BTreeMap::<_, Vec<_>>::new();
    alerts.iter().for_each(|it| all.entry(it.account.institution()).or_default().push(it));
    all
}

fn latest_name(institution: InstitutionId) -> String {
    format!("institution-{}/latest.json", institution.get())
}

fn alerts_name(institution: InstitutionId, series: TimeMs, number: u32) -> String {
    format!("institution-{}/{}/{number:010}.json", institution.get(), series.get())
}

fn read<T: DeserializeOwned>(store: &ObjectStore, name: &str) -> Result<Option<T>, StoreError> {
    let parsed = store.get(name)?.map(|bytes| serde_json::from_slice(&bytes));
    parsed.transpose().map_err(|error| wrong(store, name, &error.to_string()))
}

fn write(store: &ObjectStore, name: &str, value: &impl Serialize) -> Result<(), StoreError> {
    Ok(store.put(name, serde_json::to_vec(value).expect("it is JSON"))?)
}

fn wrong(store: &ObjectStore, name: &str, reason: &str) -> StoreError {
    StoreError::Content { place: store.location().place_of(name), reason: reason.to_owned() }
}
