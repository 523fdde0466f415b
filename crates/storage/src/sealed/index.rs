//! The index of the long logs: a RocksDB of its own, which is opened when it is first needed.
//!
//! ```text
//! chain, log, record's key  → of the records with that key the one that expires last, and its page
//! chain, log, page's number → the page's hash
//! chain, log                → the newest page in the index
//! ```
//!
//! A page enters the index together with that mark, in one write. There is no write-ahead log: a
//! crash takes the last pages and their marks, and the next start adds them again. The whole index
//! is derived from the pages, so a damaged one is deleted and built again.
//!
//! Compactions leave out the records that have expired. The hashes stay: with 200 new records a second
//! they take about 100 MB a year.

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, OnceLock, PoisonError, RwLock};

use rocksdb::compaction_filter::Decision;
use rocksdb::{
    BlockBasedIndexType, BlockBasedOptions, Cache, ChecksumType, DB, DBCompressionType, Options,
    WriteBatch, WriteOptions,
};
use tributary_files::{PUBLIC_MODE, create_directory};
use tributary_ledger::sealed::{Found, LogId, RecordKey, SealedId, SealedInfo, SealedPage};
use tributary_replica::Retained;
use tributary_replica::store::StorageFault;
use tributary_types::{ChainId, TimeMs};

use super::log_key;
use crate::database::engine_options;
use crate::fault::{corrupt, io_fault, rocksdb_read_fault};
use crate::values;

const ENGINE_DIRECTORY: &str = "index";
/// While this file exists, the index is deleted before it is opened.
const DAMAGED_FILE: &str = "index-damaged";

/// Memory for filters and for blocks of the index. The page cache holds further ones.
const CACHE_BYTES: usize = 128 << 20;
/// Memory for writes that are not flushed. RocksDB has two such buffers.
const WRITE_BUFFER_BYTES: usize = 32 << 20;
/// With these, about one in a hundred searches for an absent key reads a block of a file.
const FILTER_BITS_PER_KEY: f64 = 10.0;

/// For the beginning of a key: its log, and the time up to which that log's records have expired.
type Expired = RwLock<BTreeMap<[u8; 3], (LogId, TimeMs)>>;

/// See the module head.
pub(super) struct SealedIndex {
    directory: PathBuf,
    rocksdb: OnceLock<DB>,
    /// Held while the index is opened or written.
    writer: Mutex<()>,
    expired: Arc<Expired>,
}

impl SealedIndex {
    pub(super) fn new(directory: &Path) -> Self {
        let (rocksdb, writer, expired) = Default::default();
        Self { directory: directory.to_owned(), rocksdb, writer, expired }
    }

    /// Whether this page has been added. If the index has gone past its number without it, the index
    /// counts as damaged: a snapshot has replaced blocks that a lying leader committed only here.
    pub(super) fn has(&self, chain: ChainId, page: &SealedInfo) -> Result<bool, StorageFault> {
        let (SealedId { log, number }, hash) = (page.id, page.hash.as_bytes());
        if self.find(&log_key(chain, log), 0)?.is_none_or(|mark| mark.page < number) {
            return Ok(false);
        }
        if self.find(&page_key(chain, page.id), hash.len())?.is_some_and(|it| it.records == hash) {
            return Ok(true);
        }
        let reason = format!("it does not have the sealed page {number} of chain {chain}'s state");
        Err(self.noted(corrupt(self.describe(), reason)))
    }

    /// Adds a page, unless [`SealedIndex::has`] it. So pages enter in their order, and of records
    /// that expire together the newest stays.
    pub(super) fn add(&self, chain: ChainId, page: &SealedPage) -> Result<(), StorageFault> {
        let (rocksdb, log, info) = (self.rocksdb()?, page.id.log, page.info());
        let _writer = self.writer.lock().unwrap_or_else(PoisonError::into_inner);
        if self.has(chain, &info)? {
            return Ok(());
        }
        let mut batch = WriteBatch::default();
        let mut put = |key: &[u8], record: &[u8]| {
            let value = values::seal(key, |out| {
                out.extend_from_slice(&page.id.number.to_le_bytes());
                out.extend_from_slice(record);
            });
            batch.put(key, value);
        };
        for record in page.each_record() {
            let key = record_key(chain, log, log.key_of(record));
            let known = self.find(&key, record.len())?;
            if known.is_none_or(|known| log.time_of(&known.records) <= log.time_of(record)) {
                put(&key, record);
            }
        }
        put(&page_key(chain, page.id), info.hash.as_bytes());
        put(&log_key(chain, log), &[]);
        let mut options = WriteOptions::default();
        options.disable_wal(true);
        let written = rocksdb.write_opt(batch, &options);
        // A write also reports what a compaction could not read.
        written.map_err(|error| self.noted(rocksdb_read_fault(self.describe(), &error)))
    }

    pub(super) fn get(
        &self,
        chain: ChainId,
        log: LogId,
        key: RecordKey,
    ) -> Result<Found, StorageFault> {
        let found = self.find(&record_key(chain, log, key), log.record_bytes())?;
        Ok(found.unwrap_or_default())
    }

    pub(super) fn expire(&self, chain: ChainId, retained: &[Retained]) {
        let entry = |it: &Retained| (log_key(chain, it.log), (it.log, it.expired_through));
        let mut expired = self.expired.write().unwrap_or_else(PoisonError::into_inner);
        expired.extend(retained.iter().map(entry));
    }

    fn find(&self, key: &[u8], record_bytes: usize) -> Result<Option<Found>, StorageFault> {
        let stored = self.rocksdb()?.get_pinned(key);
        let stored = stored.map_err(|it| self.noted(rocksdb_read_fault(self.describe(), &it)))?;
        let Some(stored) = stored else { return Ok(None) };
        let (page, record) = open_value(key, &stored, record_bytes)
            .map_err(|reason| self.noted(corrupt(self.describe(), reason)))?;
        Ok(Some(Found { page, records: record.to_vec() }))
    }

    fn rocksdb(&self) -> Result<&DB, StorageFault> {
        if let Some(rocksdb) = self.rocksdb.get() {
            return Ok(rocksdb);
        }
        let _writer = self.writer.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(rocksdb) = self.rocksdb.get() {
            return Ok(rocksdb);
        }
        // Nothing has relied on the index yet, so an empty one can take its place.
        let opened = match self.open() {
            Err(fault @ StorageFault::Corrupt { .. }) => {
                let fault = self.noted(fault);
                tracing::error!("{fault}");
                self.open()
            }
            opened => opened,
        }?;
        Ok(self.rocksdb.get_or_init(|| opened))
    }

    fn open(&self) -> Result<DB, StorageFault> {
        self.remove_if_damaged().map_err(|error| io_fault(self.describe(), &error))?;
        let options = options(Arc::clone(&self.expired));
        DB::open(&options, self.directory.join(ENGINE_DIRECTORY))
            .map_err(|error| rocksdb_read_fault(self.describe(), &error))
    }

    fn remove_if_damaged(&self) -> io::Result<()> {
        create_directory(&self.directory)?;
        let note = self.directory.join(DAMAGED_FILE);
        if !note.try_exists()? {
            return Ok(());
        }
        match fs::remove_dir_all(self.directory.join(ENGINE_DIRECTORY)) {
            Err(error) if error.kind() != ErrorKind::NotFound => return Err(error),
            _ => tributary_files::sync_directory(&self.directory)?,
        }
        fs::remove_file(note)
    }

    /// Notes damage for the next opening, and says so in the fault.
    fn noted(&self, fault: StorageFault) -> StorageFault {
        let StorageFault::Corrupt { what, reason } = fault else { return fault };
        let note = self.directory.join(DAMAGED_FILE);
        match tributary_files::replace(&note, &reason, PUBLIC_MODE) {
            Ok(()) => corrupt(what, format!("{reason}. A start of the node builds it again")),
            Err(error) => io_fault(format!("write {}", note.display()), &error),
        }
    }

    fn describe(&self) -> String {
        format!("index {}", self.directory.join(ENGINE_DIRECTORY).display())
    }
}

fn record_key(chain: ChainId, log: LogId, (high, low): RecordKey) -> Vec<u8> {
    [&log_key(chain, log)[..], &high.to_be_bytes(), &low.to_be_bytes()].concat()
}

fn page_key(chain: ChainId, id: SealedId) -> Vec<u8> {
    [&log_key(chain, id.log)[..], &id.number.to_be_bytes()].concat()
}

/// The page's number and the record. A mark has no record.
fn open_value<'a>(
    key: &[u8],
    stored: &'a [u8],
    record_bytes: usize,
) -> Result<(u64, &'a [u8]), String> {
    match values::open(key, stored)?.split_first_chunk() {
        Some((page, record)) if record.len() == record_bytes => {
            Ok((u64::from_le_bytes(*page), record))
        }
        _ => Err(format!("a value of {} bytes", stored.len())),
    }
}

/// False for a mark, for a hash, and for a damaged value: a read must find that, and not nothing.
fn has_expired(expired: &Expired, key: &[u8], stored: &[u8]) -> bool {
    let expired = expired.read().unwrap_or_else(PoisonError::into_inner);
    key.first_chunk::<3>().and_then(|start| expired.get(start)).is_some_and(|(log, through)| {
        open_value(key, stored, log.record_bytes())
            .is_ok_and(|(_, record)| log.time_of(record) <= *through)
    })
}

fn options(expired: Arc<Expired>) -> Options {
    let mut table = BlockBasedOptions::default();
    table.set_block_cache(&Cache::new_lru_cache(CACHE_BYTES));
    table.set_checksum_type(ChecksumType::XXH3);
    table.set_bloom_filter(FILTER_BITS_PER_KEY, false);
    // The filters of billions of keys do not fit the cache, so they are read in parts.
    table.set_index_type(BlockBasedIndexType::TwoLevelIndexSearch);
    table.set_partition_filters(true);
    table.set_cache_index_and_filter_blocks(true);
    let mut options = engine_options();
    options.set_block_based_table_factory(&table);
    options.set_compression_type(DBCompressionType::Lz4);
    options.set_write_buffer_size(WRITE_BUFFER_BYTES);
    options.set_compaction_filter("expired", move |_level: u32, key: &[u8], stored: &[u8]| {
        if has_expired(&expired, key, stored) { Decision::Remove } else { Decision::Keep }
    });
    options
}

#[cfg(test)]
mod tests {
    use tributary_testing::sealed::sample_page;

    use super::*;

    #[test]
    fn a_compaction_forgets_expired_records_and_keeps_the_mark() {
        let directory = tempfile::tempdir().unwrap();
        let (index, log) = (SealedIndex::new(directory.path()), LogId::References);
        let [one, two] = [1, 2].map(ChainId::new);
        let page = sample_page(log, 5, 0..3);
        let records: Vec<_> = page.each_record().collect();
        index.add(one, &page).unwrap();
        index.add(two, &page).unwrap();
        let expired_through = log.time_of(records[1]);
        index.expire(one, &[Retained { log, first_page: 0, expired_through }]);
        index.rocksdb().unwrap().compact_range(None::<&[u8]>, None::<&[u8]>);
        let kept = |chain| {
            let is_kept =
                |it: &&[u8]| index.get(chain, log, log.key_of(it)).unwrap().records == *it;
            records.iter().map(is_kept).collect::<Vec<_>>()
        };
        assert_eq!([kept(one), kept(two)], [[false, false, true], [true; 3]]);
        assert!(index.has(one, &page.info()).unwrap());
    }
}
