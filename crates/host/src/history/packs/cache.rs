//! What was last read from the store, verified. All chains share it.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex};
use std::time::Instant;

use tributary_storage::PackId;
use tributary_types::{BlockHeight, ChainId, Hash};

use super::format::{Frame, Outline};
use super::id_times::SeenFrames;
use super::lock;

/// Bytes of blocks.
const FRAMES_BYTES_MAX: u64 = 32 << 20;
/// One has about 5 KB.
const OUTLINES_MAX: u64 = 512;
/// Packs whose frames are being noted.
const SEEN_PACKS_MAX: u64 = 128;
const LISTINGS_MAX: u64 = 32;

pub struct Caches {
    /// By the hash in the pack's name, and the last height.
    pub frames: Cache<(Hash, BlockHeight), Frame>,
    pub outlines: Cache<PackId, Outline>,
    pub seen_frames: Cache<PackId, SeenFrames>,
    /// By folder, with the time of the listing. These are only names, and not verified.
    pub listings: Cache<(ChainId, u64), (Instant, Vec<PackId>)>,
}

/// Evicts the least recently used entry first, but always keeps one.
pub struct Cache<K, V> {
    /// With their weights, the most recently used first.
    entries: Mutex<VecDeque<(K, Arc<V>, u64)>>,
    weight_max: u64,
}

impl Default for Caches {
    fn default() -> Self {
        Self {
            frames: Cache::new(FRAMES_BYTES_MAX),
            outlines: Cache::new(OUTLINES_MAX),
            seen_frames: Cache::new(SEEN_PACKS_MAX),
            listings: Cache::new(LISTINGS_MAX),
        }
    }
}

impl<K: PartialEq, V> Cache<K, V> {
    fn new(weight_max: u64) -> Self {
        Self { entries: Mutex::default(), weight_max }
    }

    pub fn get(&self, key: &K) -> Option<Arc<V>> {
        let mut entries = lock(&self.entries);
        let index = entries.iter().position(|(known, ..)| known == key)?;
        let entry = entries.remove(index)?;
        let value = Arc::clone(&entry.1);
        entries.push_front(entry);
        Some(value)
    }

    pub fn put(&self, key: K, value: V, weight: u64) -> Arc<V> {
        let (value, mut entries) = (Arc::new(value), lock(&self.entries));
        let mut total = weight;
        entries.retain(|(known, ..)| *known != key);
        entries.retain(|(.., weight)| {
            total += weight;
            total <= self.weight_max
        });
        entries.push_front((key, Arc::clone(&value), weight));
        value
    }

    pub fn remove(&self, key: &K) {
        lock(&self.entries).retain(|(known, ..)| known != key);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_least_recently_used_entry_leaves_first() {
        let cache = Cache::new(4);
        cache.put(1, (), 2);
        cache.put(2, (), 2);
        cache.get(&1);
        cache.put(3, (), 2);
        assert_eq!([1, 2, 3].map(|key| cache.get(&key).is_some()), [true, false, true]);
        cache.put(4, (), 9);
        assert_eq!([1, 3, 4].map(|key| cache.get(&key).is_some()), [false, false, true]);
    }
}
