//! The times in the ids of blocks. They tell a search which blocks it need not read.
//!
//! A run of blocks has two values under its last height. Its *summary* is small, so a search scans
//! those of a whole id window. It reads the *details* only if the summary includes its time.
//!
//! ```text
//! summary    first height, short list of (oldest time, newest time)
//! details    first height, list of (offset of the block, oldest time, newest time)
//! ```
//!
//! Each value is true by itself, so runs may overlap or be missing.

use std::ops::{Range, RangeInclusive};

use rocksdb::{DB, DBRawIterator, ReadOptions, WriteBatch};
use tributary_replica::store::StorageFault;
use tributary_types::codec::{Decode, DecodeError, Encode as _, Reader};
use tributary_types::{BlockHeight, ChainId, TimeMs};

use super::MarkStore;
use crate::fault::{corrupt, rocksdb_read_fault, undecodable};
use crate::keys::chain_start;
use crate::values;

/// No account begins with these bytes. So the keys follow the chain's marks, where thinning ends.
const COMPLETE: u8 = 0xfc;
const SUMMARY: u8 = 0xfd;
const DETAILS: u8 = 0xfe;
const KEY_BYTES: usize = 11;
/// With only one span, a single old id would make a summary include all times since.
const SUMMARY_SPANS_MAX: usize = 4;

/// Some ids of a block have times within this range.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BlockSpan {
    pub height: BlockHeight,
    pub times: RangeInclusive<TimeMs>,
}

type Run = RangeInclusive<BlockHeight>;

impl MarkStore {
    /// `spans` cover all ids of the run's blocks, and ascend by height.
    ///
    /// # Errors
    /// [`StorageFault`], also if the store is closed.
    ///
    /// # Panics
    /// If a span lies before the run, or 65,536 blocks after its start.
    pub fn write_id_times(
        &self,
        chain: ChainId,
        run: &Run,
        spans: &[BlockSpan],
    ) -> Result<(), StorageFault> {
        let mut batch = WriteBatch::default();
        let [summary, details] = [SUMMARY, DETAILS].map(|kind| key(chain, kind, *run.end()));
        let value = values::seal(&summary, |out| {
            run.start().encode(out);
            for (oldest, newest) in summarize(spans) {
                oldest.encode(out);
                newest.encode(out);
            }
        });
        batch.put(summary, value);
        let value = values::seal(&details, |out| {
            run.start().encode(out);
            for BlockSpan { height, times } in spans {
                let offset = u16::try_from(height.get().wrapping_sub(run.start().get()));
                offset.expect("a block of a short run").encode(out);
                times.start().encode(out);
                times.end().encode(out);
            }
        });
        batch.put(details, value);
        self.apply_if_open(batch)
    }

    /// The height up to which no block lacks its times, except in packs.
    ///
    /// # Errors
    /// [`StorageFault`].
    pub fn id_times_complete(&self, chain: ChainId) -> Result<BlockHeight, StorageFault> {
        self.height_at(&key(chain, COMPLETE, BlockHeight::new(0)))
    }

    /// # Errors
    /// [`StorageFault`], also if the store is closed.
    pub fn set_id_times_complete(
        &self,
        chain: ChainId,
        last: BlockHeight,
    ) -> Result<(), StorageFault> {
        let (mut batch, key) = (WriteBatch::default(), key(chain, COMPLETE, BlockHeight::new(0)));
        batch.put(key, values::seal(&key, |out| last.encode(out)));
        self.apply_if_open(batch)
    }

    /// The first run that ends at `height` or above, if it includes that block.
    ///
    /// # Errors
    /// [`StorageFault`].
    pub fn id_times_run(
        &self,
        chain: ChainId,
        height: BlockHeight,
    ) -> Result<Option<Run>, StorageFault> {
        let guard = self.read();
        let Some(rocksdb) = guard.as_ref() else { return Ok(None) };
        let found = self.summary_at(&summaries(rocksdb, chain, height), TimeMs::new(0))?;
        Ok(found.map(|(run, _)| run).filter(|run| run.contains(&height)))
    }

    /// Runs of blocks, at about these heights, that are known to have no id of this time.
    ///
    /// # Errors
    /// [`StorageFault`].
    pub fn runs_without_id(
        &self,
        chain: ChainId,
        within: &Range<BlockHeight>,
        time: TimeMs,
    ) -> Result<Vec<Run>, StorageFault> {
        let (guard, mut without) = (self.read(), Vec::new());
        let Some(rocksdb) = guard.as_ref() else { return Ok(without) };
        let mut entries = summaries(rocksdb, chain, within.start);
        while let Some((run, includes_time)) = self.summary_at(&entries, time)?
            && *run.start() < within.end
        {
            if includes_time {
                without.extend(self.parts_without_id(rocksdb, chain, *run.end(), time)?);
            } else {
                without.push(run);
            }
            entries.next();
        }
        Ok(without)
    }

    /// Also returns whether the summary includes the time.
    fn summary_at(
        &self,
        entries: &DBRawIterator<'_>,
        time: TimeMs,
    ) -> Result<Option<(Run, bool)>, StorageFault> {
        entries.status().map_err(|error| rocksdb_read_fault(self.describe(), &error))?;
        let Some((key, stored)) = entries.item() else { return Ok(None) };
        let Ok([_, _, _, last @ ..]) = <[u8; KEY_BYTES]>::try_from(key) else {
            return Err(corrupt(self.describe(), "a key of another length"));
        };
        let mut reader = Reader::new(self.checked(key, stored)?);
        let mut decode = || {
            let (first, mut includes_time) = (BlockHeight::decode(&mut reader)?, false);
            while reader.remaining() > 0 {
                includes_time |= decode_times(&mut reader)?.contains(&time);
            }
            Ok(Some((first..=BlockHeight::new(u64::from_be_bytes(last)), includes_time)))
        };
        decode().map_err(|error| undecodable(self.describe(), &error))
    }

    /// Of the run that ends at `last`. None, if it was removed meanwhile.
    fn parts_without_id(
        &self,
        rocksdb: &DB,
        chain: ChainId,
        last: BlockHeight,
        time: TimeMs,
    ) -> Result<Vec<Run>, StorageFault> {
        let key = key(chain, DETAILS, last);
        let found = rocksdb.get_pinned(key);
        let found = found.map_err(|error| rocksdb_read_fault(self.describe(), &error))?;
        let Some(stored) = found else { return Ok(Vec::new()) };
        let mut reader = Reader::new(self.checked(&key, &stored)?);
        let mut decode = || {
            let first = u64::decode(&mut reader)?;
            let (mut next, mut parts) = (first, Vec::new());
            while reader.remaining() > 0 {
                let height = first + u64::from(u16::decode(&mut reader)?);
                if decode_times(&mut reader)?.contains(&time) {
                    parts.push(next..height);
                    next = height + 1;
                }
            }
            parts.push(next..last.get() + 1);
            Ok(parts)
        };
        let parts = decode().map_err(|error| undecodable(self.describe(), &error))?;
        let run = |it: Range<u64>| BlockHeight::new(it.start)..=BlockHeight::new(it.end - 1);
        Ok(parts.into_iter().filter(|part| !part.is_empty()).map(run).collect())
    }
}

/// Adds to a batch the removal of the runs that end at `last` or below.
pub(super) fn remove_through(batch: &mut WriteBatch, chain: ChainId, last: BlockHeight) {
    for kind in [SUMMARY, DETAILS] {
        batch.delete_range(key(chain, kind, BlockHeight::new(0)), key(chain, kind, last.next()));
    }
}

/// Joins spans that are a second apart, and ever more distant ones until few are left.
fn summarize(spans: &[BlockSpan]) -> Vec<(TimeMs, TimeMs)> {
    let mut joined: Vec<_> = spans.iter().map(|it| (*it.times.start(), *it.times.end())).collect();
    joined.sort_unstable();
    let mut gap_ms: u64 = 1_000;
    loop {
        joined.dedup_by(|(oldest, newest), (_, end)| {
            let is_near = oldest.since_ms(*end) <= gap_ms;
            if is_near {
                *end = (*end).max(*newest);
            }
            is_near
        });
        if joined.len() <= SUMMARY_SPANS_MAX {
            return joined;
        }
        gap_ms = gap_ms.saturating_mul(2);
    }
}

/// Of the runs that end at `from` or above.
fn summaries(rocksdb: &DB, chain: ChainId, from: BlockHeight) -> DBRawIterator<'_> {
    let mut options = ReadOptions::default();
    options.set_iterate_upper_bound(key(chain, DETAILS, BlockHeight::new(0)));
    let mut entries = rocksdb.raw_iterator_opt(options);
    entries.seek(key(chain, SUMMARY, from));
    entries
}

fn decode_times(reader: &mut Reader<'_>) -> Result<RangeInclusive<TimeMs>, DecodeError> {
    Ok(TimeMs::decode(reader)?..=TimeMs::decode(reader)?)
}

fn key(chain: ChainId, kind: u8, last: BlockHeight) -> [u8; KEY_BYTES] {
    let mut key = [kind; KEY_BYTES];
    key[..2].copy_from_slice(&chain_start(chain));
    key[3..].copy_from_slice(&last.get().to_be_bytes());
    key
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Thinning;

    const CHAIN: ChainId = ChainId::new(1);

    fn at(height: u64) -> BlockHeight {
        BlockHeight::new(height)
    }

    /// Blocks 21 to 30 are unknown, and the last run has no ids.
    fn filled(directory: &tempfile::TempDir) -> MarkStore {
        let store = MarkStore::new(directory.path().join("marks"));
        store.open().unwrap();
        let span = |(height, oldest, newest)| BlockSpan {
            height: at(height),
            times: TimeMs::new(oldest)..=TimeMs::new(newest),
        };
        let spans = [(1, 5, 7), (4, 7, 9), (4, 2, 7), (10, 20, 20)].map(span);
        store.write_id_times(CHAIN, &(at(1)..=at(10)), &spans).unwrap();
        store.write_id_times(CHAIN, &(at(11)..=at(20)), &[span((11, 20, 30))]).unwrap();
        store.write_id_times(CHAIN, &(at(31)..=at(40)), &[]).unwrap();
        store.write_id_times(ChainId::new(2), &(at(1)..=at(99)), &[]).unwrap();
        store
    }

    fn without(store: &MarkStore, within: Range<u64>, time: u64) -> Vec<(u64, u64)> {
        let within = at(within.start)..at(within.end);
        let runs = store.runs_without_id(CHAIN, &within, TimeMs::new(time)).unwrap();
        runs.iter().map(|run| (run.start().get(), run.end().get())).collect()
    }

    #[test]
    fn only_known_blocks_without_the_time_are_ruled_out() {
        let directory = tempfile::tempdir().unwrap();
        let store = filled(&directory);
        assert_eq!(without(&store, 1..99, 7), [(2, 3), (5, 10), (11, 20), (31, 40)]);
        assert_eq!(without(&store, 1..99, 15), [(1, 10), (11, 20), (31, 40)]);
        assert_eq!(without(&store, 10..31, 20), [(1, 9), (12, 20)]);
        assert_eq!(without(&store, 21..31, 0), []);
        store.close();
        assert_eq!(without(&store, 1..99, 7), []);
    }

    #[test]
    fn a_summary_keeps_distant_times_apart_and_includes_all() {
        let span = |(oldest, newest): (u64, u64)| BlockSpan {
            height: at(1),
            times: TimeMs::new(oldest * 1_000)..=TimeMs::new(newest * 1_000),
        };
        let spans =
            [(900, 990), (901, 902), (0, 0), (500, 500), (507, 508), (100, 100), (991, 992)];
        let summary = summarize(&spans.map(span)).into_iter();
        let seconds = summary.map(|(oldest, newest)| (oldest.get() / 1_000, newest.get() / 1_000));
        assert_eq!(Vec::from_iter(seconds), [(0, 0), (100, 100), (500, 508), (900, 992)]);

        let directory = tempfile::tempdir().unwrap();
        let store = filled(&directory);
        store.write_id_times(CHAIN, &(at(1)..=at(10)), &spans.map(span)).unwrap();
        for time in [0, 100_000, 508_000, 950_000] {
            assert_eq!(without(&store, 1..11, time), [(2, 10)]);
        }
    }

    #[test]
    fn thinning_removes_the_runs_that_end_within_it() {
        let directory = tempfile::tempdir().unwrap();
        let store = filled(&directory);
        let run = |chain, height| store.id_times_run(chain, at(height)).unwrap();
        store.set_id_times_complete(CHAIN, at(20)).unwrap();
        assert_eq!([10, 21].map(|it| run(CHAIN, it)), [Some(at(1)..=at(10)), None]);
        assert!(store.thin(Thinning::new(CHAIN, at(1)..=at(19)), &|_, _| Ok(0)).unwrap().is_none());
        assert_eq!(store.id_times_complete(CHAIN).unwrap(), at(20));
        assert_eq!(without(&store, 1..99, 20), [(12, 20), (31, 40)]);
        assert_eq!(run(ChainId::new(2), 1), Some(at(1)..=at(99)));
    }

    #[test]
    fn the_stored_form_stays() {
        let directory = tempfile::tempdir().unwrap();
        let store = filled(&directory);
        let value = |kind| {
            let key = [0, 1, kind, 0, 0, 0, 0, 0, 0, 0, 20];
            let stored = store.read().as_ref().unwrap().get(key).unwrap().unwrap();
            store.checked(&key, &stored).unwrap().to_vec()
        };
        let [first, oldest, newest] = [11, 20, 30].map(u64::to_le_bytes);
        assert_eq!(value(0xfd), [first, oldest, newest].concat());
        assert_eq!(value(0xfe), [&first[..], &[0, 0], &oldest, &newest].concat());
    }
}
