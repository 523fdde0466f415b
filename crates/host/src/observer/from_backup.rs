//! States and blocks that a backup has given, so that the observer need not begin at the genesis.
//!
//! ```text
//! data_dir/from-backup.new/          under construction
//! data_dir/from-backup/contents.json
//! data_dir/from-backup/database/     becomes the database of the present epoch
//! ```
//!
//! The observer takes them only once the HF chain has confirmed its epochs. Before that it cannot know
//! whether a restore has lost their last blocks.

use std::fs;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use tributary_chain::Header;
use tributary_chain::epoch::{Epoch, Epochs};
use tributary_files::PUBLIC_MODE;
use tributary_replica::store::StorageFault;
use tributary_storage::{Database, DatabaseLimits};

use super::{ObserverError, at, read_if_present};

const FOLDER: &str = "from-backup";
const DRAFT: &str = "from-backup.new";
const CONTENTS: &str = "contents.json";
const DATABASE: &str = "database";

#[derive(Debug, Serialize, Deserialize)]
pub struct Contents {
    /// Those that the backup's chains have begun.
    pub epochs: Vec<Epoch>,
    pub tips: Vec<Header>,
}

pub struct Draft {
    data_dir: PathBuf,
}

/// Complete data that wait to be taken.
pub struct Prepared {
    folder: PathBuf,
    contents: Contents,
}

impl Draft {
    pub fn begin(data_dir: &Path) -> Result<(Self, Database), ObserverError> {
        let folder = data_dir.join(DRAFT);
        let open = || Database::open(&folder.join(DATABASE), DatabaseLimits::default());
        // What an interrupted run has left may be damaged in any way.
        if folder.try_exists().map_err(at(&folder))?
            && let Err(fault @ StorageFault::InUse(_)) = open()
        {
            return Err(fault.into());
        }
        remove_if_present(&folder)?;
        tributary_files::create_directory(&folder).map_err(at(&folder))?;
        Ok((Self { data_dir: data_dir.to_owned() }, open()?))
    }

    /// The database must be closed.
    pub fn finish(self, contents: &Contents) -> Result<(), ObserverError> {
        let (draft, folder) = (self.data_dir.join(DRAFT), self.data_dir.join(FOLDER));
        let path = draft.join(CONTENTS);
        let text = serde_json::to_string_pretty(contents).map_err(at(&path))?;
        tributary_files::replace(&path, text, PUBLIC_MODE).map_err(at(&path))?;
        discard(&folder)?;
        tributary_files::rename(&draft, &folder).map_err(at(&folder))
    }
}

impl Prepared {
    pub fn find(data_dir: &Path) -> Result<Option<Self>, ObserverError> {
        let folder = data_dir.join(FOLDER);
        let (path, database) = (folder.join(CONTENTS), folder.join(DATABASE));
        match read_if_present(&path)? {
            Some(text) if database.try_exists().map_err(at(&database))? => {
                let contents = serde_json::from_slice(text.as_bytes()).map_err(|error| {
                    at(&path)(format!("{error}. Repeat `tributary backup restore-observer`"))
                })?;
                Ok(Some(Self { folder, contents }))
            }
            // The process may have ended while it took them.
            _ => remove_if_present(&folder).map(|()| None),
        }
    }

    /// `epochs` are confirmed.
    pub fn check(&self, epochs: &Epochs) -> Result<(), ObserverError> {
        self.contents.check(epochs).map_err(|reason| {
            at(&self.folder)(format!(
                "{reason}. Run `tributary backup restore-observer` with a backup of the present \
                 history, or delete this folder"
            ))
        })
    }

    /// Replaces the database at `place`.
    pub fn take(self, place: &Path) -> Result<(), ObserverError> {
        remove_if_present(place)?;
        tributary_files::rename(&self.folder.join(DATABASE), place).map_err(at(place))?;
        tracing::info!("the observer begins with the states and blocks from the backup");
        discard(&self.folder)
    }
}

impl Contents {
    fn check(&self, epochs: &Epochs) -> Result<(), String> {
        if !epochs.begun.starts_with(&self.epochs) {
            return Err("the backup is of a restore that the cluster does not have".to_owned());
        }
        self.tips.iter().try_for_each(|tip| epochs.check(tip)).map_err(|lost| lost.to_string())
    }
}

/// The file goes first, so that half a database never counts as complete.
fn discard(folder: &Path) -> Result<(), ObserverError> {
    let path = folder.join(CONTENTS);
    if path.try_exists().map_err(at(&path))? {
        fs::remove_file(&path).map_err(at(&path))?;
        tributary_files::sync_directory(folder).map_err(at(folder))?;
    }
    remove_if_present(folder)
}

fn remove_if_present(folder: &Path) -> Result<(), ObserverError> {
    match fs::remove_dir_all(folder) {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(()),
        removed => removed.map_err(at(folder)),
    }
}
