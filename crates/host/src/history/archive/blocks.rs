//! Reads the blocks and certificates of one chain, also those that are not stored yet.

use std::collections::BTreeMap;
use std::ops::{Range, RangeInclusive};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tributary_chain::{Certificate, Header};
use tributary_replica::ExecutedBlock;
use tributary_replica::store::{BlockStore, StorageFault, StoredBlock};
use tributary_types::{BlockHeight, ChainId, Encode as _, PaymentId, TimeMs};
use tributary_wire::node::ArchivedBlock;

use crate::history::archive::block::Block;
use crate::history::archive::cache::BlockCache;
use crate::history::archive::id_times::{IdTimes, KnownTimes};
use crate::history::archive::marks::Marks;
use crate::history::archive::verify;

/// Bounds the stored blocks of one chain that stay in memory.
const RECENT_BYTES_MAX: usize = 4 << 20;

/// Shared by all readers of one chain. A block enters [`Waiting`] when it is executed and leaves it
/// when the archive has stored it. The archive's queue bounds how many wait.
pub struct BlockReader {
    chain: ChainId,
    store: Arc<dyn BlockStore>,
    waiting: Mutex<Waiting>,
    recent: Mutex<Recent>,
    cache: Mutex<BlockCache>,
    id_times: Mutex<KnownTimes>,
    /// They have the times of the ids in older blocks.
    marks: Option<Arc<Marks>>,
    decoded: AtomicU64,
}

#[derive(Default)]
struct Waiting {
    blocks: BTreeMap<BlockHeight, Arc<ExecutedBlock>>,
    certificates: BTreeMap<BlockHeight, (Header, Certificate)>,
    /// Outcomes of all blocks that have waited here.
    outcomes: u64,
}

/// Blocks that were just stored. Marks and the index are about to read them.
#[derive(Default)]
struct Recent {
    blocks: BTreeMap<BlockHeight, StoredBlock>,
    bytes: usize,
}

impl std::fmt::Debug for BlockReader {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "BlockReader(chain {})", self.chain)
    }
}

impl BlockReader {
    #[must_use]
    pub fn new(chain: ChainId, store: Arc<dyn BlockStore>, cached_payments_max: usize) -> Self {
        let cache = Mutex::new(BlockCache::new(cached_payments_max));
        let (waiting, recent, id_times, decoded) = Default::default();
        Self { chain, store, waiting, recent, cache, id_times, marks: None, decoded }
    }

    #[must_use]
    pub fn with_marks(self, marks: &Arc<Marks>) -> Self {
        Self { marks: Some(Arc::clone(marks)), ..self }
    }

    #[must_use]
    pub const fn chain(&self) -> ChainId {
        self.chain
    }

    /// Makes an executed block readable before it is stored.
    pub fn block_is_executed(&self, block: Arc<ExecutedBlock>) {
        let mut waiting = self.waiting();
        waiting.outcomes += block.outcomes.len() as u64;
        waiting.blocks.insert(block.header.height, block);
    }

    /// The number of outcomes that were executed since the process began.
    pub fn executed(&self) -> u64 {
        self.waiting().outcomes
    }

    /// Makes a certificate readable before it is stored.
    pub fn header_is_certified(&self, header: Header, certificate: Certificate) {
        self.waiting().certificates.insert(header.height, (header, certificate));
    }

    pub fn block_is_stored(&self, height: BlockHeight) {
        self.waiting().blocks.remove(&height);
    }

    /// Serves a stored block from memory until [`BlockReader::release_recent`], if it fits.
    pub(super) fn keep_recent(&self, mut block: StoredBlock) {
        let mut recent = lock(&self.recent);
        let bytes = size_of::<StoredBlock>() + block.body.len() + block.outcomes.len();
        if recent.bytes + bytes <= RECENT_BYTES_MAX {
            // The body can be a slice of a much larger buffer, which it would keep alive.
            block.body = block.body.to_vec().into();
            recent.bytes += bytes;
            recent.blocks.insert(block.header.height, block);
        }
    }

    pub(super) fn release_recent(&self) {
        // Freed outside the lock, because the calling thread has a low priority.
        let released = std::mem::take(&mut *lock(&self.recent));
        drop(released);
    }

    pub fn certificate_is_stored(&self, height: BlockHeight) {
        self.waiting().certificates.remove(&height);
    }

    /// Remembers the times of the ids in a block.
    pub fn note_ids(&self, height: BlockHeight, times: IdTimes) {
        lock(&self.id_times).note(height, times);
    }

    pub(super) fn noted_ids(&self, height: BlockHeight) -> Option<IdTimes> {
        lock(&self.id_times).get(height)
    }

    /// The last of the executed blocks up to `last` that no longer waits to be stored.
    pub(super) fn last_stored(&self, last: BlockHeight) -> BlockHeight {
        let first = self.waiting().blocks.keys().next().copied();
        first.map_or(last, |first| last.min(BlockHeight::new(first.get().saturating_sub(1))))
    }

    /// The heights in `within` whose blocks may have an outcome of `id`, ascending. No block is
    /// read for this.
    pub fn candidates(
        &self,
        within: Range<BlockHeight>,
        id: &PaymentId,
    ) -> Result<Vec<BlockHeight>, StorageFault> {
        let mut without = self.store.runs_without_id(self.chain, within.clone(), id.time())?;
        if let Some(marks) = &self.marks {
            without.extend(marks.runs_without_id(self.chain, &within, id.time()));
        }
        without.sort_unstable_by_key(|run| *run.start());
        let (known, mut next, mut heights) = (lock(&self.id_times), within.start, Vec::new());
        for run in without {
            heights.extend(known.candidates(next..within.end.min(*run.start()), id));
            next = next.max(run.end().next());
        }
        heights.extend(known.candidates(next..within.end, id));
        Ok(heights)
    }

    /// Whether the index of packs has the times of a block's ids.
    pub(super) fn has_packed_id_times(&self, height: BlockHeight) -> Result<bool, StorageFault> {
        let of_no_id = TimeMs::new(u64::MAX);
        let known = self.store.runs_without_id(self.chain, height..height.next(), of_no_id)?;
        Ok(known.iter().any(|run| run.contains(&height)))
    }

    /// The decoded block at a height; `None` if this replica lacks it. A replica that a snapshot
    /// took past some blocks lacks them until they are fetched.
    pub fn block(&self, height: BlockHeight) -> Result<Option<Arc<Block>>, StorageFault> {
        if let Some(block) = self.cached(height) {
            return Ok(Some(block));
        }
        let Some(stored) = self.stored(height)? else { return Ok(None) };
        let block = Block::decode(&stored)?;
        self.decoded.fetch_add(1, Ordering::Relaxed);
        Ok(Some(self.keep(block)))
    }

    /// The block if it is cached. This never waits for the disk.
    pub fn cached(&self, height: BlockHeight) -> Option<Arc<Block>> {
        lock(&self.cache).get(height)
    }

    /// Caches a block. Threads that have decoded it at the same time get the same copy.
    pub fn keep(&self, block: Block) -> Arc<Block> {
        let (height, block) = (block.header.height, Arc::new(block));
        // Freed outside the lock, which the network's threads take too.
        let evicted = lock(&self.cache).put(Arc::clone(&block));
        drop(evicted);
        self.cached(height).unwrap_or(block)
    }

    /// How often [`BlockReader::block`] had to read a block that was not cached.
    pub fn decoded(&self) -> u64 {
        self.decoded.load(Ordering::Relaxed)
    }

    /// The block at a height, not decoded. It bypasses the cache: this is for scans that read many
    /// blocks once. A block that is damaged except for its header counts as missing, so it is
    /// fetched again.
    pub fn stored(&self, height: BlockHeight) -> Result<Option<StoredBlock>, StorageFault> {
        if let Some(block) = lock(&self.recent).blocks.get(&height) {
            return Ok(Some(block.clone()));
        }
        let waiting = self.waiting().blocks.get(&height).cloned();
        match waiting {
            Some(block) => Ok(Some(StoredBlock {
                header: block.header.clone(),
                body: block.body.clone(),
                outcomes: block.outcomes.to_bytes().into(),
            })),
            // It may have been stored between the two lookups, never the reverse.
            None => self.store.block(self.chain, height).or_else(|fault| match fault {
                StorageFault::Corrupt { .. } if self.header(height).is_ok() => {
                    tracing::error!(chain = %self.chain, "damaged block {height} is refetched: {fault}");
                    Ok(None)
                }
                fault => Err(fault),
            }),
        }
    }

    pub fn header(&self, height: BlockHeight) -> Result<Option<Header>, StorageFault> {
        let waiting = self.waiting().blocks.get(&height).map(|block| block.header.clone());
        match waiting {
            Some(header) => Ok(Some(header)),
            None => self.store.header(self.chain, height),
        }
    }

    /// Whether this replica has the block, on its disk or in a pack. It reads no block.
    pub fn has(&self, height: BlockHeight) -> Result<bool, StorageFault> {
        let is_waiting = self.waiting().blocks.contains_key(&height);
        Ok(is_waiting || self.first_gap(height..=height)?.is_none())
    }

    /// The lowest certified header at `height` or above that this replica has.
    pub fn certificate_from(
        &self,
        height: BlockHeight,
    ) -> Result<Option<(Header, Certificate)>, StorageFault> {
        let waiting = self.waiting().certificates.range(height..).next().map(|(_, it)| it.clone());
        // It may have been stored between the two lookups, never the reverse.
        let stored = self.store.certificate_from(self.chain, height)?;
        let found = waiting.into_iter().chain(stored);
        Ok(found.min_by_key(|(header, _)| header.height))
    }

    /// The lowest height up to `last` whose block time is at least `time`.
    pub fn first_height_from(
        &self,
        time: TimeMs,
        last: BlockHeight,
    ) -> Result<Option<BlockHeight>, StorageFault> {
        let waiting: Vec<_> = {
            let waiting = self.waiting();
            waiting.blocks.values().map(|block| (block.header.height, block.header.time)).collect()
        };
        let first_waiting = waiting.first().map_or(last.next(), |(height, _)| *height);
        let stored_last =
            BlockHeight::new(first_waiting.get().min(last.next().get()).saturating_sub(1));
        let stored = self.store.first_height_from(self.chain, time, stored_last)?;
        let in_waiting = || waiting.iter().find(|(height, at)| *height <= last && *at >= time);
        Ok(stored.or_else(|| in_waiting().map(|(height, _)| *height)))
    }

    /// The lowest run of heights in `within` without a block.
    pub fn first_gap(
        &self,
        within: RangeInclusive<BlockHeight>,
    ) -> Result<Option<RangeInclusive<BlockHeight>>, StorageFault> {
        self.store.first_gap(self.chain, within)
    }

    /// Stores blocks of other replicas and their certificates. They must be verified.
    pub fn put_fetched(&self, blocks: &[ArchivedBlock]) -> Result<(), StorageFault> {
        for block in blocks {
            if let Some(certificate) = &block.certificate {
                self.store.put_certificate(&block.header, certificate)?;
            }
        }
        let stored: Vec<_> = blocks.iter().map(verify::stored).collect();
        self.store.put_blocks(&stored)
    }

    /// Stores a checked certificate of a block that is here.
    pub fn put_fetched_certificate(
        &self,
        header: &Header,
        certificate: &Certificate,
    ) -> Result<(), StorageFault> {
        self.store.put_certificate(header, certificate)
    }

    fn waiting(&self) -> MutexGuard<'_, Waiting> {
        lock(&self.waiting)
    }
}

/// The guarded value is valid after every statement, so a panic of another thread does not spoil
/// it.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::archive::block::samples::{replica_with, stored_block_of};

    #[test]
    fn recent_blocks_need_no_store_and_are_bounded() {
        let reader = replica_with(&[]);
        let keep = |height| {
            let body = vec![0_u8; RECENT_BYTES_MAX / 2].into();
            reader.keep_recent(StoredBlock { body, ..stored_block_of(height, 1, vec![], vec![]) });
        };
        let kept = || [1, 2].map(|it| reader.stored(BlockHeight::new(it)).unwrap().is_some());
        keep(1);
        keep(2);
        assert_eq!(kept(), [true, false]);
        reader.release_recent();
        keep(2);
        assert_eq!(kept(), [false, true]);
    }
}
