//! Moves webhooks from a directory into PostgreSQL, with their progress and their logs.
//!
//! A webhook moves only while no gateway delivers for it. Its folder is hidden from gateways before
//! the database gets it, and is deleted afterwards. So it is never delivered from both, and the next
//! call finishes a move that a crash has interrupted.

use std::path::Path;

use anyhow::{Context as _, Result};
use tributary_database::Database;
use tributary_database::webhooks::DELIVERIES_MAX;
use tributary_files::if_found;

use super::directory::{Directory, Files};
use super::{blocking, copies};

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Moved {
    pub moved: usize,
    /// A gateway delivers for them. They follow when it runs on PostgreSQL.
    pub busy: usize,
}

/// Moves the webhooks of `directory`, and of all directories that `from` has copies of.
pub async fn move_to(from: &Database, to: &Database, directory: &Path) -> Result<Moved> {
    let (copies, mut busy) = (copies::all(from).await?, Vec::new());
    let before = to.webhook_ids().await?;
    for path in copies::directories(&copies, directory)? {
        busy.extend(take_free_ones(to, &path).await?);
    }
    for copy in copies {
        if !busy.contains(&copy.row.id) {
            if copies::has_lost_directory(&copy) {
                to.change_webhooks().await?.create(&copy.row, &[]).await?;
            }
            from.update_webhook_copies(&[], &[copy.row.id]).await?;
        }
    }
    let moved = to.webhook_ids().await?.iter().filter(|it| !before.contains(it)).count();
    Ok(Moved { moved, busy: busy.len() })
}

/// Returns the ids of the others. A webhook that cannot be moved does not hold up the rest.
pub(super) async fn take_free_ones(database: &Database, path: &Path) -> Result<Vec<String>> {
    let directory = Directory::for_move(path);
    let listed = directory.clone();
    let ids = blocking(move || {
        listed.remove_deleted();
        if_found(listed.ids())
    });
    let ids = ids.await.with_context(|| format!("cannot read {}", path.display()))?;
    let (mut busy, mut failure) = (Vec::new(), None);
    for id in ids.unwrap_or_default() {
        match take(database, directory.files(&id)).await {
            Ok(true) => tracing::info!("webhook {id} is now in the database"),
            Ok(false) => busy.push(id),
            Err(error) => failure = Some(error.context(format!("cannot move the webhook {id}"))),
        }
    }
    failure.map_or(Ok(busy), Err)
}

async fn take(database: &Database, files: Files) -> Result<bool> {
    let Some(lock) = blocking(move || files.lock()).await? else { return Ok(false) };
    let change = database.change_webhooks().await?;
    let read = move || {
        lock.begin_move()?;
        Ok((lock.files.stored()?, lock.files.deliveries(DELIVERIES_MAX.into())?, lock))
    };
    let (stored, log, lock) = blocking(read).await?;
    let log = log.iter().map(serde_json::to_string).collect::<Result<Vec<_>, _>>()?;
    change.create(&stored.to_row()?, &log).await?;
    let files = lock.files.clone();
    blocking(move || files.delete()).await?;
    Ok(true)
}
