//! The names and lengths of the files in raft-engine's directory.

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, ErrorKind};
use std::path::Path;

use tributary_replica::store::StorageFault;

use super::mark::{Position, Queue};
use crate::fault::corrupt;

/// Size of all files of a log, including those that are kept for reuse.
pub(super) fn bytes_on_disk(engine: &Path) -> io::Result<u64> {
    fs::read_dir(engine)?.try_fold(0, |sum, entry| Ok(sum + entry?.metadata()?.len()))
}

/// The lengths of the log files by sequence number, for each queue. Empty if the directory does not
/// exist.
pub(super) fn list(engine: &Path) -> io::Result<[BTreeMap<u64, u64>; 2]> {
    let mut found = [BTreeMap::new(), BTreeMap::new()];
    let entries = match fs::read_dir(engine) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(found),
        entries => entries?,
    };
    for entry in entries {
        let entry = entry?;
        if let Some(name) = LogFileName::parse(&entry.path()) {
            found[name.queue as usize].insert(name.sequence, entry.metadata()?.len());
        }
    }
    Ok(found)
}

/// Fails if bytes that the mark calls synced are missing.
pub(super) fn check_against_mark(
    engine: &Path,
    files: &BTreeMap<u64, u64>,
    newest: u64,
    mark: Position,
) -> Result<(), StorageFault> {
    let what = || format!("log file {} in {}", mark.sequence, engine.display());
    match files.get(&mark.sequence) {
        Some(length) if *length < mark.bytes => {
            Err(corrupt(what(), format!("{length} bytes are left of {} synced", mark.bytes)))
        }
        None if mark.sequence > newest => Err(corrupt(what(), "missing")),
        _ => Ok(()),
    }
}

/// The queue and the sequence number in the name of a log file.
#[derive(Debug, Clone, Copy)]
pub(super) struct LogFileName {
    pub(super) queue: Queue,
    pub(super) sequence: u64,
}

impl LogFileName {
    pub(super) fn parse(path: &Path) -> Option<Self> {
        let queue = match path.extension()?.to_str()? {
            "raftlog" => Queue::Append,
            "rewrite" => Queue::Rewrite,
            _ => return None,
        };
        let sequence = path.file_stem()?.to_str()?.parse().ok()?;
        Some(Self { queue, sequence })
    }
}
