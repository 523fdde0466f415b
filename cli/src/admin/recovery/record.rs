//! `recovery.json`: how far this machine's last restore has come. It has no secret, path or command.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use serde::{Deserialize, Serialize};
use tributary_client::{Restore, load_genesis};
use tributary_files::PUBLIC_MODE;
use tributary_host::backup::{Manifest, Restoration, Roots};
use tributary_service::address::Host;
use tributary_types::{Hash, TimeMs};

use super::machine::state_directory;
use super::tasks::{self, Task};
use crate::cluster::layout::Layout;
use crate::exit::tell;
use crate::times::iso;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Stage {
    Begun,
    /// From here on the nodes may have voted, so their data are not replaced again.
    Restored,
    /// Only tasks are left.
    Finished,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct Record {
    pub cluster: Hash,
    pub restore: Restore,
    /// Known once the backup is verified.
    pub roots: Option<Roots>,
    /// What a salvaged backup may lack.
    pub missing: Vec<String>,
    /// The machines that are no longer at the backup's address.
    pub hosts: BTreeMap<String, Host>,
    pub stage: Stage,
    /// Whether the units of gateway and backup are disabled until their tasks are done.
    pub holds_units: bool,
    pub open: BTreeSet<Task>,
    /// Where the tasks begin that earlier restores left open. `None` is the cluster's start.
    #[serde(default)]
    pub inherited: BTreeMap<Task, Option<TimeMs>>,
}

impl Record {
    pub fn new(manifest: &Manifest) -> Self {
        Self {
            cluster: manifest.cluster,
            restore: manifest.restore(),
            roots: None,
            missing: manifest.missing.clone(),
            hosts: BTreeMap::new(),
            stage: Stage::Begun,
            holds_units: false,
            open: BTreeSet::new(),
            inherited: BTreeMap::new(),
        }
    }

    /// Not in /etc, of which an old copy would bring back a stale record.
    pub fn path(layout: &Layout) -> PathBuf {
        state_directory(layout).join("recovery.json")
    }

    /// `None` if this machine was never restored as a part of this cluster.
    pub fn of(layout: &Layout) -> Result<Option<Self>> {
        let path = Self::path(layout);
        if !path.exists() {
            return Ok(None);
        }
        let (record, cluster) = (Self::read(&path)?, load_genesis(&layout.genesis())?.hash());
        Ok((record.cluster == cluster).then_some(record))
    }

    pub fn read(path: &Path) -> Result<Self> {
        let failed = || format!("cannot read the recovery record {}", path.display());
        serde_json::from_slice(&fs::read(path).with_context(failed)?).with_context(failed)
    }

    pub fn save(&self, layout: &Layout) -> Result<()> {
        let path = Self::path(layout);
        tributary_files::replace(&path, serde_json::to_string(self)? + "\n", PUBLIC_MODE)
            .with_context(|| format!("cannot write {}", path.display()))
    }

    /// Takes over what a later restore does not settle.
    pub fn inherit(&mut self, earlier: &Self) {
        self.holds_units |= earlier.holds_units && !earlier.is_complete();
        self.open.extend(earlier.open.get(&Task::Database));
        // An interrupted restore has not opened its tasks yet.
        self.inherited.clone_from(&earlier.inherited);
        self.inherited.extend(earlier.open.iter().map(|task| (*task, earlier.start_of(*task))));
    }

    fn is_complete(&self) -> bool {
        self.stage == Stage::Finished && self.open.is_empty()
    }

    pub fn id(&self) -> String {
        self.restore.backup.to_string()
    }

    /// The time of the earliest cut.
    pub fn since(&self) -> String {
        shown(self.earliest_cut())
    }

    /// The time from which this task must make up for losses.
    pub fn since_for(&self, task: Task) -> String {
        shown(self.start_of(task))
    }

    fn earliest_cut(&self) -> Option<TimeMs> {
        self.restore.cuts.iter().map(|cut| cut.time).min()
    }

    fn start_of(&self, task: Task) -> Option<TimeMs> {
        let own = self.earliest_cut();
        self.inherited.get(&task).map_or(own, |earlier| own.min(*earlier))
    }

    pub fn tell_open(&self) {
        if self.open.is_empty() {
            tell("No task is open on this machine.");
            return;
        }
        let open = Vec::from_iter(self.open.iter().copied());
        for group in open.chunk_by(|a, b| self.start_of(*a) == self.start_of(*b)) {
            tell(&format!("Still to do, for everything since {}:", self.since_for(group[0])));
            tasks::tell_all(&group.iter().copied().collect());
        }
        tell("After each: `tributary recovery done TASK`. Until then, `status` repeats it.");
    }
}

fn shown(time: Option<TimeMs>) -> String {
    time.map_or_else(|| "the cluster's start".to_owned(), iso)
}

/// Keeps other `recovery` commands out until it is dropped.
pub fn lock(layout: &Layout) -> Result<File> {
    let path = Record::path(layout).with_extension("lock");
    let file = fs::create_dir_all(state_directory(layout)).and_then(|()| File::create(&path));
    let file = file.with_context(|| format!("cannot write {} (use sudo)", path.display()))?;
    file.try_lock().context("another `recovery` command runs on this machine")?;
    Ok(file)
}

/// For `backup restore`. Scripts rely on its exit code and on that of a later `status`, so this cannot
/// fail, and the record is finished at once.
pub fn note_plain_restore(layout: &Layout, Restoration { report, roots, .. }: &Restoration) {
    let mut record = Record {
        roots: Some(roots.clone()),
        stage: Stage::Finished,
        open: tasks::of_machine(layout, roots, true),
        ..Record::new(&report.manifest)
    };
    match Record::of(layout) {
        Ok(earlier) => earlier.iter().for_each(|it| record.inherit(it)),
        Err(error) => tell(&format!("warning: {error:#}")),
    }
    if let Err(error) = record.save(layout) {
        tell(&format!("warning: `status` will not list the tasks after this restore: {error:#}"));
    }
}
