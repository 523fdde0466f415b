//! The marks of accounts' histories: values by chain, account and height, in a RocksDB of their own.
//!
//! ```text
//! database/marks/    chain → the last marked height; chain, account, height → a mark;
//!                    chain, 0 → the last thinned height; chain, kind, height → times of ids
//! ```
//!
//! Marks are made from blocks and can be made again. So nothing is synced, and a damaged store is
//! deleted. A crash loses the newest writes, each as a whole. Programs of earlier releases do not
//! look into this directory, and would refuse a further column family in the main database.

mod id_times;
mod thinning;

use std::io::ErrorKind;
use std::path::PathBuf;
use std::sync::{PoisonError, RwLock, RwLockReadGuard};

use rocksdb::{DB, ReadOptions, WriteBatch, WriteOptions};
use tributary_replica::store::StorageFault;
use tributary_types::codec::{Encode as _, decode_exact};
use tributary_types::{AccountId, BlockHeight, ChainId};

pub use self::id_times::BlockSpan;
pub use self::thinning::Thinning;
use crate::database::{DatabaseLimits, options};
use crate::family::{table_cache, table_options};
use crate::fault::{corrupt, io_fault, rocksdb_fault, rocksdb_read_fault, undecodable};
use crate::keys::chain_start;
use crate::values;

const LIMITS: DatabaseLimits = DatabaseLimits { cache_bytes: 8 << 20, write_buffer_bytes: 8 << 20 };
const OPEN_FILES_MAX: i32 = 64;
/// The bytes of chain and account in the key of a mark.
const ACCOUNT_KEY_BYTES: usize = 18;

/// The marks of all chains of a process. While it is closed, it has none.
pub struct MarkStore {
    path: PathBuf,
    rocksdb: RwLock<Option<DB>>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredMark {
    pub account: AccountId,
    pub height: BlockHeight,
    pub value: Vec<u8>,
}

impl MarkStore {
    /// A closed store.
    #[must_use]
    pub fn new(path: PathBuf) -> Self {
        Self { path, rocksdb: RwLock::new(None) }
    }

    /// Opens the store unless it is open, and creates it if it is missing.
    ///
    /// # Errors
    /// [`StorageFault`].
    pub fn open(&self) -> Result<(), StorageFault> {
        if self.read().is_some() {
            return Ok(());
        }
        let mut options = options(LIMITS);
        options.set_max_open_files(OPEN_FILES_MAX);
        table_options(&mut options, &table_cache(LIMITS.cache_bytes));
        let opened = DB::open(&options, &self.path)
            .map_err(|error| rocksdb_read_fault(self.describe(), &error))?;
        *self.rocksdb.write().unwrap_or_else(PoisonError::into_inner) = Some(opened);
        Ok(())
    }

    /// Writes out what is in memory, and closes the store.
    pub fn close(&self) {
        let closed = self.rocksdb.write().unwrap_or_else(PoisonError::into_inner).take();
        drop(closed);
    }

    /// Closes the store and deletes all marks.
    ///
    /// # Errors
    /// [`StorageFault::Io`].
    pub fn delete(&self) -> Result<(), StorageFault> {
        self.close();
        match std::fs::remove_dir_all(&self.path) {
            Err(error) if error.kind() != ErrorKind::NotFound => {
                Err(io_fault(format!("delete {}", self.describe()), &error))
            }
            _ => Ok(()),
        }
    }

    /// The height up to which a chain's blocks are marked.
    ///
    /// # Errors
    /// [`StorageFault`].
    pub fn marked(&self, chain: ChainId) -> Result<BlockHeight, StorageFault> {
        self.height_at(&chain_start(chain))
    }

    /// As [`MarkStore::marked`], and the account's first mark at `height` or above. The mark is of
    /// the same write as the height, or of a later one.
    ///
    /// # Errors
    /// [`StorageFault`].
    pub fn first_from(
        &self,
        chain: ChainId,
        account: AccountId,
        height: BlockHeight,
    ) -> Result<(BlockHeight, Option<StoredMark>), StorageFault> {
        let guard = self.read();
        let Some(rocksdb) = guard.as_ref() else { return Ok((BlockHeight::new(0), None)) };
        let marked = self.height_in(rocksdb, &chain_start(chain))?;
        let mut options = ReadOptions::default();
        let last = mark_key(chain, account.get(), BlockHeight::new(u64::MAX));
        options.set_iterate_upper_bound([&last[..], &[0]].concat());
        let mut entries = rocksdb.raw_iterator_opt(options);
        entries.seek(mark_key(chain, account.get(), height));
        entries.status().map_err(|error| rocksdb_read_fault(self.describe(), &error))?;
        let Some((key, stored)) = entries.item() else { return Ok((marked, None)) };
        let value = self.checked(key, stored)?.to_vec();
        let height = key.get(ACCOUNT_KEY_BYTES..).and_then(|it| it.try_into().ok());
        let height = height.ok_or_else(|| corrupt(self.describe(), "a key of another length"))?;
        let height = BlockHeight::new(u64::from_be_bytes(height));
        Ok((marked, Some(StoredMark { account, height, value })))
    }

    /// Stores marks together with the height up to which the chain is now marked.
    ///
    /// # Errors
    /// [`StorageFault`], also if the store is closed.
    pub fn write(
        &self,
        chain: ChainId,
        marks: &[StoredMark],
        marked: BlockHeight,
    ) -> Result<(), StorageFault> {
        let mut batch = WriteBatch::default();
        for mark in marks {
            let key = mark_key(chain, mark.account.get(), mark.height);
            batch.put(key, values::seal(&key, |out| out.extend_from_slice(&mark.value)));
        }
        let key = chain_start(chain);
        batch.put(key, values::seal(&key, |out| marked.encode(out)));
        self.apply_if_open(batch)
    }

    fn apply_if_open(&self, batch: WriteBatch) -> Result<(), StorageFault> {
        let (guard, reason) = (self.read(), "it is closed".to_owned());
        let closed = || StorageFault::Io { action: format!("write {}", self.describe()), reason };
        self.apply(guard.as_ref().ok_or_else(closed)?, batch)
    }

    fn apply(&self, rocksdb: &DB, batch: WriteBatch) -> Result<(), StorageFault> {
        let mut options = WriteOptions::default();
        options.disable_wal(true);
        let written = rocksdb.write_opt(batch, &options);
        written.map_err(|error| rocksdb_fault(format!("write {}", self.describe()), &error))
    }

    /// Zero without a value, and while the store is closed.
    fn height_at(&self, key: &[u8]) -> Result<BlockHeight, StorageFault> {
        self.read().as_ref().map_or(Ok(BlockHeight::new(0)), |it| self.height_in(it, key))
    }

    fn height_in(&self, rocksdb: &DB, key: &[u8]) -> Result<BlockHeight, StorageFault> {
        let found = rocksdb.get_pinned(key);
        let found = found.map_err(|error| rocksdb_read_fault(self.describe(), &error))?;
        let Some(stored) = found else { return Ok(BlockHeight::new(0)) };
        decode_exact(self.checked(key, &stored)?).map_err(|it| undecodable(self.describe(), &it))
    }

    fn checked<'a>(&self, key: &[u8], stored: &'a [u8]) -> Result<&'a [u8], StorageFault> {
        values::open(key, stored).map_err(|reason| corrupt(self.describe(), reason))
    }

    fn read(&self) -> RwLockReadGuard<'_, Option<DB>> {
        self.rocksdb.read().unwrap_or_else(PoisonError::into_inner)
    }

    fn describe(&self) -> String {
        self.path.display().to_string()
    }
}

fn mark_key(chain: ChainId, account: u128, height: BlockHeight) -> [u8; ACCOUNT_KEY_BYTES + 8] {
    let mut key = [0; ACCOUNT_KEY_BYTES + 8];
    key[..2].copy_from_slice(&chain_start(chain));
    key[2..ACCOUNT_KEY_BYTES].copy_from_slice(&account.to_be_bytes());
    key[ACCOUNT_KEY_BYTES..].copy_from_slice(&height.get().to_be_bytes());
    key
}
