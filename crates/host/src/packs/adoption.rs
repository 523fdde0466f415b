//! Records packs that are in the store already, in place of blocks that this node lacks.
//!
//! A pack is adopted if its name has a header hash that the node trusts, and its headers lead to that
//! hash. They then prove the hash before the pack, so the next lower pack follows. Only heads are read.
//! A node adopts nothing that its own retention would keep on the disk.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use tributary_chain::Header;
use tributary_ledger::Genesis;
use tributary_replica::store::StorageFault;
use tributary_storage::PackId;
use tributary_types::{BlockHeight, ChainId, Hash, TimeMs};
use tributary_wire::node::BLOCKS_PER_REPLY_MAX;

use super::format::PACK_BLOCKS_MAX;
use super::{Packs, PacksError, Removal, measure, names};
use crate::config::NodeConfig;
use crate::storage::Storage;

const LISTING_AGE_MAX: Duration = Duration::from_secs(10);

/// What the store has of the blocks below a trusted header.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Adoption {
    /// The blocks down to `first` are recorded, and `parent` is the hash before them.
    Adopted { first: BlockHeight, parent: Hash },
    /// A pack ends at this height. Fetch only the blocks above it.
    EndsAt(BlockHeight),
    /// No pack ends near, or the store fails.
    Nothing,
}

/// Returns the height up to which the node's store has a chain's blocks, so that a restore need not copy
/// them. It records the highest of those packs, and the node adopts the others after its start.
///
/// `trusted` is the header that is restored. `hash_at` gives the hash of an ancestor of it.
///
/// # Errors
/// [`PacksError`] if the store fails, and those of `hash_at`.
pub fn adopt_for_restore<E: From<PacksError>>(
    config: &NodeConfig,
    storage: &Storage,
    genesis: &Genesis,
    trusted: &Header,
    hash_at: &mut dyn FnMut(BlockHeight) -> Result<Hash, E>,
) -> Result<BlockHeight, E> {
    let (settings, stop) = (config.packs.as_ref(), Arc::default());
    match Packs::open(settings, &storage.database, genesis, Removal::AfterBackup, &stop)? {
        Some(packs) => packs.adopt_highest(trusted, hash_at),
        None => Ok(BlockHeight::new(0)),
    }
}

impl Packs {
    /// Looks for a pack that ends with the header at `high`, whose hash is `top`. `now` is the time of
    /// the replica's state.
    ///
    /// # Errors
    /// [`StorageFault`] of this node's own disk.
    pub fn adopt(
        &self,
        chain: ChainId,
        (high, top): (BlockHeight, Hash),
        now: TimeMs,
    ) -> Result<Adoption, StorageFault> {
        match self.try_adopt(chain, (high, top), now) {
            Ok(adoption) => Ok(adoption),
            Err(PacksError::Storage(fault)) => Err(fault),
            Err(error) => {
                self.note_failure("adoption", &error);
                Ok(Adoption::Nothing)
            }
        }
    }

    fn try_adopt(
        &self,
        chain: ChainId,
        (high, top): (BlockHeight, Hash),
        now: TimeMs,
    ) -> Result<Adoption, PacksError> {
        if self.keep_ms.is_none() {
            return Ok(Adoption::Nothing);
        }
        let low = BlockHeight::new(high.get().saturating_sub(BLOCKS_PER_REPLY_MAX as u64));
        let mut near = Vec::new();
        for folder in names::folder_of(low)..=names::folder_of(high) {
            let listed = self.listed(chain, folder)?;
            near.extend(
                listed
                    .1
                    .iter()
                    .filter(|it| (low..=high).contains(&it.last) && self.is_old(it, now)),
            );
        }
        // A block that is damaged here comes from a peer, so that the disk is whole again.
        if self.index.containing(chain, high)?.is_none() {
            for pack in near.iter().filter(|pack: &&PackId| (pack.last, pack.hash) == (high, top)) {
                match self.record_adopted(pack) {
                    Ok(Some(parent)) => return Ok(Adoption::Adopted { first: pack.first, parent }),
                    Ok(None) => {}
                    Err(error @ PacksError::Storage(_)) => return Err(error),
                    // Peers send this pack's blocks, and the next one can be adopted.
                    Err(error) => self.note_failure("adoption", &error),
                }
            }
        }
        let below = near.iter().map(|pack| pack.last).filter(|last| *last < high).max();
        Ok(below.map_or(Adoption::Nothing, Adoption::EndsAt))
    }

    pub(super) fn adopt_highest<E: From<PacksError>>(
        &self,
        trusted: &Header,
        hash_at: &mut dyn FnMut(BlockHeight) -> Result<Hash, E>,
    ) -> Result<BlockHeight, E> {
        if self.keep_ms.is_none() {
            return Ok(BlockHeight::new(0));
        }
        let complete = self.complete_up_to(trusted)?;
        for folder in (0..=names::folder_of(complete)).rev() {
            let mut packs = self.listed(trusted.chain, folder)?.1.clone();
            packs.retain(|pack| pack.last <= complete && self.is_old(pack, trusted.time));
            packs.sort_by_key(|pack| pack.last);
            for pack in packs.iter().rev() {
                if hash_at(pack.last)? == pack.hash && self.record_adopted(pack)?.is_some() {
                    return Ok(pack.last);
                }
            }
        }
        Ok(BlockHeight::new(0))
    }

    /// The highest height below `trusted` to which the names of packs lead from block 1 without a gap.
    fn complete_up_to(&self, trusted: &Header) -> Result<BlockHeight, PacksError> {
        // Where a further pack can join.
        let (mut ends, mut complete) = (BTreeSet::from([0]), 0);
        for folder in 0..=names::folder_of(trusted.height) {
            let start = (folder * names::HEIGHTS_PER_FOLDER).saturating_sub(PACK_BLOCKS_MAX);
            ends = ends.split_off(&start);
            if ends.is_empty() {
                break;
            }
            // Names are sorted by their first height.
            for pack in &self.listed(trusted.chain, folder)?.1 {
                if pack.last < trusted.height && ends.contains(&(pack.first.get() - 1)) {
                    ends.insert(pack.last.get());
                    complete = complete.max(pack.last.get());
                }
            }
        }
        Ok(BlockHeight::new(complete))
    }

    /// Returns the hash before the pack, or `None` if a recorded pack has some of its heights.
    fn record_adopted(&self, pack: &PackId) -> Result<Option<Hash>, PacksError> {
        let parent = self.reader(pack, &self.remote).outline()?.parent;
        self.database.note_removed_blocks()?;
        let is_recorded = self.index.record(pack)?;
        if is_recorded {
            measure::adopted(pack.chain);
        }
        Ok(is_recorded.then_some(parent))
    }

    fn is_old(&self, pack: &PackId, now: TimeMs) -> bool {
        self.keep_ms.is_some_and(|keep_ms| now.since_ms(pack.time) > keep_ms)
    }

    fn listed(
        &self,
        chain: ChainId,
        folder: u64,
    ) -> Result<Arc<(Instant, Vec<PackId>)>, PacksError> {
        let known = self.caches.listings.get(&(chain, folder));
        if let Some(known) = known.filter(|known| known.0.elapsed() < LISTING_AGE_MAX) {
            return Ok(known);
        }
        let listed = self.remote.list(&names::folder(&self.cluster, chain, folder))?;
        let packs = listed.iter().filter_map(|name| names::parse(&self.cluster, chain, name));
        Ok(self.caches.listings.put((chain, folder), (Instant::now(), packs.collect()), 1))
    }
}
