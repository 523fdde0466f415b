//! Checks the manifest from its first entry on, and that the folders hold exactly its files.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::Duration;
use std::{fs, io, thread};

use tributary_objects::{Location, ObjectError, ObjectStore};
use tributary_types::Hash;

use super::report::Report;
use crate::error::{Result, WarehouseError, damaged};
use crate::manifest::entry::{Entry, FileInfo, LOST_FOLDER, MANIFEST_FOLDER};
use crate::manifest::state::{State, number_in, read_known};
use crate::table::Table;

/// How long a running writer has for making the folders follow its last entry.
const PATIENCE_PAUSES: u32 = 50;
const PAUSE: Duration = Duration::from_millis(100);

/// The manifest up to one entry.
struct Replay<'a> {
    store: &'a ObjectStore,
    state: State,
    /// The files that the state has forgotten: those of closed days, and lost ones.
    closed: BTreeMap<String, FileInfo>,
    /// The hash of an entry that has not come yet.
    awaited: Option<Hash>,
}

/// Reads all entries, and compares the folders with the result. Unlike a writer's, this state has all files.
pub(super) fn check(
    store: &ObjectStore,
    known: Option<Hash>,
    report: &mut Report,
) -> Result<State> {
    let listed = store.list(MANIFEST_FOLDER)?.into_iter();
    let empty = || WarehouseError::Empty(store.location().place_of(""));
    let count = listed.filter_map(|it| number_in(&it.name)).max().ok_or_else(empty)?;
    let (first, _) = read_known(store, 1)?;
    let state = State::empty(first.cluster, first.scope);
    let mut replay = Replay { store, state, closed: BTreeMap::new(), awaited: known };
    replay.catch_up(&mut BTreeSet::new())?;
    if replay.state.last.number < count {
        return Err(damaged(Entry::name(replay.state.last.number + 1), "it is missing"));
    }
    replay.check_folders(report)?;
    if let Some(hash) = replay.awaited {
        report
            .find(MANIFEST_FOLDER, format!("it has no entry {hash}: it was cut off or rewritten"));
    }
    replay.state.contents.files.append(&mut replay.closed);
    Ok(replay.state)
}

impl Replay<'_> {
    fn file(&self, name: &str) -> Option<&FileInfo> {
        self.state.contents.files.get(name).or_else(|| self.closed.get(name))
    }

    /// Reads the entries that have come since. It adds the files that they touch to `touched`, if that
    /// has any.
    fn catch_up(&mut self, touched: &mut BTreeSet<String>) -> Result<()> {
        while let Some((entry, hash)) = self.state.read_next(self.store)? {
            if !touched.is_empty() {
                touched.extend(names_in(&entry).cloned());
            }
            self.advance(entry, hash)?;
        }
        Ok(())
    }

    fn advance(&mut self, entry: Entry, hash: Hash) -> Result<()> {
        let wrong = |problem: &str| Err(damaged(Entry::name(entry.number), problem));
        let (added, replaced) = (&entry.change.added, &entry.change.replaced);
        if entry.closed_day < self.state.last.closed_day {
            let reopened = self.closed.extract_if(.., |_, file| file.is_open(entry.closed_day));
            self.state.contents.files.extend(reopened);
        }
        if !replaced.iter().all(|name| self.state.contents.files.contains_key(name)) {
            return wrong("it replaces a file that the warehouse does not have, or has closed");
        }
        if !added.iter().all(|file| is_named_right(file, entry.number))
            || added.iter().map(|file| &file.name).collect::<BTreeSet<_>>().len() != added.len()
        {
            return wrong("it adds a file under a wrong name");
        }
        if entry != self.state.entry_for(entry.change.clone(), entry.closed_day) {
            return wrong("it does not follow from its change and the entries before it");
        }
        let closed = entry.closes.iter().flatten().chain(added.iter().filter(|it| it.is_lost()));
        self.closed.extend(closed.map(|file| (file.name.clone(), file.clone())));
        self.awaited = self.awaited.filter(|awaited| *awaited != hash);
        self.state.advance(entry, hash);
        Ok(())
    }

    /// A running writer changes the folders during the listing. So each difference is looked at again.
    fn check_folders(&mut self, report: &mut Report) -> Result<()> {
        let mut listed = BTreeSet::new();
        for folder in Table::ALL.map(Table::name).into_iter().chain([LOST_FOLDER]) {
            listed.extend(self.store.list(folder)?.into_iter().map(|it| it.name));
            if let Location::Directory(root) = self.store.location() {
                let (place, root) = (self.store.location().place_of(folder), root.join(folder));
                let failed = |error: io::Error| ObjectError { place, reason: error.to_string() };
                find_hidden(&root, false, report).map_err(failed)?;
            }
        }
        let known: BTreeSet<_> =
            self.state.contents.files.keys().chain(self.closed.keys()).cloned().collect();
        let mut wrong: BTreeSet<_> = listed.symmetric_difference(&known).cloned().collect();
        for _ in 0..PATIENCE_PAUSES {
            self.catch_up(&mut wrong)?;
            let last = &self.state.last;
            // The store refuses to look at a name that it would never give.
            wrong.retain(|name| {
                self.store
                    .size(name)
                    .map_or(true, |size| size.is_some() != self.file(name).is_some())
            });
            let has_gone_on = self.store.size(&Entry::name(last.number + 1))?.is_some();
            if wrong.is_empty() || !has_gone_on && !names_in(last).any(|name| wrong.contains(name))
            {
                break;
            }
            thread::sleep(PAUSE);
        }
        for name in wrong {
            let problem = match self.file(&name) {
                None => "it is in a table's folder, but the manifest does not have it",
                Some(file)
                    if self.store.size(&file.staged_name(self.state.last.number))?.is_some() =>
                {
                    "it is only staged, because the writer was interrupted: start the observer"
                }
                Some(_) => "it is missing",
            };
            report.find(name.escape_debug(), problem);
        }
        Ok(())
    }
}

fn names_in(entry: &Entry) -> impl Iterator<Item = &String> {
    entry.change.added.iter().map(|file| &file.name).chain(&entry.change.replaced)
}

fn is_named_right(file: &FileInfo, entry: u64) -> bool {
    let name = if file.is_lost() { file.name.splitn(3, '/').nth(2) } else { Some(&*file.name) };
    let start = format!("{}/{entry:010}-", FileInfo::folder(file.table, file.day));
    let serial = name.and_then(|it| it.strip_prefix(&start)?.strip_suffix(".parquet"));
    serial.is_some_and(|it| it.bytes().all(|byte| byte.is_ascii_digit()))
        && file.day.is_some() == file.table.is_daily()
        && file.blocks.is_some() == file.table.column("height").is_some()
}

/// A store's listing leaves out names that begin with a dot, but an engine's glob can match them.
fn find_hidden(folder: &Path, is_hidden: bool, report: &mut Report) -> io::Result<()> {
    let entries = match fs::read_dir(folder) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        entries => entries?,
    };
    for entry in entries {
        let entry = entry?;
        let (path, name) = (entry.path(), entry.file_name().to_string_lossy().into_owned());
        let is_hidden = is_hidden || name.starts_with('.');
        if entry.file_type()?.is_dir() {
            find_hidden(&path, is_hidden, report)?;
        } else if is_hidden && !name.ends_with(".draft") {
            report.find(path.to_string_lossy().escape_debug(), "it is hidden in a table's folder");
        }
    }
    Ok(())
}
