//! Reads the files that the manifest names. None is believed without its hash.

use bytes::Bytes;
use tributary_objects::ObjectStore;

use super::entry::{FileInfo, hash_of};
use crate::batch::Row;
use crate::error::{Result, damaged};
use crate::format::read::FileReader;

/// From its folder, or from where the last entry has staged it.
pub(crate) fn content(store: &ObjectStore, file: &FileInfo, last_entry: u64) -> Result<Bytes> {
    // A writer may move it in between the first two reads.
    for name in [&file.name, &file.staged_name(last_entry), &file.name] {
        match store.get(name)? {
            Some(bytes) if hash_of(&bytes) == file.hash && bytes.len() as u64 == file.bytes => {
                return Ok(bytes);
            }
            Some(_) => return Err(damaged(name, "it has another hash than the manifest says")),
            None => {}
        }
    }
    Err(damaged(&file.name, "it is missing"))
}

/// Visits each row, with all columns or only the named ones. `None` from `visit` means a malformed row.
pub(crate) fn each_row(
    (store, last_entry): (&ObjectStore, u64),
    file: &FileInfo,
    columns: Option<&'static [&'static str]>,
    mut visit: impl FnMut(Row<'_>) -> Option<()>,
) -> Result<()> {
    let unreadable = |error| damaged(&file.name, error);
    let content = content(store, file, last_entry)?;
    let mut reader = FileReader::open(file.table, content).map_err(unreadable)?;
    if let Some(columns) = columns {
        reader = reader.only(columns);
    }
    while let Some(batch) = reader.next().map_err(unreadable)? {
        let visited = batch.iter().try_for_each(&mut visit);
        visited.ok_or_else(|| damaged(&file.name, "a row is malformed"))?;
    }
    Ok(())
}
