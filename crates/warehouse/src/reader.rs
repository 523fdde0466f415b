//! Tells what a warehouse has, also while its writer runs. It verifies nothing but the hashes that it meets.

mod events;
pub(crate) mod history;

use std::collections::BTreeMap;

use bytes::Bytes;
use tributary_objects::ObjectStore;
use tributary_types::{AccountId, Hash};

use crate::day::Day;
use crate::error::{Result, WarehouseError};
use crate::manifest::entry::FileInfo;
use crate::manifest::files::{content, each_row};
use crate::manifest::state::{State, Summary};
use crate::rows::balances::{Balances, DayTotals};
use crate::table::Table;

#[derive(Debug, Clone)]
pub struct Warehouse {
    store: ObjectStore,
    state: State,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TableFile {
    /// Where it is at present: in its table's folder, or staged if the writer has not moved it in yet.
    pub object: String,
    pub day: Option<Day>,
    pub bytes: u64,
    /// Plain BLAKE3.
    pub hash: Hash,
    info: FileInfo,
}

impl Warehouse {
    /// # Errors
    /// [`WarehouseError::Empty`] if the store has no entry, and those of the store.
    pub fn open(store: &ObjectStore) -> Result<Self> {
        let empty = || WarehouseError::Empty(store.location().place_of(""));
        Ok(Self { store: store.clone(), state: State::read(store)?.ok_or_else(empty)? })
    }

    #[must_use]
    pub fn summary(&self) -> Summary {
        self.state.summary()
    }

    /// Each table's files as of the newest entry, which [`Warehouse::summary`] then describes. Files of days
    /// before `from` are left out. They come from the manifest, not from the folders.
    ///
    /// # Errors
    /// [`WarehouseError`].
    pub fn files(&mut self, from: Option<Day>) -> Result<BTreeMap<Table, Vec<TableFile>>> {
        self.catch_up()?;
        let (last, first) = (&self.state.last, from.unwrap_or_default());
        let mut all = self.state.closed_files(&self.store, first)?;
        let open = self.state.contents.files.values();
        all.extend(open.filter(|file| file.day.is_none_or(|day| day >= first)).cloned());
        all.sort_unstable_by(|a, b| a.name.cmp(&b.name));
        let mut files: BTreeMap<_, _> = Table::ALL.map(|table| (table, Vec::new())).into();
        for info in all {
            // The writer deletes a staged file only after it has made the final one.
            let staged = info.staged_name(last.number);
            let is_staged = last.change.added.contains(&info)
                && self.store.size(&info.name)?.is_none()
                && self.store.size(&staged)?.is_some();
            let object = if is_staged { staged } else { info.name.clone() };
            let FileInfo { table, day, bytes, hash, .. } = info;
            files.entry(table).or_default().push(TableFile { object, day, bytes, hash, info });
        }
        Ok(files)
    }

    /// A file's content, checked against its hash.
    ///
    /// # Errors
    /// [`WarehouseError`], also if the writer has replaced the file meanwhile.
    pub fn read(&self, file: &TableFile) -> Result<Bytes> {
        content(&self.store, &file.info, self.state.last.number)
    }

    /// The sum of each account's movements as of the newest entry, unless it is zero. It reads the
    /// movements of the open days.
    ///
    /// # Errors
    /// [`WarehouseError`], also if the writer replaces a file meanwhile.
    pub fn balances(&mut self) -> Result<BTreeMap<AccountId, i128>> {
        self.catch_up()?;
        let (source, contents) = ((&self.store, self.state.last.number), &self.state.contents);
        let mut balances = Balances::default();
        for file in contents.files_of(Table::Balances) {
            each_row(source, file, None, |row| balances.add_row(row, "balance"))?;
        }
        for file in contents.files_of(Table::Movements) {
            each_row(source, file, Some(DayTotals::COLUMNS), |row| {
                balances.add_row(row, "amount")
            })?;
        }
        Ok(balances.into_amounts())
    }

    fn catch_up(&mut self) -> Result<()> {
        while let Some((entry, hash)) = self.state.read_next(&self.store)? {
            self.state.advance(entry, hash);
        }
        Ok(())
    }
}
