//! Adds an entry, and makes the tables' folders follow it.
//!
//! ```text
//! stage the new files → create the entry → delete the replaced files → move the new ones in
//! ```
//!
//! The entry decides. Before it, the tables are untouched. After it, the next writer repeats the last two
//! steps, which change nothing the second time. They delete first, so no row is ever in a table twice.
//! Of two writers only one creates the entry. A file's name has its entry's number, so no name returns.

use tributary_chain::epoch::ShortId;
use tributary_objects::ObjectStore;
use tributary_types::{BlockHeight, ChainId, Hash};

use super::entry::{Blocks, Change, Entry, FileInfo, LOST_FOLDER, STAGED_FOLDER, Scope, hash_of};
use super::files;
use super::state::State;
use crate::batch::Row;
use crate::day::Day;
use crate::error::{Result, WarehouseError, damaged};
use crate::format::write::Encoded;
use crate::table::Table;

pub(crate) struct Publisher {
    pub(crate) store: ObjectStore,
    pub(crate) state: State,
    /// The files that are staged for the next entry.
    staged: Vec<FileInfo>,
}

/// What the manifest says of new files besides their content.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Label {
    pub(crate) chain: Option<ChainId>,
    pub(crate) day: Option<Day>,
    /// `None` for new rows.
    pub(crate) since: Option<u64>,
    /// The epoch whose restore has lost the rows.
    pub(crate) lost_in: Option<ShortId>,
}

impl Publisher {
    /// Finishes the last entry.
    pub(crate) fn open(store: ObjectStore, cluster: Hash, scope: Scope) -> Result<Self> {
        let state = match State::read(&store)? {
            Some(state) => state,
            None => empty_state(&store, cluster, scope)?,
        };
        if state.last.cluster != cluster {
            return Err(WarehouseError::OtherCluster {
                expected: cluster,
                found: state.last.cluster,
            });
        }
        if state.last.scope != scope {
            let (expected, found) = (scope.to_string(), state.last.scope.to_string());
            return Err(WarehouseError::OtherScope { expected, found });
        }
        store.require_conditional_writes()?;
        let publisher = Self { store, state, staged: Vec::new() };
        publisher.finish()?;
        Ok(publisher)
    }

    pub(crate) const fn closed_day(&self) -> Option<Day> {
        self.state.last.closed_day
    }

    pub(crate) fn each_row(
        &self,
        file: &FileInfo,
        columns: Option<&'static [&'static str]>,
        visit: impl FnMut(Row<'_>) -> Option<()>,
    ) -> Result<()> {
        files::each_row((&self.store, self.state.last.number), file, columns, visit)
    }

    /// The next entry adds this file.
    pub(crate) fn stage(&mut self, encoded: Encoded, label: Label) -> Result<()> {
        let Encoded { table, content, rows, heights } = encoded;
        let (number, day) = (self.state.last.number + 1, label.day.filter(|_| table.is_daily()));
        let aside =
            label.lost_in.map(|epoch| format!("{LOST_FOLDER}/{epoch}/")).unwrap_or_default();
        let (folder, serial) = (FileInfo::folder(table, day), self.staged.len());
        let blocks = label.chain.zip(heights).map(|(chain, (first, last))| Blocks {
            chain,
            first: BlockHeight::new(first),
            last: BlockHeight::new(last),
        });
        let file = FileInfo {
            name: format!("{aside}{folder}/{number:010}-{serial:05}.parquet"),
            hash: hash_of(&content),
            bytes: content.len() as u64,
            rows,
            table,
            day,
            blocks,
            since: label.since.unwrap_or(number),
        };
        self.store.put(&file.staged_name(number), content)?;
        self.staged.push(file);
        Ok(())
    }

    /// Adds the staged files to `change`. If `closed_day` goes back, the state must have the files of the
    /// days that it reopens.
    pub(crate) fn publish(&mut self, change: Change, closed_day: Option<Day>) -> Result<()> {
        let change = Change { added: std::mem::take(&mut self.staged), ..change };
        let last = &self.state.last;
        // A directory whose file system is not mounted looks empty.
        if last.number > 0 && self.store.size(&Entry::name(last.number))?.is_none() {
            return Err(damaged(Entry::name(last.number), "it has vanished"));
        }
        let entry = self.state.entry_for(change, closed_day);
        let name = Entry::name(entry.number);
        let bytes = serde_json::to_vec(&entry).map_err(|error| damaged(&name, error))?;
        let hash = hash_of(&bytes);
        // If a bucket's reply was lost, the entry that exists is this one.
        if !self.store.put_new(&name, bytes)?
            && self.store.get(&name)?.is_none_or(|found| hash_of(&found) != hash)
        {
            return Err(WarehouseError::OtherWriter(entry.number));
        }
        self.state.advance(entry, hash);
        self.finish()
    }

    /// Makes the folders follow the last entry.
    pub(crate) fn finish(&self) -> Result<()> {
        let moved = self.move_in();
        self.yield_to_other_writer().and(moved)
    }

    fn move_in(&self) -> Result<()> {
        let Entry { number, ref change, .. } = self.state.last;
        change.replaced.iter().try_for_each(|name| self.store.delete(name))?;
        for file in &change.added {
            if self.store.size(&file.name)?.is_none() {
                self.store.put(&file.name, files::content(&self.store, file, number)?)?;
            }
        }
        let end = format!("{STAGED_FOLDER}/{:010}", number + 1);
        for staged in self.store.list(STAGED_FOLDER)?.iter().filter(|it| it.name < end) {
            self.store.delete(&staged.name)?;
        }
        Ok(())
    }

    /// A second writer may have gone on meanwhile, and replaced a file before this one moved it in.
    fn yield_to_other_writer(&self) -> Result<()> {
        let own = &self.state.last;
        let mut number = own.number;
        while let Some((later, _)) = Entry::read(&self.store, number + 1)? {
            let stale =
                own.change.added.iter().filter(|it| later.change.replaced.contains(&it.name));
            stale.into_iter().try_for_each(|file| self.store.delete(&file.name))?;
            number += 1;
        }
        if number == own.number { Ok(()) } else { Err(WarehouseError::OtherWriter(number)) }
    }
}

fn empty_state(store: &ObjectStore, cluster: Hash, scope: Scope) -> Result<State> {
    for table in Table::ALL {
        if let Some(found) = store.list(table.name())?.first() {
            return Err(damaged(
                &found.name,
                "it is in a table's folder, but there is no manifest",
            ));
        }
    }
    Ok(State::empty(cluster, scope))
}
