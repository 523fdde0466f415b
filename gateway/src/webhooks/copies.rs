//! Keeps SQLite's copy of the webhooks, and rebuilds a lost directory from it.
//!
//! A marker file tells a directory whose webhooks were deleted from a new one that replaces a lost one.

use std::io;
use std::path::{Path, PathBuf};
use std::time::Instant;

use anyhow::{Context as _, Result};
use tributary_database::Database;
use tributary_database::webhooks::{WebhookCopy, WebhookRow};
use tributary_service::runtime::spawn_blocking;

use super::directory::Directory;
use super::model::Stored;
use crate::limits::WAIT_DEFAULT;

const MARKER: &str = "copied-to-database";

pub async fn update(database: &Database, directory: &Directory) -> Result<()> {
    // SQLite has these only if it is the backup of a PostgreSQL.
    for row in database.webhooks(None).await? {
        let (directory, id) = (directory.clone(), row.id.clone());
        spawn_blocking(move || restore(&directory, &row)).await??;
        database.delete_webhook(&id).await?;
    }
    let (copies, directory) = (database.webhook_copies().await?, directory.clone());
    let (new, gone) = spawn_blocking(move || compare(&directory, copies)).await??;
    Ok(database.update_webhook_copies(&new, &gone).await?)
}

/// It creates no database.
pub async fn all(database: &Database) -> Result<Vec<WebhookCopy>> {
    Ok(if database.is_absent() { Vec::new() } else { database.webhook_copies().await? })
}

/// `usual`, and the directories of the copies, as far as they exist.
pub fn directories(copies: &[WebhookCopy], usual: &Path) -> Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    for path in copies.iter().map(|it| Path::new(&it.directory)).chain([usual]) {
        match path.canonicalize() {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            full => found.push(full.with_context(|| format!("cannot read {}", path.display()))?),
        }
    }
    found.sort();
    found.dedup();
    Ok(found)
}

/// Whether the copy is all that is left of its webhook.
pub fn has_lost_directory(copy: &WebhookCopy) -> bool {
    is_unmarked(Path::new(&copy.directory))
}

fn is_unmarked(directory: &Path) -> bool {
    matches!(directory.join(MARKER).try_exists(), Ok(false))
}

/// The copies to write, and the ids of those to delete.
fn compare(
    directory: &Directory,
    mut copies: Vec<WebhookCopy>,
) -> Result<(Vec<WebhookCopy>, Vec<String>)> {
    let path = directory.path.to_str().context("the directory's name is not UTF-8")?;
    // A gateway with another directory can use the same database.
    copies.retain(|it| it.directory == path || has_lost_directory(it));
    if is_unmarked(&directory.path) {
        copies.iter().try_for_each(|it| restore(directory, &it.row))?;
        tributary_files::replace(&directory.path.join(MARKER), "", tributary_files::PRIVATE_MODE)?;
    }
    let mut new = Vec::new();
    for stored in directory.read(None)? {
        let copy = WebhookCopy { row: stored.to_row()?, directory: path.to_owned() };
        if !copies.contains(&copy) {
            new.push(copy);
        }
    }
    copies.retain(|it| it.directory == path && !directory.files(&it.row.id).exists());
    Ok((new, copies.into_iter().map(|it| it.row.id).collect()))
}

fn restore(directory: &Directory, row: &WebhookRow) -> Result<()> {
    let lock = directory.lock_changes(Instant::now() + WAIT_DEFAULT)?;
    let _lock = lock.context("the directory is locked")?;
    if !Directory::for_move(&directory.path).ids()?.contains(&row.id) {
        tracing::warn!("webhook {} goes on from its copy in the database", row.id);
        directory.create(&Stored::from_row(row)?)?;
    }
    Ok(())
}
