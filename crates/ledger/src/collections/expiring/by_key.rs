//! Finds the rows of a table by their keys, and lists them in the order of their keys.
//!
//! Each routing slot has an unsorted bucket of row numbers, with a 16-bit fingerprint of each key. A
//! search reads a row only if its fingerprint matches, and a bucket is sorted only when it is listed
//! (Oukid et al., "FPTree", 2016). A full bucket splits at its median key. Only a slot with several
//! buckets needs a B-tree, with one entry for each further bucket.
//!
//! Clients choose the keys, but the hash needs no secret: even if all fingerprints are equal, a search
//! reads at most [`BUCKET_ROWS_MAX`] rows. Growth never rehashes the whole index.

use std::collections::BTreeMap;
use std::ops::Bound::{Excluded, Unbounded};

use prefetch_index::prefetch_index;
use tributary_types::Slot;

use super::{Entry, TableKey, prefetch_row};
use crate::collections::index_key::IndexKey;

const BUCKET_ROWS_MAX: usize = 128;
/// A smaller bucket joins the one before it, which bounds the memory for each entry.
const BUCKET_ROWS_MIN: usize = 24;
/// This many fingerprints fill a cache line. They are compared without a branch.
const LINE_FINGERPRINTS: usize = 32;
/// The place of a slot that has never had an entry.
const NO_GROUP: u16 = u16::MAX;

#[derive(Debug, Clone)]
pub(super) struct ByKey<E: Entry> {
    /// The place of each slot in `groups`.
    places: Vec<u16>,
    groups: Vec<Group<E::Key>>,
}

/// The buckets of one slot. In this layout, all but the fingerprints shares one cache line.
#[derive(Debug, Clone)]
#[repr(C, align(64))]
struct Group<K> {
    /// By the lowest key that belongs into each.
    further: BTreeMap<K, Box<Bucket>>,
    first: Bucket,
}

#[derive(Debug, Clone)]
#[repr(C)]
struct Bucket {
    numbers: Vec<u32>,
    /// In the order of `numbers`. The rest have no meaning.
    fingerprints: [u16; BUCKET_ROWS_MAX],
}

impl<E: Entry> ByKey<E> {
    pub(super) const EMPTY: Self = Self { places: Vec::new(), groups: Vec::new() };

    #[inline]
    pub(super) fn find(&self, key: E::Key, rows: &[Option<E>]) -> Option<u32> {
        let bucket = self.group(key)?.bucket(key);
        // Most keys are new, and are appended next.
        prefetch_index(&bucket.numbers, bucket.numbers.len());
        bucket.find(key, |number| entry(rows, number).key() == key).map(|at| bucket.numbers[at])
    }

    /// Reads only `places`, so it does not wait for the bucket.
    pub(super) fn prefetch(&self, key: E::Key) {
        let Some(Group { first, .. }) = self.group(key) else { return };
        for at in (0..BUCKET_ROWS_MAX).step_by(LINE_FINGERPRINTS) {
            prefetch_index(first.fingerprints.as_slice(), at);
        }
    }

    /// The key must be new.
    pub(super) fn insert(&mut self, key: E::Key, number: u32, rows: &[Option<E>]) {
        let group = self.group_mut(key);
        let (_, bucket) = group.bucket_mut(key);
        bucket.push(key, number);
        if bucket.numbers.len() == BUCKET_ROWS_MAX {
            let mut keys = bucket.keys(rows, |_| true);
            let median = keys.select_nth_unstable(BUCKET_ROWS_MAX / 2).1.0;
            let (lower, upper) = keys.split_at(BUCKET_ROWS_MAX / 2);
            *bucket = Bucket::of(lower);
            group.further.insert(median, Box::new(Bucket::of(upper)));
        }
    }

    pub(super) fn remove(&mut self, key: E::Key, number: u32, rows: &[Option<E>]) {
        let group = self.group_mut(key);
        let (lowest, bucket) = group.bucket_mut(key);
        let at = bucket.find(key, |other| other == number).expect("every entry is indexed");
        bucket.numbers.swap_remove(at);
        bucket.fingerprints[at] = bucket.fingerprints[bucket.numbers.len()];
        if let Some(lowest) = lowest.filter(|_| bucket.numbers.len() < BUCKET_ROWS_MIN) {
            let keys = bucket.keys(rows, |_| true);
            group.further.remove(&lowest);
            keys.into_iter().for_each(|(key, number)| self.insert(key, number, rows));
        }
    }

    /// The wanted entries from `first` to `last` with their row numbers, ascending by key.
    pub(super) fn select<'a>(
        &'a self,
        (first, last): (E::Key, E::Key),
        rows: &'a [Option<E>],
        is_wanted: impl Fn(&E) -> bool,
    ) -> impl Iterator<Item = (u32, &'a E)> {
        let places = self.places.iter().take(Self::slot(last) + 1).skip(Self::slot(first));
        let groups = places.filter_map(|place| self.groups.get(usize::from(*place)));
        let buckets = groups.flat_map(move |group| {
            let further = group.further.range((Excluded(first), Unbounded));
            let further = further.take_while(move |(lowest, _)| **lowest <= last);
            std::iter::once(group.bucket(first)).chain(further.map(|(_, bucket)| &**bucket))
        });
        buckets.flat_map(move |bucket| {
            let mut keys =
                bucket.keys(rows, |it| (first..=last).contains(&it.key()) && is_wanted(it));
            keys.sort_unstable_by_key(|(key, _)| *key);
            keys.into_iter().map(|(_, number)| (number, entry(rows, number)))
        })
    }

    /// The number of rows in each bucket.
    pub(super) fn sizes(&self) -> impl Iterator<Item = usize> {
        let further = self.groups.iter().flat_map(|it| it.further.values().map(Box::as_ref));
        self.groups.iter().map(|it| &it.first).chain(further).map(|it| it.numbers.len())
    }

    fn slot(key: E::Key) -> usize {
        E::slot_rank(key).min(Slot::COUNT.into()) as usize
    }

    fn group(&self, key: E::Key) -> Option<&Group<E::Key>> {
        self.groups.get(usize::from(*self.places.get(Self::slot(key))?))
    }

    fn group_mut(&mut self, key: E::Key) -> &mut Group<E::Key> {
        let slot = Self::slot(key);
        if self.group(key).is_none() {
            self.places.resize(self.places.len().max(slot + 1), NO_GROUP);
            self.places[slot] = u16::try_from(self.groups.len()).expect("one for each slot");
            self.groups.push(Group { first: Bucket::of::<E::Key>(&[]), further: BTreeMap::new() });
        }
        &mut self.groups[usize::from(self.places[slot])]
    }
}

impl<K: TableKey> Group<K> {
    #[inline]
    fn bucket(&self, key: K) -> &Bucket {
        if self.further.is_empty() {
            return &self.first;
        }
        self.further.range(..=key).next_back().map_or(&self.first, |(_, bucket)| bucket)
    }

    /// Also returns the bucket's key in `further`.
    #[inline]
    fn bucket_mut(&mut self, key: K) -> (Option<K>, &mut Bucket) {
        if !self.further.is_empty()
            && let Some((lowest, bucket)) = self.further.range_mut(..=key).next_back()
        {
            return (Some(*lowest), bucket);
        }
        (None, &mut self.first)
    }
}

impl Bucket {
    fn of<K: TableKey>(keys: &[(K, u32)]) -> Self {
        let numbers = Vec::with_capacity(keys.len());
        let mut bucket = Self { fingerprints: [0; BUCKET_ROWS_MAX], numbers };
        keys.iter().for_each(|(key, number)| bucket.push(*key, *number));
        bucket
    }

    fn push(&mut self, key: impl TableKey, number: u32) {
        self.fingerprints[self.numbers.len()] = fingerprint(key);
        self.numbers.push(number);
    }

    /// The place of the wanted row among those with the key's fingerprint.
    fn find(&self, key: impl TableKey, is_wanted: impl Fn(u32) -> bool) -> Option<usize> {
        let (wanted, len) = (fingerprint(key), self.numbers.len());
        let (lines, _) = self.fingerprints.as_chunks::<LINE_FINGERPRINTS>();
        for (start, line) in (0..len).step_by(LINE_FINGERPRINTS).zip(lines) {
            if line.iter().fold(false, |found, it| found | (*it == wanted)) {
                for (at, other) in (start..len).zip(line) {
                    if *other == wanted && is_wanted(self.numbers[at]) {
                        return Some(at);
                    }
                }
            }
        }
        None
    }

    /// The keys and row numbers of the wanted entries, unsorted.
    fn keys<E: Entry>(
        &self,
        rows: &[Option<E>],
        is_wanted: impl Fn(&E) -> bool,
    ) -> Vec<(E::Key, u32)> {
        self.numbers.iter().for_each(|number| prefetch_row(rows, *number));
        let entries = self.numbers.iter().map(|number| (entry(rows, *number), *number));
        let mut keys = Vec::with_capacity(self.numbers.len());
        keys.extend(entries.filter(|(it, _)| is_wanted(it)).map(|(it, number)| (it.key(), number)));
        keys
    }
}

fn entry<E>(rows: &[Option<E>], number: u32) -> &E {
    rows[number as usize].as_ref().expect("no free row is indexed")
}

fn fingerprint(key: impl TableKey) -> u16 {
    let (first, second) = key.words();
    (IndexKey::FIXED.hash(first ^ second) >> 48) as u16
}
