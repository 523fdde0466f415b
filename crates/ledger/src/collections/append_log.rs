//! A list that only grows, with a running hash. It has neither hash nor page while it is empty.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::ops::RangeBounds;

use tributary_types::codec::{Decode, Encode, decode_exact, encode_list};
use tributary_types::{Domain, Hash};

use crate::state::parts::{InvalidPage, Pages, Part};
use crate::state::roots::Root;

/// So many of the largest entries fit a page.
const ENTRIES_PER_PAGE: usize = 64;

pub(crate) trait Logged: Encode + Decode {
    /// Tells the hashes of different logs apart.
    const TAG: &'static [u8];
    /// The entries with one key can be listed.
    type Key: Ord + Debug + Clone;

    fn key(&self) -> Self::Key;
}

#[derive(Debug, Clone)]
pub(crate) struct AppendLog<E: Logged> {
    entries: Vec<E>,
    /// Derived.
    places: BTreeMap<E::Key, Vec<usize>>,
    digest: Option<Hash>,
    /// This many entries are in a checkpoint.
    saved: usize,
}

impl<E: Logged> Default for AppendLog<E> {
    fn default() -> Self {
        Self { entries: Vec::new(), places: BTreeMap::new(), digest: None, saved: 0 }
    }
}

impl<E: Logged> AppendLog<E> {
    pub(crate) fn all(&self) -> &[E] {
        &self.entries
    }

    /// Oldest first.
    pub(crate) fn of(
        &self,
        key: &E::Key,
    ) -> impl DoubleEndedIterator<Item = &E> + ExactSizeIterator {
        let places = self.places.get(key).map_or(&[][..], Vec::as_slice);
        places.iter().map(|place| &self.entries[*place])
    }

    /// Ascending, each with the number of its entries.
    pub(crate) fn keys(
        &self,
        range: impl RangeBounds<E::Key>,
    ) -> impl Iterator<Item = (&E::Key, usize)> {
        self.places.range(range).map(|(key, places)| (key, places.len()))
    }

    pub(crate) fn push(&mut self, entry: E) {
        self.digest = Some(digest_with(self.digest, &entry));
        self.places.entry(entry.key()).or_default().push(self.entries.len());
        self.entries.push(entry);
    }
}

impl<E: Logged> Part for AppendLog<E> {
    fn commit(&mut self, root: &mut Root) {
        self.digest.inspect(|digest| digest.encode(&mut root.terms));
    }

    fn pages(&self) -> Vec<u32> {
        (0..).take(self.entries.len().div_ceil(ENTRIES_PER_PAGE)).collect()
    }

    fn take_dirty_pages(&mut self) -> Vec<u32> {
        match std::mem::replace(&mut self.saved, self.entries.len()) {
            saved if saved == self.entries.len() => Vec::new(),
            saved => self.pages().split_off(saved / ENTRIES_PER_PAGE),
        }
    }

    fn encode_page(&self, number: u32, out: &mut Vec<u8>) {
        if let Some(entries) = self.entries.chunks(ENTRIES_PER_PAGE).nth(number as usize) {
            encode_list(entries, out);
        }
    }

    fn restore(&mut self, pages: Pages<'_>) -> Result<(), InvalidPage> {
        for (number, bytes) in pages {
            let page: Vec<E> = decode_exact(&bytes).map_err(|it| (number, it.to_string()))?;
            let before = self.entries.len();
            if before != number as usize * ENTRIES_PER_PAGE
                || !(1..=ENTRIES_PER_PAGE).contains(&page.len())
            {
                return Err((number, format!("{} entries follow {before}", page.len())));
            }
            page.into_iter().for_each(|entry| self.push(entry));
        }
        self.saved = self.entries.len();
        Ok(())
    }

    fn is_consistent(&self) -> bool {
        self.digest == self.entries.iter().fold(None, |before, it| Some(digest_with(before, it)))
    }
}

fn digest_with<E: Logged>(before: Option<Hash>, entry: &E) -> Hash {
    Domain::StatePart.hash_parts(&[E::TAG, &before.to_bytes(), &entry.to_bytes()])
}
