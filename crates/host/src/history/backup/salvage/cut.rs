//! Finds the greatest heights at which no chain needs a later block of another.

use std::collections::{BTreeMap, BTreeSet};

use tributary_types::{BlockHeight, ChainId};

/// Most needs that are kept of one channel. A deeper cut reads the chain again.
const NEEDS_MAX: usize = if cfg!(test) { 2 } else { 65_536 };

/// A block has a delivery from the block `needed` of `peer`.
#[derive(Debug, Clone, Copy)]
pub struct Need {
    pub block: BlockHeight,
    pub peer: ChainId,
    pub needed: BlockHeight,
}

/// What one chain needs of each peer. Both heights descend.
#[derive(Default)]
pub struct Needs(BTreeMap<ChainId, Vec<Need>>);

#[derive(Default)]
pub struct Cut {
    pub ceilings: BTreeMap<ChainId, BlockHeight>,
    pub needs: BTreeMap<ChainId, Needs>,
    /// Why a ceiling was last lowered.
    pub causes: BTreeMap<ChainId, Need>,
}

impl Needs {
    /// Blocks must come downwards. Relays overtake each other, so a lower block can need more.
    pub fn note(&mut self, need: Need) {
        let all = self.0.entry(need.peer).or_default();
        all.truncate(all.partition_point(|it| it.needed > need.needed));
        if all.len() < NEEDS_MAX {
            all.push(need);
        }
    }
}

impl Cut {
    /// Lowers the ceilings until all fit. Returns the chains whose needs up to the ceiling must be noted anew.
    pub fn fit(&mut self) -> BTreeSet<ChainId> {
        let (mut unsure, mut has_fallen) = (BTreeSet::new(), true);
        while std::mem::take(&mut has_fallen) {
            for (chain, needs) in &self.needs {
                for (peer, all) in &needs.0 {
                    let unmet = all.partition_point(|it| it.needed > self.ceilings[peer]);
                    unsure.extend((unmet == NEEDS_MAX).then_some(*chain));
                    if let Some(need) =
                        all[..unmet].last().filter(|it| it.block <= self.ceilings[chain])
                    {
                        self.ceilings.insert(*chain, below(need.block));
                        self.causes.insert(*chain, *need);
                        has_fallen = true;
                    }
                }
            }
        }
        unsure
    }
}

pub fn below(height: BlockHeight) -> BlockHeight {
    BlockHeight::new(height.get().saturating_sub(1))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_cut_is_the_latest_that_fits() {
        let chains = [0, 1, 2].map(ChainId::new);
        for seed in 0..500_u32 {
            let mut tops = BTreeMap::from(chains.map(|it| (it, BlockHeight::new(0))));
            let mut all = Vec::new();
            for &byte in blake3::hash(&seed.to_le_bytes()).as_bytes() {
                let at = usize::from(byte);
                let (chain, peer) = (chains[at % 3], chains[(at + 1 + at / 3 % 2) % 3]);
                let needed =
                    BlockHeight::new(tops[&peer].get().saturating_sub(u64::from(byte / 100)));
                let block = tops[&chain].next();
                tops.insert(chain, block);
                all.push((chain, Need { block, peer, needed }));
            }
            tops.insert(chains[0], BlockHeight::new(u64::from(seed % 10)));
            let mut cut = Cut { ceilings: tops.clone(), ..Cut::default() };
            let mut unsure = BTreeSet::from(chains);
            while !unsure.is_empty() {
                for chain in unsure {
                    let mut needs = Needs::default();
                    let own =
                        all.iter().filter(|it| it.0 == chain && it.1.block <= cut.ceilings[&chain]);
                    own.rev().for_each(|it| needs.note(it.1));
                    cut.needs.insert(chain, needs);
                }
                unsure = cut.fit();
            }
            // A block needs only older ones, so one pass in the order of time is enough.
            for (chain, need) in all {
                if need.block <= tops[&chain] && need.needed > tops[&need.peer] {
                    tops.insert(chain, below(need.block));
                }
            }
            assert_eq!(cut.ceilings, tops, "seed {seed}");
        }
    }
}
