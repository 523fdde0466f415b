//! The local folder: private files that belong to the gateway's user, even if root creates them.

use std::fs::{DirBuilder, File, TryLockError};
use std::io::ErrorKind;
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _, OpenOptionsExt as _, lchown};
use std::path::Path;

use tributary_files::{PRIVATE_MODE, sync_directory};

use crate::error::{Result, at};
use crate::location::Location;

/// Shared by the processes that use SQLite. A move needs it alone.
pub(crate) const USE_LOCK: &str = "use.lock";
/// sqlx has no lock for the migration of SQLite.
pub(crate) const MIGRATION_LOCK: &str = "migration.lock";

const FOLDER_MODE: u32 = 0o700;
/// On a deployed machine, it belongs to the gateway's user.
const FRONT_END_KEY: &str = "front-end.key.pem";
/// The types of statfs(2) for NFS, SMB, CIFS, SMB2, Ceph, AFS, Lustre, GFS2 and OCFS2.
const SHARED_FILE_SYSTEMS: [i128; 9] = [
    0x6969,
    0x517b,
    0xff53_4d42,
    0xfe53_4d42,
    0x00c3_6400,
    0x5346_414f,
    0x0bd0_0bd0,
    0x0116_1970,
    0x7461_636f,
];

pub(crate) fn create(location: &Location) -> Result<()> {
    let folder = &location.folder;
    match DirBuilder::new().mode(FOLDER_MODE).create(folder) {
        Err(_) if folder.is_dir() => return Ok(()),
        created => created.map_err(at(folder))?,
    }
    let (parent, key) = (folder.join(".."), location.directory.join(FRONT_END_KEY));
    let has_user = key.metadata().is_ok_and(|it| it.uid() != 0);
    give(folder, if has_user { &key } else { &parent })?;
    sync_directory(&parent).map_err(at(folder))
}

/// If this process is root's, `path` gets the owner of `model`.
pub(crate) fn give(path: &Path, model: &Path) -> Result<()> {
    if !rustix::process::geteuid().is_root() {
        return Ok(());
    }
    let owner = model.metadata().map_err(at(model))?;
    lchown(path, Some(owner.uid()), Some(owner.gid())).map_err(at(path))
}

/// An existing file is not opened, because closing it would end SQLite's locks in this process.
pub(crate) fn create_file(path: &Path, folder: &Path) -> Result<()> {
    match File::options().write(true).create_new(true).mode(PRIVATE_MODE).open(path) {
        Err(error) if error.kind() == ErrorKind::AlreadyExists => return Ok(()),
        created => drop(created.map_err(at(path))?),
    }
    give(path, folder)?;
    sync_directory(folder).map_err(at(folder))
}

/// `None` if another holder is in the way. The lock ends when the file is dropped.
pub(crate) fn lock(
    location: &Location,
    name: &str,
    take: fn(&File) -> Result<(), TryLockError>,
) -> Result<Option<File>> {
    let path = location.folder.join(name);
    create(location)?;
    create_file(&path, &location.folder)?;
    let file = File::options().read(true).write(true).open(&path).map_err(at(&path))?;
    match take(&file) {
        Ok(()) => Ok(Some(file)),
        Err(TryLockError::WouldBlock) => Ok(None),
        Err(TryLockError::Error(error)) => Err(at(&path)(error)),
    }
}

/// SQLite's processes share memory, so two machines would damage the file.
pub(crate) fn check_local(folder: &Path) -> Result<()> {
    let kind = rustix::fs::statfs(folder).map_err(at(folder))?.f_type;
    if SHARED_FILE_SYSTEMS.contains(&i128::from(kind)) {
        return Err(at(folder)(
            "SQLite needs a local disk. Set `folder` in database.toml, or go to PostgreSQL by \
             `tributary database move`",
        ));
    }
    Ok(())
}
