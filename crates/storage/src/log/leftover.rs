//! Deletes log files that raft-engine no longer uses.
//!
//! raft-engine 0.4.2 keeps old log files under their names, to write into them again. After an
//! unclean stop it finds them before a gap in the sequence numbers, ignores them, and never
//! deletes them (tikv/raft-engine#407). So each such stop would cost space for ever.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use tributary_files::sync_directory;
use tributary_replica::store::StorageFault;

use super::listing::list;
use crate::fault::io_fault;

/// Deletes all log files before the last gap. Call it right after the engine was opened, and only
/// once all entries were found: a lost file leaves a gap too.
///
/// # Errors
/// [`StorageFault::Io`] if the system refuses.
pub(super) fn delete(directory: &Path) -> Result<(), StorageFault> {
    let delete = || {
        let mut deleted = 0;
        for (extension, found) in ["raftlog", "rewrite"].into_iter().zip(list(directory)?) {
            for sequence in before_last_gap(&found) {
                fs::remove_file(directory.join(format!("{sequence:016}.{extension}")))?;
                deleted += 1;
            }
        }
        if deleted > 0 {
            sync_directory(directory)?;
            tracing::info!(deleted, "deleted log files that an earlier run left behind");
        }
        Ok(())
    };
    let action = || format!("delete old log files in {}", directory.display());
    delete().map_err(|error| io_fault(action(), &error))
}

fn before_last_gap(files: &BTreeMap<u64, u64>) -> impl Iterator<Item = u64> {
    let sequences = files.keys().rev();
    let first =
        sequences.copied().reduce(|first, next| if next + 1 == first { next } else { first });
    files.range(..first.unwrap_or_default()).map(|(sequence, _)| *sequence)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_lies_before_the_last_gap_is_deleted() {
        let leftover = |sequences: &[u64]| {
            let files = sequences.iter().map(|sequence| (*sequence, 0)).collect();
            before_last_gap(&files).collect::<Vec<_>>()
        };
        assert_eq!(leftover(&[]), Vec::<u64>::new());
        assert_eq!(leftover(&[7, 8, 9]), Vec::<u64>::new());
        assert_eq!(leftover(&[1, 2, 4, 7, 8]), [1, 2, 4]);
    }
}
