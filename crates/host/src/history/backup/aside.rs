//! Moves the old data of a node out of a restore's way. It deletes nothing.

use std::fs::{self, File, TryLockError};
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::PathBuf;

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

/// Returns the new folders. A repetition goes on in the folder of an interrupted call.
pub(super) fn move_all(node: &NodeConfig) -> Result<Vec<PathBuf>, BackupError> {
    let (root, folder) = (&node.data_dir, format!("{PREFIX}{}", wall_clock().get()));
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
    let mut moves = vec![(partial, root.join(&folder))];
    // The restored node would overwrite these files.
    moves.extend(node.old_blocks.iter().map(|it| {
        (it.directory.join(&node.name), it.directory.join(format!("{}-{folder}", node.name)))
    }));
    moves.retain(|(from, _)| from.exists());
    for (from, to) in &moves {
        tributary_files::rename(from, to).map_err(at(from))?;
    }
    Ok(moves.into_iter().map(|(_, to)| to).collect())
}
