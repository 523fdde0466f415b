//! The column families of the database and their options.
//!
//! Bodies of blocks never change. Large ones that are not in files beside RocksDB (`body_files.rs`)
//! are in blob files. Compaction does not rewrite those, so each byte is written once instead of
//! three times.

use rocksdb::{
    BlockBasedIndexType, BlockBasedOptions, Cache, ChecksumType, DBCompressionType,
    LruCacheOptions, Options,
};

/// Values above this go to blob files, which compaction never rewrites.
const BLOB_BYTES_MIN: u64 = 4 << 10;
const BLOB_FILE_BYTES_MAX: u64 = 128 << 20;
/// LZ4's acceleration for blobs, in RocksDB's notation. Half of each body is random bytes. For
/// bodies, level -8 gives the same size in two thirds of the time.
const BLOB_COMPRESSION: &str = "blob_compression_opts={level=-8}";
/// A value that is larger than a shard of the cache is never cached. Earlier releases wrote a table's
/// index as one value of up to 1 MB, and RocksDB's own shards have 512 KiB.
const CACHE_SHARD_BYTES_MIN: usize = 4 << 20;

/// [`keys`](crate::keys) has the format of their keys.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Family {
    /// chain → the last checkpoint, with its page table.
    Checkpoints,
    /// chain, height → a header. Small, for searches by time.
    Headers,
    /// chain, height → body and outcomes, if they are not in a file.
    Blocks,
    /// chain → the next body file of the chain; chain, height → the place of a block's body and
    /// outcomes in those files.
    Places,
    /// chain, height → a header with its certificate.
    Certificates,
}

impl Family {
    pub(crate) const ALL: [Self; 5] =
        [Self::Checkpoints, Self::Headers, Self::Blocks, Self::Places, Self::Certificates];

    /// The families with data of single blocks.
    pub(crate) const OF_BLOCKS: [Self; 3] = [Self::Headers, Self::Blocks, Self::Places];

    /// The name in RocksDB and in faults.
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Checkpoints => "checkpoints",
            Self::Headers => "headers",
            Self::Blocks => "blocks",
            Self::Places => "places",
            Self::Certificates => "certificates",
        }
    }

    /// Describes a value in a fault.
    pub(crate) fn describe(self, key: &[u8]) -> String {
        let chain = key.get(..2).map(|bytes| u16::from_be_bytes([bytes[0], bytes[1]]));
        let chain = chain.unwrap_or_default();
        let rest = key.get(2..).unwrap_or_default();
        match (self, <[u8; 8]>::try_from(rest)) {
            (Self::Headers | Self::Blocks | Self::Places | Self::Certificates, Ok(height)) => {
                format!("{} of chain {chain} at {}", self.name(), u64::from_be_bytes(height))
            }
            (Self::Checkpoints, _) => format!("checkpoint of chain {chain}"),
            _ => format!("{} of chain {chain}, key {rest:02x?}", self.name()),
        }
    }

    /// The options for RocksDB.
    pub(crate) fn options(self, cache: &Cache) -> Result<Options, rocksdb::Error> {
        let mut options = Options::default();
        table_options(&mut options, cache);
        if self == Self::Blocks {
            // Do not enable garbage collection of blobs: in RocksDB 11.8.1, a compaction that
            // writes blobs but no table fails (facebook/rocksdb#14897).
            options.set_enable_blob_files(true);
            options.set_min_blob_size(BLOB_BYTES_MIN);
            options.set_blob_file_size(BLOB_FILE_BYTES_MAX);
            options.set_blob_compression_type(DBCompressionType::Lz4);
            options = options.get_options_from_string(BLOB_COMPRESSION)?;
        }
        Ok(options)
    }
}

pub(crate) fn table_cache(bytes: usize) -> Cache {
    let mut options = LruCacheOptions::default();
    options.set_capacity(bytes);
    options.set_num_shard_bits((bytes / CACHE_SHARD_BYTES_MIN).max(1).ilog2().cast_signed());
    Cache::new_lru_cache_opts(&options)
}

/// Sets the format of RocksDB's files, and their cache.
pub(crate) fn table_options(options: &mut Options, cache: &Cache) {
    let mut table = BlockBasedOptions::default();
    table.set_block_cache(cache);
    // RocksDB's default is CRC-32C, which a portable build computes without the processor's
    // instructions for it.
    table.set_checksum_type(ChecksumType::XXH3);
    // The indexes of a long history do not fit the cache, so they are read in parts.
    table.set_index_type(BlockBasedIndexType::TwoLevelIndexSearch);
    table.set_cache_index_and_filter_blocks(true);
    options.set_block_based_table_factory(&table);
    options.set_compression_type(DBCompressionType::Lz4);
}

#[cfg(test)]
mod tests {
    use rocksdb::DB;
    use rocksdb::perf::{PerfContext, PerfMetric, PerfStatsLevel, set_perf_stats};

    use super::*;
    use crate::database::{DatabaseLimits, engine_options};

    fn with_cache(bytes: usize) -> Options {
        let mut options = engine_options();
        table_options(&mut options, &table_cache(bytes));
        options
    }

    /// Writes one table with a block for each key, and so with an index of about 800 KB. Returns the
    /// bytes that a hundred lookups read from it, after a first one.
    fn bytes_read(mut written: Options, read: &Options) -> u64 {
        let directory = tempfile::tempdir().unwrap();
        written =
            written.get_options_from_string("block_based_table_factory={block_size=1}").unwrap();
        let rocksdb = DB::open(&written, &directory).unwrap();
        (0..40_000_u64).for_each(|key| rocksdb.put(key.to_be_bytes(), "value").unwrap());
        rocksdb.flush().unwrap();
        drop(rocksdb);
        let rocksdb = DB::open(read, &directory).unwrap();
        let get = |key: u64| assert!(rocksdb.get(key.to_be_bytes()).unwrap().is_some());
        get(0);
        set_perf_stats(PerfStatsLevel::EnableCount);
        let mut counts = PerfContext::default();
        counts.reset();
        (1..=100).for_each(get);
        counts.metric(PerfMetric::BlockReadByte)
    }

    #[test]
    fn lookups_do_not_read_a_whole_index_again() {
        let usual = with_cache(DatabaseLimits::default().cache_bytes);
        let of_earlier_release = bytes_read(engine_options(), &usual);
        let beyond_the_cache = bytes_read(usual, &with_cache(64 << 10));
        assert!((1..50_000).contains(&of_earlier_release), "{of_earlier_release}");
        assert!((1..50_000).contains(&beyond_the_cache), "{beyond_the_cache}");
    }
}
