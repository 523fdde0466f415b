//! The file of `--state`. One program uses it at a time, so that none undoes what another has learnt.

use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};

use tributary_ledger::Genesis;
use tributary_verifier::{State, files};

pub struct StateFile {
    path: PathBuf,
    saved: Option<State>,
    /// A file beside the state, because the state itself is replaced by renaming.
    _lock: File,
}

impl StateFile {
    /// Waits until no other program uses it.
    pub fn open(path: &Path, genesis: &Genesis) -> Result<(Self, State), String> {
        let name = path.with_added_extension("lock");
        let lock = File::options().create(true).append(true).open(&name);
        let lock = lock.and_then(|file| file.lock().map(|()| file));
        let lock = lock.map_err(|error| format!("cannot lock {}: {error}", name.display()))?;
        let saved = files::state(path).map_err(|error| error.to_string())?;
        let state = saved.clone().unwrap_or_else(|| State::new(genesis));
        Ok((Self { path: path.to_owned(), saved, _lock: lock }, state))
    }

    pub fn save(&mut self, state: &State) -> Result<(), String> {
        if self.saved.as_ref() == Some(state) {
            return Ok(());
        }
        let text = serde_json::to_vec(state).map_err(io::Error::from);
        text.and_then(|it| tributary_files::replace(&self.path, it, tributary_files::PUBLIC_MODE))
            .map_err(|error| format!("cannot write {}: {error}", self.path.display()))?;
        self.saved = Some(state.clone());
        Ok(())
    }
}
