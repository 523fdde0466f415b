//! `display-names.tsv`, in which released programs keep display names. See [`crate::NameBook`].
//!
//! Each line has the account's name, a tab, and the text. An erased display name keeps its line
//! without the text, so that no import brings it back.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, ErrorKind, Write as _};
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _, fchown};
use std::path::Path;

use tributary_client::AccountName;
use tributary_files::PRIVATE_MODE;

pub const FILE: &str = "display-names.tsv";
const LOCK_FILE: &str = "display-names.lock";
/// What a crash of a released program can have left.
const OLD_DRAFT: &str = "display-names.new";
const ROOT: u32 = 0;
const EBADF: i32 = 9;

/// By the name of the account, at the directory's own institution.
pub type DisplayNames = BTreeMap<AccountName, String>;

/// Empty if the directory has none. The texts are users': escape them in HTML.
pub fn read(directory: &Path) -> io::Result<DisplayNames> {
    let mut names = read_with_erased(directory)?;
    names.retain(|_, text| !text.is_empty());
    Ok(names)
}

/// Adds the names of those accounts that never had one.
pub fn add(directory: &Path, new: &mut dyn Iterator<Item = (AccountName, &str)>) -> io::Result<()> {
    let mut new = new.peekable();
    if new.peek().is_none() {
        return Ok(());
    }
    change(directory, |names| {
        for (account, text) in new {
            names.entry(account).or_insert_with(|| text.to_owned());
        }
    })
}

pub fn set(directory: &Path, account: AccountName, text: &str) -> io::Result<()> {
    change(directory, |names| drop(names.insert(account, text.to_owned())))
}

pub fn erase(directory: &Path, account: AccountName) -> io::Result<()> {
    set(directory, account, "")
}

pub(crate) fn read_with_erased(directory: &Path) -> io::Result<DisplayNames> {
    let text = match fs::read_to_string(directory.join(FILE)) {
        Err(error) if error.kind() == ErrorKind::NotFound => String::new(),
        text => text?,
    };
    let entry = |(number, line): (u64, &str)| {
        parse_line(line)
            .ok_or_else(|| io::Error::other(format!("{FILE}, line {number} is damaged")))
    };
    (1..).zip(text.lines()).map(entry).collect()
}

pub(crate) fn parse_line(line: &str) -> Option<(AccountName, String)> {
    let (account, text) = line.split_once('\t').unwrap_or((line, ""));
    Some((account.parse().ok().filter(|_| !text.contains(char::is_control))?, text.to_owned()))
}

/// Replaces the file, so that readers see either all old or all new names.
pub(crate) fn change(directory: &Path, edit: impl FnOnce(&mut DisplayNames)) -> io::Result<()> {
    let _locks = lock(directory)?;
    let mut names = read_with_erased(directory)?;
    edit(&mut names);
    if names.values().any(|text| text.contains(char::is_control)) {
        return Err(io::Error::other("a display name has a control character"));
    }
    let path = directory.join(FILE);
    // They may have a name that is erased now.
    tributary_files::remove_drafts(&path)?;
    match fs::remove_file(directory.join(OLD_DRAFT)) {
        Err(error) if error.kind() == ErrorKind::NotFound => {}
        removed => removed?,
    }
    let mut lines = Vec::new();
    names.iter().try_for_each(|(account, text)| writeln!(lines, "{account}\t{text}"))?;
    tributary_files::replace(&path, lines, PRIVATE_MODE)
}

/// Released programs lock the directory. NFS locks only what is open for writing, so there the file
/// alone is locked.
pub(crate) fn lock(directory: &Path) -> io::Result<[File; 2]> {
    let (file, folder) = (open_lock_file(directory)?, File::open(directory)?);
    file.lock()?;
    match folder.lock() {
        Err(error) if error.raw_os_error() != Some(EBADF) => Err(error),
        _ => Ok([file, folder]),
    }
}

/// If root creates it, it belongs to the owner of the names, or else of the directory.
fn open_lock_file(directory: &Path) -> io::Result<File> {
    let path = directory.join(LOCK_FILE);
    let file = match File::options().write(true).create_new(true).mode(PRIVATE_MODE).open(&path) {
        Err(error) if error.kind() == ErrorKind::AlreadyExists => {
            return File::options().write(true).open(&path);
        }
        created => created?,
    };
    if file.metadata()?.uid() == ROOT {
        let owned = match fs::symlink_metadata(directory.join(FILE)) {
            Err(error) if error.kind() == ErrorKind::NotFound => fs::metadata(directory)?,
            names => names?,
        };
        fchown(&file, Some(owned.uid()), Some(owned.gid()))?;
    }
    Ok(file)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_of_the_first_format_is_read_and_written_alike() {
        let (directory, stored) = (tempfile::tempdir().unwrap(), "ann\tÅnn \"A\"\nbob\t\n");
        let (folder, name) = (directory.path(), |text: &str| text.parse().unwrap());
        fs::write(folder.join(FILE), stored).unwrap();
        assert_eq!(read(folder).unwrap(), [(name("ann"), "Ånn \"A\"".to_owned())].into());
        add(folder, &mut [(name("bob"), "Bob"), (name("cy"), "Cy")].into_iter()).unwrap();
        assert_eq!(fs::read_to_string(folder.join(FILE)).unwrap(), format!("{stored}cy\tCy\n"));
    }

    /// Only root can give a file away. For other users all files are their own before and after.
    #[test]
    fn an_erasure_leaves_no_old_draft_and_no_file_of_another_owner() {
        let directory = tempfile::tempdir().unwrap();
        let path = |name: &str| directory.path().join(name);
        let owner = |name: &str| fs::metadata(path(name)).unwrap().uid();
        for name in [FILE, OLD_DRAFT] {
            fs::write(path(name), "ann\tAnn\n").unwrap();
        }
        if owner(FILE) == ROOT {
            std::os::unix::fs::chown(path(FILE), Some(4_711), None).unwrap();
        }
        let before = owner(FILE);
        erase(directory.path(), "ann".parse().unwrap()).unwrap();
        assert_eq!([FILE, LOCK_FILE].map(owner), [before; 2]);
        assert!(!path(OLD_DRAFT).exists());
    }
}
