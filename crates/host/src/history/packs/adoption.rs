//! Records packs that are in the store already, in place of blocks that this node lacks.
//!
//! A pack is adopted if its name has a header hash that the node trusts, and its headers lead to that
//! hash. They then prove the hash before the pack, so the next lower pack follows. Only heads are read.
//! A node adopts nothing that its own retention would keep on the disk.

use std::sync::Arc;
use std::time::{Duration, Instant};

use tributary_chain::Header;
use tributary_replica::store::{BlockStore as _, StorageFault};
use tributary_storage::PackId;
use tributary_types::{BlockHeight, ChainId, Hash, TimeMs};
use tributary_wire::node::BLOCKS_PER_REPLY_MAX;

use super::{Packs, PacksError, measure, names};

const LISTING_AGE_MAX: Duration = Duration::from_secs(10);

/// What the store has of the blocks below a trusted header.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Adoption {
    /// The blocks down to `first` are recorded, and `parent` is the hash before them.
    Adopted { first: BlockHeight, parent: Hash },
    /// A pack ends at this height. Fetch only the blocks above it.
    EndsAt(BlockHeight),
    /// Only blocks before this time are adopted. Fetch none below the first of those.
    OnlyBefore(TimeMs),
    /// No pack ends near, or the store fails.
    Nothing,
}

impl Packs {
    /// Looks for a pack that ends with the header at `high`, whose hash is `top`. `state` is the header
    /// of the replica's state. Recent blocks never wait for the store.
    ///
    /// # Errors
    /// [`StorageFault`] of this node's own disk.
    pub fn adopt(
        &self,
        state: &Header,
        (high, top): (BlockHeight, Hash),
    ) -> Result<Adoption, StorageFault> {
        let Some(keep_ms) = self.keep_ms else { return Ok(Adoption::Nothing) };
        let (chain, kept_from) = (state.chain, state.time.minus_ms(keep_ms));
        if high >= state.height
            || self.local.header(chain, high.next())?.is_some_and(|above| above.time >= kept_from)
        {
            return Ok(Adoption::OnlyBefore(kept_from));
        }
        match self.try_adopt(chain, (high, top), state.time) {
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

    /// Returns the height up to which a restore need not copy a chain's blocks. It reads and records only
    /// the highest old pack. The process adopts the lower ones after its start.
    ///
    /// `trusted` is the header that is restored. `hash_at` gives the hash of an ancestor of it.
    ///
    /// # Errors
    /// [`PacksError`] if the store fails, and those of `hash_at`.
    pub fn adopt_highest<E: From<PacksError>>(
        &self,
        trusted: &Header,
        hash_at: &mut dyn FnMut(BlockHeight) -> Result<Hash, E>,
    ) -> Result<BlockHeight, E> {
        if self.keep_ms.is_none() {
            return Ok(BlockHeight::new(0));
        }
        self.check_store()?;
        let is_old = |pack: &PackId| self.is_old(pack, trusted.time);
        let mut end = trusted.height;
        while let Some(pack) = self.highest_below(trusted.chain, end, &is_old, hash_at)? {
            match self.record_adopted(&pack) {
                Ok(Some(_)) => return Ok(pack.last),
                Ok(None) => {}
                Err(error @ PacksError::Storage(_)) => return Err(error.into()),
                Err(error) => {
                    // The fault is the pack's only if the store still works.
                    self.check_store()?;
                    tracing::warn!("the blocks from this pack on are copied: {error}");
                }
            }
            end = pack.last;
        }
        Ok(BlockHeight::new(0))
    }

    /// The highest wanted pack that ends below `end`, and whose name has the chain's hash.
    pub(super) fn highest_below<E: From<PacksError>>(
        &self,
        chain: ChainId,
        end: BlockHeight,
        is_wanted: &dyn Fn(&PackId) -> bool,
        hash_at: &mut dyn FnMut(BlockHeight) -> Result<Hash, E>,
    ) -> Result<Option<PackId>, E> {
        for folder in (0..=names::folder_of(end)).rev() {
            let mut packs = self.listed(chain, folder)?.1.clone();
            packs.retain(|pack| pack.last < end && is_wanted(pack));
            packs.sort_by_key(|pack| pack.last);
            for pack in packs.into_iter().rev() {
                if hash_at(pack.last)? == pack.hash {
                    return Ok(Some(pack));
                }
            }
        }
        Ok(None)
    }

    /// Verifies a pack's head and its length, and returns the hash before it.
    pub(super) fn parent_of(&self, pack: &PackId) -> Result<Hash, PacksError> {
        let reader = self.reader(pack, &self.remote);
        let (outline, size) =
            (reader.outline()?, self.remote.size(&names::of(&self.cluster, pack))?);
        if size < Some(outline.bytes) {
            return Err(reader.damaged("it is cut short"));
        }
        Ok(outline.parent)
    }

    /// Returns the hash before the pack, or `None` if a recorded pack has some of its heights.
    fn record_adopted(&self, pack: &PackId) -> Result<Option<Hash>, PacksError> {
        let parent = self.parent_of(pack)?;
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

    pub(super) fn listed(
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
