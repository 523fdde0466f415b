//! Which packs of old blocks a node knows to be in its store, in a RocksDB of its own.
//!
//! ```text
//! database/packs/    chain → the height up to which no pack is lacking;
//!                    chain, last height → a pack, and the times of its ids
//! ```
//!
//! Every write is synced. Packs of one chain never overlap. Programs of earlier releases do not look
//! into this directory, and would refuse a further column family in the main database.

use std::path::PathBuf;
use std::sync::{Mutex, PoisonError};

use rocksdb::{DB, WriteOptions};
use tributary_replica::store::StorageFault;
use tributary_types::codec::{Decode, Encode, decode_exact};
use tributary_types::{BlockHeight, ChainId, Hash, TimeMs, canonical};

use crate::database::{DatabaseLimits, options};
use crate::family::{table_cache, table_options};
use crate::fault::{corrupt, rocksdb_fault, rocksdb_read_fault, undecodable};
use crate::keys::{chain_start, height_key};
use crate::{search, values};

const LIMITS: DatabaseLimits = DatabaseLimits { cache_bytes: 4 << 20, write_buffer_bytes: 1 << 20 };
const OPEN_FILES_MAX: i32 = 32;
/// Most packs that one call of [`PackIndex::advance`] passes.
const ADVANCE_PACKS_MAX: usize = 16_384;

/// Consecutive blocks of one chain. All of it follows from the blocks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PackId {
    pub chain: ChainId,
    pub first: BlockHeight,
    pub last: BlockHeight,
    /// The time of the last block.
    pub time: TimeMs,
    /// The id of the last block's epoch; 0 before the first restore.
    pub epoch: u64,
    /// The hash of the last header, which proves all blocks.
    pub hash: Hash,
}
canonical!(PackId {
    chain: ChainId,
    first: BlockHeight,
    last: BlockHeight,
    time: TimeMs,
    epoch: u64,
    hash: Hash,
});

/// A pack, and what [`PackIndex::set_id_times`] has stored.
type Entry = (PackId, Vec<u8>);

/// The packs of all chains of a process.
pub struct PackIndex {
    path: PathBuf,
    rocksdb: DB,
    /// Held from the search for an overlap to the write.
    recording: Mutex<()>,
}

impl PackIndex {
    pub(crate) fn open(path: PathBuf) -> Result<Self, StorageFault> {
        let mut options = options(LIMITS);
        options.set_max_open_files(OPEN_FILES_MAX);
        table_options(&mut options, &table_cache(LIMITS.cache_bytes));
        let rocksdb = DB::open(&options, &path)
            .map_err(|error| rocksdb_fault(format!("open {}", path.display()), &error))?;
        Ok(Self { path, rocksdb, recording: Mutex::default() })
    }

    /// # Errors
    /// [`StorageFault`].
    pub fn is_empty(&self) -> Result<bool, StorageFault> {
        let mut entries = self.rocksdb.raw_iterator();
        entries.seek_to_first();
        entries.status().map_err(|error| rocksdb_read_fault(self.describe(), &error))?;
        Ok(!entries.valid())
    }

    /// The pack with the block at `height`, or else the next one above it.
    ///
    /// # Errors
    /// [`StorageFault`].
    pub fn first_from(
        &self,
        chain: ChainId,
        height: BlockHeight,
    ) -> Result<Option<PackId>, StorageFault> {
        let mut entries = self.rocksdb.raw_iterator();
        entries.seek(height_key(chain, height));
        entries.status().map_err(|error| rocksdb_read_fault(self.describe(), &error))?;
        let found = entries.item().filter(|(key, _)| key.starts_with(&chain_start(chain)));
        let found = found.map(|(key, stored)| self.decode::<Entry>(key, stored)).transpose()?;
        Ok(found.map(|(pack, _)| pack))
    }

    /// The pack with the block at `height`.
    ///
    /// # Errors
    /// [`StorageFault`].
    pub fn containing(
        &self,
        chain: ChainId,
        height: BlockHeight,
    ) -> Result<Option<PackId>, StorageFault> {
        Ok(self.first_from(chain, height)?.filter(|pack| pack.first <= height))
    }

    /// The lowest pack with a block whose time is at least `time`.
    ///
    /// # Errors
    /// [`StorageFault`].
    pub fn first_from_time(
        &self,
        chain: ChainId,
        time: TimeMs,
    ) -> Result<Option<PackId>, StorageFault> {
        let last = search::first_height_from(time, BlockHeight::new(u64::MAX), |height| {
            Ok(self.first_from(chain, height)?.map(|pack| (pack.last, pack.time)))
        })?;
        last.map_or(Ok(None), |last| self.first_from(chain, last))
    }

    /// Records a pack. Returns `false`, and changes nothing, if another one has some of its heights.
    ///
    /// # Errors
    /// [`StorageFault`].
    pub fn record(&self, pack: &PackId) -> Result<bool, StorageFault> {
        let _recording = self.recording.lock().unwrap_or_else(PoisonError::into_inner);
        match self.first_from(pack.chain, pack.first)? {
            Some(known) if known.first <= pack.last => Ok(known == *pack),
            _ => self.set_id_times(pack, Vec::new()).map(|()| true),
        }
    }

    /// Stores the times in the ids of a recorded pack, in the caller's encoding.
    ///
    /// # Errors
    /// [`StorageFault`].
    pub fn set_id_times(&self, pack: &PackId, times: Vec<u8>) -> Result<(), StorageFault> {
        self.put(&height_key(pack.chain, pack.last), &(*pack, times))
    }

    /// Empty if none were stored.
    ///
    /// # Errors
    /// [`StorageFault`].
    pub fn id_times(&self, pack: &PackId) -> Result<Vec<u8>, StorageFault> {
        let found = self.get::<Entry>(&height_key(pack.chain, pack.last))?;
        Ok(found.map(|(_, times)| times).unwrap_or_default())
    }

    /// The height up to which all blocks are in packs, as of the last [`PackIndex::advance`].
    ///
    /// # Errors
    /// [`StorageFault`].
    pub fn packed(&self, chain: ChainId) -> Result<BlockHeight, StorageFault> {
        Ok(self.get(&chain_start(chain))?.unwrap_or_default())
    }

    /// Moves [`PackIndex::packed`] past some of the packs that continue it, and returns it.
    ///
    /// # Errors
    /// [`StorageFault`].
    pub fn advance(&self, chain: ChainId) -> Result<BlockHeight, StorageFault> {
        let before = self.packed(chain)?;
        let mut packed = before;
        for _ in 0..ADVANCE_PACKS_MAX {
            let Some(next) = self.containing(chain, packed.next())? else { break };
            packed = next.last;
        }
        if packed > before {
            self.put(&chain_start(chain), &packed)?;
        }
        Ok(packed)
    }

    fn get<T: Decode>(&self, key: &[u8]) -> Result<Option<T>, StorageFault> {
        let found = self.rocksdb.get_pinned(key);
        let found = found.map_err(|error| rocksdb_read_fault(self.describe(), &error))?;
        found.map(|stored| self.decode(key, &stored)).transpose()
    }

    fn put(&self, key: &[u8], value: &impl Encode) -> Result<(), StorageFault> {
        let mut options = WriteOptions::default();
        options.set_sync(true);
        let written =
            self.rocksdb.put_opt(key, values::seal(key, |out| value.encode(out)), &options);
        written.map_err(|error| rocksdb_fault(format!("write {}", self.describe()), &error))
    }

    fn decode<T: Decode>(&self, key: &[u8], stored: &[u8]) -> Result<T, StorageFault> {
        let value = values::open(key, stored).map_err(|reason| corrupt(self.describe(), reason))?;
        decode_exact(value).map_err(|error| undecodable(self.describe(), &error))
    }

    fn describe(&self) -> String {
        self.path.display().to_string()
    }
}
