//! Files with signing keys: a 32-byte Ed25519 seed as 64 hexadecimal digits, or a PKCS#11 URI.
//!
//! A key file is created with mode 0600. If others may read it, the process warns and uses it. The
//! seed never appears in an error or a log line.

use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use thiserror::Error;
use tributary_files::PRIVATE_MODE;
use tributary_types::SigningKey;

use crate::device::DeviceError;
use crate::uri::{KeyUri, UriError, is_uri, shown};

/// Permission bits of all users except the owner.
const OTHERS_MODE_MASK: u32 = 0o077;

#[derive(Debug, Error)]
pub enum KeyError {
    #[error("key file {path}: {source}")]
    Io { path: String, source: std::io::Error },
    /// The content is not a seed. The error does not quote it.
    #[error("key file {path} does not hold a seed of 64 hexadecimal digits")]
    Malformed { path: String },
    #[error("key file {path}: {error}")]
    UriInFile { path: String, error: UriError },
    #[error(transparent)]
    Uri(#[from] UriError),
    #[error(transparent)]
    Device(#[from] DeviceError),
}

/// What a setting or flag for a key leads to.
pub enum KeySource {
    Seed([u8; 32]),
    Device(Box<KeyUri>),
}

impl KeyError {
    pub(crate) fn io(path: &Path) -> impl Fn(std::io::Error) -> Self + Copy {
        move |source| Self::Io { path: shown(path), source }
    }
}

impl KeySource {
    /// `key` is a URI or the path of a key file. No device is asked.
    ///
    /// # Errors
    /// [`KeyError`]. A file that others may read only causes a warning.
    pub fn read(key: &Path) -> Result<Self, KeyError> {
        if is_uri(key) {
            return Ok(Self::Device(Box::new(parse_uri(key)?)));
        }
        let (io, path) = (KeyError::io(key), shown(key));
        let text = std::fs::read_to_string(key).map_err(io)?;
        let mode = std::fs::metadata(key).map_err(io)?.permissions().mode();
        if mode & OTHERS_MODE_MASK != 0 {
            let mode = mode & 0o777;
            tracing::warn!(%path, "key file has mode {mode:o}, expected 600");
        }
        let text = text.trim_end();
        if is_uri(Path::new(text)) {
            let uri = text.parse().map_err(|error| KeyError::UriInFile { path, error })?;
            return Ok(Self::Device(Box::new(uri)));
        }
        hex::FromHex::from_hex(text).map(Self::Seed).map_err(|_| KeyError::Malformed { path })
    }
}

/// Reads a key that must be in memory. [`Signer::open`](crate::Signer::open) also takes one in a device.
///
/// # Errors
/// [`KeyError`].
pub fn read_signing_key(path: &Path) -> Result<SigningKey, KeyError> {
    match KeySource::read(path)? {
        KeySource::Seed(seed) => Ok(SigningKey::from_seed(seed)),
        KeySource::Device(_) => Err(KeyError::Malformed { path: shown(path) }),
    }
}

pub(crate) fn parse_uri(key: &Path) -> Result<KeyUri, UriError> {
    key.to_string_lossy().parse()
}

/// Writes a seed to a new file that only its owner may read.
///
/// # Errors
/// [`KeyError::Io`], also if the file exists: a key is never overwritten.
pub fn write_seed(path: &Path, seed: &[u8; 32]) -> Result<(), KeyError> {
    let io = KeyError::io(path);
    tributary_files::create(path, hex::encode(seed) + "\n", PRIVATE_MODE).map_err(io)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_file_is_readable_only_by_its_owner() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("validator.key");
        write_seed(&path, &[7; 32]).unwrap();
        let key = read_signing_key(&path).unwrap();
        assert_eq!(key.public(), SigningKey::from_seed([7; 32]).public());
        let mode = std::fs::metadata(&path).unwrap().permissions().mode();
        assert_eq!(mode & 0o777, PRIVATE_MODE);
    }

    #[test]
    fn a_key_is_never_overwritten() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("validator.key");
        write_seed(&path, &[7; 32]).unwrap();
        assert!(matches!(write_seed(&path, &[8; 32]), Err(KeyError::Io { .. })));
    }

    #[test]
    fn invalid_content_is_refused_without_quoting_it() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("validator.key");
        std::fs::write(&path, "hunter2").unwrap();
        let error = read_signing_key(&path).unwrap_err().to_string();
        assert!(error.contains("validator.key") && !error.contains("hunter2"), "{error}");
    }
}
