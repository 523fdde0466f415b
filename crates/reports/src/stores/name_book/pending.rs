//! A file with names that the database does not have yet, as one JSON object on each line.

use std::fs::{self, File};
use std::io::{self, Read as _};
use std::os::unix::fs::{FileExt as _, MetadataExt as _, OpenOptionsExt as _, fchown};
use std::path::Path;

use tributary_database::names::NewName;
use tributary_files::PRIVATE_MODE;

use crate::compat::old_files::if_present;

const FILE: &str = "pending-names.jsonl";
/// Half a million names that are UUIDs, or more short ones.
const BYTES_MAX: u64 = 64 << 20;
const ROOT: u32 = 0;

pub fn append(folder: &Path, names: &[NewName]) -> io::Result<()> {
    let mut lines = Vec::new();
    for name in names {
        // It comes first, because a crash can have cut off the line before.
        lines.push(b'\n');
        serde_json::to_writer(&mut lines, name)?;
    }
    let file = File::options()
        .write(true)
        .create(true)
        .truncate(false)
        .mode(PRIVATE_MODE)
        .open(folder.join(FILE))?;
    file.lock()?;
    let before = file.metadata()?;
    if before.len() + lines.len() as u64 > BYTES_MAX {
        return Err(io::Error::other(format!("{FILE} would have more than {BYTES_MAX} bytes")));
    }
    if before.uid() == ROOT {
        let owner = fs::metadata(folder)?;
        fchown(&file, Some(owner.uid()), Some(owner.gid()))?;
    }
    file.write_all_at(&lines, before.len())?;
    file.unlock()?;
    file.sync_data()?;
    if before.len() == 0 { tributary_files::sync_directory(folder) } else { Ok(()) }
}

/// The names, and the bytes for [`remove`].
pub fn read(folder: &Path) -> io::Result<(Vec<NewName>, Vec<u8>)> {
    let bytes = if_present(locked(folder))?.map(|it| it.1).unwrap_or_default();
    let lines = bytes.split(|it| *it == b'\n');
    Ok((lines.filter_map(|line| serde_json::from_slice(line).ok()).collect(), bytes))
}

/// Keeps what was appended since `stored` was read. Another process may have been faster.
pub fn remove(folder: &Path, stored: &[u8]) -> io::Result<()> {
    let (file, bytes) = locked(folder)?;
    let Some(rest) = bytes.strip_prefix(stored) else { return Ok(()) };
    file.write_all_at(rest, 0)?;
    file.sync_data()?;
    file.set_len(rest.len() as u64)?;
    file.sync_data()
}

fn locked(folder: &Path) -> io::Result<(File, Vec<u8>)> {
    let (mut file, mut bytes) =
        (File::options().read(true).write(true).open(folder.join(FILE))?, Vec::new());
    file.lock()?;
    file.read_to_end(&mut bytes)?;
    Ok((file, bytes))
}
