//! The files of one entry of the manifest, as paths that DuckDB can read.
//!
//! No file changes in place, and no name is used twice. So a query over these paths has the rows of that
//! entry, or it fails because a merge has removed a file.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, bail, ensure};
use tributary_objects::{Location, ObjectStore};
use tributary_service::runtime::spawn_blocking;
use tributary_warehouse::{Day, Table, TableFile, Warehouse};

use super::cache::Cache;
use super::selection::Selection;
use crate::exit::WrongUsage;

/// So often the manifest is read, while merges keep replacing the files that it names.
pub const ATTEMPTS_MAX: usize = 10;
/// Most files of one query. DuckDB opens each of them.
const FILES_MAX: usize = 500_000;

/// A warehouse, and the part of it that is wanted.
#[derive(Clone)]
pub struct Source {
    location: Location,
    selection: Selection,
}

pub struct Snapshot {
    pub entry: u64,
    pub closed_day: Option<Day>,
    pub files: Vec<LocalFile>,
}

pub struct LocalFile {
    pub table: Table,
    /// Absolute.
    pub path: String,
    /// It is of the selected days, or its table has none.
    pub is_selected: bool,
    /// It has movements after the last closed day, which the present balances need.
    pub is_open: bool,
}

impl Source {
    pub fn new(location: Location, selection: Selection) -> Result<Self> {
        if let Some((from, to)) = selection.from.zip(selection.to).filter(|(from, to)| from > to) {
            bail!(WrongUsage(format!("the period is empty: --from {from} is after --to {to}")));
        }
        Ok(Self { location, selection })
    }

    /// As of the newest entry.
    pub async fn snapshot(&self) -> Result<Snapshot> {
        let source = self.clone();
        spawn_blocking(move || source.read()).await?
    }

    fn read(&self) -> Result<Snapshot> {
        let store = ObjectStore::open(&self.location)?;
        let (mut warehouse, mut attempts) = (Warehouse::open(&store)?, 1);
        loop {
            let files = warehouse.files(None)?.into_iter();
            let files = files.flat_map(|(table, all)| all.into_iter().map(move |it| (table, it)));
            let error = match self.make_local(&warehouse, &Vec::from_iter(files)) {
                Ok(snapshot) => return Ok(snapshot),
                Err(error) => error,
            };
            let entry = warehouse.summary().entry;
            warehouse = Warehouse::open(&store)?;
            if warehouse.summary().entry == entry || attempts == ATTEMPTS_MAX {
                return Err(error);
            }
            attempts += 1;
        }
    }

    fn make_local(&self, warehouse: &Warehouse, all: &[(Table, TableFile)]) -> Result<Snapshot> {
        let (summary, Selection { from, to, cache }) = (warehouse.summary(), &self.selection);
        let is_selected = |file: &TableFile| {
            file.day.is_none_or(|day| Some(day) >= *from && to.is_none_or(|to| day <= to))
        };
        let is_open =
            |table, file: &TableFile| table == Table::Movements && file.day > summary.closed_day;
        let wanted = all.iter().filter(|(table, it)| is_selected(it) || is_open(*table, it));
        let (tables, wanted): (Vec<_>, Vec<_>) = wanted.map(|(table, it)| (*table, it)).unzip();
        ensure!(
            wanted.len() <= FILES_MAX,
            "these days have more than {FILES_MAX} files: choose fewer by --from and --to"
        );
        let paths = match &self.location {
            Location::Directory(root) => {
                let root = std::path::absolute(root)?;
                wanted.iter().map(|file| root.join(&file.object)).collect()
            }
            Location::Bucket(_) => {
                let cache = Cache::open(cache.as_deref(), &self.location)?;
                cache.keep_only(all.iter().map(|(_, file)| file))?;
                cache.fetch(warehouse, &wanted)?
            }
        };
        let mut files = Vec::new();
        for ((table, file), path) in tables.into_iter().zip(wanted).zip(paths) {
            let (is_selected, is_open) = (is_selected(file), is_open(table, file));
            files.push(LocalFile { table, path: text_of(path)?, is_selected, is_open });
        }
        Ok(Snapshot { entry: summary.entry, closed_day: summary.closed_day, files })
    }
}

impl Snapshot {
    /// Links the files into a folder, where they outlast a merge. That needs the same file system and
    /// the right to link. Without them a file keeps its path.
    pub fn pin_in(&mut self, folder: &Path) -> Result<()> {
        for (number, file) in self.files.iter_mut().enumerate() {
            let link = folder.join(format!("{}-{number}.parquet", file.table));
            if fs::hard_link(&file.path, &link).is_ok() {
                file.path = text_of(link)?;
            }
        }
        Ok(())
    }

    /// The path of a file that has gone.
    pub fn missing(&self) -> Option<&str> {
        self.files.iter().map(|file| file.path.as_str()).find(|path| !Path::new(path).exists())
    }
}

fn text_of(path: PathBuf) -> Result<String> {
    // DuckDB takes a backslash in a pattern for the end of a folder's name.
    let text = path.to_str().filter(|text| !text.contains('\\')).map(str::to_owned);
    text.with_context(|| format!("DuckDB needs a path in UTF-8 without backslashes, not {path:?}"))
}
