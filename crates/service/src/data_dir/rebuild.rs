//! The files of `tributary node rebuild`. The command leaves a request, and the node sets its own data
//! aside at its next start.
//!
//! They go to `log/aside-TIME` and `database/aside-TIME`, because both directories may be mount points.
//! Every step can be repeated after a crash. Functions fail with [`DataDirError::Io`].

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use tributary_types::TimeMs;

use super::{
    DATABASE, DataDirError, LOG, LOG_FORMAT, LOG_MADE, RETURNING, at, exists, read, replace, sync,
};

/// An older request is ignored: the cluster may no longer be able to spare the node.
pub const REQUEST_LIFE: Duration = Duration::from_secs(120);

const REQUESTED: &str = "rebuild";
const BEGUN: &str = "rebuilding";
const ASIDE: &str = "aside-";
const LOCK: &str = "lock";

pub fn request(data_dir: &Path, now: TimeMs) -> Result<(), DataDirError> {
    replace(&data_dir.join(REQUESTED), &now.get().to_string())
}

/// A rebuild that has begun goes on.
pub fn withdraw(data_dir: &Path) -> Result<(), DataDirError> {
    remove(data_dir, REQUESTED)
}

pub fn is_wanted(data_dir: &Path, now: TimeMs) -> Result<bool, DataDirError> {
    let is_fresh = |time: u64| Duration::from_millis(time.abs_diff(now.get())) < REQUEST_LIFE;
    Ok(time_in(&data_dir.join(REQUESTED))?.is_some_and(is_fresh) || exists(&data_dir.join(BEGUN))?)
}

/// Whether a replica has yet to recover, after a rebuild or a lost disk.
#[must_use]
pub fn is_recovering(data_dir: &Path) -> bool {
    entries(&data_dir.join(RETURNING)).is_ok_and(|marks| !marks.is_empty())
}

/// Begins or continues the requested rebuild. Afterwards only a replacement can be created here.
pub fn set_aside(data_dir: &Path) -> Result<(), DataDirError> {
    let [log, database, begun] = [LOG, DATABASE, BEGUN].map(|name| data_dir.join(name));
    // The database first: an empty log without one would pass for that of a new node.
    let _locks = [lock(&database)?, lock(&log)?];
    if !exists(&begun)? {
        tributary_files::rename(&data_dir.join(REQUESTED), &begun).map_err(at(&begun))?;
    }
    let name = format!("{ASIDE}{}", time_in(&begun)?.unwrap_or_default());
    // Without these two, no release starts from what is left.
    move_entries(&log, &name, |entry| [LOG_MADE, LOG_FORMAT].contains(&entry))?;
    let is_data = |entry: &str| ![LOCK, "lost+found"].contains(&entry) && !entry.starts_with(ASIDE);
    move_entries(&log, &name, is_data)?;
    move_entries(&database, &name, is_data)
}

/// Call it once the replacement is created.
pub fn finish(data_dir: &Path) -> Result<(), DataDirError> {
    withdraw(data_dir)?;
    remove(data_dir, BEGUN)
}

/// The folders with data that were set aside, as far as they can be listed.
#[must_use]
pub fn kept(data_dir: &Path) -> Vec<PathBuf> {
    let within = |folder: PathBuf| {
        let names = entries(&folder).unwrap_or_default().into_iter();
        names.filter(|name| name.starts_with(ASIDE)).map(move |name| folder.join(name))
    };
    [LOG, DATABASE].into_iter().flat_map(|name| within(data_dir.join(name))).collect()
}

/// Takes the lock that an open store holds.
fn lock(folder: &Path) -> Result<File, DataDirError> {
    let path = folder.join(LOCK);
    tributary_files::create_directory(folder).map_err(at(folder))?;
    let file = File::create(&path).map_err(at(&path))?;
    file.try_lock().map_err(io::Error::other).map_err(at(&path))?;
    Ok(file)
}

fn move_entries(folder: &Path, into: &str, is_meant: fn(&str) -> bool) -> Result<(), DataDirError> {
    let aside = folder.join(into);
    tributary_files::create_directory(&aside).map_err(at(&aside))?;
    for name in entries(folder).map_err(at(folder))?.into_iter().filter(|it| is_meant(it)) {
        let mut target = aside.join(&name);
        // An interrupted attempt may have created the replacement already.
        if exists(&target)? {
            target.set_extension("later");
        }
        fs::rename(folder.join(name), &target).map_err(at(&target))?;
    }
    sync(&aside)?;
    sync(folder)
}

fn entries(folder: &Path) -> io::Result<Vec<String>> {
    folder.read_dir()?.map(|it| Ok(it?.file_name().to_string_lossy().into_owned())).collect()
}

fn time_in(file: &Path) -> Result<Option<u64>, DataDirError> {
    Ok(read(file)?.and_then(|text| text.parse().ok()))
}

fn remove(data_dir: &Path, name: &str) -> Result<(), DataDirError> {
    let file = data_dir.join(name);
    match fs::remove_file(&file) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(at(&file)(error)),
        _ => sync(data_dir),
    }
}

#[cfg(test)]
mod tests {
    use super::super::{Origin, check, create, record_generation};
    use super::*;

    #[test]
    fn an_interrupted_rebuild_keeps_the_old_data_and_ends_as_a_replacement() {
        let folder = tempfile::tempdir().unwrap();
        let (data, now, late) = (folder.path(), TimeMs::new(7), TimeMs::new(200_000));
        create(data, Origin::New, []).unwrap();
        record_generation(data, 5).unwrap();
        request(data, now).unwrap();
        assert!(is_wanted(data, now).unwrap() && !is_wanted(data, late).unwrap());
        let running = lock(&data.join(LOG)).unwrap();
        assert!(set_aside(data).is_err() && check(data).is_ok());
        drop(running);
        set_aside(data).unwrap();
        for _ in 0..2 {
            assert!(is_wanted(data, late).unwrap());
            set_aside(data).unwrap();
            assert!(check(data).is_err() && create(data, Origin::New, []).is_err());
            create(data, Origin::Replacement, []).unwrap();
            record_generation(data, 9).unwrap();
        }
        finish(data).unwrap();
        assert!(is_recovering(data) && !is_wanted(data, now).unwrap());
        assert_eq!(kept(data), ["log/aside-7", "database/aside-7"].map(|it| data.join(it)));
        assert_eq!(fs::read(data.join("log/aside-7/generation")).unwrap(), b"5\n");
    }
}
