//! A bucket has the ids of one time span: a log in order of arrival with a running digest, and an
//! index by id.

use tributary_types::codec::{Decode, Encode};
use tributary_types::{Domain, Hash, PaymentId, TimeMs};

use super::entry::Entry;
use super::packed::{Packed, PackedId};
use crate::collections::index::{Index, Vacancy};
use crate::collections::index_key::IndexKey;

#[derive(Debug, Clone)]
pub(super) struct Bucket {
    /// In order of arrival.
    pub(super) entries: Packed,
    index: Index,
    /// The running digest over the first `digested` entries.
    pub(super) digest: Hash,
    digested: usize,
    /// The first entry that is in no page yet.
    unsaved_from: usize,
}

impl Bucket {
    /// An empty bucket. `begin` is the start of its time span, `expected` the expected number of
    /// ids.
    pub(super) fn new(begin: TimeMs, expected: usize, key: IndexKey) -> Self {
        Self {
            entries: Packed::new(begin),
            index: Index::with_capacity(expected, key),
            digest: Hash::ZERO,
            digested: 0,
            unsaved_from: 0,
        }
    }

    /// Number of different ids.
    pub(super) const fn ids(&self) -> usize {
        self.index.len()
    }

    /// The latest entry of an id.
    pub(super) fn find(&self, id: PaymentId) -> Option<Entry> {
        let id = self.entries.pack_id(id)?;
        self.row_of(id).map(|row| self.entries.get(row as usize))
    }

    /// The latest entry of an id. If there is none, the place for its index entry; `None` if the id
    /// is outside the time span.
    pub(super) fn search(&self, id: PaymentId) -> Result<Entry, Option<Vacancy>> {
        let id = self.entries.pack_id(id).ok_or(None)?;
        let row = self.index.search(self.hash(id), |row| self.entries.id(row as usize) == id)?;
        Ok(self.entries.get(row as usize))
    }

    /// Prefetches the index slot of an id.
    pub(super) fn prefetch(&self, id: PaymentId) {
        if let Some(id) = self.entries.pack_id(id) {
            self.index.prefetch(self.hash(id));
        }
    }

    /// Appends an entry for an id that is not in the bucket. `None` if it does not fit.
    #[inline(always)]
    pub(super) fn push_new(&mut self, entry: &Entry, vacancy: Option<Vacancy>) -> Option<()> {
        let (id, row) = (self.entries.pack_id(entry.id)?, self.next_row());
        self.entries.push(id, entry)?;
        let (entries, key) = (&self.entries, self.index.key());
        let hash_of = |row| key.hash(entries.id(row as usize).bits());
        match vacancy {
            Some(vacancy) => self.index.fill(vacancy, row, hash_of),
            None => self.index.insert(key.hash(id.bits()), row, hash_of),
        }
        Some(())
    }

    /// Appends an entry that replaces the earlier one of its id, if there is one. `None` if it does
    /// not fit.
    pub(super) fn push(&mut self, entry: &Entry) -> Option<()> {
        let (id, row) = (self.entries.pack_id(entry.id)?, self.next_row());
        let old = match self.index.search(self.hash(id), |row| self.entries.id(row as usize) == id)
        {
            Ok(old) => old,
            Err(vacancy) => return self.push_new(entry, Some(vacancy)),
        };
        self.entries.push(id, entry)?;
        let (entries, key) = (&self.entries, self.index.key());
        let hash_of = |row| key.hash(entries.id(row as usize).bits());
        self.index.replace(key.hash(id.bits()), old, row, hash_of);
        Some(())
    }

    /// Number of entries that are not in the digest yet.
    pub(super) const fn undigested(&self) -> usize {
        self.entries.len() - self.digested
    }

    /// Updates the digest.
    pub(super) fn extend_digest(&mut self) {
        self.digest = digest(self.digest, self.entries.range(self.digested..self.entries.len()));
        self.digested = self.entries.len();
    }

    /// The digest, recomputed from all entries.
    pub(super) fn rebuilt_digest(&self) -> Hash {
        digest(Hash::ZERO, self.entries.range(0..self.entries.len()))
    }

    /// Must be called after the last page was restored.
    pub(super) fn restored(&mut self) {
        self.digest = self.rebuilt_digest();
        self.digested = self.entries.len();
        self.unsaved_from = self.entries.len();
    }

    /// The first entry that was in no page at the last call. `None` if there is none.
    pub(super) const fn take_unsaved(&mut self) -> Option<usize> {
        let end = self.entries.len();
        let first = std::mem::replace(&mut self.unsaved_from, end);
        if first < end { Some(first) } else { None }
    }

    fn hash(&self, id: PackedId) -> u64 {
        self.index.key().hash(id.bits())
    }

    fn row_of(&self, id: PackedId) -> Option<u32> {
        self.index.find(self.hash(id), |row| self.entries.id(row as usize) == id)
    }

    fn next_row(&self) -> u32 {
        u32::try_from(self.entries.len()).expect("a bucket has the ids of a few seconds")
    }
}

/// Extends the digest by more entries, in one step per block.
fn digest(mut digest: Hash, entries: impl Iterator<Item = Entry>) -> Hash {
    let mut bytes = Vec::with_capacity(32 + entries.size_hint().0 * Entry::BYTES_MIN);
    // The position of the outcome tells the block.
    let mut height = None;
    for entry in entries {
        let own = Some(entry.position.height());
        if height != own {
            if height.is_some() {
                digest = Domain::IdBucket.hash(&bytes);
            }
            bytes.clear();
            digest.encode(&mut bytes);
            height = own;
        }
        entry.encode(&mut bytes);
    }
    if height.is_some() { Domain::IdBucket.hash(&bytes) } else { digest }
}
