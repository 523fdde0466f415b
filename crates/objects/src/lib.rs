//! Layer 1: named objects in a directory or an S3-compatible bucket. Backups, packs of old blocks and
//! the warehouse are kept in such stores. No other crate uses `object_store`.
//!
//! Guarantees:
//! - An object is durable when its write returns, and a reader never sees a part of it.
//! - A store that cannot be reached gives an error, never "there is no such object". But a directory
//!   whose file system is not mounted looks empty. So a caller that knows of an object must take its
//!   absence for a fault.
//! - [`ObjectStore::put_new`] never replaces an object: a bucket is probed before the first such write.
//! - A bucket is contacted only with credentials or a role that the operator has named.
//!
//! Every call blocks. In an async task, use `spawn_blocking`.

mod access;
mod bucket;
mod directory;
mod encryption;
mod location;
#[cfg(test)]
mod tests;

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use bytes::Bytes;
use thiserror::Error;

use crate::bucket::Bucket;
pub use crate::bucket::Credentials;
use crate::directory::Directory;
pub use crate::encryption::{EncryptionKey, KeyError, Undecryptable};
pub use crate::location::{BucketLocation, Location, LocationError};

/// Between attempts while a bucket is busy.
const PAUSE_MIN: Duration = Duration::from_millis(100);
const PAUSE_MAX: Duration = Duration::from_secs(10);

/// A store did not do what was asked. A failed write may have happened all the same.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("{place}: {reason}")]
pub struct ObjectError {
    /// The object's path or URL.
    pub place: String,
    pub reason: String,
}

/// An object in a listing.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Listed {
    /// The whole name, with its folders.
    pub name: String,
    pub bytes: u64,
}

/// Objects by name. A name has parts between slashes, of ASCII letters, digits and `-_.=`. No part
/// begins with a dot.
#[derive(Debug, Clone)]
pub struct ObjectStore {
    location: Location,
    backend: Arc<dyn Backend>,
    patience: Duration,
    /// The last call ended with a busy bucket. Those that clean up after it do not wait again.
    has_given_up: Arc<AtomicBool>,
}

/// Names are checked before. An error is its reason.
trait Backend: std::fmt::Debug + Send + Sync {
    fn get(&self, name: &str, range: Option<Range<u64>>) -> Result<Option<Bytes>, String>;
    fn size(&self, name: &str) -> Result<Option<u64>, String>;
    fn put(&self, name: &str, content: Bytes) -> Result<(), String>;
    fn put_new(&self, name: &str, content: Bytes) -> Result<bool, String>;
    /// Whether `put_new` leaves an existing object as it is. In a directory, the kernel sees to that.
    fn has_conditional_writes(&self) -> Result<bool, String> {
        Ok(true)
    }
    fn list(&self, folder: &str) -> Result<Vec<Listed>, String>;
    fn delete(&self, name: &str) -> Result<(), String>;
}

impl ObjectStore {
    /// Reads a bucket's credentials. It contacts no server and creates no directory.
    ///
    /// # Errors
    /// If credentials are missing, or the endpoint is no URL.
    pub fn open(location: &Location) -> Result<Self, ObjectError> {
        let backend: Arc<dyn Backend> = match location {
            Location::Directory(path) => Arc::new(Directory::new(path.clone())),
            Location::Bucket(bucket) => Arc::new(
                Bucket::open(bucket)
                    .map_err(|reason| ObjectError { place: location.place_of(""), reason })?,
            ),
        };
        let (patience, has_given_up) = (Duration::ZERO, Arc::default());
        Ok(Self { location: location.clone(), backend, patience, has_given_up })
    }

    /// Repeats each call for this long while a bucket throttles it or reports a passing fault.
    #[must_use]
    pub fn with_patience(self, patience: Duration) -> Self {
        Self { patience, ..self }
    }

    #[must_use]
    pub const fn location(&self) -> &Location {
        &self.location
    }

    /// # Errors
    /// [`ObjectError`].
    pub fn get(&self, name: &str) -> Result<Option<Bytes>, ObjectError> {
        self.on(name, |backend| backend.get(name, None))
    }

    /// # Errors
    /// [`ObjectError`], also if the range is empty or ends beyond the object.
    pub fn get_range(&self, name: &str, range: Range<u64>) -> Result<Option<Bytes>, ObjectError> {
        let Range { start, end } = range;
        self.on(name, |backend| {
            let lacking = || format!("it has no bytes from {start} to {end}");
            if start >= end {
                return Err(lacking());
            }
            match backend.get(name, Some(start..end))? {
                Some(part) if part.len() as u64 != end - start => Err(lacking()),
                part => Ok(part),
            }
        })
    }

    /// # Errors
    /// [`ObjectError`].
    pub fn size(&self, name: &str) -> Result<Option<u64>, ObjectError> {
        self.on(name, |backend| backend.size(name))
    }

    /// Creates or replaces an object.
    ///
    /// # Errors
    /// [`ObjectError`].
    pub fn put(&self, name: &str, content: impl Into<Bytes>) -> Result<(), ObjectError> {
        let content: Bytes = content.into();
        self.on(name, |backend| backend.put(name, content.clone()))
    }

    /// Creates an object. If it exists, it stays as it is, and the result is `false`. Of several
    /// writers at most one gets `true`. If a bucket's reply was lost, the existing object can be the
    /// caller's own.
    ///
    /// # Errors
    /// [`ObjectError`].
    pub fn put_new(&self, name: &str, content: impl Into<Bytes>) -> Result<bool, ObjectError> {
        self.require_conditional_writes()?;
        let content: Bytes = content.into();
        self.on(name, |backend| backend.put_new(name, content.clone()))
    }

    /// Probes a bucket by writing a hidden object, until one probe has passed.
    ///
    /// # Errors
    /// [`ObjectError`] if that write fails.
    pub fn has_conditional_writes(&self) -> Result<bool, ObjectError> {
        self.repeat(|backend| backend.has_conditional_writes()).map_err(|reason| {
            self.error("", format!("a test of conditional writes (If-None-Match) failed: {reason}"))
        })
    }

    /// A writer that relies on [`ObjectStore::put_new`] calls this before it changes anything.
    ///
    /// # Errors
    /// [`ObjectError`], also if the store has no conditional writes.
    pub fn require_conditional_writes(&self) -> Result<(), ObjectError> {
        if self.has_conditional_writes()? {
            return Ok(());
        }
        let reason = "the server ignores conditional writes (If-None-Match), so writers could replace \
                      each other's files. No data was written. Use a server that supports them, or a \
                      directory";
        Err(self.error("", reason.to_owned()))
    }

    /// All objects in a folder and below it, ascending by name. The empty folder is the whole store.
    ///
    /// # Errors
    /// [`ObjectError`].
    pub fn list(&self, folder: &str) -> Result<Vec<Listed>, ObjectError> {
        let mut listed = match folder {
            "" => self.repeat(|it| it.list("")).map_err(|reason| self.error("", reason))?,
            folder => self.on(folder, |backend| backend.list(folder))?,
        };
        listed.sort_unstable();
        Ok(listed)
    }

    /// It is no error if there is no such object.
    ///
    /// # Errors
    /// [`ObjectError`].
    pub fn delete(&self, name: &str) -> Result<(), ObjectError> {
        self.on(name, |backend| backend.delete(name))
    }

    fn on<T>(
        &self,
        name: &str,
        call: impl Fn(&dyn Backend) -> Result<T, String>,
    ) -> Result<T, ObjectError> {
        if !is_name(name) {
            return Err(self.error("", format!("{name:?} is no name of an object")));
        }
        self.repeat(call).map_err(|reason| self.error(name, reason))
    }

    fn repeat<T>(&self, call: impl Fn(&dyn Backend) -> Result<T, String>) -> Result<T, String> {
        let began = Instant::now();
        loop {
            let result = call(&*self.backend);
            let is_busy = result.as_ref().is_err_and(|reason| bucket::is_busy(reason));
            let waited = began.elapsed();
            if !is_busy || waited >= self.patience || self.has_given_up.load(Ordering::Relaxed) {
                self.has_given_up.store(is_busy, Ordering::Relaxed);
                return result;
            }
            std::thread::sleep(waited.clamp(PAUSE_MIN, PAUSE_MAX));
        }
    }

    fn error(&self, name: &str, reason: String) -> ObjectError {
        ObjectError { place: self.location.place_of(name), reason }
    }
}

/// Names also come from manifests, so none may lead out of the store.
fn is_name(name: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.=".contains(&byte);
    name.split('/')
        .all(|part| !part.is_empty() && !part.starts_with('.') && part.bytes().all(is_allowed))
}
