//! The `[tls]` section: paths of the cluster's CA, the process's certificate and its private key.
//! This crate never reads the files.

use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use crate::settings::{SettingsError, resolve};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TlsPaths {
    /// The certificate of the cluster's CA, as PEM. Under a charter, that of this process's own CA is
    /// enough.
    pub ca: PathBuf,
    /// The certificate chain of this process, as PEM. It names the process and its role.
    pub certificate: PathBuf,
    /// The private key of that certificate, as PEM.
    pub key: PathBuf,
}

impl TlsPaths {
    /// Makes relative paths start at `base`.
    pub fn resolve_paths(&mut self, base: &Path) {
        resolve(base, &mut self.ca);
        resolve(base, &mut self.certificate);
        resolve(base, &mut self.key);
    }

    /// Where a router or relay keeps a charter's trust list: in the directory that systemd gives it, or
    /// else beside its certificate.
    #[must_use]
    pub fn trust_file(&self, process: &str) -> PathBuf {
        let name = format!("{process}.trust");
        match state_directory() {
            Some(directory) => directory.join(name),
            None => self.certificate.with_file_name(name),
        }
    }

    /// Checks that all three files exist.
    ///
    /// # Errors
    /// [`SettingsError::Invalid`] with the first missing file.
    pub fn validate(&self) -> Result<(), SettingsError> {
        for (key, path) in
            [("tls.ca", &self.ca), ("tls.certificate", &self.certificate), ("tls.key", &self.key)]
        {
            if !path.is_file() {
                let reason = format!("{} is not a file", path.display());
                return Err(SettingsError::Invalid { key: key.to_owned(), reason });
            }
        }
        Ok(())
    }
}

/// The directory that systemd gives the process for its files.
#[must_use]
pub fn state_directory() -> Option<PathBuf> {
    std::env::split_paths(&std::env::var_os("STATE_DIRECTORY")?).next()
}
