//! Keeps the checks that have failed: one file for each account, with the proofs.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use tributary_service::with_causes;

use super::check::Check;

/// Further accounts that differ are only logged and counted.
const ALARMS_MAX: usize = 100;

pub(super) struct Alarms {
    folder: PathBuf,
    /// The names of the files.
    raised: BTreeSet<String>,
    /// Those that the disk has not taken yet.
    unsaved: BTreeMap<String, Check>,
}

impl Alarms {
    /// A file counts by its name, so that one which is damaged still is an alarm.
    pub(super) fn open(data_dir: &Path) -> Result<Self> {
        let (folder, mut raised) = (data_dir.join("alarms"), BTreeSet::new());
        let shown = || folder.display().to_string();
        tributary_files::create_directory(&folder).with_context(shown)?;
        for entry in fs::read_dir(&folder).with_context(shown)? {
            let name = entry.with_context(shown)?.file_name().to_string_lossy().into_owned();
            raised.extend(name.ends_with(".json").then_some(name));
        }
        let alarms = Self { folder, raised, unsaved: BTreeMap::new() };
        if let Some(alarm) = alarms.sentence() {
            tracing::error!("{alarm}");
        }
        Ok(alarms)
    }

    /// An account keeps its first alarm.
    pub(super) fn raise(&mut self, check: Check) {
        let name = format!("{}.json", check.account);
        if self.raised.contains(&name) {
            return;
        }
        let Check { account, sum_min, sum_max, proved } = &check;
        tracing::error!(
            %account, %sum_min, %sum_max, proved = %proved.balance,
            "ALARM: the warehouse's movements do not add up to the proved balance"
        );
        if self.raised.len() < ALARMS_MAX {
            self.raised.insert(name.clone());
            self.unsaved.insert(name, check);
            self.save();
        }
    }

    /// Writes the files that are lacking.
    pub(super) fn save(&mut self) {
        self.unsaved.retain(|name, check| {
            let saved = write(&self.folder.join(name), check);
            let log = |error: &anyhow::Error| {
                tracing::error!(error = with_causes(error.as_ref()), "an alarm is not on disk yet");
            };
            saved.inspect_err(log).is_err()
        });
    }

    pub(super) fn count(&self) -> usize {
        self.raised.len()
    }

    pub(super) fn sentence(&self) -> Option<String> {
        let (first, count) = (self.folder.join(self.raised.first()?), self.count());
        let accounts =
            if count == 1 { "an account".to_owned() } else { format!("{count} accounts") };
        let file = first.display();
        Some(format!(
            "ALARM: the movements of {accounts} differ from the proved balance: see {file}"
        ))
    }
}

fn write(file: &Path, check: &Check) -> Result<()> {
    let content = serde_json::to_vec_pretty(check)?;
    tributary_files::replace(file, content, tributary_files::PRIVATE_MODE)
        .with_context(|| file.display().to_string())
}
