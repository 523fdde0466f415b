//! Says whose trust lists a process believes. The genesis cannot say that, because validators that have
//! left still have their keys.

use std::path::{Path, PathBuf};
use std::str::FromStr;
use std::{fmt, fs, io};

use tributary_chain::epoch::Epochs;
use tributary_types::Hash;

use super::Trust;
use crate::credentials::CredentialsError;

/// A list counts only if these validators or their successors have signed it, in this epoch or a later
/// one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Anchor {
    /// The hash of a validator set of the HF chain.
    pub validators: Hash,
    /// When the epoch began; 0 without a restore.
    pub epoch_ms: u64,
}

impl Anchor {
    pub const FILE: &str = "charter.anchor";

    #[must_use]
    pub fn new(validators: Hash, epochs: &Epochs) -> Self {
        Self { validators, epoch_ms: epochs.begun.last().map_or(0, |epoch| epoch.began.get()) }
    }

    /// Whether a proof of this epoch counts. `validator_sets` are the hashes of the sets that lead to its
    /// signers.
    #[must_use]
    pub fn admits(self, validator_sets: &[Hash], epoch_ms: u64) -> bool {
        validator_sets.contains(&self.validators) && epoch_ms >= self.epoch_ms
    }

    /// The anchor's file is beside that of `tls.ca`.
    #[must_use]
    pub fn path(ca: &Path) -> PathBuf {
        ca.with_file_name(Self::FILE)
    }

    /// `None` if there is no such file.
    ///
    /// # Errors
    /// [`CredentialsError::Unreadable`], also if the file has no anchor.
    pub fn read(path: &Path) -> Result<Option<Self>, CredentialsError> {
        match fs::read_to_string(path).and_then(|it| it.trim().parse().map_err(io::Error::other)) {
            Ok(anchor) => Ok(Some(anchor)),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(source) => {
                Err(CredentialsError::Unreadable { path: path.display().to_string(), source })
            }
        }
    }

    /// # Errors
    /// Those of the file system.
    pub fn write(self, path: &Path) -> io::Result<()> {
        tributary_files::replace(path, format!("{self}\n"), tributary_files::PUBLIC_MODE)
    }
}

impl Trust {
    /// Keeps its anchor if there is no such file.
    ///
    /// # Errors
    /// As [`Anchor::read`].
    pub fn load_anchor(&self, path: &Path) -> Result<(), CredentialsError> {
        if let Some(anchor) = Anchor::read(path)? {
            self.set_anchor(anchor);
        }
        Ok(())
    }
}

impl fmt::Display for Anchor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.validators, self.epoch_ms)
    }
}

impl FromStr for Anchor {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let anchor = text.split_once('-').and_then(|(validators, epoch)| {
            Some(Self { validators: validators.parse().ok()?, epoch_ms: epoch.parse().ok()? })
        });
        anchor.ok_or(
            "an anchor has 64 hexadecimal digits, a hyphen and a number: see `charter anchor`",
        )
    }
}
