//! Keeps what a process trusts in a file: a checksum, the revocations, and under a charter the proof of
//! its trust list. So the process starts with them while no chain answers.

use std::convert::Infallible;
use std::path::{Path, PathBuf};
use std::{fs, io};

use thiserror::Error;
use tokio::task::spawn_blocking;
use tributary_types::codec::{Decode as _, Encode as _, Reader};

use super::revocation::RevocationList;
use super::state::{State, Trust};
use crate::limits::REVOCATIONS_SAVE_PAUSE;

#[derive(Debug, Error)]
pub enum RevocationFileError {
    #[error("cannot read {}: {source}", path.display())]
    Unreadable { path: PathBuf, source: io::Error },
    #[error("{file} is damaged ({reason}), but other nodes have its content: run `{cure}`", file = path.display(), cure = RevocationFile::set_aside_command(path))]
    Damaged { path: PathBuf, reason: String },
}

#[derive(Debug)]
pub struct RevocationFile {
    path: PathBuf,
    trust: Trust,
    /// How many changes are in the file.
    saved: u64,
}

impl RevocationFile {
    /// For a node, which confirms only the revocations that are on its disk. Adds the content of the
    /// file, if it exists. Call it after [`Trust::follow`], and before the process connects or listens.
    ///
    /// # Errors
    /// [`RevocationFileError`], one sentence.
    pub fn open(path: PathBuf, trust: &Trust) -> Result<Self, RevocationFileError> {
        let file = Self::open_for_charter(path, trust)?;
        trust.0.send_modify(|state| state.saved = Some(file.saved));
        Ok(file)
    }

    /// The same for a router or relay, which writes nothing until there is a charter.
    ///
    /// # Errors
    /// [`RevocationFileError`], one sentence.
    pub fn open_for_charter(path: PathBuf, trust: &Trust) -> Result<Self, RevocationFileError> {
        match fs::read(&path).map(|bytes| load(&bytes, trust)) {
            Ok(Ok(())) => {}
            Ok(Err(reason)) => return Err(RevocationFileError::Damaged { path, reason }),
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(source) => return Err(RevocationFileError::Unreadable { path, source }),
        }
        Ok(Self { path, trust: trust.clone(), saved: trust.read(|state| state.changes) })
    }

    /// The shell line that takes a damaged file out of the way, from any working directory.
    #[must_use]
    pub fn set_aside_command(path: &Path) -> String {
        let path = path.canonicalize().as_deref().unwrap_or(path).display().to_string();
        let file: String = shlex::try_quote(&path).map_or_else(|_| format!("{path:?}"), Into::into);
        format!("mv {file} {file}.damaged")
    }

    /// Saves every change, until it is dropped. One that cannot be saved is in force all the same.
    pub async fn run(mut self) -> Infallible {
        loop {
            let is_kept = |state: &State| state.saved.is_some() || state.proved.is_some();
            self.trust.wait_for(|state| is_kept(state) && state.changes != self.saved).await;
            let (content, changes, count, version) =
                self.trust.read(|it| (encode(it), it.changes, it.entries.len(), it.version()));
            let path = self.path.clone();
            let saved = spawn_blocking(move || save(&path, &content)).await;
            match saved.unwrap_or_else(|error| Err(error.into())) {
                Ok(()) => {
                    match version.map(|it| it.serial) {
                        Some(serial) => {
                            tracing::info!(serial, revoked = count, "the trust list is saved")
                        }
                        None => tracing::info!(count, "revoked certificates are saved"),
                    }
                    self.saved = changes;
                    self.trust.0.send_modify(|state| state.saved = state.saved.and(Some(changes)));
                }
                Err(error) => {
                    tracing::error!("cannot write {}: {error}", self.path.display());
                    tokio::time::sleep(REVOCATIONS_SAVE_PAUSE).await;
                }
            }
        }
    }
}

impl Trust {
    /// What its [`RevocationFile`] contains.
    #[must_use]
    pub fn to_file(&self) -> Vec<u8> {
        self.read(encode)
    }

    /// A [`RevocationFile`] without revocations or a trust list.
    #[must_use]
    pub fn empty_file() -> Vec<u8> {
        Self::new().to_file()
    }
}

fn encode(state: &State) -> Vec<u8> {
    let mut content = RevocationList(state.entries.values().cloned().collect()).to_bytes();
    if let Some(proved) = &state.proved {
        content.extend_from_slice(&proved.proof);
    }
    [blake3::hash(&content).as_bytes(), &content[..]].concat()
}

fn load(bytes: &[u8], trust: &Trust) -> Result<(), String> {
    let parts = bytes.split_first_chunk::<{ blake3::OUT_LEN }>();
    let (_, content) =
        parts.filter(|(sum, rest)| blake3::hash(rest) == **sum).ok_or("wrong checksum")?;
    let mut reader = Reader::new(content);
    let revocations = Vec::decode(&mut reader).map_err(|error| error.to_string())?;
    // The list comes first, because it says whose revocations count.
    if reader.remaining() > 0 {
        trust.offer_bytes(&content[content.len() - reader.remaining()..])?;
    }
    trust.add(RevocationList(revocations))
}

fn save(path: &Path, content: &[u8]) -> io::Result<()> {
    tributary_files::replace(path, content, tributary_files::PUBLIC_MODE)
}
