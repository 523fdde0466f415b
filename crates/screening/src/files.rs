//! Finds and opens the files of lists.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use crate::lists::{Lists, ListsError, Origin};
use crate::reader::{FILES_MAX, Reader, is_skipped};

const DATE_AHEAD_MAX: Duration = Duration::from_secs(2 * 86_400);

impl Lists {
    /// The files that [`Self::read`] opens for these files and folders.
    pub fn files(paths: &[PathBuf]) -> Result<Vec<PathBuf>, ListsError> {
        let mut files = Vec::new();
        for path in paths {
            files.extend(files_at(path).map_err(|it| ListsError::new(path.display(), it))?);
        }
        files.sort();
        files.dedup();
        Ok(files)
    }

    /// Blocks, and fails if any file does. Each is read once from its start, so it may be a pipe.
    pub fn read(paths: &[PathBuf]) -> Result<Self, ListsError> {
        let mut reader = Reader::until(SystemTime::now() + DATE_AHEAD_MAX);
        for path in Self::files(paths)? {
            let wrong = |error| ListsError::new(path.display(), error);
            let mut file = File::open(&path).map_err(wrong)?;
            let modified = Some(file.metadata().and_then(|it| it.modified()).map_err(wrong)?);
            reader.add(&Origin { path: path.display().to_string(), modified }, &mut file)?;
        }
        reader.finish()
    }
}

fn files_at(path: &Path) -> io::Result<Vec<PathBuf>> {
    if !fs::metadata(path)?.is_dir() {
        return Ok(vec![path.to_owned()]);
    }
    let mut files = Vec::new();
    for entry in fs::read_dir(path)? {
        let name = entry?.file_name();
        if is_skipped(&name.to_string_lossy()) {
            continue;
        } else if !path.join(&name).is_file() {
            return Err(io::Error::other(format!("{name:?} in it is no file: move it away")));
        } else if files.len() == FILES_MAX {
            return Err(io::Error::other(format!("it has more than {FILES_MAX} files")));
        }
        files.push(path.join(name));
    }
    if files.is_empty() { Err(io::Error::other("the folder has no list")) } else { Ok(files) }
}
