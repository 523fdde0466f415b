//! Brings into the database what the files of names have gained since the last time.

use std::fs::File;
use std::io::{self, BufRead as _, BufReader, Read as _, Seek as _, Take};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use futures_util::future::BoxFuture;
use tributary_database::names::{FileId, FileProgress, NewName};

use super::old_files::if_present;
use crate::compat::display_names::parse_line;
use crate::stores::name_book::{BATCH_NAMES, NameBook, blocking, pending};

#[derive(Clone, Copy)]
enum Content {
    Customers,
    DisplayNames,
}

/// The lines that a file had when it was opened.
struct Lines {
    reader: Take<BufReader<File>>,
    hasher: blake3::Hasher,
    is_line_complete: bool,
}

impl NameBook {
    /// It can be repeated at any time, and reads only files that have changed.
    pub fn take_over(&self) -> BoxFuture<'_, Result<()>> {
        Box::pin(async move {
            let _turn = self.turn.lock().await;
            let files = [
                (self.files.customers.clone(), Content::Customers),
                (self.files.display_names(), Content::DisplayNames),
            ];
            let mut result = Ok(());
            for (path, content) in files {
                let taken = self.take_file(path.clone(), content).await;
                result = result
                    .and(taken.with_context(|| format!("cannot take over {}", path.display())));
            }
            result.and(self.take_pending().await)
        })
    }

    pub(crate) async fn take_pending(&self) -> Result<()> {
        let [read, written] = [(); 2].map(|()| self.database.folder().to_owned());
        let (names, bytes) = blocking(move || pending::read(&read))
            .await
            .context("cannot read the pending names")?;
        if bytes.is_empty() {
            return Ok(());
        }
        self.database.add_names(self.institution, &names).await?;
        blocking(move || pending::remove(&written, &bytes))
            .await
            .context("cannot remove the pending names")
    }

    async fn take_file(&self, path: PathBuf, content: Content) -> Result<()> {
        let Some((file, id, now)) = blocking(move || open(&path)).await? else { return Ok(()) };
        let (before, bytes) = (self.database.file_progress(id).await?, now.bytes);
        if (before.inode, before.bytes, before.modified) == (now.inode, bytes, now.modified) {
            return Ok(());
        }
        let mut lines = blocking(move || Lines::after(file, &before, bytes)).await?;
        let mut unreadable = 0;
        loop {
            let batch;
            (batch, lines) = blocking(move || Ok((lines.next_batch()?, lines))).await?;
            if batch.is_empty() {
                break;
            }
            unreadable += batch.len() - self.take_batch(id, content, &batch).await?;
        }
        if unreadable > 0 {
            tracing::warn!("{unreadable} damaged lines of a file of names are left out");
        }
        // A last line without its end may still grow, so the next reading begins anew.
        let hash = if lines.is_line_complete {
            lines.hasher.finalize().to_string()
        } else {
            String::new()
        };
        Ok(self.database.set_file_progress(id, &FileProgress { hash, ..now }).await?)
    }

    /// Returns the number of lines that could be read.
    async fn take_batch(&self, file: FileId, content: Content, lines: &[String]) -> Result<usize> {
        match content {
            Content::Customers => {
                let names: Vec<_> =
                    lines.iter().filter_map(|it| it.parse().ok()).map(NewName::customer).collect();
                self.database.add_names(self.institution, &names).await?;
                Ok(names.len())
            }
            Content::DisplayNames => {
                let mut lines: Vec<_> = lines.iter().filter_map(|it| parse_line(it)).collect();
                // A transaction then writes few pages.
                lines.sort_by_cached_key(|it| NewName::customer(it.0).key(self.institution));
                if self.database.take_lines(self.institution, file, &lines).await? {
                    self.database.scrub().await?;
                }
                Ok(lines.len())
            }
        }
    }
}

/// `None` if the file is missing or empty.
fn open(path: &Path) -> io::Result<Option<(File, FileId, FileProgress)>> {
    let Some(file) = if_present(File::open(path))? else { return Ok(None) };
    let facts = file.metadata()?;
    let modified = (facts.mtime(), facts.mtime_nsec());
    let now =
        FileProgress { inode: facts.ino(), bytes: facts.len(), modified, hash: String::new() };
    Ok((now.bytes > 0).then(|| (file, FileId::of(path), now)))
}

impl Lines {
    /// Leaves out the beginning if that is what was read before.
    fn after(file: File, before: &FileProgress, bytes: u64) -> io::Result<Self> {
        let (mut reader, mut hasher) = (BufReader::new(file), blake3::Hasher::new());
        let mut skipped =
            io::copy(&mut reader.by_ref().take(before.bytes.min(bytes)), &mut hasher)?;
        if hasher.finalize().to_string() != before.hash {
            reader.rewind()?;
            hasher.reset();
            skipped = 0;
        }
        Ok(Self { reader: reader.take(bytes - skipped), hasher, is_line_complete: true })
    }

    fn next_batch(&mut self) -> io::Result<Vec<String>> {
        let (mut batch, mut line) = (Vec::new(), Vec::new());
        while batch.len() < BATCH_NAMES && self.reader.read_until(b'\n', &mut line)? > 0 {
            self.hasher.update(&line);
            self.is_line_complete = line.ends_with(b"\n");
            batch.extend(
                String::from_utf8_lossy(&line)
                    .lines()
                    .filter(|it| !it.is_empty())
                    .map(str::to_owned),
            );
            line.clear();
        }
        Ok(batch)
    }
}
