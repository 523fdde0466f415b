//! Makes the packs that a store lacks, from blocks that are not on a node.
//!
//! The blocks alone decide the bounds of packs. So a pack that is made again has the name of the lost one,
//! and running nodes find it by themselves.

use std::ops::RangeInclusive;

use tributary_chain::Certificate;
use tributary_replica::store::StoredBlock;
use tributary_storage::PackId;
use tributary_types::{BlockHeight, ChainId, Hash};
use tributary_wire::node::ArchivedBlock;

use super::packing::Draft;
use super::{Packs, PacksError, names};
use crate::history::archive::verify::stored;

/// Has all blocks of one chain up to a tip.
pub trait BlockOrigin {
    type Error: From<PacksError>;

    /// # Errors
    /// If the block cannot be read.
    fn hash_at(&self, height: BlockHeight) -> Result<Hash, Self::Error>;

    /// Gives `each` these blocks with their outcomes, ascending.
    ///
    /// # Errors
    /// If a block cannot be read, and those of `each`.
    fn blocks(
        &self,
        heights: RangeInclusive<BlockHeight>,
        each: &mut dyn FnMut(&ArchivedBlock) -> Result<(), Self::Error>,
    ) -> Result<(), Self::Error>;
}

/// The packs of one chain.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Repacked {
    pub found: u64,
    pub made: u64,
    /// One sentence for each object that is no valid pack. Nothing replaces an object.
    pub damaged: Vec<String>,
}

/// The blocks of the next pack.
struct Pending<'a> {
    packs: &'a Packs,
    draft: Draft,
    blocks: Vec<(StoredBlock, Option<Certificate>)>,
    made: u64,
}

impl Packs {
    /// Follows the heads of a chain's packs from `tip` down, and fills each gap. The blocks after the last
    /// complete pack are left to the nodes.
    ///
    /// # Errors
    /// [`PacksError`] if the store fails, and those of `origin`.
    pub fn repack<Origin: BlockOrigin>(
        &self,
        (chain, tip): (ChainId, BlockHeight),
        origin: &Origin,
    ) -> Result<Repacked, Origin::Error> {
        self.check_store()?;
        let (mut repacked, mut high, mut known_hash) = (Repacked::default(), tip, None);
        while high.get() > 0 {
            let listed = self.listed(chain, names::folder_of(high))?;
            let is_next = |pack: &&PackId| pack.last == high && Some(pack.hash) == known_hash;
            let found = match listed.1.iter().find(is_next) {
                Some(pack) => Some(*pack),
                None => {
                    self.highest_below(chain, high.next(), &|_| true, &mut |it| origin.hash_at(it))?
                }
            };
            let first = found.map_or(BlockHeight::new(1), |pack| pack.last.next());
            if first <= high {
                repacked.made += self.fill(first..=high, high < tip, origin)?;
            }
            let Some(pack) = found else { break };
            known_hash = match self.parent_of(&pack) {
                Ok(parent) => Some(parent),
                Err(error) => {
                    // The fault is the pack's only if the store still works.
                    self.check_store()?;
                    repacked.damaged.push(error.to_string());
                    None
                }
            };
            repacked.found += u64::from(known_hash.is_some());
            high = BlockHeight::new(pack.first.get() - 1);
        }
        Ok(repacked)
    }

    /// Returns how many packs it has made. If another pack follows, the last one ends before it.
    fn fill<Origin: BlockOrigin>(
        &self,
        heights: RangeInclusive<BlockHeight>,
        is_followed: bool,
        origin: &Origin,
    ) -> Result<u64, Origin::Error> {
        let draft = Draft::beginning_at(*heights.start());
        let mut pending = Pending { packs: self, draft, blocks: Vec::new(), made: 0 };
        origin.blocks(heights, &mut |block| Ok(pending.push(block)?))?;
        if is_followed {
            pending.upload()?;
        }
        Ok(pending.made)
    }
}

impl Pending<'_> {
    fn push(&mut self, archived: &ArchivedBlock) -> Result<(), PacksError> {
        let block = stored(archived);
        while !self.draft.add(&block) {
            self.upload()?;
        }
        self.blocks.push((block, archived.certificate.clone()));
        if self.draft.is_full(self.packs.pack_bytes) { self.upload() } else { Ok(()) }
    }

    fn upload(&mut self) -> Result<(), PacksError> {
        let blocks = std::mem::take(&mut self.blocks);
        let Some(((first, _), (last, _))) = blocks.first().zip(blocks.last()) else {
            return Ok(());
        };
        let pack = self.packs.pack_id(first.header.height, last);
        let is_new = self.packs.upload(&pack, |writer| {
            blocks.into_iter().for_each(|(block, certificate)| writer.push(block, certificate));
            Ok(())
        })?;
        self.made += u64::from(is_new);
        self.draft = Draft::beginning_at(pack.last.next());
        Ok(())
    }
}
