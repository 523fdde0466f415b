//! Moves old files of blocks to another directory, and leaves symbolic links in their place. So
//! readers need not know of it, and neither do earlier programs.
//!
//! A link replaces a file by one rename, once the copy is durable. After a crash the block is in one
//! place or the other.

use std::fs::{self, File};
use std::io::{self, Read as _};
use std::os::unix::fs::symlink;
use std::path::Path;
use std::time::SystemTime;

use tributary_files::{create_directory, sync_directory};
use tributary_replica::store::StorageFault;

use crate::database::Database;
use crate::fault::io_fault;

/// Bytes that are copied and synced at a time.
const STEP_BYTES: u64 = 8 << 20;

impl Database {
    /// Moves the finished files that were last written before `before`, to `to/CHAIN/SEQUENCE`. `to`
    /// must be absolute. `go_on` is called between steps; it may wait. Returns the bytes moved.
    ///
    /// # Errors
    /// [`StorageFault::Io`]. The file in question stays where it was.
    pub fn move_old_bodies(
        &self,
        to: &Path,
        before: SystemTime,
        go_on: &mut dyn FnMut() -> bool,
    ) -> Result<u64, StorageFault> {
        let mut moved = 0;
        for (chain, sequence, path) in self.bodies().finished()? {
            let target = to.join(chain.to_string()).join(sequence.to_string());
            let action = || format!("move {} to {}", path.display(), target.display());
            match move_if_old(&path, &target, before, go_on) {
                Ok(bytes) => moved += bytes,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => break,
                // Its blocks were removed meanwhile.
                Err(_) if path.try_exists().is_ok_and(|exists| !exists) => {}
                Err(error) => return Err(io_fault(action(), &error)),
            }
        }
        Ok(moved)
    }
}

/// Deletes a file of blocks, wherever it is. If its disk is not mounted, the link stays.
pub(crate) fn remove(path: &Path) -> io::Result<()> {
    if path.is_symlink() {
        let target = path.read_link()?;
        match fs::remove_file(&target) {
            Err(error)
                if error.kind() == io::ErrorKind::NotFound
                    && target.parent().is_some_and(Path::is_dir) => {}
            removed => removed?,
        }
    }
    fs::remove_file(path)
}

fn move_if_old(
    path: &Path,
    target: &Path,
    before: SystemTime,
    go_on: &mut dyn FnMut() -> bool,
) -> io::Result<u64> {
    let found = path.symlink_metadata()?;
    if !found.is_file() || found.modified()? >= before {
        return Ok(0);
    }
    let (draft, link) = (target.with_extension("new"), path.with_extension("link"));
    target.parent().map_or(Ok(()), create_directory)?;
    let (source, mut copy) = (File::open(path)?, File::create(&draft)?);
    while io::copy(&mut (&source).take(STEP_BYTES), &mut copy)? > 0 {
        copy.sync_all()?;
        if !go_on() {
            return Err(io::ErrorKind::Interrupted.into());
        }
    }
    // A database that was set aside may still link to a file of this name.
    let (mut target, mut taken) = (target.to_owned(), 0_u32);
    while target.try_exists()? {
        taken += 1;
        target.set_extension(taken.to_string());
    }
    tributary_files::rename(&draft, &target)?;
    if link.is_symlink() {
        fs::remove_file(&link)?;
    }
    symlink(target, &link)?;
    // The link must be durable before it is the only way to the blocks.
    path.parent().map_or(Ok(()), sync_directory)?;
    fs::rename(link, path)?;
    Ok(found.len())
}
