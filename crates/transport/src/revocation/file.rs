//! Keeps the revocations of a process in a file: a checksum, then the list.

use std::convert::Infallible;
use std::path::{Path, PathBuf};
use std::{fs, io};

use thiserror::Error;
use tokio::task::spawn_blocking;
use tributary_types::codec::{Encode as _, decode_exact};

use super::set::Revocations;
use super::signed::RevocationList;
use crate::limits::REVOCATIONS_SAVE_PAUSE;

#[derive(Debug, Error)]
pub enum RevocationFileError {
    #[error("cannot read {}: {source}", path.display())]
    Unreadable { path: PathBuf, source: io::Error },
    #[error("{} is damaged ({reason}): delete it, other nodes have its content", path.display())]
    Damaged { path: PathBuf, reason: String },
}

#[derive(Debug)]
pub struct RevocationFile {
    path: PathBuf,
    revocations: Revocations,
}

impl RevocationFile {
    /// Adds the content of the file, if it exists. Call it before the process connects or listens.
    ///
    /// # Errors
    /// [`RevocationFileError`], one sentence.
    pub fn open(path: PathBuf, revocations: &Revocations) -> Result<Self, RevocationFileError> {
        match fs::read(&path).map(|bytes| revocations.add(decode(&bytes)?)) {
            Ok(Ok(())) => {}
            Ok(Err(reason)) => return Err(RevocationFileError::Damaged { path, reason }),
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(source) => return Err(RevocationFileError::Unreadable { path, source }),
        }
        revocations.set_saved(revocations.read(|state| state.entries.len()));
        Ok(Self { path, revocations: revocations.clone() })
    }

    /// Saves every new revocation, until it is dropped. One that cannot be saved is in force all
    /// the same, but is not confirmed.
    pub async fn run(self) -> Infallible {
        loop {
            self.revocations.wait_for(|state| state.saved != Some(state.entries.len())).await;
            let list = RevocationList(self.revocations.read(|state| state.entries.clone()));
            let (path, count) = (self.path.clone(), list.0.len());
            let saved = spawn_blocking(move || save(&path, &encode(&list))).await;
            match saved.unwrap_or_else(|error| Err(error.into())) {
                Ok(()) => {
                    tracing::info!(count, "revoked certificates are saved");
                    self.revocations.set_saved(count);
                }
                Err(error) => {
                    tracing::error!("cannot write {}: {error}", self.path.display());
                    tokio::time::sleep(REVOCATIONS_SAVE_PAUSE).await;
                }
            }
        }
    }
}

impl Revocations {
    /// What a [`RevocationFile`] with these revocations contains.
    #[must_use]
    pub fn to_file(&self) -> Vec<u8> {
        encode(&RevocationList(self.read(|state| state.entries.clone())))
    }
}

fn encode(list: &RevocationList) -> Vec<u8> {
    let list = list.to_bytes();
    [blake3::hash(&list).as_bytes(), &list[..]].concat()
}

fn decode(bytes: &[u8]) -> Result<RevocationList, String> {
    match bytes.split_first_chunk::<{ blake3::OUT_LEN }>() {
        Some((checksum, list)) if blake3::hash(list) == *checksum => {
            decode_exact(list).map_err(|error| error.to_string())
        }
        _ => Err("wrong checksum".to_owned()),
    }
}

fn save(path: &Path, content: &[u8]) -> io::Result<()> {
    tributary_files::replace(path, content, tributary_files::PUBLIC_MODE)
}
