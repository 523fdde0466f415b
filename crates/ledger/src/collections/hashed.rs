//! Caches the hash of a small part of the state until it changes.

use tributary_types::{Domain, Encode, Hash};

/// A value with the hash of its canonical bytes.
#[derive(Debug, Clone)]
pub(crate) struct Hashed<T> {
    value: T,
    hash: Hash,
    /// Whether it changed since the last commit.
    stale: bool,
    /// Whether it changed since the last call of `take_dirty`.
    dirty: bool,
    /// Whether it changed since it was made or restored.
    has_changed: bool,
}

impl<T: Encode> Hashed<T> {
    pub(crate) fn new(value: T) -> Self {
        let hash = Domain::StatePart.hash_value(&value);
        Self { value, hash, stale: false, dirty: true, has_changed: false }
    }

    pub(crate) const fn get(&self) -> &T {
        &self.value
    }

    /// The value, for changes.
    pub(crate) const fn change(&mut self) -> &mut T {
        self.stale = true;
        self.dirty = true;
        self.has_changed = true;
        &mut self.value
    }

    pub(crate) const fn has_changed(&self) -> bool {
        self.has_changed
    }

    /// Updates and returns the hash.
    pub(crate) fn commit(&mut self) -> Hash {
        if self.stale {
            self.hash = Domain::StatePart.hash_value(&self.value);
            self.stale = false;
        }
        self.hash
    }

    /// Whether the hash is that of the value, unless the value waits for a commit.
    pub(crate) fn is_consistent(&self) -> bool {
        self.stale || self.hash == Domain::StatePart.hash_value(&self.value)
    }

    /// Whether the value changed since the last call.
    pub(crate) const fn take_dirty(&mut self) -> bool {
        std::mem::replace(&mut self.dirty, false)
    }
}
