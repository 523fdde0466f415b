//! Checkpoints: one record per chain in RocksDB, and its pages in files beside it.
//!
//! `save` writes the changed pages to new files and syncs them. It also syncs the files with bodies
//! of blocks. Then one atomic flush of RocksDB replaces the record with its table of all pages, and
//! makes every block durable that was put before ([`database`](crate::database)). So after a crash
//! at any moment the disk has the old record or the new one, with all files that it refers to. The
//! end of a `save` removes the files that no record and no [`KeptCheckpoint`] refers to.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Weak};

use rocksdb::WriteBatch;
use tributary_ledger::{Page, PageKey};
use tributary_replica::store::{Checkpoint, CheckpointStore, StorageFault};
use tributary_types::codec::{Decode as _, Encode, Reader, decode_exact};
use tributary_types::{BlockHeight, ChainId};

use crate::body_files::{SyncedBodies, SyncedBodiesByChain};
use crate::database::{Database, Scan, WriteAhead};
use crate::family::Family;
use crate::fault::{corrupt, undecodable};
use crate::kept_checkpoint::KeptCheckpoint;
use crate::keys::chain_start;
use crate::page_files::PageFiles;
use crate::page_table::{PagePlace, PageTable, Segment, segments_to_rewrite};
use crate::values::CheckpointRecord;

/// The record of a checkpoint in RocksDB.
type Saved = (CheckpointRecord, PageTable);

/// The checkpoints of all chains of a process.
#[derive(Clone)]
pub struct Checkpoints {
    database: Database,
    files: PageFiles,
    kept: Vec<Weak<KeptCheckpoint>>,
}

impl Checkpoints {
    pub(crate) const fn new(database: Database, files: PageFiles) -> Self {
        Self { database, files, kept: Vec::new() }
    }

    /// The chain's last checkpoint. Later saves through this value leave its files alone until it is
    /// dropped.
    ///
    /// # Errors
    /// [`StorageFault`].
    pub fn keep(&mut self, chain: ChainId) -> Result<Arc<KeptCheckpoint>, StorageFault> {
        let places = self.places(chain)?;
        let kept = Arc::new(KeptCheckpoint::new(chain, self.files.clone(), places));
        self.kept.push(Arc::downgrade(&kept));
        Ok(kept)
    }

    /// The pages of the chain's last checkpoint, in their order on the disk.
    ///
    /// # Errors
    /// [`StorageFault`].
    pub fn places(&self, chain: ChainId) -> Result<Vec<PagePlace>, StorageFault> {
        let mut places = self.saved(chain)?.map(|(_, table)| table.pages).unwrap_or_default();
        places.sort_unstable_by_key(|place| (place.segment(), place.offset));
        Ok(places)
    }

    /// Reads about `bytes` of pages from the end of `rest`, and removes them from it. Returns the bytes read.
    ///
    /// # Errors
    /// [`StorageFault`], but not for pages that a later checkpoint has replaced.
    pub fn check(
        &self,
        chain: ChainId,
        rest: &mut Vec<PagePlace>,
        bytes: usize,
    ) -> Result<usize, StorageFault> {
        let (mut first, mut read) = (rest.len(), 0);
        while first > 0 && read < bytes {
            first -= 1;
            read += rest[first].length as usize;
        }
        if let Err(fault) = self.files.read_each(chain, rest[first..].iter().copied(), drop) {
            let live = self.saved(chain)?.map(|(_, table)| table.pages).unwrap_or_default();
            let is_live = |place: &PagePlace| {
                live.binary_search_by_key(&place.key, |it| it.key)
                    .is_ok_and(|at| live[at] == *place)
            };
            if rest[first..].iter().all(is_live) {
                return Err(fault);
            }
            rest.retain(is_live);
        } else {
            rest.truncate(first);
        }
        Ok(read)
    }

    /// The height of the chain's last checkpoint; 0 if it has none.
    ///
    /// # Errors
    /// [`StorageFault`].
    pub fn height(&self, chain: ChainId) -> Result<BlockHeight, StorageFault> {
        let key = chain_start(chain);
        let record = self.database.get(Family::Checkpoints, &key, |bytes| {
            CheckpointRecord::decode(&mut Reader::new(bytes))
                .map_err(|error| undecodable(Family::Checkpoints.describe(&key), &error))
        })?;
        Ok(record.map(|record| record.header.height).unwrap_or_default())
    }

    fn saved(&self, chain: ChainId) -> Result<Option<Saved>, StorageFault> {
        let key = chain_start(chain);
        self.database.get(Family::Checkpoints, &key, |bytes| {
            decode_exact(bytes)
                .map_err(|error| undecodable(Family::Checkpoints.describe(&key), &error))
        })
    }

    /// Which body files are synced, according to each chain's checkpoint.
    pub(crate) fn synced_bodies(&self) -> Result<SyncedBodiesByChain, StorageFault> {
        let mut synced_bodies = SyncedBodiesByChain::new();
        self.database.scan_all(Family::Checkpoints, |key, bytes| {
            let (record, _): Saved = decode_exact(bytes)
                .map_err(|error| undecodable(Family::Checkpoints.describe(key), &error))?;
            let (chain, height) = (record.header.chain, record.header.height);
            let next = self.database.get(Family::Places, key, |bytes| {
                decode_exact(bytes)
                    .map_err(|error| undecodable(Family::Places.describe(key), &error))
            })?;
            // Every checkpoint has this value. Without it, all body files would be deleted.
            let next = next.ok_or_else(|| corrupt(Family::Places.describe(key), "missing"))?;
            synced_bodies.insert(chain, SyncedBodies { height, next });
            Ok(Scan::Continue)
        })?;
        Ok(synced_bodies)
    }

    /// Writes the changed pages to new files, and also pages from files that are mostly waste.
    /// `found` are the existing files with their sizes. `live` has the places of the pages that
    /// stay; afterwards it has the places of all pages.
    fn write_pages(
        &self,
        chain: ChainId,
        sequence: u64,
        pages: &[Page],
        found: &BTreeMap<Segment, u64>,
        live: &mut BTreeMap<PageKey, PagePlace>,
    ) -> Result<(), StorageFault> {
        let mut sections = BTreeMap::<u8, Vec<&Page>>::new();
        for page in pages {
            live.remove(&page.key);
            if !page.bytes.is_empty() {
                sections.entry(page.key.section).or_default().push(page);
            }
        }
        let bytes = |pages: &[&Page]| pages.iter().map(|page| page.bytes.len() as u64).sum();
        let fresh = sections.iter().map(|(section, pages)| (*section, bytes(pages))).collect();
        let mut moved = Vec::new();
        for segment in segments_to_rewrite(found, live, &fresh) {
            let places = live.values().filter(|place| place.segment() == segment).copied();
            match self.files.read(chain, places) {
                Ok(pages) => moved.extend(pages),
                // The damaged pages stay in their file until they change. Only a start needs them.
                Err(StorageFault::Corrupt { what, reason }) => tracing::error!(
                    %chain,
                    "the saved state is damaged, this node cannot start from it: {what}: {reason}"
                ),
                Err(fault) => return Err(fault),
            }
        }
        for page in &moved {
            sections.entry(page.key.section).or_default().push(page);
        }
        for (section, pages) in sections {
            let segment = Segment { section, sequence };
            let places = self.files.write(chain, segment, pages.into_iter())?;
            live.extend(places.into_iter().map(|place| (place.key, place)));
        }
        self.files.sync(chain)
    }
}

impl CheckpointStore for Checkpoints {
    fn save(
        &mut self,
        chain: ChainId,
        checkpoint: &Checkpoint,
        complete: bool,
    ) -> Result<(), StorageFault> {
        let before = self.saved(chain)?.map(|(_, table)| table).unwrap_or_default();
        let kept = if complete { Vec::new() } else { before.pages };
        let sequence = before.sequence + 1;
        let found = self.files.list(chain)?;
        let mut live = kept.into_iter().map(|place| (place.key, place)).collect();
        self.write_pages(chain, sequence, &checkpoint.pages, &found, &mut live)?;
        let Checkpoint { index, term, ref header, .. } = *checkpoint;
        let record = CheckpointRecord { index, term, header: header.clone() };
        let table = PageTable { sequence, pages: live.into_values().collect() };
        let mut wanted: BTreeSet<_> = table.pages.iter().map(PagePlace::segment).collect();
        self.kept.retain(|kept| kept.strong_count() > 0);
        wanted.extend(self.kept.iter().filter_map(Weak::upgrade).flat_map(|it| it.segments(chain)));
        let saved: Saved = (record, table);
        let next_body_file = self.database.bodies().sync_chain(chain, header.height)?;
        let mut batch = WriteBatch::default();
        let key = chain_start(chain);
        self.database.put(&mut batch, Family::Checkpoints, &key, |out| saved.encode(out));
        self.database.put(&mut batch, Family::Places, &key, |out| next_body_file.encode(out));
        let action = format!("save a checkpoint of chain {chain}");
        self.database.write(&action, batch, WriteAhead::No)?;
        self.database.flush(&action)?;
        self.files.remove(chain, found.into_keys().filter(|segment| !wanted.contains(segment)))
    }

    fn load(&self, chain: ChainId) -> Result<Option<Checkpoint>, StorageFault> {
        let Some((record, table)) = self.saved(chain)? else { return Ok(None) };
        let CheckpointRecord { index, term, header } = record;
        let pages = self.files.read(chain, table.pages.into_iter())?;
        Ok(Some(Checkpoint { index, term, header, pages }))
    }
}
