//! The archive on RocksDB: blocks and certificates by height.
//!
//! The header of a block is stored apart from the rest, so that a search by time reads no bodies.
//! Large bodies and outcomes of executed blocks are in files beside RocksDB (`body_files.rs`);
//! RocksDB then has only their place. Blocks become durable with the next checkpoint. Certificates
//! go through the write-ahead log ([`database`](crate::database) says why).

use std::ops::RangeInclusive;

use bytes::Bytes;
use rocksdb::{Direction, WriteBatch};
use tributary_chain::{Certificate, Header};
use tributary_replica::store::{BlockStore, StorageFault, StoredBlock};
use tributary_types::codec::{Encode, decode_exact};
use tributary_types::{BlockHeight, ChainId, TimeMs};

use crate::body_files::{BodyPlace, SyncedBodiesByChain};
use crate::database::{Database, Scan, WriteAhead};
use crate::family::Family;
use crate::fault::{corrupt, undecodable};
use crate::keys::{height_key, height_of};
use crate::search::{self, GapSearch};
use crate::values;

/// The archive of all chains of a process.
#[derive(Clone)]
pub struct RocksBlocks {
    database: Database,
}

impl RocksBlocks {
    pub(crate) fn new(database: Database) -> Self {
        Self { database }
    }

    /// Removes the blocks that may have lost their bodies: those after the last checkpoint, of
    /// every chain that has body files. They are executed again.
    pub(crate) fn remove_unsynced(
        &self,
        synced_bodies: SyncedBodiesByChain,
    ) -> Result<(), StorageFault> {
        let mut batch = WriteBatch::default();
        for chain in self.database.bodies().chains()? {
            let height = synced_bodies
                .get(&chain)
                .map(|synced_bodies| synced_bodies.height)
                .unwrap_or_default();
            let start = height_key(chain, height.next());
            for family in Family::OF_BLOCKS {
                self.database.remove_from(&mut batch, family, chain, &start);
            }
        }
        self.database.write("remove blocks", batch, WriteAhead::No)?;
        self.database.bodies().resume(synced_bodies)
    }

    /// The first certified header from `height` on, in the given direction.
    fn certified(
        &self,
        chain: ChainId,
        height: BlockHeight,
        direction: Direction,
    ) -> Result<Option<(Header, Certificate)>, StorageFault> {
        let (mut found, start) = (None, height_key(chain, height));
        self.database.scan(Family::Certificates, chain, &start, direction, |key, bytes| {
            found = Some(decode_certified(key, bytes)?);
            Ok(Scan::Stop)
        })?;
        Ok(found)
    }
}

impl BlockStore for RocksBlocks {
    fn put_blocks(&self, blocks: &[StoredBlock]) -> Result<(), StorageFault> {
        let database = &self.database;
        let places = database.bodies().append(blocks)?;
        let mut batch = WriteBatch::default();
        for (block, place) in blocks.iter().zip(places) {
            let key = height_key(block.header.chain, block.header.height);
            database.put(&mut batch, Family::Headers, &key, |out| block.header.encode(out));
            match place {
                Some(place) => {
                    database.put(&mut batch, Family::Places, &key, |out| place.encode(out));
                }
                None => database.put(&mut batch, Family::Blocks, &key, |out| {
                    values::put_parts(&block.body, &block.outcomes, out);
                }),
            }
        }
        database.write("put blocks", batch, WriteAhead::No)
    }

    fn put_certificate(
        &self,
        header: &Header,
        certificate: &Certificate,
    ) -> Result<(), StorageFault> {
        let mut batch = WriteBatch::default();
        let key = height_key(header.chain, header.height);
        self.database.put(&mut batch, Family::Certificates, &key, |out| {
            header.encode(out);
            certificate.encode(out);
        });
        self.database.write("put a certificate", batch, WriteAhead::Yes)
    }

    fn block(
        &self,
        chain: ChainId,
        height: BlockHeight,
    ) -> Result<Option<StoredBlock>, StorageFault> {
        let Some(header) = self.header(chain, height)? else { return Ok(None) };
        let key = height_key(chain, height);
        let in_database = || {
            self.database.get(Family::Blocks, &key, |bytes| {
                let parts = values::parts(bytes);
                let (body, outcomes) =
                    parts.map_err(|error| undecodable(Family::Blocks.describe(&key), &error))?;
                Ok((Bytes::copy_from_slice(body), Bytes::copy_from_slice(outcomes)))
            })
        };
        let place = self.database.get(Family::Places, &key, |bytes| {
            decode_exact(bytes).map_err(|error| undecodable(Family::Places.describe(&key), &error))
        });
        let in_file = place.and_then(|place: Option<BodyPlace>| {
            place.map(|place| self.database.bodies().read(&header, &place)).transpose()
        });
        let found = match in_file {
            Ok(Some(found)) => Some(found),
            Ok(None) => in_database()?,
            // The block may have been put again after the file was damaged.
            Err(fault) => Some(in_database()?.ok_or(fault)?),
        };
        let (body, outcomes) = found.ok_or_else(|| {
            corrupt(Family::Blocks.describe(&key), "missing, though its header is here")
        })?;
        Ok(Some(StoredBlock { header, body, outcomes }))
    }

    fn header(&self, chain: ChainId, height: BlockHeight) -> Result<Option<Header>, StorageFault> {
        let key = height_key(chain, height);
        self.database.get(Family::Headers, &key, |bytes| decode_header(&key, bytes))
    }

    fn certificate_from(
        &self,
        chain: ChainId,
        height: BlockHeight,
    ) -> Result<Option<(Header, Certificate)>, StorageFault> {
        self.certified(chain, height, Direction::Forward)
    }

    fn last_certificate(
        &self,
        chain: ChainId,
    ) -> Result<Option<(Header, Certificate)>, StorageFault> {
        self.certified(chain, BlockHeight::new(u64::MAX), Direction::Reverse)
    }

    fn first_height_from(
        &self,
        chain: ChainId,
        time: TimeMs,
        last: BlockHeight,
    ) -> Result<Option<BlockHeight>, StorageFault> {
        search::first_height_from(time, last, |height| {
            let mut found = None;
            let start = height_key(chain, height);
            self.database.scan(
                Family::Headers,
                chain,
                &start,
                Direction::Forward,
                |key, bytes| {
                    found = Some((height_of(key)?, decode_header(key, bytes)?.time));
                    Ok(Scan::Stop)
                },
            )?;
            Ok(found)
        })
    }

    fn first_gap(
        &self,
        chain: ChainId,
        within: RangeInclusive<BlockHeight>,
    ) -> Result<Option<RangeInclusive<BlockHeight>>, StorageFault> {
        let mut search = GapSearch::new(&within);
        let start = height_key(chain, *within.start());
        self.database.scan(Family::Headers, chain, &start, Direction::Forward, |key, _| {
            Ok(if search.ends_at(height_of(key)?) { Scan::Stop } else { Scan::Continue })
        })?;
        Ok(search.gap())
    }
}

pub(crate) fn decode_header(key: &[u8], bytes: &[u8]) -> Result<Header, StorageFault> {
    decode_exact(bytes).map_err(|error| undecodable(Family::Headers.describe(key), &error))
}

fn decode_certified(key: &[u8], bytes: &[u8]) -> Result<(Header, Certificate), StorageFault> {
    decode_exact(bytes).map_err(|error| undecodable(Family::Certificates.describe(key), &error))
}
