//! A node's record of when each backup last completed a run.
//!
//! A dead backup cannot report that it is dead, so the nodes report its age. The record is only for
//! monitoring: a node starts without it.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};

use serde::{Deserialize, Serialize};
use tributary_types::TimeMs;

use crate::status::BackupStatus;

const FILE: &str = "backups.json";
/// Beyond this, the oldest backup is forgotten.
const BACKUPS_MAX: usize = 16;
/// A backup counts as replaced once another one is this much newer.
const REPLACED_AFTER_MS: u64 = 7 * 24 * 3_600_000;
/// A run reports each chain separately. Reports within this time belong to one run.
const SAME_RUN_MS: u64 = 500;
/// A backup is continuous after this many runs with short pauses. An idle one reports every 10 s.
const CONTINUOUS_RUNS_MIN: u8 = 3;
const CONTINUOUS_PAUSE_MS_MAX: u64 = 30_000;
/// After a restart of the node, the age of a continuous backup is too high by at most this.
const SAVE_INTERVAL_MS: u64 = 20_000;

#[derive(Debug)]
pub struct BackupRuns {
    file: PathBuf,
    by_auditor: Mutex<BTreeMap<String, LastRun>>,
}

#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
struct LastRun {
    ended_ms: u64,
    runs_in_a_row: u8,
}

impl BackupRuns {
    #[must_use]
    pub fn load(data_dir: &Path) -> Self {
        let file = data_dir.join(FILE);
        let stored = std::fs::read(&file).and_then(|it| Ok(serde_json::from_slice(&it)?));
        let by_auditor = stored.unwrap_or_else(|error| {
            if error.kind() != io::ErrorKind::NotFound {
                tracing::warn!("the age of backups is unknown: {}: {error}", file.display());
            }
            BTreeMap::new()
        });
        Self { file, by_auditor: Mutex::new(by_auditor) }
    }

    /// Records a completed run, and returns whether [`Self::save`] is due.
    pub fn record(&self, auditor: &str, now: TimeMs) -> bool {
        let (mut all, ended_ms) = (self.lock(), now.get());
        let before = all.get(auditor).copied().unwrap_or_default();
        let runs_in_a_row = match ended_ms.abs_diff(before.ended_ms) {
            ..SAME_RUN_MS => return false,
            SAME_RUN_MS..=CONTINUOUS_PAUSE_MS_MAX => {
                before.runs_in_a_row.saturating_add(1).min(CONTINUOUS_RUNS_MIN)
            }
            _ => 1,
        };
        all.insert(auditor.to_owned(), LastRun { ended_ms, runs_in_a_row });
        all.retain(|_, it| ended_ms.saturating_sub(it.ended_ms) < REPLACED_AFTER_MS);
        if all.len() > BACKUPS_MAX {
            let oldest = all.values().map(|it| it.ended_ms).min();
            all.retain(|_, it| Some(it.ended_ms) != oldest);
        }
        runs_in_a_row != before.runs_in_a_row
            || ended_ms / SAVE_INTERVAL_MS != before.ended_ms / SAVE_INTERVAL_MS
    }

    /// Blocks on the disk, and logs a failure.
    pub fn save(&self) {
        if let Err(error) = self.write() {
            tracing::warn!("cannot write {}: {error}", self.file.display());
        }
    }

    /// Blocks on the disk.
    ///
    /// # Errors
    /// If the file cannot be written. The backup is then known again after a restart.
    pub fn forget(&self, auditor: &str) -> io::Result<()> {
        self.lock().remove(auditor);
        self.write()
    }

    fn write(&self) -> io::Result<()> {
        let json = serde_json::to_vec(&*self.lock())?;
        tributary_files::replace(&self.file, json, tributary_files::PUBLIC_MODE)
    }

    #[must_use]
    pub fn ages(&self, now: TimeMs) -> BTreeMap<String, BackupStatus> {
        let status = |it: &LastRun| BackupStatus {
            age_ms: now.get().saturating_sub(it.ended_ms),
            is_continuous: it.runs_in_a_row >= CONTINUOUS_RUNS_MIN,
        };
        self.lock().iter().map(|(auditor, it)| (auditor.clone(), status(it))).collect()
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<String, LastRun>> {
        self.by_auditor.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_backup_stays_continuous_over_restarts_until_a_single_run_follows() {
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(folder.path().join(FILE), "damaged").unwrap();
        let after = |auditor, times: &[u64]| {
            let runs = BackupRuns::load(folder.path());
            times
                .iter()
                .filter(|ms| runs.record(auditor, TimeMs::new(**ms)))
                .for_each(|_| runs.save());
            let ages = BackupRuns::load(folder.path()).ages(TimeMs::new(900_000));
            ages.get("backup").map(|it| (it.age_ms, it.is_continuous))
        };
        assert_eq!(after("backup", &[100_000, 100_001, 100_002]), Some((800_000, false)));
        assert_eq!(after("backup", &[110_000, 120_000]), Some((780_000, true)));
        assert_eq!(after("other", &[500_000]), Some((780_000, true)));
        assert_eq!(after("backup", &[600_000]), Some((300_000, false)));
        assert_eq!(after("other", &[600_000 + REPLACED_AFTER_MS]), None);
    }
}
