//! What a gateway knows of live screening: its own lists, and the editions of the other gateways.

use std::sync::atomic::Ordering::{Acquire, Relaxed, Release};
use std::sync::atomic::{AtomicBool, AtomicUsize};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Instant;

use tributary_client::wall_clock;
use tributary_database::Database;
use tributary_database::editions::{Edition, IN_USE_MS};
use tributary_reports::times::iso;
use tributary_service::runtime::spawn_blocking;

use super::lists::{ListFiles, ListState, Loaded};
use crate::settings::ScreeningSettings;

pub(super) const UNSERVED: &str = "Live screening is on, but no gateway with lists runs, so ISO 20022 \
    transfers wait. Start one, or run `tributary screening-hits switch-off`.";
const RETIRED_AFTER_MS: i64 = 600_000;

#[derive(Default)]
pub struct Screening {
    pub(super) files: Option<Arc<ListFiles>>,
    /// Whether a heartbeat has set the fields below.
    pub(super) is_known: AtomicBool,
    pub(super) is_on: AtomicBool,
    pub(super) editions_in_use: AtomicUsize,
    /// Another gateway has newer lists.
    pub(super) is_behind: AtomicBool,
    differs: AtomicBool,
    /// This gateway's edition, and when it first announced it.
    announced: Mutex<Option<(String, Instant)>>,
}

impl Screening {
    pub(crate) async fn open(settings: Option<ScreeningSettings>) -> anyhow::Result<Self> {
        let Some(settings) = settings else { return Ok(Self::default()) };
        let files = spawn_blocking(move || ListFiles::open(settings)).await??;
        Ok(Self { files: Some(Arc::new(files)), ..Self::default() })
    }

    /// Empty without `[screening]`.
    pub fn lists(&self) -> Vec<ListState> {
        self.files.iter().flat_map(|it| it.states(wall_clock())).collect()
    }

    /// Sentences for the log and for the officer.
    pub fn warnings(&self) -> Vec<String> {
        let stale = self.lists().into_iter().filter(|it| it.is_stale);
        let mut all = Vec::from_iter(stale.map(|it| {
            let date = it.date.map_or_else(|| "unknown".to_owned(), iso);
            format!("The sanctions list {} is stale: its date is {date:.10}.", it.name)
        }));
        if let Some(reason) = self.files.as_ref().and_then(|it| it.failure()) {
            all.push(format!("The earlier sanctions lists stay in use: {reason}."));
        }
        if self.differs.load(Relaxed) {
            all.push(
                "Lists or settings of screening have just changed, or differ between gateways."
                    .to_owned(),
            );
        }
        all.extend(self.is_unserved().then(|| UNSERVED.to_owned()));
        all
    }

    /// It is `false` until the database has said so.
    pub(crate) fn is_off(&self) -> bool {
        self.files.is_none() && self.is_known.load(Acquire) && !self.is_on.load(Relaxed)
    }

    pub(super) fn is_unserved(&self) -> bool {
        self.is_on.load(Relaxed) && self.editions_in_use.load(Relaxed) == 0
    }

    pub(super) fn loaded(&self) -> Option<Arc<Loaded>> {
        self.files.as_ref().map(|it| it.loaded())
    }

    /// Whether another edition was announced since this gateway took up `own`, so by another gateway.
    fn has_other(&self, own: &Edition, in_use: &[&Edition]) -> bool {
        let since = {
            let mut announced = self.announced.lock().unwrap_or_else(PoisonError::into_inner);
            let same = announced.take().filter(|it| it.0 == own.digest);
            announced.insert(same.unwrap_or_else(|| (own.digest.clone(), Instant::now()))).1
        };
        let age_ms = i64::try_from(since.elapsed().as_millis()).unwrap_or(i64::MAX);
        in_use.iter().any(|it| it.digest != own.digest && it.idle_ms < age_ms)
    }

    /// Announces this gateway's edition, and learns of the others.
    pub(crate) async fn heartbeat(&self, database: &Database) -> tributary_database::Result<()> {
        let loaded = self.loaded();
        if let Some(own) = &loaded {
            database.announce_edition(&own.digest, own.published).await?;
        }
        let (is_on, all) = (database.is_screening_on().await?, database.editions().await?);
        let in_use = Vec::from_iter(all.iter().filter(|it| it.idle_ms < IN_USE_MS));
        let own = loaded.and_then(|own| all.iter().find(|it| it.digest == own.digest));
        let is_behind = own.is_some_and(|own| in_use.iter().any(|it| it.published > own.published));
        let differs = own.map_or(in_use.len() > 1, |own| self.has_other(own, &in_use));
        self.differs.store(differs, Relaxed);
        self.is_behind.store(is_behind, Relaxed);
        self.editions_in_use.store(in_use.len(), Relaxed);
        self.is_on.store(is_on, Relaxed);
        self.is_known.store(true, Release);
        for edition in &all {
            if edition.idle_ms > RETIRED_AFTER_MS {
                database.retire_edition(&edition.digest).await?;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::{Edition, Screening, wall_clock};

    #[test]
    fn a_former_edition_counts_only_if_it_is_announced_again() {
        let [own, left, renewed] = [("b", 0), ("a", 29_000), ("a", 0)].map(|(digest, idle_ms)| {
            Edition { digest: digest.to_owned(), published: wall_clock(), idle_ms }
        });
        let screening = Screening::default();
        assert!(!screening.has_other(&own, &[&own, &left]));
        screening.announced.lock().unwrap().as_mut().unwrap().1 -= Duration::from_secs(1);
        assert!(screening.has_other(&own, &[&own, &renewed]));
    }
}
