//! Checks that each delivery names a header that its source has, and leaves no gap in its channel.
//!
//! Deliveries are under the root of the body, which a warehouse cannot rebuild. So this is all that holds them.

use std::collections::{BTreeMap, VecDeque};

use tributary_chain::epoch::Epochs;
use tributary_types::{BlockHeight, ChainId, Hash};

use super::report::Report;
use crate::manifest::entry::Head;
use crate::rows::block::BlockRows;
use crate::rows::place::Place;

/// So many of each chain's last headers are remembered. A delivery names one of the newest.
const REMEMBERED_MAX: usize = 1 << 16;

pub(super) struct Sources<'a> {
    heads: &'a BTreeMap<ChainId, Head>,
    epochs: &'a Epochs,
    /// Ascending and consecutive.
    remembered: BTreeMap<ChainId, VecDeque<(BlockHeight, Hash)>>,
    /// Deliveries whose source has not come to that height yet.
    waiting: BTreeMap<(ChainId, BlockHeight), Vec<(Place, Hash)>>,
}

impl<'a> Sources<'a> {
    pub(super) fn new(heads: &'a BTreeMap<ChainId, Head>, epochs: &'a Epochs) -> Self {
        Self { heads, epochs, remembered: BTreeMap::new(), waiting: BTreeMap::new() }
    }

    /// Returns whether the warehouse has every block that this one has heard from.
    pub(super) fn check(&mut self, block: &BlockRows, hash: Hash, report: &mut Report) -> bool {
        let (place, mut is_covered) = (Place::of(&block.header), true);
        let mut named = self.waiting.remove(&(place.chain, place.height)).unwrap_or_default();
        named.retain(|(_, named)| *named != hash);
        let remembered = self.remembered.entry(place.chain).or_default();
        remembered.push_back((place.height, hash));
        if remembered.len() > REMEMBERED_MAX {
            remembered.pop_front();
        }
        for delivered in &block.deliveries {
            let (source, height) = (delivered.source, delivered.source_height);
            if delivered.leaves_gap() {
                report.find(place, format!("a delivery of chain {source} before it is missing"));
            }
            if self.heads.get(&source).is_none_or(|head| head.height() < height) {
                is_covered = false;
            } else if !self.is_lost(place, source, height) {
                let seen = self.remembered.entry(source).or_default();
                match seen.binary_search_by_key(&height, |(height, _)| *height) {
                    Ok(index) if seen[index].1 != delivered.source_hash => {
                        named.push((place, hash))
                    }
                    Err(index) if index == seen.len() => {
                        let waiting = self.waiting.entry((source, height)).or_default();
                        waiting.push((place, delivered.source_hash));
                    }
                    Ok(_) | Err(_) => {}
                }
            }
        }
        for (place, _) in named {
            report.find(place, "a delivery names a header that its source does not have");
        }
        is_covered
    }

    /// A backup can have a delivery without the block that has signed it.
    fn is_lost(&self, receiver: Place, source: ChainId, height: BlockHeight) -> bool {
        self.epochs.begun.iter().map(|epoch| &epoch.restore).any(|restore| {
            receiver.height <= restore.cut(receiver.chain).height
                && restore.cut(source).height < height
        })
    }
}
