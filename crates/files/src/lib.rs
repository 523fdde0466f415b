//! Layer 0: writes files so that a crash leaves their old or their new content.
//!
//! The content goes to a draft beside the file. The draft is synced and renamed, and then the
//! directory is synced. So a change is durable when its function returns, and readers never see a
//! part of it. Each draft has a name of its own, so writers of one file do not mix their content.

// Files have the owners and modes of UNIX.
#[cfg(not(unix))]
compile_error!("Tributary needs Linux. Use a Linux container, a virtual machine or WSL 2.");

use std::ffi::OsString;
use std::fs::{self, File, Permissions};
use std::io::{self, Write as _};
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, fchown};
use std::path::Path;

use tempfile::NamedTempFile;

/// For a file that other users must read, such as the user of a service.
pub const PUBLIC_MODE: u32 = 0o644;
/// For secrets and personal data.
pub const PRIVATE_MODE: u32 = 0o600;

const ROOT: u32 = 0;
const DRAFT_SUFFIX: &str = ".draft";
const DRAFT_RANDOM_CHARACTERS: usize = 6;

/// Creates or replaces a file. It gets exactly `mode`, whatever the umask. If root replaces the file
/// of another user, such as a service's, it stays that user's.
///
/// # Errors
/// If it cannot be written. It then has its old or its new content.
pub fn replace(path: &Path, content: impl AsRef<[u8]>, mode: u32) -> io::Result<()> {
    draft(path, content.as_ref(), mode)?.persist(path)?;
    sync_parent(path)
}

/// As [`replace`], for a file that must never be overwritten.
///
/// # Errors
/// [`io::ErrorKind::AlreadyExists`] if there is such a file.
pub fn create(path: &Path, content: impl AsRef<[u8]>, mode: u32) -> io::Result<()> {
    draft(path, content.as_ref(), mode)?.persist_noclobber(path)?;
    sync_parent(path)
}

/// Gives a file or directory its final name. Its content must be durable already.
///
/// # Errors
/// As [`fs::rename`], or if a directory cannot be synced.
pub fn rename(from: &Path, to: &Path) -> io::Result<()> {
    fs::rename(from, to)?;
    sync_parent(to)?;
    if parent(from) == parent(to) { Ok(()) } else { sync_parent(from) }
}

/// Creates a directory, and makes its name and those of new parent directories durable.
///
/// # Errors
/// If it cannot be created, or a file has its name.
pub fn create_directory(path: &Path) -> io::Result<()> {
    let missing: Vec<_> = path.ancestors().take_while(|above| !above.is_dir()).collect();
    if path.exists() && !missing.is_empty() {
        return Err(io::ErrorKind::NotADirectory.into());
    }
    fs::create_dir_all(path)?;
    missing.into_iter().try_for_each(sync_parent)
}

/// Makes the file names in a directory durable. The empty path is the current directory.
///
/// # Errors
/// If it cannot be opened or synced.
pub fn sync_directory(path: &Path) -> io::Result<()> {
    File::open(or_current(path))?.sync_all()
}

/// Makes a directory and everything in it durable, before it gets its name by [`rename`].
///
/// # Errors
/// If a part cannot be read or synced.
pub fn sync_tree(directory: &Path) -> io::Result<()> {
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        match entry.file_type()? {
            kind if kind.is_dir() => sync_tree(&entry.path())?,
            kind if kind.is_file() => File::open(entry.path())?.sync_all()?,
            _ => {}
        }
    }
    sync_directory(directory)
}

/// Removes the drafts of a file that crashes have left. The caller must keep other writers out.
///
/// # Errors
/// If the directory cannot be read or a draft cannot be removed.
pub fn remove_drafts(path: &Path) -> io::Result<()> {
    let prefix = draft_prefix(path);
    for entry in fs::read_dir(parent(path))? {
        let entry = entry?;
        let name = entry.file_name();
        let rest = name.as_encoded_bytes().strip_prefix(prefix.as_encoded_bytes());
        let random = rest.and_then(|rest| rest.strip_suffix(DRAFT_SUFFIX.as_bytes()));
        if random.is_some_and(|it| it.len() == DRAFT_RANDOM_CHARACTERS) {
            fs::remove_file(entry.path())?;
        }
    }
    Ok(())
}

/// Turns the error of a missing file or directory into `None`.
///
/// # Errors
/// Any other error of `result`.
pub fn if_found<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        result => result.map(Some),
    }
}

/// The draft is removed when it is dropped. Until its content is complete, only its owner reads it.
fn draft(path: &Path, content: &[u8], mode: u32) -> io::Result<NamedTempFile> {
    let mut draft = tempfile::Builder::new()
        .prefix(&draft_prefix(path))
        .rand_bytes(DRAFT_RANDOM_CHARACTERS)
        .suffix(DRAFT_SUFFIX)
        .tempfile_in(parent(path))?;
    draft.as_file_mut().write_all(content)?;
    if draft.as_file().metadata()?.uid() == ROOT {
        match fs::symlink_metadata(path) {
            Ok(old) => fchown(draft.as_file(), Some(old.uid()), Some(old.gid()))?,
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => return Err(error),
        }
    }
    draft.as_file().set_permissions(Permissions::from_mode(mode))?;
    draft.as_file().sync_all()?;
    Ok(draft)
}

fn draft_prefix(path: &Path) -> OsString {
    let mut prefix = OsString::from(".");
    prefix.extend([path.file_name().unwrap_or_default(), ".".as_ref()]);
    prefix
}

fn sync_parent(path: &Path) -> io::Result<()> {
    sync_directory(parent(path))
}

fn parent(path: &Path) -> &Path {
    or_current(path.parent().unwrap_or(path))
}

fn or_current(path: &Path) -> &Path {
    if path.as_os_str().is_empty() { Path::new(".") } else { path }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(directory: &Path) -> Vec<String> {
        let entries = fs::read_dir(directory).unwrap();
        let mut names: Vec<_> =
            entries.map(|it| it.unwrap().file_name().into_string().unwrap()).collect();
        names.sort();
        names
    }

    #[test]
    fn a_replaced_file_has_the_new_content_and_mode_and_no_draft_stays() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("key.pem");
        for (content, mode) in [("a longer first text", PUBLIC_MODE), ("secret", PRIVATE_MODE)] {
            replace(&path, content, mode).unwrap();
            assert_eq!(fs::read_to_string(&path).unwrap(), content);
            assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o777, mode);
        }
        assert_eq!(names(directory.path()), ["key.pem"]);
    }

    /// Only root can give a file away. For other users the file is their own before and after.
    #[test]
    fn a_replaced_file_keeps_its_owner() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("names");
        let owner = || fs::metadata(&path).map(|it| (it.uid(), it.gid())).unwrap();
        replace(&path, "old", PRIVATE_MODE).unwrap();
        if owner().0 == ROOT {
            std::os::unix::fs::chown(&path, Some(4_711), Some(4_712)).unwrap();
        }
        let before = owner();
        replace(&path, "new", PRIVATE_MODE).unwrap();
        assert_eq!(owner(), before);
    }

    #[test]
    fn create_never_overwrites() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("key");
        create(&path, "first", PRIVATE_MODE).unwrap();
        let error = create(&path, "second", PRIVATE_MODE).unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::AlreadyExists);
        assert_eq!(fs::read_to_string(&path).unwrap(), "first");
        assert_eq!(names(directory.path()), ["key"]);
    }

    #[test]
    fn writers_of_one_file_do_not_mix_their_content() {
        let directory = tempfile::tempdir().unwrap();
        let path = &directory.path().join("file");
        let contents = [vec![1; 100_000], vec![2; 10]];
        std::thread::scope(|scope| {
            for content in &contents {
                scope.spawn(|| {
                    for _ in 0..20 {
                        replace(path, content.as_slice(), PUBLIC_MODE).unwrap();
                        assert!(contents.contains(&fs::read(path).unwrap()));
                    }
                });
            }
        });
    }

    #[test]
    fn only_the_drafts_of_the_named_file_are_removed() {
        let directory = tempfile::tempdir().unwrap();
        let [own, other] = ["names", "names.tsv"].map(|it| directory.path().join(it));
        replace(&own, "kept", PRIVATE_MODE).unwrap();
        let [own_draft, other_draft] =
            [&own, &other].map(|it| draft(it, b"left", PRIVATE_MODE).unwrap().keep().unwrap().1);
        remove_drafts(&own).unwrap();
        assert_eq!([own, own_draft, other_draft].map(|it| it.exists()), [true, false, true]);
    }

    #[test]
    fn a_file_in_the_place_of_a_directory_is_named_as_such() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("a/b");
        create_directory(&path).unwrap();
        replace(&path.join("c"), "", PUBLIC_MODE).unwrap();
        let error = create_directory(&path.join("c")).unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::NotADirectory);
    }
}
