//! The newest state of a manifest, from its last checkpoint and the entries after it.
//!
//! It has only the files of open days and of the tables without days. So neither its size nor the time to
//! read it grows with the age of the warehouse.

use std::collections::BTreeMap;

use tributary_chain::epoch::Epochs;
use tributary_objects::ObjectStore;
use tributary_types::{ChainId, Hash};

use super::entry::{Change, Contents, ENTRIES_PER_FOLDER, Entry, FORMAT, FileInfo, Head, Scope};
use crate::day::Day;
use crate::error::{Result, damaged};

/// Every so many entries, one has a checkpoint.
const CHECKPOINT_ENTRIES: u64 = 64;

/// Where a warehouse stands.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Summary {
    /// The hash of the genesis.
    pub cluster: Hash,
    pub scope: Scope,
    /// The number of the last entry.
    pub entry: u64,
    /// It stands for that entry and all before it.
    pub entry_hash: Hash,
    pub heads: BTreeMap<ChainId, Head>,
    /// Daily balances are complete up to this day.
    pub closed_day: Option<Day>,
}

#[derive(Debug, Clone)]
pub(crate) struct State {
    pub(crate) last: Entry,
    pub(crate) hash: Hash,
    pub(crate) contents: Contents,
}

impl State {
    /// Before the first entry. Its entry 0 is not stored.
    pub(crate) fn empty(cluster: Hash, scope: Scope) -> Self {
        let last = Entry {
            format: FORMAT,
            number: 0,
            previous: Hash::ZERO,
            cluster,
            scope,
            closed_day: None,
            change: Change::default(),
            closes: None,
            last_closing: None,
            checkpoint: None,
        };
        Self { last, hash: Hash::ZERO, contents: Contents::default() }
    }

    /// `None` if the store has no entry.
    pub(crate) fn read(store: &ObjectStore) -> Result<Option<Self>> {
        let number = last_number(store)?;
        if number == 0 {
            return Ok(None);
        }
        let (mut first, mut later) = (read_known(store, number)?, Vec::new());
        let contents = loop {
            if let Some(contents) = first.0.checkpoint.clone() {
                break contents;
            }
            if later.len() as u64 == CHECKPOINT_ENTRIES {
                return Err(damaged(Entry::name(number), "no checkpoint comes before it"));
            }
            let before = read_before(store, &first.0)?;
            later.push(std::mem::replace(&mut first, before));
        };
        let mut state = Self { last: first.0, hash: first.1, contents };
        later.into_iter().rev().for_each(|(entry, hash)| state.advance(entry, hash));
        Ok(Some(state))
    }

    /// The entry for a change. If `closed_day` goes back, the state must have the files of those days.
    pub(crate) fn entry_for(&self, change: Change, closed_day: Option<Day>) -> Entry {
        let last = &self.last;
        let reopens = closed_day < last.closed_day;
        let kept = self.contents.files.values().filter(|_| closed_day > last.closed_day);
        let kept = kept.filter(|file| !change.replaced.contains(&file.name));
        let closes =
            kept.chain(&change.added).filter(|it| !it.is_lost() && !it.is_open(closed_day));
        let closes =
            Some(closes.cloned().collect::<Vec<_>>()).filter(|it| reopens || !it.is_empty());
        let checkpoint = (reopens || last.number.is_multiple_of(CHECKPOINT_ENTRIES)).then(|| {
            let mut contents = self.contents.clone();
            contents.apply(&change);
            contents.files.retain(|_, file| file.is_open(closed_day));
            contents
        });
        let (number, previous, last_closing) = (last.number + 1, self.hash, self.last_closing());
        Entry { number, previous, closed_day, change, closes, last_closing, checkpoint, ..*last }
    }

    pub(crate) fn advance(&mut self, entry: Entry, hash: Hash) {
        match &entry.checkpoint {
            Some(contents) => self.contents = contents.clone(),
            None => self.contents.apply(&entry.change),
        }
        self.contents.files.retain(|_, file| file.is_open(entry.closed_day));
        (self.last, self.hash) = (entry, hash);
    }

    /// The entry after the last, if the store has one by now.
    pub(crate) fn read_next(&self, store: &ObjectStore) -> Result<Option<(Entry, Hash)>> {
        let next = Entry::read(store, self.last.number + 1)?;
        next.iter().try_for_each(|(entry, _)| check_link(entry, self.hash))?;
        Ok(next)
    }

    /// The files of the closed days from `first` on. It reads about one entry for each of these days.
    pub(crate) fn closed_files(&self, store: &ObjectStore, first: Day) -> Result<Vec<FileInfo>> {
        let (mut next, mut end, mut files) =
            (self.last_closing(), self.last.closed_day, Vec::new());
        while let Some((number, expected)) = next.filter(|_| end >= Some(first)) {
            let (entry, hash) = read_known(store, number)?;
            if hash != expected {
                return Err(damaged(Entry::name(number), "a later entry has another hash of it"));
            }
            // What an entry has closed counts no longer if a later one has reopened its day.
            end = end.min(entry.closed_day);
            let closed = entry.closes.into_iter().flatten();
            files.extend(closed.filter(|file| (Some(first)..=end).contains(&file.day)));
            next = entry.last_closing;
        }
        Ok(files)
    }

    pub(crate) fn epochs(&self) -> Epochs {
        let begun = self.contents.epochs.iter().flat_map(|proof| proof.epochs.clone()).collect();
        Epochs { begun, awaited: None }
    }

    pub(crate) fn summary(&self) -> Summary {
        let Entry { cluster, scope, number, closed_day, .. } = self.last;
        let heads = self.contents.heads.clone();
        Summary { cluster, scope, entry: number, entry_hash: self.hash, heads, closed_day }
    }

    fn last_closing(&self) -> Option<(u64, Hash)> {
        let own = self.last.closes.as_ref().map(|_| (self.last.number, self.hash));
        own.or(self.last.last_closing)
    }
}

/// The number of an entry, from the name of its object.
pub(crate) fn number_in(name: &str) -> Option<u64> {
    let number = name.rsplit('/').next()?.strip_suffix(".json")?.parse().ok()?;
    (Entry::name(number) == name && number < u64::MAX / 4).then_some(number)
}

fn check_link(entry: &Entry, previous: Hash) -> Result<()> {
    if entry.previous == previous {
        return Ok(());
    }
    Err(damaged(Entry::name(entry.number), "it has another hash of the entry before it"))
}

pub(crate) fn read_known(store: &ObjectStore, number: u64) -> Result<(Entry, Hash)> {
    Entry::read(store, number)?.ok_or_else(|| damaged(Entry::name(number), "it is missing"))
}

fn read_before(store: &ObjectStore, entry: &Entry) -> Result<(Entry, Hash)> {
    let before = read_known(store, entry.number.saturating_sub(1))?;
    check_link(entry, before.1).map(|()| before)
}

/// 0 if there is no entry. It searches for the last folder, and lists that. So one missing entry does not
/// pass for the end, where a writer would add rows a second time.
fn last_number(store: &ObjectStore) -> Result<u64> {
    let has_folder = |folder: u64| store.size(&Entry::name(folder * ENTRIES_PER_FOLDER));
    let (mut folder, mut step) = (0, 1 << 12);
    while step > 0 {
        match has_folder(folder + step)? {
            Some(_) => folder += step,
            None => step /= 2,
        }
    }
    let mut last = 0;
    loop {
        let listed = store.list(&Entry::folder(folder * ENTRIES_PER_FOLDER))?;
        match listed.iter().filter_map(|it| number_in(&it.name)).max() {
            Some(number) => (last, folder) = (number, folder + 1),
            None => return Ok(last),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_entry_is_found_among_many_folders_and_behind_a_missing_one() {
        let directory = tempfile::tempdir().unwrap();
        let store = ObjectStore::open(&directory.path().into()).unwrap();
        assert_eq!(last_number(&store), Ok(0));
        for number in [1, 2, 9_999, 10_000, 20_000, 30_000, 30_002, 40_001] {
            store.put(&Entry::name(number), "").unwrap();
            assert_eq!(last_number(&store), Ok(number));
        }
    }
}
