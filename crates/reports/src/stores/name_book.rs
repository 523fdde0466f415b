//! The names of accounts, as command line, import, gateway and pages share them.
//!
//! The database has them. Two kinds of files lead into it:
//!
//! - `compat::old_files` are those of released programs. `compat::take_over` follows their changes.
//!   Gateways with a SQLite database each can share them, so they are kept up to date until
//!   there is PostgreSQL.
//! - `pending` has the names of accounts that were opened while the database did not take them.

pub(crate) mod pending;

use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use anyhow::Context as _;
use futures_util::future::BoxFuture;
use tokio::sync::{Mutex, OnceCell};
use tributary_client::{AccountClass, AccountId, AccountName, InstitutionId};
use tributary_database::names::{
    Change, Erasure, FileId, Filter, NewName, Profile, ProfileKey, ProfilePage, Profiles,
    erasure_mark, is_derived,
};
use tributary_database::{Database, Result};
use tributary_service::runtime::spawn_blocking;

use crate::compat::old_files;
use crate::compat::old_files::OldFiles;

/// The names that are in memory at once, while a file or an import is gone through.
pub(crate) const BATCH_NAMES: usize = 100_000;

#[derive(Clone)]
pub struct NameBook {
    pub(crate) database: Database,
    pub(crate) institution: InstitutionId,
    pub(crate) files: OldFiles,
    /// Held while the old files are read or changed.
    pub(crate) turn: Arc<Mutex<()>>,
    /// Set once reads need not look at the files first.
    taken_over: Arc<OnceCell<()>>,
}

impl NameBook {
    /// For a command. Its first read takes over the files in `directory`.
    pub fn new(database: Database, institution: InstitutionId, directory: PathBuf) -> Self {
        let files = OldFiles { customers: directory.join(old_files::CUSTOMERS), directory };
        Self { database, institution, files, turn: Arc::default(), taken_over: Arc::default() }
    }

    /// For a gateway, which calls [`NameBook::take_over`] in the background. Its settings can name
    /// the file of the customers and the directory of the display names.
    pub fn of_gateway(
        database: Database,
        institution: InstitutionId,
        customers: Option<PathBuf>,
        display_names: Option<PathBuf>,
    ) -> Self {
        let directory = database.directory().to_owned();
        let mut book = Self::new(database, institution, directory);
        book.files.customers = customers.unwrap_or(book.files.customers);
        book.files.directory = display_names.unwrap_or(book.files.directory);
        Self { taken_over: Arc::new(OnceCell::new_with(Some(()))), ..book }
    }

    pub async fn of_accounts(&self, accounts: &[AccountId]) -> Result<Profiles> {
        if self.is_empty().await? {
            return Ok(Profiles::default());
        }
        self.database.profiles(accounts).await
    }

    pub async fn search(
        &self,
        class: AccountClass,
        filter: &Filter,
        after: Option<ProfileKey>,
        limit: usize,
    ) -> Result<ProfilePage> {
        if self.is_empty().await? {
            return Ok(ProfilePage::default());
        }
        self.database.search_profiles(class, filter, after, limit).await
    }

    /// Stores the names of an opening or import, also while the database is down.
    pub async fn remember(&self, names: Vec<NewName>) -> anyhow::Result<()> {
        let (shared, stored) = match self.add(&names).await {
            Ok(shared) => (shared, Ok(())),
            Err(error) => {
                tracing::warn!("new names wait in a file: {error}");
                (names.clone(), self.remember_later(names).await)
            }
        };
        if self.shares_files() {
            let (files, institution) = (self.files.clone(), self.institution);
            blocking(move || files.add(institution, shared))
                .await
                .context("cannot write the files of names")?;
            // Only then does an older program's next change of these lines count as a change.
            if let Err(error) = self.take_over().await {
                tracing::debug!("the files of names are taken over later: {error:#}");
            }
        }
        stored
    }

    /// Keeps names in a file until the next [`NameBook::take_over`].
    pub async fn remember_later(&self, names: Vec<NewName>) -> anyhow::Result<()> {
        self.database.create_folder()?;
        let folder = self.database.folder().to_owned();
        blocking(move || pending::append(&folder, &names))
            .await
            .context("cannot keep new names in a file")
    }

    /// `name` is the account's, if the caller knows it.
    pub async fn change(
        &self,
        account: AccountId,
        name: Option<AccountName>,
        change: Change,
    ) -> anyhow::Result<Profile> {
        self.prepare().await?;
        let _turn = self.turn.lock().await;
        let (display_name, removes_text) = (change.display_name.clone(), change.removes_text());
        let profile = self.database.change_profile(account, name, change).await?;
        if removes_text {
            self.database.scrub().await?;
        }
        match profile.name.zip(display_name) {
            Some((name, None)) => self.blank_line(name).await?,
            Some((name, Some(text))) if self.shares_files() => {
                let (files, line) = (self.files.clone(), (name, text.clone()));
                match blocking(move || {
                    crate::compat::display_names::set(&files.directory, name, &text)
                })
                .await
                {
                    Ok(()) => self.note(&[line]).await?,
                    Err(error) => {
                        tracing::warn!("only the database has a new display name: {error}")
                    }
                }
            }
            _ => {}
        }
        Ok(profile)
    }

    /// Of the customer and the merchant of this name. Returns whether there was one.
    pub async fn erase_display_name(&self, name: AccountName) -> anyhow::Result<bool> {
        let ids = self.namesakes(&name);
        let (stored, files) = (self.of_accounts(&ids).await?, self.files.clone());
        let has_text = |it: &Profile| it.display_name.is_some() || it.name_text.is_some();
        if !ids.iter().any(|id| stored.get(*id).is_some_and(has_text))
            && !blocking(move || files.has_display_name(name)).await?
        {
            return Ok(false);
        }
        let _turn = self.turn.lock().await;
        for id in ids {
            self.database.erase_profile(ProfileKey::of(id), Erasure::DisplayName).await?;
        }
        self.database.scrub().await?;
        self.blank_line(name).await?;
        Ok(true)
    }

    /// Erases all texts of an account. An error that is not the database's means that only a
    /// file still has them.
    pub async fn erase(&self, account: AccountId) -> anyhow::Result<()> {
        let (_turn, key) = (self.turn.lock().await, ProfileKey::of(account));
        self.database.erase_profile(key, Erasure::All).await?;
        let (old, pending) = (self.erase_in_old_files(account).await, self.take_pending().await);
        self.database.scrub().await?;
        old.and(pending)
    }

    async fn erase_in_old_files(&self, account: AccountId) -> anyhow::Result<()> {
        let (files, key) = (self.files.clone(), ProfileKey::of(account));
        let name = blocking(move || files.name_of(account)).await.context(FILES_KEEP)?;
        if name.is_none() && !self.shares_files() {
            return Ok(());
        }
        // An empty line keeps an older import from adding the text again.
        let kept = name.filter(|it| key.is_merchant() || is_derived(it));
        let lines: Vec<_> =
            kept.into_iter().chain([erasure_mark(key)]).map(|it| (it, String::new())).collect();
        let (files, written) = (self.files.clone(), lines.clone());
        match blocking(move || files.erase(key, name, written)).await {
            Ok(()) => self.note(&lines).await?,
            Err(error) if name.is_some() => return Err(error).context(FILES_KEEP),
            Err(error) => {
                tracing::warn!("the shared files of names do not tell of an erasure: {error}")
            }
        }
        Ok(())
    }

    /// Returns what the old files may get: nothing that is erased.
    fn add<'a>(&'a self, names: &'a [NewName]) -> BoxFuture<'a, Result<Vec<NewName>>> {
        Box::pin(async move {
            self.prepare().await?;
            self.database.add_names(self.institution, names).await?;
            let mut shared = Vec::new();
            if !self.shares_files() {
                return Ok(shared);
            }
            for batch in names.chunks(BATCH_NAMES) {
                let ids: Vec<_> = batch.iter().map(|it| it.key(self.institution).as_id()).collect();
                let stored = self.database.profiles(&ids).await?;
                shared.extend(batch.iter().zip(ids).filter_map(|(new, id)| {
                    let profile = stored.get(id)?;
                    let display_name = profile.display_name.clone();
                    Some(NewName {
                        is_merchant: new.is_merchant,
                        name: profile.name?,
                        display_name,
                    })
                }));
            }
            Ok(shared)
        })
    }

    async fn blank_line(&self, name: AccountName) -> anyhow::Result<()> {
        let (read, written) = (self.files.clone(), self.files.clone());
        let has_text = blocking(move || read.has_display_name(name)).await.context(FILES_KEEP)?;
        if has_text || self.shares_files() {
            match blocking(move || crate::compat::display_names::erase(&written.directory, name))
                .await
            {
                Ok(()) => self.note(&[(name, String::new())]).await?,
                Err(error) if has_text => return Err(error).context(FILES_KEEP),
                Err(error) => {
                    tracing::warn!("the shared files of names do not tell of an erasure: {error}")
                }
            }
        }
        Ok(())
    }

    async fn note(&self, lines: &[(AccountName, String)]) -> Result<()> {
        self.database
            .note_lines(self.institution, FileId::of(&self.files.display_names()), lines)
            .await
    }

    /// A command that only reads creates no database, unless there are files to take over.
    async fn is_empty(&self) -> Result<bool> {
        self.prepare().await?;
        Ok(self.database.is_absent() && !self.database.is_down())
    }

    /// A file that cannot be read does not hide the names that the database has.
    async fn prepare(&self) -> Result<()> {
        let first = self.taken_over.get_or_try_init(|| async {
            match self
                .take_over()
                .await
                .map_err(anyhow::Error::downcast::<tributary_database::Error>)
            {
                Err(Ok(of_database)) => return Err(of_database),
                Err(Err(of_file)) => tracing::warn!("names may be missing: {of_file:#}"),
                Ok(()) => {}
            }
            Ok(())
        });
        first.await.copied()
    }

    fn shares_files(&self) -> bool {
        !self.database.is_postgres() && self.files.exist()
    }

    /// The ids under which the customer and the merchant of this name have their profiles.
    pub fn namesakes(&self, name: &AccountName) -> [AccountId; 2] {
        [AccountClass::User, AccountClass::Hf]
            .map(|class| ProfileKey::named(class, self.institution, name).as_id())
    }
}

const FILES_KEEP: &str = "it is erased in the database, but not in the old files of names";

pub(crate) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    spawn_blocking(work).await.map_err(io::Error::other)?
}
