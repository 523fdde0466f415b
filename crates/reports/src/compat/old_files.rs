//! Changes `customer-names.txt` and `display-names.tsv`, the files of released programs.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, BufRead as _, BufReader, ErrorKind, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

use tributary_client::{AccountClass, AccountId, AccountName, InstitutionId};
use tributary_database::names::{NewName, ProfileKey, erasure_mark};
use tributary_files::PRIVATE_MODE;

use crate::compat::display_names::{self, parse_line};

pub const CUSTOMERS: &str = "customer-names.txt";

#[derive(Clone)]
pub struct OldFiles {
    pub customers: PathBuf,
    /// Of the display names.
    pub directory: PathBuf,
}

impl OldFiles {
    pub fn display_names(&self) -> PathBuf {
        self.directory.join(display_names::FILE)
    }

    pub fn exist(&self) -> bool {
        self.customers.exists() || self.display_names().exists()
    }

    pub fn has_display_name(&self, name: AccountName) -> io::Result<bool> {
        let mut is_found = false;
        each_line(&self.display_names(), |line| {
            is_found |= parse_line(line).is_some_and(|it| it.0 == name && !it.1.is_empty());
        })?;
        Ok(is_found)
    }

    /// The account's name, if a file has something of it to erase.
    pub fn name_of(&self, account: AccountId) -> io::Result<Option<AccountName>> {
        let is_customer = account.class() == AccountClass::User;
        let (mut found, is_own) =
            (None, |name: &AccountName| account.is_named(account.institution(), name));
        each_line(&self.display_names(), |line| {
            let Some((name, text)) = parse_line(line).filter(|it| is_own(&it.0)) else { return };
            if !text.is_empty() || is_customer && !tributary_database::names::is_derived(&name) {
                found = Some(name);
            }
        })?;
        if is_customer && found.is_none() {
            each_line(&self.customers, |line| {
                found = found.or_else(|| line.parse().ok().filter(is_own))
            })?;
        }
        Ok(found)
    }

    /// Adds what the files have never had.
    pub fn add(&self, institution: InstitutionId, mut names: Vec<NewName>) -> io::Result<()> {
        let stored = display_names::read_with_erased(&self.directory)?;
        names.retain(|it| !stored.contains_key(&erasure_mark(it.key(institution))));
        self.add_customers(names.iter().filter(|it| !it.is_merchant).map(|it| it.name).collect())?;
        let new = names.iter().filter(|it| !stored.contains_key(&it.name));
        display_names::add(
            &self.directory,
            &mut new.filter_map(|it| Some((it.name, it.display_name.as_deref()?))),
        )
    }

    /// Puts `lines` in the place of all lines with `name`.
    pub fn erase(
        &self,
        key: ProfileKey,
        name: Option<AccountName>,
        lines: Vec<(AccountName, String)>,
    ) -> io::Result<()> {
        display_names::change(&self.directory, |all| {
            all.retain(|other, _| Some(*other) != name);
            all.extend(lines);
        })?;
        let Some(name) = name.filter(|_| !key.is_merchant() && self.customers.exists()) else {
            return Ok(());
        };
        // The file can be a link to a shared one.
        let (path, mut kept) = (self.customers.canonicalize()?, String::new());
        let _locks = display_names::lock(&self.directory)?;
        each_line(&path, |line| {
            if line != name.as_str() {
                kept.extend([line, "\n"]);
            }
        })?;
        tributary_files::remove_drafts(&path)?;
        tributary_files::replace(&path, kept, PRIVATE_MODE)
    }

    fn add_customers(&self, mut new: BTreeSet<AccountName>) -> io::Result<()> {
        let _locks = display_names::lock(&self.directory)?;
        each_line(&self.customers, |line| {
            if let Ok(known) = line.parse::<AccountName>() {
                new.remove(&known);
            }
        })?;
        let lines: String = new.iter().flat_map(|name| [name.as_str(), "\n"]).collect();
        File::options()
            .append(true)
            .create(true)
            .mode(PRIVATE_MODE)
            .open(&self.customers)?
            .write_all(lines.as_bytes())
    }
}

/// `None` for a file that does not exist.
pub fn if_present<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => {
            Ok(None)
        }
        other => other.map(Some),
    }
}

fn each_line(path: &Path, mut visit: impl FnMut(&str)) -> io::Result<()> {
    let Some(file) = if_present(File::open(path))? else { return Ok(()) };
    for line in BufReader::new(file).split(b'\n') {
        visit(String::from_utf8_lossy(&line?).trim_end_matches('\r'));
    }
    Ok(())
}
