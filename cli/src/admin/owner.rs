//! Gives the files that root makes on a deployed machine to the user of the processes.

use std::os::unix::fs::{MetadataExt as _, lchown};
use std::path::Path;

use anyhow::{Context as _, Result};

const ROOT: u32 = 0;

/// A user other than root.
#[derive(Debug, Clone, Copy)]
pub struct Owner {
    user: u32,
    group: u32,
}

impl Owner {
    /// `None` if the file is root's, or is not there.
    pub fn of(path: &Path) -> Option<Self> {
        let file = path.metadata().ok().filter(|file| file.uid() != ROOT)?;
        Some(Self { user: file.uid(), group: file.gid() })
    }

    /// Hands over a file or a whole directory. It follows no link.
    pub fn give(self, path: &Path) -> Result<()> {
        let failed = || format!("cannot give {} to the user of the processes", path.display());
        let file = path.symlink_metadata().with_context(failed)?;
        if file.is_dir() {
            for entry in path.read_dir().with_context(failed)? {
                self.give(&entry.with_context(failed)?.path())?;
            }
        }
        if file.uid() != self.user {
            lchown(path, Some(self.user), Some(self.group)).with_context(failed)?;
        }
        Ok(())
    }

    /// As [`Owner::give`], but only if the file or directory is there and is root's. A directory is
    /// handed over after its content, so a repetition completes the work.
    pub fn give_if_roots(self, path: &Path) -> Result<()> {
        let is_roots = path.symlink_metadata().is_ok_and(|file| file.uid() == ROOT);
        if is_roots { self.give(path) } else { Ok(()) }
    }
}
