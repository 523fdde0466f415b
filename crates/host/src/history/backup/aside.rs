//! Moves the old data of a node out of a restore's way. It deletes nothing.

use std::fs::{self, File, TryLockError};
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use tributary_replica::store::StorageFault;
use tributary_service::{data_dir, wall_clock};

use super::{BackupError, at};
use crate::node::config::NodeConfig;

const PREFIX: &str = "set-aside-";
/// Once these are gone, the node neither rebuilds itself nor starts.
const FIRST: [&str; 3] = ["rebuild", "rebuilding", "log"];

/// # Errors
/// If the log or the database has a disk of its own, which a rename cannot reach.
pub fn check_one_disk(node: &NodeConfig) -> Result<(), BackupError> {
    for (_, path) in data_dir::disks(&node.data_dir) {
        if let (Ok(own), Ok(above)) = (path.metadata(), node.data_dir.metadata())
            && own.dev() != above.dev()
        {
            return Err(at(&path)(io::Error::other(
                "it has its own disk. Stop the machine's processes, unmount it, and restore with \
                 --no-units. Then move the new folder onto an empty disk",
            )));
        }
    }
    Ok(())
}

/// No process can open the old data until the result is dropped.
pub(super) fn lock(node: &NodeConfig) -> Result<Vec<File>, BackupError> {
    let mut locks = Vec::new();
    for (_, store) in data_dir::disks(&node.data_dir) {
        let file = match File::open(store.join("lock")) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
            opened => opened.map_err(at(&store))?,
        };
        file.try_lock().map_err(|error| match error {
            TryLockError::Error(error) => at(&store)(error),
            TryLockError::WouldBlock => StorageFault::InUse(store.display().to_string()).into(),
        })?;
        locks.push(file);
    }
    Ok(locks)
}

/// Returns the new folder. A repetition goes on in the folder of an interrupted call. The files of
/// `[old_blocks]` stay, because the old data link to them.
pub(super) fn move_all(root: &Path) -> Result<Option<PathBuf>, BackupError> {
    let folder = format!("{PREFIX}{}", wall_clock().get());
    let (partial, mut names) = (root.join(format!("{PREFIX}partial")), Vec::new());
    for entry in fs::read_dir(root).map_err(at(root))? {
        let name = entry.map_err(at(root))?.file_name();
        let stays = name.to_string_lossy().starts_with(PREFIX) || name == "lost+found";
        if !stays && root.join(&name) != data_dir::restoring(root) {
            names.push(name);
        }
    }
    names.sort_by_key(|name| FIRST.iter().position(|it| name == it).unwrap_or(FIRST.len()));
    for name in names {
        let from = root.join(&name);
        tributary_files::create_directory(&partial).map_err(at(&partial))?;
        tributary_files::rename(&from, &partial.join(name)).map_err(at(&from))?;
    }
    if !partial.exists() {
        return Ok(None);
    }
    let aside = root.join(folder);
    tributary_files::rename(&partial, &aside).map_err(at(&partial))?;
    Ok(Some(aside))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn links_to_old_blocks_outlast_a_rebuild_and_a_restore() {
        let folder = tempfile::tempdir().unwrap();
        let [data, cheap] = ["data", "cheap"].map(|it| folder.path().join(it));
        fs::create_dir_all(data.join("database")).unwrap();
        fs::write(&cheap, "blocks").unwrap();
        std::os::unix::fs::symlink(cheap, data.join("database/link")).unwrap();
        data_dir::rebuild::request(&data, tributary_types::TimeMs::new(7)).unwrap();
        data_dir::rebuild::set_aside(&data).unwrap();
        let aside = move_all(&data).unwrap().unwrap();
        assert_eq!(fs::read(aside.join("database/aside-7/link")).unwrap(), b"blocks");
    }
}
